/* Finds the type of the 0 that sum() emits for an empty batch, before its group has had any value. InfluxDB keeps the
 * first type that is written to a field and refuses others. So a 0 of the wrong type would make it refuse all later
 * sums. reduce.c uses these functions.
 *
 * Threads: the worker of the task instance. */
#ifndef KAP_STREAM_NODES_EMPTY_SUM_H
#define KAP_STREAM_NODES_EMPTY_SUM_H

#include "stream/runtime/node.h"

/* Returns the type that the field had in the present batch, before nodes above `n` dropped its points. Returns
 * KAP_MISSING if it is unknown. */
enum kap_type kap_zero_find_type(const struct kap_node *n, struct kap_group *kg, const struct kap_sym *field);
/* Returns true if the node should emit no 0 at all rather than one of a guessed type. That is the case if its results
 * go to InfluxDB and to no alert. */
bool kap_zero_needs_type(const struct kap_graph_node *node);

#endif
