/* The heartbeat: while the cluster works, one of its members calls a URL at each interval. The service behind it raises an
 * alarm when the calls stay away.
 *
 * A member takes part while its tasks process data. One of these members makes the call (base/shared_call.h), and if it fails,
 * another one. There is no call while a handler of any member does not accept its alerts.
 * Ownership: `api` and `config` are borrowed. Threads: one of its own. */
#ifndef KAP_SERVER_MONITOR_HEARTBEAT_H
#define KAP_SERVER_MONITOR_HEARTBEAT_H

#include "api/v1/api.h"
#include "cluster/side_effects/shared_calls.h"
#include "config/config.h"

struct kap_heartbeat;

/* *ret stays NULL if no URL is configured, and in shadow mode. */
enum kap_status kap_heartbeat_new(const struct kap_api *api, struct kap_shared_calls *shared_calls,
                                  struct kap_heartbeat **ret, struct kap_error *err);
void kap_heartbeat_free(struct kap_heartbeat *h);                                   /* NULL is fine */
void kap_heartbeat_write_stats(struct kap_heartbeat *h, struct kap_stat_writer *w); /* the same */

#endif
