/* Lets other nodes inspect a default() node, which gives points the fields and tags that they lack. */
#ifndef KAP_STREAM_NODES_DEFAULT_H
#define KAP_STREAM_NODES_DEFAULT_H

#include "lang/pipeline/graph.h"

/* Returns whether `text` is the node's default for any tag, or else for any field. */
bool kap_default_has_text(const struct kap_graph_node *node, struct kap_str text, bool is_tag);

#endif
