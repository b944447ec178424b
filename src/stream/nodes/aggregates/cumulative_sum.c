/* The cumulativeSum() node: emits for each point the sum of a field's values so far. It is a reducer, whose callbacks
 * and surrounding node reduce.h describes. */
#include "stream/nodes/aggregates/reduce.h"
#include "stream/nodes/nodes.h"

/* The accumulator of a group. */
struct acc {
    /* At least one value was added. */
    bool has_value;
    /* The time of the latest point. */
    int64_t time_ns;
    /* The sum, in the type of the field. Integers wrap around, as in Go. */
    struct kap_value sum;
};

static void reset_acc(void *acc, const struct kap_reduce_config *c, enum kap_type type)
{
    *(struct acc *)acc = (struct acc){ .sum = type == KAP_INT ? kap_value_i(0) : kap_value_f(0) };
}

static enum kap_reduce_choice add_value(void *acc, const struct kap_reduce_config *c, struct kap_value v,
                                        const struct kap_point *p)
{
    struct acc *a = acc;
    if (v.type == KAP_INT)
        a->sum.i = kap_add_wrap(a->sum.i, v.i);
    else
        a->sum.f += v.f;
    a->time_ns = p->time_ns;
    a->has_value = true;
    return KAP_REDUCE_PASS;
}

static void to_floats(void *acc)
{
    struct acc *a = acc;
    a->sum = kap_as_float(a->sum);
}

static void compute_result(void *acc, const struct kap_reduce_config *c, struct kap_results *out)
{
    const struct acc *a = acc;
    if (a->has_value)
        kap_results_add(out, (struct kap_reduce_result){ .v = a->sum, .has_time = true, .time_ns = a->time_ns });
}

static void save_acc(const void *acc, struct kap_snap *w)
{
    const struct acc *a = acc;
    kap_snap_u64(w, a->has_value);
    kap_snap_i64(w, a->time_ns);
    kap_snap_value(w, &a->sum);
}

static void load_acc(void *acc, struct kap_snap *r)
{
    struct acc *a = acc;
    a->has_value = kap_snap_get_u64(r) != 0;
    a->time_ns = kap_snap_get_i64(r);
    a->sum = kap_snap_get_value(r);
}

/* Reports that the sum depends on all points that ever arrived, so a backfill cannot rebuild it. */
static void get_lookback(const struct kap_reduce_config *c, struct kap_node_lookback *ret)
{
    ret->is_unlimited = true;
}

static const struct kap_reducer reducer = {
    .name = "cumulativeSum",
    .accepts = KAP_ACCEPT_NUMBERS,
    .is_transform = true,
    .reset = reset_acc,
    .add = add_value,
    .to_floats = to_floats,
    .emit = compute_result,
    .save = save_acc,
    .load = load_acc,
    .lookback = get_lookback,
};

KAP_REDUCE_NODE(cumulative_sum, "cumulativeSum", KAP_EDGE_SAME, "(field string)", kap_reduce_args,
                "The sum of all values so far.");
