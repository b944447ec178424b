/* Describes in words why an event was raised, for notifications that people read. The *facts* are two short texts that
 * are derived from the script of the alert node: the measured value ("used is 97") and the rule ("alerts if used is
 * more than 90 for 5m"). tasks/rule_facts.c requests them when a notification is written.
 *
 * Threads: any. The module has no state. */
#ifndef KAP_STREAM_NODES_ALERT_FACTS_H
#define KAP_STREAM_NODES_ALERT_FACTS_H

#include "alerts/notify/content/rule_facts.h"
#include "lang/pipeline/graph.h"

/* Fills `ret` with the facts of an event that an alert node of the graph has raised. The strings are allocated in
 * `arena`. Leaves `ret` unchanged if the graph has no such node. */
void kap_alert_find_facts(const struct kap_graph *g, const struct kap_event *ev, struct kap_arena *arena,
                          struct kap_rule_facts *ret);

#endif
