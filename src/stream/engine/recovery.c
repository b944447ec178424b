/* Decides which earlier points a starting task gets, and which outputs it produces for them. recovery.h explains
 * positions, replays and recoveries, and catch_up.h the state of a lagging task. catch_up.c reads the points, and calls
 * this file with them on the task's worker. */
#include "stream/engine/catch_up.h"

#include "base/logging/log.h"
#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "base/daemon/problems.h"
#include "base/daemon/timeouts.h"
#include "stream/runtime/point_set.h"
#include "stream/runtime/lookback.h"
#include "stream/runtime/waited_points.h"

/* Outputs for the last points before a crash may be lost. A task that did not lag has stored those for points older
 * than this. */
#define RECENT_NS (2 * KAP_S)
/* A backfilled task replays at most this much. For older points it is not known whether backfilling has read them. */
#define BACKFILLED_REPLAY_NS (10 * KAP_MINUTE)
/* Points older than this get no outputs, because the cluster may forget the responses to their requests before the task
 * asks for them. */
#define OUTPUT_AGE_MAX_NS (KAP_RESPONSE_NS - KAP_MINUTE)

struct kap_recovery {
    _Atomic unsigned refs;
    struct kap_recovery_span span;
    struct kap_line_batch *missed; /* The points of kap_recovery_of_missed(). Each batch is of one database. */
    size_t nmissed, missed_cap;
};

struct kap_series_cache *kap_engine_series_cache(const struct kap_engine *e)
{
    return e->cache;
}

const struct kap_source *kap_engine_find_source(struct kap_engine *e, struct kap_str db, struct kap_str rp)
{
    const struct kap_ingress_db *en = kap_ingress_db_get(e, db, rp, true);
    return en ? &en->source : NULL;
}

/* --- Recoveries --- */

struct kap_recovery *kap_recovery_new(const struct kap_recovery_span *span)
{
    struct kap_recovery *r = KAP_NEW(struct kap_recovery);
    *r = (struct kap_recovery){ .refs = 1, .span = *span };
    return r;
}

const struct kap_recovery_span *kap_recovery_span(const struct kap_recovery *r)
{
    return &r->span;
}

struct kap_recovery *kap_recovery_of_missed(struct kap_engine *e, struct kap_point *const *points, size_t n)
{
    KAP_AUTO_BUF struct kap_buf lines = { 0 };
    struct kap_recovery *r = kap_recovery_new(&(struct kap_recovery_span){ 0 });
    struct kap_line_parser *parser = kap_line_parser_new();
    for (size_t i = 0; i < n; i++) {
        const struct kap_point *p = points[i];
        kap_line_write(&lines, p, 1);
        if (i + 1 < n && points[i + 1]->db == p->db && points[i + 1]->rp == p->rp)
            continue;
        const struct kap_source *source = kap_engine_find_source(e, kap_sym_str(p->db), kap_sym_str(p->rp));
        struct kap_line_batch batch = { 0 };
        if (source)
            (void)kap_line_parse(parser, e->cache, source, kap_buf_str(&lines),
                                 &(struct kap_line_options){ .unit_ns = 1 }, &batch, NULL);
        KAP_GROW(r->missed, r->missed_cap, r->nmissed + 1);
        r->missed[r->nmissed++] = batch;
        kap_buf_reset(&lines);
    }
    kap_line_parser_free(parser);
    return r;
}

struct kap_recovery *kap_recovery_ref(struct kap_recovery *r)
{
    if (r)
        atomic_fetch_add(&r->refs, 1);
    return r;
}

void kap_recovery_unref(struct kap_recovery *r)
{
    if (!r || atomic_fetch_sub(&r->refs, 1) > 1)
        return;
    for (size_t i = 0; i < r->nmissed; i++)
        kap_line_batch_done(&r->missed[i]);
    kap_free(r->missed);
    kap_free(r);
}

int64_t kap_recovery_complete_after(const struct kap_task *t, const struct kap_buffered_input *buffered)
{
    const struct kap_recovery *r = buffered->recovery;
    if (!r || !buffered->complete_after_ns || !buffered->position_ns)
        return 0;
    for (size_t i = 0; i < t->ningress_dbs; i++)
        if (t->ingress_dbs[i]->has_statistics)
            return 0;
    const int64_t skipped_ns = KAP_MAX(r->span.after_ns, buffered->skipped_ns);
    return KAP_MAX(buffered->complete_after_ns, skipped_ns);
}

/* --- The latest timestamp of each series --- */

struct kap_recovered_series {
    struct kap_map *latest_ns; /* Maps make_series_key() to a timestamp, which is allocated in `arena`. */
    struct kap_arena *arena;
};

/* Returns a map key for the series of the point: its hash without the timestamp, which is stored in `*ret_key`. */
static struct kap_str make_series_key(const struct kap_point *p, uint64_t *ret_key)
{
    struct kap_point timeless = *p;
    timeless.time_ns = 0;
    *ret_key = kap_point_key(&timeless);
    return kap_strn((const char *)ret_key, sizeof *ret_key);
}

static void note_latest(void *series, const struct kap_point *p)
{
    struct kap_recovered_series *s = series;
    uint64_t hash;
    const struct kap_str key = make_series_key(p, &hash);
    int64_t *latest_ns = kap_map_get(s->latest_ns, key);
    if (!latest_ns) {
        latest_ns = KAP_ARENA_NEW(s->arena, int64_t);
        *latest_ns = INT64_MIN;
        (void)kap_map_put(s->latest_ns, key, latest_ns);
    }
    *latest_ns = KAP_MAX(*latest_ns, p->time_ns);
}

struct kap_recovered_series *kap_recovered_series_new(const struct kap_recovery *r, const struct kap_input_buffer *h)
{
    struct kap_recovered_series *s = KAP_NEW(struct kap_recovered_series);
    *s = (struct kap_recovered_series){ kap_map_new(), kap_arena_new() };
    kap_past_input_each_point(h, KAP_MAX(r->span.after_ns, r->span.recent_ns), r->span.until_ns, note_latest, s);
    return s;
}

int64_t kap_recovered_series_latest(void *series, const struct kap_point *p)
{
    uint64_t key;
    const int64_t *latest_ns = kap_map_get(((const struct kap_recovered_series *)series)->latest_ns,
                                           make_series_key(p, &key));
    return latest_ns ? *latest_ns : INT64_MIN;
}

void kap_recovered_series_free(struct kap_recovered_series *s)
{
    if (!s)
        return;
    kap_map_free(s->latest_ns);
    kap_arena_free(s->arena);
    kap_free(s);
}

/* --- Feeding a lagging task --- */

void kap_lagging_task_plan_replay(struct kap_lagging_task *b)
{
    const struct kap_buffered_input *buffered = &b->buffered;
    b->is_replaying = buffered->recovery && buffered->recovery->span.until_ns && buffered->position_ns;
    if (!b->is_replaying)
        return;
    const int64_t skipped_ns = KAP_MAX(buffered->recovery->span.after_ns, buffered->skipped_ns);
    b->replay_after_ns = KAP_MAX(buffered->position_ns, skipped_ns);
    if (buffered->backfilled)
        b->replay_after_ns = KAP_MAX(b->replay_after_ns, b->started_ns - BACKFILLED_REPLAY_NS);
    b->replay_until_ns = buffered->recovery->span.until_ns;
}

void kap_lagging_task_report_gap(struct kap_lagging_task *b, const char *cause)
{
    if (b->has_gap || !b->task->instance)
        return;
    b->has_gap = true;
    b->task->instance->replay.has_gap = kap_graph_depends_on_past(b->task->instance->graph);
    kap_log(KAP_LOG_WARN, "task_store", "task starts with a gap", kap_kv_n("task", b->task->id),
            kap_kv_s("cause", cause));
    kap_problem_raise(KAP_PROBLEM_TASKS_LACK_POINTS, KAP_STR(""),
                      "task %.*s, and any others that the log names, may lack points, as %s", KAP_STR_ARG(b->task->id),
                      cause);
}

void kap_lagging_task_begin(struct kap_lagging_task *b)
{
    struct kap_task *t = b->task;
    const struct kap_recovery *r = b->buffered.recovery;
    kap_worker_attach_task(t);
    t->instance->overlaps_replicas = b->buffered.overlaps;
    if (b->is_replaying && b->replay_after_ns < r->span.deleted_ns)
        kap_lagging_task_report_gap(b, "the input log does not reach back to its checkpoint. Raise [input] size");
    if (b->is_replaying && b->buffered.is_outdated && kap_graph_depends_on_past(t->instance->graph))
        kap_lagging_task_report_gap(b, "this member has no recent checkpoint of it");
    for (size_t i = 0; r && i < r->nmissed; i++)
        kap_worker_feed(t->worker, t, &r->missed[i]);
}

/* Returns the phase for a replayed position, which determines the nodes that produce output. The nearer the position is
 * to the end of the replay, the likelier it is that its outputs were lost. */
static enum kap_recovery_phase choose_phase(const struct kap_lagging_task *b, int64_t position_ns)
{
    const struct kap_buffered_input *buffered = &b->buffered;
    const int64_t age_ns = b->replay_until_ns - position_ns;
    const bool are_outputs_known = buffered->outputs_known_ns && position_ns >= buffered->outputs_known_ns;
    if (age_ns >= OUTPUT_AGE_MAX_NS || position_ns <= buffered->outputs_stored_ns)
        return KAP_RECOVERY_OLD;
    if (are_outputs_known || age_ns < (buffered->recovery->span.has_moved ? KAP_MOVE_NS : 0))
        return b->task->instance->replay.has_gap ? KAP_RECOVERY_RECENT : KAP_RECOVERY_MOVED;
    return age_ns < RECENT_NS ? KAP_RECOVERY_RECENT : KAP_RECOVERY_EARLIER;
}

static bool is_running(const struct kap_task *t)
{
    return t->instance && !kap_instance_has_failed(t->instance);
}

/* Fires the task's timers up to `until_ns` during the replay, if the task's input is known to be complete. Only stats()
 * and window() nodes have timers in the past. Timers after the task's start must not fire, although a position can lie
 * in the future after a clock was set back. */
static void replay_timers(const struct kap_lagging_task *b, int64_t until_ns)
{
    struct kap_task *t = b->task;
    while (is_running(t) && t->instance->complete_after_ns) {
        const int64_t at_ns = kap_instance_next_timer(t->instance);
        if (!at_ns || at_ns > KAP_MIN(until_ns, b->started_ns))
            return;
        kap_instance_set_recovery(t->instance, choose_phase(b, at_ns), false);
        kap_worker_fire_earliest_timer(t->worker, t, at_ns);
        kap_instance_set_recovery(t->instance, KAP_RECOVERY_NONE, false);
    }
}

/* A lagging task gets no ticks, and only the entries with its own points, so its timers may seem long overdue. The
 * other replicas have fired each timer on time, so here too it fires with its own time. The exception is a timer from
 * before a pause of all entries. */
void kap_lagging_task_fire_timers(struct kap_lagging_task *b, int64_t clock_ns)
{
    if (b->is_replaying)
        replay_timers(b, clock_ns);
    b->is_replaying = false;
    struct kap_task *t = b->task;
    for (int64_t at_ns; is_running(t) && (at_ns = kap_instance_next_timer(t->instance)) && at_ns <= clock_ns;)
        kap_worker_fire_earliest_timer(t->worker, t, at_ns < t->worker->engine->resumed_ns ? clock_ns : at_ns);
}

bool kap_lagging_task_needs_entry(const struct kap_lagging_task *b, const struct kap_past_entry *entry)
{
    const int64_t position_ns = entry->at.position_ns;
    if (position_ns > b->replay_until_ns)
        return position_ns > b->live_after_ns;
    return position_ns > b->replay_after_ns && (entry->is_read || !b->buffered.recovery->span.only_read);
}

/* Fires the timers that were due before a replayed point, and marks the following messages as replayed. */
static void begin_replayed_point(const struct kap_lagging_task *b, const struct kap_point_origin *origin)
{
    struct kap_instance *s = b->task->instance;
    const int64_t position_ns = origin->entry->at.position_ns;
    replay_timers(b, position_ns);
    /* The input log stores the position of an entry, but not its time. It records a gap where the two differ, so they
     * are equal after `complete_after_ns`. */
    s->replay.position_ns = position_ns;
    s->replay.is_entry_time = b->buffered.complete_after_ns && position_ns > b->buffered.complete_after_ns;
    kap_instance_set_recovery(s, choose_phase(b, position_ns), origin->is_overtaken);
    kap_set_points_waited(origin->entry->at.has_waited);
}

/* A buffered point is live input. In a cluster the task gets it at the time of its entry, so its timers fire between
 * the same points as those of the other replicas. */
static void begin_buffered_point(struct kap_lagging_task *b, const struct kap_entry_time *at)
{
    kap_lagging_task_fire_timers(b, at->clock_ns);
    kap_pin_entry_time(at);
}

static bool is_backfilled(const struct kap_point_set *backfilled, const struct kap_line_batch *points, size_t i)
{
    struct kap_line_field_buf room;
    struct kap_point p;
    kap_line_batch_point(points, i, &room, &p);
    return kap_point_set_has(backfilled, kap_point_key(&p));
}

/* Brings the task to the moment of point `i` of the batch. Returns false if the task is not to get the point. */
static bool begin_point(struct kap_lagging_task *b, size_t i)
{
    const struct kap_point_origin *origin = &b->batch->origins[i];
    if (b->buffered.backfilled && is_backfilled(b->buffered.backfilled, &b->batch->points, i))
        return false;
    kap_pin_entry(0, false);
    if (origin->entry->at.position_ns <= b->replay_until_ns)
        begin_replayed_point(b, origin);
    else
        begin_buffered_point(b, &origin->entry->at);
    return is_running(b->task);
}

static void end_point(const struct kap_lagging_task *b)
{
    kap_instance_set_recovery(b->task->instance, KAP_RECOVERY_NONE, false);
    kap_pin_entry(0, false);
}

/* Counts the points of the batch before index `end` for a stats() node at the task's root. That node counts all points
 * of the task's measurements, including those that no route brings to the task. */
static void count_at_root(struct kap_lagging_task *b, size_t end)
{
    struct kap_task *t = b->task;
    for (; t->has_root_stats && b->ncounted < end && is_running(t); b->ncounted++) {
        const struct kap_family *family = b->batch->points.points[b->ncounted].series->family;
        if (!kap_task_reads_source(t, family->source) || !kap_task_reads(t, family->name) ||
            !kap_lagging_task_needs_entry(b, b->batch->origins[b->ncounted].entry))
            continue;
        t->root_points += begin_point(b, b->ncounted);
        end_point(b);
    }
}

/* Returns true if nothing distinguishes the moments of two points for the task, so that it may get them as rows. That
 * holds only outside a cluster, where entries have no times and events do not carry positions. */
static bool have_same_moment(const struct kap_lagging_task *b, const struct kap_point_origin *first,
                             const struct kap_point_origin *later)
{
    const int64_t first_ns = first->entry->at.position_ns, later_ns = later->entry->at.position_ns;
    if (first->entry->at.clock_ns || later->entry->at.clock_ns ||
        first->entry->at.has_waited != later->entry->at.has_waited)
        return false;
    if (first_ns > b->replay_until_ns)
        return true;
    const int64_t timer_ns = kap_instance_next_timer(b->task->instance);
    const bool has_timer_between = b->task->instance->complete_after_ns && timer_ns && timer_ns <= later_ns;
    /* Nodes record the second in which data arrive. */
    return later_ns <= b->replay_until_ns && first_ns / KAP_S == later_ns / KAP_S && !has_timer_between &&
           first->is_overtaken == later->is_overtaken && choose_phase(b, first_ns) == choose_phase(b, later_ns);
}

/* Returns how many of the `n` points of `v` the task may get together with the first one, which is included. */
static size_t count_simultaneous(const struct kap_lagging_task *b, const struct kap_rows_entry *v, size_t n)
{
    const struct kap_point_origin *origins = b->batch->origins;
    size_t count = 1;
    if (b->task->has_root_stats || b->buffered.backfilled || b->task->instance->has_replicas)
        return 1;
    while (count < n && have_same_moment(b, &origins[v[0].point], &origins[v[count].point]))
        count++;
    return count;
}

void kap_lagging_task_feed_points(struct kap_lagging_task *b, const struct kap_rows_entry *v, size_t n)
{
    for (size_t i = 0, count; i < n && is_running(b->task); i += count) {
        count = 1;
        count_at_root(b, (size_t)v[i].point + 1);
        if (begin_point(b, v[i].point)) {
            count = count_simultaneous(b, v + i, n - i);
            kap_instance_rows(b->task->instance, &b->batch->points, v + i, count);
        }
        end_point(b);
    }
}

void kap_lagging_task_end_batch(struct kap_lagging_task *b)
{
    count_at_root(b, b->batch->points.n);
    b->batch = NULL;
    b->ncounted = 0;
}
