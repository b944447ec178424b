/* Restarts tasks that have failed, after pauses that double from one second to five minutes. A task that keeps crashing
 * is restarted without its state. This file also stops and starts tasks as their quarantine begins and ends; a task is
 * quarantined if it has crashed the server (base/daemon/quarantine.h).
 *
 * Each task's struct kap_restart is under the table lock, and the apply timer (apply.c) makes the restarts that are
 * due. internal.h and failing.h declare the functions. */
#include "tasks/internal.h"

#include "base/daemon/quarantine.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/threads/lock_order.h"
#include "base/time/duration.h"

#include <assert.h>

#define FIRST_PAUSE_NS KAP_S
#define LONGEST_PAUSE_NS (5 * KAP_MINUTE)
#define RECOVERED_AFTER_NS (30 * KAP_S) /* A task that has run for this long has recovered. */

/* After this many crashes in a row the task starts without its state, which may be their cause. */
enum { CRASHES_WITH_STATE = 3 };

/* Returns the pause before the restart that follows this many consecutive failures. */
static int64_t compute_pause(unsigned failures)
{
    int64_t pause_ns = FIRST_PAUSE_NS;
    while (--failures > 0 && pause_ns < LONGEST_PAUSE_NS)
        pause_ns *= 2;
    return KAP_MIN(pause_ns, LONGEST_PAUSE_NS);
}

static bool has_recovered(const struct kap_restart *r, int64_t now_ns)
{
    return r->started_ns && now_ns - r->started_ns > RECOVERED_AFTER_NS;
}

void kap_tasks_note_starting(struct kap_tasks *t, struct kap_str id)
{
    kap_lock(&t->table_lock);
    struct kap_task_entry *e = kap_map_get(t->tasks, id);
    if (e) {
        e->restart.due_ns = e->restart.started_ns = 0;
        if (e->running.state != KAP_LIFECYCLE_STARTING)
            kap_task_lifecycle_change(e, KAP_LIFECYCLE_STARTING);
        kap_task_entry_set_error(e, NULL);
    }
    kap_unlock(&t->table_lock);
}

void kap_tasks_note_started(struct kap_tasks *t, struct kap_str id)
{
    const int64_t now_ns = kap_clock_mono(t->opt.clock);
    kap_lock(&t->table_lock);
    struct kap_task_entry *e = kap_map_get(t->tasks, id);
    /* The first points may already have made the task fail. */
    if (e && e->running.state != KAP_LIFECYCLE_FAILED) {
        e->restart.started_ns = now_ns;
        kap_task_entry_set_error(e, NULL);
    }
    kap_unlock(&t->table_lock);
}

void kap_tasks_reset_failures(struct kap_tasks *t, struct kap_str id)
{
    kap_lock(&t->table_lock);
    struct kap_task_entry *e = kap_map_get(t->tasks, id);
    if (e)
        e->restart = (struct kap_restart){ 0 };
    kap_unlock(&t->table_lock);
}

void kap_tasks_note_failure(struct kap_tasks *t, struct kap_str id, const char *error, bool executed)
{
    int64_t pause_ns = 0;
    const int64_t now_ns = kap_clock_mono(t->opt.clock);
    kap_lock(&t->table_lock);
    struct kap_task_entry *e = kap_map_get(t->tasks, id);
    if (e) {
        struct kap_restart *r = &e->restart;
        if (has_recovered(r, now_ns))
            *r = (struct kap_restart){ 0 };
        r->failures++;
        r->crashes += executed;
        r->should_drop_state = executed && r->crashes == CRASHES_WITH_STATE;
        pause_ns = compute_pause(r->failures);
        r->started_ns = 0;
        r->due_ns = now_ns + pause_ns;
        kap_task_entry_set_error(e, error);
        /* A task can fail twice in one start: on its first points, and when its source is started. */
        if (kap_task_lifecycle_allows(e->running.state, KAP_LIFECYCLE_FAILED))
            kap_task_lifecycle_change(e, KAP_LIFECYCLE_FAILED);
    }
    kap_unlock(&t->table_lock);
    if (!e)
        return;
    kap_log(KAP_LOG_WARN, "task_store", "a task that failed is started again after a pause", kap_kv_n("task", id),
            kap_kv_d("pause", pause_ns));
    kap_timer_within(&t->apply_timer, 0);
}

/* Returns the task with the earliest scheduled restart, or NULL if there is none. The caller holds the table lock. */
static struct kap_task_entry *find_next_restart(struct kap_tasks *t)
{
    assert(kap_lock_is_held(&t->table_lock));
    struct kap_task_entry *first = NULL;
    size_t i = 0;
    void *value;
    while (kap_map_next(t->tasks, &i, NULL, &value)) {
        struct kap_task_entry *e = value;
        if (e->restart.due_ns && (!first || e->restart.due_ns < first->restart.due_ns))
            first = e;
    }
    return first;
}

int64_t kap_tasks_time_until_restart(struct kap_tasks *t)
{
    kap_lock(&t->table_lock);
    const struct kap_task_entry *e = find_next_restart(t);
    const int64_t left_ns = e ? e->restart.due_ns - kap_clock_mono(t->opt.clock) : INT64_MAX;
    kap_unlock(&t->table_lock);
    return KAP_MAX(left_ns, 0);
}

/* Starts a task again, unless it should no longer run here, or is already running or about to. The caller holds the
 * change lock. */
static void restart_task(struct kap_tasks *t, struct kap_definition *def, bool without_state)
{
    assert(kap_lock_is_held(&t->change_lock));
    const struct kap_running_task r = kap_tasks_get_running(t, def->id);
    const bool is_down = r.state == KAP_LIFECYCLE_FAILED || r.state == KAP_LIFECYCLE_QUARANTINED;
    if (!is_down || !t->is_started || !def->enabled || r.run_ns != def->run_ns ||
        kap_tasks_has_background_start(t, def->id) || kap_engine_is_executing(t->opt.engine, def->id))
        return;
    /* The task has failed while it was moving to other members. It must count as stopped, or it would not start when it
     * is placed here again. Those members may still need its checkpoint. */
    if (!kap_tasks_is_placed(t, def->id)) {
        kap_tasks_stop_and_save(t, def->id);
        return;
    }
    if (t->opt.source_stop)
        t->opt.source_stop(t->opt.source_ctx, def->id);
    if (without_state) {
        kap_log(KAP_LOG_WARN, "task_store", "the task has failed with its state each time and starts without it",
                kap_kv_n("task", def->id));
        kap_tasks_remove_checkpoint(t, def->id);
    }
    kap_tasks_start_or_await_state(t, def, false);
}

bool kap_tasks_note_quarantine(struct kap_tasks *t, struct kap_str id)
{
    struct kap_error err;
    if (kap_quarantine_check(&(struct kap_work){ KAP_WORK_TASK, { id } }, &err) == KAP_OK)
        return false;
    kap_task_lifecycle_enter(t, id, KAP_LIFECYCLE_QUARANTINED);
    kap_tasks_set_error(t, id, err.msg);
    return true;
}

void kap_tasks_apply_quarantine(struct kap_tasks *t, struct kap_definition *def)
{
    if (!kap_is_quarantined(&(struct kap_work){ KAP_WORK_TASK, { def->id } })) {
        if (kap_tasks_get_running(t, def->id).state == KAP_LIFECYCLE_QUARANTINED)
            restart_task(t, def, false);
    } else if (t->opt.engine && kap_engine_is_executing(t->opt.engine, def->id)) {
        if (t->opt.source_stop)
            t->opt.source_stop(t->opt.source_ctx, def->id);
        (void)kap_engine_stop(t->opt.engine, def->id, false, NULL);
        (void)kap_tasks_note_quarantine(t, def->id);
    }
}

void kap_tasks_restart_next_due(struct kap_tasks *t)
{
    struct kap_definition *def = NULL;
    bool without_state = false;
    kap_lock(&t->table_lock);
    struct kap_task_entry *e = find_next_restart(t);
    if (e && e->restart.due_ns <= kap_clock_mono(t->opt.clock)) {
        def = kap_definition_ref(e->def);
        without_state = e->restart.should_drop_state;
        e->restart.due_ns = 0;
    }
    kap_unlock(&t->table_lock);
    if (def)
        restart_task(t, def, without_state);
    kap_definition_unref(def);
}

static bool has_failures(const struct kap_task_entry *e)
{
    return e->restart.failures > 0;
}

void kap_tasks_each_failing(struct kap_tasks *t, void (*fn)(void *ctx, const struct kap_task_failing *f), void *ctx)
{
    const int64_t now_ns = kap_clock_mono(t->opt.clock);
    size_t n;
    struct kap_definition **v = kap_tasks_list_filtered(t, has_failures, &n);
    for (size_t i = 0; i < n; i++) {
        KAP_AUTO_FREE char *error = kap_tasks_get_error(t, v[i]->id);
        kap_lock(&t->table_lock);
        const struct kap_task_entry *e = kap_map_get(t->tasks, v[i]->id);
        const struct kap_restart r = e ? e->restart : (struct kap_restart){ 0 };
        kap_unlock(&t->table_lock);
        if (v[i]->enabled && r.failures && !has_recovered(&r, now_ns))
            fn(ctx, &(struct kap_task_failing){ v[i]->id, error ? error : "", r.failures });
        kap_definition_unref(v[i]);
    }
    kap_free(v);
}
