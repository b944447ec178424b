/* Warns about alerts that old points can mislead. A `from` node drops such points by default only if it serves nothing
 * but alerts. `kapacitor check -config` and the console show the warnings.
 *
 * The functions only read the task's graph, so any thread may call them. */
#ifndef KAP_STREAM_NODES_MISSING_DATA_WARNINGS_H
#define KAP_STREAM_NODES_MISSING_DATA_WARNINGS_H

#include "lang/pipeline/graph.h"

/* Calls `fn` with the node and the text of each warning. */
void kap_graph_missing_data_warnings(const struct kap_graph *g,
                                     void (*fn)(void *ctx, const struct kap_graph_node *node, const char *text),
                                     void *ctx);

#endif
