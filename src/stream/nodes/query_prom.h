/* queryProm: what a batch task asks a store with Prometheus' API for, and when. inputs/batch makes the queries. */
#ifndef KAP_STREAM_NODES_QUERY_PROM_H
#define KAP_STREAM_NODES_QUERY_PROM_H

#include "lang/pipeline/prometheus_store.h"
#include "stream/nodes/absent.h"

struct kap_query_prom {
    struct kap_str text;
    int64_t every_ns, offset_ns; /* as the script has them: use the functions */
    bool has_offset, align;
    struct kap_str cluster; /* empty: the first store */
    struct kap_absent absent;
};

extern const struct kap_node_type kap_node_query_prom; /* counters: enum kap_query_counter */

/* NULL: the configuration has no such section; `err` (may be NULL) says so. */
const struct kap_prometheus_store *kap_query_prom_find_store(const struct kap_graph_node *node, struct kap_error *err);
int64_t kap_query_prom_get_interval(const struct kap_graph_node *node);
int64_t kap_query_prom_get_offset(const struct kap_graph_node *node);

const struct kap_graph_node *kap_graph_find_query_prom(const struct kap_graph *g); /* the first one; NULL: none */
bool kap_graph_needs_dbrp(const struct kap_graph *g);                              /* False: it only has queryProm. */

#endif
