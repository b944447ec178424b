/* Feeds earlier input to starting tasks until they can take live input. catch_up.h declares the interface.
 *
 * A task that starts with a range of the input log to replay, or with an input buffer, is *lagging*: it has a worker,
 * but gets no live input, and the worker does not fire its timers by the clock.
 *
 * A *pass* reads the earlier input once for all tasks that are waiting when it begins, and sends it to their workers in
 * chunks. A worker routes a chunk and sorts it by task as it does with live input, but with a routing table that has
 * only the tasks of the pass. Between two chunks the workers continue with their other tasks. When little is left to
 * read, the workers begin to *follow* the live input: they retain it from a certain position on, while the pass reads
 * up to that position. Then they feed the retained input and admit the tasks. Retained input counts as queued and so
 * slows down writers, which lets a pass end however fast points arrive.
 *
 * Passes run in the background. Each of three queues runs one pass at a time, so a long replay does not delay a short
 * one or a reload. A pass needs memory for two chunks, for the names of one log segment, and for its routes and 24
 * further bytes of each series. */
#include "stream/engine/catch_up.h"

#include "base/logging/invariant.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/threads/activity.h"
#include "base/threads/pool.h"
#include "base/threads/thread.h"
#include "stream/runtime/point_set.h"

#include <assert.h>

/* A chunk ends at the first of these three limits. A batch keeps its memory for the next chunk only up to
 * REUSED_BATCH_BYTES. */
enum { CHUNK_ENTRIES = 256, CHUNK_POINTS = 8192, CHUNK_BYTES = 4 << 20, REUSED_BATCH_BYTES = 64 << 10 };

/* The time for which the first replay of a restart waits for further tasks. */
#define GATHER_NS KAP_S

struct point_position { /* Locates one point in the input that a pass reads. */
    int64_t position_ns;
    uint64_t index; /* Counts the points that are read at this position, from 0. */
};

/* Tracks whether the replayed points of one series are in the order of their timestamps. */
struct series_order {
    /* Timestamp of the latest point. */
    int64_t time_ns;
    /* The last point whose timestamp is before that of its predecessor. All zero if there is none. */
    struct point_position stepped_back;
};

/* Consecutive entries that are sent to the workers together. */
struct chunk {
    struct kap_past_entry v[CHUNK_ENTRIES];
    size_t n;
    /* The points of all these entries. */
    struct kap_past_batch batch;
    int64_t gap_ns;  /* The latest position so far next to which the input log lacks points, or 0. */
    int64_t lost_ns; /* Entries up to this position were lost before the pass could read them. 0 if none were. */
};

/* The part of a pass that runs on one worker. The pass sends `msg` to make the worker run `step`. */
struct kap_feeder {
    struct kap_msg msg;
    void (*step)(struct kap_feeder *f);
    struct pass *pass;
    struct kap_worker *worker;
    /* The lagging tasks of this worker. NULL if it has no part in the pass. */
    struct kap_lagging_task *tasks;
    /* The routes to these tasks. */
    struct kap_routes routes;
    /* Link in the worker's list `following`. */
    struct kap_feeder *next_following;
    /* Live inputs that have arrived since follow_input(), each with a reference. */
    struct kap_input **retained;
    size_t nretained, retained_cap;
};

/* One pass over the earlier input. The background thread owns it; workers read it during a step. */
struct pass {
    struct kap_engine *engine;
    /* The set of the measurements that any of the tasks reads. */
    struct kap_map *measurements;
    /* The position up to which the pass has read, and the latest `replay_until_ns` of its tasks. */
    int64_t position_ns, replay_until_ns;
    /* The reader. NULL while there has been nothing to read. */
    struct kap_past_input *input;
    /* Number of points read so far, and the last one of them. */
    uint64_t points;
    struct point_position last_read;
    /* Indexed by the ID of the series. */
    struct series_order *series;
    size_t nseries;
    /* One chunk is read while the workers process the other. */
    struct chunk chunks[2];
    /* The chunk that the workers have. */
    const struct chunk *fed;
    /* Each worker posts this when it has finished a step. */
    sem_t step_done;
    /* Number of steps that were sent and not yet awaited. */
    unsigned nsteps_running;
    struct kap_feeder feeders[KAP_WORKERS_MAX];
};

static void advance_position(struct point_position *p, int64_t position_ns)
{
    *p = (struct point_position){ position_ns, p->position_ns == position_ns ? p->index + 1 : 0 };
}

/* --- Joining entries into a batch --- */

static void clear_batch(struct kap_past_batch *b)
{
    b->points.n = b->points.ncells = 0;
}

/* Appends the points of the entry, which must stay unchanged while the batch is used. */
static void add_entry(struct kap_past_batch *b, const struct kap_past_entry *entry)
{
    KAP_GROW(b->origins, b->origins_cap, b->points.n + entry->points.n);
    for (size_t i = 0; i < entry->points.n; i++)
        b->origins[b->points.n + i] = (struct kap_point_origin){ entry };
    kap_join_points(&b->points, &entry->points);
}

static void batch_done(struct kap_past_batch *b)
{
    kap_line_batch_done(&b->points);
    kap_free(b->origins);
}

/* --- Steps that run on the workers --- */

/* The first step: indexes the branches of the tasks, and prepares the tasks for feeding. */
static void add_tasks(struct kap_feeder *f)
{
    kap_routes_init(&f->routes);
    for (struct kap_lagging_task *b = f->tasks; b; b = b->next) {
        struct kap_task *t = b->task;
        b->branches = KAP_ARRAY(struct kap_branch *, t->nbranches + 1);
        for (; b->nbranches < t->nbranches; b->nbranches++) {
            struct kap_branch *branch = b->branches[b->nbranches] = t->branches[b->nbranches];
            branch->refs++;
            kap_index_add(f->routes.index, branch);
        }
        t->lagging = b;
        if (t->instance)
            kap_lagging_task_begin(b);
    }
}

static void end_if_failed(struct kap_task *t)
{
    if (t->instance && kap_instance_has_failed(t->instance))
        kap_worker_end_failed_task(t->worker, t);
}

/* Queues point `i` of the batch for each task that reads it and needs its entry. */
static void route_point(struct kap_feeder *f, const struct kap_past_batch *batch, uint32_t i)
{
    const struct kap_past_entry *entry = batch->origins[i].entry;
    /* Whether a task may have a new group depends on the time of the entry (budget.c). */
    kap_pin_entry_time(&entry->at);
    const struct kap_series_route *r = kap_routes_get(&f->routes, f->pass->engine, &batch->points.points[i]);
    for (uint32_t k = 0; k < r->branches->n; k++) {
        const struct kap_target to = kap_route_get_target(r, k);
        if (!to.branch->is_dead && kap_lagging_task_needs_entry(to.branch->task->lagging, entry))
            kap_by_task_put(f->worker, &to, i);
    }
}

static void feed_batch(struct kap_feeder *f, const struct kap_past_batch *batch)
{
    struct kap_worker *w = f->worker;
    w->batch = &batch->points;
    w->gathered.n = 0;
    for (struct kap_lagging_task *b = f->tasks; b; b = b->next)
        b->batch = batch;
    kap_routes_prefetch(&f->routes, w->batch);
    for (uint32_t i = 0; i < batch->points.n; i++)
        route_point(f, batch, i);
    kap_pin_entry(0, false);
    kap_by_task_run_all(w);
    w->batch = NULL;
    for (struct kap_lagging_task *b = f->tasks; b; b = b->next) {
        kap_lagging_task_end_batch(b);
        end_if_failed(b->task);
    }
}

/* A step: reports the gaps that affect each task, and feeds the current chunk. */
static void feed_chunk(struct kap_feeder *f)
{
    const struct chunk *c = f->pass->fed;
    for (struct kap_lagging_task *b = f->tasks; b && (c->gap_ns || c->lost_ns); b = b->next) {
        if (b->is_replaying && c->gap_ns >= b->replay_after_ns && c->gap_ns <= b->replay_until_ns)
            kap_lagging_task_report_gap(b, "the input log has left them out, or is damaged");
        if (c->lost_ns > (b->is_replaying ? b->replay_after_ns : b->live_after_ns))
            kap_lagging_task_report_gap(
                b, "more arrived during its start than the input log could keep. Check [input] size and the disk");
    }
    feed_batch(f, &c->batch);
}

/* A step: makes the worker retain all further live input for this pass. */
static void follow_input(struct kap_feeder *f)
{
    f->next_following = f->worker->following;
    f->worker->following = f;
}

void kap_catch_up_retain_input(struct kap_worker *w, struct kap_input *in)
{
    for (struct kap_feeder *f = w->following; f; f = f->next_following) {
        atomic_fetch_add(&in->refs, 1);
        atomic_fetch_add(&w->queued_bytes, in->bytes);
        KAP_GROW(f->retained, f->retained_cap, f->nretained + 1);
        f->retained[f->nretained++] = in;
    }
}

/* Stops retaining live input, and feeds and releases what was retained. */
static void feed_retained(struct kap_feeder *f)
{
    struct kap_worker *w = f->worker;
    struct kap_feeder **link = &w->following;
    while (*link != f)
        link = &(*link)->next_following;
    *link = f->next_following;
    struct kap_past_batch batch = { 0 };
    for (size_t i = 0; i < f->nretained; i++) {
        struct kap_input *in = f->retained[i];
        struct kap_past_entry entry = { .at = in->at, .is_read = true, .points = in->batch };
        KAP_INVARIANT(in->logged_ns > f->pass->position_ns);
        entry.at.position_ns = in->logged_ns;
        clear_batch(&batch);
        add_entry(&batch, &entry);
        feed_batch(f, &batch);
        atomic_fetch_sub(&w->queued_bytes, in->bytes);
        kap_input_unref(in);
    }
    batch_done(&batch);
    kap_free((void *)f->retained);
    kap_input_wake_writers(w->engine, w);
}

/* The last step: feeds the retained input, and switches the tasks to live input. A task of kap_engine_recover() is
 * removed from the worker instead. */
static void admit_tasks(struct kap_feeder *f)
{
    struct kap_worker *w = f->worker;
    feed_retained(f);
    kap_routes_done(&f->routes);
    for (struct kap_lagging_task *b = f->tasks; b; b = b->next) {
        struct kap_task *t = b->task;
        kap_lagging_task_fire_timers(b, b->sink.done ? 0 : w->at.clock_ns);
        end_if_failed(t);
        t->lagging = NULL;
        for (size_t i = 0; i < b->nbranches; i++)
            kap_branch_unref(b->branches[i]);
        if (b->sink.done)
            kap_worker_remove_task(w, t);
        if (b->sink.done || !t->instance)
            continue;
        t->instance->overlaps_replicas = false;
        t->started_ns = f->pass->position_ns;
        kap_worker_admit_task(w, t);
        if (b->buffered.backfilled)
            kap_backfill_overlap_begin(w, t, b->buffered.backfilled);
    }
}

static void run_step(struct kap_worker *w, struct kap_msg *m)
{
    struct kap_feeder *f = (struct kap_feeder *)(void *)m;
    f->step(f);
    sem_post(&f->pass->step_done);
}

/* --- A pass, on its background thread --- */

/* Waits until all workers have finished the step that was sent last. */
static void await_step(struct pass *p)
{
    for (; p->nsteps_running > 0; p->nsteps_running--)
        kap_sem_wait(&p->step_done);
}

/* Sends a step to each worker that has tasks in this pass, without waiting. */
static void send_step(struct pass *p, void (*step)(struct kap_feeder *f))
{
    KAP_INVARIANT(p->nsteps_running == 0);
    for (struct kap_feeder *f = p->feeders; f < p->feeders + p->engine->nworkers; f++) {
        if (!f->tasks)
            continue;
        f->msg.run = run_step;
        f->step = step;
        p->nsteps_running++;
        kap_worker_send(f->worker, &f->msg);
    }
}

/* Records the point in the `series_order` of its series. */
static void note_order(struct pass *p, const struct kap_line_point *point, struct point_position position)
{
    size_t known = p->nseries;
    KAP_GROW(p->series, p->nseries, (size_t)point->series_id + 1);
    for (; known < p->nseries; known++)
        p->series[known] = (struct series_order){ .time_ns = INT64_MIN };
    struct series_order *s = &p->series[point->series_id];
    if (point->time_ns < s->time_ns)
        s->stepped_back = position;
    s->time_ns = point->time_ns;
}

/* Reads the range to replay in advance, to find where the timestamps of each series last step back. Alert nodes need
 * this (alert_replay_event()): for the points before such a late one, the timestamp does not show whether their events
 * were sent. */
static void find_steps_back(struct pass *p)
{
    struct kap_past_input *in = kap_past_input_open(p->engine, p->measurements, p->position_ns, true);
    struct kap_past_entry entry = { 0 };
    struct point_position position = { 0 };
    while (kap_past_input_read(in, p->replay_until_ns, &entry)) {
        for (size_t i = 0; i < entry.points.n; i++) {
            advance_position(&position, entry.at.position_ns);
            note_order(p, &entry.points.points[i], position);
        }
    }
    kap_line_batch_done(&entry.points);
    kap_past_input_close(in);
}

/* Returns true if the replay has a point after `p->last_read` at which the timestamps of this series step back. */
static bool is_overtaken(const struct pass *p, uint32_t series_id)
{
    if (series_id >= p->nseries)
        return false;
    const struct point_position back = p->series[series_id].stepped_back;
    return p->last_read.position_ns == back.position_ns ? p->last_read.index < back.index
                                                        : p->last_read.position_ns < back.position_ns;
}

/* Adds an entry that was just read to the batch, and marks its points that are overtaken. */
static void add_read_entry(struct pass *p, struct kap_past_batch *b, const struct kap_past_entry *entry)
{
    size_t i = b->points.n;
    add_entry(b, entry);
    for (; i < b->points.n; i++) {
        advance_position(&p->last_read, entry->at.position_ns);
        b->origins[i].is_overtaken = is_overtaken(p, b->points.points[i].series_id);
    }
}

/* Fills the chunk with the next entries up to `until_ns`. Returns false if no more are left up to that position. */
static bool read_chunk(struct pass *p, int64_t until_ns, struct chunk *c)
{
    bool has_more = true;
    for (size_t i = 0; i < c->n; i++)
        if (kap_line_batch_bytes(&c->v[i].points) > REUSED_BATCH_BYTES)
            kap_line_batch_done(&c->v[i].points);
    c->n = 0;
    clear_batch(&c->batch);
    for (size_t bytes = 0; c->n < CHUNK_ENTRIES && c->batch.points.n < CHUNK_POINTS && bytes < CHUNK_BYTES; c->n++) {
        struct kap_past_entry *entry = &c->v[c->n];
        has_more = kap_past_input_read(p->input, until_ns, entry);
        c->gap_ns = entry->gap_ns;
        if (!has_more)
            break;
        add_read_entry(p, &c->batch, entry);
        bytes += kap_line_batch_used(&entry->points);
    }
    const int64_t lost_ns = kap_buffered_input_lost_position(p->engine);
    c->lost_ns = lost_ns > p->position_ns ? lost_ns : 0;
    p->position_ns = has_more ? c->v[c->n - 1].at.position_ns : until_ns;
    return has_more;
}

/* Returns true if any task of the pass has had writes since its input buffer began. */
static bool has_buffered_input(const struct pass *p)
{
    for (unsigned i = 0; i < p->engine->nworkers; i++)
        for (const struct kap_lagging_task *b = p->feeders[i].tasks; b; b = b->next)
            if (kap_input_buffer_has_input(b->buffered.buffer))
                return true;
    return false;
}

/* Reads and feeds all entries up to `until_ns`, and waits until the workers have processed them. Returns the number of
 * points. */
static uint64_t feed_until(struct pass *p, int64_t until_ns)
{
    const uint64_t before = p->points;
    if (!p->input && has_buffered_input(p))
        p->input = kap_past_input_open(p->engine, p->measurements, p->position_ns, false);
    for (bool has_more = p->input != NULL; has_more;) {
        struct chunk *c = &p->chunks[p->fed == p->chunks];
        has_more = read_chunk(p, until_ns, c);
        p->points += c->batch.points.n;
        await_step(p);
        p->fed = c;
        send_step(p, feed_chunk);
    }
    await_step(p);
    p->position_ns = until_ns;
    return p->points - before;
}

/* Runs the steps of a pass. After the replay, it feeds the input that has arrived meanwhile in rounds, until a round is
 * small or no smaller than the previous one. The workers then begin to follow under `order_lock`, so that each entry is
 * either read by the pass or retained, and never both. */
static void feed_tasks(struct pass *p)
{
    struct kap_engine *e = p->engine;
    send_step(p, add_tasks);
    if (p->replay_until_ns) {
        /* The reader is opened first, because it pins the series and so keeps their IDs valid. */
        p->input = kap_past_input_open(e, p->measurements, p->position_ns, false);
        find_steps_back(p);
        const uint64_t points = feed_until(p, p->replay_until_ns);
        kap_log(KAP_LOG_INFO, "input_log", "read the input log", kap_kv_i("points", (int64_t)points));
    }
    for (uint64_t before = UINT64_MAX, points;
         (points = feed_until(p, kap_engine_position(e))) > CHUNK_POINTS && points < before;)
        before = points;
    kap_lock(&e->order_lock);
    const int64_t followed_ns = e->logged_ns;
    send_step(p, follow_input);
    kap_unlock(&e->order_lock);
    (void)feed_until(p, followed_ns);
    send_step(p, admit_tasks);
    await_step(p);
}

/* Adds a task to the feeder of its worker, and widens the pass to the task's measurements and positions. */
static void add_to_pass(struct pass *p, struct kap_lagging_task *b)
{
    struct kap_feeder *f = &p->feeders[b->task->worker->number];
    f->pass = p;
    f->worker = b->task->worker;
    b->next = f->tasks;
    f->tasks = b;
    kap_measurements_add(p->measurements, b->buffered.buffer, 1);
    p->position_ns = KAP_MIN(p->position_ns, b->live_after_ns);
    if (b->replay_after_ns >= b->replay_until_ns)
        return;
    p->position_ns = KAP_MIN(p->position_ns, b->replay_after_ns);
    p->replay_until_ns = KAP_MAX(p->replay_until_ns, b->replay_until_ns);
}

/* Frees the catch-up state of a task, and ends its lagging. Other threads may stop and free the task afterwards. */
static void release_task(struct kap_engine *e, struct kap_lagging_task *b)
{
    kap_input_buffer_free(b->buffered.buffer);
    kap_recovery_unref(b->buffered.recovery);
    kap_point_set_unref(b->buffered.backfilled);
    if (b->sink.done) {
        kap_task_end_recovery(b->task, &b->sink, KAP_MAX(b->buffered.position_ns, b->replay_until_ns));
    } else {
        kap_lock(&e->tasks_lock);
        b->task->is_lagging = false;
        pthread_cond_broadcast(&e->tasks_changed);
        kap_unlock(&e->tasks_lock);
    }
    kap_free((void *)b->branches);
    kap_free(b);
}

static void run_pass(struct kap_engine *e, struct kap_lagging_task *tasks)
{
    KAP_AUTO_FREE struct pass *p = KAP_NEW(struct pass);
    p->engine = e;
    p->measurements = kap_map_new();
    p->position_ns = INT64_MAX;
    sem_init(&p->step_done, 0, 0);
    for (struct kap_lagging_task *b = tasks, *next; b; b = next) {
        next = b->next;
        add_to_pass(p, b);
    }
    feed_tasks(p);
    for (struct chunk *c = p->chunks; c < p->chunks + KAP_COUNT(p->chunks); c++) {
        for (size_t k = 0; k < CHUNK_ENTRIES; k++)
            kap_line_batch_done(&c->v[k].points);
        batch_done(&c->batch);
    }
    kap_past_input_close(p->input);
    for (unsigned i = 0; i < e->nworkers; i++) {
        for (struct kap_lagging_task *b = p->feeders[i].tasks, *next; b; b = next) {
            next = b->next;
            release_task(e, b);
        }
    }
    kap_free(p->series);
    kap_map_free(p->measurements);
    sem_destroy(&p->step_done);
}

/* --- The queues --- */

void kap_engine_expect_starts(struct kap_engine *e, bool are_expected)
{
    kap_lock(&e->tasks_lock);
    e->expects_starts_since_ns = are_expected ? kap_clock_mono(&kap_clock_system) : 0;
    pthread_cond_broadcast(&e->tasks_changed);
    kap_unlock(&e->tasks_lock);
}

/* Waits while further tasks are about to start, because reading the log costs nearly as much for one task as for all.
 * The first pass begins early, and creates the series on another core while the other tasks load their states. A later
 * one waits as long as the starts have taken so far, which keeps the passes few. The caller holds `tasks_lock`. */
static void gather_tasks(struct kap_engine *e)
{
    const int64_t now_ns = kap_clock_mono(&kap_clock_system);
    const int64_t until_ns = now_ns + KAP_MAX(GATHER_NS, now_ns - e->expects_starts_since_ns);
    for (int64_t left_ns = until_ns - now_ns; e->expects_starts_since_ns && left_ns > 0;) {
        (void)kap_cond_wait_for(&e->tasks_changed, &e->tasks_lock, left_ns);
        left_ns = until_ns - kap_clock_mono(&kap_clock_system);
    }
}

/* A background job: runs passes until no task waits in the queue. */
static void run_passes(void *queue)
{
    struct kap_catch_up_queue *q = queue;
    struct kap_engine *e = q->engine;
    kap_lock(&e->tasks_lock);
    while (q->waiting) {
        if (q != &e->catch_up[KAP_CATCH_UP_BUFFERED])
            gather_tasks(e);
        struct kap_lagging_task *tasks = KAP_STEAL(q->waiting);
        kap_unlock(&e->tasks_lock);
        run_pass(e, tasks);
        kap_lock(&e->tasks_lock);
    }
    q->engine = NULL;
    pthread_cond_broadcast(&e->tasks_changed);
    kap_unlock(&e->tasks_lock);
}

static enum kap_catch_up_kind choose_queue(const struct kap_lagging_task *b)
{
    if (b->replay_after_ns >= b->replay_until_ns)
        return KAP_CATCH_UP_BUFFERED;
    return b->replay_after_ns >= kap_recovery_span(b->buffered.recovery)->recent_ns ? KAP_CATCH_UP_RECENT
                                                                                    : KAP_CATCH_UP_LONG;
}

void kap_catch_up_begin(struct kap_task *t, const struct kap_buffered_input *buffered,
                        const struct kap_recovery_sink *sink)
{
    assert(t->instance && t->worker);
    struct kap_engine *e = t->worker->engine;
    struct kap_lagging_task *b = KAP_NEW(struct kap_lagging_task);
    *b = (struct kap_lagging_task){ .task = t, .buffered = *buffered, .started_ns = kap_engine_now(e) };
    b->buffered.buffer = kap_input_buffer_for_task(
        e, t, buffered->buffer ? buffered->buffer->position_ns : KAP_INPUT_BUFFER_NOW);
    b->buffered.recovery = kap_recovery_ref(buffered->recovery);
    b->buffered.backfilled = buffered->backfilled ? kap_point_set_ref(buffered->backfilled) : NULL;
    b->live_after_ns = sink ? INT64_MAX : KAP_MAX(b->buffered.buffer->position_ns, buffered->after_ns);
    if (sink)
        b->sink = *sink;
    kap_lagging_task_plan_replay(b);
    struct kap_catch_up_queue *q = &e->catch_up[choose_queue(b)];
    kap_lock(&e->tasks_lock);
    const bool is_idle = !q->engine;
    if (is_idle)
        q->engine = e;
    b->next = q->waiting;
    q->waiting = b;
    if (!sink) {
        t->state = KAP_TASK_RUNNING;
        t->is_opening = false;
    }
    t->is_lagging = true;
    t->is_reloaded = kap_input_buffer_is_of_reload(buffered->buffer);
    pthread_cond_broadcast(&e->tasks_changed);
    kap_unlock(&e->tasks_lock);
    if (is_idle && !kap_run_in_background("catch-up", run_passes, q))
        run_passes(q);
}

/* Returns true if the task `id` is lagging, or any task if `id` is NULL. The caller holds `tasks_lock`. */
static bool has_lagging_task(const struct kap_engine *e, const struct kap_str *id)
{
    const struct kap_task *t = id ? kap_map_get(e->tasks, *id) : NULL;
    for (size_t i = 0; !id && i < KAP_COUNT(e->catch_up); i++)
        if (e->catch_up[i].engine)
            return true;
    return t && t->is_lagging;
}

/* Waits up to `limit_ns` until the task `id`, or every task if `id` is NULL, has caught up. Returns false on a
 * timeout. */
static bool await_caught_up(struct kap_engine *e, const struct kap_str *id, int64_t limit_ns)
{
    const int64_t began_ns = kap_clock_mono(&kap_clock_system);
    kap_lock(&e->tasks_lock);
    for (int64_t left_ns = limit_ns; left_ns > 0 && has_lagging_task(e, id);) {
        (void)kap_cond_wait_for(&e->tasks_changed, &e->tasks_lock, KAP_MIN(left_ns, KAP_HOUR));
        left_ns = limit_ns - (kap_clock_mono(&kap_clock_system) - began_ns);
    }
    const bool has_caught_up = !has_lagging_task(e, id);
    kap_unlock(&e->tasks_lock);
    return has_caught_up;
}

bool kap_engine_await_task(struct kap_engine *e, struct kap_str id, int64_t limit_ns)
{
    return await_caught_up(e, &id, limit_ns);
}

bool kap_engine_await_tasks(struct kap_engine *e, int64_t limit_ns)
{
    return await_caught_up(e, NULL, limit_ns);
}

bool kap_engine_is_restoring(struct kap_engine *e)
{
    bool is_restoring = false;
    void *task;
    kap_lock(&e->tasks_lock);
    for (size_t i = 0; has_lagging_task(e, NULL) && !is_restoring && kap_map_next(e->tasks, &i, NULL, &task);) {
        const struct kap_task *t = task;
        is_restoring = t->is_lagging && !t->is_reloaded;
    }
    kap_unlock(&e->tasks_lock);
    return is_restoring;
}
