/* Lets the writers of statistics recognize a request for /metrics, which metrics.c serves. */
#ifndef KAP_API_V1_METRICS_H
#define KAP_API_V1_METRICS_H

#include "base/daemon/stats.h"

#include <stdbool.h>

/* Returns whether the statistics are for /metrics. The other formats are written every few seconds even if nobody reads
 * them, so they lack the values that take a pass over all alerts. */
bool kap_metrics_is_scrape(const struct kap_stat_writer *w);

#endif
