/* The TICKscript node queryFlux(), which describes a Flux query of a batch task to InfluxDB 2, and its schedule. The
 * node itself sends no requests: inputs/batch reads this configuration, runs the queries and emits the results through
 * the node. The configuration is read-only once the task's graph is built. */
#ifndef KAP_STREAM_NODES_QUERY_FLUX_H
#define KAP_STREAM_NODES_QUERY_FLUX_H

#include "stream/nodes/sources/absent.h"
#include "stream/runtime/util.h"

/* The argument and the properties of a queryFlux node. */
struct kap_query_flux {
    /* The Flux query as written. Its now() is the end of the queried time range. */
    struct kap_str text;
    /* Informational only, as the query selects its own time range. */
    int64_t period_ns;
    /* The time between queries, and how far in the past the query's now() is. */
    int64_t every_ns, offset_ns;
    /* The schedule in cron's format; empty if `every_ns` is used instead. */
    struct kap_str cron;
    /* Queries run at multiples of `every_ns`. */
    bool align;
    /* The name of the [[influxdb]] section (empty for the default one), and the name and ID of the organization (not
     * sent if empty). */
    struct kap_str cluster, org, org_id;
    /* What fillAbsent() emits for series that a response no longer has. */
    struct kap_absent absent;
};

/* The node type. Its counters are indexed by enum kap_query_counter (query.h). */
extern const struct kap_node_type kap_node_query_flux;

#endif
