/* The TICKscript node query(), which describes an InfluxQL query of a batch task and its schedule. The node itself
 * sends no requests: inputs/batch reads this configuration, runs the queries and emits the results through the node.
 *
 * The configuration is read-only once the task's graph is built, so any thread may call these functions. */
#ifndef KAP_STREAM_NODES_QUERY_H
#define KAP_STREAM_NODES_QUERY_H

#include "lang/influxql/influxql.h"
#include "stream/nodes/sources/absent.h"
#include "stream/runtime/util.h"

struct kap_tz;

/* Which ends of a query's time range are moved back to a boundary of the intervals of GROUP BY time(). */
enum kap_query_rounding { KAP_QUERY_ROUNDS_NOTHING, KAP_QUERY_ROUNDS_START, KAP_QUERY_ROUNDS_BOTH };

/* The argument and the properties of a query node. */
struct kap_query {
    /* The InfluxQL statement as written in the script. */
    struct kap_str text;
    /* The length of the queried time range, the time between queries, and how far before now the range ends. */
    int64_t period_ns, every_ns, offset_ns;
    /* The schedule in cron's format; empty if `every_ns` is used instead. */
    struct kap_str cron;
    /* Whether queries run at multiples of `every_ns`, and whether time buckets begin at the start of the range. */
    bool align, align_group;
    /* The tags or * of `dims`, and the flag of groupByMeasurement(). */
    struct kap_group_by group_by;
    /* All arguments of groupBy() in the script's order (tags, * and time(..)), and then the further dimensions in the
     * GROUP BY of the text. */
    struct kap_influxql_dim *dims;
    size_t ndims;
    /* Number of time(..) dimensions. With more than one, enabling the task fails. */
    size_t ntimes;
    enum kap_query_rounding rounding;
    /* The argument of fill(): a string or a number, or KAP_MISSING if not set. */
    struct kap_value fill;
    /* Name of the [[influxdb]] section; empty for the default one. */
    struct kap_str cluster;
    /* What fillAbsent() emits for series that a response no longer has. */
    struct kap_absent absent;
};

/* Indexes into `kap_query_counters`, the statistics of all query nodes. The code that runs the queries increments
 * them. */
enum kap_query_counter { KAP_QUERY_BATCHES, KAP_QUERY_POINTS };
extern const char *const kap_query_counters[];

extern const struct kap_node_type kap_node_query;

/* A precheck for a node that resets its state with each batch, such as stateDuration. Returns an error, which the user
 * sees as a warning, if the batches come from a query whose period is no longer than its interval, and `across_batches`
 * is false. */
enum kap_status kap_query_precheck_state(const struct kap_graph_node *node, bool across_batches, struct kap_error *err);
/* Checks that exactly one of `every_ns` and `cron` is set, and that it is valid. */
enum kap_status kap_query_check_schedule(int64_t every_ns, struct kap_str cron, struct kap_error *err);
/* Parses the statement, and applies the node's groupBy() and fill(). The caller frees `*ret` with kap_influxql_free().
 * Errors are detected in the order of Kapacitor 1.5.7: text, dimensions, fill, schedule. */
enum kap_status kap_query_parse(const struct kap_query *q, struct kap_influxql **ret, struct kap_error *err);
/* Fails if the statement reads a database and retention policy that is not in `dbrps`. A task may query only its
 * own. */
enum kap_status kap_query_check_dbrps(const struct kap_influxql *q, const struct kap_dbrp *dbrps, size_t n,
                                      struct kap_error *err);

/* --- query_intervals.c --- */
/* Sets `rounding` of the node, whose parsed statement is `influxql`, and of the task's other queries, if the task
 * alerts and the node counts or sums by time(). */
void kap_query_choose_rounding(const struct kap_graph_node *node, const struct kap_influxql *influxql);
/* Returns the length of the intervals to which the time range is rounded, or 0 if it is not. */
int64_t kap_query_get_rounding_ns(const struct kap_query *q);
/* Applies `rounding` to a time range. `zone` is that of the statement's tz(), or NULL. */
void kap_query_round_range(const struct kap_query *q, const struct kap_tz *zone, int64_t *start_ns, int64_t *stop_ns);

#endif
