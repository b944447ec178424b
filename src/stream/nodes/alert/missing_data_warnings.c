/* Implements missing_data_warnings.h. It searches a task's graph for nodes whose alerts can be misled by points without
 * the expected fields, by old points, or by series that a query no longer returns. */
#include "stream/nodes/alert/missing_data_warnings.h"

#include "base/memory/mem.h"
#include "stream/nodes/nodes.h"
#include "stream/nodes/sources/absent.h"
#include "stream/nodes/sources/from.h"
#include "stream/nodes/sources/query.h"
#include "stream/nodes/sources/query_flux.h"
#include "stream/runtime/plan.h"

static bool has_alert(const struct kap_graph *g)
{
    for (size_t i = 0; i < g->n; i++)
        if (g->nodes[i]->type == &kap_node_alert)
            return true;
    return false;
}

/* Returns whether the node is a `from` directly below `stream` that accepts points of any age. */
static bool accepts_old_points(const struct kap_graph_node *node)
{
    const struct kap_from *from = node->config;
    return node->type == &kap_node_from && node->parents[0]->type == &kap_node_stream && !from->has_max_age &&
           !from->lateness_ns && kap_from_max_age(node) == 0;
}

/* Returns the `from` or query node whose points reach the alert node with their original fields, or NULL if there is
 * none. */
static const struct kap_graph_node *find_source_of_fields(const struct kap_graph_node *alert)
{
    const struct kap_graph_node *node = alert->parents[0];
    while (node->type == &kap_node_group_by || node->type == &kap_node_window || node->type == &kap_node_where)
        node = node->parents[0];
    const bool is_source = node->type == &kap_node_from || node->type == &kap_node_query ||
                           node->type == &kap_node_query_flux;
    return is_source ? node : NULL;
}

/* Returns whether the node reads a measurement that Telegraf writes as several lines with different fields. Some of its
 * points then always lack the fields of a condition. */
static bool has_varying_fields(const struct kap_graph_node *source)
{
    const struct kap_from *from = source->config;
    return source->type == &kap_node_from &&
           (kap_str_is(from->measurement, "system") || kap_str_is(from->measurement, "swap") ||
            kap_str_is(from->measurement, "net"));
}

/* Returns whether the node is an alert that a point without the fields of its conditions would reset to OK. Without
 * `has_config` only the known Telegraf measurements count. */
static bool may_recover_on_error(const struct kap_graph_node *node, bool has_config)
{
    const struct kap_graph_node *source = node->type == &kap_node_alert && kap_alert_recovers_on_error(node)
                                              ? find_source_of_fields(node)
                                              : NULL;
    return source && (has_config || has_varying_fields(source));
}

void kap_graph_missing_data_warnings(const struct kap_graph *g, bool has_config,
                                     void (*fn)(void *ctx, const struct kap_graph_node *node, const char *text),
                                     void *ctx)
{
    if (!has_alert(g))
        return;
    for (size_t i = 0; i < g->n; i++) {
        const struct kap_graph_node *node = g->nodes[i];
        if (may_recover_on_error(node, has_config))
            fn(ctx, node,
               "a point without the fields of the conditions counts as OK; use .keepLevelOnError(), or set [task] "
               "keep-level-on-error");
        if (has_config && accepts_old_points(node))
            fn(ctx, node,
               kap_serves_only_alerts(node) ? "old points that are written again change the level of alerts; use "
                                              ".maxAge(1h), or set [task] max-point-age"
                                            : "old points that are written again change the level of alerts; "
                                              ".maxAge(1h) drops them, also for the other outputs");
        if (!g->defaults.fill_absent_counts && kap_absent_default_for_counts(node).fill != KAP_ABSENT_NONE)
            fn(ctx, node,
               "InfluxDB returns no series when a count is 0, so the alert keeps its level; use .fillAbsent(), or set "
               "[task] fill-absent-counts");
    }
}
