/* Encodes and executes the *commands* of the alert table, which table.h declares. A command is a request from an alert
 * node, a user or another program that only the leader may carry out. It is encoded as its kind, followed by the
 * strings and numbers that its kap_command_*() function appends. A command does nothing if it cannot be read, or if its
 * row has changed since.
 *
 * Each section has the encoder of a command and its executor, execute_*(). Executors are called with the lock of the
 * topics held, and add what the driver has to do to `effects`. table_internal.h defines the terms row, source, rule and
 * notification log. */
#include "alerts/state/table/table_internal.h"

#include "alerts/state/escalation/contacts.h"
#include "alerts/state/events/posted_event.h"
#include "alerts/state/grouping/group_event.h"
#include "alerts/state/lifecycle/annotations.h"
#include "alerts/state/lifecycle/evaluations.h"
#include "alerts/state/lifecycle/forwarded.h"
#include "alerts/state/lifecycle/heartbeats.h"
#include "alerts/state/lifecycle/posted.h"
#include "alerts/state/lifecycle/succession.h"
#include "alerts/state/table/clock_steps.h"
#include "alerts/state/table/encoding.h"
#include "alerts/state/table/threads.h"
#include "base/memory/mem.h"

/* The kind of a command. The numbers are sent between members. */
enum command {
    CONTINUE = 1,
    END_GROUP,
    END,
    ESCALATE,
    POST,
    REPLAYED,
    ARRIVED_LATE,
    DELETE_TOPIC,
    FORGET_TASK,
    TAKE_OVER,
    UNANSWERED,
    SET_THREAD,
    UNEVALUATED,
    NO_DATA = 20,
    CALL_WITHOUT_KEY = 25,
    CLOSE = 30,
    PING,
    WAITED_CLOSE,
    FAILED_PING = 36,
    FIRING_RULE,
    WAITED_POST,
    ANNOTATE = 40,
    FORWARD,
    MAY_HAVE_ARRIVED,
};

/* Appends the start of a command about a group of an alert node. */
static void add_group(enum command kind, const struct kap_alert_lookup *who, struct kap_buf *out)
{
    const struct kap_str texts[] = { who->anonymous, who->named, who->group, who->id };
    kap_add_u64(out, kind);
    add_sym(out, who->rule);
    for (size_t i = 0; i < KAP_COUNT(texts); i++)
        kap_add_str(out, texts[i]);
}

/* Reads what add_group() wrote after the kind. The strings point into the command and its rule. */
static struct kap_alert_lookup get_group(struct kap_reader *r)
{
    struct kap_alert_lookup who = { .rule = get_sym(r) };
    struct kap_str *const texts[] = { &who.anonymous, &who.named, &who.group, &who.id };
    for (size_t i = 0; i < KAP_COUNT(texts); i++)
        *texts[i] = kap_get_bytes(r, "group");
    if (!who.rule)
        kap_reader_fail(r, "rule");
    const struct kap_alert_rule rule = kap_rule_read(who.rule ? who.rule : kap_sym_empty);
    who.task = rule.task;
    who.run = rule.run;
    return who;
}

/* Reads a topic and an event ID, and returns the active alert of that row, or NULL. */
static struct kap_active_alert *get_row(struct kap_topics *ts, struct kap_reader *r)
{
    const struct kap_str topic = kap_get_bytes(r, "topic");
    return kap_row_find(ts, topic, kap_get_bytes(r, "event"));
}

struct rows {
    struct kap_active_alert **v;
    size_t n, cap;
};

/* Returns the open rows that have a source with this key, except published ones. They are collected first, because
 * changing a row also changes the index. The caller frees the array. */
static struct rows find_group_rows(struct kap_topics *ts, uint64_t key)
{
    struct rows rows = { 0 };
    struct kap_active_alert *o;
    for (size_t at = 0; (o = kap_table_match(&ts->table.by_source, key, &at));) {
        size_t i = 0;
        while (i < rows.n && rows.v[i] != o)
            i++;
        if (i < rows.n || o->is_published)
            continue;
        KAP_GROW(rows.v, rows.cap, rows.n + 1);
        rows.v[rows.n++] = o;
    }
    return rows;
}

struct end_filter { /* Selects the sources of a row that are to be ended, and has the reason for the message. */
    uint64_t key;   /* Only sources with this key end. With 0, any key matches. */
    const struct kap_sym *rule; /* Only sources with this rule end. With NULL, any rule matches. */
    int64_t last_ns;            /* Sources with a later event than this do not end. */
    const char *reason;
};

/* Callback for kap_sources_end(). Returns the reason of the struct end_filter at `ctx` if that selects the source, and
 * NULL otherwise. */
static const char *get_end_reason(void *ctx, const struct kap_alert_source *s)
{
    const struct end_filter *e = ctx;
    return (!e->key || s->key == e->key) && (!e->rule || s->rule == e->rule) && s->time_ns <= e->last_ns ? e->reason
                                                                                                         : NULL;
}

/* --- Continuing the alerts of a task that was changed --- */

void kap_command_continue(const struct kap_alert_lookup *who, struct kap_buf *out)
{
    add_group(CONTINUE, who, out);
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
        kap_sources_end(ts, o, effects, get_end_reason,
                        &(struct end_filter){ s->key, s->rule, INT64_MAX, "its ID was empty" });
        return;
    }
    if (kap_str_eq(was.run, is.run))
        return;
    const bool is_ours = has_id && kap_topic_is_anonymous(row.topic) && is_renumbered(&was, &is, t);
    if (is_ours && (who->anonymous.n || who->named.n))
        move_row(ts, o, who, effects);
    else if (is_ours || (t && was.hashes.naming && !has_node(t, KAP_STR(""), was.hashes.naming)))
        kap_sources_end(ts, o, effects, get_end_reason,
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
static void execute_continue(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects)
{
    const struct kap_alert_lookup who = get_group(r);
    int64_t run_ns;
    if (r->bad || !kap_str_to_i64(who.run, &run_ns))
        return;
    kap_unlock(&ts->lock);
    kap_tasks_refresh(ts, who.task, true);
    kap_lock(&ts->lock);
    const struct kap_task_rules *t = kap_task_rules_find(ts, who.task);
    const struct rows rows = find_group_rows(ts, kap_alert_source_make_key(who.task, who.group));
    for (size_t i = 0; i < rows.n; i++)
        continue_row(ts, rows.v[i], &who, t && t->has_nodes && t->facts.run_ns == run_ns ? t : NULL, effects);
    kap_free((void *)rows.v);
    add_anonymous_row(ts, &who, effects);
}

void kap_command_take_over(const struct kap_alert_lookup *who, struct kap_former_group former, struct kap_buf *out)
{
    add_group(TAKE_OVER, who, out);
    kap_add_str(out, former.task);
    kap_add_str(out, former.group);
    add_time(out, former.last_ns);
}

/* Moves the rows that the group has taken over from another task's anonymous topic to its own, which has the handlers
 * now. */
static void move_inherited_rows(struct kap_topics *ts, const struct kap_alert_lookup *who, struct kap_effects *effects)
{
    const struct rows rows = find_group_rows(ts, kap_alert_source_make_key(who->task, who->group));
    for (size_t i = 0; i < rows.n; i++)
        if (kap_row_is_in_renamed_topic(rows.v[i], who) && kap_str_eq(kap_state_id(rows.v[i]->state), who->id))
            move_row(ts, rows.v[i], who, effects);
    kap_free((void *)rows.v);
}

static void execute_take_over(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects)
{
    const struct kap_alert_lookup who = get_group(r);
    struct kap_former_group former = { .task = kap_get_bytes(r, "task") };
    former.group = kap_get_bytes(r, "group");
    former.last_ns = (int64_t)kap_get_le64(r, "number");
    if (r->bad)
        return;
    kap_sources_take_over(ts, &who, former, effects);
    move_inherited_rows(ts, &who, effects);
}

/* --- Groups without data --- */

void kap_command_no_data(const struct kap_alert_lookup *who, int64_t last_ns, uint32_t since_s, struct kap_buf *out)
{
    add_group(NO_DATA, who, out);
    add_time(out, last_ns);
    kap_add_u64(out, since_s);
}

static void execute_no_data(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects)
{
    const struct kap_alert_lookup who = get_group(r);
    const int64_t last_ns = (int64_t)kap_get_le64(r, "number");
    const uint32_t since_s = (uint32_t)kap_get_u64(r, "time");
    const uint32_t data_s = r->in.n ? (uint32_t)kap_get_u64(r, "time") : 0; /* kap_command_has_data() adds this. */
    if (!r->bad && data_s)
        kap_no_data_unmark(ts, &who, data_s, effects);
    else if (!r->bad && since_s)
        kap_no_data_mark(ts, &who, last_ns, since_s, effects);
}

/* --- Ending alerts --- */

void kap_command_end_group(const struct kap_alert_lookup *who, int64_t last_ns, const char *reason, struct kap_buf *out)
{
    add_group(END_GROUP, who, out);
    add_time(out, last_ns);
    if (reason)
        kap_buf_adds(out, reason);
}

/* Ends the sources of a group that its node has deleted. */
static void execute_end_group(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects)
{
    const struct kap_alert_lookup who = get_group(r);
    struct end_filter e = { kap_alert_source_make_key(who.task, who.group), NULL, (int64_t)kap_get_le64(r, "number"),
                            "its group was deleted" };
    if (r->bad)
        return;
    KAP_AUTO_FREE char *reason = r->in.n ? kap_strndup(r->in.p, r->in.n) : NULL;
    e.reason = reason ? reason : e.reason;
    const struct rows rows = find_group_rows(ts, e.key);
    for (size_t i = 0; i < rows.n; i++) {
        const struct kap_alert_source *s = kap_alert_source_find(rows.v[i], who.rule, e.key);
        const struct kap_str topic = kap_sym_str(rows.v[i]->topic->name);
        e.rule = s ? s->rule : NULL;
        if (s && (kap_str_eq(topic, who.anonymous) || kap_str_eq(topic, who.named) ||
                  kap_alert_source_is_of_old_run(s, who.rule)))
            kap_sources_end(ts, rows.v[i], effects, get_end_reason, &e);
    }
    kap_free((void *)rows.v);
}

void kap_command_end(struct kap_row_name row, int64_t seen_ns, struct kap_str by, struct kap_buf *out)
{
    kap_add_u64(out, END);
    kap_add_str(out, row.topic);
    kap_add_str(out, row.id);
    add_time(out, seen_ns);
    kap_add_str(out, by);
}

/* Ends an alert in all topics of its node, for a user. Topics that it is published to get the recovery from their
 * `publish` handler, so their rows are ended directly only if no row of the node itself is open. */
static void execute_end(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects)
{
    struct kap_active_alert *other, *o = get_row(ts, r);
    const int64_t seen_ns = get_wall_time(r);
    const struct kap_str by = kap_get_bytes(r, "user");
    KAP_AUTO_FREE char *reason = kap_asprintf("ended by %.*s", KAP_STR_ARG(by.n ? by : KAP_STR("a user")));
    struct rows rows[2] = { { 0 }, { 0 } }; /* Element 0 has the node's own rows, and element 1 the published ones. */
    for (size_t at = 0; o && !r->bad && (other = kap_row_next_of_alert(ts, o, &at));) {
        struct rows *to = &rows[other->is_published];
        if (other->level == KAP_LEVEL_OK || other->timestamps.began_ns > seen_ns)
            continue;
        KAP_GROW(to->v, to->cap, to->n + 1);
        to->v[to->n++] = other;
    }
    const struct rows *ended = &rows[rows[0].n == 0];
    for (size_t i = 0; i < ended->n; i++)
        kap_sources_end(ts, ended->v[i], effects, get_end_reason,
                        &(struct end_filter){ .last_ns = INT64_MAX, .reason = reason });
    /* An absent member may receive the alert again, which is then a new one. */
    if (rows[0].n && kap_str_is(kap_rule_read(o->rule).run, KAP_ORIGIN_OPSGENIE))
        kap_posted_remember_close(ts, &(struct kap_close){ kap_state_id(o->state), kap_clock_wall(ts->opts.clock) });
    kap_free((void *)rows[0].v);
    kap_free((void *)rows[1].v);
}

/* --- Deleting topics --- */

void kap_command_delete_topic(struct kap_str topic, struct kap_buf *out)
{
    kap_add_u64(out, DELETE_TOPIC);
    kap_add_str(out, topic);
}

static void execute_delete_topic(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects)
{
    const struct kap_str topic = kap_get_bytes(r, "topic");
    if (r->bad || topic.n == 0)
        return;
    kap_unlock(&ts->lock);
    kap_topics_delete_and_report(ts, topic);
    kap_lock(&ts->lock);
}

void kap_command_forget_task(struct kap_str task, int64_t last_run_ns, struct kap_buf *out)
{
    kap_add_u64(out, FORGET_TASK);
    kap_add_str(out, task);
    add_time(out, last_run_ns);
}

static void execute_forget_task(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects)
{
    const struct kap_str task = kap_get_bytes(r, "task");
    const int64_t last_run_ns = (int64_t)kap_get_le64(r, "number");
    if (r->bad)
        return;
    kap_unlock(&ts->lock);
    /* Rows that are not persisted are deleted with their run, even if a recovery is still due. */
    if (!ts->opts.persist || !(kap_topics_has_due_recoveries(ts, task) || kap_topics_has_inheritable(ts, task)))
        kap_topics_delete_task_topics(ts, task, last_run_ns);
    kap_lock(&ts->lock);
}

/* --- Rules that cannot be evaluated --- */

void kap_command_add_unevaluated(struct kap_str task, struct kap_buf *out)
{
    if (out->n == 0)
        kap_add_u64(out, UNEVALUATED);
    kap_add_str(out, task);
}

static void execute_unevaluated(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects)
{
    while (r->in.n && !r->bad)
        kap_evaluations_note_report(ts, kap_get_bytes(r, "task"));
}

/* --- Advancing an escalation --- */

void kap_command_escalate(struct kap_str id, const struct kap_listed_escalation *from, struct kap_buf *out)
{
    kap_add_u64(out, ESCALATE);
    add_sym(out, from->topic);
    kap_add_str(out, id);
    add_sym(out, from->schedule);
    kap_add_u64(out, from->round);
    kap_add_u64(out, from->step);
}

static void execute_escalate(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects)
{
    struct kap_active_alert *o = get_row(ts, r);
    const struct kap_str schedule = kap_get_bytes(r, "schedule");
    const uint64_t round = kap_get_u64(r, "round"), step = kap_get_u64(r, "step");
    struct kap_escalation *e = o && !r->bad ? kap_escalation_find(o, schedule) : NULL;
    if (!e || e->round != round || e->step != step || !kap_escalation_advance(ts, o, e, kap_clock_wall(ts->opts.clock)))
        return;
    kap_effects_add_change(ts, effects, o);
}

/* --- Calls that nobody has answered --- */

void kap_command_unanswered(struct kap_row_name row, struct kap_str handler, int64_t sent_ns, enum kap_miss miss,
                            struct kap_buf *out)
{
    kap_add_u64(out, miss == KAP_MISS_NO_KEY ? CALL_WITHOUT_KEY : UNANSWERED);
    kap_add_str(out, row.topic);
    kap_add_str(out, row.id);
    kap_add_str(out, handler);
    add_time(out, sent_ns);
    kap_add_u64(out, miss == KAP_MISS_UNDELIVERABLE);
}

static void execute_miss(struct kap_topics *ts, struct kap_reader *r, enum kap_miss miss, struct kap_effects *effects)
{
    struct kap_active_alert *o = get_row(ts, r);
    const struct kap_str handler = kap_get_bytes(r, "handler");
    const int64_t sent_ns = get_wall_time(r);
    if (kap_get_u64(r, "flags"))
        miss = KAP_MISS_UNDELIVERABLE;
    if (o && !r->bad && o->level != KAP_LEVEL_OK && kap_contacts_note_unanswered(ts, o, handler, sent_ns, miss))
        kap_effects_add_change(ts, effects, o);
}

static void execute_unanswered(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects)
{
    execute_miss(ts, r, KAP_MISS_NO_ANSWER, effects);
}

static void execute_call_without_key(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects)
{
    execute_miss(ts, r, KAP_MISS_NO_KEY, effects);
}

/* --- Replayed dead letters --- */

/* Appends one alert of the replayed notification. A grouped message has several. */
static void add_replayed(void *out, const struct kap_notification_result *n)
{
    kap_add_str(out, n->row.topic);
    kap_add_str(out, n->row.id);
    kap_add_str(out, n->handler);
    kap_add_u64(out, n->tag);
    kap_add_u64(out, n->level);
}

void kap_command_replayed(const struct kap_event *ev, struct kap_str handler, struct kap_buf *out)
{
    kap_add_u64(out, REPLAYED);
    kap_event_spread_result(ev, handler, KAP_RESULT_SENT, 0, add_replayed, out);
}

/* Records that the destination has accepted a notification that it had refused. If the row has another level by now,
 * the destination is then sent the present state. */
static void execute_replayed(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects)
{
    struct kap_active_alert *o = get_row(ts, r);
    const struct kap_str handler = kap_get_bytes(r, "handler");
    const uint64_t tag = kap_get_u64(r, "tag");
    const enum kap_level level = (enum kap_level)(kap_get_u64(r, "level") & 3);
    for (size_t i = 0; o && !r->bad && i < o->nflog_count; i++) {
        struct kap_nflog_entry *entry = &o->nflog[i];
        if (entry->result != KAP_RESULT_REFUSED || entry->tag != tag ||
            !kap_str_eq(kap_sym_str(entry->handler), handler))
            continue;
        const struct kap_notification_result n = {
            .tag = entry->tag, .level = level, .result = KAP_RESULT_SENT, .wall_ns = kap_clock_wall(ts->opts.clock)
        };
        (void)kap_nflog_note_listed_result(entry, &n, o->level);
        kap_nflog_note_result(entry, &n);
        kap_effects_add_change(ts, effects, o);
        kap_row_set_timer(ts, o, 0);
    }
}

/* --- Threads in chats --- */

static void add_threaded_alert(void *out, const struct kap_notification_result *n)
{
    kap_add_str(out, n->row.topic);
    kap_add_str(out, n->row.id);
    kap_add_u64(out, n->group);
}

void kap_command_set_thread(const struct kap_event *ev, struct kap_str handler, uint64_t thread, struct kap_buf *out)
{
    kap_add_u64(out, SET_THREAD);
    kap_add_str(out, handler);
    kap_add_u64(out, thread);
    kap_event_spread_result(ev, handler, KAP_RESULT_SENT, 0, add_threaded_alert, out);
}

static void execute_set_thread(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects)
{
    const struct kap_str handler = kap_get_bytes(r, "handler");
    const uint64_t thread = kap_get_u64(r, "thread");
    while (r->in.n && !r->bad) {
        struct kap_active_alert *o = get_row(ts, r);
        const uint64_t group = kap_get_u64(r, "group");
        if (o && !r->bad && kap_thread_set(o, handler, group, thread))
            kap_effects_add_change(ts, effects, o);
    }
}

/* --- Attempts with an unknown outcome --- */

struct failed_attempt {
    const struct kap_event *ev;
    unsigned levels;
    struct kap_buf *out;
};

static void add_possible_arrival(void *attempt, const struct kap_notification_result *n)
{
    const struct failed_attempt *a = attempt;
    const unsigned own = 1U << a->ev->level;
    kap_add_str(a->out, n->row.topic);
    kap_add_str(a->out, n->row.id);
    kap_add_str(a->out, n->handler);
    kap_add_u64(a->out, (a->levels & ~own) | (a->levels & own ? 1U << n->level : 0));
}

void kap_command_may_have_arrived(const struct kap_event *ev, struct kap_str handler, unsigned levels,
                                  struct kap_buf *out)
{
    kap_add_u64(out, MAY_HAVE_ARRIVED);
    kap_event_spread_result(ev, handler, KAP_RESULT_RETRYING, 0, add_possible_arrival,
                            &(struct failed_attempt){ ev, levels, out });
}

static void execute_may_have_arrived(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects)
{
    struct kap_active_alert *o = get_row(ts, r);
    const struct kap_str handler = kap_get_bytes(r, "handler");
    const unsigned levels = (unsigned)kap_get_u64(r, "levels");
    struct kap_nflog_entry *entry = o && !r->bad ? kap_nflog_find_latest(o, handler) : NULL;
    if (!entry || (levels & ~kap_nflog_get_known_levels(entry)) == 0)
        return;
    kap_nflog_note_possible_levels(entry, levels);
    kap_effects_add_change(ts, effects, o);
    kap_row_set_timer(ts, o, 0);
}

/* --- Notifications of a former leader --- */

static void add_arrived_late(void *out, const struct kap_notification_result *n)
{
    kap_add_str(out, n->row.topic);
    kap_add_str(out, n->row.id);
    kap_add_str(out, n->handler);
    kap_add_u64(out, n->level);
}

void kap_command_arrived_late(const struct kap_event *ev, struct kap_str handler, struct kap_buf *out)
{
    kap_add_u64(out, ARRIVED_LATE);
    kap_event_spread_result(ev, handler, KAP_RESULT_SENT, 0, add_arrived_late, out);
}

/* Records that a former leader's notification has arrived. It may have arrived after one with another level, so the
 * destination is sent the present state again. That is not needed if a notification is pending, as this will arrive
 * later in any case. */
static void execute_arrived_late(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects)
{
    struct kap_active_alert *o = get_row(ts, r);
    const struct kap_str handler = kap_get_bytes(r, "handler");
    const enum kap_level level = (enum kap_level)(kap_get_u64(r, "level") & 3);
    for (size_t i = 0; o && !r->bad && i < o->nflog_count; i++) {
        struct kap_nflog_entry *entry = &o->nflog[i];
        if (kap_nflog_get_expected_level(entry) == level || !kap_str_eq(kap_sym_str(entry->handler), handler))
            continue;
        kap_nflog_note_possible_levels(entry, 1U << level);
        kap_effects_add_change(ts, effects, o);
        if (!kap_nflog_is_pending(entry))
            kap_row_set_timer(ts, o, 0);
    }
}

/* --- Posted alerts --- */

void kap_command_post(const struct kap_event *ev, int64_t starts_ns, int64_t ends_ns, struct kap_buf *out)
{
    kap_add_u64(out, POST);
    add_time(out, starts_ns);
    add_time(out, ends_ns);
    kap_event_encode(ev, out);
}

void kap_command_waited_post(const struct kap_post *p, struct kap_buf *out)
{
    kap_add_u64(out, WAITED_POST);
    add_time(out, p->waited_ns);
    add_time(out, p->starts_ns);
    add_time(out, p->ends_ns);
    kap_event_encode(p->ev, out);
}

static void read_and_post(struct kap_topics *ts, struct kap_reader *r, int64_t waited_ns, struct kap_effects *effects)
{
    struct kap_post p = { .starts_ns = (int64_t)kap_get_le64(r, "number"), .waited_ns = waited_ns };
    p.ends_ns = (int64_t)kap_get_le64(r, "number");
    if (r->bad || kap_event_decode(r->in, &p.ev, NULL) != KAP_OK)
        return;
    kap_heartbeats_note_post(ts, p.ev, waited_ns, effects);
    kap_posted_apply(ts, &p, effects);
    kap_event_unref(p.ev);
}

static void execute_post(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects)
{
    read_and_post(ts, r, 0, effects);
}

static void execute_waited_post(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects)
{
    read_and_post(ts, r, get_wall_time(r), effects);
}

void kap_command_close(const struct kap_close *c, struct kap_buf *out)
{
    kap_add_u64(out, c->has_waited ? WAITED_CLOSE : CLOSE);
    kap_add_str(out, c->id);
    add_time(out, c->time_ns);
}

static void read_and_close(struct kap_topics *ts, struct kap_reader *r, bool has_waited, struct kap_effects *effects)
{
    struct kap_close c = { .id = kap_get_bytes(r, "event"), .has_waited = has_waited };
    c.time_ns = get_wall_time(r);
    if (!r->bad)
        kap_posted_close(ts, &c, effects);
}

static void execute_close(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects)
{
    read_and_close(ts, r, false, effects);
}

static void execute_waited_close(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects)
{
    read_and_close(ts, r, true, effects);
}

void kap_command_annotate(const struct kap_annotation *a, struct kap_buf *out)
{
    kap_add_u64(out, ANNOTATE);
    kap_add_str(out, a->id);
    kap_add_str(out, a->name);
    kap_add_str(out, a->text);
}

static void execute_annotate(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects)
{
    struct kap_annotation a = { .id = kap_get_bytes(r, "event") };
    a.name = kap_get_bytes(r, "name");
    a.text = kap_get_bytes(r, "text");
    if (!r->bad)
        kap_annotation_apply(ts, &a, effects);
}

/* --- Alerts that cells forward --- */

void kap_command_forward(const struct kap_forwarded_post *p, struct kap_buf *out)
{
    kap_add_u64(out, FORWARD);
    add_time(out, p->expires_ns);
    add_time(out, p->no_data_ns);
    add_time(out, p->started_ns);
    kap_event_encode(p->ev, out);
}

static void execute_forward(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects)
{
    struct kap_forwarded_post p = { .expires_ns = (int64_t)kap_get_le64(r, "number") };
    p.no_data_ns = (int64_t)kap_get_le64(r, "number");
    p.started_ns = (int64_t)kap_get_le64(r, "number");
    if (r->bad || kap_event_decode(r->in, &p.ev, NULL) != KAP_OK)
        return;
    if (kap_event_is_forwarded(p.ev))
        kap_forwarded_apply(ts, &p, effects);
    kap_event_unref(p.ev);
}

/* --- Heartbeats --- */

void kap_command_ping(struct kap_str name, int64_t time_ns, struct kap_buf *out)
{
    kap_add_u64(out, PING);
    kap_add_str(out, name);
    add_time(out, time_ns);
}

static void execute_ping(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects)
{
    const struct kap_str name = kap_get_bytes(r, "heartbeat");
    const int64_t time_ns = get_wall_time(r);
    if (!r->bad)
        kap_heartbeats_note_ping(ts, name, time_ns, effects);
}

void kap_command_failed_ping(const struct kap_failed_ping *ping, struct kap_buf *out)
{
    kap_add_u64(out, FAILED_PING);
    kap_add_str(out, ping->name);
    add_time(out, ping->time_ns);
    kap_add_str(out, ping->report);
    add_time(out, ping->waited_ns);
}

static void execute_failed_ping(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects)
{
    struct kap_failed_ping ping = { .name = kap_get_bytes(r, "heartbeat") };
    ping.time_ns = get_wall_time(r);
    ping.report = kap_get_bytes(r, "report");
    ping.waited_ns = get_wall_time(r);
    if (!r->bad && ping.report.n)
        kap_heartbeats_note_failure(ts, &ping, effects);
}

void kap_command_firing_rule(const struct kap_firing_rule *rule, struct kap_buf *out)
{
    kap_add_u64(out, FIRING_RULE);
    kap_add_str(out, rule->task);
    kap_add_str(out, rule->alertname);
    add_time(out, rule->time_ns);
}

static void execute_firing_rule(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects)
{
    struct kap_firing_rule rule = { .task = kap_get_bytes(r, "task") };
    rule.alertname = kap_get_bytes(r, "name");
    rule.time_ns = get_wall_time(r);
    if (!r->bad)
        kap_heartbeats_note_evaluation(ts, &rule, effects);
}

void kap_topics_execute(struct kap_topics *ts, struct kap_str command)
{
    static void (*const functions[])(struct kap_topics * ts, struct kap_reader * r, struct kap_effects * effects) = {
        [CONTINUE] = execute_continue,
        [NO_DATA] = execute_no_data,
        [END_GROUP] = execute_end_group,
        [END] = execute_end,
        [ESCALATE] = execute_escalate,
        [UNANSWERED] = execute_unanswered,
        [CALL_WITHOUT_KEY] = execute_call_without_key,
        [POST] = execute_post,
        [WAITED_POST] = execute_waited_post,
        [FORWARD] = execute_forward,
        [CLOSE] = execute_close,
        [WAITED_CLOSE] = execute_waited_close,
        [PING] = execute_ping,
        [FAILED_PING] = execute_failed_ping,
        [FIRING_RULE] = execute_firing_rule,
        [ANNOTATE] = execute_annotate,
        [REPLAYED] = execute_replayed,
        [SET_THREAD] = execute_set_thread,
        [ARRIVED_LATE] = execute_arrived_late,
        [MAY_HAVE_ARRIVED] = execute_may_have_arrived,
        [DELETE_TOPIC] = execute_delete_topic,
        [FORGET_TASK] = execute_forget_task,
        [TAKE_OVER] = execute_take_over,
        [UNEVALUATED] = execute_unevaluated,
    };
    struct kap_effects effects = { 0 };
    struct kap_reader r = { .in = command };
    const uint64_t kind = kap_get_u64(&r, "command");
    kap_clock_steps_follow(ts, true);
    kap_lock(&ts->lock);
    if (kind < KAP_COUNT(functions) && functions[kind])
        functions[kind](ts, &r, &effects);
    /* For a grouped message, these commands have one item for each further alert. */
    while ((kind == REPLAYED || kind == ARRIVED_LATE || kind == MAY_HAVE_ARRIVED) && r.in.n && !r.bad)
        functions[kind](ts, &r, &effects);
    kap_unlock(&ts->lock);
    kap_effects_run(ts, &effects);
}
