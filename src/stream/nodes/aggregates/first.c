/* The first() node: selects the point with the earliest time. It is a reducer (reduce.h) on top of select.h, which
 * keeps the selected value. */
#include "stream/nodes/aggregates/reduce.h"
#include "stream/nodes/aggregates/select.h"
#include "stream/nodes/nodes.h"

/* Returns true if a point is to replace the selected one. The earlier point wins. Among points of the same time the
 * largest value wins, but for booleans false does. */
static bool is_better(const struct kap_select *a, const struct kap_value *v, int64_t time_ns)
{
    if (time_ns != a->time_ns)
        return time_ns < a->time_ns;
    const int order = kap_select_cmp(a, v);
    return v->type == KAP_BOOL ? order < 0 : order > 0;
}

static enum kap_reduce_choice add_value(void *acc, const struct kap_reduce_config *c, struct kap_value v,
                                        const struct kap_point *p)
{
    struct kap_select *a = acc;
    return a->has_value && !is_better(a, &v, p->time_ns) ? KAP_REDUCE_PASS : kap_select_set(a, &v, p->time_ns);
}

/* The accumulator of a group. */
struct acc {
    struct kap_select chosen;
};

static const struct kap_reducer reducer = {
    .name = "first",
    .accepts = KAP_ACCEPT_ALL,
    .is_selector = true,
    .reset = kap_select_reset,
    .add = add_value,
    .to_floats = kap_select_to_floats,
    .pick_column = kap_first_pick,
    .column_accepts = KAP_ACCEPT_NUMBERS,
    .done = kap_select_done,
    .save = kap_select_save,
    .load = kap_select_load,
};

KAP_REDUCE_NODE(first, "first", KAP_EDGE_STREAM, "(field string)", kap_reduce_args,
                "The point with the earliest time.");
