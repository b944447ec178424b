/* The TICKscript node spread(), which computes the difference between the largest and the smallest value of a field.
 * This file supplies the callbacks of a struct kap_reducer, and KAP_REDUCE_NODE (reduce.h) builds the node around
 * them. */
#include <math.h>

#include "stream/nodes/aggregates/sliding.h"
#include "stream/nodes/nodes.h"

/* The accumulator: the smallest and the largest value of one group so far. */
struct acc {
    /* All values so far are integers, so `min_i` and `max_i` are used instead of the floats. */
    bool is_int;
    int64_t min_i, max_i;
    double min_f, max_f;
    /* Partial results that reduce_column() reuses for the next, overlapping window. */
    struct kap_sliding sliding;
};

static void reset_acc(void *acc, const struct kap_reduce_config *c, enum kap_type type)
{
    struct acc *a = acc;
    a->is_int = type == KAP_INT;
    a->min_i = INT64_MAX;
    a->max_i = INT64_MIN;
    a->min_f = INFINITY;
    a->max_f = -INFINITY;
}

static void update_bounds(struct acc *a, union kap_ring_cell v)
{
    if (a->is_int) {
        a->min_i = v.i < a->min_i ? v.i : a->min_i;
        a->max_i = v.i > a->max_i ? v.i : a->max_i;
    } else {
        a->min_f = v.f < a->min_f ? v.f : a->min_f;
        a->max_f = v.f > a->max_f ? v.f : a->max_f;
    }
}

static enum kap_reduce_choice add_value(void *acc, const struct kap_reduce_config *c, struct kap_value v,
                                        const struct kap_point *p)
{
    union kap_ring_cell cell = { .i = v.i };
    if (v.type == KAP_FLOAT)
        cell.f = v.f;
    update_bounds(acc, cell);
    return KAP_REDUCE_PASS;
}

/* Switches to the float bounds, because a float has followed integers. */
static void convert_to_floats(void *acc)
{
    struct acc *a = acc;
    a->is_int = false;
    a->min_f = (double)a->min_i;
    a->max_f = (double)a->max_i;
}

static void compute_result(void *acc, const struct kap_reduce_config *c, struct kap_results *out)
{
    const struct acc *a = acc;
    kap_results_add(out, (struct kap_reduce_result){ .v = a->is_int ? kap_value_i(kap_sub_wrap(a->max_i, a->min_i))
                                                                    : kap_value_f(a->max_f - a->min_f) });
}

/* Adds the values of a span to the result for a part of the window (sliding.h), whose `v` is the minimum and `w` the
 * maximum. */
static void scan_span(struct kap_sliding_part *p, const struct kap_ring_span *span, enum kap_type type, uint64_t at)
{
    struct acc a;
    reset_acc(&a, NULL, type);
    if (p->has_points && type == KAP_INT) {
        a.min_i = p->v.i;
        a.max_i = p->w.i;
    } else if (p->has_points) {
        a.min_f = p->v.f;
        a.max_f = p->w.f;
    }
    for (uint32_t i = 0; i < span->n; i++)
        update_bounds(&a, span->v[i]);
    p->has_points = true;
    if (type == KAP_INT) {
        p->v.i = a.min_i;
        p->w.i = a.max_i;
    } else {
        p->v.f = a.min_f;
        p->w.f = a.max_f;
    }
}

/* Merges the minimum and maximum of a later part into `p`. */
static void join_parts(struct kap_sliding_part *p, const struct kap_sliding_part *later, enum kap_type type)
{
    if (type == KAP_INT) {
        p->v.i = later->v.i < p->v.i ? later->v.i : p->v.i;
        p->w.i = later->w.i > p->w.i ? later->w.i : p->w.i;
    } else {
        p->v.f = later->v.f < p->v.f ? later->v.f : p->v.f;
        p->w.f = later->w.f > p->w.f ? later->w.f : p->w.f;
    }
}

/* Computes the spread of a whole window at once from its column of values. */
static void reduce_column(void *acc, const struct kap_reduce_config *c, const struct kap_reduce_column *col,
                          struct kap_results *out)
{
    static const struct kap_part_ops ops = { scan_span, join_parts };
    const struct kap_sliding_part p = kap_sliding_aggregate(&((struct acc *)acc)->sliding, &ops, col);
    kap_results_add(out, (struct kap_reduce_result){ .v = col->type == KAP_INT ? kap_value_i(kap_sub_wrap(p.w.i, p.v.i))
                                                                               : kap_value_f(p.w.f - p.v.f) });
}

static void free_acc_memory(void *acc)
{
    kap_sliding_done(&((struct acc *)acc)->sliding);
}

static void save_acc(const void *acc, struct kap_snap *w)
{
    const struct acc *a = acc;
    kap_snap_i64(w, a->min_i);
    kap_snap_i64(w, a->max_i);
    kap_snap_f64(w, a->min_f);
    kap_snap_f64(w, a->max_f);
}

static void load_acc(void *acc, struct kap_snap *r)
{
    struct acc *a = acc;
    a->min_i = kap_snap_get_i64(r);
    a->max_i = kap_snap_get_i64(r);
    a->min_f = kap_snap_get_f64(r);
    a->max_f = kap_snap_get_f64(r);
}

static const struct kap_reducer reducer = {
    .name = "spread",
    .accepts = KAP_ACCEPT_NUMBERS,
    .reset = reset_acc,
    .add = add_value,
    .to_floats = convert_to_floats,
    .emit = compute_result,
    .column = reduce_column,
    .column_accepts = KAP_ACCEPT_NUMBERS,
    .done = free_acc_memory,
    .save = save_acc,
    .load = load_acc,
};

KAP_REDUCE_NODE(spread, "spread", KAP_EDGE_STREAM, "(field string)", kap_reduce_args,
                "The difference of the largest and the smallest value of a field.");
