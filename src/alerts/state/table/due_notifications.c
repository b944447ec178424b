/* Has the conditions that the rules of due_notifications.h share: whether a row is muted, which event a handler is
 * sent, and whether it matches. It also records and queues notifications. */
#include "alerts/state/table/due_notifications.h"

#include "alerts/notify/destination.h"
#include "alerts/notify/service.h"
#include "alerts/state/table/encoding.h"
#include "alerts/state/table/incident_keys.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"

/* --- Muting and hours --- */

/* Adds the mute reason of a matching silence or acknowledgement to the bits at `ctx`. */
static void add_mute_reason(void *ctx, const struct kap_silence *s)
{
    *(unsigned *)ctx |= s->is_acknowledgement ? KAP_MUTED_ACKNOWLEDGED : KAP_MUTED_SILENCE;
}

size_t kap_due_get_silence_topics(const struct kap_active_alert *o, const struct kap_sym *ret[3])
{
    const struct kap_sym *const all[] = { o->topic->name, kap_row_get_other_topic(o), o->former_topic };
    size_t n = 0;
    for (size_t i = 0; i < KAP_COUNT(all); i++)
        if (all[i])
            ret[n++] = all[i];
    return n;
}

unsigned kap_due_get_mutes(struct kap_topics *ts, const struct kap_active_alert *o, const struct kap_event *ev,
                           int64_t wall_ns)
{
    unsigned mutes = kap_inhibitors_mute_event(ts, ev) ? KAP_MUTED_INHIBITED : 0;
    if (!ts->opts.silences || !kap_silences_any(ts->opts.silences))
        return mutes;
    const struct kap_sym *topics[3] = { kap_sym(ev->topic) };
    const size_t n = o ? kap_due_get_silence_topics(o, topics) : 1;
    struct kap_event same = kap_event_borrow(ev);
    for (size_t i = 0; i < n; i++) {
        same.topic = kap_sym_str(topics[i]);
        kap_silences_each_matching(ts->opts.silences, &same, o ? &o->timestamps : NULL, wall_ns, add_mute_reason,
                                   &mutes);
    }
    return mutes;
}

bool kap_due_find_acknowledgement(struct kap_topics *ts, const struct kap_active_alert *o, int64_t wall_ns,
                                  void (*fn)(void *ctx, const struct kap_silence *s, const struct kap_silence_alert *a),
                                  void *ctx)
{
    const struct kap_sym *topics[3];
    const size_t n = ts->opts.silences && kap_silences_any(ts->opts.silences) ? kap_due_get_silence_topics(o, topics)
                                                                              : 0;
    bool found = false;
    for (size_t i = 0; i < n && !found; i++)
        found = kap_silences_find_ack(ts->opts.silences, kap_sym_str(topics[i]), kap_state_id(o->state), &o->timestamps,
                                      wall_ns, fn, ctx);
    return found;
}

bool kap_due_is_muted(const struct kap_handler *h, unsigned mutes)
{
    return mutes & (h->rules.ignores_silences ? KAP_MUTED_INHIBITED : ~0U);
}

/* Hours begin and end at full minutes, so one check in each minute is enough. */
bool kap_due_check_hours(struct kap_reconcile *v, const struct kap_handler *h)
{
    const bool is_on = kap_handler_is_in_hours(h, v->now_ns);
    if (!is_on)
        kap_reconcile_again(v, v->now_ns - v->now_ns % KAP_MINUTE + KAP_MINUTE);
    return is_on;
}

/* --- What a handler is sent --- */

bool kap_due_is_candidate(const struct kap_topics *ts, const struct kap_handler *h, const struct kap_event *ev)
{
    return !h->disabled && !(h->type->escalates && ts->schedules.steps) && (h->type->internal || !ev->is_internal_only);
}

bool kap_due_should_send_recovery(const struct kap_nflog_entry *r, const struct kap_handler *h, bool matches)
{
    const bool has_missed_alert = r->level == KAP_LEVEL_OK && !r->is_uncertain &&
                                  (r->is_out_of_date || r->result == KAP_RESULT_REFUSED);
    return !has_missed_alert && (matches || (h->rules.end == KAP_END_ALWAYS && r->is_open));
}

bool kap_due_skips_partial_recovery(struct kap_reconcile *v, struct kap_handler *h)
{
    if (v->alert->state->level != KAP_LEVEL_OK || v->alert->level == KAP_LEVEL_OK || kap_handler_gets_every_event(h))
        return false;
    if (!h->match)
        return true;
    struct kap_event remaining = kap_event_borrow(kap_reconcile_get_representative(v));
    remaining.previous = remaining.level_before = KAP_LEVEL_OK;
    for (int level = KAP_LEVEL_CRITICAL; level > KAP_LEVEL_OK; level--) {
        remaining.level = (enum kap_level)level;
        if (kap_topic_matches_event(v->alert->topic, h, &remaining))
            return true;
    }
    return false;
}

bool kap_due_follows_row(struct kap_reconcile *v, struct kap_handler *h)
{
    return !h || kap_handler_is_pinned(h) || h->type->escalates || kap_handler_has_groups(h) ||
           kap_due_skips_partial_recovery(v, h);
}

struct kap_event *kap_due_get_event_to_send(struct kap_reconcile *v, struct kap_handler *h)
{
    return kap_due_follows_row(v, h) ? kap_reconcile_get_representative(v) : kap_reconcile_get_latest(v);
}

/* The function changed() in the expression compares the event's level with `previous`. */
bool kap_due_matches(struct kap_reconcile *v, struct kap_handler *h, enum kap_level previous)
{
    if (!h->match)
        return true;
    const struct kap_event *sent = kap_due_get_event_to_send(v, h);
    if (kap_match_excludes_tags(h->match, sent))
        return false;
    struct kap_event ev = kap_event_borrow(sent);
    ev.previous = ev.level_before = previous;
    return kap_topic_matches_event(v->alert->topic, h, &ev);
}

bool kap_due_is_refused(const struct kap_nflog_entry *r, const struct kap_handler *h)
{
    return r->result == KAP_RESULT_REFUSED &&
           (!h || (kap_due_get_handler_version(h) == r->handler_version && h->replaces_ns <= r->queued_ns &&
                   kap_service_get_retry_time(h->type) <= r->queued_ns));
}

/* A recovery is due within half of the time for which its row is kept. */
bool kap_due_waits_after_refusal(struct kap_reconcile *v, const struct kap_nflog_entry *r, const struct kap_handler *h)
{
    if (!kap_due_is_refused(r, h))
        return false;
    int64_t pause_ns = !h ? 0 : kap_is_contact(h->id) ? kap_escalation_get_repeat(v) : h->rules.repeat_ns;
    if (pause_ns == 0)
        return true;
    if (v->alert->level == KAP_LEVEL_OK)
        pause_ns = KAP_MIN(pause_ns, KAP_LISTED_ENDED_S * KAP_S / 2);
    if (v->now_ns >= r->queued_ns + pause_ns)
        return false;
    kap_reconcile_again(v, r->queued_ns + pause_ns);
    return true;
}

/* --- Queueing notifications --- */

uint32_t kap_notification_tag(int64_t time_ns, enum kap_level level, uint32_t nth)
{
    if (nth == KAP_NTH_ACKNOWLEDGEMENT)
        return KAP_TAG_ACKNOWLEDGEMENT;
    return (uint32_t)(mix_hash(mix_hash(mix_hash((uint64_t)time_ns, level), nth), 0) >> 32);
}

uint32_t kap_due_get_handler_version(const struct kap_handler *h)
{
    return h ? h->version ^ kap_service_get_version(h->type) : 0;
}

/* Describes the notification of the row's event `ev`, as if a new event had caused it. `h` is NULL for a former
 * destination. */
static struct kap_queued_notification describe_notification(const struct kap_handler *h,
                                                            const struct kap_active_alert *o,
                                                            const struct kap_event *ev, int64_t wall_ns)
{
    return (struct kap_queued_notification){ .level = ev->level,
                                             .cause = KAP_CAUSE_NEW_EVENT,
                                             .is_internal = h && h->type->internal,
                                             .queued_ns = wall_ns,
                                             .tag = kap_notification_tag(o->state->time_ns, ev->level, ev->nth),
                                             .handler_version = kap_due_get_handler_version(h) };
}

void kap_due_record_event(struct kap_topics *ts, const struct kap_new_event *e, struct kap_nflog_entry *r,
                          const struct kap_handler *h)
{
    const struct kap_queued_notification n = describe_notification(h, e->alert, e->ev, e->wall_ns);
    kap_incident_key_choose(ts, e->alert, r, h);
    kap_nflog_note_queued(r, &n, e->alert->level);
}

/* Returns whether the entry's handler has a pending notification of this level that was queued for another address. */
static bool is_pending_for_other_address(const struct kap_active_alert *o, const struct kap_nflog_entry *r,
                                         enum kap_level level)
{
    for (const struct kap_nflog_entry *other = o->nflog; other < o->nflog + o->nflog_count; other++)
        if (other != r && other->handler == r->handler && other->level == level && kap_nflog_is_pending(other) &&
            !other->is_to_former_address)
            return true;
    return false;
}

void kap_due_send(struct kap_reconcile *v, struct kap_nflog_entry *r, struct kap_handler *h, enum kap_level previous)
{
    struct kap_event *from = kap_due_get_event_to_send(v, h), *ev = kap_event_derive(from, from->topic);
    ev->previous = ev->level_before = previous;
    /* A repetition needs an Idempotency-Key of its own, so its `nth` comes from the clock. A first notification keeps
     * the event's key, which is the same on both sides of a partition. One that replaces a pending notification
     * counts as a repetition, so that kap_topics_is_queued_again() can distinguish the two. */
    const bool is_repetition = (r->is_open && r->level == ev->level) ||
                               (h && is_pending_for_other_address(v->alert, r, ev->level));
    ev->nth = is_repetition ? (uint32_t)(v->now_ns / KAP_MS % KAP_NTH_ACKNOWLEDGEMENT) : from->nth;
    struct kap_queued_notification n = describe_notification(h, v->alert, ev, v->now_ns);
    n.cause = h ? KAP_CAUSE_RECONCILE : KAP_CAUSE_FORMER_DESTINATION;
    kap_incident_key_choose(v->ts, v->alert, r, h);
    kap_nflog_note_queued(r, &n, v->alert->level);
    struct kap_effect *e = kap_effects_add(v->effects, KAP_EFFECT_NOTIFY, kap_row_get_name(v->alert));
    e->ev = ev;
    e->handler = kap_sym_str(r->handler);
    e->internal = h && h->type->internal ? kap_handler_ref(h) : NULL;
}

void kap_due_send_to_former(struct kap_reconcile *v, struct kap_nflog_entry *r, enum kap_level previous)
{
    KAP_AUTO_BUF struct kap_buf name = { 0 };
    kap_due_send(v, r, NULL, previous);
    kap_alert_table_add_former(v->ts, r, &name);
    v->effects->v[v->effects->n - 1].handler = kap_arena_str(v->effects->arena, kap_buf_str(&name));
}
