/* The count() node: the number of values of a field. It is a reducer, whose callbacks and surrounding node reduce.h
 * describes. */
#include "stream/nodes/aggregates/reduce.h"
#include "stream/nodes/nodes.h"
#include "stream/runtime/window_fold.h"

/* The accumulator of a group. */
struct acc {
    /* Number of values so far. */
    int64_t n;
};

static void reset_acc(void *acc, const struct kap_reduce_config *c, enum kap_type type)
{
    ((struct acc *)acc)->n = 0;
}

static enum kap_reduce_choice add_value(void *acc, const struct kap_reduce_config *c, struct kap_value v,
                                        const struct kap_point *p)
{
    ((struct acc *)acc)->n++;
    return KAP_REDUCE_PASS;
}

static void compute_result(void *acc, const struct kap_reduce_config *c, struct kap_results *out)
{
    kap_results_add(out, (struct kap_reduce_result){ .v = kap_value_i(((struct acc *)acc)->n) });
}

/* Counts a whole window at once. Every point of the column has the field, so the result is the number of points. */
static void count_column(void *acc, const struct kap_reduce_config *c, const struct kap_reduce_column *col,
                         struct kap_results *out)
{
    kap_results_add(out, (struct kap_reduce_result){ .v = kap_value_i((int64_t)kap_fold_count_points(col->ring, 0)) });
}

static void save_acc(const void *acc, struct kap_snap *w)
{
    kap_snap_i64(w, ((const struct acc *)acc)->n);
}

static void load_acc(void *acc, struct kap_snap *r)
{
    ((struct acc *)acc)->n = kap_snap_get_i64(r);
}

static const struct kap_reducer reducer = {
    .name = "count",
    .ignores_values = true,
    .accepts = KAP_ACCEPT_ALL,
    .has_empty_result = true,
    .fold = KAP_FOLD_COUNT,
    .reset = reset_acc,
    .add = add_value,
    .emit = compute_result,
    .column = count_column,
    .column_accepts = KAP_ACCEPT_ALL,
    .save = save_acc,
    .load = load_acc,
};

KAP_REDUCE_NODE(count_field, "count", KAP_EDGE_STREAM, "(field string)", kap_reduce_args,
                "The number of values of a field; 0 over no values.");
