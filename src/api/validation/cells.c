/* Warns of tasks that do not work as intended in a cell, which is one of several clusters that share the hosts of a
 * Kafka topic. It is a part of the validation of definitions (internal.h). */
#include "api/validation/internal.h"

#include "base/memory/mem.h"
#include "inputs/kafka/moves.h"
#include "inputs/kafka/section.h"
#include "stream/nodes/nodes.h"
#include "stream/nodes/sources/from.h"

/* Returns whether cells divide the points that the task reads. That is assumed for a batch task, and for a script that
 * names no database. */
static bool is_divided(const struct kap_config *config, const struct kap_graph *g)
{
    size_t n = 0;
    const struct kap_kafka_input_config *inputs = config ? kap_config_elements(config, "kafka-input", &n) : NULL;
    for (size_t i = 0; i < n; i++) {
        bool reads_input = g->type == KAP_TASK_BATCH || g->ndbrps == 0;
        for (size_t k = 0; k < g->ndbrps; k++)
            reads_input |= kap_str_eq(g->dbrps[k].db, inputs[i].database);
        if (reads_input && inputs[i].enabled && inputs[i].cells > 1)
            return true;
    }
    return false;
}

/* Returns whether each group of the node's output has only one host. `is_by_host` has the results for the earlier
 * nodes, by their IDs. */
static bool is_grouped_by_host(const struct kap_graph_node *node, const bool *is_by_host)
{
    if (node->type == &kap_node_from)
        return kap_group_by_separates_hosts(&((const struct kap_from *)node->config)->group_by);
    if (node->type == &kap_node_group_by)
        return kap_group_by_separates_hosts(node->config);
    if (node->watched)
        return is_by_host[node->watched->id];
    for (size_t i = 0; i < node->nparents; i++)
        if (!is_by_host[node->parents[i]->id])
            return false;
    return node->nparents > 0;
}

static void add_hint(struct validation *v, const struct kap_graph_node *node, const char *message)
{
    v->subject.line = node->line;
    v->subject.character = node->character;
    json_object_set_new(validation_warn(v, "cells", "%s", message), "severity", json_string("hint"));
}

void validation_check_cells(struct validation *v, struct kap_graph *g)
{
    if (g->n == 0 || !is_divided(v->site->config, g))
        return;
    if (g->type == KAP_TASK_BATCH) {
        add_hint(v, g->nodes[0], "a batch task runs in every cell, with the same results: define it at the top");
        return;
    }
    KAP_AUTO_FREE bool *is_by_host = KAP_ARRAY(bool, (size_t)g->next_id + 1);
    const bool is_long = kap_moves_find_lookback(g) > KAP_READ_BACK_MAX_NS;
    for (size_t i = 0; i < g->n; i++) {
        const struct kap_graph_node *node = g->nodes[i];
        is_by_host[node->id] = is_grouped_by_host(node, is_by_host);
        if (node->type != &kap_node_alert)
            continue;
        if (!is_by_host[node->id])
            add_hint(v, node,
                     "the alert is not grouped by \"host\", and each cell sees only a part of the hosts: group by it, "
                     "or write sums to the top and alert there");
        else if (is_long)
            add_hint(v, node,
                     "the rule looks back further than the 2 hours that a cell reads for a host that moves to it");
    }
}
