/* Compares a waiting call or SMS with the present state of its alert, as pages.h describes. */
#include "alerts/state/escalation/pages.h"

#include "alerts/notify/destination.h"
#include "alerts/state/escalation/handovers.h"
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
    return r->requested_level != ev->level ||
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
    if (is_pending && kap_nflog_is_open(r) && is_replaced(r, ev, v->now_ns - waited_ns))
        return KAP_PAGE_REPLACED;
    if (ev->level == KAP_LEVEL_OK)
        return KAP_PAGE_DUE;
    /* With noRecoveries(), a rule reports things that have happened. A brief alert has no other chance to be sent. A
     * new leader does not know yet that its predecessor may have sent the SMS, which would then need a recovery. */
    if (v->alert->level == KAP_LEVEL_OK)
        return is_call || (ev->recoverable && waited_ns > GATHERING_NS && v->ts->table.is_leader) ? KAP_PAGE_OBSOLETE
                                                                                                  : KAP_PAGE_DUE;
    /* A follower may see the end of a silence later than the leader, and could not report the page as dropped. */
    const unsigned mutes = v->ts->table.is_leader ? kap_reconcile_get_mutes(v) : 0;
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
    const bool is_worse = r && r->requested_level > alert->level && kap_nflog_is_pending(r);
    c->has_recovery |= alert->level == KAP_LEVEL_OK;
    c->is_replaced |= is_worse && alert->level != KAP_LEVEL_OK;
    if (alert->level == KAP_LEVEL_OK || (o && o->level == KAP_LEVEL_OK) || is_worse ||
        (r && kap_nflog_is_acknowledged(c->ts, o, r, kap_clock_wall(c->ts->opts.clock))))
        return;
    c->has_open = true;
    c->has_news |= !r || r->confirmed_level < alert->level || r->incident == KAP_INCIDENT_STALE;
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

/* --- Pages outside the steps --- */

static bool has_request_for_help(const struct kap_active_alert *o)
{
    for (size_t i = 0; i < o->nescalations; i++)
        if (o->escalations[i].help_step)
            return true;
    return false;
}

static void read_notifies(void *ret, const struct kap_silence *s, const struct kap_silence_alert *a)
{
    *(bool *)ret = a->notifies;
}

bool kap_row_is_answered(struct kap_topics *ts, const struct kap_active_alert *o, int64_t wall_ns)
{
    bool notifies = false;
    return kap_due_find_acknowledgement(ts, o, wall_ns, read_notifies, &notifies) && !notifies &&
           !has_request_for_help(o);
}

/* Returns the event's row if the contact's latest notification of it is an open alert that no acknowledgement covers.
 * Returns NULL otherwise. */
static const struct kap_active_alert *find_paging_row(struct kap_topics *ts, const struct kap_event *ev,
                                                      struct kap_str handler, int64_t wall_ns)
{
    if (!kap_is_contact(handler) || ev->level == KAP_LEVEL_OK || ev->nth == KAP_NTH_ACKNOWLEDGEMENT)
        return NULL;
    const struct kap_active_alert *o = kap_row_find(ts, ev->topic, ev->id);
    const struct kap_nflog_entry *r = o ? kap_nflog_find_latest(o, handler) : NULL;
    return r && !kap_nflog_is_acknowledged(ts, o, r, wall_ns) ? o : NULL;
}

bool kap_page_is_for_information(struct kap_topics *ts, const struct kap_event *ev, struct kap_str handler)
{
    if (!kap_is_contact(handler))
        return false;
    const int64_t wall_ns = kap_clock_wall(ts->opts.clock);
    kap_lock(&ts->lock);
    const struct kap_active_alert *o = find_paging_row(ts, ev, handler, wall_ns);
    const bool ret = o && kap_row_is_answered(ts, o, wall_ns);
    kap_unlock(&ts->lock);
    return ret;
}

struct reason {
    const struct kap_active_alert *alert;
    /* The ID of the contact that is paged. */
    struct kap_str contact;
    struct kap_buf *text;
};

static void describe_acknowledgement(void *ctx, const struct kap_silence *s, const struct kap_silence_alert *a)
{
    const struct reason *r = ctx;
    const char *words = a->notifies ? "Handed over to" : "Acknowledged by";
    kap_buf_addf(r->text, "%s %.*s", has_request_for_help(r->alert) ? "Help needed for" : words,
                 KAP_STR_ARG(s->author));
}

/* The people of the steps get an ordinary page, because the handover has not been accepted. */
static void describe_handover(void *ctx, const struct kap_silence *s, const struct kap_silence_alert *a)
{
    const struct reason *r = ctx;
    KAP_AUTO_FREE char *prefix = kap_asprintf("%.*s/", KAP_STR_ARG(s->author));
    if (strncasecmp(r->contact.p, prefix, KAP_MIN(r->contact.n, strlen(prefix))) == 0)
        kap_buf_addf(r->text, "Handed over to %.*s", KAP_STR_ARG(s->author));
}

/* Appends `heading` and the first IDs of the message's open alerts that `selects` chooses, if there are any. Returns
 * their number. */
static size_t list_alerts(struct kap_topics *ts, const struct kap_link_env *links,
                          bool (*selects)(struct kap_topics *ts, const struct kap_active_alert *o), const char *heading,
                          struct kap_buf *text)
{
    enum { NAMED_MAX = 3, NAME_BYTES = 80 };
    size_t n = 0;
    for (size_t i = 0; i < links->nevents; i++) {
        const struct kap_event *ev = links->events[i];
        const struct kap_active_alert *o = kap_row_find(ts, ev->topic, ev->id);
        if (!o || o->level == KAP_LEVEL_OK || !selects(ts, o) || ++n > NAMED_MAX)
            continue;
        kap_buf_adds(text, n == 1 ? heading : ", ");
        kap_buf_add(text, kap_utf8_cut(ev->id, NAME_BYTES));
    }
    if (n > NAMED_MAX)
        kap_buf_addf(text, " and %zu more", n - NAMED_MAX);
    return n;
}

static bool has_no_data(struct kap_topics *ts, const struct kap_active_alert *o)
{
    return kap_no_data_get_start(o) != 0;
}

static bool is_unacknowledged(struct kap_topics *ts, const struct kap_active_alert *o)
{
    bool notifies;
    return !kap_due_find_acknowledgement(ts, o, kap_clock_wall(ts->opts.clock), read_notifies, &notifies);
}

/* Appends the exceptions among the alerts of a message that begins with an acknowledged one: those that still need an
 * answer, and those without data, which nothing but a person will end. */
static void describe_exceptions(struct kap_topics *ts, const struct kap_link_env *links, struct kap_buf *text)
{
    (void)list_alerts(ts, links, is_unacknowledged, ". Not acknowledged: ", text);
    const size_t n = list_alerts(ts, links, has_no_data, ". Without data: ", text);
    if (n)
        kap_buf_addf(text, ". End %s obsolete", n == 1 ? "it if it is" : "those that are");
}

struct kap_str kap_page_get_reason(struct kap_topics *ts, const struct kap_event *ev, const struct kap_link_env *links,
                                   struct kap_arena *arena)
{
    if (!ts || !kap_is_contact(links->handler))
        return KAP_STR("");
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    const int64_t wall_ns = kap_clock_wall(ts->opts.clock);
    kap_lock(&ts->lock);
    struct reason reason = { find_paging_row(ts, ev, links->handler, wall_ns), links->handler, &text };
    if (reason.alert && kap_due_find_acknowledgement(ts, reason.alert, wall_ns, describe_acknowledgement, &reason))
        describe_exceptions(ts, links, &text);
    else if (reason.alert)
        (void)kap_handover_find(ts, reason.alert, wall_ns, describe_handover, &reason);
    kap_unlock(&ts->lock);
    return kap_arena_str(arena, kap_buf_str(&text));
}
