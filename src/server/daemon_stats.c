/* Collects the statistics of the daemon's modules (daemon_impl.h) that the API layer does not write itself. The API
 * calls kap_daemon_write_stats() whenever it reports statistics, on a thread other than the control loop's. */
#include "server/daemon_impl.h"

#include "api/v1/health/problems.h"
#include "api/v1/metrics/metrics.h"
#include "server/paging_stats.h"

/* Writes the statistics of batch queries and of writes to InfluxDB. */
static void write_batch_and_influxdb_stats(const struct kap_daemon *d, struct kap_stat_writer *w)
{
    const struct kap_batches_stats b = kap_batches_stats(d->batches);
    const struct kap_influxdb_stats i = kap_influxdb_stats(d->influxdb);
    kap_stat_begin(w, "kapacitor_batch", NULL);
    kap_stat(w, KAP_STAT_COUNTER, "queries", (int64_t)b.queries);
    kap_stat(w, KAP_STAT_COUNTER, "query_errors", (int64_t)b.failures);
    kap_stat(w, KAP_STAT_GAUGE, "queries_scheduled", (int64_t)b.scheduled);
    kap_stat_end(w);
    kap_stat_begin(w, "kapacitor_influxdb", NULL);
    kap_stat(w, KAP_STAT_COUNTER, "writes", (int64_t)i.written);
    kap_stat(w, KAP_STAT_COUNTER, "write_errors", (int64_t)i.failed);
    kap_stat(w, KAP_STAT_COUNTER, "writes_dropped", (int64_t)i.lost);
    kap_stat(w, KAP_STAT_COUNTER, "points_written", i.points);
    kap_stat(w, KAP_STAT_COUNTER, "points_refused", i.refused);
    kap_stat(w, KAP_STAT_COUNTER, "points_dropped", i.dropped);
    kap_stat(w, KAP_STAT_GAUGE, "points_waiting", i.waiting);
    kap_stat(w, KAP_STAT_GAUGE, "bytes_waiting", (int64_t)i.waiting_bytes);
    kap_stat_end(w);
    kap_daemon_write_queue_stats(d->influxdb, w);
}

void kap_daemon_write_stats(void *ctx, struct kap_stat_writer *w)
{
    struct kap_daemon *d = ctx;
    kap_cluster_stats(d->cluster, w);
    kap_transfer_write_stats(d->state_transfer, w);
    kap_cluster_input_write_stats(d->cluster_input, w);
    kap_alerts_write_stats(d->alerts, w);
    if (kap_metrics_is_scrape(w))
        kap_paging_write_stats(&d->api, w);
    kap_daemon_write_input_log_stats(d->input_log, w);
    kap_disk_stats(d->disk, w);
    kap_certificates_stats(&d->certificates, w);
    kap_problems_write_stats(w);
    kap_heartbeat_write_stats(d->heartbeat, w);
    kap_stat_begin(w, "load", NULL);
    kap_stat(w, KAP_STAT_COUNTER, "errors", (int64_t)d->load_errors);
    kap_stat_end(w);
    write_batch_and_influxdb_stats(d, w);
    struct kap_inputs *in = atomic_load(&d->inputs);
    if (in)
        kap_inputs_write_stats(in, w);
}
