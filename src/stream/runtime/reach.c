#include "stream/runtime/reach.h"

#include "base/mem.h"
#include "stream/runtime/plan.h"

#define NOT_FILLED (-1) /* points of the past do not come to the node */

static int64_t add_ns(int64_t a, int64_t b)
{
    int64_t sum;
    return __builtin_add_overflow(a, b, &sum) ? INT64_MAX : sum;
}

static int64_t times_ns(int64_t n, int64_t ns)
{
    int64_t product;
    return __builtin_mul_overflow(n, ns, &product) ? INT64_MAX : product;
}

/* The longest reach of the nodes above, and the time between two messages that come from them. */
static int64_t from_parents(const struct kap_graph_node *node, const int64_t *reaches, int64_t *interval_ns)
{
    int64_t ns = node->nparents ? NOT_FILLED : 0;
    for (size_t i = 0; i < node->nparents; i++) {
        const struct kap_graph_node *parent = node->parents[i];
        const enum kap_on_past does = parent->type->run ? parent->type->run->on_past : KAP_PAST_STOPS;
        if (does != KAP_PAST_STOPS)
            ns = KAP_MAX(ns, reaches[parent->index]);
        *interval_ns = KAP_MAX(*interval_ns, kap_plan(parent)->interval_ns);
    }
    return ns;
}

static void add_node(const struct kap_graph_node *node, int64_t interval_ns, int64_t *reaches,
                     struct kap_graph_reach *all)
{
    const struct kap_node_run *run = node->type->run;
    int64_t *ns = &reaches[node->index], between_ns = 0;
    struct kap_node_reach own = { 0 };
    *ns = from_parents(node, reaches, &between_ns);
    if (*ns == NOT_FILLED || !run || !run->reach)
        return;
    run->reach(node, &own);
    all->counts_points |= own.points > 0 && between_ns < interval_ns;
    if (own.unlimited && !all->unlimited)
        all->unlimited = node;
    *ns = add_ns(*ns, add_ns(own.ns, times_ns(own.points, KAP_MAX(between_ns, interval_ns))));
    all->ns = KAP_MAX(all->ns, *ns);
}

struct kap_graph_reach kap_graph_reach(struct kap_graph *g, int64_t interval_ns)
{
    struct kap_graph_reach all = { 0 };
    kap_plan_make(g);
    KAP_AUTO_FREE const struct kap_graph_node **sorted = kap_graph_sorted(g);
    KAP_AUTO_FREE int64_t *reaches = KAP_ARRAY(int64_t, g->n + 1);
    for (size_t i = 0; i < g->n; i++)
        add_node(sorted[i], interval_ns, reaches, &all);
    return all;
}
