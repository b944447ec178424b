/* Implements stats_edits.h, which decides about the groups of a `stats` node after an edit of the script. */
#include "stream/nodes/deadman/stats_edits.h"

#include "base/memory/mem.h"
#include "stream/nodes/nodes.h"
#include "stream/runtime/group_lifecycle/group_lifecycle.h"
#include "stream/runtime/selection.h"
#include "stream/runtime/util.h"

/* --- Comparing a group with the script --- */

/* Returns whether the node changes no tags, and drops points only by its conditions. */
static bool only_selects(const struct kap_graph_node *node)
{
    return node->type->run->grouping || node->type == &kap_node_where || node->type == &kap_node_window ||
           node->type == &kap_node_barrier;
}

enum kap_stats_status kap_stats_classify_group(struct kap_node *n, const struct kap_group *g,
                                               enum kap_stats_status saved, bool was_silent)
{
    const struct kap_watch_hashes was = n->saved_watch, is = kap_watch_compute_hashes(n->gn);
    if (was.source == is.source)
        return saved;
    enum kap_selection selection = KAP_SELECTED;
    const struct kap_graph_node *node = n->gn->watched;
    const struct kap_group_by *grouping = NULL;
    for (; only_selects(node); node = node->parents[0]) {
        const enum kap_selection own = node->type->run->select_tags ? node->type->run->select_tags(node, g->tags)
                                                                    : KAP_SELECTED;
        selection = KAP_MIN(selection, own);
        if (!grouping && node->type->run->grouping)
            grouping = node->type->run->grouping(node);
    }
    if (selection == KAP_EXCLUDED)
        return KAP_STATS_EXCLUDED;
    /* A snapshot without annexes (stream/runtime/save.c) does not say what was counted, and may have groups from
     * earlier edits. */
    if (!was.source)
        return grouping && !grouping->has_star ? KAP_STATS_FORMER : KAP_STATS_CURRENT;
    const bool is_selected = selection == KAP_SELECTED && node->nparents == 0 && was.measurements == is.measurements &&
                             saved != KAP_STATS_DOUBTFUL;
    return is_selected || was_silent ? KAP_STATS_FORMER : KAP_STATS_DOUBTFUL;
}

/* --- Matching former groups with current ones --- */

/* A set of groupings. The table of groups interns them, so they are compared by address. */
struct groupings {
    const struct kap_dims **v;
    size_t n, cap;
};

static void add_grouping(struct groupings *all, const struct kap_dims *dims)
{
    for (size_t i = 0; i < all->n; i++)
        if (all->v[i] == dims)
            return;
    KAP_GROW(all->v, all->cap, all->n + 1);
    all->v[all->n++] = dims;
}

/* Returns a key that is equal for a former and a current group if they agree in the tags that both have. `other` is the
 * grouping of the counterpart of `g`. */
static struct kap_str make_match_key(const struct kap_group *g, const struct kap_dims *other, struct kap_buf *key)
{
    const uintptr_t pair = (uintptr_t)g->dims ^ (uintptr_t)other;
    kap_buf_reset(key);
    kap_buf_addn(key, (const char *)&pair, sizeof pair);
    if (g->dims->by_name && other->by_name)
        kap_buf_add(key, kap_sym_str(g->dims->name));
    for (uint32_t i = 0; i < other->n; i++) {
        const struct kap_str *value = kap_tags_get(g->tags, other->names[i]);
        if (value)
            kap_buf_addf(key, "\n%.*s", KAP_STR_ARG(*value));
    }
    return kap_buf_str(key);
}

/* The ranks of groups. Of a former and a current group that match, the one with the lower rank is dropped. So a host
 * that is down keeps its former group, and with it its alert, even if a backfill has found its new group. */
enum rank { RANK_FORMER = 1, RANK_BACKFILLED, RANK_FORMER_DOWN, RANK_REPORTING };

static enum rank get_rank(const struct kap_node *n, struct kap_group *g, const struct kap_stats_group *state,
                          int64_t interval_ns)
{
    if (state->status == KAP_STATS_CURRENT)
        return state->points ? RANK_REPORTING : RANK_BACKFILLED;
    const bool is_down = kap_lifecycle_has_open_alert(n->instance, g) ||
                         (kap_node_now(n) - kap_lifecycle_get_arrival(n->instance, g)) / 2 > interval_ns;
    return is_down ? RANK_FORMER_DOWN : RANK_FORMER;
}

/* Drops each group that has a counterpart of a higher rank. The first pass records the ranks for each match key. */
static void drop_outranked(struct kap_node *n, const struct groupings *former, const struct groupings *current,
                           int64_t interval_ns)
{
    KAP_AUTO_BUF struct kap_buf buffer = { 0 };
    struct kap_map *ranks[] = { kap_map_new(), kap_map_new() };
    struct kap_group *g;
    void *gs;
    for (int pass = 0; pass < 2; pass++)
        for (uint32_t at = 0; kap_node_next_group(n, &at, &g, &gs);) {
            const bool is_former = ((const struct kap_stats_group *)gs)->status != KAP_STATS_CURRENT;
            const struct groupings *others = is_former ? current : former;
            const uintptr_t rank = get_rank(n, g, gs, interval_ns);
            bool is_outranked = false;
            for (size_t i = 0; i < others->n; i++) {
                const struct kap_str key = make_match_key(g, others->v[i], &buffer);
                if (rank > (uintptr_t)kap_map_get(ranks[is_former], key))
                    (void)kap_map_put(ranks[is_former], key, (void *)rank);
                is_outranked |= rank < (uintptr_t)kap_map_get(ranks[!is_former], key);
            }
            if (pass == 1 && is_outranked)
                kap_lifecycle_end_below(n, g, KAP_REGROUPED_REASON);
        }
    kap_map_free(ranks[0]);
    kap_map_free(ranks[1]);
}

void kap_stats_drop_former_groups(struct kap_node *n, int64_t interval_ns)
{
    struct groupings former = { 0 }, current = { 0 };
    struct kap_group *g;
    void *gs;
    for (uint32_t at = 0; kap_node_next_group(n, &at, &g, &gs);) {
        const struct kap_stats_group *state = gs;
        if (state->status == KAP_STATS_DOUBTFUL && kap_lifecycle_has_open_alert(n->instance, g))
            ((struct kap_stats_group *)kap_node_group_state(n, g))->status = KAP_STATS_FORMER;
        if (state->status == KAP_STATS_FORMER)
            add_grouping(&former, g->dims);
        else if (state->status != KAP_STATS_CURRENT)
            kap_lifecycle_end_below(n, g, KAP_EXCLUDED_REASON);
    }
    for (uint32_t at = 0; former.n && kap_node_next_group(n, &at, &g, &gs);)
        if (((const struct kap_stats_group *)gs)->status == KAP_STATS_CURRENT)
            add_grouping(&current, g->dims);
    if (current.n > 1 || (current.n == 1 && (former.n > 1 || former.v[0] != current.v[0])))
        drop_outranked(n, &former, &current, interval_ns);
    kap_free((void *)former.v);
    kap_free((void *)current.v);
}
