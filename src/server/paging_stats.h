/* The statistics about the state of paging: open alerts, unanswered pages and overdue heartbeats. All members of a
 * cluster report the same values. */
#ifndef KAP_SERVER_PAGING_STATS_H
#define KAP_SERVER_PAGING_STATS_H

#include "api/v1/api.h"

/* Writes the statistics. This lists all alerts, so call it only on an HTTP thread that may block. */
void kap_paging_write_stats(const struct kap_api *api, struct kap_stat_writer *w);

#endif
