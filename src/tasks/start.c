/* Starts tasks in the engine, without letting one slow start block all other changes.
 *
 * Each start runs on a starter thread, while its caller waits and holds the change lock, which serializes all changes
 * of tasks. Most starts are quick, and the caller returns their result. But evaluating the script and opening the nodes
 * can take long, as with a huge script or a file on a server that does not respond. The caller then stops waiting, and
 * the start becomes a background start ("set aside" in the log): the task's input is buffered, and the task can be
 * deleted, disabled or started again like any other.
 *
 * A background start takes the change lock itself before the task begins to run, and gives up if the task was stopped
 * or restarted meanwhile. It then reports its own result and frees itself.
 *
 * A task that needs a backfill, which builds its state from past points, is passed to backfill.c instead of the engine,
 * and comes through here again afterwards.
 *
 * internal.h defines the other terms, and declares the functions that start a task, wait for a start, and create and
 * free the list of starts. task.h declares kap_task_restrict_input_buffer(), which limits an input buffer to
 * the measurements that a task's graph reads. */
#include "tasks/internal.h"

#include "base/logging/invariant.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/threads/activity.h"
#include "base/threads/lock_order.h"
#include "base/threads/pool.h"
#include "base/time/duration.h"

#include "inputs/backfill/sources.h"
#include "stream/engine/input_buffer.h"
#include "stream/engine/recovery.h"

#include <assert.h>
#include <stdio.h>
#include <unistd.h>

/* How long a caller waits before a start moves to the background. The time is halved for each start that is in the
 * background already, down to MIN_CALLER_WAIT_NS, so that many slow tasks do not add up to a long delay. The full time
 * also limits how long an API request waits for the started task to catch up with its input. */
#define CALLER_WAIT_NS (600 * KAP_MS)
#define MIN_CALLER_WAIT_NS (5 * KAP_MS)
#define SHUTDOWN_WAIT_NS (300 * KAP_MS) /* How long a stopping server waits for starts in progress. */
/* How long an API request waits for a background start, without the change lock. */
#define REQUEST_WAIT_NS (10 * KAP_S)
/* A batch task that moves to this member without a checkpoint repeats the queries of at most this time. */
#define MAX_REQUERY_NS KAP_MINUTE

/* One attempt to start a task. It belongs to the caller, or to the starter thread once it is in the background. */
struct start {
    struct start *next_background;
    struct kap_tasks *tasks;
    /* The start owns a reference. */
    struct kap_definition *def;
    /* The state and the earlier input with which the task starts. */
    struct kap_task_start_params from;
    /* The task's generation when the start moved to the background. The task gets another one whenever it is stopped or
     * started. */
    uint64_t generation;
    /* Buffers the input from the move to the background on. It is NULL before that, for batch tasks, and if `from` has
     * a buffer. */
    struct kap_input_buffer *input_buffer;
    /* The backfill that must come first, or NULL if none is needed. */
    struct kap_backfill *backfill;
    /* `backfill` has taken over `from`, and is responsible for starting the task. */
    bool is_passed_to_backfill;
    /* When the start began, by the monotonic clock. */
    int64_t began_ns;
    /* The result of the start. */
    enum kap_status status;
    struct kap_error err;
    /* These flags are under the lock of the starts. Once `is_past_slow_part` is set, the rest is quick and the start no
     * longer moves to the background. */
    bool is_past_slow_part, is_in_background, is_done;
    /* The starter thread has taken the change lock, which only a background start does. */
    bool holds_change_lock;
};

/* The starts in progress. Each has a thread of the background pool, so a start never queues behind a slow one. */
struct kap_starts {
    /* Protects all other fields. */
    kap_mutex lock;
    /* Is broadcast when a start is done, and when its job ends. */
    pthread_cond_t progress;
    /* Number of jobs that run a start. */
    size_t njobs;
    /* The background starts in progress. */
    struct start *background;
    size_t nbackground;
    /* The shutdown has given up waiting for the jobs. */
    bool is_abandoned;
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

/* --- On a starter thread --- */

/* Ends the slow part of a start, and ensures that the change lock covers the rest. Either the caller is still waiting
 * with the lock, and from here on waits without a time limit, or the start is in the background and takes the lock
 * here. May be called more than once. */
static void ensure_change_lock(struct start *s)
{
    struct kap_starts *starts = s->tasks->starts;
    kap_lock(&starts->lock);
    s->is_past_slow_part = true;
    const bool is_in_background = s->is_in_background, is_abandoned = starts->is_abandoned;
    kap_unlock(&starts->lock);
    if (is_abandoned) /* The process is exiting and may have freed what this thread would use, so never continue. */
        for (;;)
            pause();
    if (!is_in_background || s->holds_change_lock)
        return;
    kap_lock(&s->tasks->change_lock);
    s->holds_change_lock = true;
}

/* Returns false if the task, or the whole module, was stopped or restarted during a background start. That cannot
 * happen while the caller waits with the change lock. Valid after ensure_change_lock(). start_in_engine() updates
 * `s->generation`, because the start itself changes the task's generation, which must not count as a restart. */
static bool is_still_wanted(const struct start *s)
{
    KAP_INVARIANT(s->is_past_slow_part);
    return !s->holds_change_lock ||
           (s->tasks->is_started && kap_tasks_get_running(s->tasks, s->def->id).generation == s->generation);
}

/* Called by the engine after it has opened the task's nodes, or failed to, and before the task gets any point. Passes
 * on the input that was buffered during a background start. Returns false to cancel the start. */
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

/* Starts the task in the engine, with the state in `from` or else its checkpoint, and then starts its source, such as
 * the queries of a batch task. A task that is no longer placed here is marked as leaving at once.
 *
 * If a backfill is pending, the task only replays its recovery from the input log here, and is started after the
 * backfill. */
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
    kap_task_lifecycle_finish_start(t, def->id, fingerprint);
    kap_tasks_note_graph(t, def->id, graph);
    if (!kap_tasks_is_placed(t, def->id) && t->opt.begin_leaving && t->opt.begin_leaving(t->opt.cluster_ctx, def->id))
        kap_task_lifecycle_set_leaving(t, def->id, true);
    s->generation = kap_tasks_get_running(t, def->id).generation;
    /* Write a checkpoint soon if the existing one would not do after a crash: the input log does not lead from it to
     * this state, or other members have a copy from the previous run. A task that may move to another member needs a
     * first checkpoint too, because only that lets its `stats` nodes continue their intervals. */
    const bool may_move = t->opt.keeps_copies && t->opt.keeps_copies(t->opt.cluster_ctx);
    /* Only the recovery of a single server has `only_read`. A member may get points that no replay would repeat. */
    const bool has_recovered_in_cluster = opt.buffered.recovery && !kap_recovery_span(opt.buffered.recovery)->only_read;
    if (opt.replica_ns || has_recovered_in_cluster || opt.backfilled_from_ns || has_task_changed || def->reloading ||
        may_move)
        kap_tasks_save_soon(t, def->id);
    else if (opt.buffered.recovery)
        kap_tasks_save_after_replays(t, def->id);
    if (!t->opt.source_start)
        return KAP_OK;
    /* The checkpoint may be newer than the server's own record of finished queries, for example if it contains
     * responses that other members received. */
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

/* Evaluates the script, and then either prepares a backfill in `s->backfill` or starts the task in the engine. This
 * includes the slow part of a start. */
static enum kap_status evaluate_and_start(struct start *s)
{
    KAP_WORK_ON(work, KAP_WORK_TASK, { s->def->id });
    struct kap_graph *graph;
    KAP_TRY(kap_definition_build_graph(s->tasks, s->def, false, &graph, NULL, NULL, &s->err));
    if (s->from.buffered.buffer)
        kap_task_restrict_input_buffer(s->from.buffered.buffer, graph);
    /* An earlier start may still be replaying the input log for kap_backfill_replay_first(), which ends by writing the
     * task's checkpoint. */
    (void)kap_engine_await_task(s->tasks->opt.engine, s->def->id, INT64_MAX);
    const bool needs_backfill = kap_backfill_new_if_needed(s->tasks->backfills, s->def, graph, &s->from, &s->backfill);
    const enum kap_status st = needs_backfill && !s->from.buffered.recovery ? KAP_OK : start_in_engine(s, graph);
    kap_graph_unref(graph);
    return st;
}

/* Queues the start's backfill, if it has one, or drops it if the start is no longer wanted. The backfill has taken over
 * the resources in `from`, so the start must not release them. */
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

/* Logs and records the result of a background start, whose caller is no longer there to do so. */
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

/* Unlinks a start from the list of background starts. The caller holds the lock of the starts. */
static void remove_from_background(struct kap_starts *starts, struct start *s)
{
    assert(kap_lock_is_held(&starts->lock) && s->is_in_background);
    struct start **at = &starts->background;
    while (*at != s)
        at = &(*at)->next_background;
    *at = s->next_background;
    starts->nbackground--;
}

/* Runs a start to its end. Then wakes the waiting caller or, for a background start, reports the result and frees the
 * start. */
static void run_start(struct kap_starts *starts, struct start *s)
{
    s->status = evaluate_and_start(s);
    ensure_change_lock(s);
    pass_to_backfill(s);
    /* A start that is not in the background belongs to its caller, who may free it as soon as `is_done` is set. */
    const bool is_in_background = s->holds_change_lock;
    if (is_in_background)
        report_background_result(s);
    kap_lock(&starts->lock);
    s->is_done = true;
    if (is_in_background)
        remove_from_background(starts, s);
    pthread_cond_broadcast(&starts->progress);
    kap_unlock(&starts->lock);
    if (!is_in_background)
        return;
    kap_unlock(&s->tasks->change_lock);
    start_free(s);
}

/* The job of a starter thread. */
static void run_start_job(void *start)
{
    struct start *s = start;
    struct kap_starts *starts = s->tasks->starts;
    run_start(starts, s);
    kap_lock(&starts->lock);
    KAP_INVARIANT(starts->njobs > starts->nbackground);
    starts->njobs--;
    pthread_cond_broadcast(&starts->progress);
    kap_unlock(&starts->lock);
}

/* --- On the caller's thread --- */

/* Waits until the start is done. Returns false if its slow part takes too long. The caller holds the lock of the
 * starts. */
static bool wait_for_start(struct kap_starts *starts, struct start *s)
{
    const int64_t limit_ns = KAP_MAX(CALLER_WAIT_NS >> KAP_MIN(starts->nbackground, (size_t)16), MIN_CALLER_WAIT_NS);
    const int64_t until_ns = kap_clock_mono(&kap_clock_system) + limit_ns;
    while (!s->is_done) {
        const int64_t left_ns = until_ns - kap_clock_mono(&kap_clock_system);
        if (s->is_past_slow_part)
            kap_cond_wait(&starts->progress, &starts->lock);
        else if (left_ns > 0)
            (void)kap_cond_wait_for(&starts->progress, &starts->lock, left_ns);
        else
            return false;
    }
    return true;
}

/* Prepares a task for a background start: buffers its input, notes its generation and shows it as still starting. `s`
 * is still safe to use, because the starter cannot finish before the caller releases the change lock. */
static void continue_in_background(struct start *s)
{
    struct kap_tasks *t = s->tasks;
    const struct kap_definition *def = s->def;
    if (def->type == KAP_TASK_STREAM && !s->from.buffered.buffer)
        s->input_buffer = kap_engine_buffer_input(t->opt.engine, def->dbrps, def->ndbrps);
    s->generation = kap_tasks_get_running(t, def->id).generation;
    kap_task_lifecycle_enter(t, def->id, KAP_LIFECYCLE_STARTING_IN_BACKGROUND);
    kap_log(KAP_LOG_WARN, "task_store", "task takes long to start and is set aside", kap_kv_n("task", def->id));
}

enum kap_status kap_tasks_start_instance(struct kap_tasks *t, struct kap_definition *def,
                                         const struct kap_task_start_params *from, bool *ret_is_pending,
                                         struct kap_error *err)
{
    assert(kap_lock_is_held(&t->change_lock));
    struct kap_starts *starts = t->starts;
    struct start *s = KAP_NEW(struct start);
    *s = (struct start){
        .tasks = t, .def = kap_definition_ref(def), .from = *from, .began_ns = kap_clock_mono(&kap_clock_system)
    };
    *ret_is_pending = false;
    kap_lock(&starts->lock);
    if (!kap_run_in_background("starter", run_start_job, s)) {
        kap_unlock(&starts->lock);
        start_free(s);
        return kap_fail(err, KAP_EIO, "cannot start a thread for it");
    }
    starts->njobs++;
    if (!wait_for_start(starts, s)) {
        s->is_in_background = *ret_is_pending = true;
        s->next_background = starts->background;
        starts->background = s;
        starts->nbackground++;
    }
    kap_unlock(&starts->lock);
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

/* Returns whether the task has a background start. The caller holds the lock of the starts. */
static bool has_background_start(const struct kap_starts *starts, struct kap_str id)
{
    const struct start *s = starts->background;
    while (s && !kap_str_eq(s->def->id, id))
        s = s->next_background;
    return s != NULL;
}

bool kap_tasks_has_background_start(struct kap_tasks *t, struct kap_str id)
{
    kap_lock(&t->starts->lock);
    const bool is_found = has_background_start(t->starts, id);
    kap_unlock(&t->starts->lock);
    return is_found;
}

/* Waits until the task has no background start. Returns false if that takes longer than REQUEST_WAIT_NS. */
static bool await_background_start(struct kap_starts *starts, struct kap_str id)
{
    const int64_t until_ns = kap_clock_mono(&kap_clock_system) + REQUEST_WAIT_NS;
    int64_t left_ns = REQUEST_WAIT_NS;
    kap_lock(&starts->lock);
    while (has_background_start(starts, id) && left_ns > 0) {
        (void)kap_cond_wait_for(&starts->progress, &starts->lock, left_ns);
        left_ns = until_ns - kap_clock_mono(&kap_clock_system);
    }
    kap_unlock(&starts->lock);
    return left_ns > 0;
}

enum kap_status kap_tasks_await_start(struct kap_tasks *t, struct kap_str id, struct kap_error *err)
{
    assert(kap_lock_is_held(&t->change_lock));
    const bool is_pending = kap_tasks_get_running(t, id).state == KAP_LIFECYCLE_BACKFILLING ||
                            kap_tasks_has_background_start(t, id);
    if (!t->opt.engine || (!is_pending && kap_engine_await_task(t->opt.engine, id, 0)))
        return KAP_OK;
    /* Changes that other threads make while the lock is released must not be attributed to this request. */
    const struct kap_task_request *request = KAP_STEAL(t->request);
    kap_unlock(&t->change_lock);
    kap_backfills_await(t->backfills, id);
    /* After the start, the task also gets a moment to catch up with its buffered input, which may make it fail. */
    const bool has_finished = await_background_start(t->starts, id) &&
                              kap_engine_await_task(t->opt.engine, id, CALLER_WAIT_NS);
    kap_lock(&t->change_lock);
    t->request = request;
    /* Another request may have started the task again meanwhile, which is no failure. */
    const bool is_starting = kap_tasks_get_running(t, id).state == KAP_LIFECYCLE_STARTING_IN_BACKGROUND;
    KAP_AUTO_FREE char *error = has_finished && !is_starting ? kap_tasks_get_error(t, id) : NULL;
    return error ? kap_fail(err, KAP_EINTERNAL, "%s", error) : KAP_OK;
}

/* --- Creating and freeing the list of starts --- */

struct kap_starts *kap_starts_new(void)
{
    struct kap_starts *starts = KAP_NEW(struct kap_starts);
    kap_mutex_init(&starts->lock, "tasks/start");
    kap_cond_init(&starts->progress);
    return starts;
}

bool kap_starts_free(struct kap_starts *starts)
{
    const int64_t until_ns = kap_clock_mono(&kap_clock_system) + SHUTDOWN_WAIT_NS;
    kap_lock(&starts->lock);
    for (int64_t left_ns = SHUTDOWN_WAIT_NS; starts->njobs > 0 && left_ns > 0;) {
        (void)kap_cond_wait_for(&starts->progress, &starts->lock, left_ns);
        left_ns = until_ns - kap_clock_mono(&kap_clock_system);
    }
    starts->is_abandoned = starts->njobs > 0;
    kap_unlock(&starts->lock);
    if (starts->is_abandoned)
        return false;
    kap_mutex_destroy(&starts->lock);
    pthread_cond_destroy(&starts->progress);
    kap_free(starts);
    return true;
}
