#include "stream/nodes/extreme.h"

void kap_extreme_reset(void *acc, const struct kap_reduce_config *c, enum kap_type type)
{
    ((struct kap_extreme *)acc)->has = false;
}

void kap_extreme_to_floats(void *acc)
{
    struct kap_extreme *a = acc;
    a->v = kap_as_float(a->v);
}

void kap_extreme_done(void *acc)
{
    kap_sliding_done(&((struct kap_extreme *)acc)->sliding);
}

void kap_extreme_save(const void *acc, struct kap_snap *w)
{
    const struct kap_extreme *a = acc;
    kap_snap_u64(w, a->has);
    kap_snap_i64(w, a->time_ns);
    kap_snap_value(w, &a->v);
}

void kap_extreme_load(void *acc, struct kap_snap *r)
{
    struct kap_extreme *a = acc;
    a->has = kap_snap_get_u64(r) != 0;
    a->time_ns = kap_snap_get_i64(r);
    a->v = kap_snap_get_value(r);
}

/* Whether a value of that time is to be chosen in place of another. */
static inline bool better_f(bool max, double v, int64_t time_ns, double than, int64_t than_ns)
{
    return (max ? v > than : v < than) || (v == than && time_ns < than_ns);
}

static inline bool better_i(bool max, int64_t v, int64_t time_ns, int64_t than, int64_t than_ns)
{
    return (max ? v > than : v < than) || (v == than && time_ns < than_ns);
}

static enum kap_reduce_choice add(struct kap_extreme *a, bool max, struct kap_value v, int64_t time_ns)
{
    const bool better = !a->has || (v.type == KAP_INT ? better_i(max, v.i, time_ns, a->v.i, a->time_ns)
                                                      : better_f(max, v.f, time_ns, a->v.f, a->time_ns));
    if (!better)
        return KAP_REDUCE_PASS;
    a->has = true;
    a->time_ns = time_ns;
    a->v = v;
    return KAP_REDUCE_CHOOSE;
}

enum kap_reduce_choice kap_min_add(void *acc, const struct kap_reduce_config *c, struct kap_value v,
                                   const struct kap_point *p)
{
    return add(acc, false, v, p->time_ns);
}

enum kap_reduce_choice kap_max_add(void *acc, const struct kap_reduce_config *c, struct kap_value v,
                                   const struct kap_point *p)
{
    return add(acc, true, v, p->time_ns);
}

static inline void take(struct kap_sliding_part *p, const struct kap_ring_span *span, uint32_t i, int64_t time_ns,
                        uint64_t at)
{
    *p = (struct kap_sliding_part){ .any = true, .at = at + i, .time_ns = time_ns, .v = span->v[i] };
}

static inline void scan(struct kap_sliding_part *p, bool max, const struct kap_ring_span *span, enum kap_type type,
                        uint64_t at)
{
    for (uint32_t i = 0; i < span->n; i++) {
        bool maybe; /* the time decides only among equal values */
        if (type == KAP_INT)
            maybe = max ? span->v[i].i >= p->v.i : span->v[i].i <= p->v.i;
        else
            maybe = max ? span->v[i].f >= p->v.f : span->v[i].f <= p->v.f;
        if (p->any && !maybe)
            continue;
        const int64_t t_ns = kap_ring_span_time(span, i);
        if (!p->any || (type == KAP_INT ? better_i(max, span->v[i].i, t_ns, p->v.i, p->time_ns)
                                        : better_f(max, span->v[i].f, t_ns, p->v.f, p->time_ns)))
            take(p, span, i, t_ns, at);
    }
}

static inline void join(struct kap_sliding_part *p, bool max, const struct kap_sliding_part *later, enum kap_type type)
{
    if (type == KAP_INT ? better_i(max, later->v.i, later->time_ns, p->v.i, p->time_ns)
                        : better_f(max, later->v.f, later->time_ns, p->v.f, p->time_ns))
        *p = *later;
}

static void scan_min(struct kap_sliding_part *p, const struct kap_ring_span *span, enum kap_type type, uint64_t at)
{
    scan(p, false, span, type, at);
}

static void scan_max(struct kap_sliding_part *p, const struct kap_ring_span *span, enum kap_type type, uint64_t at)
{
    scan(p, true, span, type, at);
}

static void join_min(struct kap_sliding_part *p, const struct kap_sliding_part *later, enum kap_type type)
{
    join(p, false, later, type);
}

static void join_max(struct kap_sliding_part *p, const struct kap_sliding_part *later, enum kap_type type)
{
    join(p, true, later, type);
}

static bool pick(struct kap_extreme *a, const struct kap_part_ops *ops, const struct kap_reduce_column *col,
                 size_t *ret)
{
    const struct kap_sliding_part p = kap_sliding_aggregate(&a->sliding, ops, col);
    *ret = kap_sliding_index(col, p.at);
    return true;
}

bool kap_min_pick(void *acc, const struct kap_reduce_config *c, const struct kap_reduce_column *col, size_t *ret)
{
    static const struct kap_part_ops ops = { scan_min, join_min };
    return pick(acc, &ops, col, ret);
}

bool kap_max_pick(void *acc, const struct kap_reduce_config *c, const struct kap_reduce_column *col, size_t *ret)
{
    static const struct kap_part_ops ops = { scan_max, join_max };
    return pick(acc, &ops, col, ret);
}
