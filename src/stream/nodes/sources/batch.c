/* The batch node, which is the root of every batch task. It only gives the task's query nodes a parent, and processes
 * no data itself. */
#include "stream/nodes/nodes.h"

static const struct kap_node_run run = { 0 };

const struct kap_node_type kap_node_batch = {
    .name = "batch",
    .kind = "batch",
    .doc = "The root of a batch task: its query children fetch data from InfluxDB on a schedule.",
    .signature = "()",
    .wants = KAP_EDGE_NONE,
    .provides = KAP_EDGE_BATCH,
    .run = &run,
};
