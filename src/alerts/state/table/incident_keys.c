/* Implements incident_keys.h, which gives the incidents of different responders different keys. */
#include "alerts/state/table/incident_keys.h"

#include "alerts/notify/destination.h"
#include "alerts/state/grouping/groups.h"
#include "alerts/state/table/encoding.h"
#include "alerts/state/table/table_internal.h"
#include "base/memory/mem.h"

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
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    const struct kap_handler_type *type = kap_topics_find_type(ts, kap_destination_kind(definition, arena));
    return type && type->has_account_wide_keys;
}

/* Returns whether the entry's incident may be open, or its recovery is still on its way. */
static bool may_use_key(const struct kap_nflog_entry *r)
{
    return kap_nflog_get_open_levels(r) || kap_nflog_is_pending(r);
}

/* A search among the entries of an event ID whose incidents may be open. */
struct search {
    const struct kap_topics *ts;
    /* The entry that needs a key, and its definition. Both may be NULL. */
    const struct kap_nflog_entry *own;
    const struct kap_sym *definition;
    /* Another entry with the same responders, or NULL. */
    const struct kap_nflog_entry *sharer;
    /* An entry with other responders has the plain key. */
    bool is_plain_taken;
};

static void search_row(struct search *s, const struct kap_active_alert *o)
{
    for (size_t i = 0; i < o->nflog_count; i++) {
        const struct kap_nflog_entry *r = &o->nflog[i];
        if (r == s->own || !may_use_key(r) || kap_nflog_is_grouped(o, r))
            continue;
        if (s->own && r->destination.address == s->own->destination.address &&
            kap_destinations_have_same_api_key(get_definition(o, r), s->definition))
            s->sharer = r;
        else
            s->is_plain_taken |= has_plain_key(s->ts, o, r);
    }
}

/* Searches the rows with this event ID that have a pinned destination, other than `except`. An ended one may
 * still be sending its recovery. */
static void search_rows(struct search *s, struct kap_str id, const struct kap_active_alert *except)
{
    const struct kap_active_alert *o;
    for (size_t at = 0; (o = kap_table_match(&s->ts->table.pinned, kap_str_hash(id), &at));)
        if (o != except && kap_str_eq(kap_state_id(o->state), id))
            search_row(s, o);
}

/* Returns a suffix that is the same on all members, and for each outage. */
static uint32_t make_suffix(struct kap_str topic, const struct kap_handler *h)
{
    const uint64_t place = kap_is_contact(h->id) ? 0 : kap_str_hash(topic);
    return (uint32_t)(mix_hash(mix_hash(place, kap_str_hash(h->id)), h->destination.address) >> 32) | 1;
}

void kap_incident_key_choose(const struct kap_topics *ts, const struct kap_active_alert *o, struct kap_nflog_entry *r,
                             const struct kap_handler *h)
{
    if (!h || !h->type->has_account_wide_keys || kap_handler_has_groups(h) || o->level == KAP_LEVEL_OK ||
        kap_nflog_get_key(r).suffix || may_use_key(r))
        return;
    struct search s = { .ts = ts, .own = r, .definition = get_definition(o, r) };
    search_row(&s, o);
    search_rows(&s, kap_state_id(o->state), o);
    const uint32_t suffix = s.sharer           ? kap_nflog_get_key(s.sharer).suffix
                            : s.is_plain_taken ? make_suffix(kap_sym_str(o->topic->name), h)
                                               : 0;
    if (suffix)
        kap_nflog_set_key(r, (struct kap_incident_key){ .suffix = suffix });
}

bool kap_incident_key_is_taken(const struct kap_topics *ts, struct kap_str id, const struct kap_handler *h)
{
    struct search s = { .ts = ts };
    if (h->type->has_account_wide_keys)
        search_rows(&s, id, NULL);
    return s.is_plain_taken;
}

void kap_incident_key_note_recovery(struct kap_topics *ts, const struct kap_active_alert *o,
                                    const struct kap_nflog_entry *closed)
{
    const struct kap_str id = kap_state_id(o->state);
    struct kap_active_alert *other;
    for (size_t at = 0; (other = kap_table_match(&ts->table.pinned, kap_str_hash(id), &at));) {
        if (other->level == KAP_LEVEL_OK || !kap_str_eq(kap_state_id(other->state), id) ||
            !has_plain_key(ts, o, closed))
            continue;
        for (struct kap_nflog_entry *r = other->nflog; r < other->nflog + other->nflog_count; r++) {
            if (other == o || !kap_nflog_is_open(r) || !has_plain_key(ts, other, r) ||
                kap_rows_are_mirrors(ts, o, other))
                continue;
            kap_nflog_make_due_again(r);
            other->has_unlogged_change = ts->table.is_leader;
            kap_row_set_timer(ts, other, 0);
        }
    }
}

struct kap_incident_key kap_incident_key_find(struct kap_topics *ts, const struct kap_event *ev, struct kap_str handler)
{
    struct kap_incident_key key = { 0 };
    if (!ts || kap_event_is_group(ev))
        return key;
    const struct kap_notification_result n = { .handler = handler,
                                               .tag = kap_notification_tag(ev->time_ns, ev->level, ev->nth) };
    kap_lock(&ts->lock);
    const struct kap_active_alert *o = kap_row_find(ts, ev->topic, ev->id);
    const struct kap_nflog_entry *r = o ? kap_nflog_find_for_result(o, &n) : NULL;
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
