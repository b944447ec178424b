/* Implements missing_data_warnings.h. */
#include "stream/nodes/alert/missing_data_warnings.h"

#include "stream/nodes/nodes.h"
#include "stream/nodes/sources/from.h"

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

void kap_graph_missing_data_warnings(const struct kap_graph *g,
                                     void (*fn)(void *ctx, const struct kap_graph_node *node, const char *text),
                                     void *ctx)
{
    if (!has_alert(g))
        return;
    for (size_t i = 0; i < g->n; i++)
        if (accepts_old_points(g->nodes[i]))
            fn(ctx, g->nodes[i],
               "old points that are written again change the level of alerts; .maxAge(1h) drops them, also for the "
               "other outputs");
}
