/* The TICKscript node last(), which selects the point with the latest time. This file supplies the function as a struct
 * kap_reducer, and KAP_REDUCE_NODE (reduce.h) builds the node around it. Code shared with first() is in select.h. */
#include "stream/nodes/aggregates/reduce.h"
#include "stream/nodes/aggregates/select.h"
#include "stream/nodes/nodes.h"

/* Selects the point if it is later than the one selected so far. Among points with equal times the largest value
 * wins. */
static enum kap_reduce_choice add_value(void *acc, const struct kap_reduce_config *c, struct kap_value v,
                                        const struct kap_point *p)
{
    struct kap_select *a = acc;
    const bool is_better = p->time_ns > a->time_ns || (p->time_ns == a->time_ns && kap_select_cmp(a, &v) > 0);
    return a->has_value && !is_better ? KAP_REDUCE_PASS : kap_select_set(a, &v, p->time_ns);
}

/* The accumulator: what one group has computed so far. */
struct acc {
    struct kap_select chosen;
};

static const struct kap_reducer reducer = {
    .name = "last",
    .accepts = KAP_ACCEPT_ALL,
    .is_selector = true,
    .rank = KAP_RANK_LATEST,
    .reset = kap_select_reset,
    .add = add_value,
    .to_floats = kap_select_to_floats,
    .pick_column = kap_last_pick,
    .column_accepts = KAP_ACCEPT_NUMBERS,
    .done = kap_select_done,
    .save = kap_select_save,
    .load = kap_select_load,
};

KAP_REDUCE_NODE(last, "last", KAP_EDGE_STREAM, "(field string)", kap_reduce_args, "The point with the latest time.");
