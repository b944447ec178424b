/* Decides when a pinned destination gets the recovery of an alert (due_notifications.h). An incident that is never
 * closed hides the next one, and one that is closed too early stops paging for an open alert. */
#include "alerts/state/table/due_notifications.h"

#include "alerts/notify/destination.h"
#include "alerts/state/escalation/contacts.h"
#include "alerts/state/table/slots.h"

/* --- Pages that stand for several parts of an alert --- */

/* Returns another open part of the alert that has paged the contact, or for which this row's page has stood. */
static struct kap_active_alert *find_part_with_contact(struct kap_reconcile *v, const struct kap_nflog_entry *r)
{
    struct kap_active_alert *part;
    for (size_t at = 0; (part = kap_row_next_of_alert(v->ts, v->alert, &at));) {
        const struct kap_nflog_entry *theirs = kap_nflog_find(part, r->handler, r->destination.address);
        if (part->level != KAP_LEVEL_OK && kap_rows_are_parts(v->alert, part) &&
            ((theirs && kap_nflog_is_open(theirs)) || kap_escalation_has_reached(v->ts, part, r->handler, v->now_ns)))
            return part;
    }
    return NULL;
}

/* Leaves the contact's page to a part that is still open, so that the person gets the recovery from the last one.
 * A page that an earlier recovery of that part may have followed does not stand for it. */
static void pass_page_on(struct kap_reconcile *v, struct kap_nflog_entry *r, struct kap_active_alert *part)
{
    struct kap_nflog_entry *theirs = kap_nflog_find(part, r->handler, r->destination.address);
    if (!theirs)
        theirs = kap_nflog_add(part, r->handler, r->destination);
    const unsigned levels = kap_nflog_get_open_levels(theirs) | kap_nflog_get_open_levels(r);
    const bool may_be_outdated = theirs->result && theirs->requested_level == KAP_LEVEL_OK &&
                                 (theirs->queued_ns > r->queued_ns || kap_nflog_is_uncertain(theirs));
    if (!kap_nflog_is_open(theirs) && !kap_nflog_is_pending(theirs) && !may_be_outdated)
        kap_nflog_copy(theirs, r);
    else if (kap_nflog_is_uncertain(r))
        kap_nflog_make_due_again(theirs);
    if (!kap_nflog_get_open_levels(theirs))
        kap_nflog_note_possible_levels(theirs, levels);
    kap_nflog_note_skipped(r, KAP_LEVEL_OK);
    kap_effects_add_change(v->ts, v->effects, part);
    kap_row_set_timer(v->ts, part, 0);
}

/* --- Recoveries --- */

/* Returns whether the recovery of this episode was queued for a repetition of the contact (destination.h). */
static bool is_recovery_queued_for(const struct kap_active_alert *o, const struct kap_handler *contact)
{
    const uint64_t key = kap_contact_make_key(contact->id, contact->destination);
    for (const struct kap_nflog_entry *r = o->nflog; r < o->nflog + o->nflog_count; r++)
        if (r->handler != contact->name && !kap_nflog_is_open(r) &&
            r->queued_ns >= o->timestamps.reached_ns[KAP_LEVEL_OK] && kap_nflog_is_of_contact(r, key))
            return true;
    return false;
}

/* Returns whether another handler has already sent the recovery to the entry's address, as happens after a rename. */
static bool has_got_recovery(struct kap_active_alert *o, const struct kap_nflog_entry *r)
{
    KAP_AUTO_SLOT struct kap_slot slot = { 0 };
    kap_slot_add_row(&slot, o, r);
    for (const struct kap_slot_member *m = slot.v; m < slot.v + slot.n; m++)
        if (m->entry != r && m->entry->result && !kap_nflog_is_open(m->entry) && m->entry->queued_ns >= r->queued_ns)
            return !kap_nflog_is_contact(r);
    return false;
}

enum kap_request kap_due_derive_recovery(struct kap_reconcile *v, const struct kap_nflog_entry *r,
                                         const struct kap_handler *h)
{
    const bool is_phone = h && kap_is_contact(h->id) && kap_handler_uses_phone(h);
    /* The recovery for a former destination has a queue of its own, so it could overtake the alert. A waiting call or
     * SMS is dropped unless the alert comes back first, and its result shows whether a recovery is due. */
    if ((kap_nflog_is_pending(r) && (!h || is_phone)) || (h && kap_storm_keeps_page(v, r, h)))
        return KAP_REQUEST_WAIT;
    const struct kap_nflog_entry *holder = kap_slot_find_holder(v->ts, v->alert, kap_state_id(v->alert->state), r);
    if (holder && kap_nflog_has_incidents(v->ts, r, h)) /* Pending results decide which row has to close it. */
        return kap_nflog_is_pending(r) || (kap_nflog_is_pending(holder) && holder->confirmed_level == KAP_LEVEL_OK)
                   ? KAP_REQUEST_WAIT
                   : KAP_REQUEST_SKIP;
    if (is_phone && (!kap_nflog_get_open_levels(r) || is_recovery_queued_for(v->alert, h)))
        return KAP_REQUEST_SKIP;
    /* A person who has left learns nothing more, but an incident at a paging service has to be closed. */
    if (!h && kap_contacts_is_person_deleted(v->ts, kap_sym_str(r->handler)) && !kap_nflog_has_incidents(v->ts, r, h))
        return KAP_REQUEST_SKIP;
    const bool is_needless = h ? kap_handler_makes_calls(h) : has_got_recovery(v->alert, r) || !r->destination.address;
    return is_needless || !kap_nflog_may_be_open(r) ? KAP_REQUEST_SKIP : KAP_REQUEST_SEND;
}

void kap_due_reconcile_recovery(struct kap_reconcile *v, struct kap_nflog_entry *r)
{
    const struct kap_str id = kap_sym_str(r->handler);
    struct kap_handler *h = kap_is_contact(id) ? kap_topics_find_contact(v->ts, id)
                                               : kap_topic_find_handler(v->alert->topic, r->handler);
    if (h && r->destination.address == 0)
        r->destination = kap_due_get_destination(v, h);
    struct kap_handler *present = h && kap_due_has_destination(v, h, r) ? h : NULL;
    struct kap_active_alert *part = kap_is_contact(id) ? find_part_with_contact(v, r) : NULL;
    if (h && h->disabled)
        kap_nflog_note_skipped(r, KAP_LEVEL_OK);
    else if (!part)
        kap_due_update_destination(v, r, present);
    else if (!kap_nflog_is_pending(r) && kap_due_derive_recovery(v, r, present) != KAP_REQUEST_WAIT)
        pass_page_on(v, r, part);
    if (kap_is_contact(id))
        kap_handler_unref(h);
}
