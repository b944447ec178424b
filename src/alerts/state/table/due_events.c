/* Decides whether a handler gets an event, by the steps of due_notifications.h. As in Kapacitor 1.5.7, each event is
 * news for a handler that matches it. If the handler needs something else than this event, it is left to reconciling.
 * table_internal.h describes the exported functions. */
#include "alerts/state/table/due_notifications.h"

#include "alerts/notify/destination.h"
#include "alerts/state/grouping/groups.h"
#include "alerts/state/lifecycle/retirements.h"
#include "alerts/state/table/incident_keys.h"
#include "alerts/state/table/slots.h"

/* Returns whether the handler gets the event if no entry has a say. */
static bool accepts_event(struct kap_new_event *e, struct kap_handler *h)
{
    return !kap_due_is_held_back(&e->row, h, e->row.event->level) && kap_topic_matches_event(e->topic, h, e->row.event);
}

/* Returns whether the handler gets this quiet recovery, because it keeps the state of another topic or of the top
 * current. At the top, the alert of a host that has moved goes on. */
static bool takes_quiet_recovery(const struct kap_new_event *e, const struct kap_handler *h)
{
    return h->type->passes_states ||
           (kap_handler_forwards(h) && e->level_before != KAP_LEVEL_OK && e->row.alert->level == KAP_LEVEL_OK &&
            !kap_str_has_suffix(e->row.event->message, KAP_STR(KAP_MOVED_REASON)));
}

/* Returns whether the handler gets a quiet recovery, or an OK event of a row that was not open. Neither is recorded in
 * the notification log, and neither may close the incident of another alert. */
static bool takes_unrecorded_event(struct kap_new_event *e, struct kap_handler *h)
{
    const struct kap_event *ev = e->row.event;
    if ((ev->is_quiet && !takes_quiet_recovery(e, h)) || !accepts_event(e, h))
        return false;
    if (!kap_handler_is_pinned(h))
        return true;
    const struct kap_nflog_entry unsent = { .destination = kap_due_get_destination(&e->row, h) };
    return !kap_slot_find_holder(e->row.ts, e->row.alert, ev->id, &unsent) &&
           !kap_incident_key_is_taken(e->row.ts, NULL, ev->id, h);
}

/* Returns whether the event of one source would misreport an open row that has several. An incident is sent the events
 * of each source that are not OK, but its `match` must see a change of the row's level with changed(). The top takes
 * each event for the row's level. */
static bool misreports_row(struct kap_new_event *e, struct kap_handler *h)
{
    const struct kap_event *ev = e->row.event;
    const enum kap_level level = e->row.alert->level;
    if (level == KAP_LEVEL_OK || h->type->escalates || !kap_due_follows_row(&e->row, h))
        return false;
    const bool hides_change = e->level_before != KAP_LEVEL_OK && e->level_before != level &&
                              (ev->level != level || ev->level == ev->level_before);
    return ev->level == KAP_LEVEL_OK || (kap_handler_forwards(h) && ev->level < level) || (h->match && hides_change);
}

/* Returns whether the event is news even if the destination has its level. A recovery is not, so a handler that has
 * missed the alert gets none. But one that is sent the events of single sources gets the recovery of each. */
static bool is_news(const struct kap_new_event *e, const struct kap_nflog_entry *r, const struct kap_handler *h)
{
    return e->row.event->level != KAP_LEVEL_OK ||
           (!kap_handler_is_pinned(h) && (r->is_skipped || (r->requested_level == KAP_LEVEL_OK &&
                                                            r->queued_ns >= e->row.alert->timestamps.began_ns)));
}

/* Takes the three steps for the event, and records the decision. */
static enum kap_request decide_recorded_event(struct kap_new_event *e, struct kap_handler *h)
{
    struct kap_reconcile *v = &e->row;
    const struct kap_event *ev = v->event;
    const bool is_pinned = kap_handler_is_pinned(h), is_muted = kap_due_is_held_back(v, h, ev->level);
    const bool needs_entry = !(is_pinned && ev->level == KAP_LEVEL_OK) &&
                             !kap_due_can_omit_entry(v->alert, h, ev, is_muted);
    /* An incident follows the level of the row, and the other destinations that of the latest event. */
    const enum kap_level before = is_pinned || e->level_before == KAP_LEVEL_OK ? e->level_before : ev->level_before;
    const enum kap_level level = is_pinned ? v->alert->level : ev->level;
    const size_t nadded = e->pass.nadded;
    struct kap_nflog_entry *r = kap_due_get_entry(v, &e->pass, h, needs_entry);
    if (!r)
        return KAP_REQUEST_NONE;
    if (e->pass.nadded > nadded && e->level_before != KAP_LEVEL_OK && kap_handler_gets_every_event(h) && !is_muted)
        kap_nflog_note_skipped(r, before); /* Such a handler does not catch up with what came before it. */
    const bool was_up_to_date = kap_nflog_has_level(r, before) && r->result != KAP_RESULT_REFUSED;
    const enum kap_request request = kap_due_derive_request(v, r, h,
                                                            (struct kap_wanted){ 1U << ev->level, is_news(e, r, h) });
    if (request == KAP_REQUEST_SEND)
        kap_due_record_request(v, r, h, ev->level, kap_notification_tag(v->alert->state->time_ns, ev->level, ev->nth));
    if (request == KAP_REQUEST_WAIT && ev->level != KAP_LEVEL_OK && v->alert->nsources > 1)
        kap_nflog_forget_skipped(r); /* The handler has skipped the event of another source. */
    /* If the destination is behind, the level may be new to it, which changed() does not see in this event. */
    if (request == KAP_REQUEST_SKIP && !was_up_to_date && level != KAP_LEVEL_OK)
        return KAP_REQUEST_WAIT;
    if (request == KAP_REQUEST_SKIP || (request == KAP_REQUEST_SEND && level != ev->level && was_up_to_date))
        kap_nflog_note_skipped(r, level);
    return request;
}

enum kap_request kap_due_decide_event(struct kap_new_event *e, struct kap_handler *h)
{
    const struct kap_event *ev = e->row.event;
    const bool was_open = e->level_before != KAP_LEVEL_OK;
    if (kap_handler_has_groups(h))
        return e->row.alert && kap_groups_may_have_news(e, h) ? KAP_REQUEST_WAIT : KAP_REQUEST_NONE;
    if (!kap_due_is_candidate(e->row.ts, h, ev))
        return KAP_REQUEST_NONE;
    if (ev->is_quiet || (ev->level == KAP_LEVEL_OK && !was_open))
        return takes_unrecorded_event(e, h) ? KAP_REQUEST_SEND : KAP_REQUEST_NONE;
    return misreports_row(e, h) ? KAP_REQUEST_WAIT : decide_recorded_event(e, h);
}

/* Pinned destinations and groups need no repetition, because merging the rows has shown whether they may differ. */
enum kap_request kap_due_decide_repetition(struct kap_new_event *e, struct kap_handler *h)
{
    struct kap_reconcile *v = &e->row;
    if (!kap_due_is_candidate(v->ts, h, v->event) || h->type->internal || (kap_handler_is_pinned(h) && v->alert) ||
        v->event->is_quiet || kap_handler_has_groups(h))
        return KAP_REQUEST_NONE;
    const bool needs_entry = v->alert && !kap_due_can_omit_entry(v->alert, h, v->event, false);
    struct kap_nflog_entry *r = v->alert ? kap_due_get_entry(v, &(struct kap_nflog_pass){ 0 }, h, needs_entry) : NULL;
    /* The replicated log leaves out a handler that has the event pending, so that request's result still counts. */
    if (!r || (kap_nflog_is_pending(r) && r->requested_level == v->event->level))
        return accepts_event(e, h) ? KAP_REQUEST_SEND : KAP_REQUEST_NONE;
    kap_nflog_make_due_again(r);
    e->pass = (struct kap_nflog_pass){ 0 };
    return misreports_row(e, h) ? KAP_REQUEST_WAIT : decide_recorded_event(e, h);
}
