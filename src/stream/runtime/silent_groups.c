/* Implements silent_groups.h, which finds the groups of a task that no longer get data. Each node has a counter for
 * each group in kap_node.silences, which every message resets. Each *step* increments the counters, and a group is
 * *silent* if its counter has passed the limit in all nodes that have it. */
#include "stream/runtime/silent_groups.h"

#include "base/mem.h"
#include "stream/runtime/instance.h"

/* Silent groups are reported only if there are REPORTED_MIN of them, because fewer cost too little. The task must also
 * have gained GROWTH_MIN groups since the first check, which excludes tasks whose groups just return after long
 * pauses. */
enum { REPORTED_MIN = 1000, GROWTH_MIN = 100 };

/* The status of a group in a node. Its status in the task is the highest one among all nodes. */
enum group_status { UNUSED, SILENT, ACTIVE };

/* Describes one of the two 4-bit counters in each byte of kap_node.silences. */
struct counter {
    /* The counter's bit offset, and the count above which a group is silent. */
    unsigned shift, steps;
};
static const struct counter aging = { 0, KAP_SILENCE_STEPS }, sweeping = { 4, KAP_SWEEP_STEPS };

static bool is_silent(uint8_t silence, struct counter c)
{
    return ((unsigned)silence >> c.shift & 15) > c.steps;
}

/* Counts one step for each group of the node, and raises the group's element in `statuses` to its status in this
 * node. */
static void age_node_groups(struct kap_node *n, struct counter c, uint8_t *statuses)
{
    for (uint32_t i = 0; i < n->norder; i++) {
        const struct kap_group_state *gs = kap_node_group_at(n, i);
        if (!gs)
            continue;
        uint8_t *silence = &n->silences[gs->group->index], *status = &statuses[gs->group->index];
        if (!is_silent(*silence, c))
            *silence = (uint8_t)(*silence + (1u << c.shift));
        *status = KAP_MAX(*status, is_silent(*silence, c) ? SILENT : ACTIVE);
    }
}

/* Counts one step in all nodes. Returns an array with the enum group_status of each group, indexed by kap_group.index.
 * The caller frees it. */
static uint8_t *age_all(struct kap_instance *s, struct counter c)
{
    uint8_t *statuses = KAP_ARRAY(uint8_t, kap_groups_limit(s->groups) + 1);
    for (size_t i = 0; i < s->n; i++)
        age_node_groups(&s->nodes[i], c, statuses);
    return statuses;
}

/* Deletes the node's groups that are silent in the whole task. It iterates by group index, because a deletion may
 * reorder the node's `group_order`. */
static void delete_silent(struct kap_node *n, struct counter c, const uint8_t *statuses, uint32_t limit)
{
    for (uint32_t i = 0; i < limit && i < n->nby_index; i++)
        if (statuses[i] == SILENT && n->by_index[i] && is_silent(n->silences[i], c))
            kap_instance_end_group(n->instance, n, n->by_index[i]->group);
}

static void delete_all_silent(struct kap_instance *s, struct counter c, const uint8_t *statuses)
{
    const uint32_t limit = kap_groups_limit(s->groups);
    for (size_t i = 0; i < s->n; i++) /* Parents come before their children. */
        delete_silent(&s->nodes[i], c, statuses, limit);
}

/* Publishes the number of silent groups in the task's statistics, if they are many, are the majority, and the task has
 * grown. Otherwise it publishes 0. */
static void count_silent(struct kap_instance *s, const uint8_t *statuses, uint32_t limit)
{
    uint32_t all = 0, silent = 0;
    for (uint32_t i = 0; i < limit; i++) {
        all += statuses[i] != UNUSED;
        silent += statuses[i] == SILENT;
    }
    if (s->initial_groups == 0)
        s->initial_groups = all;
    const bool only_grows = silent >= REPORTED_MIN && silent > all - silent && all >= s->initial_groups + GROWTH_MIN;
    atomic_store(&s->silent_groups, only_grows ? silent : 0);
}

void kap_instance_age_groups(struct kap_instance *s, bool forget)
{
    KAP_AUTO_FREE uint8_t *statuses = age_all(s, aging);
    if (forget)
        delete_all_silent(s, aging, statuses);
    else
        count_silent(s, statuses, kap_groups_limit(s->groups));
}

/* Returns whether the group has a value for `tag`, or is grouped by measurement if `tag` is NULL. */
static bool is_grouped_by(const struct kap_group *g, const struct kap_sym *tag)
{
    const struct kap_str *value = tag ? kap_tags_get(g->tags, tag) : NULL;
    return tag ? value && value->n > 0 : g->dims->by_name;
}

/* Marks as active the node's silent groups that a sweep must not delete: those not grouped by `tag`, those with an open
 * alert, and all groups of a `stats` node. That node, recognized by its count_emitted(), exists to report silent groups
 * to a deadman. */
static void exempt_groups(struct kap_node *n, const struct kap_sym *tag, uint8_t *statuses)
{
    struct kap_group *g;
    void *gs;
    for (uint32_t i = 0; kap_node_next_group(n, &i, &g, &gs);)
        if (statuses[g->index] == SILENT && (!is_grouped_by(g, tag) || n->run->count_emitted ||
                                             (n->run->has_open_alert && n->run->has_open_alert(n->state, gs, g))))
            statuses[g->index] = ACTIVE;
}

void kap_instance_sweep_groups(struct kap_instance *s, const struct kap_sym *tag)
{
    KAP_AUTO_FREE uint8_t *statuses = age_all(s, sweeping);
    for (size_t i = 0; i < s->n; i++)
        exempt_groups(&s->nodes[i], tag, statuses);
    delete_all_silent(s, sweeping, statuses);
}
