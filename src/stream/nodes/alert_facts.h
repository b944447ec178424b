/* What the script of an alert node says about one of its events, for messages to people. Threads: none of its own. */
#ifndef KAP_STREAM_NODES_ALERT_FACTS_H
#define KAP_STREAM_NODES_ALERT_FACTS_H

#include "alerts/notify/report.h"
#include "lang/pipeline/graph.h"

/* `ret` is not changed if the graph lacks the event's node. Its strings are in the arena. */
void kap_alert_find_facts(const struct kap_graph *g, const struct kap_event *ev, struct kap_arena *arena,
                          struct kap_rule_facts *ret);

#endif
