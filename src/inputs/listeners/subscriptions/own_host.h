/* Finds the host under which an InfluxDB reaches this server, for the destination of a subscription. A server whose
 * name is "localhost", as in the packaged configuration, must not give that name to an InfluxDB on another machine,
 * which would then send its data to itself. The function is thread-safe, and may wait for the resolver. */
#ifndef KAP_INPUTS_LISTENERS_OWN_HOST_H
#define KAP_INPUTS_LISTENERS_OWN_HOST_H

#include "base/error.h"
#include "base/memory/arena.h"
#include "config/config.h"

/* Replaces `*host` if it names the loopback interface and the InfluxDB of `section` is reached through another one. The
 * new host is the IP address to which the API is bound by `bind_address`, or else the one from which this machine
 * connects to InfluxDB. It is allocated in `arena`. Fails if that is unknown, because no URL has a route. */
enum kap_status kap_subscriptions_replace_loopback(const struct kap_config_influxdb *section,
                                                   struct kap_str bind_address, struct kap_arena *arena,
                                                   struct kap_str *host, struct kap_error *err);

#endif
