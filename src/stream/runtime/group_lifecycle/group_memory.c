/* Finds the groups that use memory although they no longer get data, and frees them when memory is short. */
#include "stream/runtime/group_lifecycle/group_records.h"

/* Silent groups are reported only if there are REPORTED_MIN of them, because fewer cost too little. The task must also
 * have gained GROWTH_MIN groups since the first count, which excludes tasks whose groups just return after long
 * pauses. */
enum { REPORTED_MIN = 1000, GROWTH_MIN = 100 };

/* Returns whether the task will drop the state of a group without data by itself. */
static bool will_expire(const struct kap_instance *s, struct kap_group *g)
{
    if (!s->tracker || ((const struct tracker *)s->tracker->state)->lookback_ns == INT64_MAX)
        return false;
    for (const struct kap_node *n = s->nodes; n < s->nodes + s->n; n++)
        if (kap_node_has_group(n, g) && !kap_lifecycle_may_drop_state(n))
            return false;
    return !kap_tracker_has_open_alert(s->tracker, g);
}

void kap_lifecycle_count_silent(struct kap_instance *s, int64_t since_ns)
{
    const struct group_list list = kap_lifecycle_list_groups(s);
    const uint32_t all = (uint32_t)list.n;
    uint32_t silent = 0;
    for (size_t i = 0; i < list.n; i++)
        silent += kap_lifecycle_is_abandoned(s, list.v[i], since_ns, false) && !will_expire(s, list.v[i]);
    kap_lifecycle_free_list(s, list);
    if (s->initial_groups == 0)
        s->initial_groups = all;
    const bool only_grows = silent >= REPORTED_MIN && silent > all - silent && all >= s->initial_groups + GROWTH_MIN;
    atomic_store(&s->silent_groups, only_grows ? silent : 0);
}

/* Returns whether the group has a value for `tag`, or is grouped by measurement if `tag` is NULL. */
static bool is_grouped_by(const struct kap_group *g, const struct kap_sym *tag)
{
    const struct kap_str *value = tag ? kap_tags_get(g->tags, tag) : NULL;
    return tag ? value && value->n > 0 : g->dims->by_name;
}

void kap_lifecycle_sweep(struct kap_instance *s, const struct kap_sym *tag, int64_t since_ns)
{
    const struct group_list list = kap_lifecycle_list_groups(s);
    for (size_t i = 0; i < list.n; i++)
        if (is_grouped_by(list.v[i], tag) && kap_lifecycle_is_abandoned(s, list.v[i], since_ns, false) &&
            !kap_lifecycle_has_open_alert(s, list.v[i]) &&
            !(s->tracker && kap_tracker_has_open_alert(s->tracker, list.v[i])))
            kap_lifecycle_forget_group(s, list.v[i]);
    kap_lifecycle_free_list(s, list);
}
