#include "inputs/batch/batch.h"

#include "base/gotime.h"
#include "base/heap.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/data/binary.h"
#include "base/thread.h"
#include "inputs/batch/source.h"
#include "stream/engine/ordered.h"
#include "stream/runtime/reach.h"
#include "stream/runtime/run.h"

#include <time.h>

#define WAIT_MAX_NS INT64_C(1000000000) /* a wall clock that is set is noticed within this time */
#define SET_BACK_NS INT64_C(1000000000) /* what is less passes by itself */
#define AHEAD_NS INT64_C(60000000000)
#define PAUSE_MIN_NS INT64_C(1000000000)
#define QUERY_NS INT64_C(60000000000) /* when an answer takes longer, another replica asks as well */
#define PAUSE_MAX_NS INT64_C(10000000000)
#define REPORT_NS INT64_C(50000000) /* between two calls of `done`, as each may sync the disk */

struct asker { /* a query node of a running task */
    struct kap_batches *owner;
    char *task;
    struct kap_graph *graph;
    struct kap_batch_source *source;
    int64_t anchor_ns;
    int64_t tick_ns;          /* what is asked for next */
    int64_t due_ns, pause_ns; /* when; pause_ns: there was no answer, and the query is repeated after this time */
    size_t place;             /* in the schedule; SIZE_MAX: not in it */
    bool busy;
    _Atomic bool stopped;
    struct asker *next;
    struct asker *sibling; /* a ring of those of one task, which are stopped together */
};

struct kap_batches {
    struct kap_batches_options opt;
    kap_mutex lock;
    pthread_cond_t changed; /* the schedule: for who watches it */
    pthread_cond_t turn;    /* no thread watches the schedule: wakes one of the idle ones */
    pthread_cond_t ended;   /* a query: for who stops its task */
    struct kap_heap schedule;
    struct asker *all;
    bool stopping;
    uint64_t queries, failures;
    int64_t wall_ahead_ns; /* of the monotonic clock */
    int64_t done_ns;       /* the latest tick that has had its answer */
    bool has_news, is_reporting, is_halted;
    bool watched;
    size_t idle, nthreads;
    pthread_t threads[KAP_BATCH_THREADS];
};

static int by_due(const void *a, const void *b)
{
    const struct asker *x = a, *y = b;
    return x->due_ns < y->due_ns ? -1 : x->due_ns > y->due_ns;
}

static void moved(void *item, size_t index)
{
    ((struct asker *)item)->place = index;
}

/* --- one query --- */

struct delivery {
    struct asker *asker;
    int64_t tick_ns;
    struct kap_block *block;
    int64_t queried_ns; /* of the task, after this answer */
    bool has_begun;     /* the task has had a part of it */
};

static void deliver(struct kap_shard *s, void *ctx)
{
    struct delivery *d = ctx;
    struct kap_node *node = kap_shard_node(s, kap_batch_source_node(d->asker->source)->name);
    s->answers += !d->has_begun;
    d->has_begun = true;
    kap_node_count(node, KAP_QUERY_BATCHES, 1);
    kap_node_count(node, KAP_QUERY_POINTS, (int64_t)d->block->n);
    s->tick_ns = d->tick_ns;
    kap_shard_block(s, node, d->block);
    s->tick_ns = 0;
}

static enum kap_status take_block(void *ctx, struct kap_block *block, struct kap_error *err)
{
    struct delivery *d = ctx;
    const struct asker *a = d->asker;
    enum kap_status st = KAP_OK;
    kap_batch_source_stamp(a->source, d->tick_ns, block);
    d->block = block;
    if (atomic_load(&a->stopped))
        st = kap_fail(err, KAP_ESTATE, "the task is being stopped");
    else
        st = kap_engine_with_task(a->owner->opt.engine, kap_str(a->task), deliver, d, err);
    kap_block_free(block);
    return st;
}

/* The task may have failed and started again since the first part. */
static void end_answer(struct kap_shard *s, const struct delivery *d)
{
    s->answers -= d->has_begun && s->answers > 0;
}

struct failure {
    const struct delivery *of;
    const char *why;
};

/* As the node's own error: it is counted, logged unless it is quiet, and seen by explain and trace. */
static void report_failure(struct kap_shard *s, void *ctx)
{
    const struct failure *f = ctx;
    end_answer(s, f->of);
    kap_node_error(kap_shard_node(s, kap_batch_source_node(f->of->asker->source)->name), NULL,
                   "error executing query: %s", f->why);
}

struct gap {
    const struct asker *asker;
    uint64_t ticks;
    int64_t until_ns;
};

static void report_gap(struct kap_shard *s, void *ctx)
{
    const struct gap *g = ctx;
    KAP_AUTO_BUF struct kap_buf until = { 0 };
    kap_time_rfc3339nano(&until, g->until_ns);
    kap_node_error(kap_shard_node(s, kap_batch_source_node(g->asker->source)->name), NULL,
                   "%llu queries until %.*s were left out: the answers before took too long, or the server did not run",
                   (unsigned long long)g->ticks, KAP_STR_ARG(kap_buf_str(&until)));
}

static void report_query(const struct asker *a, int64_t tick_ns)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    if (!kap_log_enabled(KAP_LOG_DEBUG))
        return;
    (void)kap_batch_source_text(a->source, tick_ns, &text);
    kap_log(KAP_LOG_DEBUG, "batch", "starting next batch query", kap_kv_s("task", a->task),
            kap_kv_s("node", kap_batch_source_node(a->source)->name), kap_kv_n("query", kap_buf_str(&text)));
}

/* Points that are not in this answer will not come later. */
static void report_progress(struct kap_shard *s, void *ctx)
{
    const struct delivery *d = ctx;
    const struct asker *a = d->asker;
    const struct kap_progress p = { .time_ns = kap_batch_source_progress(a->source, a->anchor_ns, d->tick_ns) };
    struct kap_node *node = kap_shard_node(s, kap_batch_source_node(a->source)->name);
    s->tick_ns = d->tick_ns;
    kap_shard_answered(s, node, kap_batch_source_time(a->source, d->tick_ns));
    kap_shard_progress(s, node, &p);
    s->tick_ns = 0;
    s->queried_ns = KAP_MAX(s->queried_ns, d->queried_ns);
    end_answer(s, d);
}

struct query {
    struct delivery *d;
    struct kap_error *err;
    enum kap_status status;
};

static bool ask_influxdb(void *ctx, struct kap_once_result *ret)
{
    struct query *q = ctx;
    struct asker *a = q->d->asker;
    report_query(a, q->d->tick_ns);
    q->status = kap_batch_source_ask(a->source, a->owner->opt.influxdb, q->d->tick_ns, &a->stopped,
                                     ret ? &ret->data : NULL, take_block, q->d, q->err);
    return q->status == KAP_OK;
}

/* Asks, unless another replica of the task has done it: then its answer is read. */
static enum kap_status ask_once(struct delivery *d, struct kap_error *err)
{
    struct asker *a = d->asker;
    const struct kap_batches_options *opt = &a->owner->opt;
    KAP_AUTO_BUF struct kap_buf name = { 0 };
    struct query q = { d, err, KAP_OK };
    struct kap_once_result result = { 0 };
    kap_buf_addf(&name, "%s %lld %lld", kap_batch_source_node(a->source)->name, (long long)a->anchor_ns,
                 (long long)d->tick_ns);
    const struct kap_once_work work = { kap_str(a->task), kap_buf_str(&name), QUERY_NS, &a->stopped, ask_influxdb, &q };
    const enum kap_once_end end = opt->run_once ? opt->run_once(opt->once_ctx, &work, &result)
                                                : (ask_influxdb(&q, NULL), KAP_ONCE_RAN);
    if (end == KAP_ONCE_KNOWN)
        q.status = kap_batch_source_read(a->source, kap_buf_str(&result.data), take_block, d, err);
    else if (end == KAP_ONCE_CANCELLED)
        q.status = kap_fail(err, KAP_ESTATE, "the task is being stopped");
    kap_buf_done(&result.data);
    return q.status;
}

/* The time before the first tick that a node of the task has not asked for. */
static int64_t queried_after(struct asker *a, int64_t tick_ns)
{
    int64_t next_ns = INT64_MAX;
    kap_lock(&a->owner->lock);
    if (!kap_batch_source_due(a->source, a->anchor_ns, tick_ns, &next_ns))
        next_ns = tick_ns + 1;
    for (const struct asker *other = a->sibling; other != a && !atomic_load(&a->stopped); other = other->sibling)
        next_ns = KAP_MIN(next_ns, other->tick_ns);
    kap_unlock(&a->owner->lock);
    return next_ns - 1;
}

static enum kap_status ask(struct asker *a, int64_t tick_ns)
{
    struct delivery d = { .asker = a, .tick_ns = tick_ns };
    struct kap_error err = { 0 };
    const enum kap_status st = ask_once(&d, &err);
    if (st == KAP_OK) {
        d.queried_ns = queried_after(a, tick_ns);
        return kap_engine_with_task(a->owner->opt.engine, kap_str(a->task), report_progress, &d, NULL);
    }
    if (!atomic_load(&a->stopped))
        (void)kap_engine_with_task(a->owner->opt.engine, kap_str(a->task), report_failure,
                                   &(struct failure){ &d, err.msg }, NULL);
    return st;
}

/* --- what the next process has to ask for; under the lock --- */

static void list_unanswered(const struct kap_batches *b, struct kap_buf *out)
{
    for (const struct asker *a = b->all; a; a = a->next) {
        if (a->tick_ns > b->done_ns || (!a->busy && a->place == SIZE_MAX))
            continue;
        kap_add_str(out, kap_str(a->task));
        kap_add_i64(out, a->tick_ns);
    }
}

/* A query that counts as made is not repeated after a crash, so its events must be stored first. One thread reports for all. */
static void report_done(struct kap_batches *b)
{
    b->has_news = true;
    if (!b->opt.done || b->is_reporting)
        return;
    for (b->is_reporting = true; b->has_news && !b->is_halted;) {
        KAP_AUTO_BUF struct kap_buf unanswered = { 0 };
        const int64_t done_ns = b->done_ns;
        list_unanswered(b, &unanswered);
        b->has_news = false;
        kap_unlock(&b->lock);
        if (b->opt.store_events)
            b->opt.store_events(b->opt.store_ctx);
        kap_lock(&b->lock);
        if (!b->is_halted)
            b->opt.done(b->opt.done_ctx, done_ns, kap_buf_str(&unanswered));
        kap_unlock(&b->lock);
        kap_sleep(REPORT_NS);
        kap_lock(&b->lock);
    }
    b->is_reporting = false;
}

static void report_at_once(struct kap_batches *b)
{
    KAP_AUTO_BUF struct kap_buf unanswered = { 0 };
    list_unanswered(b, &unanswered);
    if (b->opt.done && b->done_ns)
        b->opt.done(b->opt.done_ctx, b->done_ns, kap_buf_str(&unanswered));
}

void kap_batches_halt(struct kap_batches *b)
{
    kap_lock(&b->lock);
    report_at_once(b);
    b->is_halted = true;
    kap_unlock(&b->lock);
}

/* The time up to which the previous process has made the queries of a task. Needs no lock. */
static int64_t done_before(const struct kap_batches *b, struct kap_str id)
{
    int64_t done_ns = b->opt.done_ns;
    for (struct kap_reader in = { .in = b->opt.unanswered }; in.in.n && !in.bad;) {
        const struct kap_str task = kap_get_bytes(&in, "task");
        const int64_t tick_ns = kap_get_i64(&in, "time");
        if (!in.bad && tick_ns > 0 && kap_str_eq(task, id))
            done_ns = KAP_MIN(done_ns, tick_ns - 1);
    }
    return done_ns;
}

/* --- the schedule --- */

static void plan(struct kap_batches *b, struct asker *a, int64_t after_ns)
{
    if (atomic_load(&a->stopped) || !kap_batch_source_due(a->source, a->anchor_ns, after_ns, &a->tick_ns))
        return;
    a->due_ns = a->tick_ns;
    a->pause_ns = 0;
    kap_heap_push(&b->schedule, a);
}

/* Those that are due meanwhile wait for it. */
static void plan_again(struct kap_batches *b, struct asker *a, int64_t tick_ns)
{
    if (atomic_load(&a->stopped))
        return;
    a->tick_ns = tick_ns;
    a->pause_ns = KAP_MIN(KAP_MAX(2 * a->pause_ns, PAUSE_MIN_NS), PAUSE_MAX_NS);
    a->due_ns = kap_clock_wall(b->opt.clock) + a->pause_ns;
    kap_heap_push(&b->schedule, a);
}

/* The clock of a cluster also goes back a little with a slow message, and by seconds when this member joins a view. Queries
 * must be neither repeated nor left out then. */
static bool is_set_back(const struct kap_batches *b, int64_t by_ns)
{
    return by_ns >= (kap_engine_is_ordered(b->opt.engine) ? AHEAD_NS : SET_BACK_NS);
}

/* Whose query was due at a time that the clock has been set back from would wait for it for long. */
static void follow_clock(struct kap_batches *b, int64_t now_ns)
{
    const int64_t ahead_ns = now_ns - kap_clock_mono(b->opt.clock), back_ns = b->wall_ahead_ns - ahead_ns;
    b->wall_ahead_ns = ahead_ns;
    if (!is_set_back(b, back_ns))
        return;
    for (struct asker *a = b->all; a; a = a->next) {
        a->anchor_ns = KAP_MIN(a->anchor_ns, now_ns);
        if (a->place == SIZE_MAX)
            continue;
        kap_heap_remove(&b->schedule, a->place);
        a->place = SIZE_MAX;
        plan(b, a, now_ns);
    }
}

static void wait_for(struct kap_batches *b, int64_t ns)
{
    struct timespec until;
    clock_gettime(CLOCK_MONOTONIC, &until);
    ns = KAP_MIN(ns, WAIT_MAX_NS) + until.tv_nsec;
    until.tv_sec += ns / INT64_C(1000000000);
    until.tv_nsec = ns % INT64_C(1000000000);
    kap_cond_wait_until(&b->changed, &b->lock, &until);
}

static void *run_queries(void *arg);

/* Another thread watches the schedule while this one waits for an answer. */
static void pass_watch(struct kap_batches *b)
{
    b->watched = false;
    if (b->idle)
        pthread_cond_signal(&b->turn);
    else if (b->nthreads < KAP_BATCH_THREADS &&
             kap_thread_start(&b->threads[b->nthreads], "batch", run_queries, b) == 0)
        b->nthreads++; /* else the first one that is done continues */
}

static void run_due(struct kap_batches *b, int64_t now_ns)
{
    struct asker *a = kap_heap_pop(&b->schedule);
    uint64_t left_out;
    const int64_t tick_ns = kap_batch_source_catch_up(a->source, a->tick_ns, now_ns, &left_out);
    a->place = SIZE_MAX;
    a->busy = true;
    pass_watch(b);
    kap_unlock(&b->lock);
    if (left_out)
        (void)kap_engine_with_task(b->opt.engine, kap_str(a->task), report_gap, &(struct gap){ a, left_out, tick_ns },
                                   NULL);
    const enum kap_status st = ask(a, tick_ns);
    if (st == KAP_OK && b->opt.store_state && kap_graph_depends_on_past(a->graph))
        b->opt.store_state(b->opt.store_ctx, kap_str(a->task));
    kap_lock(&b->lock);
    a->busy = false;
    b->queries++;
    b->failures += st != KAP_OK;
    now_ns = kap_clock_wall(b->opt.clock);
    const bool is_answered = st != KAP_ETIMEOUT && !atomic_load(&a->stopped);
    if (is_answered && (tick_ns > b->done_ns || is_set_back(b, b->done_ns - now_ns)))
        b->done_ns = tick_ns;
    if (st == KAP_ETIMEOUT)
        plan_again(b, a, tick_ns);
    else
        plan(b, a, is_set_back(b, tick_ns - now_ns) ? now_ns : tick_ns);
    pthread_cond_signal(&b->changed);
    pthread_cond_broadcast(&b->ended);
    if (is_answered)
        report_done(b);
}

/* Waits until a query is due, and asks. */
static void watch(struct kap_batches *b)
{
    b->watched = true;
    while (!b->stopping) {
        const int64_t now_ns = kap_clock_wall(b->opt.clock);
        follow_clock(b, now_ns);
        const struct asker *first = b->is_halted ? NULL : kap_heap_peek(&b->schedule);
        if (first && first->due_ns <= now_ns) {
            run_due(b, now_ns);
            return;
        }
        if (first)
            wait_for(b, first->due_ns - now_ns);
        else
            kap_cond_wait(&b->changed, &b->lock);
    }
}

static void *run_queries(void *arg)
{
    struct kap_batches *b = arg;
    kap_lock(&b->lock);
    while (!b->stopping) {
        if (!b->watched) {
            watch(b);
            continue;
        }
        b->idle++;
        kap_cond_wait(&b->turn, &b->lock);
        b->idle--;
    }
    kap_unlock(&b->lock);
    return NULL;
}

/* --- life --- */

struct kap_batches *kap_batches_new(const struct kap_batches_options *options)
{
    struct kap_batches *b = KAP_NEW(struct kap_batches);
    b->opt = *options;
    b->done_ns = options->done_ns;
    kap_mutex_init(&b->lock, "batch");
    pthread_condattr_t attr;
    pthread_condattr_init(&attr);
    pthread_condattr_setclock(&attr, CLOCK_MONOTONIC);
    pthread_cond_init(&b->changed, &attr);
    pthread_condattr_destroy(&attr);
    pthread_cond_init(&b->turn, NULL);
    pthread_cond_init(&b->ended, NULL);
    kap_heap_init(&b->schedule, by_due, moved);
    b->wall_ahead_ns = kap_clock_wall(b->opt.clock) - kap_clock_mono(b->opt.clock);
    kap_lock(&b->lock);
    pass_watch(b);
    kap_unlock(&b->lock);
    return b;
}

static void free_asker(struct asker *a)
{
    kap_batch_source_free(a->source);
    kap_graph_unref(a->graph);
    kap_free(a->task);
    kap_free(a);
}

/* Takes one out, under the lock; its query is cut off and waited for. */
static void retire(struct kap_batches *b, struct asker **at)
{
    struct asker *a = *at;
    *at = a->next;
    atomic_store(&a->stopped, true);
    if (a->place != SIZE_MAX)
        kap_heap_remove(&b->schedule, a->place);
    while (a->busy)
        kap_cond_wait(&b->ended, &b->lock);
    free_asker(a);
}

void kap_batches_stop(struct kap_batches *b, struct kap_str id)
{
    kap_lock(&b->lock);
    for (struct asker *a = b->all; a; a = a->next) /* they end at the same time */
        if (kap_str_is(id, a->task))
            atomic_store(&a->stopped, true);
    for (struct asker **at = &b->all; *at;) {
        if (kap_str_is(id, (*at)->task)) {
            retire(b, at);
            at = &b->all; /* the list may have changed while it waited */
        } else {
            at = &(*at)->next;
        }
    }
    kap_unlock(&b->lock);
}

void kap_batches_free(struct kap_batches *b)
{
    if (!b)
        return;
    kap_lock(&b->lock);
    b->stopping = b->is_halted = true;
    for (struct asker *a = b->all; a; a = a->next)
        atomic_store(&a->stopped, true);
    pthread_cond_broadcast(&b->changed);
    pthread_cond_broadcast(&b->turn);
    kap_unlock(&b->lock);
    for (size_t i = 0; i < b->nthreads; i++)
        kap_thread_join(b->threads[i]);
    while (b->all) {
        struct asker *a = b->all;
        b->all = a->next;
        free_asker(a);
    }
    kap_heap_done(&b->schedule);
    pthread_cond_destroy(&b->changed);
    pthread_cond_destroy(&b->turn);
    pthread_cond_destroy(&b->ended);
    kap_mutex_destroy(&b->lock);
    kap_free(b);
}

static enum kap_status add_asker(struct kap_batches *b, const struct kap_graph_node *node, struct kap_str id,
                                 const struct kap_dbrp *dbrps, size_t ndbrps, struct asker **list,
                                 struct kap_error *err)
{
    struct kap_batch_source *source;
    KAP_TRY(kap_batch_source_new(node, b->opt.zone, &source, err));
    struct asker *a = KAP_NEW(struct asker);
    a->owner = b;
    a->source = source;
    a->graph = kap_graph_ref(node->graph);
    a->task = kap_strndup(id.p, id.n);
    a->place = SIZE_MAX;
    a->sibling = *list ? (*list)->sibling : a;
    if (*list)
        (*list)->sibling = a;
    a->next = *list;
    *list = a;
    return kap_batch_source_check_dbrps(source, dbrps, ndbrps, err);
}

/* The earlier queries may have followed the clock of another member, which is ahead of this one. */
static int64_t first_time(const struct kap_batches *b, struct kap_str id, struct kap_batch_past past, int64_t anchor_ns,
                          int64_t now_ns)
{
    /* Release 0.2.0 kept no record of queries, and its checkpoints have no time of one. */
    if (past.is_restart && !b->opt.done_ns)
        return now_ns;
    const int64_t done_ns = KAP_MAX(past.queried_ns, past.is_restart ? done_before(b, id) : 0);
    const int64_t after_ns = KAP_MAX(done_ns, past.enabled_ns ? past.enabled_ns : anchor_ns);
    return done_ns && after_ns <= now_ns + AHEAD_NS ? after_ns : now_ns;
}

/* A replica that takes the state before the first answer must make the same queries. */
static void note_first_time(struct kap_shard *s, void *after_ns)
{
    s->queried_ns = *(const int64_t *)after_ns;
}

enum kap_status kap_batches_start(struct kap_batches *b, struct kap_str id, struct kap_graph *graph,
                                  const struct kap_dbrp *dbrps, size_t ndbrps, int64_t anchor_ns,
                                  struct kap_batch_past past, struct kap_error *err)
{
    struct asker *list = NULL;
    enum kap_status st = KAP_OK;
    for (size_t i = 0; st == KAP_OK && i < graph->n; i++)
        if (kap_batch_source_is(graph->nodes[i]))
            st = add_asker(b, graph->nodes[i], id, dbrps, ndbrps, &list, err);
    if (!list) /* of a stream: no thread has to wake up for it */
        return st;
    const int64_t now_ns = kap_clock_wall(b->opt.clock);
    int64_t after_ns = first_time(b, id, past, anchor_ns, now_ns);
    (void)kap_engine_with_task(b->opt.engine, id, note_first_time, &after_ns, NULL);
    kap_lock(&b->lock);
    while (list) {
        struct asker *a = list;
        list = a->next;
        if (st != KAP_OK) {
            free_asker(a);
            continue;
        }
        a->anchor_ns = anchor_ns;
        a->next = b->all;
        b->all = a;
        plan(b, a, after_ns);
    }
    if (!b->done_ns) { /* The process may end before its first query. */
        b->done_ns = now_ns;
        report_at_once(b);
    }
    pthread_cond_signal(&b->changed);
    kap_unlock(&b->lock);
    return st;
}

struct kap_batches_stats kap_batches_stats(struct kap_batches *b)
{
    kap_lock(&b->lock);
    struct kap_batches_stats s = { b->queries, b->failures, 0 };
    for (const struct asker *a = b->all; a; a = a->next)
        s.scheduled++;
    kap_unlock(&b->lock);
    return s;
}
