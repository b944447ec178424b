/* Reads from the notification logs of the alert table who was sent which alerts. receivers.h describes the functions,
 * and active_alert.h defines the terms. */
#include "alerts/state/table/receivers.h"

#include "alerts/notify/destination.h"
#include "alerts/state/grouping/groups.h"
#include "alerts/state/table/encoding.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"

/* Returns whether the entry's destination was sent the present episode. A refused notification counts, because a call
 * that was not answered may be repeated after a failover. */
static bool was_sent(const struct kap_active_alert *o, const struct kap_nflog_entry *r)
{
    return r->is_open || r->result == KAP_RESULT_REFUSED || (o->level == KAP_LEVEL_OK && r->queued_ns);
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

bool kap_row_was_sent_to(const struct kap_topics *ts, const struct kap_active_alert *o, struct kap_str receiver)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    const struct kap_active_alert *row;
    for (size_t at = 0; (row = kap_row_next_of_alert(ts, o, &at));)
        for (size_t i = 0; i < row->nflog_count; i++) {
            const struct kap_str topic = kap_sym_str(row->topic->name), handler = kap_sym_str(row->nflog[i].handler);
            if (was_sent(row, &row->nflog[i]) && kap_str_eq(kap_receiver_make_name(topic, handler, arena), receiver))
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
        if (was_sent(o, r) && make_key(kap_sym_str(o->topic->name), place) == scope->key)
            return r;
    }
    return NULL;
}

struct kap_message_rows kap_topics_find_message_rows(struct kap_topics *ts, const struct kap_message_scope *scope,
                                                     struct kap_arena *arena)
{
    struct kap_message_rows ret = { .handler = KAP_STR("") };
    const struct kap_active_alert *o;
    kap_lock(&ts->lock);
    for (size_t at = 0; (o = kap_table_next(&ts->table.by_alert, &at));) {
        const struct kap_nflog_entry *r = find_entry_in_scope(o, scope);
        if (!r)
            continue;
        ret.handler = kap_sym_str(r->handler);
        ret.v = KAP_ARENA_GROW(arena, ret.v, ret.n);
        ret.v[ret.n++] = (struct kap_row_name){ kap_sym_str(o->topic->name),
                                                kap_arena_str(arena, kap_state_id(o->state)) };
    }
    kap_unlock(&ts->lock);
    return ret;
}

/* --- Phone calls --- */

/* What the alerts of one event need. A group event has several. */
struct call_check {
    struct kap_topics *ts;
    /* Whether an alert is open and unacknowledged, whether such an alert has a higher level than its previous call, and
     * whether the event reports a recovery. */
    bool has_open, has_news, has_recovery;
};

static void check_called_alert(void *ctx, const struct kap_notification_result *alert)
{
    struct call_check *c = ctx;
    const struct kap_active_alert *o = kap_row_find(c->ts, alert->row.topic, alert->row.id);
    const struct kap_nflog_entry *r = o ? kap_nflog_find_latest(o, alert->handler) : NULL;
    c->has_recovery |= alert->level == KAP_LEVEL_OK;
    if (alert->level == KAP_LEVEL_OK || (o && o->level == KAP_LEVEL_OK))
        return;
    const bool is_replaced = r && r->level > alert->level && kap_nflog_is_pending(r);
    if (is_replaced || (r && kap_nflog_is_acknowledged(c->ts, o, r, kap_clock_wall(c->ts->opts.clock))))
        return;
    c->has_open = true;
    c->has_news |= !r || r->confirmed_level < alert->level;
}

bool kap_topics_is_call_due(struct kap_topics *ts, const struct kap_event *ev, struct kap_str handler)
{
    struct call_check c = { .ts = ts };
    if (!ts || handler.n == 0)
        return true;
    kap_lock(&ts->lock);
    kap_event_spread_result(ev, handler, KAP_RESULT_QUEUED, 0, check_called_alert, &c);
    kap_unlock(&ts->lock);
    /* Escalations and `repeat` call again on purpose. A rule that raises an event for each point does not. */
    const bool may_repeat = kap_event_is_group(ev) ? !c.has_recovery && ev->level >= ev->previous
                                                   : kap_is_contact(handler) || ev->level > ev->previous;
    return c.has_news || (c.has_open && may_repeat);
}
