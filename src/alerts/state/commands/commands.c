/* Passes each command to its executor, and implements the helpers of commands.h. */
#include "alerts/state/commands/commands.h"

#include "alerts/state/table/clock_steps.h"
#include "base/memory/mem.h"

void kap_command_add_group(enum command kind, const struct kap_alert_lookup *who, struct kap_buf *out)
{
    const struct kap_str texts[] = { who->anonymous, who->named, who->group, who->id };
    kap_add_u64(out, kind);
    add_sym(out, who->rule);
    for (size_t i = 0; i < KAP_COUNT(texts); i++)
        kap_add_str(out, texts[i]);
}

struct kap_alert_lookup kap_command_read_group(struct kap_reader *r)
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

struct kap_active_alert *kap_command_read_row(struct kap_topics *ts, struct kap_reader *r)
{
    const struct kap_str topic = kap_get_bytes(r, "topic");
    return kap_row_find(ts, topic, kap_get_bytes(r, "event"));
}

struct rows kap_command_find_group_rows(struct kap_topics *ts, uint64_t key)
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

const char *kap_command_get_end_reason(void *ctx, const struct kap_alert_source *s)
{
    const struct end_filter *e = ctx;
    return (!e->key || s->key == e->key) && (!e->rule || s->rule == e->rule) && s->time_ns <= e->last_ns ? e->reason
                                                                                                         : NULL;
}

static void call_executor(struct kap_topics *ts, uint64_t kind, struct kap_reader *r, struct kap_effects *effects)
{
    switch (kind) {
    case CONTINUE: kap_command_execute_continue(ts, r, effects); break;
    case NO_DATA: kap_command_execute_no_data(ts, r, effects); break;
    case END_GROUP: kap_command_execute_end_group(ts, r, effects); break;
    case END: kap_command_execute_end(ts, r, effects); break;
    case ESCALATE: kap_command_execute_escalate(ts, r, effects); break;
    case UNANSWERED: kap_command_execute_miss(ts, r, KAP_MISS_NO_ANSWER, effects); break;
    case CALL_WITHOUT_KEY: kap_command_execute_miss(ts, r, KAP_MISS_NO_KEY, effects); break;
    case POST: kap_command_execute_post(ts, r, 0, effects); break;
    case WAITED_POST: kap_command_execute_post(ts, r, get_wall_time(r), effects); break;
    case FORWARD: kap_command_execute_forward(ts, r, effects); break;
    case CLOSE: kap_command_execute_close(ts, r, false, effects); break;
    case WAITED_CLOSE: kap_command_execute_close(ts, r, true, effects); break;
    case PING: kap_command_execute_ping(ts, r, effects); break;
    case FAILED_PING: kap_command_execute_failed_ping(ts, r, effects); break;
    case FIRING_RULE: kap_command_execute_firing_rule(ts, r, effects); break;
    case ANNOTATE: kap_command_execute_annotate(ts, r, effects); break;
    case REPLAYED: kap_command_execute_replayed(ts, r, effects); break;
    case SET_THREAD: kap_command_execute_set_thread(ts, r, effects); break;
    case ARRIVED_LATE: kap_command_execute_arrived_late(ts, r, effects); break;
    case MAY_HAVE_ARRIVED: kap_command_execute_may_have_arrived(ts, r, effects); break;
    case DELETE_TOPIC: kap_command_execute_delete_topic(ts, r, effects); break;
    case FORGET_TASK: kap_command_execute_forget_task(ts, r, effects); break;
    case TAKE_OVER: kap_command_execute_take_over(ts, r, effects); break;
    case UNEVALUATED: kap_command_execute_unevaluated(ts, r, effects); break;
    default: break;
    }
}

void kap_topics_execute(struct kap_topics *ts, struct kap_str command)
{
    struct kap_effects effects = { 0 };
    struct kap_reader r = { .in = command };
    const uint64_t kind = kap_get_u64(&r, "command");
    kap_clock_steps_follow(ts, true);
    kap_lock(&ts->lock);
    call_executor(ts, kind, &r, &effects);
    /* For a grouped message, these commands have one item for each further alert. */
    while ((kind == REPLAYED || kind == ARRIVED_LATE || kind == MAY_HAVE_ARRIVED) && r.in.n && !r.bad)
        call_executor(ts, kind, &r, &effects);
    kap_unlock(&ts->lock);
    kap_effects_run(ts, &effects);
}
