/* stats: a source of its own that emits how many points another node has emitted. Counts continue after a restart. */
#ifndef KAP_STREAM_NODES_STATS_H
#define KAP_STREAM_NODES_STATS_H

#include "lang/pipeline/graph.h"

/* Adds a stats source about `node` to the graph, and a noop below the node when it has no children. */
enum kap_status kap_stats_add(struct kap_graph_node *node, int64_t interval_ns, bool align, struct kap_graph_node **ret,
                              struct kap_error *err);

/* The interval of a stats node; 0: it is another kind. */
int64_t kap_stats_interval(const struct kap_graph_node *node);

/* The node that a stats node counts; NULL: it is another kind. */
const struct kap_graph_node *kap_stats_source(const struct kap_graph_node *node);

/* Whether an interval can be judged though the state of its beginning was saved and loaded meanwhile: the task was away for
 * a hundredth of it at most, as when it is defined anew. Otherwise points may have been missed. */
bool kap_stats_go_on(int64_t interval_ns, int64_t saved_ns, int64_t now_ns);

#endif
