/* The flag for shadow mode (`kapacitord -shadow`). In this mode the server processes the same data as a production
 * server that runs beside it, but changes nothing outside itself. Each module with external effects has to respect the
 * mode. The main ones are:
 *
 * - alerts/notify/dispatcher/dispatch_run.c, for notifications
 * - stream/runtime/shadow_services.c, for the external effects of tasks
 * - net/influxdb, for queries and write queues
 * - inputs/listeners/subscriptions/subscriptions.c, for InfluxDB subscriptions
 *
 * The flag is set once at startup, before other threads exist. After that, any thread may read it. */
#ifndef KAP_BASE_SHADOW_H
#define KAP_BASE_SHADOW_H

#include <stdbool.h>

/* The text that the alert history shows in place of the response of the service that would have been notified. */
#define KAP_SHADOW_RESPONSE "would have been sent: this server runs in shadow mode"

/* Turns shadow mode on. Also sets KAPACITOR_SHADOW=true for the programs that the server starts, such as user-defined
 * functions. */
void kap_shadow_begin(void);
/* Returns whether the server runs in shadow mode. */
bool kap_is_shadow(void);

#endif
