/* Implements min() and max() (see extreme.h), both point by point and for the whole column of a window. For columns it
 * supplies the two operations that sliding.h needs to reuse results of the previous window: scanning a span of points,
 * and merging two partial results. The parameter `max` selects the maximum instead of the minimum. */
#include "stream/nodes/aggregates/extreme.h"

void kap_extreme_reset(void *acc, const struct kap_reduce_config *c, enum kap_type type)
{
    ((struct kap_extreme *)acc)->has_value = false;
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
    kap_snap_u64(w, a->has_value);
    kap_snap_i64(w, a->time_ns);
    kap_snap_value(w, &a->v);
}

void kap_extreme_load(void *acc, struct kap_snap *r)
{
    struct kap_extreme *a = acc;
    a->has_value = kap_snap_get_u64(r) != 0;
    a->time_ns = kap_snap_get_i64(r);
    a->v = kap_snap_get_value(r);
}

/* These two return true if the value `v` at `time_ns` is to be selected instead of the value `than` at `than_ns`. */
static inline bool is_better_float(bool max, double v, int64_t time_ns, double than, int64_t than_ns)
{
    return (max ? v > than : v < than) || (v == than && time_ns < than_ns);
}

static inline bool is_better_int(bool max, int64_t v, int64_t time_ns, int64_t than, int64_t than_ns)
{
    return (max ? v > than : v < than) || (v == than && time_ns < than_ns);
}

static enum kap_reduce_choice add_value(struct kap_extreme *a, bool max, struct kap_value v, int64_t time_ns)
{
    const bool better = !a->has_value || (v.type == KAP_INT ? is_better_int(max, v.i, time_ns, a->v.i, a->time_ns)
                                                            : is_better_float(max, v.f, time_ns, a->v.f, a->time_ns));
    if (!better)
        return KAP_REDUCE_PASS;
    a->has_value = true;
    a->time_ns = time_ns;
    a->v = v;
    return KAP_REDUCE_CHOOSE;
}

enum kap_reduce_choice kap_min_add(void *acc, const struct kap_reduce_config *c, struct kap_value v,
                                   const struct kap_point *p)
{
    return add_value(acc, false, v, p->time_ns);
}

enum kap_reduce_choice kap_max_add(void *acc, const struct kap_reduce_config *c, struct kap_value v,
                                   const struct kap_point *p)
{
    return add_value(acc, true, v, p->time_ns);
}

/* Makes the i-th point of the span the selected one. `at` is the position of the span's first point. */
static inline void select_point(struct kap_sliding_part *p, const struct kap_ring_span *span, uint32_t i,
                                int64_t time_ns, uint64_t at)
{
    *p = (struct kap_sliding_part){ .has_points = true, .at = at + i, .time_ns = time_ns, .v = span->v[i] };
}

/* Updates the partial result with each point of a span. */
static inline void scan_span(struct kap_sliding_part *p, bool max, const struct kap_ring_span *span, enum kap_type type,
                             uint64_t at)
{
    for (uint32_t i = 0; i < span->n; i++) {
        /* The value is at least as good. The time is read only then, since it decides only among equal values. */
        bool is_candidate;
        if (type == KAP_INT)
            is_candidate = max ? span->v[i].i >= p->v.i : span->v[i].i <= p->v.i;
        else
            is_candidate = max ? span->v[i].f >= p->v.f : span->v[i].f <= p->v.f;
        if (p->has_points && !is_candidate)
            continue;
        const int64_t t_ns = kap_ring_span_time(span, i);
        if (!p->has_points || (type == KAP_INT ? is_better_int(max, span->v[i].i, t_ns, p->v.i, p->time_ns)
                                               : is_better_float(max, span->v[i].f, t_ns, p->v.f, p->time_ns)))
            select_point(p, span, i, t_ns, at);
    }
}

/* Merges the result of a later part of the window into `p`. */
static inline void merge_part(struct kap_sliding_part *p, bool max, const struct kap_sliding_part *later,
                              enum kap_type type)
{
    if (type == KAP_INT ? is_better_int(max, later->v.i, later->time_ns, p->v.i, p->time_ns)
                        : is_better_float(max, later->v.f, later->time_ns, p->v.f, p->time_ns))
        *p = *later;
}

static void scan_min(struct kap_sliding_part *p, const struct kap_ring_span *span, enum kap_type type, uint64_t at)
{
    scan_span(p, false, span, type, at);
}

static void scan_max(struct kap_sliding_part *p, const struct kap_ring_span *span, enum kap_type type, uint64_t at)
{
    scan_span(p, true, span, type, at);
}

static void merge_min(struct kap_sliding_part *p, const struct kap_sliding_part *later, enum kap_type type)
{
    merge_part(p, false, later, type);
}

static void merge_max(struct kap_sliding_part *p, const struct kap_sliding_part *later, enum kap_type type)
{
    merge_part(p, true, later, type);
}

static bool pick_from_column(struct kap_extreme *a, const struct kap_part_ops *ops, const struct kap_reduce_column *col,
                             size_t *ret)
{
    const struct kap_sliding_part p = kap_sliding_aggregate(&a->sliding, ops, col);
    *ret = kap_sliding_index(col, p.at);
    return true;
}

bool kap_min_pick(void *acc, const struct kap_reduce_config *c, const struct kap_reduce_column *col, size_t *ret)
{
    static const struct kap_part_ops ops = { scan_min, merge_min };
    return pick_from_column(acc, &ops, col, ret);
}

bool kap_max_pick(void *acc, const struct kap_reduce_config *c, const struct kap_reduce_column *col, size_t *ret)
{
    static const struct kap_part_ops ops = { scan_max, merge_max };
    return pick_from_column(acc, &ops, col, ret);
}
