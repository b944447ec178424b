/* The commands by which a group continues the alerts of an earlier run of its task, or those of another task. */
#include "alerts/state/commands/commands.h"

#include "alerts/state/lifecycle/succession.h"
#include "base/memory/mem.h"

void kap_command_continue(const struct kap_alert_lookup *who, struct kap_buf *out)
{
    kap_command_add_group(CONTINUE, who, out);
}

/* Returns whether the state exists, and this run of the task raised its latest event. */
static bool is_of_run(struct kap_topics *ts, const struct kap_topic *t, const struct kap_state *st, struct kap_str run)
{
    struct kap_str state_run;
    return st && kap_encoded_event_get_run(kap_state_get_event(ts, t, st), &state_run) && kap_str_eq(state_run, run);
}

/* Copies an open alert to another topic of its alert node. If the node has raised an event there already, only the
 * notification log and the escalations are merged. Unless the alert `moves`, the copy starts without them, since the
 * new topic has other handlers. */
static void copy_row(struct kap_topics *ts, const struct kap_active_alert *from, struct kap_str topic,
                     const struct kap_alert_lookup *who, bool moves, struct kap_effects *effects)
{
    KAP_AUTO_BUF struct kap_buf encoded = { 0 };
    kap_active_alert_encode(from, &encoded);
    struct kap_active_alert *copy = kap_active_alert_decode(kap_buf_str(&encoded));
    struct kap_topic *t = kap_topics_get_for_event(ts, topic);
    struct kap_state *st = kap_state_find(t, who->id);
    if (!moves) {
        copy->nflog_count = copy->nescalations = 0;
        /* Without persistence, each run loses the states of its anonymous topics, so their handlers are assumed to know
         * the alert. */
        copy->is_nflog_assumed = !ts->opts.persist;
        copy->assumed_level = copy->level;
    }
    if (st && (is_of_run(ts, t, st, who->run) || (st->active_alert && st->active_alert->level != KAP_LEVEL_OK))) {
        kap_active_alert_follow(kap_row_ensure_active_alert(ts, t, st, who->rule), copy);
        kap_active_alert_free(copy);
    } else {
        struct kap_event *ev = kap_row_decode_event(from, kap_state_get_event(ts, from->topic, from->state));
        ev->topic = kap_sym_str(t->name);
        ev->node = kap_rule_read(who->rule).node;
        st = kap_alert_table_put_row(ts, t, ev, copy, from->state->sent_level);
        kap_event_unref(ev);
    }
    struct kap_alert_source *s = kap_alert_source_find(st->active_alert, who->rule,
                                                       kap_alert_source_make_key(who->task, who->group));
    if (s)
        kap_alert_source_set_rule(ts, st->active_alert, s, who->rule);
    st->active_alert->former_topic = moves && from->former_topic ? from->former_topic : from->topic->name;
    kap_effects_add_change(ts, effects, st->active_alert);
    kap_row_set_timer(ts, st->active_alert, 0);
}

/* Moves the row to the topic that its alert node has now, and deletes it in the old one. */
static void move_row(struct kap_topics *ts, struct kap_active_alert *o, const struct kap_alert_lookup *who,
                     struct kap_effects *effects)
{
    copy_row(ts, o, who->anonymous.n ? who->anonymous : who->named, who, true, effects);
    kap_effects_add(effects, KAP_EFFECT_CHANGED, kap_row_get_name(o))->time_ns = o->state->time_ns;
    kap_state_drop(ts, o->topic, o->state);
}

/* Returns whether the task has an alert node with this name and this hash of id() and topic(). An empty name or a hash
 * of 0 matches any node. */
static bool has_node(const struct kap_task_rules *t, struct kap_str name, uint64_t naming)
{
    for (size_t i = 0; i < t->nnodes; i++)
        if ((name.n == 0 || kap_str_eq(kap_sym_str(t->nodes[i].name), name)) &&
            (naming == 0 || t->nodes[i].hashes.naming == naming))
            return true;
    return false;
}

/* Returns whether the rule `was`, of a row in an anonymous topic, describes the same alert node as `is`. The node may
 * have another number since the script was edited, or no handlers any more. `t` is NULL if the task's nodes are
 * unknown. */
static bool is_renumbered(const struct kap_alert_rule *was, const struct kap_alert_rule *is,
                          const struct kap_task_rules *t)
{
    if (was->hashes.naming && was->hashes.naming != is->hashes.naming)
        return false;
    return kap_str_eq(was->node, is->node) || !t || !has_node(t, was->node, was->hashes.naming);
}

/* Decides about one open row that another node or run raised for the group `who`. The node takes the row over if its
 * event ID and topic are unchanged, and moves it if only the anonymous topic has changed. The row ends if no node can
 * raise it any more. */
static void continue_row(struct kap_topics *ts, struct kap_active_alert *o, const struct kap_alert_lookup *who,
                         const struct kap_task_rules *t, struct kap_effects *effects)
{
    struct kap_alert_source *s = kap_alert_source_find(o, who->rule, kap_alert_source_make_key(who->task, who->group));
    if (!s || s->rule == who->rule)
        return;
    const struct kap_alert_rule was = kap_rule_read(s->rule), is = kap_rule_read(who->rule);
    const struct kap_row_name row = kap_row_get_name(o);
    const bool has_id = kap_str_eq(row.id, who->id);
    int64_t was_ns, is_ns;
    if (kap_str_to_i64(was.run, &was_ns) && kap_str_to_i64(is.run, &is_ns) && was_ns > is_ns)
        return; /* The replica still runs an earlier definition of the task. */
    if (has_id && (kap_str_eq(row.topic, who->anonymous) || kap_str_eq(row.topic, who->named))) {
        kap_alert_source_set_rule(ts, o, s, who->rule);
        kap_effects_add_change(ts, effects, o);
        kap_row_set_timer(ts, o, 0);
        if (who->named.n && was.hashes.naming && !kap_str_eq(was.topic, who->named))
            copy_row(ts, o, who->named, who, false, effects);
        return;
    }
    if (row.id.n == 0) { /* A stored row may have an empty ID. The group continues under the default ID. */
        kap_sources_end(ts, o, effects, kap_command_get_end_reason,
                        &(struct end_filter){ s->key, s->rule, INT64_MAX, "its ID was empty" });
        return;
    }
    if (kap_str_eq(was.run, is.run))
        return;
    const bool is_ours = has_id && kap_topic_is_anonymous(row.topic) && is_renumbered(&was, &is, t);
    if (is_ours && (who->anonymous.n || who->named.n))
        move_row(ts, o, who, effects);
    else if (is_ours || (t && was.hashes.naming && !has_node(t, KAP_STR(""), was.hashes.naming)))
        kap_sources_end(ts, o, effects, kap_command_get_end_reason,
                        &(struct end_filter){ s->key, s->rule, INT64_MAX, "its rule was changed" });
}

/* Copies the group's open alert from the named topic to the anonymous one, for a script that has got its first
 * handlers. */
static void add_anonymous_row(struct kap_topics *ts, const struct kap_alert_lookup *who, struct kap_effects *effects)
{
    const struct kap_active_alert *named = who->anonymous.n ? kap_row_find(ts, who->named, who->id) : NULL;
    if (!named || !kap_alert_source_find(named, who->rule, kap_alert_source_make_key(who->task, who->group)))
        return;
    const struct kap_topic *t = kap_topics_find(ts, who->anonymous);
    const struct kap_state *st = t ? kap_state_find(t, who->id) : NULL;
    if (!st || (!(st->active_alert && st->active_alert->level) && !is_of_run(ts, t, st, who->run)))
        copy_row(ts, named, who->anonymous, who, false, effects);
}

/* Continues, moves or ends the rows that earlier runs left open for a group. It releases the lock to ask the driver for
 * the task's nodes. */
void kap_command_execute_continue(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects)
{
    const struct kap_alert_lookup who = kap_command_read_group(r);
    int64_t run_ns;
    if (r->bad || !kap_str_to_i64(who.run, &run_ns))
        return;
    kap_unlock(&ts->lock);
    kap_tasks_refresh(ts, who.task, true);
    kap_lock(&ts->lock);
    const struct kap_task_rules *t = kap_task_rules_find(ts, who.task);
    const struct rows rows = kap_command_find_group_rows(ts, kap_alert_source_make_key(who.task, who.group));
    for (size_t i = 0; i < rows.n; i++)
        continue_row(ts, rows.v[i], &who, t && t->has_nodes && t->facts.run_ns == run_ns ? t : NULL, effects);
    kap_free((void *)rows.v);
    add_anonymous_row(ts, &who, effects);
}

void kap_command_take_over(const struct kap_alert_lookup *who, struct kap_former_group former, struct kap_buf *out)
{
    kap_command_add_group(TAKE_OVER, who, out);
    kap_add_str(out, former.task);
    kap_add_str(out, former.group);
    add_time(out, former.last_ns);
}

/* Moves the rows that the group has taken over from another task's anonymous topic to its own, which has the handlers
 * now. */
static void move_inherited_rows(struct kap_topics *ts, const struct kap_alert_lookup *who, struct kap_effects *effects)
{
    const struct rows rows = kap_command_find_group_rows(ts, kap_alert_source_make_key(who->task, who->group));
    for (size_t i = 0; i < rows.n; i++)
        if (kap_row_is_in_renamed_topic(rows.v[i], who) && kap_str_eq(kap_state_id(rows.v[i]->state), who->id))
            move_row(ts, rows.v[i], who, effects);
    kap_free((void *)rows.v);
}

void kap_command_execute_take_over(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects)
{
    const struct kap_alert_lookup who = kap_command_read_group(r);
    struct kap_former_group former = { .task = kap_get_bytes(r, "task") };
    former.group = kap_get_bytes(r, "group");
    former.last_ns = (int64_t)kap_get_le64(r, "number");
    if (r->bad)
        return;
    kap_sources_take_over(ts, &who, former, effects);
    move_inherited_rows(ts, &who, effects);
}
