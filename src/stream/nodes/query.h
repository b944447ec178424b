/* query: what a batch task asks InfluxDB for, and when; read by the batch source of the engine. */
#ifndef KAP_STREAM_NODES_QUERY_H
#define KAP_STREAM_NODES_QUERY_H

#include "lang/influxql/influxql.h"
#include "stream/nodes/absent.h"
#include "stream/runtime/util.h"

struct kap_query {
    struct kap_str text; /* InfluxQL as written */
    int64_t period_ns, every_ns, offset_ns;
    struct kap_str cron;
    bool align, align_group;
    struct kap_group_by group_by;  /* tags or *, by_name */
    struct kap_influxql_dim *dims; /* tags, * and time(..) in the order of the script */
    size_t ndims;
    size_t ntimes;          /* time(..) dimensions; more than one is an error when enabled */
    struct kap_value fill;  /* MISSING: not given; STRING, INT or FLOAT */
    struct kap_str cluster; /* empty: the default one */
    struct kap_absent absent;
};

enum kap_query_counter { KAP_QUERY_BATCHES, KAP_QUERY_POINTS }; /* counted by who queries */
extern const char *const kap_query_counters[];

extern const struct kap_node_type kap_node_query;

/* A warning for nodes whose state begins anew with each batch, where the batches are those of a query that covers no more
 * than the time since the one before. */
enum kap_status kap_query_precheck_state(const struct kap_graph_node *node, bool across_batches, struct kap_error *err);
/* "must define one of 'every' or 'cron'" and its like. */
enum kap_status kap_query_check_schedule(int64_t every_ns, struct kap_str cron, struct kap_error *err);
/* The InfluxQL with its dimensions and fill. Enabling a task checks in the reference's order: text, dimensions,
 * fill, schedule. Owned by the caller. */
enum kap_status kap_query_parse(const struct kap_query *q, struct kap_influxql **ret, struct kap_error *err);
/* "batch query is not allowed to request data from \"other\".\"rp\"": a task queries its own databases only. */
enum kap_status kap_query_check_dbrps(const struct kap_influxql *q, const struct kap_dbrp *dbrps, size_t n,
                                      struct kap_error *err);

#endif
