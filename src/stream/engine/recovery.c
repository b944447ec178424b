#include "stream/engine/recovery.h"

#include "base/duration.h"
#include "base/mem.h"
#include "base/data/binary.h"
#include "base/data/packed.h"
#include "stream/engine/core.h"
#include "stream/runtime/point_set.h"

#include <stdatomic.h>

#define RECENT_NS (2 * KAP_S)     /* the events of points that arrived earlier were on the disk */
#define READ_NS (10 * KAP_MINUTE) /* for older points it is not known whether they were read from InfluxDB */
#define PARSED_BYTES (128u << 20)

struct record {
    int64_t time_ns;
    const struct kap_ingress_db *db;
    struct kap_line_batch batch;
    struct kap_arrival *arrivals;
    uint64_t first; /* number of its first point: see stream/engine/received.h */
};

struct kap_recovery {
    struct kap_engine *engine;
    _Atomic unsigned refs;
    struct kap_line_parser *parser; /* NULL: all records were added */
    struct record *v;               /* the newest first */
    size_t n, cap, bytes;
};

/* ---- reading the journal ---- */

struct kap_recovery *kap_recovery_new(struct kap_engine *e)
{
    struct kap_recovery *r = KAP_NEW(struct kap_recovery);
    *r = (struct kap_recovery){ .engine = e, .refs = 1, .parser = kap_line_parser_new() };
    return r;
}

bool kap_recovery_add(struct kap_recovery *r, int64_t time_ns, struct kap_str record)
{
    struct kap_reader in = { .in = record };
    const struct kap_str db = kap_get_bytes(&in, "database"), rp = kap_get_bytes(&in, "retention policy");
    struct record parsed = { .time_ns = time_ns, .db = in.bad ? NULL : kap_ingress_db_get(r->engine, db, rp, true) };
    if (parsed.db)
        (void)kap_packed_parse(r->parser, r->engine->cache, &parsed.db->source, in.in,
                               &(struct kap_line_options){ .unit_ns = 1 }, &parsed.batch, NULL);
    if (parsed.batch.n == 0) {
        kap_line_batch_done(&parsed.batch);
        return true;
    }
    parsed.arrivals = KAP_ARRAY(struct kap_arrival, parsed.batch.n);
    kap_numbering_hash(&parsed.batch, parsed.arrivals);
    KAP_GROW(r->v, r->cap, r->n + 1);
    r->v[r->n++] = parsed;
    r->bytes += sizeof parsed + kap_line_batch_bytes(&parsed.batch) + parsed.batch.n * sizeof *parsed.arrivals;
    return r->bytes < PARSED_BYTES;
}

size_t kap_recovery_finish(struct kap_recovery *r, bool is_start)
{
    struct kap_engine *e = r->engine;
    struct kap_repeats repeats = { 0 };
    size_t points = 0;
    kap_line_parser_free(KAP_STEAL(r->parser));
    kap_lock(&e->order_lock);
    for (size_t i = r->n; e->received && i-- > 0;) {
        struct record *record = &r->v[i];
        record->first = kap_received_add(e->received, record->arrivals, record->batch.n, kap_clock_mono(e->clock),
                                         &repeats);
        if (is_start)
            e->loaded = record->first + record->batch.n - 1;
        points += record->batch.n;
    }
    kap_unlock(&e->order_lock);
    kap_free(repeats.v);
    return points;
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
    for (size_t i = 0; i < r->n; i++) {
        kap_line_batch_done(&r->v[i].batch);
        kap_free(r->v[i].arrivals);
    }
    kap_line_parser_free(r->parser);
    kap_free(r->v);
    kap_free(r);
}

/* ---- feeding a task ---- */

static bool reads_database(const struct kap_task *t, const struct record *record)
{
    for (size_t i = 0; i < t->ningress_dbs; i++)
        if (t->ingress_dbs[i] == record->db)
            return true;
    return false;
}

static bool reads_point(const struct kap_task *t, const struct record *record, size_t i)
{
    return kap_task_reads(t, record->batch.points[i].series->family->name);
}

/* False: the task has failed. */
static bool feed_point(struct kap_worker *w, struct kap_task *t, const struct record *record, size_t i,
                       enum kap_recovery_phase phase)
{
    struct kap_line_batch one = record->batch;
    one.points += i;
    one.n = 1;
    kap_shard_set_recovery(t->shard, phase);
    kap_worker_feed(w, t, &one);
    if (t->shard)
        kap_shard_set_recovery(t->shard, KAP_RECOVERY_NONE);
    return t->shard != NULL;
}

static bool was_read(const struct kap_point_set *read, const struct record *record, size_t i)
{
    struct kap_line_room room;
    struct kap_point p;
    kap_line_batch_point(&record->batch, i, &room, &p);
    return kap_point_set_has(read, kap_point_key(&p));
}

static void feed_checkpoint(struct kap_worker *w, struct kap_task *t, const struct kap_held *held)
{
    const struct kap_recovery *r = held->recovery;
    const int64_t after_ns = KAP_MAX(held->position_ns, held->read ? kap_clock_wall(w->engine->clock) - READ_NS : 0);
    for (size_t k = r->n; k-- > 0;) {
        const struct record *record = &r->v[k];
        if (record->time_ns <= after_ns || !reads_database(t, record))
            continue;
        const bool is_recent = r->v[0].time_ns - record->time_ns < RECENT_NS;
        t->contains.from = KAP_MIN(t->contains.from, record->first);
        for (size_t i = 0; i < record->batch.n; i++)
            if (reads_point(t, record, i) && !(held->read && was_read(held->read, record, i)) &&
                !feed_point(w, t, record, i, is_recent ? KAP_RECOVERY_RECENT : KAP_RECOVERY_OLD))
                return;
    }
}

static bool other_member_had(struct kap_engine *e, const struct kap_task *t, uint64_t hash)
{
    kap_lock(&e->order_lock);
    const bool had = kap_received_had(e->received, &t->contains, hash, 0);
    kap_unlock(&e->order_lock);
    return had;
}

/* The other member has forgotten old points. So a point is known to be missing there only if it has an earlier one. */
static void feed_transferred(struct kap_worker *w, struct kap_task *t, const struct kap_recovery *r)
{
    bool had_earlier = false;
    for (size_t k = r->n; k-- > 0;) {
        const struct record *record = &r->v[k];
        if (r->v[0].time_ns - record->time_ns > KAP_UNSHARED_NS || !reads_database(t, record))
            continue;
        for (size_t i = 0; i < record->batch.n; i++) {
            if (!reads_point(t, record, i))
                continue;
            if (other_member_had(w->engine, t, record->arrivals[i].hash)) {
                had_earlier = true;
                t->contains.from = KAP_MIN(t->contains.from, record->first + i);
            } else if (had_earlier && !feed_point(w, t, record, i, KAP_RECOVERY_OLD)) {
                return;
            }
        }
    }
}

void kap_recovery_feed(struct kap_worker *w, struct kap_task *t, const struct kap_held *held)
{
    if (!held->recovery || !t->shard)
        return;
    if (t->contains.history)
        feed_transferred(w, t, held->recovery);
    else if (held->position_ns)
        feed_checkpoint(w, t, held);
}
