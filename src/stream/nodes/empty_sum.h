/* The type of a sum over no values, before its group has had a value. InfluxDB keeps the first type of a field and refuses
 * others, so a 0 of the wrong type would cost all later sums. */
#ifndef KAP_STREAM_NODES_EMPTY_SUM_H
#define KAP_STREAM_NODES_EMPTY_SUM_H

#include "stream/runtime/node.h"

/* The type of the field in the present batch, before nodes above `n` dropped its points. MISSING: it is unknown. */
enum kap_type kap_zero_find_type(const struct kap_node *n, struct kap_group *kg, const struct kap_sym *field);
/* True: no 0 is better than one of a guessed type, as the node's results go to InfluxDB and to no alert. */
bool kap_zero_needs_type(const struct kap_graph_node *node);

#endif
