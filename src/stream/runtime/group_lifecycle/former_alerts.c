/* Decides about *former alerts*: the open alerts from earlier runs of a task whose groups have not reached an alert
 * node in the present run. After an edit their series may just be silent or slow, so the lack of data ends none of
 * them.
 *
 * - An alert ends if the conditions of the new script exclude its tags.
 * - It ends once its series reaches the alert node in another group, because the script has a new grouping.
 * - Any other stays open, and shows "no data since".
 *
 * A deadman decides in stats_edits.c instead. In a task without a tracker, the alert table ends former alerts after
 * some minutes (alerts/state/lifecycle/tasks.c). */
#include "stream/runtime/group_lifecycle/group_records.h"

#include "alerts/state/events/rule.h"
#include "base/memory/mem.h"
#include "stream/runtime/lookback.h"
#include "stream/runtime/selection.h"
#include "stream/runtime/util.h"

/* The context in which the former alerts are visited. */
struct visit {
    struct kap_instance *instance;
    /* The groups that may have reached an alert node for the first time. */
    struct group_list groups;
    /* The hashes of each alert node, by its index. */
    struct kap_rule_hashes *hashes;
    /* The set of the IDs of the tracker's groups. It is NULL unless the groups have had their time to report. */
    struct kap_map *tracked;
    /* The number of alerts that may still have to end. */
    size_t nremaining;
};

/* Returns when the task was enabled or edited, or 0 if it is not a live task. */
static int64_t get_run_start(const struct kap_instance *s)
{
    int64_t run_ns;
    return s->run.n && kap_str_to_i64(s->run, &run_ns) ? clamp_time(run_ns, TIME_MAX_NS) : 0;
}

int64_t kap_former_alerts_get_review_time(const struct kap_instance *s)
{
    const struct tracker *t = s->tracker->state;
    if (t->review.is_done || !s->services->alert_each_inheritable || !get_run_start(s))
        return INT64_MAX;
    /* An alert may show the tags of an excluded series while its group has others, which need time to report. */
    return round_up_to_minute(KAP_MAX(get_run_start(s) + SILENCE_MIN_NS + 2 * t->period_ns, t->opened_ns + KAP_MINUTE));
}

/* Returns whether the node may be the one that continues the alert. After a change of the ID or topic, any may. */
static bool may_continue(const struct visit *v, const struct kap_node *n, const struct kap_alert_rule *rule)
{
    if (!n->gn->type->has_handlers || kap_lifecycle_is_below_stats(n->gn))
        return false;
    for (size_t i = 0; i < v->instance->n; i++)
        if (v->hashes[i].naming == rule->hashes.naming)
            return v->hashes[n->gn->index].naming == rule->hashes.naming;
    return true;
}

/* Returns whether no alert node gets its data in the way that the rule's node did. */
static bool has_selection_changed(const struct visit *v, const struct kap_alert_rule *rule)
{
    for (const struct kap_node *n = v->instance->nodes; n < v->instance->nodes + v->instance->n; n++)
        if (may_continue(v, n, rule) && v->hashes[n->gn->index].selection == rule->hashes.selection)
            return false;
    return true;
}

static bool is_excluded(const struct visit *v, const struct kap_event *ev, const struct kap_alert_rule *rule)
{
    for (const struct kap_node *n = v->instance->nodes; n < v->instance->nodes + v->instance->n; n++)
        if (may_continue(v, n, rule) && !kap_selection_excludes_tags(n->gn, ev->tags))
            return false;
    return true;
}

/* Returns whether the script names the tags by which the input of the node is grouped. */
static bool has_named_grouping(const struct kap_graph_node *node)
{
    while (!node->type->run->grouping && node->nparents > 0)
        node = node->parents[0];
    return node->type->run->grouping && !node->type->run->grouping(node)->has_star;
}

/* Returns whether the task knew the group before the edit, so that it is not the result of a new grouping. */
static bool is_older_than_edit(const struct kap_instance *s, const struct kap_group *g)
{
    const struct record *r = find_record(s->tracker, g);
    const int64_t period_ns = ((const struct tracker *)s->tracker->state)->period_ns;
    const int64_t backfilled_ns = clamp_time(kap_graph_lookback_all(s->graph, KAP_MINUTE).ns, GAP_MAX_NS);
    return r && r->first_ns < get_run_start(s) - backfilled_ns - period_ns;
}

/* Returns whether the group has the points of the alert's series, according to the tags that both have. */
static bool has_same_series(const struct kap_node *n, const struct kap_group *g, const struct kap_event *ev)
{
    uint32_t ncommon = 0;
    for (const struct kap_tag *tag = g->tags->v; tag < g->tags->v + g->tags->n; tag++) {
        const struct kap_str *value = kap_tags_get(ev->tags, tag->key);
        if (value && !kap_str_eq(*value, tag->val))
            return false;
        ncommon += value != NULL;
    }
    if (g->dims->by_name && !kap_str_eq(kap_sym_str(g->dims->name), ev->name))
        return false;
    if (ncommon == g->tags->n)
        return true;
    /* With groupBy(*), a series with further tags may have existed beside that of the alert. */
    return (ncommon > 0 || ev->tags->n == 0) && (has_named_grouping(n->gn) || !is_older_than_edit(n->instance, g));
}

/* Returns whether the dimensions of `g` would still give the alert's series its own group. */
static bool has_same_grouping(struct kap_instance *s, const struct kap_group *g, const struct kap_event *ev)
{
    struct kap_group *own = kap_groups_get(s->groups, g->dims, kap_sym(ev->name), ev->tags);
    const bool is_same = kap_str_eq(kap_group_id(own), ev->group);
    kap_group_unref(s->groups, own);
    return is_same;
}

/* Returns whether an alert node other than `n` may still get the alert's series in its own group. The groups of `n` may
 * then be those of another measurement, as in a task for processors by host and for disks by host and path. */
static bool may_continue_elsewhere(const struct visit *v, const struct kap_node *n, const struct kap_event *ev,
                                   const struct kap_alert_rule *rule)
{
    struct kap_instance *s = v->instance;
    struct kap_group *g = NULL;
    for (struct kap_node *other = s->nodes; other < s->nodes + s->n; other++)
        if (other != n && may_continue(v, other, rule) &&
            (!kap_node_next_group(other, &(uint32_t){ 0 }, &g, NULL) || has_same_grouping(s, g, ev)))
            return true;
    return false;
}

static bool is_regrouped(const struct visit *v, const struct kap_event *ev, const struct kap_alert_rule *rule)
{
    struct kap_instance *s = v->instance;
    for (const struct kap_node *n = s->nodes; n < s->nodes + s->n; n++) {
        const size_t ngroups = may_continue(v, n, rule) && !may_continue_elsewhere(v, n, ev, rule) ? v->groups.n : 0;
        for (struct kap_group *const *g = v->groups.v; g < v->groups.v + ngroups; g++)
            if (kap_node_has_group(n, *g) && has_same_series(n, *g, ev) && !has_same_grouping(s, *g, ev))
                return true;
    }
    return false;
}

static void review_alert(void *ctx, const struct kap_event *ev)
{
    struct visit *v = ctx;
    const struct kap_services *sv = v->instance->services;
    const struct kap_alert_rule rule = kap_rule_read(ev->rule);
    const struct kap_alert_lookup who = {
        .named = ev->topic, .task = rule.task, .run = rule.run, .group = ev->group, .rule = ev->rule
    };
    const bool is_edited = has_selection_changed(v, &rule);
    KAP_AUTO_BUF struct kap_buf command = { 0 };
    if (is_edited && is_regrouped(v, ev, &rule)) {
        sv->alert_end_group(sv->ctx, &who, ev->time_ns, KAP_REGROUPED_REASON);
    } else if (is_edited && v->tracked && is_excluded(v, ev, &rule)) {
        sv->alert_end_group(sv->ctx, &who, ev->time_ns, KAP_EXCLUDED_REASON);
    } else if (v->tracked && !kap_map_get(v->tracked, ev->group)) { /* The tracker marks the groups that it knows. */
        kap_command_no_data(&who, ev->time_ns, kap_lifecycle_to_seconds(get_run_start(v->instance)), &command);
        sv->alert_command(sv->ctx, kap_buf_str(&command));
    }
    v->nremaining += is_edited;
}

static struct kap_map *list_tracked_groups(struct kap_instance *s)
{
    struct kap_map *ids = kap_map_new();
    struct kap_group *g;
    for (uint32_t at = 0; kap_node_next_group(s->tracker, &at, &g, NULL);)
        (void)kap_map_put(ids, kap_group_id(g), g);
    return ids;
}

void kap_former_alerts_review(struct kap_instance *s, struct group_list due, int64_t now_ns)
{
    struct review *review = &((struct tracker *)s->tracker->state)->review;
    const struct kap_services *sv = s->services;
    const bool is_due = kap_former_alerts_get_review_time(s) <= now_ns;
    const bool has_candidates = review->has_new_groups && due.n && !review->has_no_edited_alerts;
    review->is_done |= is_due;
    review->has_new_groups &= due.n == 0;
    if (!(is_due || has_candidates) || !sv->alert_each_inheritable || !sv->alert_end_group || !sv->alert_command)
        return;
    KAP_AUTO_FREE struct kap_rule_hashes *hashes = KAP_ARRAY(struct kap_rule_hashes, s->n);
    for (size_t i = 0; i < s->n; i++)
        if (s->nodes[i].gn->type->has_handlers)
            hashes[i] = kap_rule_compute_hashes(s->nodes[i].gn);
    struct visit v = { s, due, hashes, is_due ? list_tracked_groups(s) : NULL };
    const struct kap_alert_lookup all = { .task = s->task, .run = kap_node_task_run(s->nodes) };
    sv->alert_each_inheritable(sv->ctx, &all, review_alert, &v);
    review->has_no_edited_alerts = v.nremaining == 0;
    kap_map_free(v.tracked);
}
