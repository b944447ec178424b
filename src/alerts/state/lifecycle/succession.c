/* Implements succession.h, which passes open alerts from one group to another. table_internal.h defines the terms. */
#include "alerts/state/lifecycle/succession.h"

#include "alerts/state/table/table_internal.h"
#include "base/memory/mem.h"

bool kap_row_is_in_renamed_topic(const struct kap_active_alert *o, const struct kap_alert_lookup *who)
{
    const struct kap_str topic = kap_sym_str(o->topic->name);
    if (who->anonymous.n == 0 || !kap_topic_is_anonymous(topic) || kap_str_eq(topic, who->anonymous))
        return false;
    const char *node = (const char *)memrchr(topic.p, ':', topic.n) + 1;
    return kap_str_eq(kap_strn(node, (size_t)(topic.p + topic.n - node)), kap_rule_read(who->rule).node);
}

/* --- Taking alerts over --- */

/* Rewrites the stored event of the source as one of `who`, because a recovery that the table raises is a copy of it. */
static void rewrite_event(struct kap_topics *ts, struct kap_active_alert *o, struct kap_alert_source *s,
                          const struct kap_alert_lookup *who)
{
    if (!s->has_latest_event) {
        kap_alert_source_forget_event(s);
        return;
    }
    struct kap_event *ev = kap_alert_source_decode_event(ts, o, s);
    const bool is_same_task = kap_str_eq(ev->task, who->task);
    const char *note = ev->message.n
                           ? memmem(ev->message.p, ev->message.n, KAP_TAKEOVER_NOTE, strlen(KAP_TAKEOVER_NOTE))
                           : NULL;
    if (note)
        ev->message.n = (size_t)(note - ev->message.p);
    ev->message = kap_str(kap_arena_printf(ev->arena, "%.*s" KAP_TAKEOVER_NOTE "the %s %.*s)", KAP_STR_ARG(ev->message),
                                           is_same_task ? "group" : "task",
                                           KAP_STR_ARG(is_same_task ? who->group : who->task)));
    ev->task = who->task;
    ev->group = who->group;
    ev->encoded = KAP_STR("");
    (void)kap_state_set(ts, o->topic, ev, o->state->sent_level, kap_clock_mono(ts->opts.clock));
    kap_event_unref(ev);
}

/* Callback for kap_sources_end(), which selects the source with the key and the rule of the one at `ctx`. */
static const char *select_replaced(void *ctx, const struct kap_alert_source *s)
{
    const struct kap_alert_source *replaced = ctx;
    return s->key == replaced->key && s->rule == replaced->rule ? "its group was replaced" : NULL;
}

static void take_over_source(struct kap_topics *ts, struct kap_active_alert *o, struct kap_alert_source *s,
                             const struct kap_alert_lookup *who, struct kap_effects *effects)
{
    const uint64_t key = kap_alert_source_make_key(who->task, who->group);
    /* The successor may have a higher level already, or its recovery may have overtaken the command. */
    if (kap_alert_source_find(o, who->rule, key) ||
        kap_encoded_event_is_of_group(kap_state_get_event(ts, o->topic, o->state), who)) {
        kap_alert_source_forget_event(s);
        kap_sources_end(ts, o, effects, select_replaced, &(struct kap_alert_source){ .rule = s->rule, .key = s->key });
        return;
    }
    rewrite_event(ts, o, s, who);
    kap_alert_source_unindex(ts, o, s);
    s->key = key;
    s->status = KAP_SOURCE_REPORTS;
    kap_alert_source_index(ts, o, s);
    kap_alert_source_set_rule(ts, o, s, who->rule);
    kap_effects_add_change(ts, effects, o);
    kap_row_set_timer(ts, o, 0);
}

void kap_sources_take_over(struct kap_topics *ts, const struct kap_alert_lookup *who, struct kap_former_group former,
                           struct kap_effects *effects)
{
    const uint64_t key = kap_alert_source_make_key(former.task, former.group);
    struct kap_active_alert *o, **rows = NULL;
    size_t n = 0, cap = 0;
    /* The rows are collected first, because changing one also changes the index. */
    for (size_t at = 0; (o = kap_table_match(&ts->table.by_source, key, &at));) {
        const struct kap_row_name row = kap_row_get_name(o);
        if ((who->id.n && !kap_str_eq(row.id, who->id)) ||
            !(o->is_published || kap_str_eq(row.topic, who->named) || kap_str_eq(row.topic, who->anonymous) ||
              kap_row_is_in_renamed_topic(o, who)))
            continue;
        KAP_GROW(rows, cap, n + 1);
        rows[n++] = o;
    }
    for (size_t i = 0; i < n; i++) {
        struct kap_alert_source *s = kap_alert_source_find(rows[i], who->rule, key);
        if (s && s->time_ns <= former.last_ns)
            take_over_source(ts, rows[i], s, who, effects);
    }
    kap_free((void *)rows);
}

/* --- Finding alerts to take over --- */

/* Returns whether an earlier run of the task has raised the source, and not with a deadman. */
static bool is_of_earlier_run(const struct kap_alert_source *s, const struct kap_alert_lookup *who)
{
    const struct kap_alert_rule was = kap_rule_read(s->rule);
    int64_t was_ns, is_ns;
    return kap_str_eq(was.task, who->task) && !was.watched && was.hashes.naming && kap_str_to_i64(was.run, &was_ns) &&
           kap_str_to_i64(who->run, &is_ns) && was_ns < is_ns;
}

/* Returns whether the task may have open alerts of earlier runs, which saves most tasks a visit of all rows. */
static bool may_have_earlier_alerts(const struct kap_topics *ts, const struct kap_alert_lookup *who)
{
    const struct kap_task_rules *t = kap_map_get(ts->table.tasks, who->task);
    int64_t run_ns;
    return t && kap_str_to_i64(who->run, &run_ns) && t->oldest_run_ns < run_ns;
}

static bool is_inheritable(const struct kap_topics *ts, const struct kap_active_alert *o,
                           const struct kap_alert_source *s, const struct kap_alert_lookup *who)
{
    if (!who->rule)
        return is_of_earlier_run(s, who);
    const struct kap_alert_rule was = kap_rule_read(s->rule), is = kap_rule_read(who->rule);
    const bool is_same_task = kap_str_eq(was.task, is.task);
    if (who->id.n)
        return is_same_task && kap_alert_source_is_of_old_run(s, who->rule) &&
               was.hashes.selection != is.hashes.selection &&
               s->key != kap_alert_source_make_key(who->task, who->group);
    int64_t run_ns;
    if (was.watched != is.watched || was.hashes.naming != is.hashes.naming || !kap_str_to_i64(is.run, &run_ns) ||
        o->open_ns >= run_ns)
        return false;
    const struct kap_task_rules *task = kap_task_rules_find(ts, was.task);
    return is_same_task ? kap_str_eq(was.node, is.node) : task && task->facts.status == KAP_TASK_IS_DELETED;
}

bool kap_topics_has_inheritable(struct kap_topics *ts, struct kap_str task)
{
    const struct kap_active_alert *o;
    bool has_inheritable = false;
    kap_lock(&ts->lock);
    for (size_t i = 0; !has_inheritable && (o = kap_table_next(&ts->table.by_alert, &i));)
        for (size_t k = 0; k < o->nsources && kap_topic_is_anonymous(kap_sym_str(o->topic->name)); k++) {
            const struct kap_alert_rule rule = kap_rule_read(o->sources[k].rule);
            has_inheritable |= rule.watched && kap_str_eq(rule.task, task);
        }
    kap_unlock(&ts->lock);
    return has_inheritable;
}

/* Prepends the events of the row's inheritable sources to the list. */
static void collect_inheritable(struct kap_topics *ts, const struct kap_active_alert *o,
                                const struct kap_alert_lookup *who, struct kap_event **list)
{
    for (size_t i = 0; o && !o->is_published && i < o->nsources; i++) {
        const struct kap_alert_source *s = &o->sources[i];
        struct kap_event *ev = !s->expires_ns && is_inheritable(ts, o, s, who) ? kap_alert_source_decode_event(ts, o, s)
                                                                               : NULL;
        if (!ev)
            continue;
        ev->next = *list;
        *list = ev;
    }
}

void kap_topics_each_inheritable(struct kap_topics *ts, const struct kap_alert_lookup *who,
                                 void (*fn)(void *ctx, const struct kap_event *ev), void *ctx)
{
    const struct kap_str topic = who->named.n ? who->named : who->anonymous;
    const struct kap_active_alert *o;
    struct kap_event *list = NULL;
    kap_lock(&ts->lock);
    if (who->id.n)
        collect_inheritable(ts, kap_row_find(ts, topic, who->id), who, &list);
    const bool visits_all = who->id.n == 0 && ts->table.nopen && (who->rule || may_have_earlier_alerts(ts, who));
    for (size_t i = 0; visits_all && (o = kap_table_next(&ts->table.by_alert, &i));)
        if (!who->rule || kap_str_eq(kap_sym_str(o->topic->name), topic) ||
            (who->named.n == 0 && kap_row_is_in_renamed_topic(o, who)))
            collect_inheritable(ts, o, who, &list);
    kap_unlock(&ts->lock);
    while (list) {
        struct kap_event *ev = list;
        list = KAP_STEAL(ev->next);
        fn(ctx, ev);
        kap_event_unref(ev);
    }
}
