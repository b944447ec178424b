/* Passes the acknowledgement of an alert on to services that escalate by themselves, such as PagerDuty, so that they
 * stop paging. The leader does this whenever it reconciles a row of the alert table (table_internal.h).
 *
 * The acknowledgement is sent as a notification of the row's event, with `nth` set to KAP_NTH_ACKNOWLEDGEMENT. So the
 * replicated log delivers it once, with retries, and before the recovery. The destination's notification log entry
 * records only that it was queued, because a service that refuses it must still get the recovery.
 *
 * Several rows share one *incident* at the service if they are in one slot (slots.h). It
 * is acknowledged when all of them are. The service cannot undo that. So when an acknowledgement ends, or another alert
 * joins, the handler resolves the incident and triggers a new one: see kap_topics_needs_new_incident(). It does the
 * same for a further page to a contact, which the service would merge into the open incident. */
#include "alerts/state/grouping/groups.h"

#include "alerts/notify/destination.h"
#include "alerts/state/escalation/contacts.h"
#include "alerts/state/listing/row_filter.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"

#include <assert.h>

/* Handlers with `deliver: newest` are excluded, because the acknowledgement could be combined with other alerts. */
bool kap_handler_takes_acknowledgements(const struct kap_handler *h)
{
    return h->type->acknowledges && !h->disabled && h->rules.deliver != KAP_DELIVER_NEWEST;
}

/* What this file needs to know about a row's acknowledgement. */
struct ack_info {
    /* Pages that were queued before this wall-clock time count as acknowledged. */
    int64_t time_ns;
    /* The acknowledgement applies to all alerts of the incident. */
    bool covers_incident;
    /* The receiver to whose alerts that is limited, or NULL. */
    const struct kap_sym *sent_to;
    /* Receives the filter to whose alerts that is limited. May be NULL. */
    struct kap_buf *filter;
};

/* Copies an acknowledgement into the struct ack_info at `ctx`. One that also notifies its person gets the time 0,
 * because it does not acknowledge the page that it causes. */
static void read_ack(void *ctx, const struct kap_silence *s, const struct kap_silence_alert *a)
{
    struct ack_info *ack = ctx;
    *ack = (struct ack_info){ a->notifies ? 0 : s->created_ns, a->covers_incident,
                              a->sent_to.n ? kap_sym(a->sent_to) : NULL, ack->filter };
    if (ack->filter && a->filter.n)
        kap_buf_add(ack->filter, a->filter);
}

/* Returns whether a contact's page was sent before the acknowledgement. A person who begins a shift, or who is asked
 * for help, is paged although the alert is acknowledged, and that page must keep ringing. */
static bool is_page_acknowledged(const struct kap_active_alert *o, const struct kap_nflog_entry *r, int64_t ack_ns)
{
    for (size_t i = 0; i < o->nescalations; i++)
        if (r->queued_ns < o->escalations[i].acknowledged_ns)
            return true;
    return r->queued_ns < ack_ns;
}

bool kap_nflog_is_acknowledged(struct kap_topics *ts, const struct kap_active_alert *o, const struct kap_nflog_entry *r,
                               int64_t wall_ns)
{
    struct ack_info ack = { 0 };
    return kap_due_find_acknowledgement(ts, o, wall_ns, read_ack, &ack) &&
           (!kap_is_contact(kap_sym_str(r->handler)) || is_page_acknowledged(o, r, ack.time_ns));
}

/* --- The rows of an incident --- */

/* Returns whether all open alerts that the incident was sent are acknowledged. */
static bool are_all_acknowledged(struct kap_topics *ts, const struct kap_slot *in, int64_t wall_ns)
{
    for (size_t i = 0; i < in->n; i++) {
        const struct kap_slot_member *m = &in->v[i];
        if (kap_nflog_may_be_open(m->entry) && m->alert->level != KAP_LEVEL_OK &&
            !kap_nflog_is_acknowledged(ts, m->alert, m->entry, wall_ns))
            return false;
    }
    return true;
}

/* An acknowledgement waits for pending notifications, because it would replace one that is being retried. */
static bool has_pending(const struct kap_slot *in)
{
    for (size_t i = 0; i < in->n; i++)
        if (kap_nflog_is_pending(in->v[i].entry))
            return true;
    return false;
}

/* Records in all rows that their incident is being sent the acknowledgement. The caller logs the change of `own`. */
static void mark_acknowledged(struct kap_topics *ts, const struct kap_slot *in, const struct kap_active_alert *own,
                              struct kap_effects *effects)
{
    for (size_t i = 0; i < in->n; i++) {
        const struct kap_slot_member *m = &in->v[i];
        if (!kap_nflog_may_be_open(m->entry) || m->entry->incident == KAP_INCIDENT_ACKNOWLEDGED)
            continue;
        kap_nflog_set_incident(m->entry, KAP_INCIDENT_ACKNOWLEDGED);
        if (m->alert != own)
            kap_effects_add_change(ts, effects, m->alert);
    }
}

/* Returns the level that an acknowledgement names. */
static enum kap_level get_open_level(const struct kap_active_alert *o, const struct kap_nflog_entry *r)
{
    return r->confirmed_level != KAP_LEVEL_OK ? r->confirmed_level : o->worst;
}

/* Returns whether the entry needs a page, because its incident may have stopped paging. */
static bool is_in_doubt(const struct kap_nflog_entry *r)
{
    return r->incident == KAP_INCIDENT_STALE && r->is_due_again;
}

/* A doubt of one alert about the incident holds for all. That alert may be muted, so another one has to page. */
static void spread_doubt(struct kap_topics *ts, const struct kap_slot *in, struct kap_effects *effects)
{
    bool has_doubt = false;
    for (size_t i = 0; i < in->n; i++)
        has_doubt |= is_in_doubt(in->v[i].entry);
    for (const struct kap_slot_member *m = in->v; has_doubt && m < in->v + in->n; m++) {
        if (m->entry->incident == KAP_INCIDENT_ACKNOWLEDGED || is_in_doubt(m->entry) || !kap_nflog_is_open(m->entry) ||
            (kap_nflog_is_pending(m->entry) && m->entry->incident == KAP_INCIDENT_STALE))
            continue;
        kap_nflog_doubt_acknowledgement(m->entry);
        kap_effects_add_change(ts, effects, m->alert);
        kap_row_set_timer(ts, m->alert, 0);
    }
}

/* --- Groups --- */

/* Returns an open member for the acknowledgement to name, or NULL if the service needs none. It needs one as long as it
 * pages for any alert, which may have ended: the incident stays open for the others. */
static const struct kap_slot_member *find_member_to_report(const struct kap_due_group *g)
{
    const struct kap_slot_member *open = NULL;
    bool is_paging = false;
    for (const struct kap_slot_member *m = g->members; m < g->members + g->n; m++) {
        if (!kap_nflog_may_be_open(m->entry))
            continue;
        is_paging |= m->entry->incident != KAP_INCIDENT_ACKNOWLEDGED;
        if (m->alert->level != KAP_LEVEL_OK &&
            (!open || kap_str_cmp(kap_state_id(m->alert->state), kap_state_id(open->alert->state)) < 0))
            open = m;
    }
    return is_paging ? open : NULL;
}

/* The event lists one alert, whose labels select the destination if the handler's options are templates. */
static void send_group_acknowledgement(const struct kap_due_group *g, const struct kap_slot_member *m)
{
    struct kap_event *alert = kap_row_decode_event(m->alert, kap_row_get_representative(g->ts, m->alert));
    alert->level = get_open_level(m->alert, m->entry);
    struct kap_group_builder b = kap_group_begin_event(g->name, kap_group_select_labels(g->h, alert), 1);
    kap_group_add_alert(&b, alert, m->alert->open_ns);
    b.ev->time_ns = g->now_ns;
    b.ev->level = b.ev->previous = b.ev->level_before = alert->level;
    kap_event_unref(alert);
    struct kap_event *ev = kap_group_finish_event(&b, 1, 0);
    ev->nth = KAP_NTH_ACKNOWLEDGEMENT;
    kap_effects_add_notification(g->effects, ev, g->h->id, NULL);
}

void kap_acknowledgement_prepare_group(const struct kap_due_group *g)
{
    spread_doubt(g->ts, &(struct kap_slot){ .v = g->members, .n = g->n }, g->effects);
}

bool kap_acknowledgement_reconcile_group(const struct kap_due_group *g)
{
    const struct kap_slot in = { .v = g->members, .n = g->n };
    if (!g->h || !kap_handler_takes_acknowledgements(g->h) || !are_all_acknowledged(g->ts, &in, g->now_ns))
        return true;
    /* The alerts of a pending message may have ended, and so have left the group. */
    const struct kap_alert_table_driver *driver = &g->ts->opts.driver;
    if (has_pending(&in) || (driver->has_pending && driver->has_pending(driver->ctx, g->name)))
        return false;
    const struct kap_slot_member *m = find_member_to_report(g);
    if (m) {
        mark_acknowledged(g->ts, &in, NULL, g->effects);
        send_group_acknowledgement(g, m);
    }
    return true;
}

/* --- Single rows --- */

/* Queues the acknowledgement for the entry's destination, once all rows of its incident are acknowledged. */
static void send_acknowledgement(struct kap_reconcile *v, const struct kap_nflog_entry *r)
{
    KAP_AUTO_SLOT struct kap_slot in = kap_slot_find(v->ts, v->alert, kap_state_id(v->alert->state), r);
    if (has_pending(&in) || !are_all_acknowledged(v->ts, &in, v->now_ns))
        return;
    mark_acknowledged(v->ts, &in, v->alert, v->effects);
    struct kap_event *shown = kap_reconcile_get_representative(v), *ev = kap_event_derive(shown, shown->topic);
    ev->level = ev->previous = ev->level_before = get_open_level(v->alert, r);
    ev->nth = KAP_NTH_ACKNOWLEDGEMENT;
    kap_effects_add_notification(v->effects, ev, kap_sym_str(r->handler), NULL);
}

/* Sends the acknowledgement for one notification log entry, if its handler takes acknowledgements and still has that
 * destination. */
static void reconcile_entry(struct kap_reconcile *v, const struct kap_nflog_entry *r, int64_t ack_ns)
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
static void acknowledge_storm(const struct kap_reconcile *v, const struct ack_info *ack)
{
    struct kap_active_alert *holder;
    for (size_t at = 0; (holder = kap_table_match(&v->ts->table.by_storm, v->storm.key, &at));)
        holder->is_storm_acknowledged |= holder->storm_key == v->storm.key && holder->level == KAP_LEVEL_OK &&
                                         (!ack->sent_to ||
                                          kap_row_was_sent_to(v->ts, holder, kap_sym_str(ack->sent_to))) &&
                                         kap_row_passes_filter(v->ts, holder, kap_buf_str(ack->filter));
}

/* Makes the alert due again at a destination whose acknowledgement has expired or was removed. A contact waits for its
 * turn in the new round of the escalation instead. */
static void end_acknowledgement(struct kap_reconcile *v, struct kap_nflog_entry *r)
{
    kap_nflog_set_incident(r, KAP_INCIDENT_STALE);
    if (kap_is_contact(kap_sym_str(r->handler)) || kap_nflog_is_pending(r) || !kap_nflog_may_be_open(r))
        return;
    kap_nflog_make_due_again(r);
    kap_reconcile_again(v, v->now_ns);
}

/* Returns whether the pinned entry's service has incidents, and can be asked to acknowledge them. */
static bool is_sent_acknowledgements(const struct kap_topics *ts, const struct kap_nflog_entry *r)
{
    const struct kap_handler_type *type = kap_topics_find_type_of(ts, r->destination.options);
    return (!type || type->acknowledges) && kap_nflog_has_incidents(ts, r, NULL);
}

void kap_acknowledgement_inherit(struct kap_topics *ts, struct kap_active_alert *o, int64_t wall_ns)
{
    for (struct kap_nflog_entry *r = o->nflog; o->has_pinned && r && r < o->nflog + o->nflog_count; r++)
        if ((!ts->table.is_leader || r->queued_ns < ts->table.inherited_until_ns) && r->destination.options &&
            r->incident == KAP_INCIDENT_PAGING && kap_nflog_is_open(r) &&
            kap_nflog_is_acknowledged(ts, o, r, wall_ns) && is_sent_acknowledgements(ts, r))
            kap_nflog_set_incident(r, KAP_INCIDENT_STALE);
}

void kap_acknowledgement_prepare(struct kap_reconcile *v)
{
    kap_acknowledgement_inherit(v->ts, v->alert, v->now_ns);
    for (const struct kap_nflog_entry *r = v->alert->nflog; r && r < v->alert->nflog + v->alert->nflog_count; r++) {
        if (!is_in_doubt(r) || r->result == KAP_RESULT_REFUSED || v->alert->is_ended || !r->destination.options ||
            kap_nflog_is_grouped(v->alert, r) || !kap_nflog_has_incidents(v->ts, r, NULL))
            continue;
        KAP_AUTO_SLOT struct kap_slot in = kap_slot_find(v->ts, v->alert, kap_state_id(v->alert->state), r);
        spread_doubt(v->ts, &in, v->effects);
    }
}

void kap_acknowledgement_reconcile(struct kap_reconcile *v)
{
    struct kap_active_alert *o = v->alert;
    KAP_AUTO_BUF struct kap_buf filter = { 0 };
    struct ack_info ack = { .time_ns = v->now_ns, .filter = &filter };
    const bool is_open = o->level != KAP_LEVEL_OK;
    o->is_storm_acknowledged &= !is_open;
    const bool is_acknowledged = is_open ? kap_due_find_acknowledgement(v->ts, o, v->now_ns, read_ack, &ack)
                                         : o->is_storm_acknowledged;
    if (ack.covers_incident && v->storm.key)
        acknowledge_storm(v, &ack);
    for (size_t i = 0; i < o->nflog_count; i++) {
        struct kap_nflog_entry *r = &o->nflog[i];
        /* A contact has just been paged although the alert is acknowledged, as at a change of shift. */
        const bool is_paged_again = r->queued_ns == v->now_ns && kap_is_contact(kap_sym_str(r->handler));
        if (r->incident == KAP_INCIDENT_ACKNOWLEDGED && is_open && (!is_acknowledged || is_paged_again))
            end_acknowledgement(v, r);
        if (is_acknowledged && kap_nflog_may_be_open(r) && r->incident != KAP_INCIDENT_ACKNOWLEDGED &&
            !kap_nflog_is_grouped(o, r))
            reconcile_entry(v, r, ack.time_ns);
    }
}

/* Each row has a queue of its own, so a request may arrive after those of the others. */
void kap_incident_note_result(struct kap_topics *ts, struct kap_active_alert *o, const struct kap_nflog_entry *r,
                              const struct kap_notification_result *n)
{
    const bool is_acknowledgement = n->tag == KAP_TAG_ACKNOWLEDGEMENT, is_success = n->result == KAP_RESULT_SENT;
    KAP_AUTO_SLOT struct kap_slot in = kap_slot_find(ts, o, kap_state_id(o->state), r);
    for (const struct kap_slot_member *m = in.v; m < in.v + in.n; m++) {
        const bool is_open = m->alert->level != KAP_LEVEL_OK && kap_nflog_is_open(m->entry);
        if (m->entry == r)
            continue;
        kap_row_set_timer(ts, m->alert, 0);
        if (n->result == KAP_RESULT_REFUSED ||
            !(kap_rows_are_parts(o, m->alert) || kap_nflog_has_incidents(ts, r, NULL)))
            continue;
        const struct kap_nflog_entry before = *m->entry;
        if (is_open && is_acknowledgement && is_success != (m->entry->incident == KAP_INCIDENT_ACKNOWLEDGED))
            kap_nflog_doubt_acknowledgement(m->entry);
        /* A page that leaves its own entry in doubt may have replaced the acknowledged incident all the same. */
        const bool may_be_replaced = r->incident == KAP_INCIDENT_STALE && n->level != KAP_LEVEL_OK &&
                                     m->entry->incident == KAP_INCIDENT_ACKNOWLEDGED;
        if (!is_acknowledgement && is_success && (r->incident == KAP_INCIDENT_PAGING || may_be_replaced))
            kap_nflog_note_new_incident(m->entry);
        if (!is_acknowledgement && is_success && n->level == KAP_LEVEL_OK && kap_slot_is_holder(ts, o, m))
            kap_nflog_make_due_again(m->entry);
        m->alert->has_unlogged_change |= ts->table.is_leader && (m->entry->incident != before.incident ||
                                                                 m->entry->is_due_again != before.is_due_again);
        kap_row_note_change(ts, m->alert);
    }
}

/* --- Paging again --- */

/* The recent page of a topic's handler also counts for a contact at the same address, as both are about one event. */
void kap_incident_prepare_page(struct kap_reconcile *v, const struct kap_nflog_entry *r)
{
    KAP_AUTO_SLOT struct kap_slot in = kap_slot_find(v->ts, v->alert, kap_state_id(v->alert->state), r);
    bool has_paged = false;
    assert(in.n > 0); /* The incident includes `r`. */
    for (const struct kap_slot_member *m = in.v; m < in.v + in.n; m++)
        has_paged |= kap_nflog_is_open(m->entry) && kap_nflog_get_open_levels(m->entry) &&
                     (kap_is_contact(kap_sym_str(m->entry->handler)) ||
                      m->entry->queued_ns < v->now_ns - KAP_RECENT_PAGE_NS);
    for (const struct kap_slot_member *m = in.v; has_paged && m < in.v + in.n; m++) {
        if (!kap_nflog_is_open(m->entry) || m->entry->incident != KAP_INCIDENT_PAGING)
            continue;
        kap_nflog_set_incident(m->entry, KAP_INCIDENT_STALE);
        if (m->alert != v->alert)
            kap_effects_add_change(v->ts, v->effects, m->alert);
    }
}

/* Returns whether the incident is as good as acknowledged for this row. An alert without data may have kept it open
 * for weeks, and we do not learn whether somebody has acknowledged it at the service. */
static bool pages_nobody(const struct kap_slot_member *m)
{
    return m->entry->incident != KAP_INCIDENT_PAGING ||
           (m->entry->confirmed_level != KAP_LEVEL_OK && kap_no_data_get_start(m->alert));
}

/* Returns whether the service regards the incident as acknowledged. An alert that it has accepted since the
 * acknowledgement has replaced the incident, for the other rows too. */
static bool is_acknowledged_at_service(const struct kap_slot *in)
{
    bool has_stopped = false, was_replaced = false;
    for (const struct kap_slot_member *m = in->v; m < in->v + in->n; m++) {
        if (is_in_doubt(m->entry) || m->entry->incident == KAP_INCIDENT_ACKNOWLEDGED)
            return true;
        const bool is_surely_open = m->alert->level != KAP_LEVEL_OK && !m->entry->is_due_again &&
                                    !(kap_nflog_get_known_levels(m->entry) & 1U << KAP_LEVEL_OK);
        was_replaced |= kap_nflog_is_open(m->entry) && is_surely_open && !pages_nobody(m);
        has_stopped |= m->entry->incident != KAP_INCIDENT_PAGING ||
                       (pages_nobody(m) && (kap_nflog_may_be_open(m->entry) || kap_nflog_is_pending(m->entry)));
    }
    return has_stopped && !was_replaced;
}

/* Returns whether the incident has an open alert for which somebody has to be paged. An alert without data has paged
 * before, so it counts only if we have acknowledged it at the service since. */
static bool needs_page(struct kap_topics *ts, const struct kap_slot *in, int64_t wall_ns)
{
    for (size_t i = 0; i < in->n; i++) {
        const struct kap_slot_member *m = &in->v[i];
        /* A follower that sends for the leader may still have an acknowledgement that the leader has ended. And an
         * alert that has ended while its page waited is paged all the same. */
        const bool is_stale = m->entry->incident == KAP_INCIDENT_STALE;
        if (is_stale && kap_nflog_is_pending(m->entry) && m->entry->requested_level != KAP_LEVEL_OK)
            return true;
        if (kap_nflog_is_open(m->entry) && m->alert->level != KAP_LEVEL_OK &&
            (m->entry->incident != KAP_INCIDENT_PAGING || !pages_nobody(m)) &&
            (is_stale || !kap_nflog_is_acknowledged(ts, m->alert, m->entry, wall_ns)))
            return true;
    }
    return false;
}

/* Returns the incident that the handler's event goes to. It is empty if the table does not have the alert. */
static struct kap_slot find_incident_of_event(struct kap_topics *ts, const struct kap_event *ev, struct kap_str handler)
{
    struct kap_slot ret = { 0 };
    if (kap_event_is_group(ev)) {
        /* The index of the groups is of no use here, since a new leader delivers events before it has built that. */
        const struct kap_nflog_entry group = { .destination.address = kap_group_parse_address(ev->id) };
        struct kap_active_alert *o;
        for (size_t at = 0; (o = kap_table_next(&ts->table.by_alert, &at));)
            kap_slot_add_row(&ret, o, &group);
        return ret;
    }
    struct kap_active_alert *o = kap_row_find(ts, ev->topic, ev->id);
    const struct kap_nflog_entry *latest = o ? kap_nflog_find_latest(o, handler) : NULL;
    return latest ? kap_slot_find(ts, o, ev->id, latest) : ret;
}

bool kap_topics_needs_new_incident(struct kap_topics *ts, const struct kap_event *ev, struct kap_str handler)
{
    if (!ts || ev->level == KAP_LEVEL_OK || ev->nth == KAP_NTH_ACKNOWLEDGEMENT)
        return false;
    kap_lock(&ts->lock);
    KAP_AUTO_SLOT struct kap_slot in = find_incident_of_event(ts, ev, handler);
    const bool ret = is_acknowledged_at_service(&in) && needs_page(ts, &in, kap_clock_wall(ts->opts.clock));
    kap_unlock(&ts->lock);
    return ret;
}

/* An entry whose recovery is on its way has no confirmed level in the next episode, so a doubt causes a page. */
bool kap_topics_opens_incident(struct kap_topics *ts, const struct kap_event *ev, struct kap_str handler)
{
    if (!ts || ev->level == KAP_LEVEL_OK)
        return false;
    kap_lock(&ts->lock);
    KAP_AUTO_SLOT struct kap_slot in = find_incident_of_event(ts, ev, handler);
    bool is_open = false;
    for (size_t i = 0; i < in.n; i++) {
        const struct kap_nflog_entry *r = in.v[i].entry;
        /* The handler's own recovery may wait behind this event. */
        const bool is_own = kap_str_eq(kap_sym_str(r->handler), handler) &&
                            kap_str_eq(kap_sym_str(in.v[i].alert->topic->name), ev->topic);
        is_open |= r->confirmed_level != KAP_LEVEL_OK && (kap_nflog_is_open(r) || (is_own && kap_nflog_is_pending(r)));
    }
    kap_unlock(&ts->lock);
    return !is_open;
}
