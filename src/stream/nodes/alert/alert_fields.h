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
/* Returns NAME if the node's last topic() is `.mqtt(..).topic(NAME)`, and otherwise "". That call sets only the MQTT
 * topic, as in InfluxData's Kapacitor, but it reads as if the handlers of the alert topic NAME got the events. */
struct kap_str kap_alert_mistaken_topic(const struct kap_graph_node *alert);
/* Explains that mistake. The format takes NAME as a C string. */
#define KAP_MISTAKEN_TOPIC_FORMAT \
    "topic() behind mqtt() sets only the MQTT topic, so no handler of the topic %s is notified; write it before " \
    "mqtt(), and the MQTT topic as the argument of mqtt()"

#endif
