/* stats: a source of its own that emits how many points another node has emitted. Counts continue after a restart. */
#ifndef KAP_STREAM_NODES_STATS_H
#define KAP_STREAM_NODES_STATS_H

#include "lang/pipeline/graph.h"

struct kap_node;

/* Adds a stats source about `node` to the graph, and a noop below the node when it has no children. */
enum kap_status kap_stats_add(struct kap_graph_node *node, int64_t interval_ns, bool align, struct kap_graph_node **ret,
                              struct kap_error *err);

/* The interval of a stats node; 0: it is another kind. */
int64_t kap_stats_interval(const struct kap_graph_node *node);

/* The node that a stats node counts; NULL: it is another kind. */
const struct kap_graph_node *kap_stats_source(const struct kap_graph_node *node);

/* While `n` is loaded: whether the stats node can report the interval in which the state was saved. It can if it will count all
 * points since then, or if the task was away for a hundredth of an interval at most, as in a reload on a single server. */
bool kap_stats_can_resume(const struct kap_node *n, const struct kap_graph_node *stats, int64_t saved_ns);

#endif
