/* Snapshots of a task whose script has changed. Nodes with the same lineage keep their state, and the others may get one from
 * the past (save.c). Threads: any. */
#ifndef KAP_STREAM_RUNTIME_KEPT_NODES_H
#define KAP_STREAM_RUNTIME_KEPT_NODES_H

#include "base/buf.h"
#include "lang/pipeline/graph.h"

/* By the index of each node of the graph: whether the snapshot has a state for it. Settles the graph. Owned. */
bool *kap_snapshot_kept_nodes(struct kap_graph *g, struct kap_str snapshot);
/* Appends one snapshot made of two of this graph: the nodes that `kept` marks from the first, the others from the second. */
void kap_snapshot_merge(const struct kap_graph *g, const bool *kept, struct kap_str of_kept, struct kap_str of_others,
                        struct kap_buf *out);

#endif
