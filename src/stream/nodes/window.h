/* What the nodes below a window may ask about it. */
#ifndef KAP_STREAM_NODES_WINDOW_H
#define KAP_STREAM_NODES_WINDOW_H

#include "stream/runtime/node.h"

/* The type of the first number in a field of the batch that `window` is emitting to `below`. MISSING: there is none. */
enum kap_type kap_window_find_number_type(const struct kap_node *below, const struct kap_graph_node *window,
                                          struct kap_group *kg, const struct kap_sym *field);

#endif
