/* Shadow mode (kapacitord -shadow): the server processes the same data as a production server beside it, and changes
 * nothing outside itself. The few places where something leaves the process ask here: notifications
 * (alerts/notify/dispatch_run), what nodes do outside (stream/runtime/shadow_services), queries and queues of InfluxDB
 * (net/influxdb), subscriptions (inputs/listeners/subscriptions).
 * Threads: set once, before there are others; then all. */
#ifndef KAP_BASE_SHADOW_H
#define KAP_BASE_SHADOW_H

#include <stdbool.h>

/* Stands in the history where the endpoint's answer would be. */
#define KAP_SHADOW_RESPONSE "would have been sent: this server runs in shadow mode"

/* Also sets KAPACITOR_SHADOW=true for programs that the server starts, such as user defined functions. */
void kap_shadow_begin(void);
bool kap_is_shadow(void);

#endif
