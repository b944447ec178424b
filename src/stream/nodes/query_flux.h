/* queryFlux: what a batch task asks InfluxDB 2 for, in Flux, and when; read by the batch source of the engine. */
#ifndef KAP_STREAM_NODES_QUERY_FLUX_H
#define KAP_STREAM_NODES_QUERY_FLUX_H

#include "stream/nodes/absent.h"
#include "stream/runtime/util.h"

struct kap_query_flux {
    struct kap_str text; /* Flux as written; its now() is the end of the queried span */
    int64_t period_ns;   /* for the reader of the script: the query says itself what it covers */
    int64_t every_ns, offset_ns;
    struct kap_str cron;
    bool align;
    struct kap_str cluster, org, org_id; /* empty: the default one; not sent */
    struct kap_absent absent;
};

extern const struct kap_node_type kap_node_query_flux; /* counters: enum kap_query_counter */

#endif
