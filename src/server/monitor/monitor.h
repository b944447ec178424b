/* Runs the checks for problems every few seconds, and keeps the alerts of the topic `kapacitor` equal to the list of
 * problems (base/problems.h). It also logs their beginnings and ends.
 *
 * Each member posts its alerts as a Prometheus does, with its own start. An alert is thus open while any member has the
 * problem, and expires when that member dies.
 * Ownership: `api` is borrowed. Threads: a timer. */
#ifndef KAP_SERVER_MONITOR_MONITOR_H
#define KAP_SERVER_MONITOR_MONITOR_H

#include "api/v1/api.h"

struct kap_monitor;

struct kap_monitor *kap_monitor_new(const struct kap_api *api);
void kap_monitor_start(struct kap_monitor *m);
void kap_monitor_free(struct kap_monitor *m); /* NULL is fine */
/* One round on the calling thread, for a monitor that was not started. */
void kap_monitor_update_alerts(struct kap_monitor *m);

#endif
