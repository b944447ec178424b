/* Decides when a pinned destination gets the recovery of an alert (due_notifications.h). An incident that is never
 * closed hides the next one, and one that is closed too early stops paging for an open alert. */
#include "alerts/state/table/due_notifications.h"

#include "alerts/notify/destination.h"
#include "alerts/state/escalation/contacts.h"
#include "alerts/state/grouping/groups.h"
#include "base/memory/mem.h"

/* --- Rows that share an incident --- */

bool kap_rows_are_mirrors(const struct kap_topics *ts, const struct kap_active_alert *o,
                          const struct kap_active_alert *x)
{
    const struct kap_active_alert *other;
    for (size_t at = 0; (other = kap_row_next_of_alert(ts, o, &at));)
        if (other == x)
            return !kap_rows_are_parts(o, x);
    return false;
}

/* Iterates over the other open alerts with this event ID that share the incident of `r`. Set `*at` to 0 first. Returns
 * the entry and stores its row in `ret_row`, or returns NULL at the end. `o` may be NULL. */
static struct kap_nflog_entry *find_next_sharer(const struct kap_topics *ts, const struct kap_active_alert *o,
                                                struct kap_str id, const struct kap_nflog_entry *r, size_t *at,
                                                struct kap_active_alert **ret_row)
{
    struct kap_active_alert *other;
    while ((other = *ret_row = kap_table_match(&ts->table.pinned, kap_str_hash(id), at))) {
        if (other->level == KAP_LEVEL_OK || !kap_str_eq(kap_state_id(other->state), id))
            continue;
        for (size_t i = 0; i < other->nflog_count; i++)
            if (kap_nflog_is_open(&other->nflog[i]) && kap_nflog_share_incident(&other->nflog[i], r) &&
                !(o && kap_rows_are_mirrors(ts, o, other)))
                return &other->nflog[i];
    }
    return NULL;
}

bool kap_due_is_open_elsewhere(const struct kap_topics *ts, const struct kap_active_alert *o, struct kap_str id,
                               const struct kap_nflog_entry *r)
{
    struct kap_active_alert *other;
    return find_next_sharer(ts, o, id, r, &(size_t){ 0 }, &other);
}

bool kap_nflog_has_incidents(const struct kap_topics *ts, const struct kap_nflog_entry *r, const struct kap_handler *h)
{
    KAP_AUTO_ARENA struct kap_arena *arena = h ? NULL : kap_arena_new_small();
    if (!r->destination.options) /* Only a damaged entry lacks the options. */
        return true;
    const struct kap_handler_type *type = h ? h->type
                                            : kap_topics_find_type(ts,
                                                                   kap_destination_kind(r->destination.options, arena));
    /* The recovery of another row would not end this row's alert at such a service. */
    if (type && type->alert_per_level)
        return false;
    return !kap_is_contact(kap_sym_str(r->handler)) || (type && type->deliver == KAP_DELIVER_INCIDENT);
}

/* Returns whether the entry shares its incident with another open alert, and only further results will show which of
 * them has to close it. */
static bool is_sharing_undecided(const struct kap_topics *ts, const struct kap_active_alert *o,
                                 const struct kap_nflog_entry *r, const struct kap_handler *h)
{
    struct kap_active_alert *other;
    size_t at = 0;
    const struct kap_nflog_entry *theirs = find_next_sharer(ts, o, kap_state_id(o->state), r, &at, &other);
    return theirs &&
           (kap_nflog_is_pending(r) || (kap_nflog_is_pending(theirs) && theirs->confirmed_level == KAP_LEVEL_OK)) &&
           kap_nflog_has_incidents(ts, r, h);
}

void kap_due_wake_sharers(struct kap_topics *ts, const struct kap_active_alert *o)
{
    const struct kap_str id = kap_state_id(o->state);
    struct kap_active_alert *other;
    for (size_t at = 0; (other = kap_table_match(&ts->table.pinned, kap_str_hash(id), &at));)
        if (other != o && !other->is_ended && (o->level == KAP_LEVEL_OK || other->level == KAP_LEVEL_OK) &&
            kap_str_eq(kap_state_id(other->state), id) && !kap_rows_are_mirrors(ts, o, other))
            kap_row_set_timer(ts, other, 0);
}

/* Makes the row compare the entry anew. An open alert is sent again, and an ended one may have to send the recovery
 * that it has left to another row. */
static void doubt_sharer(struct kap_topics *ts, struct kap_active_alert *o, struct kap_nflog_entry *r,
                         const struct kap_nflog_entry *other)
{
    if (o->level == KAP_LEVEL_OK)
        kap_nflog_forget_skipped(r);
    else if (kap_nflog_is_open(r) && other->incident != KAP_INCIDENT_PAGING && kap_nflog_get_open_levels(other))
        kap_nflog_doubt_acknowledgement(r);
    else if (kap_nflog_is_open(r))
        kap_nflog_make_due_again(r);
    o->has_unlogged_change = true;
    kap_row_note_change(ts, o);
    kap_row_set_timer(ts, o, 0);
}

void kap_due_doubt_sharers(struct kap_topics *ts, struct kap_active_alert *o)
{
    const struct kap_str id = kap_state_id(o->state);
    struct kap_active_alert *other;
    for (size_t at = 0; (other = kap_table_match(&ts->table.pinned, kap_str_hash(id), &at));) {
        if (other == o || (o->level != KAP_LEVEL_OK && other->level != KAP_LEVEL_OK) ||
            !kap_str_eq(kap_state_id(other->state), id) || kap_rows_are_mirrors(ts, o, other))
            continue;
        for (size_t i = 0; i < o->nflog_count; i++)
            for (size_t k = 0; k < other->nflog_count; k++)
                if (o->nflog[i].destination.options && kap_nflog_share_incident(&o->nflog[i], &other->nflog[k]) &&
                    (kap_rows_are_parts(o, other) || kap_nflog_has_incidents(ts, &o->nflog[i], NULL))) {
                    doubt_sharer(ts, o, &o->nflog[i], &other->nflog[k]);
                    doubt_sharer(ts, other, &other->nflog[k], &o->nflog[i]);
                }
    }
}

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

/* Leaves the contact's page to a part that is still open, so that the person gets the recovery from the last one. */
static void pass_page_on(struct kap_reconcile *v, struct kap_nflog_entry *r, struct kap_active_alert *part)
{
    struct kap_nflog_entry *theirs = kap_nflog_find(part, r->handler, r->destination.address);
    if (!theirs)
        theirs = kap_nflog_add(part, r->handler, r->destination);
    const unsigned levels = kap_nflog_get_open_levels(theirs) | kap_nflog_get_open_levels(r);
    if (!kap_nflog_is_open(theirs) && !kap_nflog_is_pending(theirs))
        kap_nflog_copy(theirs, r);
    else if (kap_nflog_is_uncertain(r))
        kap_nflog_make_due_again(theirs);
    if (!kap_nflog_get_open_levels(theirs))
        kap_nflog_note_possible_levels(theirs, levels);
    kap_nflog_note_skipped(r, KAP_LEVEL_OK);
    kap_row_note_change(v->ts, part);
    kap_effects_add_change(v->ts, v->effects, part);
    kap_row_set_timer(v->ts, part, 0);
}

/* --- Recoveries --- */

static bool is_phone_contact(const struct kap_handler *h)
{
    return h && kap_is_contact(h->id) && kap_handler_uses_phone(h);
}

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
static bool has_got_recovery(const struct kap_active_alert *o, const struct kap_nflog_entry *r)
{
    for (const struct kap_nflog_entry *other = o->nflog; other < o->nflog + o->nflog_count; other++)
        if (other != r && kap_nflog_share_incident(other, r) && other->result && !kap_nflog_is_open(other) &&
            other->queued_ns >= r->queued_ns && !kap_is_contact(kap_sym_str(r->handler)))
            return true;
    return false;
}

/* The recovery for a former destination has a queue of its own, so it could overtake the alert. A waiting call or SMS
 * is dropped unless the alert comes back first, and its result shows whether a recovery is due. */
bool kap_recovery_must_wait(struct kap_reconcile *v, const struct kap_nflog_entry *r, const struct kap_handler *h)
{
    return (kap_nflog_is_pending(r) && (!h || is_phone_contact(h))) || (h && kap_storm_keeps_page(v, r, h)) ||
           is_sharing_undecided(v->ts, v->alert, r, h);
}

bool kap_recovery_is_needless(const struct kap_reconcile *v, const struct kap_nflog_entry *r,
                              const struct kap_handler *h)
{
    const struct kap_active_alert *o = v->alert;
    if (!kap_nflog_may_be_open(r) ||
        (h ? kap_handler_makes_calls(h) : has_got_recovery(o, r) || !r->destination.address))
        return true;
    if (is_phone_contact(h) && (!kap_nflog_get_open_levels(r) || is_recovery_queued_for(o, h)))
        return true;
    /* Somebody who has left learns nothing more about the site, but an incident at a paging service has to be closed.
     */
    return kap_nflog_has_incidents(v->ts, r, h) ? kap_due_is_open_elsewhere(v->ts, o, kap_state_id(o->state), r)
                                                : !h && kap_contacts_is_person_deleted(v->ts, kap_sym_str(r->handler));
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
    else if (!kap_nflog_is_pending(r) && !kap_recovery_must_wait(v, r, present))
        pass_page_on(v, r, part);
    if (kap_is_contact(id))
        kap_handler_unref(h);
}
