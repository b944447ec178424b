/* Defines `stream`, the root node of a stream task in TICKscript. It stands for all points of the task's databases,
 * from which its `from` children (from.h) select. The node does no work of its own, so it has no callbacks. */
#include "stream/nodes/sources/from.h"

static const struct kap_node_run run = { 0 };

const struct kap_node_type kap_node_stream = {
    .name = "stream",
    .kind = "stream",
    .doc = "The root of a stream task: all points of the databases and retention policies of the task.",
    .signature = "()",
    .wants = KAP_EDGE_NONE,
    .provides = KAP_EDGE_STREAM,
    .run = &run,
};
