/* The heartbeat lets an external service detect that alerting has failed. While the cluster works, one of its members
 * calls a configured URL at each interval, and the service raises an alarm when the calls stop.
 *
 * A member takes part only while its tasks process data and none of its threads hangs. The request is a shared call
 * (base/daemon/shared_call.h): one of these members makes it, and if that fails, another one does. No request is sent
 * while a handler on any member has accepted no alerts for the configured delivery timeout. The heartbeat runs on a
 * background timer. */
#ifndef KAP_SERVER_MONITOR_HEARTBEAT_H
#define KAP_SERVER_MONITOR_HEARTBEAT_H

#include "api/v1/api.h"
#include "cluster/side_effects/shared_calls.h"
#include "config/config.h"

struct kap_heartbeat;

/* Starts the heartbeat. Leaves *ret unchanged if no URL is configured, and in shadow mode, in which the server must
 * change nothing outside itself (base/daemon/shadow.h). `api` with its configuration and `shared_calls` are borrowed
 * until the heartbeat is freed. */
enum kap_status kap_heartbeat_new(const struct kap_api *api, struct kap_shared_calls *shared_calls,
                                  struct kap_heartbeat **ret, struct kap_error *err);
/* Stops the heartbeat, and waits for a request in progress. Accepts NULL. */
void kap_heartbeat_free(struct kap_heartbeat *h);
/* Writes the counts of sent, failed and withheld heartbeats. Does nothing if `h` is NULL. Any thread. */
void kap_heartbeat_write_stats(struct kap_heartbeat *h, struct kap_stat_writer *w);

#endif
