/* The TICKscript node stats(). At each interval it emits, for each group, the total number of points that another node
 * (its *source*) has emitted. deadman() builds on it to detect missing data. In the task's graph a stats node is a
 * root, not a child of its source. The counts continue after a restart. */
#ifndef KAP_STREAM_NODES_STATS_H
#define KAP_STREAM_NODES_STATS_H

#include "lang/pipeline/graph.h"

struct kap_node;

/* Adds a stats node that counts the output of `node` to the graph, and returns it in `*ret`. If `node` has no children,
 * a noop node is added below it. Call it only while the graph is being built. */
enum kap_status kap_stats_add(struct kap_graph_node *node, int64_t interval_ns, bool align, struct kap_graph_node **ret,
                              struct kap_error *err);

/* Returns the interval of a stats node in nanoseconds, or 0 for any other node. */
int64_t kap_stats_interval(const struct kap_graph_node *node);

/* Returns the node whose output a stats node counts, or NULL for any other node. */
const struct kap_graph_node *kap_stats_source(const struct kap_graph_node *node);

/* Returns whether the node `stats` can still report the interval in which a snapshot was saved at `saved_ns`. It can if
 * it will count all points since then, or if the task has stopped for at most a hundredth of an interval, as in a
 * reload on a single server. Call it on the task's thread, while `n`, a node of the same task, loads that snapshot. */
bool kap_stats_can_resume(const struct kap_node *n, const struct kap_graph_node *stats, int64_t saved_ns);

#endif
