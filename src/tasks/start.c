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

#define PATIENCE_NS (600 * KAP_MS) /* of a caller; half of it for each start that is set aside already */
#define LEAST_PATIENCE_NS (5 * KAP_MS)
#define ENDING_NS (300 * KAP_MS) /* for starts that are under way when the server stops */
#define AWAITED_NS (10 * KAP_S)  /* by who changed the task, without the change lock */
#define UNSAVED_NS KAP_MINUTE    /* of queries that a batch task repeats when it has moved without a checkpoint */

#define STILL_STARTING \
    "it is still starting: its script is large, or a file or server that it reads from does not respond; its input " \
    "is held until then"

struct start {
    struct start *next, *next_aside;
    struct kap_tasks *tasks;
    struct kap_definition *def; /* a reference */
    struct kap_task_begin from;
    uint64_t generation;           /* of the task; it changes when the task is stopped or started anew */
    struct kap_input_buffer *hold; /* what came since the start was set aside; NULL: `from` has it */
    struct kap_backfill *fill;     /* its past is read first; NULL: it is not */
    bool is_filled_first;
    int64_t began_ns;
    enum kap_status status;
    struct kap_error err;
    bool opened, aside, done; /* under the lock of the starts; opened: the rest is quick */
    bool locks;               /* the starter itself has the change lock */
};

struct starter {
    struct starter *next;
    struct kap_starts *starts;
    pthread_t thread;
    bool busy;
};

struct kap_starts {
    kap_mutex lock;
    pthread_cond_t wanted, moved;
    struct start *queue, **queue_end;
    size_t nqueued, nidle;
    struct start *aside;
    size_t naside;
    struct starter *starters;
    bool ending, abandoned;
};

void kap_task_select_held(struct kap_input_buffer *h, struct kap_graph *graph)
{
    struct kap_past_sources sources = { .cluster = KAP_STR("") };
    kap_past_sources_add(&sources, graph, graph->dbrps, graph->ndbrps);
    KAP_AUTO_FREE struct kap_buffered_input_measurement *v = KAP_ARRAY(struct kap_buffered_input_measurement,
                                                                       sources.n + 1);
    for (size_t i = 0; i < sources.n; i++)
        v[i] = (struct kap_buffered_input_measurement){ sources.v[i].db, sources.v[i].rp, sources.v[i].measurement };
    kap_input_buffer_select(h, v, sources.n);
    kap_past_sources_done(&sources);
}

/* --- on the starter --- */

static void take_change_lock(struct start *s)
{
    struct kap_starts *all = s->tasks->starts;
    kap_lock(&all->lock);
    s->opened = true;
    const bool aside = s->aside, abandoned = all->abandoned;
    kap_unlock(&all->lock);
    if (abandoned) /* the process ends, and has freed what this thread would use */
        for (;;)
            pause();
    if (!aside || s->locks)
        return;
    kap_lock(&s->tasks->change);
    s->locks = true;
}

static bool is_wanted(const struct start *s)
{
    return !s->locks || (s->tasks->started && kap_tasks_running(s->tasks, s->def->id).generation == s->generation);
}

static bool on_opened(void *ctx, struct kap_buffered_input *held)
{
    struct start *s = ctx;
    take_change_lock(s);
    if (s->hold)
        held->hold = s->hold;
    if (!is_wanted(s))
        return false;
    kap_tasks_starting(s->tasks, s->def->id);
    return true;
}

static enum kap_status start_in_engine(struct start *s, struct kap_graph *graph)
{
    struct kap_tasks *t = s->tasks;
    const struct kap_definition *def = s->def;
    const uint64_t fingerprint = kap_definition_fingerprint(def, graph);
    KAP_AUTO_BUF struct kap_buf state = { 0 };
    bool changed = false;
    if (!s->from.has_state)
        kap_tasks_recall(t, def->id, fingerprint, &state, &changed);
    kap_tasks_place_replay(t, def, &s->from);
    if (s->from.held.is_outdated)
        kap_log(KAP_LOG_WARN, "task_store",
                "task continues without a checkpoint, or with an old one: it may have lost its state",
                kap_kv_n("task", def->id));
    if (s->from.has_moved && def->type == KAP_TASK_BATCH)
        s->from.queried_ns = KAP_MAX(kap_tasks_position(t, def, &s->from),
                                     state.n ? 0 : kap_clock_wall(t->opt.clock) - UNSAVED_NS);
    char run[24];
    snprintf(run, sizeof run, "%lld", (long long)def->run_ns);
    const struct kap_task_options opt = { .id = def->id,
                                          .graph = graph,
                                          .dbrps = def->dbrps,
                                          .ndbrps = def->ndbrps,
                                          .run = kap_str(run),
                                          .snapshot = s->from.has_state ? s->from.state : kap_buf_str(&state),
                                          .snapshot_changed = changed,
                                          .held = s->from.held,
                                          .replica_ns = s->from.replica_ns,
                                          .is_behind = s->from.queried_ns != 0,
                                          .filled_from_ns = s->from.filled_from_ns,
                                          .opened = on_opened,
                                          .opened_ctx = s };
    if (s->fill) {
        kap_backfill_recover(s->fill, &opt);
        return KAP_OK;
    }
    KAP_TRY(kap_engine_start(t->opt.engine, &opt, &s->err));
    kap_tasks_set_running(t, def->id, def->run_ns, fingerprint);
    kap_tasks_note_graph(t, def->id, graph);
    if (!kap_tasks_is_placed(t, def->id) && t->opt.gives && t->opt.gives(t->opt.placed_ctx, def->id))
        kap_tasks_set_replica_status(t, def->id, false, true);
    s->generation = kap_tasks_running(t, def->id).generation;
    /* The input log does not lead from its checkpoint to this state, or a standby has the checkpoint of the previous run.
     * A task that may move needs a first checkpoint too, as only that lets its `stats` nodes continue their intervals. */
    const bool may_move = t->opt.keeps_copies && t->opt.keeps_copies(t->opt.placed_ctx);
    if (opt.replica_ns || opt.held.recovery || opt.filled_from_ns || changed || def->reloading || may_move)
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

static enum kap_status run(struct start *s)
{
    KAP_WORK_ON(work, KAP_WORK_TASK, { s->def->id });
    struct kap_graph *graph;
    KAP_TRY(kap_definition_graph(s->tasks, s->def, false, &graph, NULL, NULL, &s->err));
    if (s->from.held.hold)
        kap_task_select_held(s->from.held.hold, graph);
    (void)kap_engine_await_task(s->tasks->opt.engine, s->def->id, INT64_MAX); /* see kap_backfill_recover() */
    const bool waits = kap_backfill_begin(s->tasks->fills, s->def, graph, &s->from, &s->fill);
    const enum kap_status st = waits && !s->from.held.recovery ? KAP_OK : start_in_engine(s, graph);
    kap_graph_unref(graph);
    return st;
}

/* What the task was to begin with belongs to the filling now. */
static void fill_first(struct start *s)
{
    if (!s->fill)
        return;
    s->is_filled_first = true;
    s->from = (struct kap_task_begin){ 0 };
    if (is_wanted(s))
        kap_backfill_queue(s->tasks->fills, s->fill);
    else
        kap_backfill_drop(s->fill);
}

static bool is_shown_as_starting(struct kap_tasks *t, struct kap_str id)
{
    KAP_AUTO_FREE char *error = kap_tasks_error(t, id);
    return error && strcmp(error, STILL_STARTING) == 0;
}

/* The caller did not wait for the result. */
static void report_late(const struct start *s)
{
    const struct kap_str id = s->def->id;
    const int64_t took_ns = kap_clock_mono(&kap_clock_system) - s->began_ns;
    if (s->is_filled_first || !is_wanted(s))
        return;
    if (s->status == KAP_OK) {
        kap_log(KAP_LOG_INFO, "task_store", "started task that was set aside", kap_kv_n("task", id),
                kap_kv_i("seconds", took_ns / KAP_S));
        kap_tasks_began(s->tasks, id);
    } else {
        kap_log(KAP_LOG_ERROR, "task_store", "failed to start task", kap_kv_n("task", id), kap_kv_s("err", s->err.msg));
        kap_tasks_failed(s->tasks, id, s->err.msg, false);
    }
}

static void start_free(struct start *s)
{
    kap_input_buffer_free(s->hold);
    if (s->from.release)
        s->from.release(s->from.release_ctx);
    kap_definition_unref(s->def);
    kap_free(s);
}

static void remove_aside(struct kap_starts *all, struct start *s)
{
    struct start **at = &all->aside;
    while (*at != s)
        at = &(*at)->next_aside;
    *at = s->next_aside;
    all->naside--;
}

static void run_one(struct kap_starts *all, struct start *s)
{
    s->status = run(s);
    take_change_lock(s);
    fill_first(s);
    const bool is_own = s->locks; /* else it is the caller's, who may free it as soon as it is done */
    if (is_own)
        report_late(s);
    kap_lock(&all->lock);
    s->done = true;
    if (is_own)
        remove_aside(all, s);
    pthread_cond_broadcast(&all->moved);
    kap_unlock(&all->lock);
    if (!is_own)
        return;
    /* The task was disabled meanwhile, or is being filled now. */
    if (!kap_tasks_is_aside(s->tasks, s->def->id) && is_shown_as_starting(s->tasks, s->def->id))
        kap_tasks_set_error(s->tasks, s->def->id, NULL);
    kap_unlock(&s->tasks->change);
    start_free(s);
}

static void *starter_main(void *arg)
{
    struct starter *me = arg;
    struct kap_starts *all = me->starts;
    kap_lock(&all->lock);
    for (;;) {
        while (!all->queue && !all->ending)
            kap_cond_wait(&all->wanted, &all->lock);
        struct start *s = all->queue;
        if (!s)
            break;
        all->queue = s->next;
        if (!all->queue)
            all->queue_end = &all->queue;
        all->nqueued--;
        all->nidle--;
        me->busy = true;
        kap_unlock(&all->lock);
        run_one(all, s);
        kap_lock(&all->lock);
        me->busy = false;
        all->nidle++;
        pthread_cond_broadcast(&all->moved);
    }
    kap_unlock(&all->lock);
    return NULL;
}

/* --- on the thread of the caller --- */

/* Under the lock. */
static bool add_starter(struct kap_starts *all)
{
    struct starter *one = KAP_NEW(struct starter);
    *one = (struct starter){ .next = all->starters, .starts = all };
    if (kap_thread_start(&one->thread, "starter", starter_main, one) != 0) {
        kap_free(one);
        return false;
    }
    all->starters = one;
    all->nidle++;
    return true;
}

/* False: it takes too long. Under the lock. */
static bool wait_for(struct kap_starts *all, struct start *s)
{
    const int64_t patience_ns = KAP_MAX(PATIENCE_NS >> KAP_MIN(all->naside, (size_t)16), LEAST_PATIENCE_NS);
    const int64_t until_ns = kap_clock_mono(&kap_clock_system) + patience_ns;
    while (!s->done) {
        const int64_t left_ns = until_ns - kap_clock_mono(&kap_clock_system);
        if (s->opened)
            kap_cond_wait(&all->moved, &all->lock);
        else if (left_ns > 0)
            (void)kap_cond_wait_for(&all->moved, &all->lock, left_ns);
        else
            return false;
    }
    return true;
}

/* The starter cannot continue before the caller releases the change lock. */
static void set_aside(struct start *s)
{
    struct kap_tasks *t = s->tasks;
    const struct kap_definition *def = s->def;
    if (def->type == KAP_TASK_STREAM && !s->from.held.hold)
        s->hold = kap_engine_buffer_input(t->opt.engine, def->dbrps, def->ndbrps);
    s->generation = kap_tasks_running(t, def->id).generation;
    kap_tasks_set_error(t, def->id, STILL_STARTING);
    kap_log(KAP_LOG_WARN, "task_store", "task takes long to start and is set aside", kap_kv_n("task", def->id));
}

enum kap_status kap_tasks_start_one(struct kap_tasks *t, struct kap_definition *def, const struct kap_task_begin *from,
                                    bool *ret_aside, struct kap_error *err)
{
    struct kap_starts *all = t->starts;
    struct start *s = KAP_NEW(struct start);
    *s = (struct start){
        .tasks = t, .def = kap_definition_ref(def), .from = *from, .began_ns = kap_clock_mono(&kap_clock_system)
    };
    *ret_aside = false;
    kap_lock(&all->lock);
    if (all->nidle <= all->nqueued && !add_starter(all)) {
        kap_unlock(&all->lock);
        start_free(s);
        return kap_fail(err, KAP_EIO, "cannot start a thread for it");
    }
    *all->queue_end = s;
    all->queue_end = &s->next;
    all->nqueued++;
    pthread_cond_signal(&all->wanted);
    if (!wait_for(all, s)) {
        s->aside = *ret_aside = true;
        s->next_aside = all->aside;
        all->aside = s;
        all->naside++;
    }
    kap_unlock(&all->lock);
    if (*ret_aside) {
        set_aside(s);
        return KAP_OK;
    }
    const enum kap_status st = s->status;
    if (st != KAP_OK)
        *err = s->err;
    *ret_aside = s->is_filled_first;
    start_free(s);
    return st;
}

/* Under the lock. */
static bool is_aside(const struct kap_starts *all, struct kap_str id)
{
    const struct start *s = all->aside;
    while (s && !kap_str_eq(s->def->id, id))
        s = s->next_aside;
    return s != NULL;
}

bool kap_tasks_is_aside(struct kap_tasks *t, struct kap_str id)
{
    kap_lock(&t->starts->lock);
    const bool aside = is_aside(t->starts, id);
    kap_unlock(&t->starts->lock);
    return aside;
}

/* False: it takes too long. */
static bool await_aside(struct kap_starts *all, struct kap_str id)
{
    const int64_t until_ns = kap_clock_mono(&kap_clock_system) + AWAITED_NS;
    int64_t left_ns = AWAITED_NS;
    kap_lock(&all->lock);
    while (is_aside(all, id) && left_ns > 0) {
        (void)kap_cond_wait_for(&all->moved, &all->lock, left_ns);
        left_ns = until_ns - kap_clock_mono(&kap_clock_system);
    }
    kap_unlock(&all->lock);
    return left_ns > 0;
}

enum kap_status kap_tasks_await_start(struct kap_tasks *t, struct kap_str id, struct kap_error *err)
{
    if (!t->opt.engine ||
        (!kap_backfills_has(t->fills, id) && !kap_tasks_is_aside(t, id) && kap_engine_await_task(t->opt.engine, id, 0)))
        return KAP_OK;
    const struct kap_task_request *request = KAP_STEAL(t->request); /* what others do now is not part of it */
    kap_unlock(&t->change);
    kap_backfills_await(t->fills, id);
    const bool in_time = await_aside(t->starts, id) && kap_engine_await_task(t->opt.engine, id, PATIENCE_NS);
    kap_lock(&t->change);
    t->request = request;
    /* Another request may have started it again meanwhile. */
    KAP_AUTO_FREE char *error = in_time && !is_shown_as_starting(t, id) ? kap_tasks_error(t, id) : NULL;
    return error ? kap_fail(err, KAP_EINTERNAL, "%s", error) : KAP_OK;
}

/* --- life --- */

struct kap_starts *kap_starts_new(void)
{
    struct kap_starts *all = KAP_NEW(struct kap_starts);
    all->queue_end = &all->queue;
    kap_mutex_init(&all->lock, "tasks/start");
    pthread_cond_init(&all->wanted, NULL);
    pthread_cond_init(&all->moved, NULL);
    return all;
}

static bool is_busy(const struct kap_starts *all)
{
    const struct starter *one = all->starters;
    while (one && !one->busy)
        one = one->next;
    return one != NULL;
}

bool kap_starts_free(struct kap_starts *all)
{
    const int64_t until_ns = kap_clock_mono(&kap_clock_system) + ENDING_NS;
    kap_lock(&all->lock);
    all->ending = true;
    pthread_cond_broadcast(&all->wanted);
    for (int64_t left_ns = ENDING_NS; is_busy(all) && left_ns > 0;) {
        (void)kap_cond_wait_for(&all->moved, &all->lock, left_ns);
        left_ns = until_ns - kap_clock_mono(&kap_clock_system);
    }
    all->abandoned = is_busy(all);
    kap_unlock(&all->lock);
    if (all->abandoned)
        return false;
    for (struct starter *one = all->starters, *next; one; one = next) {
        next = one->next;
        kap_thread_join(one->thread);
        kap_free(one);
    }
    kap_mutex_destroy(&all->lock);
    pthread_cond_destroy(&all->wanted);
    pthread_cond_destroy(&all->moved);
    kap_free(all);
    return true;
}
