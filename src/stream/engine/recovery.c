#include "stream/engine/recovery.h"

#include "base/activity.h"
#include "base/duration.h"
#include "base/log.h"
#include "base/map.h"
#include "base/mem.h"
#include "base/timeouts.h"
#include "stream/engine/core.h"
#include "stream/runtime/point_set.h"
#include "stream/runtime/reach.h"

#include <stdatomic.h>

#define RECENT_NS (2 * KAP_S)     /* a task that does not lag has stored the outputs of earlier points */
#define READ_NS (10 * KAP_MINUTE) /* for older points it is not known whether they were read from InfluxDB */
/* Older points get no outputs, as their responses may be forgotten before the task asks for them. */
#define MADE_UP_NS (KAP_RESPONSE_NS - KAP_MINUTE)
#define USUAL_INTERVAL_NS (10 * KAP_S) /* between two points of a series, as with Telegraf */
#define PARSED_BYTES (128u << 20)

struct record {
    int64_t time_ns;
    const struct kap_source *source;
    struct kap_line_batch batch;
};

struct kap_recovery {
    struct kap_engine *engine;
    _Atomic unsigned refs;
    struct kap_series_pin *pin; /* for all records */
    struct record *v;           /* the oldest first */
    size_t n, cap, bytes;
    uint32_t last_series_id; /* the highest one */
    bool has_moved;
    int64_t after_ns; /* it has all points of the log after this position */
    /* By series: the place of its last point that is dated before the previous one. NULL: there is no such point. */
    uint64_t *stepped_back;
    bool is_missed;                  /* see kap_recovery_of_missed() */
    size_t ndropped, dropped_points; /* the first records, which did not fit; kap_recovery_finish() removes them */
};

/* ---- reading the log ---- */

struct kap_recovery *kap_recovery_new(struct kap_engine *e)
{
    struct kap_recovery *r = KAP_NEW(struct kap_recovery);
    *r = (struct kap_recovery){ .engine = e, .refs = 1, .pin = kap_series_pin(e->cache) };
    return r;
}

struct kap_series_cache *kap_recovery_cache(const struct kap_recovery *r)
{
    return r->engine->cache;
}

const struct kap_source *kap_recovery_source(struct kap_recovery *r, struct kap_str db, struct kap_str rp)
{
    const struct kap_ingress_db *en = kap_ingress_db_get(r->engine, db, rp, true);
    return en ? &en->source : NULL;
}

static size_t record_bytes(const struct record *record)
{
    return sizeof *record + kap_line_batch_bytes(&record->batch);
}

void kap_recovery_add(struct kap_recovery *r, int64_t time_ns, struct kap_line_batch *points)
{
    struct record record = { .time_ns = time_ns, .source = points->points[0].series->family->source, .batch = *points };
    *points = (struct kap_line_batch){ 0 };
    for (size_t i = 0; i < record.batch.n; i++)
        r->last_series_id = KAP_MAX(r->last_series_id, record.batch.points[i].series_id);
    while (r->ndropped < r->n && r->bytes + record_bytes(&record) > PARSED_BYTES) {
        struct record *oldest = &r->v[r->ndropped++];
        r->bytes -= record_bytes(oldest);
        r->dropped_points += oldest->batch.n;
        kap_line_batch_done(&oldest->batch);
    }
    KAP_GROW(r->v, r->cap, r->n + 1);
    r->v[r->n++] = record;
    r->bytes += record_bytes(&record);
}

static bool is_within(const struct kap_recovery *r, size_t k, int64_t span_ns)
{
    return r->v[r->n - 1].time_ns - r->v[k].time_ns < span_ns;
}

static uint64_t place_of(size_t record, size_t point)
{
    return (uint64_t)record << 32 | point;
}

/* See alert_replay_event(): the times of these points do not show whether their events were sent. */
static void find_steps_back(struct kap_recovery *r)
{
    const size_t nseries = (size_t)r->last_series_id + 1;
    KAP_AUTO_FREE const struct kap_line_point **latest = KAP_ARRAY(const struct kap_line_point *, nseries);
    for (size_t k = 0; k < r->n; k++) {
        for (size_t i = 0; is_within(r, k, MADE_UP_NS) && i < r->v[k].batch.n; i++) {
            const struct kap_line_point *p = &r->v[k].batch.points[i];
            const struct kap_line_point *before = latest[p->series_id];
            latest[p->series_id] = p;
            if (!before || p->time_ns >= before->time_ns)
                continue;
            if (!r->stepped_back)
                r->stepped_back = KAP_ARRAY(uint64_t, nseries);
            r->stepped_back[p->series_id] = place_of(k, i);
        }
    }
}

static bool is_overtaken(const struct kap_recovery *r, size_t k, size_t i)
{
    return r->stepped_back && place_of(k, i) < r->stepped_back[r->v[k].batch.points[i].series_id];
}

static enum kap_recovery_phase phase_of(const struct kap_held *held, size_t k)
{
    const struct kap_recovery *r = held->recovery;
    const bool are_outputs_known = held->outputs_known_ns && r->v[k].time_ns >= held->outputs_known_ns;
    if (!is_within(r, k, MADE_UP_NS))
        return KAP_RECOVERY_OLD;
    if (are_outputs_known || (r->has_moved && is_within(r, k, KAP_MOVE_NS)))
        return KAP_RECOVERY_MOVED;
    return is_within(r, k, RECENT_NS) ? KAP_RECOVERY_RECENT : KAP_RECOVERY_EARLIER;
}

size_t kap_recovery_finish(struct kap_recovery *r, int64_t after_ns)
{
    size_t points = 0;
    r->after_ns = after_ns;
    if (r->ndropped) {
        r->after_ns = r->v[r->ndropped - 1].time_ns;
        r->n -= r->ndropped;
        memmove(r->v, r->v + r->ndropped, r->n * sizeof *r->v);
        kap_log(KAP_LOG_WARN, "engine", "tasks may lack the oldest points since their checkpoints: there are too many",
                kap_kv_i("points", (int64_t)r->dropped_points));
    }
    find_steps_back(r);
    for (size_t i = 0; i < r->n; i++)
        points += r->v[i].batch.n;
    return points;
}

void kap_recovery_set_moved(struct kap_recovery *r)
{
    r->has_moved = true;
}

int64_t kap_recovery_complete_after(const struct kap_task *t, const struct kap_held *held)
{
    const struct kap_recovery *r = held->recovery;
    if (!r || !held->complete_after_ns || !held->position_ns)
        return 0;
    for (size_t i = 0; i < t->ningress_dbs; i++)
        if (t->ingress_dbs[i]->has_statistics)
            return 0;
    return KAP_MAX(held->complete_after_ns, r->after_ns);
}

bool kap_recovery_continues(const struct kap_recovery *r, int64_t position_ns)
{
    return r && r->has_moved && position_ns && position_ns >= r->after_ns;
}

int64_t kap_recovery_position(const struct kap_recovery *r)
{
    return r->n ? r->v[r->n - 1].time_ns : 0;
}

struct kap_recovery *kap_recovery_of_missed(struct kap_engine *e, struct kap_point *const *points, size_t n)
{
    KAP_AUTO_BUF struct kap_buf lines = { 0 };
    struct kap_recovery *r = kap_recovery_new(e);
    struct kap_line_parser *parser = kap_line_parser_new();
    r->is_missed = true;
    for (size_t i = 0; i < n; i++) {
        const struct kap_point *p = points[i];
        kap_line_write(&lines, p, 1);
        if (i + 1 < n && points[i + 1]->db == p->db && points[i + 1]->rp == p->rp)
            continue;
        struct record record = { .source = kap_recovery_source(r, kap_sym_str(p->db), kap_sym_str(p->rp)) };
        if (record.source)
            (void)kap_line_parse(parser, e->cache, record.source, kap_buf_str(&lines),
                                 &(struct kap_line_options){ .unit_ns = 1 }, &record.batch, NULL);
        KAP_GROW(r->v, r->cap, r->n + 1);
        r->v[r->n++] = record;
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
    for (size_t i = 0; i < r->n; i++)
        kap_line_batch_done(&r->v[i].batch);
    kap_series_unpin(r->engine->cache, r->pin);
    kap_free(r->stepped_back);
    kap_free(r->v);
    kap_free(r);
}

/* ---- the latest points ---- */

struct kap_recovered_series {
    struct kap_map *by_key; /* pointers into the next one */
    int64_t *latest_ns;     /* by the ID of the series */
};

static struct kap_str series_key(const struct kap_point *p, uint64_t *ret_key)
{
    struct kap_point timeless = *p;
    timeless.time_ns = 0;
    *ret_key = kap_point_key(&timeless);
    return kap_strn((const char *)ret_key, sizeof *ret_key);
}

static void list_series(struct kap_recovered_series *s, const struct record *record, size_t i)
{
    struct kap_line_room room;
    struct kap_point p;
    uint64_t key;
    int64_t *latest_ns = &s->latest_ns[record->batch.points[i].series_id];
    kap_line_batch_point(&record->batch, i, &room, &p);
    *latest_ns = p.time_ns;
    (void)kap_map_put(s->by_key, series_key(&p, &key), latest_ns);
}

struct kap_recovered_series *kap_recovered_series_new(const struct kap_recovery *r)
{
    const size_t nseries = (size_t)r->last_series_id + 1;
    KAP_AUTO_FREE bool *is_listed = KAP_ARRAY(bool, nseries);
    struct kap_recovered_series *s = KAP_NEW(struct kap_recovered_series);
    *s = (struct kap_recovered_series){ kap_map_new(), KAP_ARRAY(int64_t, nseries) };
    for (size_t k = 0; k < r->n; k++) {
        for (size_t i = 0; i < r->v[k].batch.n; i++) {
            const struct kap_line_point *p = &r->v[k].batch.points[i];
            if (!is_listed[p->series_id])
                list_series(s, &r->v[k], i);
            is_listed[p->series_id] = true;
            s->latest_ns[p->series_id] = KAP_MAX(s->latest_ns[p->series_id], p->time_ns);
        }
    }
    return s;
}

int64_t kap_recovered_series_latest(void *series, const struct kap_point *p)
{
    uint64_t key;
    const int64_t *latest_ns = kap_map_get(((const struct kap_recovered_series *)series)->by_key, series_key(p, &key));
    return latest_ns ? *latest_ns : INT64_MIN;
}

void kap_recovered_series_free(struct kap_recovered_series *s)
{
    if (!s)
        return;
    kap_map_free(s->by_key);
    kap_free(s->latest_ns);
    kap_free(s);
}

/* ---- feeding a task ---- */

static bool reads_database(const struct kap_task *t, const struct record *record)
{
    for (size_t i = 0; i < t->ningress_dbs; i++)
        if (&t->ingress_dbs[i]->source == record->source)
            return true;
    return false;
}

/* The input log has the position of an entry, and not its time. It notes a gap where they differ. */
static void note_entry(struct kap_shard *s, const struct kap_held *held, int64_t position_ns)
{
    if (!s->replay.since_ns) /* A result leaves its node only with the next point. */
        s->replay.since_ns = position_ns + USUAL_INTERVAL_NS;
    s->replay.position_ns = position_ns;
    s->replay.is_entry_time = held->complete_after_ns && position_ns > held->complete_after_ns;
}

/* False: the task has failed. */
static bool feed_point(struct kap_worker *w, struct kap_task *t, const struct kap_held *held, size_t k, size_t i)
{
    struct kap_line_batch one = held->recovery->v[k].batch;
    one.points += i;
    one.n = 1;
    note_entry(t->shard, held, held->recovery->v[k].time_ns);
    kap_shard_set_recovery(t->shard, phase_of(held, k), is_overtaken(held->recovery, k, i));
    kap_worker_feed(w, t, &one);
    if (t->shard)
        kap_shard_set_recovery(t->shard, KAP_RECOVERY_NONE, false);
    return t->shard != NULL;
}

/* Only `stats` nodes have timers in the past. False: the task has failed. */
static bool feed_time(struct kap_worker *w, struct kap_task *t, enum kap_recovery_phase phase, int64_t until_ns)
{
    if (!t->shard->complete_after_ns)
        return true;
    kap_shard_set_recovery(t->shard, phase, false);
    kap_worker_fire_task(w, t, until_ns);
    if (t->shard)
        kap_shard_set_recovery(t->shard, KAP_RECOVERY_NONE, false);
    return t->shard != NULL;
}

static bool was_read(const struct kap_point_set *read, const struct record *record, size_t i)
{
    struct kap_line_room room;
    struct kap_point p;
    kap_line_batch_point(&record->batch, i, &room, &p);
    return kap_point_set_has(read, kap_point_key(&p));
}

enum { UNKNOWN, WANTED, UNWANTED };

/* Each task goes through all points, and most tasks read few series. `by_id` has the answers so far. */
static inline bool reads_series(const struct kap_task *t, const struct kap_line_point *p, uint8_t *by_id)
{
    if (by_id[p->series_id] == UNKNOWN)
        by_id[p->series_id] = t->is_counted || kap_worker_may_feed(t, p->series) ? WANTED : UNWANTED;
    return by_id[p->series_id] == WANTED;
}

static void feed_checkpoint(struct kap_worker *w, struct kap_task *t, const struct kap_held *held, int64_t until_ns)
{
    const struct kap_recovery *r = held->recovery;
    KAP_AUTO_FREE uint8_t *by_id = KAP_ARRAY(uint8_t, (size_t)r->last_series_id + 1);
    const int64_t after_ns = KAP_MAX(held->position_ns, held->read ? kap_clock_wall(w->engine->clock) - READ_NS : 0);
    for (size_t k = 0; k < r->n; k++) {
        const struct record *record = &r->v[k];
        if (record->time_ns <= after_ns || !reads_database(t, record))
            continue;
        kap_progress_made();
        if (!feed_time(w, t, phase_of(held, k), record->time_ns))
            return;
        for (size_t i = 0; i < record->batch.n; i++)
            if (reads_series(t, &record->batch.points[i], by_id) && !(held->read && was_read(held->read, record, i)) &&
                !feed_point(w, t, held, k, i))
                return;
    }
    (void)feed_time(w, t, KAP_RECOVERY_MOVED, until_ns);
}

/* The position alone shows no gap, as it stays while a task gets no points. */
static bool has_gap(const struct kap_held *held)
{
    return held->position_ns < held->recovery->after_ns && (held->is_outdated || held->recovery->ndropped);
}

static void replay(struct kap_worker *w, struct kap_task *t, const struct kap_held *held, int64_t until_ns)
{
    KAP_AUTO_FREE int64_t *reach_ns = t->shard->has_replicas && has_gap(held)
                                          ? kap_reach_by_node(t->shard->graph, USUAL_INTERVAL_NS)
                                          : NULL;
    t->shard->replay.since_ns = 0;
    t->shard->replay.reach_ns = reach_ns;
    feed_checkpoint(w, t, held, until_ns);
    if (t->shard)
        t->shard->replay.reach_ns = NULL;
}

void kap_recovery_feed(struct kap_worker *w, struct kap_task *t, const struct kap_held *held, int64_t until_ns)
{
    if (!held->recovery || !t->shard)
        return;
    if (held->recovery->is_missed)
        for (size_t i = 0; i < held->recovery->n; i++)
            kap_worker_feed(w, t, &held->recovery->v[i].batch);
    else if (held->position_ns)
        replay(w, t, held, until_ns);
}
