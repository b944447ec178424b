/* Implements plan.h, which precomputes facts about each node of a task's graph. One pass, parents first, computes what
 * a node inherits from above. A second pass, children first, computes what the nodes below need from it. */
#include "stream/runtime/plan.h"
#include "base/memory/mem.h"
#include "stream/runtime/columns.h"
#include "stream/runtime/node.h"

/* Adds two durations, and returns INT64_MAX on overflow. */
static int64_t add_ns(int64_t a, int64_t b)
{
    int64_t sum;
    return __builtin_add_overflow(a, b, &sum) ? INT64_MAX : sum;
}

/* Returns whether this node itself may emit when a timer fires or a response arrives. */
static bool node_emits_async(const struct kap_graph_node *node, const struct kap_node_run *run)
{
    return run->emits_async ? run->emits_async(node) : (run->timer || run->wake) && run->on_past != KAP_PAST_PASSES;
}

/* Computes the fields of the node's plan that depend on its parents, whose plans must have them already. */
static void plan_from_parents(const struct kap_graph_node *node, struct kap_plan *plan)
{
    const struct kap_node_run *run = node->type->run;
    plan->ends_groups = run && run->ends_groups && run->ends_groups(node);
    plan->emits_async = run && node_emits_async(node, run);
    plan->span_ns = node->nparents ? 0 : INT64_MAX;
    for (size_t i = 0; i < node->nparents; i++) {
        const struct kap_plan *parent = kap_plan(node->parents[i]);
        plan->interval_ns = KAP_MAX(plan->interval_ns, parent->interval_ns);
        plan->span_ns = KAP_MAX(plan->span_ns, parent->span_ns);
        plan->ends_groups |= parent->ends_groups;
        plan->emits_async |= parent->emits_async;
        plan->is_delayed |= parent->is_delayed;
        plan->is_timing_dependent |= parent->is_timing_dependent;
    }
    plan->is_timing_dependent |= plan->is_delayed && (node->nparents > 1 || (run && node_emits_async(node, run)));
    plan->emits_async |= plan->is_timing_dependent;
    plan->is_delayed |= run && run->response_field && run->response_field(node).n;
    if (run && run->interval_ns)
        plan->interval_ns = add_ns(plan->interval_ns, run->interval_ns(node));
    if (run && run->span_ns)
        plan->span_ns = run->span_ns(node);
}

static void free_columns(void *p)
{
    kap_columns_done(p);
    kap_free(p);
}

/* Computes the fields of the node's plan that depend on its children, whose plans must be complete. */
static void plan_from_children(const struct kap_graph_node *node, struct kap_plan *plan)
{
    for (size_t i = 0; i < node->nchildren && !plan->is_progress_wanted; i++) {
        const struct kap_node_run *run = node->children[i]->type->run;
        plan->is_progress_wanted = run && run->progress != kap_stop_progress &&
                                   (run->progress || kap_plan(node->children[i])->is_progress_wanted);
    }
    if (node->nparents < 2)
        return;
    struct kap_columns *below = KAP_NEW(struct kap_columns);
    kap_columns_below(node, below);
    plan->columns_below = below;
    kap_graph_own(node->graph, below, free_columns);
}

void kap_plan_make(struct kap_graph *g)
{
    if (g->plan)
        return;
    KAP_AUTO_FREE const struct kap_graph_node **sorted = kap_graph_sorted(g);
    g->plan = KAP_ARENA_ARRAY(g->arena, struct kap_plan, g->n + 1);
    for (size_t i = 0; i < g->n; i++)
        plan_from_parents(sorted[i], &g->plan[sorted[i]->index]);
    for (size_t i = g->n; i-- > 0;)
        plan_from_children(sorted[i], &g->plan[sorted[i]->index]);
}

/* Returns whether nodes of this type may send data out of the task other than as alerts: sinks, httpPost and user
 * defined functions. */
static bool is_output(const struct kap_node_type *type)
{
    return type->no_children || (type->run && type->run->response_field) || type->uses_host ||
           type->accepts_any_option || strcmp(type->kind, "udf") == 0;
}

bool kap_serves_only_alerts(const struct kap_graph_node *node)
{
    const struct kap_graph *g = node->graph;
    bool has_alert = false;
    for (size_t i = 0; i < g->n; i++)
        has_alert |= g->nodes[i]->type->has_handlers;
    if (!has_alert)
        return false;
    KAP_AUTO_FREE const struct kap_graph_node **found = KAP_ARRAY(const struct kap_graph_node *, g->n);
    KAP_AUTO_FREE bool *is_found = KAP_ARRAY(bool, g->n);
    size_t n = 0;
    found[n++] = node;
    for (size_t i = 0; i < n; i++) {
        if (is_output(found[i]->type))
            return false;
        for (size_t k = 0; !found[i]->type->has_handlers && k < found[i]->nchildren; k++) {
            const struct kap_graph_node *child = found[i]->children[k];
            if (!is_found[child->index])
                found[n++] = child;
            is_found[child->index] = true;
        }
    }
    return true;
}
