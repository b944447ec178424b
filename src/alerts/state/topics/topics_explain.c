/* Explains to users why a handler of a topic is not sent the latest event of an alert, or an event from the history. It
 * implements kap_topics_each_receiver() and kap_topics_each_past_receiver() of topics.h. It checks the conditions that
 * due_notifications.h applies, but changes nothing. */
#include "alerts/state/table/table_internal.h"

#include "alerts/notify/destination.h"
#include "alerts/state/grouping/groups.h"
#include "alerts/state/topics/routing.h"
#include "base/memory/mem.h"

/* The event that is explained, with its topic and the time at which the handlers' hours are checked. */
struct query {
    const struct kap_topic *topic;
    const struct kap_event *ev;
    int64_t wall_ns;
    struct kap_topics *ts;
    /* Active alert of the event's row. It is NULL if the event is from the history, or if the row has none. */
    const struct kap_active_alert *alert;
    /* The event is from the history. The caller then knows whether it was muted. */
    bool is_past;
};

void kap_topics_explain_inhibition(const struct kap_topics *ts, const struct kap_event *ev, struct kap_buf *out)
{
    struct kap_str id;
    const struct kap_active_alert *source = kap_inhibitions_find_source(ts, ev, &id);
    if (source)
        kap_buf_addf(out, "%.*s inhibits it (inhibition %.*s)", KAP_STR_ARG(kap_state_id(source->state)),
                     KAP_STR_ARG(id));
    else
        kap_buf_adds(out, "another alert inhibits its category");
}

/* Appends what an internal handler does with an event that it gets. */
static enum kap_unsent_reason explain_passing_on(const struct kap_handler *h, struct kap_buf *out)
{
    const struct kap_strings targets = kap_handler_get_targets(h);
    for (size_t i = 0; i < targets.n; i++)
        kap_buf_addf(out, "%s%.*s", i ? ", " : "published to ", KAP_STR_ARG(targets.v[i]));
    for (const struct kap_prop *p = h->type->props; p->kind != KAP_PROP_END; p++)
        if (p->kind == KAP_PROP_STRING && p->option && strcmp(p->option, "topic") == 0)
            kap_buf_addf(out, "published to %.*s, as part of an aggregate",
                         KAP_STR_ARG(*(const struct kap_str *)((const char *)h->options + p->offset)));
    if (out->n)
        return KAP_UNSENT_PASSED_ON;
    kap_buf_adds(out, "it drops the alert on purpose");
    return KAP_UNSENT_MATCH;
}

/* Returns whether the entry's handler was given an event since the row reached its level. `r` may be NULL. */
static bool has_got_level(const struct kap_active_alert *o, const struct kap_nflog_entry *r)
{
    return r && r->queued_ns >= o->timestamps.reached_ns[o->level];
}

/* Returns whether the row has ended. `o` may be NULL. */
static bool has_ended(const struct kap_active_alert *o)
{
    return o && o->level == KAP_LEVEL_OK && o->worst != KAP_LEVEL_OK;
}

/* Returns whether the handler or contact was given an event since the row's alert began. */
static bool has_got_alert(const struct kap_active_alert *o, struct kap_str handler)
{
    const struct kap_nflog_entry *r = kap_nflog_find_latest(o, handler);
    return r && r->queued_ns >= o->timestamps.began_ns;
}

/* Returns the first reason why the handler is not sent the event, and may append an explanation to `mismatch`. `match`
 * is the text of the handler's expression. */
static enum kap_unsent_reason find_unsent_reason(const struct query *v, const struct kap_handler *h, const char *match,
                                                 struct kap_buf *mismatch)
{
    if (h->disabled)
        return KAP_UNSENT_DISABLED;
    const uint64_t address = kap_handler_has_groups(h) ? kap_group_find_address(h, v->ev) : h->destination.address;
    const struct kap_nflog_entry *r = v->alert ? kap_nflog_find(v->alert, h->name, address) : NULL;
    if (h->type->internal && has_got_level(v->alert, r)) /* Such a handler has no results that would show this. */
        return explain_passing_on(h, mismatch);
    if (!kap_handler_is_in_hours(h, v->wall_ns))
        return KAP_UNSENT_HOURS;
    if (r && kap_due_is_refusal_final(r, h))
        return KAP_UNSENT_REFUSED;
    if (kap_topic_explain_mismatch(v->topic, h, match, v->ev, mismatch))
        return KAP_UNSENT_MATCH;
    if (h->type->internal && v->is_past)
        return explain_passing_on(h, mismatch);
    if (v->alert && kap_inhibitors_mute_event(v->ts, v->ev)) {
        kap_topics_explain_inhibition(v->ts, v->ev, mismatch);
        return KAP_UNSENT_INHIBITED;
    }
    if (v->alert && v->alert->level && kap_rule_is_stopped(v->ts, v->alert->rule))
        return KAP_UNSENT_STOPPED;
    if (r && kap_handler_has_groups(h) && kap_group_entry_has_news(v->alert, r) &&
        !kap_due_is_muted(h, kap_due_get_mutes(v->ts, v->alert, v->ev, v->wall_ns))) {
        kap_groups_explain_wait(h, v->ev, mismatch);
        return KAP_UNSENT_MATCH;
    }
    if (r && r->result == KAP_RESULT_QUEUED && r->requested_level == v->alert->level) {
        kap_buf_adds(mismatch, "it is waiting in the handler's queue");
        return KAP_UNSENT_MATCH;
    }
    if (has_got_level(v->alert, r) && r->tag && r->result == KAP_RESULT_SENT && !r->listed_result &&
        r->requested_level == v->alert->level) {
        kap_buf_adds(mismatch, "it was sent to the handler's former address");
        return KAP_UNSENT_MATCH;
    }
    if (!v->alert || v->ev->is_quiet || v->ev->is_internal_only || !kap_handler_has_missed_row(h, v->alert) ||
        kap_due_get_mutes(v->ts, v->alert, v->ev, v->wall_ns))
        return KAP_UNSENT_NO_REASON;
    kap_buf_adds(mismatch, "it did not exist or match at the alert's latest event, and waits for the next one");
    return KAP_UNSENT_MATCH;
}

/* Returns whether the row has notified any person's contact, whose IDs are the only ones with a slash. `o` may be
 * NULL. */
static bool has_contacts(const struct kap_active_alert *o)
{
    for (size_t i = 0; o && i < o->nflog_count; i++)
        if (memchr(o->nflog[i].handler->s, '/', o->nflog[i].handler->n))
            return true;
    return false;
}

struct contact_ids {
    const struct kap_sym **v;
    size_t n, cap;
};

static void add_contact_id(void *ctx, struct kap_str contact)
{
    struct contact_ids *all = ctx;
    KAP_GROW(all->v, all->cap, all->n + 1);
    all->v[all->n++] = kap_sym(contact);
}

/* Appends why a contact whose handler applies to the alert was not notified, and returns true. Returns false if the
 * reason can only be that its turn has not come. */
static bool explain_contact(const struct query *v, struct kap_str id, struct kap_buf *out)
{
    const struct kap_nflog_entry *r = v->alert ? kap_nflog_find_latest(v->alert, id) : NULL;
    if (r && r->result == KAP_RESULT_QUEUED) {
        kap_buf_adds(out, "it is waiting in the contact's queue");
        return true;
    }
    if (r && r->result == KAP_RESULT_SENT && has_ended(v->alert) && has_got_alert(v->alert, id)) {
        kap_buf_adds(out, "it was sent the alert, but no recovery");
        return true;
    }
    struct kap_handler *contact = v->ev->level != KAP_LEVEL_OK ? kap_topics_find_contact(v->ts, id) : NULL;
    const bool is_excluded = contact && kap_contact_explain_exclusion(contact, v->ev, v->wall_ns, out);
    kap_handler_unref(contact);
    return is_excluded;
}

/* Calls `fn` for each contact of the handler's schedule. They inherit the reason in `handler`, and get KAP_UNSENT_TURN
 * if there is no other one. The caller knows from the delivery results which of them were notified. */
static void report_contacts(const struct query *v, struct kap_str schedule, struct kap_topic_receiver handler,
                            void (*fn)(void *ctx, const struct kap_topic_receiver *r), void *ctx)
{
    /* The IDs of the contacts are collected before they are explained, because contacts() holds the lock of the
     * schedules while it calls back. */
    struct contact_ids ids = { 0 };
    v->ts->schedules.contacts(v->ts->schedules.ctx, schedule, add_contact_id, &ids);
    for (size_t i = 0; i < ids.n; i++) {
        KAP_AUTO_BUF struct kap_buf text = { 0 };
        struct kap_topic_receiver contact = handler;
        contact.id = kap_sym_str(ids.v[i]);
        if (handler.reason == KAP_UNSENT_NO_REASON) {
            contact.reason = explain_contact(v, contact.id, &text) ? KAP_UNSENT_MATCH : KAP_UNSENT_TURN;
            contact.mismatch = kap_buf_str(&text).p;
        }
        fn(ctx, &contact);
    }
    kap_free((void *)ids.v);
}

/* Returns the query by which a handler is explained. After a recovery, one that has not got the alert is explained as
 * of the time at which that was worst. `worst` is the storage for that event. */
static struct query choose_query(const struct query *present, const struct kap_handler *h, struct kap_event *worst)
{
    struct query query = *present;
    if (has_ended(query.alert) && !has_got_alert(query.alert, h->id)) {
        *worst = kap_event_borrow(present->ev);
        worst->level = query.alert->worst;
        worst->previous = worst->level_before = KAP_LEVEL_OK;
        query.ev = worst;
        query.wall_ns = query.alert->timestamps.reached_ns[worst->level];
    }
    return query;
}

/* Returns whether the handler matches the alert, or has got it. */
static bool is_on_route(const struct query *present, const struct kap_handler *h)
{
    KAP_AUTO_BUF struct kap_buf ignored = { 0 };
    struct kap_event worst;
    const struct query v = choose_query(present, h, &worst);
    return (v.alert && has_got_alert(v.alert, h->id)) || !kap_topic_explain_mismatch(v.topic, h, "", v.ev, &ignored);
}

/* Calls `fn` for one handler. A handler that escalates is reported as the contacts of its schedule, unless it does not
 * apply and has notified nobody. */
static void report_handler(const struct query *present, const struct kap_handler *h, const char *match,
                           void (*fn)(void *ctx, const struct kap_topic_receiver *r), void *ctx)
{
    KAP_AUTO_BUF struct kap_buf mismatch = { 0 };
    struct kap_event worst;
    const struct query query = choose_query(present, h, &worst), *v = &query;
    const enum kap_unsent_reason reason = find_unsent_reason(v, h, match, &mismatch);
    const struct kap_topic_receiver handler = { h->id, h->type->kind, kap_buf_str(&mismatch).p, reason };
    if (h->type->escalates && v->ts->schedules.contacts && (reason == KAP_UNSENT_NO_REASON || has_contacts(v->alert)))
        report_contacts(v, *(const struct kap_str *)h->options, handler, fn, ctx);
    else
        fn(ctx, &handler);
}

/* The handlers of the topic of posted alerts are routes, of which an alert takes few. The others are left out, unless
 * it takes none. */
static void report_all_handlers(const struct query *v, void (*fn)(void *ctx, const struct kap_topic_receiver *r),
                                void *ctx)
{
    const struct kap_topic *t = v->topic;
    bool has_route = false;
    for (size_t i = 0; kap_str_is(v->ev->topic, KAP_POSTED_TOPIC) && !has_route && i < t->ndefined; i++)
        has_route = is_on_route(v, t->defined[i].handler);
    for (size_t i = 0; i < t->ninlines; i++)
        report_handler(v, t->inlines[i], "", fn, ctx);
    for (size_t i = 0; i < t->ndefined; i++)
        if (!has_route || is_on_route(v, t->defined[i].handler))
            report_handler(v, t->defined[i].handler, t->defined[i].spec.match, fn, ctx);
}

/* The caller's callback, and the IDs of the receivers that it was called with. */
struct reported {
    void (*fn)(void *ctx, const struct kap_topic_receiver *r);
    void *ctx;
    struct kap_map *ids;
};

static void report_and_note(void *ctx, const struct kap_topic_receiver *r)
{
    struct reported *all = ctx;
    (void)kap_map_put(all->ids, r->id, all);
    all->fn(all->ctx, r);
}

/* Reports the handlers, and then the notified contacts that belong to none of their schedules, as after a handover. */
static void report_all_receivers(const struct query *v, void (*fn)(void *ctx, const struct kap_topic_receiver *r),
                                 void *ctx)
{
    struct reported all = { fn, ctx, kap_map_new() };
    report_all_handlers(v, report_and_note, &all);
    for (size_t i = 0; v->alert && i < v->alert->nflog_count; i++) {
        const struct kap_str id = kap_sym_str(v->alert->nflog[i].handler);
        if (kap_is_contact(id) && !kap_map_get(all.ids, id))
            report_and_note(&all, &(struct kap_topic_receiver){ id, "oncall", "", KAP_UNSENT_TURN });
    }
    kap_map_free(all.ids);
}

void kap_topics_each_receiver(struct kap_topics *ts, struct kap_str topic, struct kap_str event_id,
                              void (*fn)(void *ctx, const struct kap_topic_receiver *r), void *ctx)
{
    struct kap_event *ev = NULL;
    kap_lock(&ts->lock);
    const struct kap_topic *t = kap_topics_find(ts, topic);
    const struct kap_state *st = t ? kap_state_find(t, event_id) : NULL;
    if (st && kap_event_decode(st->active_alert ? kap_row_get_representative(ts, st->active_alert)
                                                : kap_state_get_event(ts, t, st),
                               &ev, NULL) == KAP_OK)
        report_all_receivers(&(struct query){ t, ev, kap_clock_wall(ts->opts.clock), ts, st->active_alert }, fn, ctx);
    kap_event_unref(ev);
    kap_unlock(&ts->lock);
}

void kap_topics_each_past_receiver(struct kap_topics *ts, const struct kap_event *ev, int64_t wall_ns,
                                   void (*fn)(void *ctx, const struct kap_topic_receiver *r), void *ctx)
{
    kap_lock(&ts->lock);
    const struct kap_topic *t = kap_topics_find(ts, ev->topic);
    if (t)
        report_all_handlers(&(struct query){ t, ev, wall_ns, ts, NULL, true }, fn, ctx);
    kap_unlock(&ts->lock);
}
