/* The state of stream tasks from the past. A task that begins without the state of another member continues from its latest
 * checkpoint, or begins without state. Its windows then lack the points of the time in between. They are read from
 * the input log and InfluxDB first, while the input is held:
 *
 *  1. kap_backfill_begin() holds the input. The task seeks, as if another member had its state.
 *  2. A thread reads what the nodes need (inputs/backfill/backfill.h): the shortest past first, for all tasks together that read the same.
 *  3. The task begins with the new state, and with the held points that were not read.
 *
 * After a change of the script, the nodes that lost their state are filled in the same way, and the others keep theirs.
 *
 * A task waits for LIMIT_NS at most, then it begins as without this. Two threads: one begins the tasks when it is their time,
 * the other one reads; it is there only meanwhile. */
#include "tasks/internal.h"

#include "base/duration.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/thread.h"
#include "stream/engine/input_buffer.h"
#include "stream/engine/ordered_input.h"
#include "stream/engine/recovery.h"
#include "inputs/backfill/backfill.h"
#include "inputs/backfill/sources.h"
#include "inputs/log/log.h"
#include "stream/runtime/kept_nodes.h"
#include "stream/runtime/lookback.h"
#include "tasks/checkpoint.h"

#include <stdatomic.h>

#define LIMIT_NS (30 * KAP_S)
#define AGAIN_NS KAP_S   /* between two attempts at an InfluxDB that does not answer, while it may be starting, too */
#define AWAITED_NS KAP_S /* by who has changed the task; half of it for each other one that waits */
#define RECENT_NS (200 * KAP_MS)      /* a checkpoint of this age is that of a reload */
#define MARGIN_NS KAP_MINUTE          /* by which the data may be behind the clock */
#define SHORT_NS (10 * KAP_MINUTE)    /* these are read together, whatever their order */
enum { AT_A_TIME = 256, LONGER = 4 }; /* LONGER: tasks with a past up to so many times as long are read together */
enum { RELOADS_MAX = 64 };            /* that wait at a time: each reads the keys of its held points */

struct kap_backfill {
    struct kap_backfill *next;
    struct kap_backfills *all;
    _Atomic unsigned refs; /* of the list, and of the start that uses the state */
    struct kap_definition *def;
    struct kap_task_begin from;    /* how it begins without a past */
    struct kap_input_buffer *hold; /* NULL: `from` has held input */
    char *sources;                 /* what it reads */
    bool reads_influxdb, reads_log;
    int64_t held_ns;             /* in the input log: the points that arrive later are held */
    int64_t recovered_ns;        /* the position of the checkpoint of kap_backfill_recover(); 0: there is none */
    struct kap_recovery *missed; /* of past.missed; NULL: there are none */
    int64_t reach_ns;
    int64_t due_ns, next_ns; /* monotonic: it begins in any case; it is read, or begins, not before */
    enum { WAITS, RECOVERS, IS_READ, IS_READY, HAS_BEGUN } step;
    struct kap_buf checkpoint;
    bool *kept; /* see kap_past_task.kept */
    struct kap_past_task past;
    bool is_filled; /* `past` has its result */
};

struct kap_backfills {
    struct kap_tasks *tasks;
    int64_t limit_ns, patient_until_ns;
    int64_t began_ns; /* by the wall clock */
    pthread_t thread, reader;
    kap_mutex lock; /* of all that follows */
    pthread_cond_t changed;
    struct kap_backfill *first, **last;
    bool ending;
    /* the present read */
    struct kap_backfill *group[AT_A_TIME];
    size_t n;
    bool has_ended;
    _Atomic bool cancel;
    enum kap_status status;
    struct kap_error err;
    /* since all tasks had begun */
    size_t filled, unfilled;
    int64_t since_ns;
    char *why; /* the first one was not filled */
};

static int64_t now_ns(void)
{
    return kap_clock_mono(&kap_clock_system);
}

void kap_backfill_drop(struct kap_backfill *f)
{
    if (!f || atomic_fetch_sub(&f->refs, 1) > 1)
        return;
    if (f->from.release)
        f->from.release(f->from.release_ctx);
    kap_input_buffer_free(f->hold);
    kap_point_set_unref(f->past.read);
    kap_recovery_unref(f->missed);
    kap_batch_clear(NULL, &f->past.missed);
    kap_free(f->kept);
    kap_buf_done(&f->checkpoint);
    kap_buf_done(&f->past.filled);
    kap_graph_unref(f->past.graph);
    kap_definition_unref(f->def);
    kap_free(f->sources);
    kap_free(f);
}

/* --- tasks that wait --- */

static char *name_sources(struct kap_graph *g)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    struct kap_past_sources s = { .cluster = KAP_STR("") };
    kap_past_sources_add(&s, g, g->dbrps, g->ndbrps);
    for (size_t i = 0; i < s.n; i++)
        kap_buf_addf(&b, "%.*s\n%.*s\n%.*s\n", KAP_STR_ARG(s.v[i].db), KAP_STR_ARG(s.v[i].rp),
                     KAP_STR_ARG(s.v[i].measurement));
    kap_past_sources_done(&s);
    return b.n ? kap_strndup(b.p, b.n) : NULL;
}

/* This process has just written the checkpoint, so it lacks nothing. */
static bool is_reloaded(const struct kap_tasks *t, struct kap_str id)
{
    const int64_t at_ns = t->opt.checkpoints ? kap_checkpoint_time(t->opt.checkpoints, id) : 0;
    return at_ns > t->fills->began_ns && kap_clock_wall(t->opt.clock) - at_ns <= RECENT_NS;
}

/* What the nodes need that find no state in the checkpoint. */
static int64_t reach_after_reload(const struct kap_tasks *t, const struct kap_definition *def, struct kap_graph *graph)
{
    KAP_AUTO_BUF struct kap_buf state = { 0 };
    struct kap_error ignored; /* the start reports it */
    bool changed = false;
    if (t->opt.checkpoints &&
        kap_checkpoint_read(t->opt.checkpoints, def->id, kap_definition_fingerprint(def, graph), &state, &changed,
                            &ignored) == KAP_OK &&
        !changed)
        return 0;
    KAP_AUTO_FREE bool *kept = kap_snapshot_kept_nodes(graph, kap_buf_str(&state));
    return kap_graph_lookback_lost(graph, 1, kept).ns;
}

static bool has_room_for_reload(struct kap_backfills *all)
{
    size_t n = 0;
    kap_lock(&all->lock);
    for (const struct kap_backfill *f = all->first; f; f = f->next)
        n += f->past.hold && f->step != HAS_BEGUN;
    kap_unlock(&all->lock);
    return n < RELOADS_MAX;
}

static bool needs_past(const struct kap_tasks *t, const struct kap_definition *def, struct kap_graph *graph,
                       const struct kap_task_begin *from, int64_t *reach_ns)
{
    const struct kap_graph_lookback reach = kap_graph_lookback(graph, 1);
    const bool is_held = kap_input_buffer_is_of_reload(from->held.hold);
    if (reach.unlimited)
        kap_log(KAP_LOG_INFO, "task_store", "task is not filled: a node needs all points that ever came",
                kap_kv_n("task", def->id), kap_kv_s("node", reach.unlimited->name));
    if (reach.ns == 0 || reach.unlimited)
        return false;
    *reach_ns = is_held || is_reloaded(t, def->id) ? reach_after_reload(t, def, graph) : reach.ns;
    if (*reach_ns == 0 || !is_held || has_room_for_reload(t->fills))
        return *reach_ns > 0;
    kap_log(KAP_LOG_WARN, "task_store", "changed nodes are not filled: too many reloads wait for it",
            kap_kv_n("task", def->id), kap_kv_i("limit", RELOADS_MAX));
    return false;
}

bool kap_backfill_begin(struct kap_backfills *all, struct kap_definition *def, struct kap_graph *graph,
                        const struct kap_task_begin *from, struct kap_backfill **ret)
{
    int64_t reach_ns;
    if (!all || def->type != KAP_TASK_STREAM || from->has_state || from->is_last)
        return false;
    if (kap_tasks_continues_moved(all->tasks, def, from))
        return false;
    const struct kap_task_backfill *opt = &all->tasks->opt.fill;
    const bool reads_influxdb = kap_influxdb_check(opt->influxdb, KAP_STR(""), NULL) == KAP_OK;
    /* After a restart the checkpoint and the recovery have all points of the log. */
    const bool reads_log = opt->log && !from->is_restart && !from->held.recovery;
    if ((!reads_influxdb && !reads_log) || !needs_past(all->tasks, def, graph, from, &reach_ns))
        return false;
    char *sources = name_sources(graph);
    if (!sources)
        return false;
    struct kap_backfill *f = *ret = KAP_NEW(struct kap_backfill);
    *f = (struct kap_backfill){ .all = all,
                                .refs = 1,
                                .def = kap_definition_ref(def),
                                .from = *from,
                                .sources = sources,
                                .reads_influxdb = reads_influxdb,
                                .reads_log = reads_log,
                                .reach_ns = reach_ns,
                                .due_ns = now_ns() + all->limit_ns,
                                .past = { .id = def->id, .graph = kap_graph_ref(graph) } };
    if (kap_input_buffer_is_of_reload(from->held.hold))
        f->past.hold = from->held.hold;
    f->held_ns = from->held_ns ? from->held_ns : kap_engine_position(all->tasks->opt.engine);
    if (!from->held.hold) {
        f->from.held.hold = f->hold = kap_engine_buffer_input(all->tasks->opt.engine, def->dbrps, def->ndbrps);
        kap_task_select_held(f->hold, graph);
        f->held_ns = kap_input_buffer_position(f->hold);
    }
    f->past.measurements = f->from.held.hold;
    return true;
}

/* A stop or another start of the task waits for this call, so the checkpoint needs no change lock. */
static void keep_recovered(void *fill, const struct kap_buf *state, int64_t position_ns)
{
    struct kap_backfill *f = fill;
    struct kap_backfills *all = f->all;
    const bool is_kept = state &&
                         kap_tasks_keep(all->tasks, f->def->id, kap_definition_fingerprint(f->def, f->past.graph),
                                        kap_buf_str(state), position_ns);
    kap_lock(&all->lock);
    if (is_kept) {
        f->past.recovered = KAP_STEAL(f->from.held.recovery); /* `from` keeps it until its release */
        f->recovered_ns = position_ns;
    }
    f->step = WAITS;
    f->due_ns = now_ns() + all->limit_ns;
    pthread_cond_broadcast(&all->changed);
    kap_unlock(&all->lock);
    kap_backfill_drop(f);
}

/* Alert nodes do not see the points that fill a task. So the points of the input log come first, and the filling continues from a
 * new checkpoint. If that fails, the task gets them when it begins. So it does if a window has lost its state in a change, as the
 * new checkpoint would hide that. */
void kap_backfill_recover(struct kap_backfill *f, const struct kap_task_options *opt)
{
    const struct kap_tasks *t = f->all->tasks;
    struct kap_error ignored;
    if (!t->opt.checkpoints || (opt->snapshot_changed && reach_after_reload(t, f->def, f->past.graph) > 0))
        return;
    f->step = RECOVERS;
    atomic_fetch_add(&f->refs, 1);
    if (kap_engine_recover(t->opt.engine, opt, &(struct kap_recovery_sink){ keep_recovered, f }, &ignored) != KAP_OK)
        keep_recovered(f, NULL, 0);
}

void kap_backfill_queue(struct kap_backfills *all, struct kap_backfill *f)
{
    struct kap_tasks *t = all->tasks;
    kap_tasks_set_running(t, f->def->id, f->def->run_ns, 0);
    kap_tasks_set_replica_status(t, f->def->id, true, false);
    kap_lock(&all->lock);
    if (!all->first)
        all->since_ns = now_ns();
    *all->last = f;
    all->last = &f->next;
    pthread_cond_broadcast(&all->changed);
    kap_unlock(&all->lock);
}

/* Under the lock. */
static const struct kap_backfill *find(const struct kap_backfills *all, struct kap_str id)
{
    const struct kap_backfill *f = all->first;
    while (f && (f->step == HAS_BEGUN || !kap_str_eq(f->def->id, id)))
        f = f->next;
    return f;
}

bool kap_backfills_has(struct kap_backfills *all, struct kap_str id)
{
    if (!all)
        return false;
    kap_lock(&all->lock);
    const bool has = find(all, id) != NULL;
    kap_unlock(&all->lock);
    return has;
}

bool kap_tasks_backfill(const struct kap_tasks *t)
{
    return t->fills != NULL;
}

void kap_backfills_await(struct kap_backfills *all, struct kap_str id)
{
    if (!all)
        return;
    kap_lock(&all->lock);
    unsigned others = 0;
    for (const struct kap_backfill *f = all->first; f && others < 30; f = f->next)
        others += f->step != HAS_BEGUN;
    const int64_t until_ns = now_ns() + (AWAITED_NS >> others);
    for (int64_t left_ns; find(all, id) && (left_ns = until_ns - now_ns()) > 0;)
        (void)kap_cond_wait_for(&all->changed, &all->lock, left_ns);
    kap_unlock(&all->lock);
}

/* --- reading --- */

static int64_t time_before(const struct kap_past_backfill *by, int64_t reach_ns)
{
    return by->now_ns - KAP_MIN(reach_ns, by->now_ns - MARGIN_NS) - MARGIN_NS;
}

/* As far back as the nodes need; for those that a checkpoint has, no more is read than it lacks. */
static enum kap_status prepare(const struct kap_past_backfill *by, struct kap_backfill *f, struct kap_error *err)
{
    struct kap_tasks *t = f->all->tasks;
    int64_t reach_ns;
    KAP_TRY(kap_past_lookback(by, f->past.graph, NULL, &reach_ns, err));
    f->past.from_ns = time_before(by, reach_ns);
    f->past.state_ns = t->opt.checkpoints ? kap_checkpoint_time(t->opt.checkpoints, f->def->id) : 0;
    if (f->recovered_ns)
        f->past.state_ns = f->recovered_ns;
    kap_buf_reset(&f->checkpoint);
    kap_tasks_recall(t, f->def->id, kap_definition_fingerprint(f->def, f->past.graph), &f->checkpoint,
                     &f->past.state_changed);
    f->past.state = kap_buf_str(&f->checkpoint);
    f->past.is_restart = f->from.is_restart && !f->from.held.recovery;
    f->past.kept = NULL;
    if (!f->past.state_changed || f->past.state.n == 0)
        return KAP_OK;
    kap_free(f->kept);
    f->kept = kap_snapshot_kept_nodes(f->past.graph, f->past.state);
    KAP_TRY(kap_past_lookback(by, f->past.graph, f->kept, &reach_ns, err));
    f->past.kept = reach_ns ? f->kept : NULL;
    f->past.lost_from_ns = time_before(by, reach_ns) - (reach_ns ? kap_past_lag(by, f->past.graph) : 0);
    return KAP_OK;
}

static enum kap_status read_group(struct kap_backfills *all, struct kap_error *err)
{
    const struct kap_task_backfill *opt = &all->tasks->opt.fill;
    const struct kap_backfill *first = all->group[0];
    struct kap_past_backfill by = { .log = first->reads_log ? kap_input_log_folder(opt->log) : NULL,
                                    .influxdb = first->reads_influxdb ? opt->influxdb : NULL,
                                    .services = opt->services,
                                    .budget_bytes = opt->budget_bytes,
                                    .now_ns = kap_clock_wall(all->tasks->opt.clock),
                                    .cancel = &all->cancel };
    struct kap_past_task *tasks[AT_A_TIME];
    if (by.log)
        kap_input_log_flush(opt->log);
    for (size_t i = 0; i < all->n; i++) /* Held points are left to the live task, so that their alerts are sent. */
        by.log_until_ns = KAP_MAX(by.log_until_ns, all->group[i]->held_ns);
    for (size_t i = 0; i < all->n; i++) {
        KAP_TRY(prepare(&by, all->group[i], err));
        tasks[i] = &all->group[i]->past;
    }
    return kap_past_backfill(&by, tasks, all->n, err);
}

/* A task that has got the points of the input log may have raised events. It would take those that its topics do not have yet as
 * lost, and leave out the recoveries that follow them. */
static void await_events(const struct kap_backfills *all)
{
    const struct kap_tasks *t = all->tasks;
    bool has_recovered = false;
    for (size_t i = 0; i < all->n; i++)
        has_recovered |= all->group[i]->recovered_ns != 0;
    if (has_recovered && t->opt.store_outputs)
        t->opt.store_outputs(t->opt.placed_ctx);
}

static void *reader_main(void *arg)
{
    struct kap_backfills *all = arg;
    struct kap_error err = { 0 };
    const enum kap_status st = read_group(all, &err);
    await_events(all);
    kap_lock(&all->lock);
    for (size_t i = 0; i < all->n && st == KAP_OK; i++)
        all->group[i]->is_filled = all->group[i]->past.status == KAP_OK;
    all->status = st;
    all->err = err;
    all->has_ended = true;
    pthread_cond_broadcast(&all->changed);
    kap_unlock(&all->lock);
    return NULL;
}

/* --- the thread that begins tasks; under the lock, which is released while it calls --- */

/* It was not stopped, changed or started anew meanwhile. */
static bool is_wanted(const struct kap_backfill *f)
{
    const struct kap_running_task r = kap_tasks_running(f->all->tasks, f->def->id);
    return r.seeking && r.run_ns == f->def->run_ns;
}

static void note_failure(struct kap_backfills *all, const char *why)
{
    if (all->unfilled++ == 0)
        all->why = kap_strdup(why);
}

static void note_result(struct kap_backfills *all, const struct kap_backfill *f)
{
    if (!is_wanted(f))
        return;
    if (f->is_filled) {
        all->filled++;
        return;
    }
    const bool is_known = f->step != IS_READ && f->past.err.msg[0];
    note_failure(all, is_known ? f->past.err.msg : "InfluxDB has not answered in time");
}

static void release_fill(void *f)
{
    kap_backfill_drop(f);
}

/* Without the lock, as is the next one. */
static bool begin_from(struct kap_backfill *f, struct kap_task_begin from)
{
    from.release = release_fill;
    from.release_ctx = f;
    atomic_fetch_add(&f->refs, 1);
    return kap_tasks_begin(f->all->tasks, f->def->id, f->def->run_ns, &from);
}

static bool begin_filled(struct kap_backfill *f)
{
    struct kap_task_begin from = f->from;
    from.has_state = from.is_last = true;
    from.run_ns = f->def->run_ns;
    from.state = kap_buf_str(&f->past.filled);
    from.held.read = f->past.read;
    from.filled_from_ns = f->past.from_ns;
    if (f->past.missed.n)
        from.held.recovery = f->missed = kap_recovery_of_missed(f->all->tasks->opt.engine, f->past.missed.points,
                                                                f->past.missed.n);
    return begin_from(f, from);
}

/* A task that was changed meanwhile is filled again, and keeps its held input. */
static void begin(struct kap_backfills *all, struct kap_backfill *f)
{
    const bool is_filled = f->is_filled;
    struct kap_task_begin unfilled = f->from;
    note_result(all, f);
    kap_unlock(&all->lock);
    if (!is_filled || !begin_filled(f)) {
        unfilled.is_last = is_wanted(f);
        (void)begin_from(f, unfilled);
    }
    kap_lock(&all->lock);
    if (f->step == IS_READ)
        atomic_store(&all->cancel, true);
    f->step = HAS_BEGUN;
    pthread_cond_broadcast(&all->changed);
}

/* One whose time has come; NULL: there is none, and *ret_wait_ns is left until there is. */
static struct kap_backfill *next_to_begin(const struct kap_backfills *all, int64_t *ret_wait_ns)
{
    const int64_t now = now_ns();
    int64_t next_ns = INT64_MAX;
    for (struct kap_backfill *f = all->first; f; f = f->next) {
        if (f->step == HAS_BEGUN || f->step == RECOVERS)
            continue;
        if (f->due_ns <= now || (f->step == IS_READY && f->next_ns <= now))
            return f;
        next_ns = KAP_MIN(next_ns, f->next_ns > now ? KAP_MIN(f->next_ns, f->due_ns) : f->due_ns);
    }
    *ret_wait_ns = next_ns == INT64_MAX ? INT64_MAX : next_ns - now;
    return NULL;
}

static void drop_begun(struct kap_backfills *all)
{
    for (struct kap_backfill **at = &all->first; *at;) {
        struct kap_backfill *f = *at;
        if (f->step == HAS_BEGUN) {
            *at = f->next;
            kap_backfill_drop(f);
        } else {
            at = &f->next;
        }
    }
    all->last = &all->first;
    while (*all->last)
        all->last = &(*all->last)->next;
}

static bool reads_the_same(const struct kap_backfill *a, const struct kap_backfill *b)
{
    return a->reads_log == b->reads_log && a->reads_influxdb == b->reads_influxdb &&
           strcmp(a->sources, b->sources) == 0;
}

/* The one that needs the shortest past, and those that read the same and need not much more. */
static void choose_group(struct kap_backfills *all)
{
    const int64_t now = now_ns();
    const struct kap_backfill *shortest = NULL;
    for (struct kap_backfill *f = all->first; f; f = f->next) {
        if (f->step != WAITS || f->next_ns > now)
            continue;
        if (!is_wanted(f))
            f->step = IS_READY;
        else if (!shortest || f->reach_ns < shortest->reach_ns)
            shortest = f;
    }
    const int64_t most_ns = shortest ? KAP_MAX(shortest->reach_ns, SHORT_NS / LONGER) : 0;
    for (struct kap_backfill *f = all->first; f && shortest && all->n < AT_A_TIME; f = f->next) {
        if (f->step != WAITS || f->next_ns > now || f->reach_ns / LONGER > most_ns || !reads_the_same(f, shortest))
            continue;
        f->step = IS_READ;
        all->group[all->n++] = f;
    }
}

/* While this server starts, InfluxDB may be starting too. A task that has just been enabled does not wait for that. */
static bool is_read_again(const struct kap_backfills *all, const struct kap_backfill *f)
{
    const bool may_start = now_ns() < all->patient_until_ns && f->def->run_ns < all->began_ns;
    return all->status != KAP_OK && (atomic_load(&all->cancel) || (all->status == KAP_ETIMEOUT && may_start));
}

static void end_read(struct kap_backfills *all)
{
    for (size_t i = 0; i < all->n; i++) {
        struct kap_backfill *f = all->group[i];
        if (f->step != IS_READ)
            continue;
        const bool again = is_read_again(all, f);
        if (all->status != KAP_OK)
            f->past.err = all->err;
        const bool tries_log = !again && all->status != KAP_OK && f->reads_influxdb && f->reads_log;
        if (tries_log)
            note_failure(all, f->past.err.msg);
        f->reads_influxdb = f->reads_influxdb && !tries_log;
        f->step = again || tries_log ? WAITS : IS_READY;
        f->next_ns = again ? now_ns() + AGAIN_NS : 0;
    }
    all->n = 0;
}

static void start_read(struct kap_backfills *all)
{
    choose_group(all);
    if (all->n == 0)
        return;
    all->has_ended = false;
    atomic_store(&all->cancel, false);
    if (kap_thread_start(&all->reader, "past", reader_main, all) == 0)
        return;
    all->status = kap_fail(&all->err, KAP_ELIMIT, "cannot start a thread");
    end_read(all);
}

/* One line for all tasks that began together. */
static void report(struct kap_backfills *all)
{
    const int64_t took_ns = now_ns() - all->since_ns;
    if (all->unfilled)
        kap_log(KAP_LOG_WARN, "task_store", "tasks begin without the past that InfluxDB has: it could not be read",
                kap_kv_i("tasks", (int64_t)all->unfilled), kap_kv_s("err", all->why), kap_kv_d("after", took_ns));
    if (all->filled)
        kap_log(KAP_LOG_INFO, "task_store", "tasks were filled with the past", kap_kv_i("tasks", (int64_t)all->filled),
                kap_kv_d("after", took_ns));
    all->filled = all->unfilled = 0;
    kap_free(KAP_STEAL(all->why));
}

static void *fills_main(void *arg)
{
    struct kap_backfills *all = arg;
    kap_lock(&all->lock);
    while (!all->ending || all->n) {
        int64_t wait_ns = INT64_MAX;
        struct kap_backfill *f = all->ending ? NULL : next_to_begin(all, &wait_ns);
        if (f) {
            begin(all, f);
            continue;
        }
        if (all->n && all->has_ended) {
            kap_thread_join(all->reader);
            end_read(all);
            continue;
        }
        if (!all->n) {
            const bool any = all->first != NULL;
            drop_begun(all);
            if (any && !all->first)
                report(all);
            start_read(all);
            if (next_to_begin(all, &wait_ns))
                continue;
        }
        if (wait_ns == INT64_MAX || all->ending)
            kap_cond_wait(&all->changed, &all->lock);
        else
            (void)kap_cond_wait_for(&all->changed, &all->lock, wait_ns);
    }
    kap_unlock(&all->lock);
    return NULL;
}

/* --- life --- */

struct kap_backfills *kap_backfills_new(struct kap_tasks *t)
{
    if (!t->opt.fill.influxdb || !t->opt.engine)
        return NULL;
    struct kap_backfills *all = KAP_NEW(struct kap_backfills);
    all->tasks = t;
    all->limit_ns = t->opt.fill.limit_ns ? t->opt.fill.limit_ns : LIMIT_NS;
    all->patient_until_ns = now_ns() + all->limit_ns;
    all->began_ns = kap_clock_wall(t->opt.clock);
    all->last = &all->first;
    kap_mutex_init(&all->lock, "tasks/fill");
    pthread_cond_init(&all->changed, NULL);
    if (kap_thread_start(&all->thread, "filling", fills_main, all) == 0)
        return all;
    kap_log(KAP_LOG_WARN, "task_store", "tasks are not filled: cannot start a thread");
    kap_mutex_destroy(&all->lock);
    pthread_cond_destroy(&all->changed);
    kap_free(all);
    return NULL;
}

void kap_backfills_free(struct kap_backfills *all)
{
    if (!all)
        return;
    kap_lock(&all->lock);
    all->ending = true;
    atomic_store(&all->cancel, true);
    pthread_cond_broadcast(&all->changed);
    kap_unlock(&all->lock);
    kap_thread_join(all->thread);
    (void)kap_engine_await_tasks(all->tasks->opt.engine, INT64_MAX);
    while (all->first) {
        struct kap_backfill *f = all->first;
        all->first = f->next;
        kap_backfill_drop(f);
    }
    kap_free(all->why);
    kap_mutex_destroy(&all->lock);
    pthread_cond_destroy(&all->changed);
    kap_free(all);
}
