/* Implements outlines.h, through which the validation of definitions inspects the stored tasks. A task's outline, the
 * summary of its alert nodes, is made on first use and cached in its definition. */
#include "tasks/outlines.h"

#include "base/memory/mem.h"
#include "stream/nodes/nodes.h"
#include "stream/nodes/sources/query.h"
#include "stream/nodes/sources/query_prom.h"
#include "tasks/internal.h"

/* Evaluates the script without a lock, and caches its outline in the definition unless another thread was faster. */
static void make_outline(struct kap_tasks *t, struct kap_definition *def)
{
    struct kap_graph *graph;
    struct kap_task_outline *outline = NULL;
    struct kap_error ignored; /* A script that cannot be evaluated has no alerts. */
    if (kap_definition_build_graph(t, def, false, &graph, NULL, NULL, &ignored) == KAP_OK) {
        outline = kap_task_outline_new(graph, def->id);
        kap_graph_unref(graph);
    }
    kap_lock(&t->table_lock);
    if (!def->is_outlined)
        def->outline = KAP_STEAL(outline);
    def->is_outlined = true;
    kap_unlock(&t->table_lock);
    kap_task_outline_free(outline);
}

void kap_tasks_each_outline(struct kap_tasks *t,
                            void (*fn)(void *ctx, struct kap_str task, const struct kap_alert_outline *a), void *ctx)
{
    size_t n = 0;
    void *entry;
    kap_lock(&t->table_lock);
    KAP_AUTO_FREE struct kap_definition **all = KAP_ARRAY(struct kap_definition *, kap_map_len(t->tasks) + 1);
    for (size_t i = 0; kap_map_next(t->tasks, &i, NULL, &entry);)
        all[n++] = kap_definition_ref(((struct kap_task_entry *)entry)->def);
    kap_unlock(&t->table_lock);
    for (size_t i = 0; i < n; i++) {
        if (!all[i]->is_outlined)
            make_outline(t, all[i]);
        for (size_t k = 0; all[i]->outline && k < all[i]->outline->n; k++)
            fn(ctx, all[i]->id, &all[i]->outline->v[k]);
        kap_definition_unref(all[i]);
    }
}

json_t *kap_tasks_get_rule(struct kap_tasks *t, enum kap_definition_kind kind, struct kap_str id)
{
    struct kap_definition *def = kap_tasks_get(t, kind, id);
    struct kap_json_tree tree;
    struct kap_json j;
    if (!def)
        return NULL;
    kap_json_tree_init(&j, &tree);
    kap_json_object(&j);
    kap_definition_write_rule(def, &j);
    kap_json_object_end(&j);
    kap_definition_unref(def);
    return kap_json_tree_done(&j);
}

bool kap_tasks_is_enabled(struct kap_tasks *t, struct kap_str id)
{
    struct kap_definition *def = kap_tasks_get(t, KAP_DEFINITION_TASK, id);
    if (!def)
        return false;
    const bool is_enabled = def->enabled;
    kap_definition_unref(def);
    return is_enabled;
}

/* Checks one node of a batch task: that queryProm() has a server to query, that queryFlux() passes its precheck, or
 * that query() parses and reads only the task's databases. Other nodes pass. */
static enum kap_status check_query(const struct kap_graph_node *node, struct kap_error *err)
{
    struct kap_influxql *query;
    if (node->type == &kap_node_query_prom)
        return kap_query_prom_find_store(node, err) ? KAP_OK : KAP_EINVAL;
    if (node->type != &kap_node_query)
        return node->type == &kap_node_query_flux ? node->type->precheck(node, err) : KAP_OK;
    KAP_TRY(kap_query_parse(node->config, &query, err));
    const enum kap_status st = kap_query_check_dbrps(query, node->graph->dbrps, node->graph->ndbrps, err);
    kap_influxql_free(query);
    return st;
}

enum kap_status kap_tasks_check_queries(const struct kap_tasks *t, const struct kap_definition *def,
                                        struct kap_error *err)
{
    struct kap_graph *graph;
    enum kap_status st = KAP_OK;
    KAP_TRY(kap_definition_build_graph(t, def, false, &graph, NULL, NULL, err));
    for (size_t i = 0; i < graph->n && st == KAP_OK; i++)
        st = check_query(graph->nodes[i], err);
    kap_graph_unref(graph);
    return st;
}
