/* The server's figures, gathered once for every form that they are shown in: /debug/vars, /metrics, and the
 * points that the [stats] service writes to the internal stream. Threads: any but the loop's. */
#ifndef KAP_API_V1_STATS_H
#define KAP_API_V1_STATS_H

#include "api/v1/api.h"
#include "api/v1/process.h"

typedef void (*kap_stat_value_fn)(void *ctx, const char *name, int64_t v);

/* begin(), any number of value(), end(), for each statistic. `tags`: names and values in turn, NULL at the
 * end, with cluster_id, host and server_id. */
struct kap_stats_form {
    void (*begin)(void *ctx, const char *name, const char *const *tags);
    kap_stat_value_fn value;
    void (*end)(void *ctx);
    void (*real)(void *ctx, const char *name, double v); /* not a whole number; NULL: they are left out */
    kap_stat_value_fn time_ns;                           /* a time span; NULL: as any other value */
    kap_stat_value_fn counter;                           /* one that only grows; NULL: as any other value */
};

void kap_api_each_stat(const struct kap_api *api, struct kap_httpd *h, const struct kap_stats_form *form, void *ctx);
/* What the allocator holds, under the names that dashboards know from Go's runtime; what has no meaning here is 0.
 * `heap_in_use`: the name that is spelt "HeapInuse" in memstats and "HeapInUse" in the statistics. */
void kap_api_each_memory(const struct kap_process_figures *p, const char *heap_in_use, kap_stat_value_fn value,
                         void *ctx);
double kap_api_uptime_s(const struct kap_api *api);
/* As line protocol, one line for each statistic, with the time given. */
void kap_api_stats_lines(const struct kap_api *api, struct kap_httpd *h, int64_t time_ns, struct kap_buf *out);

#endif
