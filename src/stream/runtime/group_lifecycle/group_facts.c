/* Answers questions about the groups of a task, for all parts of their life cycle (group_lifecycle.h). */
#include "stream/runtime/group_lifecycle/group_records.h"

#include "alerts/state/lifecycle/retirements.h"
#include "base/memory/mem.h"
#include "stream/runtime/plan.h"

struct kap_str kap_lifecycle_get_host(const struct kap_group *g)
{
    for (uint32_t i = 0; i < g->tags->n; i++)
        if (kap_str_is(kap_sym_str(g->tags->v[i].key), KAP_HOST_TAG))
            return g->tags->v[i].val;
    return KAP_STR("");
}

int64_t kap_lifecycle_get_arrival(const struct kap_instance *s, const struct kap_group *g)
{
    uint32_t latest_s = 0;
    for (size_t i = 0; i < kap_instance_count_nodes(s); i++)
        if (kap_node_has_group(&s->nodes[i], g))
            latest_s = KAP_MAX(latest_s, s->nodes[i].arrivals_s[g->index]);
    return latest_s * KAP_S;
}

struct kap_found_groups kap_lifecycle_find_groups(struct kap_instance *s, const struct kap_tags *tags)
{
    struct kap_found_groups found = { 0 };
    struct kap_group *g;
    for (size_t i = 0; i < kap_instance_count_nodes(s); i++) {
        size_t count = 0;
        for (uint32_t at = 0; kap_node_next_group(&s->nodes[i], &at, &g, NULL);) {
            if (!kap_retirement_has_all_tags(g->tags, tags))
                continue;
            count++;
            found.arrival_ns = KAP_MAX(found.arrival_ns, s->nodes[i].arrivals_s[g->index] * KAP_S);
        }
        found.count = KAP_MAX(found.count, count);
    }
    return found;
}

bool kap_lifecycle_has_open_alert(const struct kap_instance *s, struct kap_group *g)
{
    for (size_t i = 0; i < s->n; i++) {
        const struct kap_node *n = &s->nodes[i];
        if (n->run->has_open_alert && kap_node_has_group(n, g) &&
            n->run->has_open_alert(n->state, kap_node_find_state(n, g), g))
            return true;
    }
    return false;
}

bool kap_lifecycle_is_below_stats(const struct kap_graph_node *node)
{
    while (node->nparents > 0)
        node = node->parents[0];
    return node->watched != NULL;
}

bool kap_lifecycle_is_abandoned(const struct kap_instance *s, const struct kap_group *g, int64_t since_ns,
                                bool includes_watched)
{
    const int64_t arrival_ns = kap_lifecycle_get_arrival(s, g);
    if (!arrival_ns || arrival_ns + KAP_S > since_ns)
        return false;
    for (size_t i = 0; i < s->n; i++) {
        const struct kap_node *n = &s->nodes[i];
        if (!n->run->emits_without_data || !kap_node_has_group(n, g))
            continue;
        if (n->gn->watched ? !includes_watched || g->tags->n == 0 : !kap_plan(n->gn)->ends_groups)
            return false;
    }
    return true;
}

int64_t kap_lifecycle_find_longest_period(const struct kap_graph *g)
{
    int64_t longest_ns = 0;
    for (size_t i = 0; i < g->n; i++) {
        const struct kap_node_run *run = g->nodes[i]->type->run;
        struct kap_node_lookback lookback = { 0 };
        if (!run->interval_ns)
            continue;
        if (run->lookback)
            run->lookback(g->nodes[i], &lookback);
        const int64_t interval_ns = run->interval_ns(g->nodes[i]);
        longest_ns = KAP_MAX(longest_ns, KAP_MAX(lookback.ns, interval_ns));
    }
    return longest_ns;
}

struct group_list kap_lifecycle_list_groups(struct kap_instance *s)
{
    KAP_AUTO_FREE bool *is_listed = KAP_ARRAY(bool, kap_groups_limit(s->groups) + 1);
    struct group_list list = { KAP_ARRAY(struct kap_group *, kap_groups_limit(s->groups) + 1), 0 };
    struct kap_group *g;
    for (size_t i = 0; i < kap_instance_count_nodes(s); i++)
        for (uint32_t at = 0; kap_node_next_group(&s->nodes[i], &at, &g, NULL);) {
            if (!is_listed[g->index])
                list.v[list.n++] = kap_group_ref(g);
            is_listed[g->index] = true;
        }
    return list;
}

void kap_lifecycle_free_list(struct kap_instance *s, struct group_list list)
{
    for (size_t i = 0; i < list.n; i++)
        kap_group_unref(s->groups, list.v[i]);
    kap_free((void *)list.v);
}
