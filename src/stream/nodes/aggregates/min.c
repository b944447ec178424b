/* The TICKscript node min(), which selects the point with the smallest value of a field. The functions are shared with
 * max() in extreme.h. KAP_REDUCE_NODE (reduce.h) builds the node from `reducer` and `struct acc`. */
#include "stream/nodes/aggregates/extreme.h"
#include "stream/nodes/nodes.h"

/* The accumulator: what one group has computed so far. */
struct acc {
    struct kap_extreme extreme;
};

static const struct kap_reducer reducer = {
    .name = "min",
    .accepts = KAP_ACCEPT_NUMBERS,
    .is_selector = true,
    .rank = KAP_RANK_SMALLEST,
    .fold = KAP_FOLD_MIN,
    .reset = kap_extreme_reset,
    .add = kap_min_add,
    .to_floats = kap_extreme_to_floats,
    .pick_column = kap_min_pick,
    .column_accepts = KAP_ACCEPT_NUMBERS,
    .done = kap_extreme_done,
    .save = kap_extreme_save,
    .load = kap_extreme_load,
};

KAP_REDUCE_NODE(min, "min", KAP_EDGE_STREAM, "(field string)", kap_reduce_args,
                "The point with the smallest value of a field.");
