/* Applies retirements (alerts/state/lifecycle/retirements.h) to the groups of a task. A user retires a host that is
 * gone for good. The server also retires a host that has *moved*, because another cell now reads its points from Kafka.
 */
#include "stream/runtime/group_lifecycle/group_records.h"

#include "alerts/state/lifecycle/retirements.h"
#include "base/memory/mem.h"

/* Returns whether the new cell does not read the group's points back, or a deadman has reported it. That cell may never
 * learn of such a group, so it stays here with its alerts and its watch (server/kafka/moved_alerts.h). */
static bool stays_after_move(const struct kap_instance *s, const struct kap_group *g, int64_t moved_since_ns)
{
    const struct record *r = find_record(s->tracker, g); /* An old message may have arrived late, in a backlog. */
    if (kap_lifecycle_get_arrival(s, g) < moved_since_ns || (r && r->last_ns < moved_since_ns))
        return true;
    for (const struct kap_node *n = s->nodes; n < s->nodes + s->n; n++)
        if (n->run->has_open_alert && kap_node_has_group(n, g) && kap_lifecycle_is_below_stats(n->gn) &&
            n->run->has_open_alert(n->state, kap_node_find_state(n, g), (struct kap_group *)(uintptr_t)g))
            return true;
    return false;
}

/* Finds the retirement that covers all data of the group. Prometheus rules are exempt: their query says what exists. */
static bool find_retirement(const struct kap_instance *s, const struct kap_group *g, struct kap_retirement_terms *ret)
{
    if (!kap_retirements_find(s->services->retirements, s->task, s->sole_database, g->tags, ret))
        return false;
    for (size_t i = 0; i < s->n; i++)
        if (s->nodes[i].gn->type->survives_edits)
            return false;
    const int64_t arrival_ns = kap_lifecycle_get_arrival(s, g);
    return arrival_ns && arrival_ns <= ret->until_ns &&
           !(ret->moved_since_ns && stays_after_move(s, g, ret->moved_since_ns));
}

bool kap_lifecycle_is_retired(const struct kap_instance *s, const struct kap_group *g)
{
    struct kap_retirement_terms terms;
    return find_retirement(s, g, &terms);
}

void kap_lifecycle_backdate_old_rows(struct kap_node *query, const struct kap_batch *b)
{
    struct kap_instance *s = query->instance;
    const struct kap_node_run *run = query->gn->type->run;
    struct kap_retirement_terms terms;
    if (!run->query_range ||
        !kap_retirements_find(s->services->retirements, s->task, s->sole_database, b->begin.group->tags, &terms) ||
        !terms.covers_old_rows || kap_lifecycle_get_arrival(s, b->begin.group) > terms.until_ns)
        return;
    const struct kap_query_range range = run->query_range(query->gn);
    const int64_t reach_ns = clamp_time(range.period_ns, GAP_MAX_NS) + clamp_time(range.offset_ns, GAP_MAX_NS);
    bool is_newer = kap_node_input_time(query) - reach_ns > terms.until_ns;
    for (size_t i = 0; range.has_point_times && i < b->n; i++)
        is_newer |= b->points[i]->time_ns > terms.until_ns;
    if (is_newer)
        return;
    s->arrival_s = KAP_MIN(s->arrival_s, kap_lifecycle_to_seconds(terms.until_ns));
    kap_lifecycle_schedule_check(s);
}

void kap_lifecycle_end_if_retired(struct kap_instance *s, struct kap_group *g, int64_t now_ns)
{
    struct kap_retirement_terms terms;
    if (!find_retirement(s, g, &terms) || terms.start_ns > now_ns)
        return;
    KAP_AUTO_FREE char *reason = kap_asprintf("retired by %s", terms.by->n ? terms.by->s : "a user");
    kap_lifecycle_end_group(s, g, terms.moved_since_ns ? KAP_MOVED_REASON : reason);
    kap_arena_reset(s->scratch);
}
