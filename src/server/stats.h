/* The [stats] service, which writes the server's statistics as points into its own input, so that tasks can monitor the
 * server. It runs on a background timer at multiples of the configured interval, so all members use the same
 * timestamps. The daemon owns it. */
#ifndef KAP_SERVER_STATS_H
#define KAP_SERVER_STATS_H

#include "api/v1/metrics/stats.h"
#include "config/config.h"

struct kap_stats_service;

/* Starts the service. The arguments are borrowed until it is freed. Fails if the interval is below 1 ms. */
enum kap_status kap_stats_service_new(const struct kap_config_stats *config, const struct kap_api *api,
                                      struct kap_httpd *h, struct kap_stats_service **ret, struct kap_error *err);
/* Stops the service, and waits for a write in progress. Must not be called on the control loop. Accepts NULL. */
void kap_stats_service_free(struct kap_stats_service *s);

#endif
