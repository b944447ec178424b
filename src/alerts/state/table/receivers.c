/* Reads from the notification logs of the alert table who was sent which alerts. receivers.h describes the functions,
 * and active_alert.h defines the terms. */
#include "alerts/state/table/receivers.h"

#include "alerts/notify/destination.h"
#include "alerts/state/grouping/groups.h"
#include "alerts/state/table/clock_steps.h"
#include "alerts/state/table/encoding.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"

/* This long after a link was made, the result of its message is recorded for all its alerts or for none. */
#define RECORDING_NS (4 * KAP_S)

/* Returns whether the entry's destination was sent the present episode. A refused notification counts, because a call
 * that was not answered may be repeated after a failover. */
static bool was_sent(const struct kap_active_alert *o, const struct kap_nflog_entry *r)
{
    return kap_nflog_is_open(r) || r->result == KAP_RESULT_REFUSED || (o->level == KAP_LEVEL_OK && r->queued_ns);
}

struct kap_nflog_entry *kap_nflog_find_latest(const struct kap_active_alert *o, struct kap_str handler)
{
    struct kap_nflog_entry *latest = NULL;
    for (size_t i = 0; i < o->nflog_count; i++)
        if (kap_str_eq(kap_sym_str(o->nflog[i].handler), handler) &&
            (!latest || o->nflog[i].queued_ns > latest->queued_ns))
            latest = &o->nflog[i];
    return latest;
}

/* --- Receivers --- */

struct kap_str kap_receiver_make_name(struct kap_str topic, struct kap_str handler, struct kap_arena *arena)
{
    if (kap_is_contact(handler))
        return kap_arena_str(arena, handler);
    return kap_str(kap_arena_printf(arena, "%.*s:%.*s", KAP_STR_ARG(topic), KAP_STR_ARG(handler)));
}

/* Returns the key of a contact (kap_contact_make_key()), or 0 if `id` names none. */
static uint64_t find_contact_key(const struct kap_topics *ts, struct kap_str id)
{
    const struct kap_schedules *all = &ts->schedules;
    struct kap_handler *h = all->contact && kap_is_contact(id) ? all->contact(all->ctx, id) : NULL;
    const uint64_t key = h ? kap_contact_make_key(id, h->destination) : 0;
    kap_handler_unref(h);
    return key;
}

bool kap_row_was_sent_to(const struct kap_topics *ts, const struct kap_active_alert *o, struct kap_str receiver)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    const uint64_t key = find_contact_key(ts, receiver);
    const struct kap_active_alert *row;
    for (size_t at = 0; (row = kap_row_next_of_alert(ts, o, &at));)
        for (size_t i = 0; i < row->nflog_count; i++) {
            const struct kap_str topic = kap_sym_str(row->topic->name), handler = kap_sym_str(row->nflog[i].handler);
            if (was_sent(row, &row->nflog[i]) && (kap_str_eq(kap_receiver_make_name(topic, handler, arena), receiver) ||
                                                  kap_nflog_is_of_contact(&row->nflog[i], key)))
                return true;
        }
    return false;
}

bool kap_topics_was_sent_to(struct kap_topics *ts, struct kap_row_name row, struct kap_str receiver)
{
    kap_lock(&ts->lock);
    const struct kap_active_alert *o = kap_row_find(ts, row.topic, row.id);
    const bool ret = o && kap_row_was_sent_to(ts, o, receiver);
    kap_unlock(&ts->lock);
    return ret;
}

/* --- The alerts of a message --- */

static uint64_t make_key(struct kap_str topic, struct kap_str handler_or_group)
{
    return mix_hash(kap_str_hash(topic), kap_str_hash(handler_or_group));
}

/* Returns when the row last reached a level above OK, in milliseconds. */
static int64_t get_change_ms(const struct kap_active_alert *o)
{
    struct kap_alert_timestamps open = o->timestamps;
    open.reached_ns[KAP_LEVEL_OK] = 0;
    return kap_alert_timestamps_latest(&open) / KAP_MS;
}

struct scope_builder {
    struct kap_topics *ts;
    struct kap_message_scope *scope;
};

static void widen_scope(void *ctx, const struct kap_notification_result *alert)
{
    const struct scope_builder *b = ctx;
    const struct kap_active_alert *o = kap_row_find(b->ts, alert->row.topic, alert->row.id);
    if (!o || alert->level == KAP_LEVEL_OK)
        return;
    b->scope->first_ms = KAP_MIN(b->scope->first_ms, get_change_ms(o));
    b->scope->last_ms = KAP_MAX(b->scope->last_ms, get_change_ms(o));
}

bool kap_topics_get_message_scope(struct kap_topics *ts, struct kap_str handler, struct kap_event *const *events,
                                  size_t n, struct kap_message_scope *ret)
{
    if (n == 0)
        return false;
    *ret = (struct kap_message_scope){ .key = make_key(events[0]->topic,
                                                       kap_event_is_group(events[0]) ? events[0]->id : handler),
                                       .first_ms = INT64_MAX };
    kap_lock(&ts->lock);
    if (kap_is_contact(handler))
        ret->key = find_contact_key(ts, handler);
    for (size_t i = 0; i < n; i++)
        kap_event_spread_result(events[i], handler, KAP_RESULT_QUEUED, 0, widen_scope,
                                &(struct scope_builder){ ts, ret });
    kap_unlock(&ts->lock);
    return ret->first_ms <= ret->last_ms;
}

/* Returns the entry by which the row is in the scope, or NULL. A row stays in it when its level changes later. */
static const struct kap_nflog_entry *find_entry_in_scope(const struct kap_active_alert *o,
                                                         const struct kap_message_scope *scope)
{
    if (o->timestamps.began_ns / KAP_MS > scope->last_ms || get_change_ms(o) < scope->first_ms)
        return NULL;
    for (size_t i = 0; i < o->nflog_count; i++) {
        const struct kap_nflog_entry *r = &o->nflog[i];
        char group[KAP_GROUP_ID_BYTES];
        const struct kap_str place = kap_nflog_is_grouped(o, r) ? kap_group_write_id(r->destination.address, group)
                                                                : kap_sym_str(r->handler);
        if (was_sent(o, r) &&
            (make_key(kap_sym_str(o->topic->name), place) == scope->key || kap_nflog_is_of_contact(r, scope->key)))
            return r;
    }
    return NULL;
}

/* Returns the present ID of the contact with this key if the row has an entry under it, and otherwise an empty string.
 * The ID changes when its person deletes an earlier contact, while the entries until then keep the old one. */
static struct kap_str find_present_contact_id(const struct kap_topics *ts, const struct kap_active_alert *o,
                                              uint64_t key)
{
    for (const struct kap_nflog_entry *r = o->nflog; r < o->nflog + o->nflog_count; r++)
        if (kap_nflog_is_of_contact(r, key) && find_contact_key(ts, kap_sym_str(r->handler)) == key)
            return kap_sym_str(r->handler);
    return KAP_STR("");
}

struct kap_message_rows kap_topics_find_message_rows(struct kap_topics *ts, const struct kap_message_scope *scope,
                                                     struct kap_arena *arena)
{
    struct kap_message_rows ret = { .handler = KAP_STR("") };
    struct kap_str contact = KAP_STR("");
    const struct kap_active_alert *o;
    kap_lock(&ts->lock);
    for (size_t at = 0; (o = kap_table_next(&ts->table.by_alert, &at));) {
        const struct kap_nflog_entry *r = find_entry_in_scope(o, scope);
        if (!r)
            continue;
        if (contact.n == 0)
            contact = find_present_contact_id(ts, o, scope->key);
        ret.handler = contact.n ? contact : kap_sym_str(r->handler);
        ret.v = KAP_ARENA_GROW(arena, ret.v, ret.n);
        ret.v[ret.n++] = (struct kap_row_name){ kap_sym_str(o->topic->name),
                                                kap_arena_str(arena, kap_state_id(o->state)) };
    }
    kap_unlock(&ts->lock);
    return ret;
}

/* --- What a contact has really been sent --- */

bool kap_nflog_was_in_message(const struct kap_nflog_entry *r, int64_t made_ns)
{
    if (kap_nflog_is_pending(r))
        return r->queued_ns < made_ns;
    return r->result == KAP_RESULT_SENT && r->queued_ns < made_ns + KAP_S &&
           kap_nflog_get_result_time(r) >= made_ns - KAP_CLOCK_MARGIN_NS;
}

/* Flags for the facts that the notification logs have about an alert and one message to a contact. */
enum evidence { WAS_QUEUED_BEFORE = 1, WAS_IN_MESSAGE = 2, WAS_IN_ANY_MESSAGE = 4, HAS_ENDED = 8 };

static unsigned find_evidence(struct kap_topics *ts, struct kap_row_name row, struct kap_str contact, int64_t made_ns)
{
    const uint64_t key = find_contact_key(ts, contact);
    const struct kap_active_alert *other, *o = kap_row_find(ts, row.topic, row.id);
    unsigned ret = o && o->level == KAP_LEVEL_OK ? HAS_ENDED : 0;
    for (size_t at = 0; o && (other = kap_row_next_of_alert(ts, o, &at));)
        for (size_t i = 0; i < other->nflog_count; i++) {
            const struct kap_nflog_entry *r = &other->nflog[i];
            if (!kap_str_eq(kap_sym_str(r->handler), contact) && !kap_nflog_is_of_contact(r, key))
                continue;
            if (kap_nflog_was_in_message(r, made_ns) && kap_nflog_get_handled_level(r) >= other->level)
                ret |= kap_nflog_is_pending(r) ? WAS_QUEUED_BEFORE : WAS_IN_MESSAGE;
            if (r->confirmed_level != KAP_LEVEL_OK || r->is_unanswered)
                ret |= WAS_IN_ANY_MESSAGE;
        }
    return ret;
}

/* While the result of the message is missing, as after a failure of the leader, the message is assumed to have carried
 * all that was queued before it. */
void kap_topics_remove_unsent_rows(struct kap_topics *ts, struct kap_message_rows *rows, int64_t made_ns,
                                   bool in_that_message)
{
    if (!kap_is_contact(rows->handler))
        return;
    KAP_AUTO_FREE unsigned *evidence = KAP_ARRAY(unsigned, rows->n + 1);
    bool has_result = false;
    kap_lock(&ts->lock);
    for (size_t i = 0; i < rows->n; i++) {
        evidence[i] = find_evidence(ts, rows->v[i], rows->handler, made_ns);
        has_result |= (evidence[i] & WAS_IN_MESSAGE) != 0;
    }
    kap_unlock(&ts->lock);
    has_result &= kap_clock_wall(ts->opts.clock) - made_ns > RECORDING_NS;
    const unsigned enough = HAS_ENDED | WAS_IN_MESSAGE | (has_result ? 0 : WAS_QUEUED_BEFORE) |
                            (in_that_message ? 0 : WAS_IN_ANY_MESSAGE);
    size_t n = 0;
    for (size_t i = 0; i < rows->n; i++)
        if (evidence[i] & enough)
            rows->v[n++] = rows->v[i];
    rows->n = n;
}
