/* Declares the TICKscript node sideload(), which adds fields and tags to points, such as a threshold for each host. It
 * looks them up in files or in the response of a URL. sideload_source.h loads the values, and sideload_reload.h reloads
 * them. */
#ifndef KAP_STREAM_NODES_SIDELOAD_H
#define KAP_STREAM_NODES_SIDELOAD_H

#include "stream/runtime/node.h"

extern const struct kap_node_type kap_node_sideload;

#endif
