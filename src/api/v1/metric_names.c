#include "api/v1/metric_names.h"

#include "base/buf.h"
#include "base/mem.h"

/* Gauges that were counters in Kapacitor 0.1.0, whose names ended with _total then. */
static const char *const once_counters[] = {
    "_members_alive", "_members_linked", "_observers", "_gossip_health", "_event_ids",
    "_held",          "_leads",          "_leaving",   "_seeking",
};

static bool ends_with_any(struct kap_str name, const char *const *ends, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (kap_str_has_suffix(name, kap_str(ends[i])))
            return true;
    return false;
}

/* What goes up and down; everything else only grows. */
static bool is_gauge(struct kap_str name)
{
    static const char *const ends[] = {
        "_avg_exec_time_ns", "_bytes",         "_circuit_open", "_connections",     "_dead_letters",
        "_definitions",      "_busy",          "_max_ns",       "_members",         "_members_behind",
        "_pending",          "_rpc_links",     "_running",      "_series",          "_tasks",
        "_tasks_enabled",    "_throughput",    "_tombstones",   "_tasks_executing", "_unstored",
        "_uptime",           "_workers",       "_cardinality",  "_failing",         "_fds",
        "_time_seconds",     "_subscriptions", "_waiting",      "_on_disk",         "_oldest_seconds",
    };
    return !kap_str_has_suffix(name, KAP_STR("_req_bytes")) &&
           (ends_with_any(name, ends, KAP_COUNT(ends)) || ends_with_any(name, once_counters, KAP_COUNT(once_counters)));
}

char *kap_metric_former_name(const char *name)
{
    return ends_with_any(kap_str(name), once_counters, KAP_COUNT(once_counters)) ? kap_asprintf("%s_total", name)
                                                                                 : NULL;
}

const char *kap_metric_help(const char *name)
{
    static const struct {
        const char *begin, *text;
    } texts[] = {
        { "kapacitor_alerts_", "Alert events and their deliveries on this member." },
        { "kapacitor_certificate_", "When a certificate of this server expires, in seconds since 1970." },
        { "kapacitor_cluster_", "The cluster as this member sees it." },
        { "kapacitor_disk_", "The file system with the data folder." },
        { "kapacitor_edges_", "Messages between two nodes of a task." },
        { "kapacitor_engine_", "Parsing and routing of points." },
        { "kapacitor_handlers_", "Deliveries of a handler of a topic." },
        { "kapacitor_heartbeat_", "Heartbeats of this member: sent, failed and withheld." },
        { "kapacitor_httpd_", "The HTTP server." },
        { "kapacitor_ingress_", "Points received by database, retention policy and measurement." },
        { "kapacitor_load_", "The load directory." },
        { "kapacitor_nodes_", "A node of a task." },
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

char *kap_metric_name(struct kap_str name, bool plain, bool renamed)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    const bool is_ns = kap_str_has_suffix(name, KAP_STR("_ns")), is_time = kap_str_has_suffix(name, KAP_STR("_uptime"));
    const bool is_counter = !is_gauge(name) && !kap_str_has_suffix(name, KAP_STR("_total"));
    if (!plain)
        kap_buf_adds(&b, "kapacitor_");
    kap_buf_add(&b, name);
    if (renamed && strncmp(b.p, "process_", 8) != 0) {
        b.n -= is_ns ? 3 : 0;
        kap_buf_adds(&b, is_ns || is_time ? "_seconds" : "");
        kap_buf_adds(&b, is_counter ? "_total" : "");
    }
    return kap_buf_take(&b);
}

bool kap_metric_is_gauge(const char *name, bool renamed)
{
    const struct kap_str s = kap_str(name);
    return is_gauge(s) || (renamed && !kap_str_has_suffix(s, KAP_STR("_total")));
}
