/* The fields that an alert node reads. Normally these are all, as its events carry them to the handlers. */
#ifndef KAP_STREAM_NODES_ALERT_FIELDS_H
#define KAP_STREAM_NODES_ALERT_FIELDS_H

#include "stream/runtime/columns.h"

/* For a run whose events are only counted: handlers read no other fields than these. Borrowed while the graph lives. */
void kap_alert_limit_fields(struct kap_graph_node *alert, const struct kap_columns *handler_columns);
/* The category by which other alerts inhibit those of the node; "": none. */
struct kap_str kap_alert_category(const struct kap_graph_node *alert);
/* The named topic of the node; "": none. */
struct kap_str kap_alert_topic(const struct kap_graph_node *alert);

#endif
