/* Decides when the queries of batch tasks run, and retries failed ones. impl.h has the data structures and terms.
 *
 * A scheduled query passes through these stages for each tick (scheduled query time):
 * 1. It waits in `kap_batches.schedule` until it is due.
 * 2. It waits in the `ready` heap of its store until the store's concurrency limit admits it.
 * 3. In a cluster, it waits until the leader selects this member to send it, or until another replica's response
 *    arrives.
 * 4. It runs on a thread of the pool, which then schedules the next tick or a retry.
 *
 * One thread, the watcher, follows the clock and reports stores that fail or are slow. It never waits for a store. */
#include "inputs/batch/impl.h"

#include "base/daemon/problems.h"
#include "base/logging/invariant.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "config/section_prometheus.h"
#include "stream/engine/ordered_input.h"

#include <limits.h>

/* Interval of the watcher's checks. A failing store or a change of the clock is noticed within this time. */
#define CHECK_INTERVAL_NS KAP_S
#define SET_BACK_NS KAP_S /* A smaller backward step of the clock is ignored. */
/* In a cluster, a backward step counts only after it has lasted this long. The cluster's clock also goes back briefly
 * when a message is delayed, and that must not repeat any query. */
#define SETTLED_NS (12 * KAP_S)
#define LATE_MIN_NS (5 * KAP_S) /* A query counts as late after two of its intervals, but not before this time. */
/* A query that fails by its own fault is retried for one interval, and at least for this time. */
#define GIVE_UP_NS KAP_MINUTE

/* --- Queues --- */

static int compare_due(const void *a, const void *b)
{
    const struct scheduled_query *x = a, *y = b;
    return x->due_ns < y->due_ns ? -1 : x->due_ns > y->due_ns;
}

static int compare_ticks(const void *a, const void *b)
{
    const struct scheduled_query *x = a, *y = b;
    return x->tick_ns < y->tick_ns ? -1 : x->tick_ns > y->tick_ns;
}

static void set_queue_index(void *scheduled, size_t index)
{
    ((struct scheduled_query *)scheduled)->queue_index = index;
}

static void set_by_tick_index(void *scheduled, size_t index)
{
    ((struct scheduled_query *)scheduled)->by_tick_index = index;
}

/* Removes a scheduled query from its current queue, and adds it to `queue` unless that is NULL. */
static void move_to_queue(struct scheduled_query *a, struct kap_heap *queue)
{
    if (a->queue)
        kap_heap_remove(a->queue, a->queue_index);
    a->queue = queue;
    if (queue)
        kap_heap_push(queue, a);
}

/* Makes the watcher wake up no later than the monotonic time `mono_ns`. */
static void wake_watcher_at(struct kap_batches *b, int64_t mono_ns)
{
    if (mono_ns >= b->next_wake_ns)
        return;
    b->next_wake_ns = mono_ns;
    pthread_cond_signal(&b->changed);
}

void batch_cancel_tick(struct scheduled_query *a)
{
    move_to_queue(a, NULL);
    if (a->by_tick_index != SIZE_MAX)
        kap_heap_remove(&a->owner->by_tick, a->by_tick_index);
    a->by_tick_index = SIZE_MAX;
}

/* Schedules the query for `tick_ns` to start at `due_ns`. */
static void schedule_tick(struct scheduled_query *a, int64_t tick_ns, int64_t due_ns)
{
    struct kap_batches *b = a->owner;
    KAP_INVARIANT(!a->query);
    batch_cancel_tick(a);
    a->tick_ns = tick_ns;
    a->due_ns = due_ns;
    kap_heap_push(&b->by_tick, a);
    move_to_queue(a, &b->schedule);
    const int64_t wait_ns = due_ns - kap_clock_wall(b->opt.clock);
    wake_watcher_at(b, kap_clock_mono(b->opt.clock) + KAP_MIN(wait_ns, CHECK_INTERVAL_NS));
}

void batch_plan_tick(struct scheduled_query *a, int64_t after_ns)
{
    int64_t tick_ns;
    a->lead_ns = a->max_lead_ns;
    if (kap_batch_source_next_live_tick(a->source, a->anchor_ns, after_ns, &tick_ns))
        schedule_tick(a, tick_ns, tick_ns - a->lead_ns);
    else
        batch_cancel_tick(a);
}

static void visit_subtree(const struct kap_heap *h, size_t i, int64_t until_ns,
                          void (*fn)(const struct scheduled_query *a, void *ctx), void *ctx)
{
    if (i >= h->n || ((const struct scheduled_query *)h->items[i])->tick_ns > until_ns)
        return;
    fn(h->items[i], ctx);
    visit_subtree(h, 2 * i + 1, until_ns, fn, ctx);
    visit_subtree(h, 2 * i + 2, until_ns, fn, ctx);
}

void batch_visit_ticks(const struct kap_batches *b, int64_t until_ns,
                       void (*fn)(const struct scheduled_query *a, void *ctx), void *ctx)
{
    visit_subtree(&b->by_tick, 0, until_ns, fn, ctx);
}

/* --- Steps of the clock --- */

/* Moves the next tick back to the first one after `now_ns`, if the clock was set back since the last call. Otherwise
 * the next tick would be far away, and the ticks before it would remain queried only from a time when their data did
 * not exist yet. A query in progress is adjusted when it ends. */
static void rewind_schedule(struct scheduled_query *a, int64_t now_ns)
{
    if (a->set_backs == a->owner->set_backs || !a->queue)
        return;
    a->set_backs = a->owner->set_backs;
    /* Add a margin, because another replica may have noticed the step later and queried further ticks. */
    a->repeats_until_ns = KAP_MAX(a->repeats_until_ns, KAP_MIN(a->tick_ns, INT64_MAX - SETTLED_NS) + SETTLED_NS);
    a->interrupted_tick_ns = a->tick_ns;
    batch_plan_tick(a, KAP_MIN(now_ns, a->tick_ns - 1));
}

/* Continues where the schedule was before the clock was set back by mistake. Catching up would repeat the ticks before
 * that, whose old results would end alerts. */
static void resume_schedule(struct scheduled_query *a)
{
    if (!a->owner->is_set_back_undone || !a->interrupted_tick_ns || !a->queue)
        return;
    if (a->interrupted_tick_ns > a->tick_ns)
        batch_plan_tick(a, a->interrupted_tick_ns - 1);
    a->interrupted_tick_ns = 0;
}

/* Records a step of the wall clock ahead, and resumes all schedules if it undoes a step back. */
static void note_step_ahead(struct kap_batches *b, int64_t now_ns)
{
    void *first;
    b->stepped_from_ns = b->highest_ns;
    b->stepped_to_ns = now_ns;
    b->is_set_back_undone = now_ns >= b->set_back_from_ns;
    for (size_t i = 0; kap_map_next(b->tasks, &i, NULL, &first);)
        for (struct scheduled_query *a = first; a; a = a->next)
            resume_schedule(a);
}

/* Detects that the wall clock was set back, and then rewinds all schedules. The engine is "ordered" in a cluster. */
static void check_clock(struct kap_batches *b, int64_t now_ns, int64_t mono_ns)
{
    void *first;
    if (b->highest_ns && now_ns - b->highest_ns > mono_ns - b->was_highest_ns + SET_BACK_NS)
        note_step_ahead(b, now_ns);
    b->highest_ns = KAP_MAX(b->highest_ns, now_ns);
    if (b->highest_ns - now_ns < SET_BACK_NS) {
        b->was_highest_ns = mono_ns;
        return;
    }
    if (kap_engine_is_ordered(b->opt.engine) && mono_ns - b->was_highest_ns < SETTLED_NS)
        return;
    /* Include the ticks that have passed while waiting for SETTLED_NS. */
    int64_t set_to_ns = kap_engine_is_ordered(b->opt.engine) ? now_ns - SETTLED_NS : now_ns;
    /* If this corrects a step ahead, the ticks since that step were skipped, or queried before their data existed. */
    if (set_to_ns < b->stepped_to_ns)
        set_to_ns = KAP_MIN(set_to_ns, b->stepped_from_ns);
    b->stepped_from_ns = b->stepped_to_ns = 0;
    b->set_back_from_ns = b->highest_ns;
    b->is_set_back_undone = false;
    b->set_backs++;
    b->highest_ns = now_ns;
    b->was_highest_ns = mono_ns;
    b->done_ns = KAP_MIN(b->done_ns, set_to_ns);
    for (struct store *s = b->stores; s; s = s->next)
        s->recovered_ns = KAP_MIN(s->recovered_ns, now_ns);
    for (size_t i = 0; kap_map_next(b->tasks, &i, NULL, &first);)
        for (struct scheduled_query *a = first; a; a = a->next)
            rewind_schedule(a, set_to_ns);
}

/* --- Stores --- */

/* Returns the store that a scheduled query uses, and creates it on first use. It is looked up for every tick, because
 * the default store in the configuration may change. */
static struct store *find_store(struct kap_batches *b, const struct scheduled_query *a)
{
    KAP_AUTO_BUF struct kap_buf name = { 0 };
    kap_batch_source_name_store(kap_batch_source_node(a->source), b->opt.influxdb, &name);
    for (struct store *s = b->stores; s; s = s->next)
        if (strcmp(s->name, name.p) == 0)
            return s;
    struct store *s = KAP_NEW(struct store);
    *s = (struct store){ .owner = b, .name = kap_strdup(name.p), .next = b->stores };
    if (kap_batch_source_get_prometheus(a->source))
        s->prometheus = kap_prometheus_new(kap_batch_source_get_prometheus(a->source));
    kap_heap_init(&s->ready, compare_due, set_queue_index);
    b->stores = s;
    return s;
}

int64_t batch_find_early_tick(const struct scheduled_query *a, int64_t now_ns)
{
    /* The minimum is taken because the clock may have been set back. */
    return a->max_lead_ns ? KAP_MIN(find_store(a->owner, a)->early_tick_ns, now_ns + a->max_lead_ns) : 0;
}

/* Counts a query whose time has come as waiting for its store, and possibly as late. Ignores a query that is at fault
 * itself. */
static void count_waiting(const struct scheduled_query *a, void *now_ns)
{
    struct store *s = a->store;
    const int64_t age_ns = *(const int64_t *)now_ns - (a->tick_ns - a->lead_ns);
    if (!s || a->tick_ns - a->lead_ns > a->owner->highest_ns || kap_store_is_query_at_fault(&a->attempts))
        return;
    s->waiting++;
    if (age_ns < LATE_MIN_NS || age_ns / 2 < kap_batch_source_get_interval(a->source, a->tick_ns))
        return;
    if (s->late++ == 0 || a->tick_ns < s->oldest->tick_ns)
        s->oldest = a;
}

/* Raises or ends the problem (a fault that the server reports about itself) that a store fails, is too slow or lacks
 * data. */
static void report_store(const struct store *s, int64_t now_ns)
{
    if (s->limiter.failing)
        kap_problem_raise(KAP_PROBLEM_STORE_FAILS, kap_str(s->name), "%s answers no queries (%zu waiting): %s", s->name,
                          s->waiting, s->last_error);
    else if (s->late)
        kap_problem_raise(KAP_PROBLEM_STORE_FAILS, kap_str(s->name),
                          "%s answers queries too slowly (%zu waiting): task %s is %lld s behind", s->name, s->waiting,
                          s->oldest->task, (long long)((now_ns - s->oldest->tick_ns + s->oldest->lead_ns) / KAP_S));
    else if (s->npartial)
        kap_problem_raise(KAP_PROBLEM_STORE_FAILS, kap_str(s->name),
                          "%s sends partial responses, which end no alerts (%zu rules): %s", s->name, s->npartial,
                          s->partial_reason);
    else
        kap_problem_end(KAP_PROBLEM_STORE_FAILS, kap_str(s->name));
}

/* Counts the waiting and late queries of each store, and updates the store's problem. */
static void check_stores(struct kap_batches *b, int64_t now_ns)
{
    for (struct store *s = b->stores; s; s = s->next)
        s->waiting = s->late = 0;
    batch_visit_ticks(b, b->highest_ns + KAP_DEFAULT_QUERY_OFFSET_NS, count_waiting, &now_ns);
    for (struct store *s = b->stores; s; s = s->next) {
        if (s->waiting == 0)
            kap_store_forget_failures(&s->limiter);
        report_store(s, now_ns);
    }
}

/* --- Queries --- */

static void run_query(void *query);

void batch_dispatch_query(void *query)
{
    struct batch_query *q = query;
    if (!atomic_exchange(&q->has_thread, true))
        kap_pool_run(q->scheduled->owner->pool, run_query, q);
}

static struct batch_query *new_query(struct scheduled_query *a)
{
    const int64_t now_ns = kap_clock_wall(a->owner->opt.clock);
    struct batch_query *q = KAP_NEW(struct batch_query);
    q->scheduled = a;
    q->is_at_fault = kap_store_is_query_at_fault(&a->attempts);
    q->tick_ns = kap_batch_source_catch_up(a->source, a->tick_ns, now_ns, &q->skipped_ticks);
    batch_assess_query(q, now_ns);
    return q;
}

/* Begins as many of the store's ready queries as its limiter admits. */
static void begin_queries(struct kap_batches *b, struct store *s, int64_t mono_ns)
{
    while (s->ready.n && !b->is_halted) {
        const int64_t opening_ns = kap_store_get_next_start(&s->limiter);
        if (opening_ns > mono_ns) {
            wake_watcher_at(b, opening_ns);
            return;
        }
        struct scheduled_query *a = kap_heap_peek(&s->ready);
        move_to_queue(a, NULL);
        a->query = new_query(a);
        kap_store_begin_query(&s->limiter, &a->attempts, mono_ns);
        batch_announce_query(a->query, batch_dispatch_query);
    }
}

/* Passes the outcome of a query to the store's limiter. Logs the first failure of the store, and has the watcher report
 * it. */
static void note_outcome(const struct batch_query *q)
{
    struct store *s = q->scheduled->store;
    const bool was_failing = s->limiter.failing > 0;
    /* This is updated by each query of an outage. The last of them is the successful one, which marks the recovery. */
    if (s->limiter.is_down)
        s->recovered_ns = kap_clock_wall(q->scheduled->owner->opt.clock);
    kap_store_end_query(&s->limiter, &q->scheduled->attempts, q->outcome);
    if (q->outcome != KAP_STORE_FAILED || kap_store_is_query_at_fault(&q->scheduled->attempts))
        return;
    s->only_scrapes_until_ns = 0; /* The store may return with other flags. */
    kap_free(s->last_error);
    s->last_error = kap_strdup(q->err.msg);
    if (was_failing || !s->limiter.failing)
        return;
    q->scheduled->owner->next_check_ns = 0;
    wake_watcher_at(q->scheduled->owner, 0);
    kap_log_often(KAP_LOG_ERROR, "batch", "error executing query: trying again", kap_kv_s("store", s->name),
                  kap_kv_s("task", q->scheduled->task), kap_kv_s("err", s->last_error));
}

/* Returns whether the query for this tick is to be retried. Later ticks of the node wait until it succeeds or is given
 * up. */
static bool should_retry(const struct batch_query *q, int64_t now_ns)
{
    const int64_t age_ns = now_ns - q->tick_ns;
    return q->outcome == KAP_STORE_FAILED && (!q->is_at_fault || age_ns < GIVE_UP_NS ||
                                              age_ns < kap_batch_source_get_interval(q->scheduled->source, q->tick_ns));
}

/* Schedules the next tick or a retry of this one. Returns true if this tick is finished, and false for a retry. */
static bool plan_next_query(struct kap_batches *b, const struct batch_query *q)
{
    struct scheduled_query *a = q->scheduled;
    const int64_t now_ns = kap_clock_wall(b->opt.clock);
    const bool is_done = !should_retry(q, now_ns);
    if (is_done && (q->tick_ns > b->done_ns || b->done_ns - now_ns >= MAX_AHEAD_NS))
        b->done_ns = q->tick_ns;
    if (is_done)
        batch_plan_tick(a, q->tick_ns);
    else
        schedule_tick(a, q->tick_ns, now_ns + kap_store_get_pause(a->attempts.failures));
    rewind_schedule(a, now_ns);
    resume_schedule(a);
    return is_done;
}

/* Runs a query on a thread of the pool, frees it, and schedules what follows. */
static void run_query(void *query)
{
    KAP_AUTO_FREE struct batch_query *q = query;
    struct scheduled_query *a = q->scheduled;
    struct kap_batches *b = a->owner;
    batch_make_query(q);
    kap_lock(&b->lock);
    const int64_t mono_ns = kap_clock_mono(b->opt.clock);
    a->query = NULL;
    b->stats.queries++;
    b->stats.failures += q->status != KAP_OK;
    note_outcome(q);
    a->has_failed = q->status != KAP_OK;
    if (!a->has_failed && !atomic_load(&a->is_stopped)) {
        batch_note_partial_response(a, q->reliability.partial_reason);
        batch_renew_rules(a);
    }
    begin_queries(b, a->store, mono_ns);
    if (atomic_load(&a->is_stopped))
        pthread_cond_broadcast(&b->query_ended);
    else if (plan_next_query(b, q))
        batch_report_completion(b);
    kap_unlock(&b->lock);
}

/* --- The watcher thread --- */

/* Moves the queries that are due from the schedule to the `ready` heaps of their stores. An early one waits for its
 * tick, unless its store is known to only scrape. A retry does not, as the failures of the store would be forgotten. */
static void move_due_queries(struct kap_batches *b, int64_t now_ns, int64_t mono_ns)
{
    struct scheduled_query *a;
    while ((a = kap_heap_peek(&b->schedule)) && a->due_ns <= now_ns) {
        a->store = find_store(b, a);
        a->store->has_early_queries |= a->lead_ns > 0;
        if (a->lead_ns && a->attempts.failures == 0 && mono_ns >= a->store->only_scrapes_until_ns) {
            a->lead_ns = 0;
            schedule_tick(a, a->tick_ns, a->tick_ns);
            continue;
        }
        if (a->lead_ns)
            a->store->early_tick_ns = now_ns + a->lead_ns;
        move_to_queue(a, &a->store->ready);
    }
    if (a)
        wake_watcher_at(b, mono_ns + KAP_MIN(a->due_ns - now_ns, CHECK_INTERVAL_NS));
}

static void *watch_schedule(void *batches)
{
    struct kap_batches *b = batches;
    kap_lock(&b->lock);
    while (!b->is_halted) {
        const int64_t now_ns = kap_clock_wall(b->opt.clock), mono_ns = kap_clock_mono(b->opt.clock);
        b->next_wake_ns = mono_ns + (b->by_tick.n ? CHECK_INTERVAL_NS : KAP_HOUR);
        check_clock(b, now_ns, mono_ns);
        move_due_queries(b, now_ns, mono_ns);
        if (mono_ns >= b->next_check_ns || b->by_tick.n == 0) {
            b->next_check_ns = mono_ns + CHECK_INTERVAL_NS;
            check_stores(b, now_ns);
        }
        for (struct store *s = b->stores; s; s = s->next) {
            begin_queries(b, s, mono_ns);
            batch_watch_flags(s, mono_ns);
        }
        (void)kap_cond_wait_for(&b->changed, &b->lock, KAP_MAX(b->next_wake_ns - mono_ns, 0));
    }
    kap_unlock(&b->lock);
    return NULL;
}

/* --- Setup and shutdown --- */

void batch_init_schedule(struct kap_batches *b)
{
    kap_heap_init(&b->schedule, compare_due, set_queue_index);
    kap_heap_init(&b->by_tick, compare_ticks, set_by_tick_index);
}

enum kap_status batch_start_threads(struct kap_batches *b, struct kap_error *err)
{
    if (!b->pool)
        /* The pool needs no limit, as each store limits its concurrent queries. */
        b->pool = kap_pool_new("batch", UINT_MAX);
    if (b->pool && !b->has_watcher)
        b->has_watcher = kap_thread_start(&b->watcher, "batch", watch_schedule, b) == 0;
    return b->has_watcher ? KAP_OK : kap_fail(err, KAP_ELIMIT, "cannot start a thread for queries");
}

void batch_free_schedule(struct kap_batches *b)
{
    KAP_INVARIANT(b->is_halted);
    if (b->has_watcher)
        kap_thread_join(b->watcher);
    atomic_store(&b->is_freed, true);
    kap_pool_free(b->pool);
    while (b->stores) {
        struct store *s = b->stores;
        b->stores = s->next;
        kap_heap_done(&s->ready);
        kap_prometheus_free(s->prometheus);
        kap_free(s->name);
        kap_free(s->last_error);
        kap_free(s->partial_reason);
        kap_free(s);
    }
    kap_heap_done(&b->schedule);
    kap_heap_done(&b->by_tick);
}
