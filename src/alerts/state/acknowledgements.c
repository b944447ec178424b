/* Passes the acknowledgement of an alert on to services that escalate by themselves, such as PagerDuty, so that they
 * stop paging. The leader does this whenever it reconciles a row of the alert table (table_internal.h).
 *
 * The acknowledgement is sent as a notification of the row's event, with `nth` set to KAP_NTH_ACKNOWLEDGEMENT. So the
 * replicated log delivers it once, with retries, and before the recovery. The destination's notification log entry
 * records only that it was queued, because a service that refuses it must still get the recovery. */
#include "alerts/state/table_internal.h"

#include "alerts/notify/destination.h"
#include "base/duration.h"

/* How often a delayed acknowledgement is checked again. Polling is needed because neither a successful delivery nor a
 * change of another row sets this row's timer. */
#define POLL_NS (2 * KAP_S)

/* Handlers with `deliver: newest` are excluded, because the acknowledgement could be combined with other alerts.
 * Handlers with `group` are excluded, because a group's incident has other alerts too. */
bool kap_handler_takes_acknowledgements(const struct kap_handler *h)
{
    return h->type->acknowledges && !h->disabled && h->rules.deliver != KAP_DELIVER_NEWEST &&
           !kap_handler_has_groups(h);
}

/* What this file needs to know about a row's acknowledgement. */
struct ack_info {
    /* Pages that were queued before this wall-clock time count as acknowledged. */
    int64_t time_ns;
    /* The acknowledgement applies to all alerts of the incident. */
    bool covers_incident;
};

/* Copies an acknowledgement into the struct ack_info at `ctx`. A handover to another person gets the time 0, because it
 * does not acknowledge the page that it causes. */
static void read_ack(void *ctx, const struct kap_silence *s, const struct kap_silence_alert *a)
{
    *(struct ack_info *)ctx = (struct ack_info){ a->notifies ? 0 : s->created_ns, a->covers_incident };
}

/* Returns whether a contact's page was sent before the acknowledgement. A person who begins a shift, or to whom the
 * alert is handed over, is paged although the alert is acknowledged, and that page must keep ringing. */
static bool is_page_acknowledged(const struct kap_active_alert *o, const struct kap_nflog_entry *r, int64_t ack_ns)
{
    for (size_t i = 0; i < o->nescalations; i++)
        if (r->queued_ns < o->escalations[i].acknowledged_ns)
            return true;
    return r->queued_ns < ack_ns;
}

/* The combined state of the open rows that share one incident at a service. */
struct shared_incident {
    /* Whether one of the rows is not acknowledged, and whether the service was already sent an acknowledgement. */
    bool has_unacknowledged, is_acknowledged;
};

/* Examines all open rows that have sent this event ID to the address. The service has one incident for an event ID,
 * whichever rows and handlers report it. */
static struct shared_incident check_shared_incident(const struct kap_reconcile *v, uint64_t address)
{
    const struct kap_str id = kap_state_id(v->alert->state);
    const struct kap_active_alert *o;
    struct shared_incident ret = { 0 };
    struct ack_info ack;
    for (size_t at = 0; (o = kap_table_match(&v->ts->table.pinned, kap_str_hash(id), &at));)
        for (size_t i = 0; i < o->nflog_count && o->level != KAP_LEVEL_OK; i++) {
            const struct kap_nflog_entry *r = &o->nflog[i];
            if (!r->is_open || r->destination.address != address || !kap_str_eq(kap_state_id(o->state), id))
                continue;
            ret.is_acknowledged |= r->is_acknowledged;
            ret.has_unacknowledged |= !kap_due_find_acknowledgement(v->ts, o, v->now_ns, read_ack, &ack);
        }
    return ret;
}

/* Queues the acknowledgement for the entry's destination, once all rows of its incident are acknowledged. It also waits
 * until the alert itself is delivered, because it would replace a notification that is still being retried. */
static void send_acknowledgement(struct kap_reconcile *v, struct kap_nflog_entry *r)
{
    const struct shared_incident others = check_shared_incident(v, r->destination.address);
    if (kap_nflog_is_pending(r) || others.has_unacknowledged) {
        kap_reconcile_again(v, v->now_ns + POLL_NS);
        return;
    }
    if (r->confirmed_level == KAP_LEVEL_OK)
        return;
    r->is_acknowledged = true;
    if (others.is_acknowledged)
        return;
    struct kap_event *shown = kap_reconcile_get_representative(v), *ev = kap_event_derive(shown, shown->topic);
    ev->level = ev->previous = ev->level_before = r->confirmed_level;
    ev->nth = KAP_NTH_ACKNOWLEDGEMENT;
    struct kap_effect *e = kap_effects_add(v->effects, KAP_EFFECT_NOTIFY, kap_row_get_name(v->alert));
    e->ev = ev;
    e->handler = kap_sym_str(r->handler);
}

/* Sends the acknowledgement for one notification log entry, if its handler takes acknowledgements and still has that
 * destination. */
static void reconcile_entry(struct kap_reconcile *v, struct kap_nflog_entry *r, int64_t ack_ns)
{
    const struct kap_str id = kap_sym_str(r->handler);
    const bool is_contact = kap_is_contact(id);
    struct kap_handler *h = is_contact ? kap_topics_find_contact(v->ts, id)
                                       : kap_topic_find_handler(v->alert->topic, r->handler);
    if (h && kap_handler_takes_acknowledgements(h) && (!is_contact || is_page_acknowledged(v->alert, r, ack_ns)) &&
        kap_due_has_destination(v, h, r))
        send_acknowledgement(v, r);
    if (is_contact)
        kap_handler_unref(h);
}

/* Marks the storm's page as acknowledged if the row that sent it has ended, and so cannot be acknowledged itself. (A
 * storm is many related alerts that share one page: see storms.c.) That row is reconciled regularly while the storm
 * lasts, and then sends the acknowledgement. */
static void acknowledge_storm(const struct kap_reconcile *v)
{
    struct kap_active_alert *holder;
    for (size_t at = 0; (holder = kap_table_match(&v->ts->table.by_storm, v->storm.key, &at));)
        holder->is_storm_acknowledged |= holder->storm_key == v->storm.key && holder->level == KAP_LEVEL_OK;
}

void kap_acknowledgement_reconcile(struct kap_reconcile *v)
{
    struct kap_active_alert *o = v->alert;
    struct ack_info ack = { .time_ns = v->now_ns };
    const bool is_open = o->level != KAP_LEVEL_OK;
    o->is_storm_acknowledged &= !is_open;
    const bool is_acknowledged = is_open ? kap_due_find_acknowledgement(v->ts, o, v->now_ns, read_ack, &ack)
                                         : o->is_storm_acknowledged;
    if (ack.covers_incident && v->storm.key)
        acknowledge_storm(v);
    for (size_t i = 0; i < o->nflog_count; i++) {
        struct kap_nflog_entry *r = &o->nflog[i];
        r->is_acknowledged &= is_acknowledged || !is_open;
        if (is_acknowledged && r->is_open && !r->is_acknowledged)
            reconcile_entry(v, r, ack.time_ns);
    }
}
