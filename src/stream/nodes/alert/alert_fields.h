/* Gives other modules access to some settings of an alert node in a graph: its topic, its category and the fields that
 * it reads. Normally an alert node reads all fields, because its events carry them to the handlers.
 *
 * Threads: any. The module has no state of its own. */
#ifndef KAP_STREAM_NODES_ALERT_FIELDS_H
#define KAP_STREAM_NODES_ALERT_FIELDS_H

#include "stream/runtime/columns.h"

/* Declares that the node's handlers read only `handler_columns`, so that windows above the node can drop other fields.
 * This is for backtests, whose events are only counted. Call it before the graph runs. The columns must outlive the
 * graph. */
void kap_alert_limit_fields(struct kap_graph_node *alert, const struct kap_columns *handler_columns);
/* Returns the category by which other alerts can inhibit those of the node, or "" if it has none. */
struct kap_str kap_alert_category(const struct kap_graph_node *alert);
/* Returns the topic that the script names with topic(), or "" if there is none. */
struct kap_str kap_alert_topic(const struct kap_graph_node *alert);

#endif
