/* The TICKscript node sum(), which adds up the values of a field. This file supplies the callbacks of a struct
 * kap_reducer, and KAP_REDUCE_NODE (reduce.h) builds the node around them. */
#include "stream/nodes/aggregates/sliding.h"
#include "stream/nodes/nodes.h"

/* The accumulator: what one group has computed so far. */
struct acc {
    /* The sum: a float, or an integer that wraps around on overflow. */
    struct kap_value v;
    /* Partial sums that reduce_column() reuses for the next, overlapping window. */
    struct kap_sliding sliding;
};

static void reset_acc(void *acc, const struct kap_reduce_config *c, enum kap_type type)
{
    ((struct acc *)acc)->v = type == KAP_INT ? kap_value_i(0) : kap_value_f(0);
}

static enum kap_reduce_choice add_value(void *acc, const struct kap_reduce_config *c, struct kap_value v,
                                        const struct kap_point *p)
{
    struct acc *a = acc;
    if (v.type == KAP_INT)
        a->v.i = kap_add_wrap(a->v.i, v.i);
    else
        a->v.f += v.f;
    return KAP_REDUCE_PASS;
}

/* Converts the sum to a float, because a float has followed integers. */
static void convert_to_floats(void *acc)
{
    struct acc *a = acc;
    a->v = kap_as_float(a->v);
}

static void compute_result(void *acc, const struct kap_reduce_config *c, struct kap_results *out)
{
    kap_results_add(out, (struct kap_reduce_result){ .v = ((struct acc *)acc)->v });
}

/* Computes the sum of a whole window at once from its column of values. */
static void reduce_column(void *acc, const struct kap_reduce_config *c, const struct kap_reduce_column *col,
                          struct kap_results *out)
{
    kap_results_add(out, (struct kap_reduce_result){ .v = kap_sliding_sum(&((struct acc *)acc)->sliding, col) });
}

static void free_acc_memory(void *acc)
{
    kap_sliding_done(&((struct acc *)acc)->sliding);
}

static void save_acc(const void *acc, struct kap_snap *w)
{
    kap_snap_value(w, &((const struct acc *)acc)->v);
}

static void load_acc(void *acc, struct kap_snap *r)
{
    ((struct acc *)acc)->v = kap_snap_get_value(r);
}

static const struct kap_reducer reducer = {
    .name = "sum",
    .accepts = KAP_ACCEPT_NUMBERS,
    .has_empty_result = true,
    .has_typed_zero = true,
    .fold = KAP_FOLD_SUM,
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

KAP_REDUCE_NODE(sum, "sum", KAP_EDGE_STREAM, "(field string)", kap_reduce_args,
                "The sum of the values of a field, of the field's type; 0 over no values. Until a group has had a "
                "value, the type is that in the window above `where`. If it is still unknown, the 0 is a float, or is "
                "left out if it would go to `influxDBOut` and to no alert.");
