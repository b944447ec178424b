/* Builds the states of stream tasks from past points, as described in backfill.h. One read passes each point to every
 * task that reads its database.
 *
 * Each task has a backfill run, a private copy of its nodes that continues from its checkpoint. After a change of the
 * script, a second run starts empty for the nodes that lost their state, and the two states are merged at the end. */
#include "inputs/backfill/backfill.h"

#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "inputs/backfill/log_source.h"
#include "inputs/backfill/sources.h"
#include "stream/engine/control_entries.h"
#include "stream/engine/input_buffer.h"
#include "stream/engine/recovery.h"
#include "stream/runtime/backfill_run.h"
#include "stream/runtime/kept_nodes.h"
#include "stream/runtime/lookback.h"
#include "stream/runtime/util.h"

#include <stdatomic.h>

#define LATE_NS (15 * KAP_MINUTE) /* Points up to this age may still arrive as live input. */
#define AHEAD_NS KAP_AHEAD_NS     /* The clocks of hosts may be ahead by this much. */
#define MISSED_NS KAP_MINUTE      /* After a restart, missed points up to this age are left to the live task. */
/* Limit for the missed points of all tasks. If it is reached, all of them are backfilled instead. */
#define MISSED_POINTS 250000
/* The longest interval between points that is searched for, and the default if none is found. */
#define INTERVAL_NS (60 * KAP_MINUTE)
#define LAG_NS (1440 * KAP_MINUTE) /* Data that are older than this have stopped, rather than lag. */

/* One task while it is being backfilled. */
struct task {
    /* The caller's parameters, and the place for the result. */
    struct kap_past_task *request;
    /* The run that continues from the checkpoint. It is NULL if it could not be created. */
    struct kap_backfill_run *run;
    /* `run` gets the points from this time on. */
    int64_t from_ns;
    /* The run that starts empty, for nodes that lost their state. It is NULL if none did. */
    struct kap_backfill_run *fresh_run;
    /* The keys of the recent points that were used. */
    struct kap_point_set *used_points;
    /* The keys of the points in the task's reload buffer, or NULL if it has no such buffer. */
    struct kap_point_set *buffered_points;
    /* The hour of points for which `buffered_points` was last updated. */
    int64_t buffered_hour;
    /* The latest point of each series in `request->recovered`, or NULL. Consecutive tasks may share it. */
    struct kap_recovered_series *series;
};

/* One call of kap_past_backfill(). */
struct backfill {
    const struct kap_past_backfill_options *options;
    struct task *tasks;
    size_t n;
    /* The set that all tasks without a reload buffer share. */
    struct kap_point_set *used_points;
    /* Number of points that were left to live tasks. */
    size_t nmissed;
};

/* --- The query --- */

/* Adds the sources of a task, and restricts those that Kafka feeds to the input log. */
static void add_sources(const struct kap_engine *engine, struct kap_past_sources *s, struct kap_graph *g)
{
    kap_past_sources_add(s, g, g->dbrps, g->ndbrps);
    for (size_t i = 0; i < s->n; i++)
        s->v[i].is_log_only = kap_engine_expects_input(engine, s->v[i].db);
}

bool kap_past_may_read_influxdb(const struct kap_engine *engine, struct kap_graph *g)
{
    struct kap_past_sources s = { .cluster = KAP_STR("") };
    bool may_read = false;
    add_sources(engine, &s, g);
    for (size_t i = 0; i < s.n; i++)
        may_read |= !s.v[i].is_log_only;
    kap_past_sources_done(&s);
    return may_read;
}

/* Returns a query for the sources from `from_ns` to the present, including points of clocks that are ahead. */
static struct kap_past_query make_query(const struct kap_past_backfill_options *f, const struct kap_past_sources *s,
                                        int64_t from_ns)
{
    return (struct kap_past_query){ .log = f->log,
                                    .log_until_ns = f->log_until_ns,
                                    .influxdb = f->influxdb,
                                    .sources = s->v,
                                    .nsources = s->n,
                                    .from_ns = from_ns,
                                    .to_ns = f->now_ns + AHEAD_NS,
                                    .now_ns = f->now_ns,
                                    .cancel = f->cancel };
}

/* --- How far back to read --- */

/* Sets *ret to the longest interval between the latest two points of any series that the graph reads, or to 0. */
static enum kap_status find_interval(const struct kap_past_backfill_options *f, struct kap_graph *g, int64_t *ret,
                                     struct kap_error *err)
{
    struct kap_past_sources s = { .cluster = KAP_STR("") };
    add_sources(f->engine, &s, g);
    const struct kap_past_query q = make_query(f, &s, f->now_ns - INTERVAL_NS);
    const enum kap_status st = kap_past_interval(&q, ret, err);
    kap_past_sources_done(&s);
    return st;
}

int64_t kap_past_lag(const struct kap_past_backfill_options *f, struct kap_graph *g)
{
    struct kap_past_sources s = { .cluster = KAP_STR("") };
    add_sources(f->engine, &s, g);
    const struct kap_past_query q = make_query(f, &s, f->now_ns);
    struct kap_past_log *log = kap_past_log_open(&q);
    const int64_t newest_ns = kap_past_log_newest(log);
    kap_past_log_close(log);
    kap_past_sources_done(&s);
    return newest_ns < f->now_ns && newest_ns >= f->now_ns - LAG_NS ? f->now_ns - newest_ns : 0;
}

enum kap_status kap_past_lookback(const struct kap_past_backfill_options *f, struct kap_graph *g, const bool *kept,
                                  int64_t *ret, struct kap_error *err)
{
    const struct kap_graph_lookback lookback = kap_graph_lookback_lost(g, 1, kept);
    *ret = lookback.ns;
    if (!lookback.counts_points || lookback.ns == 0)
        return KAP_OK;
    int64_t interval_ns;
    KAP_TRY(find_interval(f, g, &interval_ns, err));
    *ret = kap_graph_lookback_lost(g, interval_ns ? interval_ns : INTERVAL_NS, kept).ns;
    return KAP_OK;
}

/* --- Passing points to the tasks --- */

static bool reads_database_of(const struct kap_graph *g, const struct kap_point *p)
{
    for (size_t i = 0; i < g->ndbrps; i++)
        if (kap_str_eq(g->dbrps[i].db, kap_sym_str(p->db)) && kap_str_eq(g->dbrps[i].rp, kap_sym_str(p->rp)))
            return true;
    return false;
}

/* Returns whether the point is in the task's reload buffer. The reader has fetched all points of an hour before it
 * passes on the first, so it is enough to read the buffer's keys once per hour of points. */
static bool is_buffered(struct task *t, const struct kap_point *p)
{
    const int64_t hour = p->time_ns / (60 * KAP_MINUTE);
    if (hour != t->buffered_hour)
        kap_input_buffer_collect_keys(t->request->reload_buffer, t->buffered_points);
    t->buffered_hour = hour;
    return kap_point_set_has(t->buffered_points, kap_point_key(p));
}

/* Returns whether a point that the checkpoint lacks should be left to the live task, because the task has only just
 * missed it during a restart. */
static bool is_missed(const struct backfill *f, const struct task *t, const struct kap_point *p)
{
    return t->request->is_restart && t->request->state.n && !t->fresh_run && f->nmissed < MISSED_POINTS &&
           p->time_ns >= f->options->now_ns - MISSED_NS;
}

/* Backfills all missed points after all, because there are too many for the live tasks. */
static void backfill_missed_points(const struct backfill *f)
{
    for (struct task *t = f->tasks; t < f->tasks + f->n; t++) {
        struct kap_past_task *request = t->request;
        for (size_t i = 0; i < request->missed.n && request->status == KAP_OK; i++)
            request->status = kap_backfill_run_point(t->run, request->missed.points[i], &request->err);
        kap_batch_clear(NULL, &request->missed);
    }
}

/* Passes a point to those runs of a task that need it, unless it is left to the live task. */
static enum kap_status feed_task(struct backfill *f, struct task *t, const struct kap_point *p)
{
    const bool is_recent = p->time_ns >= f->options->now_ns - LATE_NS;
    if (is_recent && t->buffered_points && is_buffered(t, p))
        return KAP_OK;
    const bool is_new = p->time_ns >= t->from_ns && !kap_backfill_run_has_point(t->run, p);
    const bool is_for_fresh_run = t->fresh_run && p->time_ns >= t->request->lost_from_ns;
    if (is_recent && (is_new || is_for_fresh_run))
        kap_point_set_add(t->used_points, kap_point_key(p));
    if (is_new && is_missed(f, t, p)) {
        kap_batch_add(&t->request->missed, p);
        if (++f->nmissed == MISSED_POINTS)
            backfill_missed_points(f);
        return t->request->status;
    }
    if (is_new)
        KAP_TRY(kap_backfill_run_point(t->run, p, &t->request->err));
    return is_for_fresh_run ? kap_backfill_run_point(t->fresh_run, p, &t->request->err) : KAP_OK;
}

/* Callback of the reader. Passes a point to all tasks that read its database and have not failed. */
static enum kap_status on_point(void *ctx, const struct kap_point *p, struct kap_error *err)
{
    struct backfill *f = ctx;
    for (size_t i = 0; i < f->n; i++) {
        struct task *t = &f->tasks[i];
        if (t->request->status == KAP_OK && reads_database_of(t->request->graph, p))
            t->request->status = feed_task(f, t, p);
    }
    return f->options->cancel && atomic_load(f->options->cancel) ? kap_fail(err, KAP_ESTATE, "stopped") : KAP_OK;
}

/* --- The whole backfill --- */

/* Returns the latest points of the series in a task's recovery, or NULL if it has none. Tasks that start together have
 * the same recovery, so the result for the previous task is reused if possible. */
static struct kap_recovered_series *get_recovered_series(const struct backfill *f, const struct kap_past_task *request,
                                                         const struct task *t)
{
    if (t > f->tasks && t[-1].request->recovered == request->recovered)
        return t[-1].series;
    return request->recovered ? kap_recovered_series_new(request->recovered, request->measurements) : NULL;
}

/* Creates the runs of a task, and sets `request->from_ns` to the earliest time that they need. */
static enum kap_status begin_task(const struct backfill *f, struct kap_past_task *request, struct task *ret)
{
    struct kap_recovered_series *series = get_recovered_series(f, request, ret);
    struct kap_backfill_run_options options = { .task = request->id,
                                                .graph = request->graph,
                                                .services = f->options->services,
                                                .state = request->state,
                                                .state_changed = request->state_changed,
                                                .state_ns = request->state_ns,
                                                .find_latest = series ? kap_recovered_series_latest : NULL,
                                                .latest_ctx = series,
                                                .budget_bytes = f->options->budget_bytes,
                                                .from_ns = request->from_ns };
    kap_batch_clear(NULL, &request->missed);
    *ret = (struct task){ .request = request, .buffered_hour = INT64_MIN, .series = series };
    ret->used_points = request->reload_buffer ? kap_point_set_new() : kap_point_set_ref(f->used_points);
    ret->buffered_points = request->reload_buffer ? kap_point_set_new() : NULL;
    KAP_TRY(kap_backfill_run_new(&options, &ret->run, &request->err));
    ret->from_ns = request->from_ns = KAP_MAX(request->from_ns, kap_backfill_run_resume_time(ret->run));
    if (!request->kept_nodes)
        return KAP_OK;
    options.state = KAP_STR("");
    options.kept = request->kept_nodes;
    options.from_ns = request->lost_from_ns;
    request->from_ns = KAP_MIN(request->from_ns, request->lost_from_ns);
    return kap_backfill_run_new(&options, &ret->fresh_run, &request->err);
}

/* Writes a task's result. With two runs, each node's state is taken from the run that applies to it. */
static void save_task(const struct task *t)
{
    KAP_AUTO_BUF struct kap_buf kept = { 0 }, others = { 0 };
    t->request->used_points = kap_point_set_ref(t->used_points);
    kap_backfill_run_save(t->run, t->fresh_run ? &kept : &t->request->new_state);
    if (!t->fresh_run)
        return;
    kap_backfill_run_save(t->fresh_run, &others);
    kap_snapshot_merge(t->request->graph, t->request->kept_nodes, kap_buf_str(&kept), kap_buf_str(&others),
                       &t->request->new_state);
}

/* Reads the sources of all tasks, from the earliest time that any of them needs. */
static enum kap_status read_all(struct backfill *f, struct kap_error *err)
{
    struct kap_past_sources s = { .cluster = KAP_STR("") };
    int64_t from_ns = INT64_MAX;
    for (size_t i = 0; i < f->n; i++) {
        struct kap_past_task *t = f->tasks[i].request;
        from_ns = KAP_MIN(from_ns, t->from_ns);
        add_sources(f->options->engine, &s, t->graph);
    }
    const struct kap_past_query q = make_query(f->options, &s, from_ns);
    const enum kap_status st = kap_past_read(&q, on_point, f, err);
    kap_past_sources_done(&s);
    return st;
}

enum kap_status kap_past_backfill(const struct kap_past_backfill_options *f, struct kap_past_task **tasks, size_t n,
                                  struct kap_error *err)
{
    KAP_AUTO_FREE struct task *v = KAP_ARRAY(struct task, n + 1);
    struct backfill all = { f, v, n, kap_point_set_new() };
    for (size_t i = 0; i < n; i++)
        tasks[i]->status = begin_task(&all, tasks[i], &v[i]);
    const enum kap_status st = read_all(&all, err);
    for (size_t i = 0; i < n; i++) {
        if (st == KAP_OK && tasks[i]->status == KAP_OK)
            save_task(&v[i]);
        kap_backfill_run_free(v[i].run);
        kap_backfill_run_free(v[i].fresh_run);
        kap_point_set_unref(v[i].used_points);
        kap_point_set_unref(v[i].buffered_points);
        if (i + 1 == n || v[i + 1].series != v[i].series)
            kap_recovered_series_free(v[i].series);
    }
    kap_point_set_unref(all.used_points);
    return st;
}
