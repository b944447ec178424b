/* Limits the memory of tasks by deciding whether a task may have one more group (a set of series with its own state in
 * the nodes). The functions run on the task's worker, and core.h declares them.
 *
 * A task is *full* when it has used up its own memory budget, or when it gains many groups while the process is short
 * of memory. The latter uses the resident size, which includes memory that is charged to no task, such as series and
 * routes.
 *
 * The member that finds a task full publishes a control entry (control_entries.h). All replicas of the task refuse new
 * groups from that entry on, so they keep the same groups however much memory their machines have. A member refuses on
 * its own only if its memory is *exhausted* before the entry arrives. */
#include "stream/engine/core.h"

#include "base/daemon/problems.h"
#include "base/data/group_census.h"
#include "base/memory/mem.h"
#include "base/system/memory_size.h"
#include "base/time/duration.h"
#include "stream/engine/control_entries.h"
#include "stream/runtime/group_lifecycle/group_lifecycle.h"

/* The shortest interval between two reports that a task refuses groups. */
#define REPORT_NS (5 * KAP_S)
/* Added to that interval for each group, because a report compares all groups. */
#define REPORT_NS_PER_GROUP (KAP_MS / 10)
enum {
    /* Share of the process's memory limit from which memory is short. The rest is for growing windows, checkpoints and
     * requests. */
    SHORT_PERCENT = 70,
    EXHAUSTED_PERCENT = 85,
    /* A worker measures the resident size once for this many new groups. */
    GROUPS_PER_MEMORY_CHECK = 256,
    /* During a shortage a task may still gain this many groups, plus 1 % of those it has, so that ordinary new hosts
     * are monitored. */
    SPARE_GROUPS = 100,
    /* The number of sweeps for which a group must be silent to be deleted. */
    SWEEP_STEPS = 5,
};

static enum kap_memory_pressure get_process_pressure(const struct kap_engine *e)
{
    const size_t percent = e->limits.process_bytes ? e->resident_bytes * 100 / e->limits.process_bytes : 0;
    return percent >= EXHAUSTED_PERCENT ? KAP_MEMORY_EXHAUSTED
           : percent >= SHORT_PERCENT   ? KAP_MEMORY_SHORT
                                        : KAP_MEMORY_AMPLE;
}

enum kap_memory_pressure kap_budget_measure_process(struct kap_engine *e)
{
    if (!e->limits.process_bytes)
        return KAP_MEMORY_AMPLE;
    e->resident_bytes = kap_read_resident_bytes();
    if (get_process_pressure(e) == KAP_MEMORY_AMPLE)
        kap_problem_end(KAP_PROBLEM_MEMORY_LOW, KAP_STR(""));
    else
        kap_problem_raise(KAP_PROBLEM_MEMORY_LOW, KAP_STR(""), "the server uses %zu of its %zu MiB of memory",
                          e->resident_bytes >> 20, e->limits.process_bytes >> 20);
    return get_process_pressure(e);
}

/* Compares the task's memory with its own budget. It is exhausted at a quarter above the budget. */
static enum kap_memory_pressure get_own_pressure(const struct kap_instance *s)
{
    const int64_t excess = s->budget_bytes ? kap_counter_get(&s->bytes) - s->budget_bytes : -1;
    return excess < 0 ? KAP_MEMORY_AMPLE : excess < s->budget_bytes / 4 ? KAP_MEMORY_SHORT : KAP_MEMORY_EXHAUSTED;
}

/* Returns the pressure of the process if the task has used up its spare groups, otherwise KAP_MEMORY_AMPLE. The first
 * call during a shortage sets the task's limit. */
static enum kap_memory_pressure find_shared_pressure(struct kap_task *t)
{
    const enum kap_memory_pressure pressure = get_process_pressure(t->worker->engine);
    const size_t groups = kap_groups_count(t->instance->groups);
    if (pressure == KAP_MEMORY_AMPLE)
        t->budget.max_groups = 0;
    else if (!t->budget.max_groups)
        t->budget.max_groups = groups + groups / 100 + SPARE_GROUPS;
    return groups > t->budget.max_groups ? pressure : KAP_MEMORY_AMPLE;
}

/* Counts one refusal in a majority vote on which tag causes the new groups. So one ordinary new host does not make
 * `host` the suspect during a burst of another tag. */
static void vote_for_tag(struct kap_task_budget *b)
{
    if (b->votes == 0)
        b->tag = b->sampled_tag;
    b->votes = b->tag == b->sampled_tag ? b->votes + 1 : b->votes - 1;
}

/* Records that the group `g` was refused, and schedules sweeps for silent groups. From time to time it also finds the
 * tag with the new values, and raises a problem that names it. */
static void report_refusal(struct kap_task *t, const struct kap_group *g, const char *cause)
{
    struct kap_task_budget *b = &t->budget;
    const int64_t mono_ns = kap_clock_mono(t->worker->engine->clock);
    const bool is_due = mono_ns >= b->report_at_ns;
    if (is_due)
        b->sampled_tag = kap_groups_find_varying_tag(t->instance->groups, g);
    vote_for_tag(b);
    b->sweeps_left = SWEEP_STEPS + 2;
    if (!is_due)
        return;
    const size_t groups = kap_groups_count(t->instance->groups) - 1;
    b->report_at_ns = mono_ns + KAP_MIN(REPORT_NS + (int64_t)groups * REPORT_NS_PER_GROUP, KAP_MINUTE);
    kap_problem_raise(KAP_PROBLEM_GROUPS_REFUSED, t->id,
                      "task %.*s watches its %zu groups and refuses new ones, as %s: %s%s has new values",
                      KAP_STR_ARG(t->id), groups, cause, b->tag ? "the tag " : "the measurement",
                      b->tag ? b->tag->s : "");
}

bool kap_budget_admit_group(void *task, const struct kap_group *g)
{
    struct kap_task *t = task;
    struct kap_engine *e = t->worker->engine;
    if (g->dims->n == 0 && !g->dims->by_name)
        return true;
    if (t->worker->new_groups++ % GROUPS_PER_MEMORY_CHECK == 0)
        kap_budget_measure_process(e);
    /* The subject of the control entry includes the run, so that a redefined task does not inherit it. */
    KAP_AUTO_BUF struct kap_buf run = { 0 };
    kap_buf_add(&run, t->id);
    kap_buf_addc(&run, ' ');
    kap_buf_add(&run, t->run);
    const struct kap_control_entry full = { KAP_CONTROL_ENTRY_TASK_FULL, kap_buf_str(&run) };
    const enum kap_memory_pressure own = get_own_pressure(t->instance), shared = find_shared_pressure(t);
    if (own != KAP_MEMORY_AMPLE || shared != KAP_MEMORY_AMPLE)
        (void)kap_engine_publish_control_entry(e, full);
    const int64_t now_ns = kap_pinned_time() ? kap_pinned_time() : kap_engine_now(e);
    const int64_t full_ns = kap_engine_find_control_entry(e, full, now_ns);
    if (own != KAP_MEMORY_EXHAUSTED && shared != KAP_MEMORY_EXHAUSTED && (!full_ns || full_ns < now_ns))
        return true;
    report_refusal(
        t, g, own != KAP_MEMORY_AMPLE ? "it has reached [task] memory-budget" : "a server is short of memory for it");
    return false;
}

/* A group is deleted after SWEEP_STEPS sweeps without data. The sweeps are spaced so that no window still covers
 * its points by then. */
void kap_budget_sweep_groups(struct kap_task *t)
{
    struct kap_task_budget *b = &t->budget;
    const int64_t mono_ns = kap_clock_mono(t->worker->engine->clock);
    if (get_process_pressure(t->worker->engine) == KAP_MEMORY_AMPLE)
        b->max_groups = 0;
    if (!b->sweeps_left || mono_ns < b->sweep_at_ns)
        return;
    const int64_t period_ns = kap_lifecycle_find_longest_period(t->instance->graph);
    b->sweep_at_ns = mono_ns + period_ns / SWEEP_STEPS;
    if (--b->sweeps_left == 0)
        b->votes = 0;
    kap_lifecycle_sweep(t->instance, b->tag,
                        kap_engine_now(t->worker->engine) - KAP_MAX(period_ns, SWEEP_STEPS * KAP_MINUTE));
}
