/* When the queries of batch tasks run. An asker waits in the schedule until it is due, then at its store until the gate lets it
 * pass, and then for the leader's decision or the answer of another replica. Only then does it get a thread of the pool.
 * One thread, the watcher, follows the clock and never waits for a store. */
#include "inputs/batch/impl.h"

#include "base/log.h"
#include "base/mem.h"
#include "base/problems.h"
#include "stream/engine/ordered_input.h"

#include <assert.h>
#include <limits.h>

#define CHECK_INTERVAL_NS KAP_S /* Problems, and a clock that is set, are noticed within this time. */
#define SET_BACK_NS KAP_S       /* A smaller step back passes by itself. */
/* The clock of a cluster also goes back with a delayed message, until the next ones arrive. No query must be repeated for that. */
#define SETTLED_NS (12 * KAP_S)
#define LATE_MIN_NS (5 * KAP_S) /* A query is late after two intervals, and at least this time. */
#define GIVE_UP_NS \
    KAP_MINUTE /* A tick that fails by its own fault is repeated for one interval, and at least this time. */

/* --- queues --- */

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

/* `queue` may be NULL. */
static void move_to_queue(struct scheduled_query *a, struct kap_heap *queue)
{
    if (a->queue)
        kap_heap_remove(a->queue, a->queue_index);
    a->queue = queue;
    if (queue)
        kap_heap_push(queue, a);
}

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

static void schedule_tick(struct scheduled_query *a, int64_t tick_ns, int64_t due_ns)
{
    struct kap_batches *b = a->owner;
    assert(!a->query);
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
    if (kap_batch_source_next_live_tick(a->source, a->anchor_ns, after_ns, &tick_ns))
        schedule_tick(a, tick_ns, tick_ns);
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

/* --- a clock that is set back --- */

/* Its tick would be far away, and the ticks before it were asked for when their data did not exist yet. */
static void rewind_schedule(struct scheduled_query *a, int64_t now_ns)
{
    if (a->set_backs == a->owner->set_backs || !a->queue)
        return;
    a->set_backs = a->owner->set_backs;
    /* Another replica may have noticed the step later, and asked for further ticks. */
    a->repeats_until_ns = KAP_MAX(a->repeats_until_ns, KAP_MIN(a->tick_ns, INT64_MAX - SETTLED_NS) + SETTLED_NS);
    batch_plan_tick(a, KAP_MIN(now_ns, a->tick_ns - 1));
}

static void check_clock(struct kap_batches *b, int64_t now_ns, int64_t mono_ns)
{
    void *first;
    b->highest_ns = KAP_MAX(b->highest_ns, now_ns);
    if (b->highest_ns - now_ns < SET_BACK_NS) {
        b->was_highest_ns = mono_ns;
        return;
    }
    if (kap_engine_is_ordered(b->opt.engine) && mono_ns - b->was_highest_ns < SETTLED_NS)
        return;
    /* The ticks of that wait are made up. */
    const int64_t set_to_ns = kap_engine_is_ordered(b->opt.engine) ? now_ns - SETTLED_NS : now_ns;
    b->set_backs++;
    b->highest_ns = now_ns;
    b->done_ns = KAP_MIN(b->done_ns, set_to_ns);
    for (struct store *s = b->stores; s; s = s->next)
        s->recovered_ns = KAP_MIN(s->recovered_ns, now_ns);
    for (size_t i = 0; kap_map_next(b->tasks, &i, NULL, &first);)
        for (struct scheduled_query *a = first; a; a = a->next)
            rewind_schedule(a, set_to_ns);
}

/* --- stores --- */

/* The configuration may have another default store at each tick. */
static struct store *find_store(struct kap_batches *b, const struct scheduled_query *a)
{
    KAP_AUTO_BUF struct kap_buf name = { 0 };
    kap_batch_source_name_store(kap_batch_source_node(a->source), b->opt.influxdb, &name);
    for (struct store *s = b->stores; s; s = s->next)
        if (strcmp(s->name, name.p) == 0)
            return s;
    struct store *s = KAP_NEW(struct store);
    *s = (struct store){ .name = kap_strdup(name.p), .next = b->stores };
    if (kap_batch_source_get_prometheus(a->source))
        s->prometheus = kap_prometheus_new(kap_batch_source_get_prometheus(a->source));
    kap_heap_init(&s->ready, compare_due, set_queue_index);
    b->stores = s;
    return s;
}

static void count_waiting(const struct scheduled_query *a, void *now_ns)
{
    struct store *s = a->store;
    const int64_t age_ns = *(const int64_t *)now_ns - a->tick_ns;
    if (!s || kap_store_is_query_at_fault(&a->attempts))
        return;
    s->waiting++;
    if (age_ns < LATE_MIN_NS || age_ns / 2 < kap_batch_source_get_interval(a->source, a->tick_ns))
        return;
    if (s->late++ == 0 || a->tick_ns < s->oldest->tick_ns)
        s->oldest = a;
}

static void report_store(const struct store *s, int64_t now_ns)
{
    if (s->limiter.failing)
        kap_problem_raise(KAP_PROBLEM_STORE_FAILS, kap_str(s->name), "%s answers no queries (%zu waiting): %s", s->name,
                          s->waiting, s->last_error);
    else if (s->late)
        kap_problem_raise(KAP_PROBLEM_STORE_FAILS, kap_str(s->name),
                          "%s answers queries too slowly (%zu waiting): task %s is %lld s behind", s->name, s->waiting,
                          s->oldest->task, (long long)((now_ns - s->oldest->tick_ns) / KAP_S));
    else
        kap_problem_end(KAP_PROBLEM_STORE_FAILS, kap_str(s->name));
}

static void check_stores(struct kap_batches *b, int64_t now_ns)
{
    for (struct store *s = b->stores; s; s = s->next)
        s->waiting = s->late = 0;
    batch_visit_ticks(b, b->highest_ns, count_waiting, &now_ns);
    for (struct store *s = b->stores; s; s = s->next) {
        if (s->waiting == 0)
            kap_store_forget_failures(&s->limiter);
        report_store(s, now_ns);
    }
}

/* --- queries --- */

static void run_query(void *query);

void batch_dispatch_query(void *query)
{
    struct batch_query *q = query;
    if (!atomic_exchange(&q->has_thread, true))
        kap_pool_run(q->scheduled->owner->pool, run_query, q);
}

/* A Prometheus that was down has a gap, and answers without series for it. The failure of a single query delays only the ends of its
 * own task, which keeps the time. */
static int64_t find_incomplete_until(const struct scheduled_query *a)
{
    const struct kap_prometheus_store *settings = kap_batch_source_get_prometheus(a->source);
    const int64_t now_ns = kap_clock_wall(a->owner->opt.clock);
    const bool follows_outage = a->store->limiter.is_down || a->attempts.failures || a->follows_downtime;
    const int64_t recovered_ns = follows_outage ? now_ns : a->store->recovered_ns;
    return settings && recovered_ns ? recovered_ns + settings->settle_ns : 0;
}

static struct batch_query *new_query(struct scheduled_query *a)
{
    struct batch_query *q = KAP_NEW(struct batch_query);
    q->scheduled = a;
    q->incomplete_until_ns = find_incomplete_until(a);
    a->follows_downtime = false;
    q->is_at_fault = kap_store_is_query_at_fault(&a->attempts);
    q->tick_ns = kap_batch_source_catch_up(a->source, a->tick_ns, kap_clock_wall(a->owner->opt.clock),
                                           &q->skipped_ticks);
    return q;
}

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

static void note_outcome(const struct batch_query *q)
{
    struct store *s = q->scheduled->store;
    const bool was_failing = s->limiter.failing > 0;
    if (s->limiter.is_down) /* The last query of an outage is the one that is answered. */
        s->recovered_ns = kap_clock_wall(q->scheduled->owner->opt.clock);
    kap_store_end_query(&s->limiter, &q->scheduled->attempts, q->outcome);
    if (q->outcome != KAP_STORE_FAILED || kap_store_is_query_at_fault(&q->scheduled->attempts))
        return;
    kap_free(s->last_error);
    s->last_error = kap_strdup(q->err.msg);
    if (was_failing || !s->limiter.failing)
        return;
    q->scheduled->owner->next_check_ns = 0;
    wake_watcher_at(q->scheduled->owner, 0);
    kap_log_often(KAP_LOG_ERROR, "batch", "error executing query: trying again", kap_kv_s("store", s->name),
                  kap_kv_s("task", q->scheduled->task), kap_kv_s("err", s->last_error));
}

/* Later ticks wait for a tick that is repeated. */
static bool should_retry(const struct batch_query *q, int64_t now_ns)
{
    const int64_t age_ns = now_ns - q->tick_ns;
    return q->outcome == KAP_STORE_FAILED && (!q->is_at_fault || age_ns < GIVE_UP_NS ||
                                              age_ns < kap_batch_source_get_interval(q->scheduled->source, q->tick_ns));
}

/* True: the tick is done. */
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
    return is_done;
}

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
    begin_queries(b, a->store, mono_ns);
    if (atomic_load(&a->is_stopped))
        pthread_cond_broadcast(&b->query_ended);
    else if (plan_next_query(b, q))
        batch_report_completion(b);
    kap_unlock(&b->lock);
}

/* --- the watcher --- */

static void move_due_queries(struct kap_batches *b, int64_t now_ns, int64_t mono_ns)
{
    struct scheduled_query *a;
    while ((a = kap_heap_peek(&b->schedule)) && a->due_ns <= now_ns) {
        a->store = find_store(b, a);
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
        for (struct store *s = b->stores; s; s = s->next)
            begin_queries(b, s, mono_ns);
        (void)kap_cond_wait_for(&b->changed, &b->lock, KAP_MAX(b->next_wake_ns - mono_ns, 0));
    }
    kap_unlock(&b->lock);
    return NULL;
}

/* --- life --- */

void batch_init_schedule(struct kap_batches *b)
{
    kap_heap_init(&b->schedule, compare_due, set_queue_index);
    kap_heap_init(&b->by_tick, compare_ticks, set_by_tick_index);
}

enum kap_status batch_start_threads(struct kap_batches *b, struct kap_error *err)
{
    if (!b->pool)
        b->pool = kap_pool_new("batch", UINT_MAX); /* The gates limit its threads. */
    if (b->pool && !b->has_watcher)
        b->has_watcher = kap_thread_start(&b->watcher, "batch", watch_schedule, b) == 0;
    return b->has_watcher ? KAP_OK : kap_fail(err, KAP_ELIMIT, "cannot start a thread for queries");
}

void batch_free_schedule(struct kap_batches *b)
{
    assert(b->is_halted);
    if (b->has_watcher)
        kap_thread_join(b->watcher);
    kap_pool_free(b->pool);
    while (b->stores) {
        struct store *s = b->stores;
        b->stores = s->next;
        kap_heap_done(&s->ready);
        kap_prometheus_free(s->prometheus);
        kap_free(s->name);
        kap_free(s->last_error);
        kap_free(s);
    }
    kap_heap_done(&b->schedule);
    kap_heap_done(&b->by_tick);
}
