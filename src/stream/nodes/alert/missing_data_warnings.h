/* Warns about alerts that are not protected against absent or old data. Such data can change the level of an alert
 * wrongly, or leave it unchanged for ever. The options against that (keepLevelOnError, maxAge and fillAbsent) are off
 * by default, because Kapacitor 1.5.7 has none of them. `kapacitor check` and the console show the warnings.
 *
 * The functions only read the task's graph, so any thread may call them. */
#ifndef KAP_STREAM_NODES_MISSING_DATA_WARNINGS_H
#define KAP_STREAM_NODES_MISSING_DATA_WARNINGS_H

#include "lang/pipeline/graph.h"

/* Calls `fn` with the node and the text of each warning. If `has_config` is false, the server's defaults are unknown,
 * and only risks that are particular to this script are reported. */
void kap_graph_missing_data_warnings(const struct kap_graph *g, bool has_config,
                                     void (*fn)(void *ctx, const struct kap_graph_node *node, const char *text),
                                     void *ctx);

#endif
