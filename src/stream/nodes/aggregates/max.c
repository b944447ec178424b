/* The TICKscript node max(), which selects the point with the largest value of a field. The functions are shared with
 * min() in extreme.h. KAP_REDUCE_NODE (reduce.h) builds the node from `reducer` and `struct acc`. */
#include "stream/nodes/aggregates/extreme.h"
#include "stream/nodes/nodes.h"

/* The accumulator: what one group has computed so far. */
struct acc {
    struct kap_extreme extreme;
};

static const struct kap_reducer reducer = {
    .name = "max",
    .accepts = KAP_ACCEPT_NUMBERS,
    .is_selector = true,
    .rank = KAP_RANK_LARGEST,
    .fold = KAP_FOLD_MAX,
    .reset = kap_extreme_reset,
    .add = kap_max_add,
    .to_floats = kap_extreme_to_floats,
    .pick_column = kap_max_pick,
    .column_accepts = KAP_ACCEPT_NUMBERS,
    .done = kap_extreme_done,
    .save = kap_extreme_save,
    .load = kap_extreme_load,
};

KAP_REDUCE_NODE(max, "max", KAP_EDGE_STREAM, "(field string)", kap_reduce_args,
                "The point with the largest value of a field.");
