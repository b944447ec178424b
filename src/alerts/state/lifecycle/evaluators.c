/* Handles the rows of the alert table that several evaluators share, such as a Prometheus server that posts an alert
 * and a task with the same alerting rule. evaluators.h explains them. Each evaluator is one source of the row, and a
 * posted one is called a firing. */
#include "alerts/state/lifecycle/evaluators.h"

#include "alerts/state/events/labels.h"
#include "alerts/state/table/table_internal.h"
#include "base/memory/mem.h"

#include <assert.h>

bool kap_alert_source_is_of_task(const struct kap_alert_source *s)
{
    return !s->expires_ns && s->key;
}

bool kap_row_has_task_source(const struct kap_active_alert *o)
{
    for (size_t i = 0; i < o->nsources; i++)
        if (kap_alert_source_is_of_task(&o->sources[i]))
            return true;
    return false;
}

/* Two kinds of sources are stale: resolved firings that have expired, and all open sources when a published recovery
 * arrives. A row that an alert is published to gets only the recovery of the last evaluator. */
void kap_evaluators_drop_stale(struct kap_topics *ts, struct kap_active_alert *o, const struct kap_event *ev,
                               int64_t wall_ns)
{
    for (size_t i = o->nsources; i-- > 0;) {
        struct kap_alert_source *s = &o->sources[i];
        if (s->level == KAP_LEVEL_OK ? !kap_alert_source_is_resolved(s, wall_ns)
                                     : ev->publish_count && ev->level == KAP_LEVEL_OK)
            kap_alert_source_drop(ts, o, s);
    }
}

/* Returns a new event for a source whose own event was not kept, as that of a posted firing never is. It is built from
 * the row's latest event, which is another evaluator's recovery and has the same labels. The caller owns the result. */
static struct kap_event *rebuild_event(struct kap_topics *ts, const struct kap_active_alert *o,
                                       const struct kap_alert_source *s)
{
    struct kap_event *ev = kap_row_decode_event(o, kap_state_get_event(ts, o->topic, o->state));
    struct kap_alert_rule rule = { .task = ev->name, .node = KAP_STR(KAP_POSTED_RUN), .run = KAP_STR(KAP_POSTED_RUN) };
    ev->from_labels = kap_alert_source_is_of_task(s);
    if (ev->from_labels)
        rule = kap_rule_read(s->rule);
    ev->task = rule.task;
    ev->node = rule.node;
    ev->run = rule.run;
    ev->rule = ev->from_labels ? s->rule : NULL;
    ev->level = ev->previous = o->level;
    if (__builtin_sub_overflow(ev->time_ns, o->open_ns, &ev->duration_ns) || ev->duration_ns < 0)
        ev->duration_ns = 0;
    kap_labels_set_texts(ev);
    return ev;
}

void kap_evaluators_show_remaining(struct kap_topics *ts, struct kap_active_alert *o, int64_t now_ns)
{
    struct kap_alert_source *s = NULL;
    for (size_t i = 0; i < o->nsources; i++)
        if (o->sources[i].level == o->level && (!s || kap_alert_source_is_of_task(&o->sources[i])))
            s = &o->sources[i];
    assert(s && o->level != KAP_LEVEL_OK);
    struct kap_event *ev = s->event ? kap_alert_source_decode_event(ts, o, s) : rebuild_event(ts, o, s);
    kap_alert_source_forget_event(s);
    s->has_latest_event = kap_alert_source_is_of_task(s);
    (void)kap_state_replace(ts, o->topic, o->state, ev, o->state->sent_level, now_ns);
    kap_row_set_rule(ts, o, kap_alert_table_get_rule(o->topic, ev));
    kap_inhibitions_index_row(ts, o, ev);
    kap_event_unref(ev);
}

void kap_topics_list_tasks_with_posts(struct kap_topics *ts, struct kap_map *tasks)
{
    const struct kap_active_alert *o;
    kap_lock(&ts->lock);
    for (size_t i = 0; (o = kap_table_next(&ts->table.by_alert, &i));) {
        bool is_posted = false;
        for (size_t k = 0; k < o->nsources; k++)
            is_posted |= o->sources[k].expires_ns && o->sources[k].level != KAP_LEVEL_OK;
        for (size_t k = 0; is_posted && k < o->nsources; k++)
            if (kap_alert_source_is_of_task(&o->sources[k]))
                (void)kap_map_put(tasks, kap_rule_read(o->sources[k].rule).task, ts);
    }
    kap_unlock(&ts->lock);
}

/* --- Open alerts, for a rule that starts --- */

/* Returns whether the event ID is `name`, alone or followed by labels in braces. */
static bool has_alertname(struct kap_str id, struct kap_str name)
{
    return kap_str_has_prefix(id, name) && (id.n == name.n || id.p[name.n] == '{');
}

static bool has_source_of_task(const struct kap_active_alert *o, struct kap_str task)
{
    for (size_t i = 0; i < o->nsources; i++)
        if (kap_alert_source_is_of_task(&o->sources[i]) && kap_str_eq(kap_rule_read(o->sources[i].rule).task, task))
            return true;
    return false;
}

/* An alert that was collected under the lock, for the callback. */
struct open_alert {
    struct kap_event *ev;
    bool is_own;
};

void kap_topics_visit_open_alerts(struct kap_topics *ts, struct kap_str task, struct kap_str name,
                                  void (*fn)(void *ctx, const struct kap_event *ev, bool is_own), void *ctx)
{
    KAP_AUTO_FREE struct open_alert *v = NULL;
    size_t n = 0, cap = 0;
    kap_lock(&ts->lock);
    for (const struct kap_active_alert *o = kap_row_find_first_of_name(ts, name); o; o = o->next_of_name) {
        if (o->is_published || !has_alertname(kap_state_id(o->state), name))
            continue;
        KAP_GROW(v, cap, n + 1);
        v[n++] = (struct open_alert){ kap_row_decode_event(o, kap_row_get_representative(ts, o)),
                                      has_source_of_task(o, task) };
    }
    kap_unlock(&ts->lock);
    for (size_t i = 0; i < n; i++) {
        if (kap_event_has_labels(v[i].ev) && !v[i].ev->is_replayed)
            fn(ctx, v[i].ev, v[i].is_own);
        kap_event_unref(v[i].ev);
    }
}
