/* The difference() node: emits for each point the difference between its value and that of the previous point. It is a
 * reducer, whose callbacks and surrounding node reduce.h describes. */
#include "stream/nodes/aggregates/reduce.h"
#include "stream/nodes/nodes.h"

/* The accumulator of a group. */
struct acc {
    /* `time_ns` and `v` are valid; `diff` has not been emitted yet. */
    bool has_value, has_diff;
    /* The time of the latest point. */
    int64_t time_ns;
    /* The value of the latest point, and its difference from the value before. */
    struct kap_value v, diff;
};

static void reset_acc(void *acc, const struct kap_reduce_config *c, enum kap_type type)
{
    *(struct acc *)acc = (struct acc){ 0 };
}

/* Adds a value. Of consecutive points with the same time only the first is used. */
static enum kap_reduce_choice add_value(void *acc, const struct kap_reduce_config *c, struct kap_value v,
                                        const struct kap_point *p)
{
    struct acc *a = acc;
    if (a->has_value && a->time_ns == p->time_ns)
        return KAP_REDUCE_PASS;
    if (a->has_value) {
        a->diff = v.type == KAP_INT ? kap_value_i(kap_sub_wrap(v.i, a->v.i)) : kap_value_f(v.f - a->v.f);
        a->has_diff = true;
    }
    a->has_value = true;
    a->time_ns = p->time_ns;
    a->v = v;
    return KAP_REDUCE_PASS;
}

static void to_floats(void *acc)
{
    struct acc *a = acc;
    a->v = kap_as_float(a->v);
}

static void compute_result(void *acc, const struct kap_reduce_config *c, struct kap_results *out)
{
    struct acc *a = acc;
    if (!a->has_diff)
        return;
    a->has_diff = false;
    kap_results_add(out, (struct kap_reduce_result){ .v = a->diff, .has_time = true, .time_ns = a->time_ns });
}

static void save_acc(const void *acc, struct kap_snap *w)
{
    const struct acc *a = acc;
    kap_snap_u64(w, a->has_value);
    kap_snap_i64(w, a->time_ns);
    kap_snap_value(w, &a->v);
}

static void load_acc(void *acc, struct kap_snap *r)
{
    struct acc *a = acc;
    a->has_value = kap_snap_get_u64(r) != 0;
    a->time_ns = kap_snap_get_i64(r);
    a->v = kap_snap_get_value(r);
}

static int64_t get_latest_ns(const void *acc)
{
    return ((const struct acc *)acc)->time_ns;
}

static const struct kap_reducer reducer = {
    .name = "difference",
    .accepts = KAP_ACCEPT_NUMBERS,
    .is_transform = true,
    .reset = reset_acc,
    .add = add_value,
    .to_floats = to_floats,
    .emit = compute_result,
    .save = save_acc,
    .load = load_acc,
    .lookback = kap_lookback_one_point,
    .latest_ns = get_latest_ns,
};

KAP_REDUCE_NODE(difference, "difference", KAP_EDGE_SAME, "(field string)", kap_reduce_args,
                "The difference between the value of a point and that of the previous one.");
