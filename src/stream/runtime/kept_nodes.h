/* Helps to carry a task's state over an edit of its script.
 *
 * A node keeps its state if its *lineage*, a hash of the node and all its ancestors, is the same as in the snapshot.
 * The other nodes may get a state from a backfill with past points. These functions find the nodes that keep their
 * state, and combine both states into one snapshot. They are implemented in save.c. Any thread may call them. */
#ifndef KAP_STREAM_RUNTIME_KEPT_NODES_H
#define KAP_STREAM_RUNTIME_KEPT_NODES_H

#include "base/containers/buf.h"
#include "lang/pipeline/graph.h"

/* Returns an array that says, for each node index of `g`, whether the snapshot has a usable state for that node. The
 * caller frees it. As a side effect the graph is finalized with kap_graph_settle(). */
bool *kap_snapshot_kept_nodes(struct kap_graph *g, struct kap_str snapshot);
/* Appends to `out` a snapshot that combines two snapshots of graph `g`. The nodes for which `kept` is true get their
 * state from `of_kept`, and the others from `of_others`. A `stats` node among the others gets the groups of both. */
void kap_snapshot_merge(const struct kap_graph *g, const bool *kept, struct kap_str of_kept, struct kap_str of_others,
                        struct kap_buf *out);

#endif
