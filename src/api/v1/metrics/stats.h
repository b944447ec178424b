/* Collects the server's statistics for all formats in which they are shown: /debug/vars, /metrics, and the points that
 * the [stats] service writes for tasks to read. A statistic has a name, tags and several named values, and a format is
 * a set of callbacks that receive them (base/daemon/stats.h).
 *
 * The functions may be called on any thread but the control loop. */
#ifndef KAP_API_V1_STATS_H
#define KAP_API_V1_STATS_H

#include "api/v1/api.h"
#include "api/v1/metrics/process.h"

/* Passes the statistics of the HTTP server `h`, the engine, each running task with its nodes, each topic and the other
 * parts of the server to the callbacks of `form`, with `ctx`. */
void kap_api_each_stat(const struct kap_api *api, struct kap_httpd *h, const struct kap_stats_form *form, void *ctx);
/* Passes the memory usage to `value`, under the names of Go's runtime that existing dashboards use. Values that have no
 * meaning here are 0. `heap_in_use` is the one name that differs between formats: "HeapInuse" in the memstats of
 * /debug/vars, and "HeapInUse" in points. */
void kap_api_each_memory(const struct kap_process_stats *p, const char *heap_in_use, kap_stat_value_fn value,
                         void *ctx);
/* Returns the seconds since the server started, by the wall clock. */
double kap_api_uptime_s(const struct kap_api *api);
/* Appends the statistics in InfluxDB line protocol, one line for each, with the timestamp `time_ns`. Set
 * `are_only_counted` if no task reads the points: each line then has only its measurement and a dummy field, which is
 * cheaper and enough to count it. */
void kap_api_stats_lines(const struct kap_api *api, struct kap_httpd *h, int64_t time_ns, bool are_only_counted,
                         struct kap_buf *out);

#endif
