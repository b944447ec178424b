/* A node that does nothing. stats() and deadman() count the points that a node emits, so they add a noop as the child
 * of a node that has none (see stats.h). Scripts cannot create it. */
#include "stream/runtime/columns.h"
#include "stream/nodes/nodes.h"

/* Adds nothing, as the node reads no fields. Without this callback, a window above would have to keep all fields. */
static void add_needed_columns(const struct kap_graph_node *node, struct kap_columns *c)
{
}

static const struct kap_node_run run = { .needed_columns = add_needed_columns };

const struct kap_node_type kap_node_noop = {
    .kind = "noop",
    .shown = "NoOpNode",
    .doc = "Does nothing. Added below a node without children whose statistics are asked for.",
    .signature = "()",
    .wants = KAP_EDGE_ANY,
    .provides = KAP_EDGE_SAME,
    .run = &run,
};
