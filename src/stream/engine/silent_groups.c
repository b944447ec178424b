/* Visits all tasks of a worker for the sake of their *silent* groups, which no longer get data. It counts them for the
 * problem GroupsGrow, deletes them in tasks that are short of memory (budget.c), and implements silent_groups.h. */
#include "stream/engine/silent_groups.h"

#include "base/memory/mem.h"
#include "stream/engine/core.h"
#include "stream/runtime/group_lifecycle/group_lifecycle.h"

/* Calls `visit` for each task of this worker that gets live input. The calls need no lock, because only this worker
 * removes its tasks. */
static void visit_tasks(struct kap_worker *w, void (*visit)(struct kap_task *t, void *ctx), void *ctx)
{
    struct kap_engine *e = w->engine;
    size_t n = 0, i = 0;
    void *value;
    kap_lock(&e->tasks_lock);
    struct kap_task **own = KAP_ARRAY(struct kap_task *, kap_map_len(e->tasks) + 1);
    while (kap_map_next(e->tasks, &i, NULL, &value)) {
        struct kap_task *t = value;
        if (t->state == KAP_TASK_RUNNING && t->worker == w && t->is_admitted)
            own[n++] = t;
    }
    kap_unlock(&e->tasks_lock);
    for (i = 0; i < n; i++) {
        visit(own[i], ctx);
        if (kap_instance_has_failed(own[i]->instance))
            kap_worker_end_failed_task(w, own[i]);
    }
    kap_free((void *)own);
}

static void count_silent_groups(struct kap_task *t, void *ctx)
{
    if (t->instance->graph->defaults.forget_groups_ns <= 0)
        kap_lifecycle_count_silent(t->instance, t->worker->count_times_ns[0]);
}

static void sweep_groups(struct kap_task *t, void *ctx)
{
    kap_budget_sweep_groups(t);
}

/* Silence is measured from an earlier count, so that a suspension of the process does not make all groups silent. */
int64_t kap_worker_check_groups(struct kap_worker *w)
{
    const int64_t interval_ns = KAP_SILENT_GROUPS_HOURS * KAP_HOUR / KAP_SILENT_COUNTS;
    const int64_t now_ns = kap_clock_mono(w->engine->clock);
    if (now_ns - w->counted_ns >= interval_ns) {
        w->counted_ns = now_ns;
        visit_tasks(w, count_silent_groups, NULL);
        memmove(w->count_times_ns, w->count_times_ns + 1, (KAP_SILENT_COUNTS - 1) * sizeof *w->count_times_ns);
        w->count_times_ns[KAP_SILENT_COUNTS - 1] = kap_clock_wall(w->engine->clock);
    }
    if (now_ns - w->swept_ns >= KAP_MINUTE) {
        w->swept_ns = now_ns;
        kap_budget_measure_process(w->engine);
        visit_tasks(w, sweep_groups, NULL);
    }
    return KAP_MIN(w->counted_ns + interval_ns, w->swept_ns + KAP_MINUTE) - now_ns;
}

static void schedule_check(struct kap_task *t, void *ctx)
{
    kap_lifecycle_schedule_check(t->instance);
}

static void schedule_checks(struct kap_worker *w, struct kap_msg *m)
{
    visit_tasks(w, schedule_check, NULL);
    kap_free(m);
}

void kap_engine_check_retirements(struct kap_engine *e)
{
    for (unsigned i = 0; i < e->nworkers; i++) {
        struct kap_msg *m = KAP_NEW(struct kap_msg);
        m->run = schedule_checks;
        kap_worker_send(&e->workers[i], m);
    }
}

/* The arguments and the result of kap_engine_find_groups(). */
struct group_search {
    const struct kap_tags *tags;
    void (*on_task)(void *ctx, struct kap_str task);
    void *ctx;
    struct kap_found_groups found;
};

static void search_task(struct kap_task *t, void *ctx)
{
    struct group_search *search = ctx;
    const struct kap_found_groups found = kap_lifecycle_find_groups(t->instance, search->tags);
    search->found.count += found.count;
    search->found.arrival_ns = KAP_MAX(search->found.arrival_ns, found.arrival_ns);
    if (found.count && search->on_task)
        search->on_task(search->ctx, t->id);
}

static void search_tasks(struct kap_worker *w, void *search)
{
    visit_tasks(w, search_task, search);
}

struct kap_found_groups kap_engine_find_groups(struct kap_engine *e, const struct kap_tags *tags,
                                               void (*on_task)(void *ctx, struct kap_str task), void *ctx)
{
    struct group_search search = { .tags = tags, .on_task = on_task, .ctx = ctx };
    for (unsigned i = 0; i < e->nworkers; i++)
        kap_worker_call(&e->workers[i], search_tasks, &search);
    return search.found;
}

/* The arguments of kap_engine_each_group(). */
struct group_visitor {
    void (*fn)(void *ctx, const struct kap_tags *tags);
    void *ctx;
};

static void visit_groups_of_task(struct kap_task *t, void *ctx)
{
    const struct group_visitor *visitor = ctx;
    struct kap_group *g;
    for (size_t i = 0; i < kap_instance_count_nodes(t->instance); i++)
        for (uint32_t at = 0; kap_node_next_group(&t->instance->nodes[i], &at, &g, NULL);)
            visitor->fn(visitor->ctx, g->tags);
}

static void visit_groups_of_worker(struct kap_worker *w, void *visitor)
{
    visit_tasks(w, visit_groups_of_task, visitor);
}

void kap_engine_each_group(struct kap_engine *e, void (*fn)(void *ctx, const struct kap_tags *tags), void *ctx)
{
    for (unsigned i = 0; i < e->nworkers; i++)
        kap_worker_call(&e->workers[i], visit_groups_of_worker, &(struct group_visitor){ fn, ctx });
}
