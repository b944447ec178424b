/* Lets a group of the alert node continue an alert that it has not raised, for the option [task] follow-hosts. That
 * happens when a host changes a tag, when a script gets another grouping, and when a deadman is renamed. The group
 * takes over the level without an event, and the alert table assigns the alert to it
 * (alerts/state/lifecycle/succession.h). So nobody is notified, and an acknowledgement stays. alert_impl.h explains the
 * node and its terms. */
#include "stream/nodes/alert/alert_impl.h"

#include "alerts/state/lifecycle/succession.h"
#include "base/memory/mem.h"
#include "stream/runtime/group_lifecycle.h"
#include "stream/runtime/host_tracker.h"
#include "stream/nodes/deadman/stats_edits.h"

/* Asks the alert table to assign the alerts of `former` to the group. An empty `id` stands for all event IDs. */
static void send_takeover(struct kap_node *n, const struct state *s, const struct kap_group *kg, struct kap_str id,
                          struct kap_former_group former)
{
    KAP_AUTO_BUF struct kap_buf command = { 0 };
    const struct kap_services *sv = kap_node_services(n);
    const struct kap_alert_lookup who = alert_make_lookup(n, s, kg, id);
    kap_command_take_over(&who, former, &command);
    if (sv->alert_command)
        sv->alert_command(sv->ctx, kap_buf_str(&command));
}

/* Returns the hash of the event ID for a message with this name and the group's tags, or 0 if the template fails. */
static uint64_t hash_own_id(struct kap_node *n, struct state *s, struct kap_group *kg, const struct kap_sym *name)
{
    const struct kap_alert_subject sub = { name, kg, kg->tags, NULL, 0 };
    struct kap_alert_id cache = { 0 };
    struct kap_str id;
    if (!s->compiled)
        alert_compile(n, s);
    const uint64_t hash = kap_alert_render_id(n, &s->compiled->texts, &cache, &sub, &id) ? kap_str_hash(id) : 0;
    kap_alert_id_forget(n, &cache);
    return hash;
}

uint64_t alert_hash_event_id(struct kap_node *n, void *state, struct kap_group *kg)
{
    const uint64_t hash = hash_own_id(n, state, kg, kg->dims->name ? kg->dims->name : kap_sym_empty);
    return hash ? hash : kap_str_hash(kap_group_id(kg));
}

/* --- A host that changes a tag --- */

bool alert_is_withheld(const struct kap_node *n, const struct group *g, const struct kap_group *kg,
                       enum kap_level level)
{
    const struct kap_group *predecessor = kap_host_tracker_get_predecessor(n->instance, kg);
    const struct group *former = predecessor ? kap_node_find_state(n, predecessor) : NULL;
    return (former && g->event_level == KAP_LEVEL_OK && level <= former->event_level) ||
           kap_lifecycle_is_retired(n->instance, kg);
}

/* Alerts that cannot be taken over, because one of the groups has another event ID, end with the former group. */
void alert_replace_group(struct kap_node *n, void *state, struct kap_group *former, struct kap_group *successor)
{
    struct state *s = state;
    if (!kap_node_has_group(n, former))
        return;
    struct group *from = kap_node_group_state(n, former);
    const int64_t last_ns = alert_find_last_open(s, from, former);
    if (last_ns == INT64_MIN || from->has_other_ids || alert_has_ended_in_topic(n, s, from, former) ||
        (s->adopted_ids && kap_map_get(s->adopted_ids, kap_group_id(former))))
        return;
    struct group *to = kap_node_group_state(n, successor);
    if (to->has_other_ids || (to->id && from->id && to->id != from->id))
        return;
    send_takeover(n, s, successor, KAP_STR(""),
                  (struct kap_former_group){ kap_node_task(n), kap_group_id(former), last_ns });
    if (to->event_level != KAP_LEVEL_OK)
        return;
    alert_state_close(n, s, to);
    alert_forget_latest(s, from, former);
    *to = *from;
    *from = (struct group){ 0 };
    to->alerted->is_inherited = to->alerted->is_adopted = true;
}

/* --- Alerts of earlier runs --- */

/* The context in which a node is offered the alerts of earlier runs. */
struct heir {
    struct kap_node *node;
    /* For an edited script, the new group and its state. */
    const struct kap_group *group;
    struct group *state;
    /* For a deadman, its `stats` node. */
    struct kap_node *stats;
};

/* Returns true at the first call for the alert. The table changes later, so it may offer an alert again. */
static bool claim_alert(struct state *s, const struct kap_event *ev)
{
    KAP_AUTO_FREE char *key = kap_asprintf("%.*s\n%.*s", KAP_STR_ARG(ev->id), KAP_STR_ARG(ev->group));
    if (!s->inherited)
        s->inherited = kap_map_new();
    return !kap_map_put(s->inherited, kap_str(key), s);
}

static void inherit_if_same_series(void *ctx, const struct kap_event *ev)
{
    const struct heir *h = ctx;
    struct state *s = h->node->state;
    const struct kap_tags *tags = h->group->tags;
    for (uint32_t i = 0; i < tags->n; i++) {
        const struct kap_str *value = kap_tags_get(ev->tags, tags->v[i].key);
        if (value && !kap_str_eq(*value, tags->v[i].val))
            return;
    }
    if (h->state->event_level != KAP_LEVEL_OK || !claim_alert(s, ev))
        return;
    alert_inherit_event(h->node, s, h->state, ev);
    send_takeover(h->node, s, h->group, ev->id, (struct kap_former_group){ ev->task, ev->group, ev->time_ns });
}

void alert_inherit_regrouped(struct kap_node *n, struct state *s, struct group *g, const struct kap_group *kg,
                             struct kap_str id)
{
    const struct kap_services *sv = kap_node_services(n);
    if (!n->gn->graph->defaults.follow_hosts || !sv->alert_each_inheritable || s->cfg->from_labels || id.n == 0)
        return;
    const struct kap_alert_lookup who = alert_make_lookup(n, s, kg, id);
    sv->alert_each_inheritable(sv->ctx, &who, inherit_if_same_series,
                               &(struct heir){ .node = n, .group = kg, .state = g });
}

/* Returns a reference to the group of a deadman's event, whose tags are exactly those of its group. */
static struct kap_group *get_event_group(struct kap_node *n, const struct kap_event *ev)
{
    const char *name_end = memchr(ev->group.p, '\n', ev->group.n);
    const struct kap_dims dims = { .by_name = name_end != NULL,
                                   .n = ev->tags->n,
                                   .names = KAP_ARENA_ARRAY(kap_node_scratch(n), const struct kap_sym *, ev->tags->n) };
    for (uint32_t i = 0; i < dims.n; i++)
        dims.names[i] = ev->tags->v[i].key;
    return kap_groups_get(kap_node_groups(n), &dims,
                          name_end ? kap_sym(kap_strn(ev->group.p, (size_t)(name_end - ev->group.p))) : NULL, ev->tags);
}

/* Continues the alert in this group. An event ID with the task's former name is kept until the recovery, as services
 * such as PagerDuty know the alert by it. */
static void adopt_into_group(const struct heir *h, struct kap_group *kg, const struct kap_event *ev)
{
    struct kap_node *n = h->node;
    struct state *s = n->state;
    struct group *g = kap_node_group_state(n, kg);
    const bool is_own = kap_str_eq(ev->task, kap_node_task(n)), is_open = g->event_level != KAP_LEVEL_OK;
    if (is_open ? !is_own : g->kind == RECOVERED && g->last_ns > ev->time_ns)
        return; /* The group has had events of its own since. */
    if (!kap_node_has_group(h->stats, kg)) {
        ((struct kap_stats_group *)kap_node_group_state(h->stats, kg))->status = KAP_STATS_FORMER;
        h->stats->arrivals_s[kg->index] = kap_lifecycle_to_seconds(ev->time_ns - ev->duration_ns);
        kap_lifecycle_schedule_check(n->instance);
    }
    if (hash_own_id(n, s, kg, kap_sym(ev->name)) != kap_str_hash(ev->id)) {
        if (!s->adopted_ids)
            s->adopted_ids = kap_map_new();
        kap_free(kap_map_put(s->adopted_ids, kap_group_id(kg), kap_strndup(ev->id.p, ev->id.n)));
    }
    if (!is_open)
        alert_inherit_event(n, s, g, ev);
    if (!is_own)
        send_takeover(n, s, kg, ev->id, (struct kap_former_group){ ev->task, ev->group, INT64_MAX });
}

static void adopt_alert(void *ctx, const struct kap_event *ev)
{
    const struct heir *h = ctx;
    if (ev->tags->n == 0 || !claim_alert(h->node->state, ev))
        return;
    struct kap_group *kg = get_event_group(h->node, ev);
    if (kap_str_eq(kap_group_id(kg), ev->group))
        adopt_into_group(h, kg, ev);
    kap_group_unref(kap_node_groups(h->node), kg);
}

void alert_adopt_alerts(struct kap_node *n, void *state, struct kap_node *stats)
{
    struct state *s = state;
    const struct kap_services *sv = kap_node_services(n);
    if (!s->compiled)
        alert_compile(n, s);
    const struct kap_alert_lookup who = alert_make_lookup(n, s, NULL, KAP_STR(""));
    sv->alert_each_inheritable(sv->ctx, &who, adopt_alert, &(struct heir){ .node = n, .stats = stats });
}
