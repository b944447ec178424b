/* Received points are numbered and recorded, and reach all workers in that order. One number therefore describes
 * which points a worker has processed, and the state of a task contains. */
#include "stream/engine/core.h"
#include "stream/engine/held_input.h"

#include "base/expect.h"
#include "base/mem.h"

#include <stdatomic.h>

enum { FETCH_AHEAD = 64 }; /* points */

static uint64_t mix(uint64_t hash, uint64_t v)
{
    hash = (hash ^ v) * UINT64_C(0x9e3779b97f4a7c15);
    return hash ^ hash >> 32;
}

static uint64_t value_bits(const struct kap_value *v)
{
    switch (v->type) {
    case KAP_STRING: return kap_str_hash(v->s);
    case KAP_BOOL: return v->b;
    default: return (uint64_t)v->i;
    }
}

static uint64_t family_hash(const struct kap_sym *db, const struct kap_sym *rp, const struct kap_sym *name)
{
    return mix(mix(db->hash, rp->hash), name->hash);
}

static uint64_t field_hash(const struct kap_field *f)
{
    return mix(f->key->hash, f->v.type);
}

static uint64_t point_hash(uint64_t series, int64_t time_ns, uint64_t fields)
{
    const uint64_t hash = mix(mix(series, (uint64_t)time_ns), fields);
    return (hash & ~UINT64_C(1)) ? hash & ~UINT64_C(1) : 2;
}

static uint64_t fields_hash(const struct kap_field *fields, uint32_t n)
{
    uint64_t sum = 0;
    for (uint32_t i = 0; i < n; i++)
        if (fields[i].v.type != KAP_MISSING)
            sum += mix(field_hash(&fields[i]), value_bits(&fields[i].v));
    return sum;
}

/* The same on every member; the order of fields does not count. Even and not 0. */
uint64_t kap_point_hash(const struct kap_point *p)
{
    return point_hash(mix(family_hash(p->db, p->rp, p->name), p->tags->hash), p->time_ns,
                      fields_hash(p->fields, p->nfields));
}

/* The part of the hashes that points with the same shape and family have in common. */
struct shape_hashes {
    const struct kap_line_shape *shape;
    const struct kap_family *family;
    uint64_t of_family, of_names, of_fields[KAP_LINE_FIELDS];
    bool only_numbers; /* and their values are in cells */
};

static void hash_shape(struct shape_hashes *h, const struct kap_line_shape *shape, const struct kap_family *family)
{
    h->shape = shape;
    h->family = family;
    h->of_family = family_hash(family->source->db, family->source->rp, family->name);
    h->of_names = 0;
    h->only_numbers = !shape->whole;
    for (uint32_t k = 0; k < shape->n; k++) {
        const enum kap_type type = shape->fields[k].v.type;
        h->of_names += type == KAP_MISSING ? 0 : shape->fields[k].key->hash;
        h->only_numbers &= type == KAP_FLOAT || type == KAP_INT;
        if (h->only_numbers)
            h->of_fields[k] = field_hash(&shape->fields[k]);
    }
}

static inline struct kap_arrival arrival_of(const struct shape_hashes *h, const struct kap_line_point *p,
                                            uint64_t fields)
{
    const uint64_t series = mix(h->of_family, kap_series_tags(p->series)->hash);
    return (struct kap_arrival){ .hash = point_hash(series, p->time_ns, fields),
                                 .time_ns = p->time_ns,
                                 .stream = (uint32_t)((series + h->of_names) >> 32) };
}

static bool has_shape(const struct shape_hashes *h, const struct kap_line_point *p)
{
    return p->shape == h->shape && p->series->family == h->family;
}

/* These two hash the points from the i-th on that have the shape and family of `h`, and return the index after them. */
static __attribute__((noinline)) size_t hash_numbers(const struct kap_line_batch *b, size_t i,
                                                     const struct shape_hashes *h, struct kap_arrival *restrict ret)
{
    for (const uint32_t nfields = h->shape->n; i < b->n && has_shape(h, &b->points[i]); i++) {
        const union kap_cell *cells = b->cells + b->points[i].first;
        uint64_t sum = 0;
        kap_expect(b->points + i + FETCH_AHEAD); /* another processor may have parsed them */
        kap_expect(cells + (size_t)2 * FETCH_AHEAD);
        for (uint32_t k = 0; k < nfields; k++)
            sum += mix(h->of_fields[k], (uint64_t)cells[k].i);
        ret[i] = arrival_of(h, &b->points[i], sum);
    }
    return i;
}

static size_t hash_values(const struct kap_line_batch *b, size_t i, const struct shape_hashes *h,
                          struct kap_arrival *ret)
{
    for (; i < b->n && has_shape(h, &b->points[i]); i++) {
        struct kap_line_room room;
        struct kap_point p;
        kap_line_batch_point(b, i, &room, &p);
        ret[i] = arrival_of(h, &b->points[i], fields_hash(p.fields, p.nfields));
    }
    return i;
}

void kap_numbering_hash(const struct kap_line_batch *b, struct kap_arrival *ret)
{
    struct shape_hashes h;
    for (size_t i = 0; i < b->n;) {
        hash_shape(&h, b->points[i].shape, b->points[i].series->family);
        i = h.only_numbers ? hash_numbers(b, i, &h, ret) : hash_values(b, i, &h, ret);
    }
}

/* In parts, so that the hashes stay in the processor's first cache. */
static void record_points(struct kap_input *in, int64_t now_ns)
{
    enum { PART_POINTS = 256 };
    struct kap_received *received = in->engine->received;
    struct kap_arrival arrivals[PART_POINTS];
    struct kap_line_batch part = in->batch;
    in->first = kap_received_next(received);
    for (size_t i = 0; i < in->batch.n; i += part.n) {
        part.points = in->batch.points + i;
        part.n = KAP_MIN(in->batch.n - i, (size_t)PART_POINTS);
        kap_numbering_hash(&part, arrivals);
        kap_received_add_part(received, arrivals, part.n, i, now_ns, &in->repeats);
    }
}

bool kap_numbering_begin(struct kap_input *in)
{
    struct kap_engine *e = in->engine;
    in->first = 0;
    in->logged_ns = 0;
    in->repeats.n = 0;
    const bool notes = atomic_load_explicit(&e->notes, memory_order_acquire);
    if (!notes && !in->is_logged)
        return false;
    kap_lock(&e->order_lock);
    if (notes)
        record_points(in, kap_clock_mono(e->clock));
    if (in->is_logged)
        kap_logging_write(in, true);
    return true;
}

void kap_numbering_end(struct kap_engine *e)
{
    kap_unlock(&e->order_lock);
}

void kap_engine_note_points(struct kap_engine *e, bool on)
{
    kap_lock(&e->order_lock);
    if (on && !e->received)
        e->received = kap_received_new(KAP_RECEIVED_BYTES);
    atomic_store(&e->notes, on);
    kap_unlock(&e->order_lock);
}

/* ---- for other members ---- */

struct take {
    struct kap_engine *engine;
    struct kap_str id;
    struct kap_buf *state;
    struct kap_span has;
};

/* On the task's worker, at the moment that the state is of. */
static void state_begins(void *ctx)
{
    struct take *t = ctx;
    struct kap_engine *e = t->engine;
    kap_lock(&e->tasks_lock);
    const struct kap_task *task = kap_map_get(e->tasks, t->id);
    if (task && task->state == KAP_TASK_RUNNING) {
        t->has.upto = KAP_MAX(task->worker->upto, e->loaded);
        t->has.from = task->contains.history ? task->contains.from : 0;
    }
    kap_unlock(&e->tasks_lock);
}

static bool take_part(void *ctx, struct kap_str bytes)
{
    kap_buf_add(((const struct take *)ctx)->state, bytes);
    return true;
}

enum kap_status kap_engine_take(struct kap_engine *e, struct kap_str id, struct kap_buf *state, struct kap_span *has,
                                struct kap_error *err)
{
    struct take t = { e, id, state, { 0 } };
    const struct kap_save_sink sink = { .began = state_begins, .part = take_part, .ctx = &t };
    KAP_TRY(kap_engine_task_save_to(e, id, &sink, err));
    *has = t.has;
    return KAP_OK;
}

void kap_engine_points(struct kap_engine *e, uint64_t origin, uint64_t last, struct kap_buf *out)
{
    kap_lock(&e->order_lock);
    if (e->received)
        kap_received_give(e->received, origin, last, out);
    kap_unlock(&e->order_lock);
}

enum kap_status kap_engine_learn_points(struct kap_engine *e, struct kap_str points, struct kap_span in_states,
                                        struct kap_history_id *ret, struct kap_error *err)
{
    if (!e->received)
        return kap_fail(err, KAP_ESTATE, "received points are not noted here");
    return kap_received_adopt(e->received, &e->order_lock, points, in_states, kap_clock_mono(e->clock), ret, err);
}

void kap_engine_save_points(struct kap_engine *e, struct kap_buf *out)
{
    kap_lock(&e->order_lock);
    if (e->received)
        kap_received_save(e->received, kap_clock_mono(e->clock), out);
    kap_unlock(&e->order_lock);
}

enum kap_status kap_engine_load_points(struct kap_engine *e, struct kap_str saved, int64_t away_ns,
                                       struct kap_error *err)
{
    if (!e->received)
        return kap_fail(err, KAP_ESTATE, "received points are not noted here");
    kap_lock(&e->order_lock);
    const enum kap_status st = kap_received_load(e->received, saved, kap_clock_mono(e->clock), away_ns, err);
    e->loaded = kap_received_next(e->received) - 1;
    kap_unlock(&e->order_lock);
    return st;
}
