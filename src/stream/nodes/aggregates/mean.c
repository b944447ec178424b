/* The TICKscript node mean(), which computes the arithmetic mean of a field. This file supplies the callbacks of a
 * struct kap_reducer, and KAP_REDUCE_NODE (reduce.h) builds the node around them. */
#include "stream/nodes/aggregates/sliding.h"
#include "stream/nodes/nodes.h"
#include "stream/runtime/window_fold.h"

/* The accumulator: what one group has computed so far. */
struct acc {
    /* All values so far are integers, and are summed in `sum_i` instead of `sum_f`. */
    bool is_int;
    /* Number of values, and their sum as an integer, which avoids rounding until the division. */
    int64_t n, sum_i;
    double sum_f;
    /* Partial sums that reduce_column() reuses for the next, overlapping window. */
    struct kap_sliding sliding;
};

static void reset_acc(void *acc, const struct kap_reduce_config *c, enum kap_type type)
{
    struct acc *a = acc;
    a->is_int = type == KAP_INT;
    a->n = a->sum_i = 0;
    a->sum_f = 0;
}

static enum kap_reduce_choice add_value(void *acc, const struct kap_reduce_config *c, struct kap_value v,
                                        const struct kap_point *p)
{
    struct acc *a = acc;
    a->n++;
    if (a->is_int)
        a->sum_i = kap_add_wrap(a->sum_i, v.i);
    else
        a->sum_f += v.f;
    return KAP_REDUCE_PASS;
}

/* Switches to the float sum, because a float has followed integers. */
static void convert_to_floats(void *acc)
{
    struct acc *a = acc;
    a->is_int = false;
    a->sum_f = (double)a->sum_i;
}

static void compute_result(void *acc, const struct kap_reduce_config *c, struct kap_results *out)
{
    const struct acc *a = acc;
    const double sum = a->is_int ? (double)a->sum_i : a->sum_f;
    kap_results_add(out, (struct kap_reduce_result){ .v = kap_value_f(sum / (double)a->n) });
}

/* Computes the mean of a whole window at once from its column of values. */
static void reduce_column(void *acc, const struct kap_reduce_config *c, const struct kap_reduce_column *col,
                          struct kap_results *out)
{
    const double sum = kap_as_double(kap_sliding_sum(&((struct acc *)acc)->sliding, col));
    kap_results_add(out,
                    (struct kap_reduce_result){ .v = kap_value_f(sum / (double)kap_fold_count_points(col->ring, 0)) });
}

static void free_acc_memory(void *acc)
{
    kap_sliding_done(&((struct acc *)acc)->sliding);
}

static void save_acc(const void *acc, struct kap_snap *w)
{
    const struct acc *a = acc;
    kap_snap_i64(w, a->n);
    kap_snap_i64(w, a->sum_i);
    kap_snap_f64(w, a->sum_f);
}

static void load_acc(void *acc, struct kap_snap *r)
{
    struct acc *a = acc;
    a->n = kap_snap_get_i64(r);
    a->sum_i = kap_snap_get_i64(r);
    a->sum_f = kap_snap_get_f64(r);
}

static const struct kap_reducer reducer = {
    .name = "mean",
    .accepts = KAP_ACCEPT_NUMBERS,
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

KAP_REDUCE_NODE(mean, "mean", KAP_EDGE_STREAM, "(field string)", kap_reduce_args,
                "The arithmetic mean of the values of a field, a float.");
