/* Finds the type for a sum over no values (see empty_sum.h). It searches the nodes above for the window or query that
 * made the batch, and the nodes below for those that use the result. */
#include "stream/nodes/aggregates/empty_sum.h"

#include "base/memory/mem.h"
#include "stream/nodes/nodes.h"
#include "stream/nodes/windows/window.h"

/* Returns true if nodes of this type pass a batch on at once, without changing its group or the fields of its
 * points. */
static bool keeps_fields(const struct kap_node_type *type)
{
    return type == &kap_node_where || type == &kap_node_sample || type == &kap_node_change_detect ||
           type == &kap_node_shift || type == &kap_node_log || type == &kap_node_barrier;
}

enum kap_type kap_zero_find_type(const struct kap_node *n, struct kap_group *kg, const struct kap_sym *field)
{
    const struct kap_graph_node *above = kap_node_graph(n)->parents[0];
    while (keeps_fields(above->type))
        above = above->parents[0];
    if (above->type == &kap_node_query) /* All numbers in the responses to a query are read as floats. */
        return KAP_FLOAT;
    return above->type == &kap_node_window ? kap_window_find_number_type(n, above, kg, field) : KAP_MISSING;
}

bool kap_zero_needs_type(const struct kap_graph_node *node)
{
    KAP_AUTO_FREE const struct kap_graph_node **sorted = kap_graph_sorted(node->graph);
    KAP_AUTO_FREE bool *is_reached = KAP_ARRAY(bool, node->graph->n);
    bool is_written = false;
    is_reached[node->index] = true;
    for (size_t i = 0; i < node->graph->n; i++) {
        if (!is_reached[sorted[i]->index])
            continue;
        if (sorted[i]->type == &kap_node_alert)
            return false;
        is_written |= sorted[i]->type == &kap_node_influxdb_out;
        for (size_t k = 0; k < sorted[i]->nchildren; k++)
            is_reached[sorted[i]->children[k]->index] = true;
    }
    return is_written;
}
