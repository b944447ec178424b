/* sideload: values from files or from a URL that are added to points. */
#ifndef KAP_STREAM_NODES_SIDELOAD_H
#define KAP_STREAM_NODES_SIDELOAD_H

#include "stream/runtime/node.h"

extern const struct kap_node_type kap_node_sideload;

#endif
