/* Decides whether a handler gets an event, by the rules of due_notifications.h. What the event alone cannot decide is
 * left to reconciling: the handler's entry becomes out of date, and `needs_reconcile` sets the row's timer.
 * table_internal.h describes the exported functions. */
#include "alerts/state/table/due_notifications.h"

#include "alerts/notify/destination.h"
#include "alerts/state/escalation/stand_ins.h"
#include "alerts/state/grouping/groups.h"
#include "alerts/state/lifecycle/retirements.h"
#include "alerts/state/table/incident_keys.h"

/* Does what kap_due_ensure_entry() does, but returns NULL if the handler has no entry and needs none. */
static struct kap_nflog_entry *get_entry_for_event(struct kap_new_event *e, const struct kap_handler *h,
                                                   struct kap_destination to, bool is_muted, bool was_open)
{
    return kap_due_can_omit_entry(e->alert, h, e->ev, is_muted)
               ? kap_due_find_entry(e->alert, &e->pass, h, to)
               : kap_due_ensure_entry(e->alert, &e->pass, h, to, was_open);
}

/* Returns whether the event is muted for the handler, or falls outside its hours. */
static bool is_muted_or_off(const struct kap_new_event *e, const struct kap_handler *h)
{
    return kap_due_is_muted(h, e->mutes) || !kap_handler_is_in_hours(h, e->wall_ns);
}

void kap_due_note_missed_change(const struct kap_new_event *e, const struct kap_handler *h)
{
    for (size_t i = 0; i < e->alert->nflog_count && e->has_changed; i++)
        if (e->alert->nflog[i].handler == h->name)
            kap_nflog_note_missed_event(&e->alert->nflog[i]);
}

/* --- New events --- */

/* Returns whether the handler gets this quiet recovery, because it keeps the state of another topic or of the top
 * current. At the top, the alert of a host that has moved goes on. */
static bool takes_quiet_recovery(const struct kap_new_event *e, const struct kap_handler *h)
{
    return h->type->passes_states || (kap_handler_forwards(h) && e->was_open && e->alert->level == KAP_LEVEL_OK &&
                                      !kap_str_has_suffix(e->ev->message, KAP_STR(KAP_MOVED_REASON)));
}

/* Decides about a quiet recovery, or an OK event of a row that was not open. Neither is recorded in the notification
 * log. */
static bool decide_unrecorded_event(struct kap_topics *ts, const struct kap_new_event *e, struct kap_handler *h)
{
    if ((e->ev->is_quiet && !takes_quiet_recovery(e, h)) || is_muted_or_off(e, h) ||
        !kap_topic_matches_event(e->topic, h, e->ev))
        return false;
    if (!kap_handler_is_pinned(h))
        return true;
    const struct kap_nflog_entry unsent = { .destination = kap_due_get_destination(ts, h, e->ev) };
    return !kap_due_is_open_elsewhere(ts, e->alert, e->ev->id, &unsent) && !kap_incident_key_is_taken(ts, e->ev->id, h);
}

/* Returns whether reconciling has to decide for a pinned handler, because several sources share the open row. As in
 * Kapacitor 1.5.7, the incident is sent the events of each source that are not OK. Reconciling sends it the remaining
 * level when one source recovers, and any change of the row's level that changed() in its `match` would miss. */
static bool is_left_to_reconcile(const struct kap_new_event *e, const struct kap_handler *h)
{
    const struct kap_event *ev = e->ev;
    if (!kap_handler_is_pinned(h) || e->alert->level == KAP_LEVEL_OK)
        return false;
    if (kap_handler_forwards(h) && ev->level < e->alert->level) /* The top takes each event for the row's level. */
        return true;
    const bool hides_change = e->has_changed && e->was_open &&
                              (ev->level != e->alert->level || ev->level == ev->level_before);
    return ev->level == KAP_LEVEL_OK || (h->match && hides_change);
}

/* Decides whether a pinned handler gets this recovery, and updates its entry. */
static bool decide_pinned_recovery(struct kap_topics *ts, struct kap_new_event *e, struct kap_handler *h)
{
    struct kap_nflog_entry *r = e->alert->level == KAP_LEVEL_OK
                                    ? kap_due_find_entry(e->alert, &e->pass, h, kap_due_get_destination(ts, h, e->ev))
                                    : NULL;
    struct kap_event ev = kap_event_borrow(e->ev);
    /* The preceding event may have been the recovery of another group, so the row's previous level is used. */
    ev.level_before = e->alert->previous;
    const bool sends = r && kap_due_needs_recovery(ts, e->alert, r, h, &ev);
    if (sends)
        kap_due_record_event(ts, e, r, h);
    else if (r && !kap_due_is_sharing_undecided(ts, e->alert, r, h))
        kap_nflog_note_up_to_date(r, KAP_LEVEL_OK, e->alert->level);
    return sends;
}

/* Leaves a recovery to reconciling if kap_due_skips_partial_recovery() applies, and returns whether it does.
 * Reconciling sends the remaining level, unless the handler has that already. */
static bool defer_partial_recovery(struct kap_topics *ts, struct kap_new_event *e, struct kap_handler *h)
{
    struct kap_reconcile v = { .ts = ts, .alert = e->alert };
    const bool defers = e->alert && kap_due_skips_partial_recovery(&v, h);
    kap_reconcile_done(&v);
    struct kap_nflog_entry *r = defers ? kap_due_find_entry(e->alert, &e->pass, h, h->destination) : NULL;
    if (r)
        kap_nflog_note_missed_event(r);
    e->needs_reconcile |= defers;
    return defers;
}

/* Returns whether the handler's `match` accepts the new event. A handler that has skipped the recoveries of other
 * sources must see the last one as a change. */
static bool matches_new_event(const struct kap_new_event *e, struct kap_handler *h)
{
    if (!h->match || e->alert->level != KAP_LEVEL_OK || kap_handler_gets_every_event(h))
        return kap_topic_matches_event(e->topic, h, e->ev);
    struct kap_event recovery = kap_event_borrow(e->ev);
    recovery.level_before = e->alert->previous;
    return kap_topic_matches_event(e->topic, h, &recovery);
}

/* Records that the handler has missed the event, because it is muted or outside its hours (rule 2). */
static void hold_back_event(struct kap_new_event *e, struct kap_nflog_entry *r, const struct kap_handler *h)
{
    /* Reconciling a muted row sets no timer for the handler's hours, and this event may have ended the muting. */
    e->needs_reconcile |= h->rules.nhours && (!r->is_out_of_date || e->has_changed || !e->alert->timer_slot);
    kap_nflog_note_missed_event(r);
    if (r->result == KAP_RESULT_REFUSED && e->has_changed && e->ev->level != KAP_LEVEL_OK)
        kap_nflog_forget_refusal(r); /* The refusal concerned another level. */
}

/* Records that the handler is not sent an event that nothing holds back. */
static void skip_event(struct kap_new_event *e, struct kap_nflog_entry *r, const struct kap_handler *h)
{
    const enum kap_level level = e->ev->level;
    const bool is_behind = r->is_out_of_date || r->is_uncertain || r->result == KAP_RESULT_REFUSED;
    /* For a handler that is behind, the level may have changed, which changed() does not see in this event. */
    if (level != KAP_LEVEL_OK && is_behind)
        e->needs_reconcile = true;
    /* An incident follows the level of the row, and not that of a lower source. */
    else if (!kap_handler_is_pinned(h) || level == e->alert->level)
        kap_nflog_note_up_to_date(r, level, e->alert->level);
}

/* Applies rules 2 and 3 to the event, and returns whether the handler gets it. */
static bool decide_ordinary_event(struct kap_topics *ts, struct kap_new_event *e, struct kap_handler *h)
{
    const bool is_ok = e->ev->level == KAP_LEVEL_OK, is_muted = is_muted_or_off(e, h);
    struct kap_nflog_entry *r = get_entry_for_event(e, h, kap_due_get_destination(ts, h, e->ev), is_muted, e->was_open);
    if (!r)
        return false;
    if (is_muted) {
        hold_back_event(e, r, h);
        return false;
    }
    const bool matches = matches_new_event(e, h), sends = is_ok ? kap_due_should_send_recovery(r, h, matches) : matches;
    if (sends)
        kap_due_record_event(ts, e, r, h);
    else
        skip_event(e, r, h);
    /* The row may have no timer, or one that fires after the repetition is due. */
    e->needs_reconcile |= h->rules.repeat_ns && !is_ok &&
                          (!e->alert->timer_slot || e->alert->wake_ns - e->wall_ns > h->rules.repeat_ns);
    return sends;
}

bool kap_due_decide_event(struct kap_topics *ts, struct kap_new_event *e, struct kap_handler *h)
{
    const bool is_ok = e->ev->level == KAP_LEVEL_OK;
    /* An escalation begins when the row is reconciled. */
    e->needs_reconcile |= h->type->escalates && !is_ok && (e->has_changed || h->match);
    if (kap_handler_has_groups(h)) {
        kap_groups_note_event(e, h);
        return false;
    }
    if (!kap_due_is_candidate(ts, h, e->ev))
        return false;
    if (e->ev->is_quiet || (is_ok && !e->was_open))
        return decide_unrecorded_event(ts, e, h);
    if (is_left_to_reconcile(e, h)) {
        kap_due_note_missed_change(e, h);
        e->needs_reconcile |= e->has_changed;
        return false;
    }
    if (is_ok && kap_handler_is_pinned(h))
        return decide_pinned_recovery(ts, e, h);
    if (is_ok && defer_partial_recovery(ts, e, h))
        return false;
    return decide_ordinary_event(ts, e, h);
}

/* Handles the entries whose handler no longer exists, and which therefore miss this event. A pinned one is marked as
 * out of date, so that it is updated if it gets a handler again. The others are removed. */
static void mark_orphans_out_of_date(struct kap_active_alert *o)
{
    for (size_t i = o->nflog_count; i-- > 0;) {
        struct kap_nflog_entry *r = &o->nflog[i];
        const enum kap_level level = r->destination.options ? o->level : o->state->level;
        if (r->level == level || kap_is_contact(kap_sym_str(r->handler)) || !kap_nflog_is_orphan(o, r))
            continue;
        kap_nflog_note_missed_event(r);
        if (!r->destination.options)
            kap_nflog_remove(o, r);
    }
}

void kap_due_finish_event(struct kap_new_event *e)
{
    struct kap_active_alert *o = e->alert;
    if (o->level != KAP_LEVEL_OK) {
        mark_orphans_out_of_date(o);
        e->needs_reconcile |= e->has_changed &&
                              (o->nescalations || o->sources[0].expires_ns || kap_row_needs_stand_in(o));
        return;
    }
    for (size_t i = 0; i < o->nflog_count; i++) {
        struct kap_nflog_entry *r = &o->nflog[i];
        if (e->ev->is_quiet) /* With noRecoveries(), the next alert counts as a new one for all destinations. */
            kap_nflog_note_up_to_date(r, KAP_LEVEL_OK, o->level);
        e->needs_reconcile |= r->is_uncertain || (r->is_open && (r->destination.options || !r->is_out_of_date));
        /* Otherwise the orphaned entry would keep the active alert for ever. */
        e->needs_reconcile |= r->is_out_of_date && kap_nflog_is_orphan(o, r);
    }
}

/* --- Events that are repeated after a partition --- */

bool kap_due_decide_repetition(struct kap_topics *ts, struct kap_new_event *e, struct kap_handler *h)
{
    if (!kap_due_is_candidate(ts, h, e->ev) || h->type->internal || (kap_handler_is_pinned(h) && e->alert) ||
        e->ev->is_quiet || kap_handler_has_groups(h))
        /* Pinned destinations need no repetition, because merging the rows has marked those that may differ. */
        return false;
    /* A skipped recovery is treated like a muted event: reconciling repeats the remaining level instead. */
    const bool is_muted = is_muted_or_off(e, h) || defer_partial_recovery(ts, e, h);
    struct kap_nflog_entry *r = e->alert ? get_entry_for_event(e, h, h->destination, is_muted, false) : NULL;
    const bool sends = !is_muted && kap_topic_matches_event(e->topic, h, e->ev);
    if (r && is_muted) {
        kap_nflog_note_unknown_level(r);
    } else if (r && sends && !kap_nflog_is_pending(r)) {
        /* The former result may be that of a lower level from the other side of a partition. Until the repetition
         * arrives, the alert would seem to have reached nobody. */
        kap_due_record_event(ts, e, r, h);
    } else if (r && sends) {
        kap_nflog_note_queued_again(r, e->ev->level, e->alert->level);
    } else if (r) {
        kap_nflog_note_up_to_date(r, e->ev->level, e->alert->level);
    }
    return sends;
}
