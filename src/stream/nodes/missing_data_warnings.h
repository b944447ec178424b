/* Data that say nothing about the present may change the level of an alert, or keep it for ever. The options against that are off by
 * default, as Kapacitor has none of them. Threads: all; graphs are only read. */
#ifndef KAP_STREAM_NODES_MISSING_DATA_WARNINGS_H
#define KAP_STREAM_NODES_MISSING_DATA_WARNINGS_H

#include "lang/pipeline/graph.h"

/* The task has an alert, and the node's data leave it only through alerts. The defaults of the configuration apply to such nodes
 * alone, so that what other tasks write stays complete and real. */
bool kap_serves_only_alerts(const struct kap_graph_node *node);

/* Calls fn for each node whose alerts lack such an option. Without `has_config` the defaults of the server are not known, and only what
 * is particular to the script is reported. */
void kap_graph_missing_data_warnings(const struct kap_graph *g, bool has_config,
                                     void (*fn)(void *ctx, const struct kap_graph_node *node, const char *text),
                                     void *ctx);

#endif
