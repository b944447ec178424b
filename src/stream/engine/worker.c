/* A worker is a thread that runs a share of the engine's tasks. Its loop takes messages from its queue, passes the
 * points of each write to the tasks that read them, and fires the tasks' timers. core.h has the structures and
 * describes the exported functions.
 *
 * For each series the worker caches a *route* (routes.c): the list of the *branches* (from() nodes of its tasks) that
 * read the series. Adding or removing a task makes all routes stale, and each is rebuilt at its next point.
 *
 * On a single server, timers fire by the wall clock. In a cluster they fire only when an *entry* of the replicated log
 * advances the time, so that all replicas of a task agree. When a timer is due, the worker requests a *tick*, which is
 * an entry without points.
 *
 * A worker with many tasks gathers small writes and processes them as one batch (gathered_writes.c), which delays a
 * point by up to 40 ms (GATHER_NS). */
#include "stream/engine/catch_up.h"

#include "base/daemon/problems.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/memory/prefetch.h"
#include "base/threads/activity.h"
#include "base/threads/thread.h"
#include "base/time/duration.h"
#include "stream/runtime/group_lifecycle/group_lifecycle.h"

#include <assert.h>
#include <stdatomic.h>
#include <stdio.h>
#include <time.h>

/* The longest sleep while timers are set, because the wall clock may be changed meanwhile. */
#define SLEEP_MAX_NS INT64_C(1000000000)
/* The interval at which a worker with a due timer checks whether timers are still delayed. */
#define DELAY_CHECK_NS (20 * KAP_MS)
/* Timers are adjusted only if the wall clock is set back by more than this. A smaller step just delays them briefly. */
#define SET_BACK_NS INT64_C(1000000000)
/* --- Constants for the clock of a cluster --- */
/* A worker repeats its request for a tick after this time, unless an entry has arrived. */
#define TICK_AGAIN_NS (20 * KAP_MS)
/* If the time of the entries steps back by more than this, the cluster's clock was set back. Entries that a member had
 * missed also step back, but are not that old. */
#define ENTRY_SET_BACK_NS (45 * KAP_S)
/* A worker counts as idle after this time without a message. */
#define IDLE_NS INT64_C(1000000000)

/* The watchdog ends the process if a worker makes no progress for this many seconds. The limit is generous because one
 * step of a node may fit a model to a large window. */
enum { FATAL_S = 60 };

/* How many points ahead a batch is prefetched. */
enum { POINTS_AHEAD = 24 };

/* Small writes are gathered. One host's write has only a point or two for each task, and waking the thread and loading
 * each task into the processor's caches costs more than processing these points. So if a worker with GATHER_TASKS tasks
 * or more has had input within STEADY_NS and is woken by a write, it sleeps for another GATHER_NS, and further writes
 * do not wake it.
 *
 * The sleep ends early when:
 * - more than GATHER_WRITES writes are queued, or
 * - GATHER_BYTES are queued (or half of the queue's limit, if that is less), or
 * - any other message arrives, such as a tick or a call.
 *
 * The worker does not gather while a timer is due within 2 * GATHER_NS, so that the points that arrive before the timer
 * are processed before it fires.
 *
 * An HTTP thread with many connections reads them only once in 160 ms (api/http/http_thread.c). GATHER_NS is long
 * enough for the writes that all members have read at that time, and keeps the whole delay within 0.2 s. */
#define GATHER_NS (40 * KAP_MS)
#define STEADY_NS (250 * KAP_MS)
enum { GATHER_TASKS = 8, GATHER_WRITES = 40, GATHER_BYTES = 512 << 10 };

/* A slowed worker pauses after each message or timer for as long as it has taken, once for each LAG_PER_PAUSE_NS by
 * which the other thread is behind, but at most for that lag. With a fixed ratio, the work that tasks do once a minute
 * would make that thread miss its clients' timeouts. A lower priority would not do, as an unprivileged process cannot
 * raise it again. */
#define LAG_PER_PAUSE_NS (25 * KAP_MS)

/* --- The message queue --- */

void kap_worker_send(struct kap_worker *w, struct kap_msg *m)
{
    m->next = NULL;
    kap_lock(&w->lock);
    *w->tail = m;
    w->tail = &m->next;
    const bool may_wait = w->writes_to_gather && m->run == kap_worker_process_input &&
                          atomic_load(&w->queued_bytes) <
                              KAP_MIN((size_t)GATHER_BYTES, w->engine->limits.queue_bytes / 2);
    const bool wake = w->is_sleeping && (!may_wait || w->head == m);
    w->writes_to_gather = may_wait ? w->writes_to_gather - 1 : 0;
    w->is_sleeping = w->is_sleeping && !wake;
    kap_unlock(&w->lock);
    if (wake)
        pthread_cond_signal(&w->ready);
}

/* Sleeps until the worker is woken, but at most for `wait_ns`, until `next_timer_ns` (unless that is 0), or until the
 * worker would become idle. The caller holds the worker's lock. */
static void sleep_until(struct kap_worker *w, int64_t next_timer_ns, int64_t wait_ns)
{
    if (!w->is_idle)
        wait_ns = KAP_MIN(wait_ns, IDLE_NS);
    if (next_timer_ns) {
        const int64_t timer_ns = next_timer_ns - kap_engine_now(w->engine);
        wait_ns = KAP_MIN(wait_ns, KAP_MIN(timer_ns, SLEEP_MAX_NS));
    }
    if (wait_ns <= 0)
        return;
    w->is_sleeping = true;
    (void)kap_cond_wait_for(&w->ready, &w->lock, wait_ns);
    w->is_sleeping = false;
}

/* Returns true if a worker that small writes have just woken should wait for more. `input_ns` is when it last
 * processed input, by the monotonic clock. The caller holds the worker's lock. */
static bool should_gather(const struct kap_worker *w, int64_t next_timer_ns, int64_t input_ns)
{
    return w->head && w->writes_to_gather && !w->should_quit && atomic_load(&w->ntasks) >= GATHER_TASKS &&
           kap_clock_mono(&kap_clock_system) - input_ns < STEADY_NS &&
           (!next_timer_ns || next_timer_ns - kap_engine_now(w->engine) > 2 * GATHER_NS);
}

/* Removes and returns the list of all queued messages. If there are none, sleeps first, and may then let small writes
 * accumulate. Returns NULL if the sleep ends without a message. Sets `*quit` once the worker is to stop and its queue
 * is empty. */
static struct kap_msg *take_messages(struct kap_worker *w, int64_t next_timer_ns, int64_t wait_ns, int64_t input_ns,
                                     bool *quit)
{
    kap_lock(&w->lock);
    if (!w->head && !w->should_quit) {
        w->writes_to_gather = GATHER_WRITES;
        sleep_until(w, next_timer_ns, wait_ns);
        if (should_gather(w, next_timer_ns, input_ns))
            sleep_until(w, next_timer_ns, GATHER_NS);
    }
    struct kap_msg *m = w->head;
    w->head = NULL;
    w->tail = &w->head;
    *quit = w->should_quit && !m;
    kap_unlock(&w->lock);
    return m;
}

/* The message of kap_worker_call(). It lives on the stack of the caller, who waits for `done`. */
struct call {
    struct kap_msg msg;
    void (*fn)(struct kap_worker *w, void *ctx);
    void *ctx;
    sem_t done;
};

static void run_call(struct kap_worker *w, struct kap_msg *m)
{
    struct call *c = (struct call *)(void *)m;
    c->fn(w, c->ctx);
    sem_post(&c->done);
}

void kap_worker_call(struct kap_worker *w, void (*fn)(struct kap_worker *w, void *ctx), void *ctx)
{
    struct call c = { .msg.run = run_call, .fn = fn, .ctx = ctx };
    sem_init(&c.done, 0, 0);
    kap_worker_send(w, &c.msg);
    kap_sem_wait(&c.done);
    sem_destroy(&c.done);
}

/* --- Timers --- */

/* Orders tasks by their earliest timer, and at equal times by the order of their starts. */
static int timer_cmp(const void *a, const void *b)
{
    const struct kap_task *x = (const struct kap_task *)a, *y = (const struct kap_task *)b;
    const int64_t at_x = kap_instance_next_timer(x->instance), at_y = kap_instance_next_timer(y->instance);
    if (at_x != at_y)
        return at_x < at_y ? -1 : 1;
    return x->seq < y->seq ? -1 : x->seq > y->seq;
}

/* Callback of the heap: records the new index of a task. */
static void on_heap_index_changed(void *item, size_t index)
{
    ((struct kap_task *)item)->timer_index = index;
}

static void remove_from_timer_heap(struct kap_worker *w, struct kap_task *t)
{
    if (t->timer_index != SIZE_MAX)
        kap_heap_remove(&w->timers, t->timer_index);
    t->timer_index = SIZE_MAX;
}

/* Puts the task into the worker's heap if it gets live input and has a timer. The heap's order depends on the task's
 * earliest timer, so the task must be taken out and put back whenever that changes. */
static void add_to_timer_heap(struct kap_worker *w, struct kap_task *t)
{
    if (t->is_admitted && t->instance && kap_instance_next_timer(t->instance))
        kap_heap_push(&w->timers, t);
}

/* Callback of the instance: its earliest timer has changed, so the task is sorted into the heap again. */
static void on_timers_changed(struct kap_instance *s, void *ctx)
{
    struct kap_task *t = (struct kap_task *)ctx;
    struct kap_worker *w = t->worker;
    if (t->timer_index != SIZE_MAX) {
        kap_heap_remove(&w->timers, t->timer_index);
        t->timer_index = SIZE_MAX;
    }
    add_to_timer_heap(w, t);
}

/* Moves the timers of all tasks back after the clock was set back. Otherwise a clock that is set back by days would
 * delay them for days. */
static void set_timers_back(struct kap_worker *w, int64_t by_ns)
{
    for (size_t i = 0; i < w->timers.n; i++)
        kap_instance_clock_set_back(((struct kap_task *)w->timers.items[i])->instance, by_ns);
}

/* Detects that the wall clock was set back, and adjusts the timers unless they follow a cluster's clock. */
static void follow_clock(struct kap_worker *w)
{
    const int64_t ahead_ns = kap_engine_wall_ahead(w->engine), back_ns = w->wall_ahead_ns - ahead_ns;
    w->wall_ahead_ns = ahead_ns;
    if (back_ns > SET_BACK_NS && !kap_engine_is_ordered(w->engine))
        set_timers_back(w, back_ns);
}

/* Fires the task's timers that are due at `now_ns`. The task is out of the heap meanwhile, so the instance's callback
 * is disabled. */
static void fire_task_timers(struct kap_worker *w, struct kap_task *t, int64_t now_ns)
{
    remove_from_timer_heap(w, t);
    t->instance->on_timers_changed = NULL;
    (void)kap_instance_fire_timers(t->instance, now_ns);
    t->instance->on_timers_changed = on_timers_changed;
    if (!kap_instance_has_failed(t->instance))
        add_to_timer_heap(w, t);
}

static void end_if_failed(struct kap_worker *w, struct kap_task *t)
{
    if (kap_instance_has_failed(t->instance))
        kap_worker_end_failed_task(w, t);
}

/* The timer fires with the time for which it was set, unless it is long overdue. So its result depends only on the
 * points before it, and not on when ticks happen to arrive. */
void kap_worker_fire_earliest_timer(struct kap_worker *w, struct kap_task *t, int64_t clock_ns)
{
    assert(kap_worker_self() == w);
    const int64_t at_ns = kap_instance_next_timer(t->instance);
    const int64_t now_ns = clock_ns - at_ns > KAP_OVERDUE_NS ? clock_ns : at_ns;
    const int64_t before_ns = kap_pin_time(now_ns);
    fire_task_timers(w, t, now_ns);
    (void)kap_pin_time(before_ns);
}

void kap_worker_fire_timer(struct kap_worker *w, struct kap_task *t, int64_t clock_ns)
{
    kap_worker_fire_earliest_timer(w, t, clock_ns);
    end_if_failed(w, t);
}

void kap_worker_fire_in_batch(struct kap_worker *w, struct kap_task *t, int64_t clock_ns)
{
    while (t->timer_index != SIZE_MAX && !kap_instance_has_failed(t->instance) &&
           kap_instance_next_timer(t->instance) <= clock_ns) {
        kap_pin_entry(0, false);
        kap_worker_fire_earliest_timer(w, t, clock_ns);
    }
}

void kap_worker_begin_entry(struct kap_worker *w, const struct kap_entry_time *at)
{
    assert(kap_worker_self() == w);
    const int64_t back_ns = (w->at.clock_ns ? w->at.clock_ns : kap_clock_wall(w->engine->clock)) - at->clock_ns;
    if (at->clock_ns && back_ns > ENTRY_SET_BACK_NS)
        set_timers_back(w, back_ns);
    w->at = *at;
    w->tick_requested_ns = 0;
    for (struct kap_task *t; (t = kap_heap_peek(&w->timers)) && kap_instance_next_timer(t->instance) <= at->clock_ns;)
        kap_worker_fire_timer(w, t, at->clock_ns);
}

/* Requests a tick from the cluster, unless a recent request is still pending. Returns the time at which to check
 * again. */
static int64_t request_tick_once(struct kap_worker *w, int64_t now_ns)
{
    const int64_t mono_ns = kap_clock_mono(w->engine->clock);
    if (!w->tick_requested_ns || mono_ns - w->tick_requested_ns >= TICK_AGAIN_NS) {
        w->tick_requested_ns = mono_ns;
        w->engine->request_tick(w->engine->tick_ctx);
    }
    return now_ns + TICK_AGAIN_NS;
}

/* Returns the time for pause_if_slowed(). The clock is not read unless the workers have ever been slowed. */
static int64_t begin_work(const struct kap_engine *e)
{
    return e->slowed_until_ns ? kap_clock_mono(e->clock) : 0;
}

/* Pauses after a piece of work if the workers are slowed, and returns whether it has. */
static bool pause_if_slowed(const struct kap_engine *e, int64_t began_ns)
{
    const int64_t lag_ns = e->slowed_until_ns - began_ns;
    if (!began_ns || lag_ns <= 0)
        return false;
    const int64_t took_ns = kap_clock_mono(e->clock) - began_ns;
    kap_sleep(KAP_MIN(lag_ns / LAG_PER_PAUSE_NS * took_ns, lag_ns));
    return true;
}

/* Fires all timers that are due by the clock, or in a cluster requests a tick for them. A slowed worker fires one, so
 * that its messages get their turn. Returns the time at which to call it again, or 0 if there is no timer. */
static int64_t fire_timers(struct kap_worker *w)
{
    if (kap_heap_peek(&w->timers))
        follow_clock(w);
    for (struct kap_task *t; (t = kap_heap_peek(&w->timers));) {
        const int64_t at_ns = kap_instance_next_timer(t->instance), now_ns = kap_engine_now(w->engine);
        if (at_ns > now_ns)
            return at_ns;
        if (kap_engine_is_ordered(w->engine))
            return request_tick_once(w, now_ns);
        if (w->engine->delays_timers)
            return now_ns + DELAY_CHECK_NS;
        const int64_t began_ns = begin_work(w->engine);
        fire_task_timers(w, t, now_ns);
        end_if_failed(w, t);
        if (pause_if_slowed(w->engine, began_ns))
            return now_ns;
    }
    return 0;
}

void kap_engine_delay_timers(struct kap_engine *e, bool delays)
{
    e->delays_timers = delays;
}

/* --- Passing points to the tasks --- */

void kap_worker_forget_series(struct kap_worker *w, uint32_t id)
{
    assert(kap_worker_self() == w);
    kap_routes_forget(&w->routes, id);
}

/* Ends a task that has failed in the middle of a batch. The queued points are processed first, as they may refer to
 * it. */
static void end_task_in_batch(struct kap_worker *w, struct kap_task *t)
{
    kap_by_task_run_all(w);
    kap_worker_end_failed_task(w, t);
}

/* Passes one point directly to a target's from() node or tap, without queueing it by task. */
static void deliver_point(struct kap_worker *w, const struct kap_target *to, struct kap_point *p)
{
    const struct kap_branch *b = to->branch;
    if (b->is_dead)
        return;
    if (!b->node) {
        b->task->tap.fn(b->task->tap.ctx, p);
        return;
    }
    p->group = to->group;
    p->is_selected = to->decided;
    kap_instance_point(b->instance, b->node, p);
    p->group = NULL;
    p->is_selected = false;
    if (kap_instance_has_failed(b->instance))
        end_task_in_batch(w, b->task);
}

/* Delivers point `i` of the batch to the branch if that takes it, without using a route. */
static void feed_branch(struct kap_worker *w, struct kap_branch *b, const struct kap_line_batch *batch, size_t i)
{
    struct kap_target to;
    if (!kap_branch_find_target(b, batch->points[i].series, &to))
        return;
    struct kap_line_field_buf room;
    struct kap_point p;
    kap_line_batch_point(batch, i, &room, &p);
    b->refs++;
    deliver_point(w, &to, &p);
    if (to.group && !b->is_dead)
        kap_group_unref(b->instance->groups, to.group);
    kap_branch_unref(b);
}

/* Counts the points of the batch for a stats() node at the task's root. The engine's counters cannot serve for this:
 * they include points that are still queued, and so would be ahead of the task's timers. */
static void count_at_root(struct kap_task *t, const struct kap_line_batch *b)
{
    if (b->n == 0 || !kap_task_reads_source(t, b->points[0].series->family->source))
        return;
    for (size_t i = 0; i < b->n; i++)
        t->root_points += t->reads_all_names || kap_task_reads(t, b->points[i].series->family->name);
}

void kap_worker_feed(struct kap_worker *w, struct kap_task *t, const struct kap_line_batch *b)
{
    assert(kap_worker_self() == w);
    if (t->has_root_stats)
        count_at_root(t, b);
    for (size_t i = 0; i < b->n; i++)
        for (size_t k = 0; k < t->nbranches; k++) /* If the task fails, `nbranches` becomes 0. */
            feed_branch(w, t->branches[k], b, i); /* NOLINT(clang-analyzer-unix.Malloc): then there are none */
}

/* Queues point `i` of the worker's batch for the target's task. Taps, and all tasks with `one_by_one`, get it at
 * once. */
static inline void queue_point(struct kap_worker *w, const struct kap_target *to, size_t i)
{
    const struct kap_branch *b = to->branch;
    if (b->is_dead)
        return;
    if (!b->node || w->engine->one_by_one) {
        struct kap_line_field_buf room;
        struct kap_point p;
        kap_line_batch_point(w->batch, i, &room, &p);
        deliver_point(w, to, &p);
    } else {
        kap_by_task_put(w, to, (uint32_t)i);
    }
}

/* Returns true if the list is up to date and has only one branch, which is a live from() node of the task whose points
 * are being collected. */
static inline bool leads_to_current_task(const struct kap_worker *w, const struct kap_branch_list *list)
{
    if (list->n != 1)
        return false;
    const struct kap_branch *b = list->v[0].branch;
    return b->task == w->by_task.current_task && list->version == w->routes.version && !b->is_dead && b->node;
}

/* The fast path for the usual case: queues the points from index `i` on, as long as each has a valid route with one
 * target in the current task. Returns the index of the first point that it has not queued. */
static size_t queue_for_current_task(struct kap_worker *w, const struct kap_line_batch *b, size_t i)
{
    struct kap_by_task *q = &w->by_task;
    const struct kap_line_point *const points = b->points; /* Local copies, so that they stay in registers. */
    const struct kap_series_route *const routes = w->routes.v;
    const struct kap_branch_list *list = routes[points[i].series_id].branches;
    const struct kap_graph_node *node = list->v[0].branch->node->gn;
    struct kap_target to = list->v[0];
    const uint32_t nroutes = w->routes.n;
    const size_t end = KAP_MIN(w->gathered.ends[w->gathered.current], i + q->latest_limit - q->nlatest);
    struct kap_rows_entry *next = q->latest + q->nlatest;
    for (; i < end && points[i].series_id < nroutes; i++) {
        const struct kap_series_route *r = &routes[points[i].series_id];
        if (__builtin_expect(r->branches != list, 0)) {
            list = r->branches;
            if (!list || !leads_to_current_task(w, list))
                break;
            to = list->v[0];
            node = to.branch->node->gn;
        }
        to.group = r->group;
        kap_prefetch(points[i].series); /* The task will read the series and the group when it runs. */
        kap_prefetch(to.group);
        /* Another processor has written the points, so they are not in this one's caches. */
        kap_prefetch(&points[KAP_MIN(i + POINTS_AHEAD, b->n)]);
        kap_by_task_set_entry(next++, &to, node, (uint32_t)i);
    }
    q->nlatest = (uint32_t)(next - q->latest);
    if (q->nlatest == q->latest_limit)
        kap_by_task_run_current(w);
    return i;
}

/* Queues the points of the gathered write with this index for their tasks. */
static void route_write(struct kap_worker *w, uint32_t index)
{
    const struct kap_input *in = w->gathered.inputs[index];
    const struct kap_line_batch *b = w->batch;
    const size_t end = w->gathered.ends[index];
    w->gathered.current = index;
    if (in->at.position_ns)
        w->at = in->at;
    for (struct kap_task *t = w->root_stats_tasks; t; t = t->next_root_stats)
        count_at_root(t, &in->batch);
    kap_pin_entry_time(&in->at);
    for (size_t i = end - in->batch.n; i < end;) {
        const struct kap_series_route *r = kap_routes_get(&w->routes, w->engine, &b->points[i]);
        if (leads_to_current_task(w, r->branches) && !w->backfilled_tasks) {
            i = queue_for_current_task(w, b, i);
            continue;
        }
        for (uint32_t k = 0, n = r->branches->n; k < n; k++) {
            const struct kap_target to = kap_route_get_target(r, k);
            if (!w->backfilled_tasks || !kap_backfill_overlap_has(w, to.branch, i))
                queue_point(w, &to, i);
        }
        i++;
    }
}

static void release_input(struct kap_worker *w, struct kap_input *in)
{
    atomic_store_explicit(&w->logged_ns, in->logged_ns, memory_order_release);
    if (w->following)
        kap_catch_up_retain_input(w, in);
    atomic_fetch_sub(&w->queued_bytes, in->bytes);
    struct kap_engine *e = w->engine;
    kap_input_unref(in);
    kap_input_wake_writers(e, w);
}

void kap_worker_process_input(struct kap_worker *w, struct kap_msg *m)
{
    struct kap_input *first = ((struct kap_input_msg *)(void *)m)->in;
    if (first->at.position_ns)
        kap_worker_begin_entry(w, &first->at);
    else
        w->at.clock_ns = 0;
    kap_set_write_time(first->began_ns);
    kap_backfill_overlap_expire(w, first->began_ns);
    w->batch = kap_gathered_writes_take(w, first);
    if (w->gathered.n > 1)
        kap_routes_prefetch(&w->routes, w->batch);
    for (uint32_t i = 0; i < w->gathered.n; i++)
        route_write(w, i);
    kap_by_task_run_all(w);
    w->batch = NULL;
    kap_set_write_time(0);
    kap_pin_entry(0, false);
    for (uint32_t i = 0; i < w->gathered.n; i++)
        release_input(w, w->gathered.inputs[i]);
}

/* --- Tasks --- */

/* The message that wakes the nodes of a task. It names the task by `seq` and by its ID of `n` bytes, because the task
 * may be gone when the message runs. */
struct wake {
    struct kap_msg msg;
    uint64_t seq;
    size_t n;
    char id[];
};

static void run_wake(struct kap_worker *w, struct kap_msg *m)
{
    struct wake *k = (struct wake *)(void *)m;
    struct kap_task *t = kap_worker_find_task(w, kap_strn(k->id, k->n), k->seq);
    kap_free(k);
    if (!t)
        return;
    kap_instance_wake(t->instance);
    if (atomic_load(&t->instance->has_failed))
        kap_worker_end_failed_task(w, t);
}

/* Asks the task's worker to wake its nodes. Other threads call this, for example when a response for a node has
 * arrived. */
static void send_wake(void *ctx)
{
    const struct kap_task *t = ctx;
    struct wake *k = kap_calloc(1, sizeof *k + t->id.n + 1);
    k->msg.run = run_wake;
    k->seq = t->seq;
    k->n = t->id.n;
    memcpy(k->id, t->id.p, t->id.n);
    kap_worker_send(t->worker, &k->msg);
}

void kap_worker_attach_task(struct kap_task *t)
{
    assert(kap_worker_self() == t->worker);
    t->instance->engine_task = t;
    t->instance->admit_group = kap_budget_admit_group;
    t->instance->find_refused_write = kap_task_find_refused_write;
    t->instance->find_input_lag = kap_task_find_input_lag;
    t->instance->timers_ctx = t;
    t->instance->on_timers_changed = on_timers_changed;
    kap_instance_attach(t->instance, send_wake, t);
}

void kap_worker_admit_task(struct kap_worker *w, struct kap_task *t)
{
    assert(kap_worker_self() == w);
    for (size_t i = 0; i < t->nbranches; i++)
        kap_index_add(w->routes.index, t->branches[i]);
    follow_clock(w);
    /* Another thread has opened the nodes, and the wall clock may have been set back since then. */
    if (t->instance && t->wall_ahead_ns - w->wall_ahead_ns > SET_BACK_NS && !kap_engine_is_ordered(w->engine))
        kap_instance_clock_set_back(t->instance, t->wall_ahead_ns - w->wall_ahead_ns);
    if (t->instance) /* A host may have been retired while the task was starting. */
        kap_lifecycle_schedule_check(t->instance);
    t->is_admitted = true;
    add_to_timer_heap(w, t);
    if (t->has_root_stats) {
        t->next_root_stats = w->root_stats_tasks;
        w->root_stats_tasks = t;
    }
    w->routes.version++;
}

void kap_worker_remove_task(struct kap_worker *w, struct kap_task *t)
{
    assert(kap_worker_self() == w);
    for (size_t i = 0; i < t->nbranches; i++) {
        if (t->is_admitted)
            kap_index_remove(w->routes.index, t->branches[i]);
        t->branches[i]->is_dead = true;
        kap_branch_unref(t->branches[i]);
    }
    kap_free((void *)t->branches);
    t->branches = NULL;
    t->nbranches = 0;
    for (struct kap_task **at = &w->root_stats_tasks; *at; at = &(*at)->next_root_stats) {
        if (*at != t)
            continue;
        *at = t->next_root_stats;
        break;
    }
    if (t->budget.report_at_ns)
        kap_problem_end(KAP_PROBLEM_GROUPS_REFUSED, t->id);
    kap_backfill_overlap_end(w, t);
    remove_from_timer_heap(w, t);
    if (t->instance) {
        t->instance->on_timers_changed = NULL;
        t->instance->admit_group = NULL;
        kap_instance_attach(t->instance, NULL, NULL);
    }
    w->routes.version++;
}

/* --- The thread --- */

/* Marks the beginning or end of a message, so that the alert events of one message can be passed on together. */
static void bundle_alerts(const struct kap_worker *w, bool open)
{
    const struct kap_services *s = w->engine->services;
    if (s && s->alert_bundle)
        s->alert_bundle(s->ctx, open);
}

/* Updates `is_idle`. When the worker becomes idle, the engine's pool of inputs is shrunk. */
static void update_idle(struct kap_worker *w, bool has_messages)
{
    if (w->is_idle && !has_messages)
        return;
    const int64_t now_ns = kap_clock_mono(&kap_clock_system);
    if (has_messages) {
        w->is_idle = false;
        w->last_message_ns = now_ns;
    } else if (now_ns - w->last_message_ns >= IDLE_NS) {
        w->is_idle = true;
        kap_input_shrink_pool(w->engine);
    }
}

void kap_engine_slow_workers(struct kap_engine *e, int64_t lag_ns)
{
    const int64_t until_ns = kap_clock_mono(e->clock) + lag_ns;
    if (until_ns > e->slowed_until_ns) /* If two threads race, their next calls correct the result. */
        e->slowed_until_ns = until_ns;
}

/* Processes a message, and then pauses if the workers are slowed. */
static void run_message(struct kap_worker *w, struct kap_msg *m)
{
    const int64_t began_ns = begin_work(w->engine);
    bundle_alerts(w, true);
    m->run(w, m);
    bundle_alerts(w, false);
    kap_progress_made();
    (void)pause_if_slowed(w->engine, began_ns);
}

static _Thread_local struct kap_worker *self;

struct kap_worker *kap_worker_self(void)
{
    return self;
}

/* The main loop of a worker thread. */
static void *run_worker(void *arg)
{
    struct kap_worker *w = self = (struct kap_worker *)arg;
    struct kap_watched_thread watched = { .name = "a worker", .fatal_s = FATAL_S };
    kap_watched_begin(&watched);
    int64_t input_ns = 0;
    for (bool quit = false; !quit;) {
        const int64_t check_in_ns = kap_worker_check_groups(w);
        const int64_t next_ns = fire_timers(w);
        struct kap_msg *m = take_messages(w, next_ns, check_in_ns, input_ns, &quit);
        update_idle(w, m != NULL);
        follow_clock(w); /* This must happen before a message sets the first timer. */
        while (m) {
            w->taken = m->next;
            if (m->run == kap_worker_process_input)
                input_ns = w->last_message_ns;
            run_message(w, m);
            m = w->taken;
            if (m)
                (void)fire_timers(w);
        }
    }
    kap_watched_end(&watched);
    return NULL;
}

static void destroy_locks(struct kap_worker *w)
{
    pthread_cond_destroy(&w->ready);
    pthread_cond_destroy(&w->published);
    kap_mutex_destroy(&w->published_lock);
    kap_mutex_destroy(&w->lock);
}

enum kap_status kap_worker_start(struct kap_worker *w, struct kap_engine *e, unsigned number, struct kap_error *err)
{
    w->engine = e;
    w->number = number;
    w->tail = &w->head;
    w->counted_ns = w->swept_ns = kap_clock_mono(e->clock);
    kap_routes_init(&w->routes);
    kap_by_task_init(&w->by_task);
    kap_heap_init(&w->timers, timer_cmp, on_heap_index_changed);
    kap_mutex_init(&w->lock, "engine/worker");
    kap_mutex_init(&w->published_lock, "engine/worker:published");
    kap_cond_init(&w->published);
    kap_cond_init(&w->ready);
    char name[16];
    snprintf(name, sizeof name, "worker %u", number);
    const int rc = kap_thread_start(&w->thread, name, run_worker, w);
    if (rc == 0)
        return KAP_OK;
    kap_routes_done(&w->routes);
    kap_heap_done(&w->timers);
    destroy_locks(w);
    return kap_fail(err, KAP_ELIMIT, "cannot start a worker thread: %s", strerror(rc));
}

void kap_worker_stop(struct kap_worker *w)
{
    kap_lock(&w->lock);
    w->should_quit = true;
    kap_unlock(&w->lock);
    pthread_cond_signal(&w->ready);
    kap_thread_join(w->thread);
    kap_routes_done(&w->routes);
    kap_by_task_done(&w->by_task);
    kap_gathered_writes_done(&w->gathered);
    kap_heap_done(&w->timers);
    destroy_locks(w);
}
