/* Implements select.h, the accumulator of first() and last(). For a whole window it finds the earliest or latest point
 * with sliding.h, which combines cached results for *parts* of the window. The result of a part is its best point. */
#include "stream/nodes/aggregates/select.h"

void kap_select_reset(void *acc, const struct kap_reduce_config *c, enum kap_type type)
{
    ((struct kap_select *)acc)->has_value = false;
}

void kap_select_to_floats(void *acc)
{
    struct kap_select *a = acc;
    a->v = kap_as_float(a->v);
}

void kap_select_done(void *acc)
{
    struct kap_select *a = acc;
    kap_buf_done(&a->text);
    kap_sliding_done(&a->sliding);
}

void kap_select_save(const void *acc, struct kap_snap *w)
{
    const struct kap_select *a = acc;
    kap_snap_u64(w, a->has_value);
    if (!a->has_value)
        return;
    kap_snap_i64(w, a->time_ns);
    kap_snap_value(w, &a->v);
}

void kap_select_load(void *acc, struct kap_snap *r)
{
    if (!kap_snap_get_u64(r))
        return;
    const int64_t time_ns = kap_snap_get_i64(r);
    const struct kap_value v = kap_snap_get_value(r);
    (void)kap_select_set(acc, &v, time_ns);
}

enum kap_reduce_choice kap_select_set(struct kap_select *a, const struct kap_value *v, int64_t time_ns)
{
    a->has_value = true;
    a->time_ns = time_ns;
    a->v = *v;
    if (v->type == KAP_STRING) {
        kap_buf_reset(&a->text);
        kap_buf_add(&a->text, v->s);
        a->v.s = kap_buf_str(&a->text);
    }
    return KAP_REDUCE_CHOOSE;
}

int kap_select_cmp(const struct kap_select *a, const struct kap_value *v)
{
    switch (v->type) {
    case KAP_STRING: return kap_str_cmp(v->s, a->v.s);
    case KAP_BOOL: return (int)v->b - (int)a->v.b;
    case KAP_INT: return v->i < a->v.i ? -1 : v->i > a->v.i;
    default: return v->f < a->v.f ? -1 : v->f > a->v.f;
    }
}

static inline bool is_larger(union kap_ring_cell v, union kap_ring_cell than, enum kap_type type)
{
    return type == KAP_INT ? v.i > than.i : v.f > than.f;
}

/* Returns whether `v` is preferred to `than`: it is later (with `wants_last`) or earlier, or has the same time and a
 * larger value. */
static inline bool is_better(bool wants_last, const struct kap_sliding_part *v, const struct kap_sliding_part *than,
                             enum kap_type type)
{
    if (v->time_ns == than->time_ns)
        return is_larger(v->v, than->v, type);
    return wants_last ? v->time_ns > than->time_ns : v->time_ns < than->time_ns;
}

/* Updates the best point `p` with the points of a span, whose first point has the position `at`. */
static inline void scan_span(struct kap_sliding_part *p, bool wants_last, const struct kap_ring_span *span,
                             enum kap_type type, uint64_t at)
{
    for (uint32_t i = 0; i < span->n; i++) {
        const struct kap_sliding_part v = {
            .has_points = true, .at = at + i, .time_ns = kap_ring_span_time(span, i), .v = span->v[i]
        };
        if (!p->has_points || is_better(wants_last, &v, p, type))
            *p = v;
    }
}

static void scan_first(struct kap_sliding_part *p, const struct kap_ring_span *span, enum kap_type type, uint64_t at)
{
    scan_span(p, false, span, type, at);
}

static void scan_last(struct kap_sliding_part *p, const struct kap_ring_span *span, enum kap_type type, uint64_t at)
{
    scan_span(p, true, span, type, at);
}

/* This and join_last() replace the best point `p` by that of a later part, if that is better. */
static void join_first(struct kap_sliding_part *p, const struct kap_sliding_part *later, enum kap_type type)
{
    if (is_better(false, later, p, type))
        *p = *later;
}

static void join_last(struct kap_sliding_part *p, const struct kap_sliding_part *later, enum kap_type type)
{
    if (is_better(true, later, p, type))
        *p = *later;
}

/* Sets `*ret` to the index of the best point in the column, as defined by `ops`. */
static bool pick_point(struct kap_select *a, const struct kap_part_ops *ops, const struct kap_reduce_column *col,
                       size_t *ret)
{
    const struct kap_sliding_part p = kap_sliding_aggregate(&a->sliding, ops, col);
    *ret = kap_sliding_index(col, p.at);
    return true;
}

bool kap_first_pick(void *acc, const struct kap_reduce_config *c, const struct kap_reduce_column *col, size_t *ret)
{
    static const struct kap_part_ops ops = { scan_first, join_first };
    return pick_point(acc, &ops, col, ret);
}

bool kap_last_pick(void *acc, const struct kap_reduce_config *c, const struct kap_reduce_column *col, size_t *ret)
{
    static const struct kap_part_ops ops = { scan_last, join_last };
    return pick_point(acc, &ops, col, ret);
}
