/* Starting tasks. Each start runs on a starter thread while its caller waits, under the change lock. Some starts
 * take long: a file on a server that does not answer, or a huge script. Such a start is set aside: the caller
 * continues, the task's input is held, and the start completes in the background. Until then the task can be
 * deleted, disabled or started again like any other.
 *
 * A start that was set aside takes the change lock before the task begins to run, and ends if the task is no longer
 * wanted. */
#include "tasks/internal.h"

#include "base/activity.h"
#include "base/duration.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/thread.h"

#include "inputs/backfill/sources.h"
#include "stream/engine/input_buffer.h"
#include "stream/engine/recovery.h"

#include <stdio.h>
#include <unistd.h>

#define CALLER_WAIT_NS (600 * KAP_MS) /* of a caller; half of it for each start that is set aside already */
#define MIN_CALLER_WAIT_NS (5 * KAP_MS)
#define SHUTDOWN_WAIT_NS (300 * KAP_MS) /* for starts that are under way when the server stops */
#define REQUEST_WAIT_NS (10 * KAP_S)    /* by who changed the task, without the change lock */
#define MAX_REQUERY_NS KAP_MINUTE /* of queries that a batch task repeats when it has moved without a checkpoint */

#define STILL_STARTING \
    "it is still starting: its script is large, or a file or server that it reads from does not respond; its input " \
    "is held until then"

struct start {
    struct start *next, *next_background;
    struct kap_tasks *tasks;
    struct kap_definition *def; /* a reference */
    struct kap_task_start_params from;
    uint64_t generation;                   /* of the task; it changes when the task is stopped or started anew */
    struct kap_input_buffer *input_buffer; /* what came since the start was set aside; NULL: `from` has it */
    struct kap_backfill *backfill;         /* its past is read first; NULL: it is not */
    bool is_passed_to_backfill;
    int64_t began_ns;
    enum kap_status status;
    struct kap_error err;
    bool is_past_slow_part, is_in_background, is_done; /* under the lock of the starts; opened: the rest is quick */
    bool holds_change_lock;                            /* the starter itself has the change lock */
};

struct starter {
    struct starter *next;
    struct kap_starter_pool *pool;
    pthread_t thread;
    bool is_busy;
};

struct kap_starter_pool {
    kap_mutex lock;
    pthread_cond_t has_work, progress;
    struct start *queue, **queue_end;
    size_t nqueued, nidle;
    struct start *background;
    size_t nbackground;
    struct starter *starters;
    bool is_stopping, is_abandoned;
};

void kap_task_restrict_input_buffer(struct kap_input_buffer *buffer, struct kap_graph *graph)
{
    struct kap_past_sources sources = { .cluster = KAP_STR("") };
    kap_past_sources_add(&sources, graph, graph->dbrps, graph->ndbrps);
    KAP_AUTO_FREE struct kap_buffered_input_measurement *v = KAP_ARRAY(struct kap_buffered_input_measurement,
                                                                       sources.n + 1);
    for (size_t i = 0; i < sources.n; i++)
        v[i] = (struct kap_buffered_input_measurement){ sources.v[i].db, sources.v[i].rp, sources.v[i].measurement };
    kap_input_buffer_select(buffer, v, sources.n);
    kap_past_sources_done(&sources);
}

/* --- on the starter --- */

static void ensure_change_lock(struct start *s)
{
    struct kap_starter_pool *pool = s->tasks->starter_pool;
    kap_lock(&pool->lock);
    s->is_past_slow_part = true;
    const bool is_in_background = s->is_in_background, is_abandoned = pool->is_abandoned;
    kap_unlock(&pool->lock);
    if (is_abandoned) /* the process ends, and has freed what this thread would use */
        for (;;)
            pause();
    if (!is_in_background || s->holds_change_lock)
        return;
    kap_lock(&s->tasks->change_lock);
    s->holds_change_lock = true;
}

static bool is_still_wanted(const struct start *s)
{
    return !s->holds_change_lock ||
           (s->tasks->is_started && kap_tasks_get_running(s->tasks, s->def->id).generation == s->generation);
}

static bool on_opened(void *ctx, struct kap_buffered_input *buffered)
{
    struct start *s = ctx;
    ensure_change_lock(s);
    if (s->input_buffer)
        buffered->buffer = s->input_buffer;
    if (!is_still_wanted(s))
        return false;
    kap_tasks_note_starting(s->tasks, s->def->id);
    return true;
}

static enum kap_status start_in_engine(struct start *s, struct kap_graph *graph)
{
    struct kap_tasks *t = s->tasks;
    const struct kap_definition *def = s->def;
    const uint64_t fingerprint = kap_definition_fingerprint(def, graph);
    KAP_AUTO_BUF struct kap_buf state = { 0 };
    bool has_task_changed = false;
    if (!s->from.has_state)
        kap_tasks_load_checkpoint(t, def->id, fingerprint, &state, &has_task_changed);
    kap_tasks_plan_replay(t, def, &s->from);
    if (s->from.buffered.is_outdated)
        kap_log(KAP_LOG_WARN, "task_store",
                "task continues without a checkpoint, or with an old one: it may have lost its state",
                kap_kv_n("task", def->id));
    if (s->from.has_moved && def->type == KAP_TASK_BATCH)
        s->from.queried_ns = KAP_MAX(kap_tasks_get_state_position(t, def, &s->from),
                                     state.n ? 0 : kap_clock_wall(t->opt.clock) - MAX_REQUERY_NS);
    char run[24];
    snprintf(run, sizeof run, "%lld", (long long)def->run_ns);
    const struct kap_task_options opt = { .id = def->id,
                                          .graph = graph,
                                          .dbrps = def->dbrps,
                                          .ndbrps = def->ndbrps,
                                          .run = kap_str(run),
                                          .snapshot = s->from.has_state ? s->from.state : kap_buf_str(&state),
                                          .snapshot_changed = has_task_changed,
                                          .buffered = s->from.buffered,
                                          .replica_ns = s->from.replica_ns,
                                          .repeats_replica = s->from.queried_ns != 0,
                                          .backfilled_from_ns = s->from.backfilled_from_ns,
                                          .opened = on_opened,
                                          .opened_ctx = s };
    if (s->backfill) {
        kap_backfill_replay_first(s->backfill, &opt);
        return KAP_OK;
    }
    KAP_TRY(kap_engine_start(t->opt.engine, &opt, &s->err));
    kap_tasks_set_running(t, def->id, def->run_ns, fingerprint);
    kap_tasks_note_graph(t, def->id, graph);
    if (!kap_tasks_is_placed(t, def->id) && t->opt.begin_leaving && t->opt.begin_leaving(t->opt.cluster_ctx, def->id))
        kap_tasks_set_replica_status(t, def->id, false, true);
    s->generation = kap_tasks_get_running(t, def->id).generation;
    /* The input log does not lead from its checkpoint to this state, or a standby has the checkpoint of the previous run.
     * A task that may move needs a first checkpoint too, as only that lets its `stats` nodes continue their intervals. */
    const bool may_move = t->opt.keeps_copies && t->opt.keeps_copies(t->opt.cluster_ctx);
    if (opt.replica_ns || opt.buffered.recovery || opt.backfilled_from_ns || has_task_changed || def->reloading ||
        may_move)
        kap_tasks_save_soon(t, def->id);
    if (!t->opt.source_start)
        return KAP_OK;
    /* The checkpoint may be newer than the server's record of queries, as when it has responses that other members have got. */
    if (s->from.is_restart && def->type == KAP_TASK_BATCH)
        s->from.queried_ns = kap_tasks_saved_position(t, def->id);
    s->from.is_spread = def->is_spread;
    s->from.enabled_ns = def->reloading ? def->last_enabled_ns : 0;
    const struct kap_task_copy copy = { .graph = graph, .dbrps = def->dbrps, .ndbrps = def->ndbrps };
    const enum kap_status st = t->opt.source_start(t->opt.source_ctx, &copy, def->id, def->run_ns, &s->from, &s->err);
    if (st != KAP_OK)
        (void)kap_engine_stop(t->opt.engine, def->id, false, NULL);
    return st;
}

static enum kap_status evaluate_and_start(struct start *s)
{
    KAP_WORK_ON(work, KAP_WORK_TASK, { s->def->id });
    struct kap_graph *graph;
    KAP_TRY(kap_definition_build_graph(s->tasks, s->def, false, &graph, NULL, NULL, &s->err));
    if (s->from.buffered.buffer)
        kap_task_restrict_input_buffer(s->from.buffered.buffer, graph);
    (void)kap_engine_await_task(s->tasks->opt.engine, s->def->id, INT64_MAX); /* see kap_backfill_replay_first() */
    const bool needs_backfill = kap_backfill_new_if_needed(s->tasks->backfills, s->def, graph, &s->from, &s->backfill);
    const enum kap_status st = needs_backfill && !s->from.buffered.recovery ? KAP_OK : start_in_engine(s, graph);
    kap_graph_unref(graph);
    return st;
}

/* What the task was to begin with belongs to the filling now. */
static void pass_to_backfill(struct start *s)
{
    if (!s->backfill)
        return;
    s->is_passed_to_backfill = true;
    s->from = (struct kap_task_start_params){ 0 };
    if (is_still_wanted(s))
        kap_backfill_queue(s->tasks->backfills, s->backfill);
    else
        kap_backfill_unref(s->backfill);
}

static bool is_shown_as_starting(struct kap_tasks *t, struct kap_str id)
{
    KAP_AUTO_FREE char *error = kap_tasks_get_error(t, id);
    return error && strcmp(error, STILL_STARTING) == 0;
}

/* The caller did not wait for the result. */
static void report_background_result(const struct start *s)
{
    const struct kap_str id = s->def->id;
    const int64_t took_ns = kap_clock_mono(&kap_clock_system) - s->began_ns;
    if (s->is_passed_to_backfill || !is_still_wanted(s))
        return;
    if (s->status == KAP_OK) {
        kap_log(KAP_LOG_INFO, "task_store", "started task that was set aside", kap_kv_n("task", id),
                kap_kv_i("seconds", took_ns / KAP_S));
        kap_tasks_note_started(s->tasks, id);
    } else {
        kap_log(KAP_LOG_ERROR, "task_store", "failed to start task", kap_kv_n("task", id), kap_kv_s("err", s->err.msg));
        kap_tasks_note_failure(s->tasks, id, s->err.msg, false);
    }
}

static void start_free(struct start *s)
{
    kap_input_buffer_free(s->input_buffer);
    if (s->from.release)
        s->from.release(s->from.release_ctx);
    kap_definition_unref(s->def);
    kap_free(s);
}

static void remove_from_background(struct kap_starter_pool *pool, struct start *s)
{
    struct start **at = &pool->background;
    while (*at != s)
        at = &(*at)->next_background;
    *at = s->next_background;
    pool->nbackground--;
}

static void run_start(struct kap_starter_pool *pool, struct start *s)
{
    s->status = evaluate_and_start(s);
    ensure_change_lock(s);
    pass_to_backfill(s);
    const bool is_in_background =
        s->holds_change_lock; /* else it is the caller's, who may free it as soon as it is done */
    if (is_in_background)
        report_background_result(s);
    kap_lock(&pool->lock);
    s->is_done = true;
    if (is_in_background)
        remove_from_background(pool, s);
    pthread_cond_broadcast(&pool->progress);
    kap_unlock(&pool->lock);
    if (!is_in_background)
        return;
    /* The task was disabled meanwhile, or is being filled now. */
    if (!kap_tasks_has_background_start(s->tasks, s->def->id) && is_shown_as_starting(s->tasks, s->def->id))
        kap_tasks_set_error(s->tasks, s->def->id, NULL);
    kap_unlock(&s->tasks->change_lock);
    start_free(s);
}

static void *starter_main(void *arg)
{
    struct starter *me = arg;
    struct kap_starter_pool *pool = me->pool;
    kap_lock(&pool->lock);
    for (;;) {
        while (!pool->queue && !pool->is_stopping)
            kap_cond_wait(&pool->has_work, &pool->lock);
        struct start *s = pool->queue;
        if (!s)
            break;
        pool->queue = s->next;
        if (!pool->queue)
            pool->queue_end = &pool->queue;
        pool->nqueued--;
        pool->nidle--;
        me->is_busy = true;
        kap_unlock(&pool->lock);
        run_start(pool, s);
        kap_lock(&pool->lock);
        me->is_busy = false;
        pool->nidle++;
        pthread_cond_broadcast(&pool->progress);
    }
    kap_unlock(&pool->lock);
    return NULL;
}

/* --- on the thread of the caller --- */

/* Under the lock. */
static bool add_starter(struct kap_starter_pool *pool)
{
    struct starter *starter = KAP_NEW(struct starter);
    *starter = (struct starter){ .next = pool->starters, .pool = pool };
    if (kap_thread_start(&starter->thread, "starter", starter_main, starter) != 0) {
        kap_free(starter);
        return false;
    }
    pool->starters = starter;
    pool->nidle++;
    return true;
}

/* False: it takes too long. Under the lock. */
static bool wait_for_start(struct kap_starter_pool *pool, struct start *s)
{
    const int64_t limit_ns = KAP_MAX(CALLER_WAIT_NS >> KAP_MIN(pool->nbackground, (size_t)16), MIN_CALLER_WAIT_NS);
    const int64_t until_ns = kap_clock_mono(&kap_clock_system) + limit_ns;
    while (!s->is_done) {
        const int64_t left_ns = until_ns - kap_clock_mono(&kap_clock_system);
        if (s->is_past_slow_part)
            kap_cond_wait(&pool->progress, &pool->lock);
        else if (left_ns > 0)
            (void)kap_cond_wait_for(&pool->progress, &pool->lock, left_ns);
        else
            return false;
    }
    return true;
}

/* The starter cannot continue before the caller releases the change lock. */
static void continue_in_background(struct start *s)
{
    struct kap_tasks *t = s->tasks;
    const struct kap_definition *def = s->def;
    if (def->type == KAP_TASK_STREAM && !s->from.buffered.buffer)
        s->input_buffer = kap_engine_buffer_input(t->opt.engine, def->dbrps, def->ndbrps);
    s->generation = kap_tasks_get_running(t, def->id).generation;
    kap_tasks_set_error(t, def->id, STILL_STARTING);
    kap_log(KAP_LOG_WARN, "task_store", "task takes long to start and is set aside", kap_kv_n("task", def->id));
}

enum kap_status kap_tasks_start_instance(struct kap_tasks *t, struct kap_definition *def,
                                         const struct kap_task_start_params *from, bool *ret_is_pending,
                                         struct kap_error *err)
{
    struct kap_starter_pool *pool = t->starter_pool;
    struct start *s = KAP_NEW(struct start);
    *s = (struct start){
        .tasks = t, .def = kap_definition_ref(def), .from = *from, .began_ns = kap_clock_mono(&kap_clock_system)
    };
    *ret_is_pending = false;
    kap_lock(&pool->lock);
    if (pool->nidle <= pool->nqueued && !add_starter(pool)) {
        kap_unlock(&pool->lock);
        start_free(s);
        return kap_fail(err, KAP_EIO, "cannot start a thread for it");
    }
    *pool->queue_end = s;
    pool->queue_end = &s->next;
    pool->nqueued++;
    pthread_cond_signal(&pool->has_work);
    if (!wait_for_start(pool, s)) {
        s->is_in_background = *ret_is_pending = true;
        s->next_background = pool->background;
        pool->background = s;
        pool->nbackground++;
    }
    kap_unlock(&pool->lock);
    if (*ret_is_pending) {
        continue_in_background(s);
        return KAP_OK;
    }
    const enum kap_status st = s->status;
    if (st != KAP_OK)
        *err = s->err;
    *ret_is_pending = s->is_passed_to_backfill;
    start_free(s);
    return st;
}

/* Under the lock. */
static bool has_background_start(const struct kap_starter_pool *pool, struct kap_str id)
{
    const struct start *s = pool->background;
    while (s && !kap_str_eq(s->def->id, id))
        s = s->next_background;
    return s != NULL;
}

bool kap_tasks_has_background_start(struct kap_tasks *t, struct kap_str id)
{
    kap_lock(&t->starter_pool->lock);
    const bool is_found = has_background_start(t->starter_pool, id);
    kap_unlock(&t->starter_pool->lock);
    return is_found;
}

/* False: it takes too long. */
static bool await_background_start(struct kap_starter_pool *pool, struct kap_str id)
{
    const int64_t until_ns = kap_clock_mono(&kap_clock_system) + REQUEST_WAIT_NS;
    int64_t left_ns = REQUEST_WAIT_NS;
    kap_lock(&pool->lock);
    while (has_background_start(pool, id) && left_ns > 0) {
        (void)kap_cond_wait_for(&pool->progress, &pool->lock, left_ns);
        left_ns = until_ns - kap_clock_mono(&kap_clock_system);
    }
    kap_unlock(&pool->lock);
    return left_ns > 0;
}

enum kap_status kap_tasks_await_start(struct kap_tasks *t, struct kap_str id, struct kap_error *err)
{
    if (!t->opt.engine || (!kap_backfills_has_task(t->backfills, id) && !kap_tasks_has_background_start(t, id) &&
                           kap_engine_await_task(t->opt.engine, id, 0)))
        return KAP_OK;
    const struct kap_task_request *request = KAP_STEAL(t->request); /* what others do now is not part of it */
    kap_unlock(&t->change_lock);
    kap_backfills_await(t->backfills, id);
    const bool has_finished = await_background_start(t->starter_pool, id) &&
                              kap_engine_await_task(t->opt.engine, id, CALLER_WAIT_NS);
    kap_lock(&t->change_lock);
    t->request = request;
    /* Another request may have started it again meanwhile. */
    KAP_AUTO_FREE char *error = has_finished && !is_shown_as_starting(t, id) ? kap_tasks_get_error(t, id) : NULL;
    return error ? kap_fail(err, KAP_EINTERNAL, "%s", error) : KAP_OK;
}

/* --- life --- */

struct kap_starter_pool *kap_starter_pool_new(void)
{
    struct kap_starter_pool *pool = KAP_NEW(struct kap_starter_pool);
    pool->queue_end = &pool->queue;
    kap_mutex_init(&pool->lock, "tasks/start");
    pthread_cond_init(&pool->has_work, NULL);
    pthread_cond_init(&pool->progress, NULL);
    return pool;
}

static bool has_busy_starter(const struct kap_starter_pool *pool)
{
    const struct starter *starter = pool->starters;
    while (starter && !starter->is_busy)
        starter = starter->next;
    return starter != NULL;
}

bool kap_starter_pool_free(struct kap_starter_pool *pool)
{
    const int64_t until_ns = kap_clock_mono(&kap_clock_system) + SHUTDOWN_WAIT_NS;
    kap_lock(&pool->lock);
    pool->is_stopping = true;
    pthread_cond_broadcast(&pool->has_work);
    for (int64_t left_ns = SHUTDOWN_WAIT_NS; has_busy_starter(pool) && left_ns > 0;) {
        (void)kap_cond_wait_for(&pool->progress, &pool->lock, left_ns);
        left_ns = until_ns - kap_clock_mono(&kap_clock_system);
    }
    pool->is_abandoned = has_busy_starter(pool);
    kap_unlock(&pool->lock);
    if (pool->is_abandoned)
        return false;
    for (struct starter *starter = pool->starters, *next; starter; starter = next) {
        next = starter->next;
        kap_thread_join(starter->thread);
        kap_free(starter);
    }
    kap_mutex_destroy(&pool->lock);
    pthread_cond_destroy(&pool->has_work);
    pthread_cond_destroy(&pool->progress);
    kap_free(pool);
    return true;
}
