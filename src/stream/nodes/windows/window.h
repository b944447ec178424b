/* Lets a node inspect the data of a window() node above it. sum() uses this to find the type of a field when a where()
 * in between has dropped all points of a batch (empty_sum.h). The window node itself is explained in window.c. */
#ifndef KAP_STREAM_NODES_WINDOW_H
#define KAP_STREAM_NODES_WINDOW_H

#include "stream/runtime/node.h"

/* Returns the type (KAP_INT or KAP_FLOAT) of the first number in `field`, in the window of the group `kg`. Returns
 * KAP_MISSING if there is none. Call it on the task's worker thread, while the node `below` processes a batch that
 * `window` is emitting. */
enum kap_type kap_window_find_number_type(const struct kap_node *below, const struct kap_graph_node *window,
                                          struct kap_group *kg, const struct kap_sym *field);

#endif
