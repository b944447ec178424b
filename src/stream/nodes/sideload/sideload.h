/* Declares the TICKscript node sideload(), which adds fields and tags to points, such as a threshold for each host. It
 * looks them up in files or in the response of a URL. sideload_source.h loads the values, and sideload_reload.h reloads
 * them. */
#ifndef KAP_STREAM_NODES_SIDELOAD_H
#define KAP_STREAM_NODES_SIDELOAD_H

#include "stream/runtime/node.h"

extern const struct kap_node_type kap_node_sideload;

/* Returns whether a sideload() node sets the tag, or else the field, with this name. */
bool kap_sideload_sets_key(const struct kap_graph_node *node, const struct kap_sym *key, bool is_tag);

#endif
