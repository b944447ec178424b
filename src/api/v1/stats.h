/* The server's figures, gathered once for every form that they are shown in: /debug/vars, /metrics, and the
 * points that the [stats] service writes to the internal stream. Threads: any but the loop's. */
#ifndef KAP_API_V1_STATS_H
#define KAP_API_V1_STATS_H

#include "api/v1/api.h"
#include "api/v1/process.h"

void kap_api_each_stat(const struct kap_api *api, struct kap_httpd *h, const struct kap_stats_form *form, void *ctx);
/* What the allocator holds, under the names that dashboards know from Go's runtime; what has no meaning here is 0.
 * `heap_in_use`: the name that is spelt "HeapInuse" in memstats and "HeapInUse" in the statistics. */
void kap_api_each_memory(const struct kap_process_stats *p, const char *heap_in_use, kap_stat_value_fn value,
                         void *ctx);
double kap_api_uptime_s(const struct kap_api *api);
/* As line protocol, one line for each statistic, with the time given. Lines that are only counted have no tags and values. */
void kap_api_stats_lines(const struct kap_api *api, struct kap_httpd *h, int64_t time_ns, bool are_only_counted,
                         struct kap_buf *out);

#endif
