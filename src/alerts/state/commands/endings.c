/* The commands about alerts that have lost their data, group, rule or topic, or that a user ends. */
#include "alerts/state/commands/commands.h"

#include "alerts/state/events/posted_event.h"
#include "alerts/state/lifecycle/evaluations.h"
#include "alerts/state/lifecycle/no_data.h"
#include "alerts/state/lifecycle/posted.h"
#include "alerts/state/lifecycle/succession.h"
#include "base/memory/mem.h"

/* --- Groups without data --- */

void kap_command_no_data(const struct kap_alert_lookup *who, int64_t last_ns, uint32_t since_s, struct kap_buf *out)
{
    kap_command_add_group(NO_DATA, who, out);
    add_time(out, last_ns);
    kap_add_u64(out, since_s);
}

void kap_command_execute_no_data(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects)
{
    const struct kap_alert_lookup who = kap_command_read_group(r);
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
    kap_command_add_group(END_GROUP, who, out);
    add_time(out, last_ns);
    if (reason)
        kap_buf_adds(out, reason);
}

/* Ends the sources of a group that its node has deleted. */
void kap_command_execute_end_group(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects)
{
    const struct kap_alert_lookup who = kap_command_read_group(r);
    struct end_filter e = { kap_alert_source_make_key(who.task, who.group), NULL, (int64_t)kap_get_le64(r, "number"),
                            "its group was deleted" };
    if (r->bad)
        return;
    KAP_AUTO_FREE char *reason = r->in.n ? kap_strndup(r->in.p, r->in.n) : NULL;
    e.reason = reason ? reason : e.reason;
    const struct rows rows = kap_command_find_group_rows(ts, e.key);
    for (size_t i = 0; i < rows.n; i++) {
        const struct kap_alert_source *s = kap_alert_source_find(rows.v[i], who.rule, e.key);
        const struct kap_str topic = kap_sym_str(rows.v[i]->topic->name);
        e.rule = s ? s->rule : NULL;
        if (s && (kap_str_eq(topic, who.anonymous) || kap_str_eq(topic, who.named) ||
                  kap_alert_source_is_of_old_run(s, who.rule)))
            kap_sources_end(ts, rows.v[i], effects, kap_command_get_end_reason, &e);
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
void kap_command_execute_end(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects)
{
    struct kap_active_alert *other, *o = kap_command_read_row(ts, r);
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
        kap_sources_end(ts, ended->v[i], effects, kap_command_get_end_reason,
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

void kap_command_execute_delete_topic(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects)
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

void kap_command_execute_forget_task(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects)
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

void kap_command_execute_unevaluated(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects)
{
    while (r->in.n && !r->bad)
        kap_evaluations_note_report(ts, kap_get_bytes(r, "task"));
}
