#include "stream/runtime/silent_groups.h"

#include "base/mem.h"
#include "stream/runtime/lanes.h"

/* Fewer silent groups cost too little to report. A task whose groups return after long pauses does not grow. */
enum { REPORTED_MIN = 1000, GROWTH_MIN = 100 };
enum use { UNUSED, SILENT, ACTIVE }; /* of a group; the highest one of all nodes counts */

static void age(struct kap_node *n, uint8_t *uses)
{
    for (uint32_t i = 0; i < n->norder; i++) {
        const struct kap_group_state *gs = kap_node_at(n, i);
        if (!gs)
            continue;
        uint8_t *silence = &n->silences[gs->group->index], *use = &uses[gs->group->index];
        *silence = (uint8_t)KAP_MIN(*silence + 1, KAP_SILENCE_STEPS + 1);
        *use = KAP_MAX(*use, *silence > KAP_SILENCE_STEPS ? SILENT : ACTIVE);
    }
}

/* By the index of the groups, as a deletion may reorder the node's list. */
static void delete_silent(struct kap_node *n, const uint8_t *uses, uint32_t limit)
{
    for (uint32_t i = 0; i < limit && i < n->nby_index; i++)
        if (uses[i] == SILENT && n->by_index[i] && n->silences[i] > KAP_SILENCE_STEPS)
            kap_shard_end_group(n->shard, n, n->by_index[i]->group);
}

static void count_silent(struct kap_shard *s, const uint8_t *uses, uint32_t limit)
{
    uint32_t all = 0, silent = 0;
    for (uint32_t i = 0; i < limit; i++) {
        all += uses[i] != UNUSED;
        silent += uses[i] == SILENT;
    }
    if (s->first_groups == 0)
        s->first_groups = all;
    const bool only_grows = silent >= REPORTED_MIN && silent > all - silent && all >= s->first_groups + GROWTH_MIN;
    atomic_store(&s->silent_groups, only_grows ? silent : 0);
}

void kap_shard_age_groups(struct kap_shard *s, bool forget)
{
    const uint32_t limit = kap_groups_limit(s->groups);
    KAP_AUTO_FREE uint8_t *uses = KAP_ARRAY(uint8_t, limit + 1);
    struct kap_shard *lane;
    for (unsigned k = 0; (lane = kap_lane(s, k)); k++)
        for (size_t i = 0; i < s->n; i++)
            age(&lane->nodes[i], uses);
    if (!forget) {
        count_silent(s, uses, limit);
        return;
    }
    for (size_t i = 0; i < s->n; i++) /* Parents come first, and a deletion does not leave its lane. */
        for (unsigned k = 0; (lane = kap_lane(s, k)); k++)
            delete_silent(&lane->nodes[i], uses, limit);
}
