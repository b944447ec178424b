/* Hashes points for the dedup window (hashes.h). Consecutive points usually have the same family (database, policy and
 * measurement) and shape (names and types of fields), so those parts are hashed once for each such run. The hashes are
 * stored and sent to other members, so they must not change. */
#include "cluster/input/hashes.h"

#include "base/memory/prefetch.h"

enum { FETCH_AHEAD = 64 }; /* By how many points the prefetch is ahead. */

/* Combines a hash with a further value. It is quick, but a changed bit of `v` changes only some bits of the result. */
static uint64_t mix(uint64_t hash, uint64_t v)
{
    hash = (hash ^ v) * UINT64_C(0x9e3779b97f4a7c15);
    return hash ^ hash >> 32;
}

/* The finalizer of SplitMix64: each bit of the input changes each bit of the result with a probability of one half. */
static inline uint64_t scramble_bits(uint64_t v)
{
    v = (v ^ v >> 30) * UINT64_C(0xbf58476d1ce4e5b9);
    v = (v ^ v >> 27) * UINT64_C(0x94d049bb133111eb);
    return v ^ v >> 31;
}

/* Hashes the `bits` of a value together with `field`, the hash of its name and type. The results for the fields of a
 * point are added, so their order does not matter. */
static inline uint64_t hash_value(uint64_t field, uint64_t bits)
{
    return scramble_bits(field ^ bits);
}

static uint64_t get_value_bits(const struct kap_value *v)
{
    switch (v->type) {
    case KAP_STRING: return kap_str_hash(v->s);
    case KAP_BOOL: return v->b;
    default: return (uint64_t)v->i;
    }
}

static uint64_t hash_family(const struct kap_sym *db, const struct kap_sym *rp, const struct kap_sym *name)
{
    return mix(mix(db->hash, rp->hash), name->hash);
}

static uint64_t hash_field_key(const struct kap_field *f)
{
    return mix(f->key->hash, f->v.type);
}

static uint64_t hash_fields(const struct kap_field *fields, uint32_t n)
{
    uint64_t sum = 0;
    for (uint32_t i = 0; i < n; i++)
        if (fields[i].v.type != KAP_MISSING)
            sum += hash_value(hash_field_key(&fields[i]), get_value_bits(&fields[i].v));
    return sum;
}

/* The parts of the hashes that points with the same shape and family have in common. */
struct shape_hashes {
    const struct kap_line_shape *shape;
    const struct kap_family *family;
    /* The hashes of the family, of all field names, and of each field's name and type. The last are valid only with
     * `has_only_numbers`. */
    uint64_t of_family, of_names, of_fields[KAP_LINE_FIELDS];
    /* All fields are floats or integers, and their values are in the cells of the batch. */
    bool has_only_numbers;
};

static void hash_shape(struct shape_hashes *h, const struct kap_line_shape *shape, const struct kap_family *family)
{
    h->shape = shape;
    h->family = family;
    h->of_family = hash_family(family->source->db, family->source->rp, family->name);
    h->of_names = 0;
    h->has_only_numbers = !shape->has_values;
    for (uint32_t k = 0; k < shape->n; k++) {
        const enum kap_type type = shape->fields[k].v.type;
        h->of_names += type == KAP_MISSING ? 0 : shape->fields[k].key->hash;
        h->has_only_numbers &= type == KAP_FLOAT || type == KAP_INT;
        if (h->has_only_numbers)
            h->of_fields[k] = hash_field_key(&shape->fields[k]);
    }
}

/* Returns the key of a point. `fields` is the sum of the hashes of its fields. */
static inline struct kap_dedup_key make_key(const struct shape_hashes *h, const struct kap_line_point *p,
                                            uint64_t fields)
{
    const uint64_t series = mix(h->of_family, kap_series_tags(p->series)->hash);
    /* In `series`, a database and a policy with equal names cancel out, so the database is added again. The time is a
     * separate summand, which kap_hash_make_own_key() can subtract. */
    const uint64_t hash = scramble_bits(series + h->family->source->db->hash + fields) +
                          scramble_bits((uint64_t)p->time_ns);
    return (struct kap_dedup_key){ .hash = hash,
                                   .time_ns = p->time_ns,
                                   .series_hash = (uint32_t)((series + h->of_names) >> 32) };
}

static bool has_shape(const struct shape_hashes *h, const struct kap_line_point *p)
{
    return p->shape == h->shape && p->series->family == h->family;
}

/* Hashes the points from index `i` on that have the shape and family of `h`, and returns the index after them. This is
 * the fast path for numeric fields. */
static __attribute__((noinline)) size_t hash_numbers(const struct kap_line_batch *b, size_t i,
                                                     const struct shape_hashes *h, struct kap_dedup_key *restrict ret)
{
    for (const uint32_t nfields = h->shape->n; i < b->n && has_shape(h, &b->points[i]); i++) {
        const union kap_cell *cells = b->cells + b->points[i].first_cell;
        uint64_t sum = 0;
        kap_prefetch(b->points + i + FETCH_AHEAD); /* Another processor may have parsed the points. */
        kap_prefetch(cells + (size_t)2 * FETCH_AHEAD);
        for (uint32_t k = 0; k < nfields; k++)
            sum += hash_value(h->of_fields[k], (uint64_t)cells[k].i);
        ret[i] = make_key(h, &b->points[i], sum);
    }
    return i;
}

/* Does the same as hash_numbers() for fields of any type. */
static size_t hash_values(const struct kap_line_batch *b, size_t i, const struct shape_hashes *h,
                          struct kap_dedup_key *ret)
{
    for (; i < b->n && has_shape(h, &b->points[i]); i++) {
        struct kap_line_field_buf room;
        struct kap_point p;
        kap_line_batch_point(b, i, &room, &p);
        ret[i] = make_key(h, &b->points[i], hash_fields(p.fields, p.nfields));
    }
    return i;
}

void kap_hash_points(const struct kap_line_batch *b, struct kap_dedup_key *ret)
{
    struct shape_hashes h;
    for (size_t i = 0; i < b->n;) {
        hash_shape(&h, b->points[i].shape, b->points[i].series->family);
        i = h.has_only_numbers ? hash_numbers(b, i, &h, ret) : hash_values(b, i, &h, ret);
    }
}

uint64_t kap_hash_series(const struct kap_line_point *p)
{
    const struct kap_family *family = p->series->family;
    return scramble_bits(
        mix(scramble_bits(family->source->db->hash) + family->name->hash, kap_series_tags(p->series)->hash));
}

struct kap_dedup_key kap_hash_make_own_key(const struct kap_dedup_key *p, const struct kap_dedup_marker *m)
{
    const uint64_t salt = scramble_bits((uint64_t)m->kind << 32 | m->origin);
    const bool is_timeless = m->kind == KAP_DEDUP_MARKER_TIMELESS;
    return (struct kap_dedup_key){ .hash = p->hash + salt - (is_timeless ? scramble_bits((uint64_t)p->time_ns) : 0),
                                   .time_ns = is_timeless ? 0 : p->time_ns,
                                   .series_hash = p->series_hash ^ (uint32_t)salt };
}
