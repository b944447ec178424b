/* Lets a group of the alert node continue an alert that it has not raised. That
 * happens when a host changes a tag, when a script gets another grouping, and when a deadman is renamed. The group
 * takes over the level without an event, and the alert table assigns the alert to it
 * (alerts/state/lifecycle/succession.h). So nobody is notified, and an acknowledgement stays. alert_impl.h explains the
 * node and its terms. */
#include "stream/nodes/alert/alert_impl.h"

#include "alerts/state/lifecycle/succession.h"
#include "base/memory/mem.h"
#include "stream/runtime/group_lifecycle/group_lifecycle.h"
#include "stream/runtime/group_lifecycle/group_tracker.h"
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

/* --- A series that changes a tag (stream/runtime/group_lifecycle/group_succession.c) --- */

struct held_message *alert_find_held(const struct state *s, const struct kap_group *kg)
{
    return s->held ? kap_map_get(s->held, kap_group_id(kg)) : NULL;
}

void alert_set_held(struct kap_node *n, struct state *s, const struct kap_group *kg, struct held_message *message)
{
    if (!s->held && !message)
        return;
    if (!s->held)
        s->held = kap_map_new();
    KAP_AUTO_FREE struct held_message *old = message ? kap_map_put(s->held, kap_group_id(kg), message)
                                                     : kap_map_del(s->held, kap_group_id(kg));
    if (old)
        kap_batch_clear(kap_node_groups(n), &old->batch);
    if (kap_map_len(s->held) == 0)
        kap_map_free(KAP_STEAL(s->held));
}

void alert_release_held(struct kap_node *n, struct state *s, struct group *g, const struct kap_group *kg)
{
    struct held_message *held = alert_find_held(s, kg);
    if (!held)
        return;
    kap_node_prepare_change(n, kg);
    struct kap_batch message = held->batch;
    held->batch = (struct kap_batch){ 0 };
    alert_set_held(n, s, kg, NULL);
    alert_evaluate_held(n, s, g, &message);
}

/* Returns the state of the group if it has one open alert that a successor could take over, and NULL otherwise. */
static struct group *find_movable_alert(struct kap_node *n, struct state *s, struct kap_group *kg)
{
    struct group *g = kg ? kap_node_find_state(n, kg) : NULL;
    if (!g || g->has_other_ids || !alert_has_open(s, g, kg) ||
        (s->adopted_ids && kap_map_get(s->adopted_ids, kap_group_id(kg))))
        return NULL;
    return alert_has_ended_in_topic(n, s, g, kg) ? NULL : g;
}

/* Returns whether the open alert has the event ID with this hash. A snapshot omits an ID that depends on no tags. */
static bool has_event_id(const struct group *g, uint64_t hash)
{
    return !g->alerted->id || !hash || g->alerted->id == hash;
}

/* Without stateChangesOnly() each bad message is an event anyway, so only a recovery waits. */
static bool should_hold(struct kap_node *n, struct state *s, const struct group *g, const struct kap_alert_subject *sub,
                        enum kap_level level)
{
    if (g->event_level != KAP_LEVEL_OK || g->has_other_ids || (level != KAP_LEVEL_OK && !s->changes_only))
        return false;
    const struct group *former = find_movable_alert(n, s, kap_succession_get_predecessor(n->instance, sub->group));
    struct kap_str id;
    return former && level <= former->event_level && alert_event_id(n, s, sub, &id) &&
           has_event_id(former, kap_str_hash(id));
}

bool alert_hold_message(struct kap_node *n, struct state *s, struct group *g, const struct kap_alert_subject *sub,
                        const struct kap_point *p, enum kap_level level)
{
    if (s->is_releasing || !(n->instance->tracker || s->held))
        return false;
    const struct held_message *earlier = alert_find_held(s, sub->group);
    if (earlier && earlier->level == level && should_hold(n, s, g, sub, level))
        return true;
    if (earlier) { /* Only one message waits, so any other result ends the wait. It may have another event ID. */
        alert_release_held(n, s, g, sub->group);
        (void)alert_select_id(n, s, g, sub, p ? p->time_ns : s->batch.begin.time_ns);
    }
    if (!should_hold(n, s, g, sub, level))
        return false;
    struct held_message *held = KAP_NEW(struct held_message);
    held->level = level;
    held->batch.begin = p ? (struct kap_batch_begin){ p->time_ns, p->name, p->group, 1 } : s->batch.begin;
    for (size_t i = 0; i < (p ? 1 : s->batch.n); i++)
        kap_batch_add(&held->batch, p ? p : s->batch.points[i]);
    alert_set_held(n, s, sub->group, held);
    kap_lifecycle_check_group_in(n->instance, sub->group, KAP_MINUTE);
    return true;
}

/* Moves the open alert of `former` to a successor that has shown the same event ID, in a held message or in an
 * event. */
static void move_alert(struct kap_node *n, struct state *s, struct kap_group *former, struct kap_group *successor)
{
    struct group *from = find_movable_alert(n, s, former), *to = kap_node_find_state(n, successor);
    const bool is_open = alert_has_open(s, to, successor);
    if (!from || to->has_other_ids || (is_open ? !has_event_id(from, to->alerted->id) : !alert_find_held(s, successor)))
        return;
    kap_node_prepare_change(n, former);
    kap_node_prepare_change(n, successor);
    send_takeover(n, s, successor, KAP_STR(""),
                  (struct kap_former_group){ kap_node_task(n), kap_group_id(former), from->alerted->last_ns });
    alert_forget_latest(s, from, former);
    if (!is_open) {
        alert_state_close(n, s, to);
        *to = *from;
        *from = (struct group){ 0 };
        /* The topic may still have an older event of the successor, so the state must not be compared with it. */
        to->is_restored = false;
        to->alerted->is_inherited = to->alerted->is_adopted = true;
        to->alerted->data = (struct usable_data){ .arrival_s = n->instance->arrival_s };
    }
    kap_node_forget_group(n, former);
}

void alert_settle_succession(struct kap_node *n, void *state, struct kap_group *former, struct kap_group *successor)
{
    struct state *s = state;
    if (!s->compiled)
        alert_compile(n, s);
    if (former && kap_node_has_group(n, former)) {
        alert_release_held(n, s, kap_node_find_state(n, former), former);
        move_alert(n, s, former, successor);
    }
    alert_release_held(n, s, kap_node_find_state(n, successor), successor);
}

/* --- Alerts of earlier runs --- */

/* The context in which a node is offered the alerts of earlier runs. */
struct adoption {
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
    const struct adoption *h = ctx;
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
    /* If the series has had no data for long, its first message reports a new problem. */
    const struct kap_services *sv = kap_node_services(h->node);
    const struct kap_alert_lookup former = {
        .named = ev->topic, .task = ev->task, .group = ev->group, .id = ev->id, .rule = ev->rule
    };
    struct kap_event_state known;
    if (sv->alert_restore && sv->alert_restore(sv->ctx, &former, &known))
        h->state->alerted->data.silent_since_s = known.silent_since_s;
    send_takeover(h->node, s, h->group, ev->id, (struct kap_former_group){ ev->task, ev->group, ev->time_ns });
}

void alert_inherit_regrouped(struct kap_node *n, struct state *s, struct group *g, const struct kap_group *kg,
                             struct kap_str id)
{
    const struct kap_services *sv = kap_node_services(n);
    if (!sv->alert_each_inheritable || s->cfg->from_labels || id.n == 0)
        return;
    const struct kap_alert_lookup who = alert_make_lookup(n, s, kg, id);
    sv->alert_each_inheritable(sv->ctx, &who, inherit_if_same_series,
                               &(struct adoption){ .node = n, .group = kg, .state = g });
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
static void adopt_into_group(const struct adoption *h, struct kap_group *kg, const struct kap_event *ev)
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
    const struct adoption *h = ctx;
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
    sv->alert_each_inheritable(sv->ctx, &who, adopt_alert, &(struct adoption){ .node = n, .stats = stats });
}
