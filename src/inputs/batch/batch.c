/* Starts and stops the queries of batch tasks, and chooses the first tick (scheduled query time) of a starting task.
 * batch.h describes the module, and impl.h its data structures and terms.
 *
 * To spread the load, the ticks of each task are shifted by a fraction of its query interval. A hash of the task ID
 * selects the fraction. */
#include "inputs/batch/impl.h"

#include "alerts/state/lifecycle/evaluations.h"
#include "base/logging/invariant.h"
#include "base/time/gotime.h"
#include "base/memory/mem.h"
#include "stream/engine/ordered_input.h"
#include "stream/runtime/lookback.h"
#include "stream/runtime/instance.h"

/* Upper limit of the shift, so that a daily task stays near the hour at which it was enabled. */
#define SPREAD_MAX_NS (5 * KAP_MINUTE)
/* Number of different shifts. Tasks with the same shift share wake-ups, cluster messages and disk syncs. */
enum { SPREAD_STEPS = 50 };

struct kap_batches *kap_batches_new(const struct kap_batches_options *options)
{
    struct kap_batches *b = KAP_NEW(struct kap_batches);
    b->opt = *options;
    b->input_clock = kap_engine_clock(options->engine);
    b->done_ns = options->done_ns;
    b->tasks = kap_map_new();
    kap_mutex_init(&b->lock, "batch");
    kap_cond_init(&b->changed);
    kap_cond_init(&b->query_ended);
    batch_init_schedule(b);
    return b;
}

static void free_scheduled_queries(struct scheduled_query *a)
{
    for (struct scheduled_query *next; a; a = next) {
        next = a->next;
        batch_end_late_rows(a);
        kap_batch_source_free(a->source);
        kap_graph_unref(a->graph);
        kap_free(a->task);
        kap_free(a);
    }
}

/* Unschedules all query nodes of a task, and cancels their queries in progress. A query that still waits for another
 * replica is dispatched, so that it notices the cancellation. The lock must be held. */
static void stop_scheduled_queries(struct scheduled_query *first)
{
    for (struct scheduled_query *a = first; a; a = a->next) {
        atomic_store(&a->is_stopped, true);
        batch_cancel_tick(a);
        batch_note_partial_response(a, "");
        kap_evaluations_forget(kap_str(a->task));
        if (a->query)
            batch_dispatch_query(a->query);
        a->owner->stats.scheduled--;
    }
}

/* Stops and frees the scheduled queries of a task. The lock must be held; it is released while waiting for queries in
 * progress. */
static void remove_task(struct kap_batches *b, struct kap_str id)
{
    for (struct scheduled_query *first; (first = kap_map_del(b->tasks, id));) {
        stop_scheduled_queries(first);
        for (const struct scheduled_query *a = first; a; a = a->next)
            while (a->query)
                kap_cond_wait(&b->query_ended, &b->lock);
        free_scheduled_queries(first);
    }
}

void kap_batches_stop(struct kap_batches *b, struct kap_str id)
{
    kap_lock(&b->lock);
    remove_task(b, id);
    kap_unlock(&b->lock);
}

void kap_batches_halt(struct kap_batches *b)
{
    kap_lock(&b->lock);
    batch_report_at_once(b);
    b->is_halted = true;
    kap_unlock(&b->lock);
}

void kap_batches_free(struct kap_batches *b)
{
    void *first;
    if (!b)
        return;
    kap_lock(&b->lock);
    b->is_halted = true;
    for (size_t i = 0; kap_map_next(b->tasks, &i, NULL, &first);)
        stop_scheduled_queries(first);
    KAP_INVARIANT(b->by_tick.n == 0);
    pthread_cond_signal(&b->changed);
    pthread_cond_broadcast(&b->query_ended);
    kap_unlock(&b->lock);
    batch_free_schedule(b);
    for (size_t i = 0; kap_map_next(b->tasks, &i, NULL, &first);)
        free_scheduled_queries(first);
    kap_map_free(b->tasks);
    pthread_cond_destroy(&b->changed);
    pthread_cond_destroy(&b->query_ended);
    kap_mutex_destroy(&b->lock);
    kap_free(b);
}

/* Prepends a scheduled query for `node` to `*list`, and checks that it reads only the databases in `dbrps`. */
static enum kap_status add_scheduled_query(struct kap_batches *b, const struct kap_graph_node *node, struct kap_str id,
                                           const struct kap_dbrp *dbrps, size_t ndbrps, struct scheduled_query **list,
                                           struct kap_error *err)
{
    struct kap_batch_source *source;
    KAP_TRY(kap_batch_source_new(node, b->opt.zone, &source, err));
    struct scheduled_query *a = KAP_NEW(struct scheduled_query);
    a->owner = b;
    a->source = source;
    a->graph = kap_graph_ref(node->graph);
    a->task = kap_strndup(id.p, id.n);
    a->by_tick_index = SIZE_MAX;
    a->max_lead_ns = batch_find_max_lead(b, source);
    a->depends_on_past = kap_graph_depends_on_past(a->graph);
    a->next = *list;
    *list = a;
    return kap_batch_source_check_dbrps(source, dbrps, ndbrps, err);
}

/* Returns the time after which the first tick of a starting task lies: where its earlier queries ended, or else
 * `now_ns`. The result may be slightly in the future, because the earlier queries may have followed the clock of a
 * member that is ahead of this one. */
static int64_t find_start_time(const struct kap_batches *b, struct kap_str id, struct kap_batch_past past,
                               int64_t anchor_ns, int64_t now_ns)
{
    /* Without stored progress reports, the time of the last query before the restart is unknown. */
    if (past.is_restart && !b->opt.done_ns)
        return now_ns;
    const int64_t done_ns = KAP_MAX(past.queried_ns, past.is_restart ? batch_find_previous_progress(b, id) : 0);
    const int64_t after_ns = KAP_MAX(done_ns, past.enabled_ns ? past.enabled_ns : anchor_ns);
    return done_ns && after_ns <= now_ns + MAX_AHEAD_NS ? after_ns : now_ns;
}

/* Stores the start time in the task's state, so that a replica that copies the state before the first response makes
 * the same queries. */
static void store_start_time(struct kap_instance *s, void *after_ns)
{
    s->queried_ns = *(const int64_t *)after_ns;
}

/* Returns the length of the range within which the task's ticks are shifted, or 0 if align or cron fixes them. All
 * nodes of a task get the same shift, so that their batches can still be joined. */
static int64_t find_spread(const struct scheduled_query *first)
{
    int64_t spread_ns = 0;
    for (const struct scheduled_query *a = first; a; a = a->next)
        spread_ns = KAP_MAX(spread_ns, kap_batch_source_get_free_interval(a->source));
    return KAP_MIN(spread_ns, SPREAD_MAX_NS);
}

/* Returns the time from which the task's ticks are counted: the latest time up to `run_ns` whose offset within
 * `spread_ns` is the task's shift. All members must compute the same result. */
static int64_t shift_anchor(struct kap_str id, int64_t run_ns, int64_t spread_ns)
{
    const int64_t step_ns = (int64_t)(kap_str_hash(id) % SPREAD_STEPS) * spread_ns / SPREAD_STEPS;
    return kap_time_truncate(run_ns - step_ns, spread_ns) + step_ns;
}

/* Schedules the first tick for each query node in the list `first`, replacing any task with the same ID. `run_ns` is
 * when the task was enabled or reloaded. Takes ownership of the list on success. */
static enum kap_status add_task(struct kap_batches *b, struct scheduled_query *first, int64_t run_ns,
                                struct kap_batch_past past, struct kap_error *err)
{
    const struct kap_str id = kap_str(first->task);
    const int64_t now_ns = kap_clock_wall(b->opt.clock), spread_ns = past.is_spread ? find_spread(first) : 0;
    int64_t after_ns = find_start_time(b, id, past, run_ns, now_ns);
    /* The shift can put the first tick right after `run_ns`. A replica that starts a moment later must not skip it. */
    if (!past.queried_ns && !past.is_restart && llabs(now_ns - run_ns) < KAP_MIN(spread_ns, MAX_AHEAD_NS))
        after_ns = run_ns;
    /* Delay the first tick, because in Kapacitor 1.5.7 a task that is enabled only for a moment, as for a replay, makes
     * no query. */
    const int64_t enabled_ns = past.enabled_ns ? past.enabled_ns : run_ns;
    if (spread_ns && enabled_ns <= now_ns + MAX_AHEAD_NS)
        after_ns = KAP_MAX(after_ns, enabled_ns + spread_ns / 3);
    /* The previous run of an edited rule may have queried ticks early. Older responses would end its newest alerts. */
    kap_lock(&b->lock);
    for (const struct scheduled_query *a = first; a && !past.queried_ns && !past.is_restart; a = a->next)
        after_ns = KAP_MAX(after_ns, batch_find_early_tick(a, now_ns));
    kap_unlock(&b->lock);
    (void)kap_engine_with_task(b->opt.engine, id, store_start_time, &after_ns, NULL);
    kap_lock(&b->lock);
    const enum kap_status st = batch_start_threads(b, err);
    if (st != KAP_OK) {
        kap_unlock(&b->lock);
        return st;
    }
    remove_task(b, id);
    kap_map_put(b->tasks, id, first);
    for (struct scheduled_query *a = first; a; a = a->next) {
        a->first = first;
        a->run_ns = run_ns;
        a->anchor_ns = spread_ns ? shift_anchor(id, run_ns, spread_ns) : run_ns;
        a->set_backs = b->set_backs;
        b->stats.scheduled++;
        batch_plan_tick(a, after_ns);
        batch_renew_rules(a);
        a->follows_downtime = past.is_restart && now_ns - a->tick_ns > DOWNTIME_NS;
    }
    b->highest_ns = KAP_MAX(b->highest_ns, now_ns);
    if (!b->done_ns) { /* Save a first progress report, since the server may exit before any query completes. */
        b->done_ns = now_ns;
        batch_report_at_once(b);
    }
    kap_unlock(&b->lock);
    return KAP_OK;
}

enum kap_status kap_batches_start(struct kap_batches *b, struct kap_str id, struct kap_graph *graph,
                                  const struct kap_dbrp *dbrps, size_t ndbrps, int64_t anchor_ns,
                                  struct kap_batch_past past, struct kap_error *err)
{
    struct scheduled_query *list = NULL;
    enum kap_status st = KAP_OK;
    for (size_t i = 0; st == KAP_OK && i < graph->n; i++)
        if (kap_batch_source_is_query_node(graph->nodes[i]))
            st = add_scheduled_query(b, graph->nodes[i], id, dbrps, ndbrps, &list, err);
    if (st == KAP_OK && list)
        st = add_task(b, list, anchor_ns, past, err);
    if (st != KAP_OK)
        free_scheduled_queries(list);
    return st;
}

struct kap_batches_stats kap_batches_stats(struct kap_batches *b)
{
    kap_lock(&b->lock);
    const struct kap_batches_stats s = b->stats;
    kap_unlock(&b->lock);
    return s;
}
