/* Implements slots.h, which finds the entries that share an incident. */
#include "alerts/state/table/slots.h"

#include "alerts/notify/destination.h"

/* Iterates over the rows with this event ID that have a pinned destination. Set `*at` to 0 first. */
static struct kap_active_alert *find_next_row(const struct kap_topics *ts, struct kap_str id, size_t *at)
{
    struct kap_active_alert *o;
    while ((o = kap_table_match(&ts->table.pinned, kap_str_hash(id), at)))
        if (kap_str_eq(kap_state_id(o->state), id))
            break;
    return o;
}

/* Returns whether `x` is `o`, or only mirrors its alert, as in a topic to which that is published. */
static bool is_mirror(const struct kap_topics *ts, const struct kap_active_alert *o, const struct kap_active_alert *x)
{
    const struct kap_active_alert *other;
    for (size_t at = 0; (other = kap_row_next_of_alert(ts, o, &at));)
        if (other == x)
            return !kap_rows_are_parts(o, x);
    return false;
}

void kap_slot_done(struct kap_slot *slot)
{
    kap_free(slot->v);
}

void kap_slot_add_row(struct kap_slot *slot, struct kap_active_alert *o, const struct kap_nflog_entry *r)
{
    for (size_t i = 0; i < o->nflog_count; i++) {
        if (r && (o->nflog[i].destination.address != r->destination.address ||
                  kap_nflog_get_key(&o->nflog[i]).suffix != kap_nflog_get_key(r).suffix))
            continue;
        KAP_GROW(slot->v, slot->cap, slot->n + 1);
        slot->v[slot->n++] = (struct kap_slot_member){ o, &o->nflog[i] };
    }
}

struct kap_slot kap_slot_find(const struct kap_topics *ts, struct kap_active_alert *o, struct kap_str id,
                              const struct kap_nflog_entry *r)
{
    struct kap_active_alert *other;
    struct kap_slot slot = { 0 };
    if (o)
        kap_slot_add_row(&slot, o, r);
    for (size_t at = 0; (other = find_next_row(ts, id, &at));)
        if (other != o)
            kap_slot_add_row(&slot, other, r);
    return slot;
}

bool kap_slot_is_holder(const struct kap_topics *ts, const struct kap_active_alert *o, const struct kap_slot_member *m)
{
    return m->alert->level != KAP_LEVEL_OK && kap_nflog_is_open(m->entry) && !(o && is_mirror(ts, o, m->alert));
}

const struct kap_nflog_entry *kap_slot_find_holder(const struct kap_topics *ts, const struct kap_active_alert *o,
                                                   struct kap_str id, const struct kap_nflog_entry *r)
{
    KAP_AUTO_SLOT struct kap_slot slot = kap_slot_find(ts, NULL, id, r);
    for (size_t i = 0; i < slot.n; i++)
        if (kap_slot_is_holder(ts, o, &slot.v[i]))
            return slot.v[i].entry;
    return NULL;
}

const struct kap_handler_type *kap_topics_find_type_of(const struct kap_topics *ts, const struct kap_sym *options)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    return kap_topics_find_type(ts, kap_destination_kind(options, arena));
}

bool kap_nflog_has_incidents(const struct kap_topics *ts, const struct kap_nflog_entry *r, const struct kap_handler *h)
{
    if (!r->destination.options) /* Only a damaged entry lacks the options. */
        return true;
    const struct kap_handler_type *type = h ? h->type : kap_topics_find_type_of(ts, r->destination.options);
    /* The recovery of another row would not end this row's alert at such a service. */
    if (type && type->alert_per_level)
        return false;
    return !kap_nflog_is_contact(r) || (type && type->deliver == KAP_DELIVER_INCIDENT);
}

void kap_slots_wake_rows(struct kap_topics *ts, const struct kap_active_alert *o)
{
    struct kap_active_alert *other;
    for (size_t at = 0; (other = find_next_row(ts, kap_state_id(o->state), &at));)
        if (other != o && !other->is_ended && (o->level == KAP_LEVEL_OK || other->level == KAP_LEVEL_OK) &&
            !is_mirror(ts, o, other))
            kap_row_set_timer(ts, other, 0);
}

/* Makes the row compare the entry anew. An open alert is sent again, and an ended one may have to send the recovery
 * that it has left to another row. */
static void doubt_entry(struct kap_topics *ts, struct kap_active_alert *o, struct kap_nflog_entry *r,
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

void kap_slots_note_merge(struct kap_topics *ts, struct kap_active_alert *o)
{
    for (struct kap_nflog_entry *r = o->nflog; r && r < o->nflog + o->nflog_count; r++) {
        KAP_AUTO_SLOT struct kap_slot slot = kap_slot_find(ts, NULL, kap_state_id(o->state), r);
        for (const struct kap_slot_member *m = slot.v; m && r->destination.options && m < slot.v + slot.n; m++)
            if ((o->level == KAP_LEVEL_OK || m->alert->level == KAP_LEVEL_OK) && !is_mirror(ts, o, m->alert) &&
                (kap_rows_are_parts(o, m->alert) || kap_nflog_has_incidents(ts, r, NULL))) {
                doubt_entry(ts, o, r, m->entry);
                doubt_entry(ts, m->alert, m->entry, r);
            }
    }
}
