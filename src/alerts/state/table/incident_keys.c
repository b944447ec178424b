/* Implements incident_keys.h, which gives the incidents of different responders different keys. */
#include "alerts/state/table/incident_keys.h"

#include "alerts/notify/destination.h"
#include "alerts/state/grouping/groups.h"
#include "alerts/state/table/encoding.h"
#include "alerts/state/table/slots.h"

/* Returns the kind and the options of the entry's destination, or NULL if it is not pinned and its handler is gone. */
static const struct kap_sym *get_definition(const struct kap_active_alert *o, const struct kap_nflog_entry *r)
{
    const struct kap_handler *h = r->destination.options ? NULL : kap_topic_find_handler(o->topic, r->handler);
    return h && h->type->has_account_wide_keys ? kap_destination_pin(h, NULL).options : r->destination.options;
}

/* Returns whether the entry uses the plain key at a service whose keys apply to a whole account. */
static bool has_plain_key(const struct kap_topics *ts, const struct kap_active_alert *o,
                          const struct kap_nflog_entry *r)
{
    const struct kap_sym *definition = get_definition(o, r);
    const struct kap_incident_key key = kap_nflog_get_key(r);
    if (!definition || (key.suffix && !key.has_plain_too) || kap_nflog_is_grouped(o, r))
        return false;
    const struct kap_handler_type *type = kap_topics_find_type_of(ts, definition);
    return type && type->has_account_wide_keys;
}

/* Returns whether the entry's incident may be open, or its recovery is still on its way. */
static bool may_use_key(const struct kap_nflog_entry *r)
{
    return kap_nflog_get_open_levels(r) || kap_nflog_is_pending(r);
}

/* Returns a suffix that is the same on all members, and for each outage. */
static uint32_t make_suffix(struct kap_str topic, const struct kap_handler *h)
{
    const uint64_t place = kap_is_contact(h->id) ? 0 : kap_str_hash(topic);
    return (uint32_t)(mix_hash(mix_hash(place, kap_str_hash(h->id)), h->destination.address) >> 32) | 1;
}

bool kap_incident_key_is_taken(const struct kap_topics *ts, struct kap_active_alert *o, struct kap_str id,
                               const struct kap_handler *h)
{
    if (!h->type->has_account_wide_keys)
        return false;
    KAP_AUTO_SLOT struct kap_slot all = kap_slot_find(ts, o, id, NULL);
    for (size_t i = 0; i < all.n; i++)
        if (may_use_key(all.v[i].entry) && has_plain_key(ts, all.v[i].alert, all.v[i].entry))
            return true;
    return false;
}

void kap_incident_key_choose(const struct kap_topics *ts, struct kap_active_alert *o, struct kap_nflog_entry *r,
                             const struct kap_handler *h)
{
    if (!h || !h->type->has_account_wide_keys || kap_handler_has_groups(h) || o->level == KAP_LEVEL_OK ||
        kap_nflog_get_key(r).suffix || may_use_key(r))
        return;
    const struct kap_str id = kap_state_id(o->state);
    uint32_t suffix = kap_incident_key_is_taken(ts, o, id, h) ? make_suffix(kap_sym_str(o->topic->name), h) : 0;
    KAP_AUTO_SLOT struct kap_slot all = kap_slot_find(ts, o, id, NULL);
    for (const struct kap_slot_member *m = all.v; m < all.v + all.n; m++)
        if (may_use_key(m->entry) && m->entry->destination.address == r->destination.address &&
            kap_destinations_have_same_api_key(get_definition(m->alert, m->entry), get_definition(o, r)))
            suffix = kap_nflog_get_key(m->entry).suffix; /* The same responders share their key. */
    if (suffix)
        kap_nflog_set_key(r, (struct kap_incident_key){ .suffix = suffix });
}

void kap_incident_key_note_recovery(struct kap_topics *ts, const struct kap_active_alert *o,
                                    const struct kap_nflog_entry *closed)
{
    KAP_AUTO_SLOT struct kap_slot all = kap_slot_find(ts, NULL, kap_state_id(o->state), NULL);
    for (const struct kap_slot_member *m = all.v; m && m < all.v + all.n; m++) {
        if (!kap_slot_is_holder(ts, o, m) || !has_plain_key(ts, o, closed) || !has_plain_key(ts, m->alert, m->entry))
            continue;
        kap_nflog_make_due_again(m->entry);
        m->alert->has_unlogged_change = ts->table.is_leader;
        kap_row_set_timer(ts, m->alert, 0);
    }
}

struct kap_incident_key kap_incident_key_find(struct kap_topics *ts, const struct kap_event *ev, struct kap_str handler)
{
    struct kap_incident_key key = { 0 };
    if (!ts || kap_event_is_group(ev))
        return key;
    kap_lock(&ts->lock);
    const struct kap_active_alert *o = kap_row_find(ts, ev->topic, ev->id);
    const struct kap_nflog_entry *r = kap_nflog_find_for_event(o, ev, handler);
    if (o && !r) /* A stand-in sends under the name of its entry. */
        r = kap_nflog_find_latest(o, handler);
    if (r)
        key = kap_nflog_get_key(r);
    kap_unlock(&ts->lock);
    struct kap_handler *h = !r && ev->level == KAP_LEVEL_OK ? kap_topics_find_handler(ts, ev->topic, handler) : NULL;
    if (h)
        key = (struct kap_incident_key){ make_suffix(ev->topic, h), .has_plain_too = true };
    kap_handler_unref(h);
    return key;
}
