/* The monitor turns the server's own problems (base/daemon/problems.h), such as a member that is down, into alerts on
 * the topic `kapacitor`. Every few seconds, on a background timer, it runs the checks for problems and updates the
 * alerts to match. It also logs when a problem begins and ends.
 *
 * Each member posts its alerts the way a Prometheus server posts to an Alertmanager: with its own start time, and
 * repeatedly, with an expiry time. An alert is thus open while any member has the problem, and expires if that member
 * dies. */
#ifndef KAP_SERVER_MONITOR_MONITOR_H
#define KAP_SERVER_MONITOR_MONITOR_H

#include "api/v1/api.h"

struct kap_monitor;

/* Creates a monitor without starting its timer. `api` is borrowed until the monitor is freed. */
struct kap_monitor *kap_monitor_new(const struct kap_api *api);
/* Starts the timer that runs the monitor's periodic rounds. */
void kap_monitor_start(struct kap_monitor *m);
void kap_monitor_free(struct kap_monitor *m); /* Stops the timer, and leaves open alerts to expire. Accepts NULL. */
/* Sets whether this member stands back (protocol/replicated_log/health.h), which delays new alerts. A monitor that was
 * started does this itself before each round. */
void kap_monitor_set_standing_back(struct kap_monitor *m, bool stands_back);
/* Runs the checks and updates the alerts once, on the calling thread. Only for a monitor that was not started. */
void kap_monitor_update_alerts(struct kap_monitor *m);

#endif
