/* Writes the new points of each input to the journal (stream/engine/recovery.h). A record consists of the database and the
 * retention policy as strings of base/data/binary.h, and the points as base/data/packed.h has them. */
#include "stream/engine/core.h"
#include "stream/engine/recovery.h"

#include "base/mem.h"
#include "base/data/binary.h"
#include "base/data/packed.h"

#include <stdatomic.h>

#define BURST_NS (KAP_JOURNAL_BURST_BYTES / KAP_JOURNAL_BYTES_A_SECOND * KAP_S)
enum { RECORD_POINTS = 512 };

void kap_engine_set_journal(struct kap_engine *e, void (*add)(void *ctx, int64_t time_ns, struct kap_str record),
                            void *ctx, int64_t latest_ns)
{
    kap_lock(&e->order_lock);
    e->journal = (struct kap_journaling){ .add = add,
                                          .ctx = ctx,
                                          .latest_ns = KAP_MAX(latest_ns, e->journal.latest_ns) };
    kap_unlock(&e->order_lock);
}

/* A token bucket: `spent_until_ns` is when the input so far is within the average again. Points that are not written
 * count as well, as a journal with a part of them would cost time and recover no window. */
static bool has_budget(const struct kap_journaling *j, int64_t now_ns)
{
    return j->spent_until_ns - now_ns < BURST_NS;
}

static void spend(struct kap_journaling *j, size_t bytes, int64_t now_ns)
{
    const int64_t until_ns = KAP_MAX(j->spent_until_ns, now_ns) + (int64_t)bytes * KAP_S / KAP_JOURNAL_BYTES_A_SECOND;
    j->spent_until_ns = KAP_MIN(until_ns, now_ns + BURST_NS + KAP_JOURNAL_PAUSE_NS);
}

static void put_name(struct kap_buf *b, const struct kap_sym *name)
{
    const char *end = kap_put_str(kap_buf_reserve(b, KAP_U64_BYTES + name->n), kap_sym_str(name));
    b->n = (size_t)(end - b->p);
}

static void write_record(const struct kap_input *in, const struct kap_line_batch *points, int64_t now_ns)
{
    struct kap_journaling *j = &in->engine->journal;
    KAP_AUTO_BUF struct kap_buf record = { 0 };
    put_name(&record, in->db->source.db);
    put_name(&record, in->db->source.rp);
    kap_packed_write(points, &record);
    j->add(j->ctx, in->journal_ns, kap_buf_str(&record));
    spend(j, record.n, now_ns);
    j->point_bytes = record.n / points->n;
}

void kap_journaling_write(struct kap_input *in, int64_t now_ns)
{
    struct kap_engine *e = in->engine;
    struct kap_journaling *j = &e->journal;
    struct kap_line_point points[RECORD_POINTS];
    struct kap_line_batch part = in->batch;
    size_t i = 0, repeat = 0;
    if (!j->add)
        return;
    in->journal_ns = j->latest_ns = KAP_MAX(j->latest_ns + 1, kap_clock_wall(e->clock));
    part.points = points;
    while (i < in->batch.n && has_budget(j, now_ns)) {
        for (part.n = 0; i < in->batch.n && part.n < RECORD_POINTS; i++) {
            while (repeat < in->repeats.n && in->repeats.v[repeat].point < i)
                repeat++;
            if (repeat == in->repeats.n || in->repeats.v[repeat].point != i)
                points[part.n++] = in->batch.points[i];
        }
        if (part.n > 0)
            write_record(in, &part, now_ns);
    }
    spend(j, (in->batch.n - i) * j->point_bytes, now_ns);
    atomic_fetch_add_explicit(&e->not_journaled, (int64_t)(in->batch.n - i), memory_order_relaxed);
}

int64_t kap_journaling_position(struct kap_engine *e)
{
    kap_lock(&e->order_lock);
    const int64_t latest_ns = e->journal.latest_ns = KAP_MAX(e->journal.latest_ns, kap_clock_wall(e->clock));
    kap_unlock(&e->order_lock);
    return latest_ns;
}
