/* Decides whether a pinned destination gets the recovery of an alert, which is rule 1 of due_notifications.h. An
 * incident that is never closed hides the next one, and one that is closed too early stops paging for an open alert. */
#include "alerts/state/table/due_notifications.h"

#include "alerts/notify/destination.h"
#include "alerts/state/grouping/groups.h"
#include "base/memory/mem.h"

/* --- Rows that share an incident --- */

/* Returns whether `x` is another row of the same alert that only mirrors `o`, as in a topic to which it is published.
 */
static bool is_mirror(const struct kap_topics *ts, const struct kap_active_alert *o, const struct kap_active_alert *x)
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
            if (other->nflog[i].is_open && kap_nflog_share_incident(&other->nflog[i], r) &&
                !(o && is_mirror(ts, o, other)))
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

/* Returns whether the entry's service has one incident for each event ID, which other rows may share. `h` is NULL if
 * the handler no longer exists. */
static bool has_incidents(const struct kap_topics *ts, const struct kap_nflog_entry *r, const struct kap_handler *h)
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

bool kap_due_is_sharing_undecided(const struct kap_topics *ts, const struct kap_active_alert *o,
                                  const struct kap_nflog_entry *r, const struct kap_handler *h)
{
    struct kap_active_alert *other;
    size_t at = 0;
    const struct kap_nflog_entry *theirs = find_next_sharer(ts, o, kap_state_id(o->state), r, &at, &other);
    return theirs &&
           (kap_nflog_is_pending(r) || (kap_nflog_is_pending(theirs) && theirs->confirmed_level == KAP_LEVEL_OK)) &&
           has_incidents(ts, r, h);
}

void kap_due_wake_sharers(struct kap_topics *ts, const struct kap_active_alert *o)
{
    const struct kap_str id = kap_state_id(o->state);
    struct kap_active_alert *other;
    for (size_t at = 0; (other = kap_table_match(&ts->table.pinned, kap_str_hash(id), &at));)
        if (other != o && !other->is_ended && (o->level == KAP_LEVEL_OK || other->level == KAP_LEVEL_OK) &&
            kap_str_eq(kap_state_id(other->state), id) && !is_mirror(ts, o, other))
            kap_row_set_timer(ts, other, 0);
}

void kap_due_note_shared_result(struct kap_topics *ts, const struct kap_active_alert *o,
                                const struct kap_nflog_entry *r, const struct kap_notification_result *n)
{
    const bool is_acknowledgement = n->tag == KAP_TAG_ACKNOWLEDGEMENT;
    struct kap_active_alert *other;
    struct kap_nflog_entry *theirs;
    for (size_t at = 0; (theirs = find_next_sharer(ts, o, n->row.id, r, &at, &other));) {
        const bool is_as_expected = is_acknowledgement ? theirs->is_acknowledged == (n->result == KAP_RESULT_SENT)
                                                       : n->level != KAP_LEVEL_OK && !theirs->is_acknowledged;
        if (is_as_expected || kap_nflog_is_grouped(o, r) ||
            !(kap_rows_are_parts(o, other) || has_incidents(ts, r, NULL)))
            continue;
        kap_nflog_note_acknowledgement_ended(theirs);
        if (is_acknowledgement)
            kap_nflog_note_unknown_acknowledgement(theirs);
        else if (n->level == KAP_LEVEL_OK)
            kap_nflog_note_unknown_level(theirs);
        kap_row_note_change(ts, other);
        kap_row_set_timer(ts, other, 0);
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
            ((theirs && theirs->is_open) || kap_escalation_has_reached(v->ts, part, r->handler, v->now_ns)))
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
    if (r->is_open && !theirs->is_open && !kap_nflog_is_pending(theirs))
        kap_nflog_inherit_incident(theirs, r);
    if (r->is_uncertain)
        kap_nflog_note_unknown_level(theirs);
    kap_nflog_note_up_to_date(r, KAP_LEVEL_OK, v->alert->level);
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
        if (r->handler != contact->name && !r->is_open && r->queued_ns >= o->timestamps.reached_ns[KAP_LEVEL_OK] &&
            kap_nflog_is_of_contact(r, key))
            return true;
    return false;
}

bool kap_due_needs_recovery(struct kap_topics *ts, const struct kap_active_alert *o, const struct kap_nflog_entry *r,
                            struct kap_handler *h, const struct kap_event *ev)
{
    if ((!r->is_open && !r->is_uncertain) || (h && kap_handler_makes_calls(h)))
        return false;
    if (is_phone_contact(h) && (!kap_nflog_get_levels(r) || is_recovery_queued_for(o, h)))
        return false;
    if (h && !kap_is_contact(h->id) && h->rules.end != KAP_END_ALWAYS && !kap_topic_matches_event(o->topic, h, ev))
        return false;
    return !has_incidents(ts, r, h) || !kap_due_is_open_elsewhere(ts, o, kap_state_id(o->state), r);
}

/* Returns whether another handler has already sent the recovery to the entry's address, as happens after a rename. */
static bool has_got_recovery(const struct kap_active_alert *o, const struct kap_nflog_entry *r)
{
    for (size_t i = 0; i < o->nflog_count; i++) {
        const struct kap_nflog_entry *other = &o->nflog[i];
        if (other != r && kap_nflog_share_incident(other, r) && other->result && !other->is_open &&
            other->queued_ns >= r->queued_ns && !kap_is_contact(kap_sym_str(r->handler)))
            return true;
    }
    return false;
}

/* Sends the recovery to a destination that its handler no longer has. This delivery uses a handler ID of its own, so it
 * could overtake a pending notification of the alert. It therefore waits until none is pending. */
static void send_former_recovery(struct kap_reconcile *v, struct kap_nflog_entry *r)
{
    if (!kap_nflog_is_pending(r))
        kap_due_send_to_former(v, r, r->level);
}

void kap_due_reconcile_recovery(struct kap_reconcile *v, struct kap_nflog_entry *r)
{
    const struct kap_str id = kap_sym_str(r->handler);
    struct kap_handler *h = kap_is_contact(id) ? kap_topics_find_contact(v->ts, id)
                                               : kap_topic_find_handler(v->alert->topic, r->handler);
    if (h && r->destination.address == 0)
        r->destination = kap_due_get_present_destination(v, h);
    const bool is_present = h && kap_due_has_destination(v, h, r);
    struct kap_active_alert *part = kap_is_contact(id) ? find_part_with_contact(v, r) : NULL;
    /* A waiting call or SMS is dropped unless the alert comes back first. Its result shows whether a recovery is
     * due. */
    const bool waits = (is_present && (((is_phone_contact(h) || part) && kap_nflog_is_pending(r)) ||
                                       kap_storm_keeps_page(v, r, h))) ||
                       kap_due_is_sharing_undecided(v->ts, v->alert, r, is_present ? h : NULL);
    if (part && !waits) {
        pass_page_on(v, r, part);
    } else if (!waits && !kap_due_waits_after_refusal(v, r, is_present ? h : NULL)) {
        struct kap_event ev = kap_event_borrow(kap_reconcile_get_representative(v));
        ev.previous = ev.level_before = r->level;
        if ((h && h->disabled) || !kap_due_needs_recovery(v->ts, v->alert, r, is_present ? h : NULL, &ev) ||
            (!is_present && (has_got_recovery(v->alert, r) || r->destination.address == 0)))
            kap_nflog_note_up_to_date(r, KAP_LEVEL_OK, v->alert->level);
        else if (is_present)
            kap_due_send(v, r, h, r->level);
        else
            send_former_recovery(v, r);
    }
    if (kap_is_contact(id))
        kap_handler_unref(h);
}
