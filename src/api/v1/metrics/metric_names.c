/* The names and help texts of the metrics that GET /metrics shows to Prometheus (metric_names.h). */
#include "api/v1/metrics/metric_names.h"

#include "base/containers/buf.h"
#include "base/memory/mem.h"

const char *kap_metric_help(const char *name)
{
    static const struct {
        const char *begin, *text;
    } texts[] = {
        { "kapacitor_alerts_open", "Open alerts of the cluster by level and state." },
        { "kapacitor_alerts_", "Alert events and their deliveries on this member." },
        { "kapacitor_certificate_", "When a certificate of this server expires, in seconds since 1970." },
        { "kapacitor_cluster_", "The cluster as this member sees it." },
        { "kapacitor_disk_", "The file system with the data folder." },
        { "kapacitor_edges_", "Messages between two nodes of a task." },
        { "kapacitor_engine_", "Parsing and routing of points." },
        { "kapacitor_handlers_", "Deliveries of a handler of a topic." },
        { "kapacitor_heartbeat_", "Heartbeats of this member: sent, failed and withheld." },
        { "kapacitor_heartbeats_", "1 if the ping of a declared heartbeat is overdue or has reported a failure." },
        { "kapacitor_httpd_", "The HTTP server." },
        { "kapacitor_ingress_", "Points received by database, retention policy and measurement." },
        { "kapacitor_load_", "The load directory." },
        { "kapacitor_nodes_", "A node of a task." },
        { "kapacitor_pages_", "Alerts about which a schedule has paged, and that nobody has acknowledged." },
        { "kapacitor_problems_", "Problems that this member reports about itself." },
        { "kapacitor_tasks_", "Tasks." },
        { "kapacitor_topics_", "A topic." },
        { "kapacitor_udp_", "A UDP input." },
        { "process_", "The process." },
        { "kapacitor_", "The server." },
    };
    for (size_t i = 0; i < KAP_COUNT(texts); i++) {
        if (strncmp(name, texts[i].begin, strlen(texts[i].begin)) == 0)
            return texts[i].text;
    }
    return "";
}

char *kap_metric_name(struct kap_str name, bool plain, bool is_counter)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    const bool is_ns = kap_str_has_suffix(name, KAP_STR("_ns")), is_time = kap_str_has_suffix(name, KAP_STR("_uptime"));
    if (!plain)
        kap_buf_adds(&b, "kapacitor_");
    kap_buf_add(&b, name);
    if (strncmp(b.p, "process_", 8) != 0) {
        b.n -= is_ns ? 3 : 0;
        kap_buf_adds(&b, is_ns || is_time ? "_seconds" : "");
        kap_buf_adds(&b, is_counter && !kap_str_has_suffix(name, KAP_STR("_total")) ? "_total" : "");
    }
    return kap_buf_take(&b);
}
