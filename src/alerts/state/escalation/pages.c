/* Compares a waiting call or SMS with the present state of its alert, as pages.h describes. */
#include "alerts/state/escalation/pages.h"

#include "alerts/notify/destination.h"
#include "alerts/state/grouping/group_event.h"
#include "alerts/state/table/table_internal.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"

/* The table and the replicated log read their clocks for one notification at most this far apart. */
#define QUEUEING_NS (100 * KAP_MS)
/* An SMS that has waited no longer than this has only been gathered with others. One that has waited longer was behind
 * another message to the same phone, or its service has failed. */
#define GATHERING_NS (3 * KAP_S)

bool kap_pages_are_checked(const struct kap_handler *h)
{
    return h && (kap_handler_makes_calls(h) || (kap_handler_uses_phone(h) && kap_is_contact(h->id)));
}

/* --- Contacts --- */

/* Returns whether the entry's latest notification is a later one than `ev`. The tag alone does not show that, because
 * it has the time of another event if several groups share the row. */
static bool is_replaced(const struct kap_nflog_entry *r, const struct kap_event *ev, int64_t queued_ns)
{
    return r->level != ev->level ||
           (r->tag != kap_notification_tag(ev->time_ns, ev->level, ev->nth) && r->queued_ns > queued_ns + QUEUEING_NS);
}

static bool escalates_despite_silences(const struct kap_topic *t)
{
    const struct kap_handler *h;
    for (size_t i = 0; (h = kap_topic_handler_at(t, i)); i++)
        if (h->type->escalates && h->rules.ignores_silences)
            return true;
    return false;
}

/* An acknowledgement stops only a call. An SMS still informs the person, for example of a further host of the
 * outage. */
static enum kap_page_state check_contact_page(struct kap_reconcile *v, const struct kap_event *ev,
                                              const struct kap_handler *h, int64_t waited_ns)
{
    const struct kap_nflog_entry *r = v->alert ? kap_nflog_find_latest(v->alert, h->id) : NULL;
    const bool is_call = kap_handler_makes_calls(h), is_pending = r && kap_nflog_is_pending(r);
    if (is_call && ev->level == KAP_LEVEL_OK)
        return KAP_PAGE_NEEDLESS;
    if (!v->alert || (!is_call && !is_pending)) /* An SMS that is not pending is a replayed dead letter. */
        return KAP_PAGE_DUE;
    if (is_pending && r->is_open && is_replaced(r, ev, v->now_ns - waited_ns))
        return KAP_PAGE_REPLACED;
    if (ev->level == KAP_LEVEL_OK)
        return KAP_PAGE_DUE;
    /* With noRecoveries(), a rule reports things that have happened. A brief alert has no other chance to be sent. */
    if (v->alert->level == KAP_LEVEL_OK)
        return is_call || (ev->recoverable && waited_ns > GATHERING_NS) ? KAP_PAGE_OBSOLETE : KAP_PAGE_DUE;
    const unsigned mutes = kap_reconcile_get_mutes(v);
    const bool is_muted = mutes & KAP_MUTED_INHIBITED ||
                          (mutes & KAP_MUTED_SILENCE && !escalates_despite_silences(v->alert->topic)) ||
                          (is_call && r && kap_nflog_is_acknowledged(v->ts, v->alert, r, v->now_ns));
    return is_muted ? KAP_PAGE_OBSOLETE : KAP_PAGE_DUE;
}

/* --- Calls by the handlers of topics --- */

/* Collects whether the alerts of one event need a call. A group event has several. */
struct call_check {
    struct kap_topics *ts;
    /* Whether an alert is open and unacknowledged, whether such an alert has a higher level than its previous call, and
     * whether the event reports a recovery. */
    bool has_open, has_news, has_recovery;
    /* A notification with a higher level waits behind the event. */
    bool is_replaced;
};

static void check_called_alert(void *ctx, const struct kap_notification_result *alert)
{
    struct call_check *c = ctx;
    const struct kap_active_alert *o = kap_row_find(c->ts, alert->row.topic, alert->row.id);
    const struct kap_nflog_entry *r = o ? kap_nflog_find_latest(o, alert->handler) : NULL;
    const bool is_worse = r && r->level > alert->level && kap_nflog_is_pending(r);
    c->has_recovery |= alert->level == KAP_LEVEL_OK;
    c->is_replaced |= is_worse && alert->level != KAP_LEVEL_OK;
    if (alert->level == KAP_LEVEL_OK || (o && o->level == KAP_LEVEL_OK) || is_worse ||
        (r && kap_nflog_is_acknowledged(c->ts, o, r, kap_clock_wall(c->ts->opts.clock))))
        return;
    c->has_open = true;
    c->has_news |= !r || r->confirmed_level < alert->level;
}

static enum kap_page_state check_handler_call(struct kap_reconcile *v, const struct kap_event *ev,
                                              const struct kap_handler *h)
{
    struct call_check c = { .ts = v->ts };
    /* A follower could not report the call as dropped, so it would not be made after the silence. */
    if (v->ts->table.is_leader && v->alert && ev->level != KAP_LEVEL_OK &&
        kap_due_is_muted(h, kap_reconcile_get_mutes(v)))
        return KAP_PAGE_OBSOLETE;
    kap_event_spread_result(ev, h->id, KAP_RESULT_QUEUED, 0, check_called_alert, &c);
    /* `repeat` calls again on purpose. A rule that raises an event for each point does not. */
    const bool may_repeat = kap_event_is_group(ev) ? !c.has_recovery && ev->level >= ev->previous
                                                   : ev->level > ev->previous;
    if (c.has_news || (c.has_open && may_repeat))
        return KAP_PAGE_DUE;
    return c.is_replaced && !kap_event_is_group(ev) ? KAP_PAGE_REPLACED : KAP_PAGE_NEEDLESS;
}

enum kap_page_state kap_page_check(struct kap_topics *ts, const struct kap_event *ev, const struct kap_handler *h,
                                   int64_t waited_ns)
{
    if (ev->nth == KAP_NTH_ACKNOWLEDGEMENT)
        return kap_handler_makes_calls(h) ? KAP_PAGE_NEEDLESS : KAP_PAGE_DUE;
    kap_lock(&ts->lock);
    struct kap_reconcile v = { .ts = ts,
                               .alert = kap_row_find(ts, ev->topic, ev->id),
                               .now_ns = kap_clock_wall(ts->opts.clock) };
    const enum kap_page_state ret = kap_is_contact(h->id) ? check_contact_page(&v, ev, h, waited_ns)
                                                          : check_handler_call(&v, ev, h);
    kap_reconcile_done(&v);
    kap_unlock(&ts->lock);
    return ret;
}

/* --- Pages for acknowledged alerts --- */

struct reason {
    const struct kap_active_alert *alert;
    struct kap_arena *arena;
    const char *text;
};

static void describe_acknowledgement(void *ctx, const struct kap_silence *s, const struct kap_silence_alert *a)
{
    struct reason *r = ctx;
    const char *words = a->notifies ? "Handed over to" : "Acknowledged by";
    for (size_t i = 0; i < r->alert->nescalations; i++)
        if (r->alert->escalations[i].help_step)
            words = "Help needed for";
    r->text = kap_arena_printf(r->arena, "%s %.*s", words, KAP_STR_ARG(s->author));
}

struct kap_str kap_page_get_reason(struct kap_topics *ts, const struct kap_event *ev, struct kap_str handler,
                                   struct kap_arena *arena)
{
    if (!ts || !kap_is_contact(handler) || ev->level == KAP_LEVEL_OK || ev->nth == KAP_NTH_ACKNOWLEDGEMENT)
        return KAP_STR("");
    const int64_t wall_ns = kap_clock_wall(ts->opts.clock);
    kap_lock(&ts->lock);
    struct reason reason = { kap_row_find(ts, ev->topic, ev->id), arena, "" };
    const struct kap_nflog_entry *r = reason.alert ? kap_nflog_find_latest(reason.alert, handler) : NULL;
    if (r && !kap_nflog_is_acknowledged(ts, reason.alert, r, wall_ns))
        (void)kap_due_find_acknowledgement(ts, reason.alert, wall_ns, describe_acknowledgement, &reason);
    kap_unlock(&ts->lock);
    return kap_str(reason.text);
}
