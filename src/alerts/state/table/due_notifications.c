/* The three steps of due_notifications.h: what a destination should have, whether it lacks that, and the next request.
 * `v` is the row with the present time, `r` the destination's entry in the notification log, and `h` its handler.
 * The steps concern the new event `v->event` if there is one, and otherwise the row's present state.
 *
 * Several hosts may share an event ID, and are then the row's *sources*. So a row has two levels: `alert->level` is
 * that of its worst source, and `alert->state->level` that of its latest event. An entry has two as well. The
 * *expected* level is what the destination has once its pending request has arrived. The *handled* level is the same,
 * unless a later level was skipped on purpose: a handler that matches only CRITICAL has handled a WARNING without
 * getting it. */
#include "alerts/state/table/due_notifications.h"

#include "alerts/notify/destination.h"
#include "alerts/notify/service.h"
#include "alerts/state/lifecycle/evaluations.h"
#include "alerts/state/table/incident_keys.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"

/* --- Step 1: what a destination should have --- */

/* Returns whether the handler's `match` accepts the worst open source, whose event is the row's *representative*. All
 * levels are tried, because the source may change to one that the handler matches. */
static bool matches_open_source(struct kap_reconcile *v, struct kap_handler *h)
{
    struct kap_event open = kap_event_borrow(kap_reconcile_get_representative(v));
    open.previous = open.level_before = KAP_LEVEL_OK;
    for (int level = KAP_LEVEL_CRITICAL; level > KAP_LEVEL_OK; level--) {
        open.level = (enum kap_level)level;
        if (kap_topic_matches_event(v->alert->topic, h, &open))
            return true;
    }
    return false;
}

/* Incidents, people and groups always follow the row. A chat gets the latest event, unless that is the recovery of
 * one source while another one that it matches is still open. */
bool kap_due_follows_row(struct kap_reconcile *v, struct kap_handler *h)
{
    if (!h || kap_handler_is_pinned(h) || h->type->escalates || kap_handler_has_groups(h))
        return true;
    return v->alert->state->level == KAP_LEVEL_OK && v->alert->level != KAP_LEVEL_OK &&
           !kap_handler_gets_every_event(h) && matches_open_source(v, h);
}

static struct kap_event *get_event_to_send(struct kap_reconcile *v, struct kap_handler *h)
{
    if (v->event)
        return v->event;
    return kap_due_follows_row(v, h) ? kap_reconcile_get_representative(v) : kap_reconcile_get_latest(v);
}

static enum kap_level get_level_to_send(struct kap_reconcile *v, struct kap_handler *h)
{
    if (v->event)
        return v->event->level;
    return kap_due_follows_row(v, h) ? v->alert->level : v->alert->state->level;
}

/* Returns the time after which the destination is sent this level again, or 0. An open alert has reminders. A recovery
 * is only repeated after a refusal. Its pause is limited, so that this happens before the ended row is deleted. */
static int64_t get_reminder_pause(struct kap_reconcile *v, const struct kap_nflog_entry *r, const struct kap_handler *h,
                                  enum kap_level level)
{
    if (!h || h->type->internal)
        return 0;
    if (level != KAP_LEVEL_OK)
        return h->rules.repeat_ns;
    if (r->result != KAP_RESULT_REFUSED || r->requested_level != KAP_LEVEL_OK)
        return 0;
    const int64_t repeat_ns = kap_is_contact(h->id) ? kap_escalation_get_repeat(v) : h->rules.repeat_ns;
    return KAP_MIN(repeat_ns, KAP_LISTED_ENDED_S * KAP_S / 2);
}

/* --- Step 2: whether it lacks that --- */

/* Returns a hash of the handler's definition and of its service's configuration, or 0 if `h` is NULL. */
static uint32_t get_handler_version(const struct kap_handler *h)
{
    return h ? h->version ^ kap_service_get_version(h->type) : 0;
}

/* The retry time of a service is when it last got new settings. */
bool kap_due_is_refusal_final(const struct kap_nflog_entry *r, const struct kap_handler *h)
{
    return r->result == KAP_RESULT_REFUSED &&
           (!h || (get_handler_version(h) == r->handler_version && h->replaces_ns <= r->queued_ns &&
                   kap_service_get_retry_time(h->type) <= r->queued_ns));
}

static bool is_wanted(struct kap_wanted wanted, enum kap_level level)
{
    return wanted.levels >> level & 1;
}

bool kap_due_lacks(const struct kap_nflog_entry *r, const struct kap_handler *h, struct kap_wanted wanted)
{
    if (wanted.sends_anyway)
        return true;
    if (r->result == KAP_RESULT_REFUSED && is_wanted(wanted, r->requested_level))
        return !kap_due_is_refusal_final(r, h);
    return kap_nflog_is_uncertain(r) || !is_wanted(wanted, kap_nflog_get_handled_level(r));
}

/* --- Step 3: the next request --- */

bool kap_due_is_candidate(const struct kap_topics *ts, const struct kap_handler *h, const struct kap_event *ev)
{
    const bool uses_schedule = h->type->escalates && ts->schedules.steps;
    return !h->disabled && !uses_schedule && (h->type->internal || !ev->is_internal_only);
}

/* In the expression, changed() reads the event's `level_before`. Its `previous` differs by ignoring muted events. */
bool kap_due_matches(struct kap_reconcile *v, struct kap_handler *h, enum kap_level level_before)
{
    if (!h->match)
        return true;
    struct kap_event ev = kap_event_borrow(get_event_to_send(v, h));
    ev.level_before = level_before;
    ev.previous = v->event ? ev.previous : level_before;
    return kap_topic_matches_event(v->alert->topic, h, &ev);
}

/* Returns the level from which the destination sees the alert change to `level`, for changed() and for its message. */
static enum kap_level get_previous_level(const struct kap_reconcile *v, const struct kap_nflog_entry *r,
                                         const struct kap_handler *h, enum kap_level level)
{
    /* A new event follows the one before. But for a handler that is not sent the recoveries of single sources, the last
     * recovery follows the level that the row had before it ended. */
    if (v->event && h)
        return v->alert->level != KAP_LEVEL_OK || kap_handler_gets_every_event(h) ? v->event->level_before
                                                                                  : v->alert->previous;
    if (kap_nflog_get_handled_level(r) != level) /* The destination catches up. */
        return kap_nflog_get_handled_level(r);
    return level == KAP_LEVEL_OK ? v->alert->previous : KAP_LEVEL_OK; /* A repetition looks like the original. */
}

/* An open alert also waits while its task is stopped, or its handler is disabled. */
bool kap_due_is_held_back(struct kap_reconcile *v, const struct kap_handler *h, enum kap_level level)
{
    return kap_due_is_muted(h, kap_reconcile_get_mutes(v)) || !kap_due_check_hours(v, h) ||
           (level != KAP_LEVEL_OK && !v->event && (h->disabled || kap_rule_is_stopped(v->ts, v->alert->rule)));
}

/* Returns whether the handler's `match` or the rule's noRecoveries() keep the level from the destination. With
 * `always-end`, a handler gets the recovery of each alert that it was sent. */
static bool is_excluded(struct kap_reconcile *v, const struct kap_nflog_entry *r, struct kap_handler *h,
                        enum kap_level level)
{
    const struct kap_event *ev = get_event_to_send(v, h);
    const bool has_no_recoveries = !ev->recoverable && ev->task.n; /* Only a task can have that property. */
    if (!v->event && level == KAP_LEVEL_OK && has_no_recoveries)   /* due_events.c checks it for a new event. */
        return true;
    if (!h || kap_is_contact(h->id) || kap_due_matches(v, h, get_previous_level(v, r, h, level)))
        return false;
    /* A skipped reminder sets `queued_ns` too, so only the tag shows that there was a request. */
    const bool was_sent = kap_nflog_may_be_open(r) || (r->tag && r->queued_ns >= v->alert->timestamps.began_ns);
    return !(level == KAP_LEVEL_OK && h->rules.end == KAP_END_ALWAYS && was_sent);
}

enum kap_request kap_due_derive_request(struct kap_reconcile *v, const struct kap_nflog_entry *r, struct kap_handler *h,
                                        struct kap_wanted wanted)
{
    if (!kap_due_lacks(r, h, wanted))
        return KAP_REQUEST_NONE;
    const enum kap_level level = get_level_to_send(v, h);
    if (level == KAP_LEVEL_OK && (!h || kap_handler_is_pinned(h))) {
        const enum kap_request request = kap_due_derive_recovery(v, r, h);
        return request == KAP_REQUEST_SEND && is_excluded(v, r, h, level) ? KAP_REQUEST_SKIP : request;
    }
    if (kap_due_is_held_back(v, h, level))
        return KAP_REQUEST_WAIT;
    if (!kap_due_is_candidate(v->ts, h, get_event_to_send(v, h)))
        return KAP_REQUEST_SKIP;
    /* After CRITICAL, a skipped WARNING and CRITICAL again, the destination still has the level, unless a lost request
     * may have changed that. A new event and a reminder have `sends_anyway`, so they are sent all the same. */
    const bool is_certain = kap_nflog_is_pending(r) || kap_nflog_get_known_levels(r) == 1U << level;
    const bool has_level = !wanted.sends_anyway && r->is_skipped && !r->is_due_again && kap_nflog_is_open(r) &&
                           kap_nflog_get_expected_level(r) == level && is_certain;
    return has_level || is_excluded(v, r, h, level) ? KAP_REQUEST_SKIP : KAP_REQUEST_SEND;
}

/* Returns the event of the worst open source that the handler matches, if the row has several and the destination lacks
 * that one, or NULL. Teams may share an event ID, and each have a handler for its own hosts. The caller owns the event.
 */
static struct kap_event *find_lacking_source(struct kap_reconcile *v, const struct kap_nflog_entry *r,
                                             struct kap_handler *h, bool is_reminder)
{
    const struct kap_active_alert *o = v->alert;
    struct kap_event *worst = NULL;
    for (const struct kap_alert_source *s = o->sources; o->nsources > 1 && s < o->sources + o->nsources; s++) {
        struct kap_event *ev = s->level > (worst ? worst->level : KAP_LEVEL_OK)
                                   ? kap_alert_source_decode_event(v->ts, o, s)
                                   : NULL;
        if (!ev)
            continue;
        ev->level = s->level;
        ev->previous = ev->level_before = KAP_LEVEL_OK;
        const bool matches = kap_due_is_candidate(v->ts, h, ev) && kap_topic_matches_event(o->topic, h, ev);
        kap_event_unref(matches ? worst : ev);
        worst = matches ? ev : worst;
    }
    if (worst && !is_reminder && !kap_nflog_is_uncertain(r) && kap_nflog_get_expected_level(r) == worst->level)
        kap_event_unref(KAP_STEAL(worst));
    return worst;
}

/* A reminder waits while the alert's rule cannot be evaluated, and stays due, so that a short outage does not cost a
 * whole `repeat` time. */
static bool is_reminder_due(struct kap_reconcile *v, const struct kap_nflog_entry *r, enum kap_level level,
                            int64_t pause_ns)
{
    if (!pause_ns || !r->queued_ns || v->now_ns - r->queued_ns < pause_ns)
        return false;
    if (level == KAP_LEVEL_OK || !kap_evaluations_have_expired(v->ts, v->alert, kap_reconcile_get_latest(v)))
        return true;
    kap_reconcile_again(v, v->now_ns + KAP_MIN(pause_ns, KAP_ROW_POLL_NS));
    return false;
}

/* Skips the row's level for a handler that does not match the row's event. If the handler matches the event of another
 * source, that event is sent instead. Nothing counts as skipped if that event has the row's level. */
static void skip_level(struct kap_reconcile *v, struct kap_nflog_entry *r, struct kap_handler *h, enum kap_level level,
                       bool is_reminder)
{
    struct kap_event *of_source = level != KAP_LEVEL_OK ? find_lacking_source(v, r, h, is_reminder) : NULL;
    if (of_source)
        kap_due_send(v, r, h, of_source);
    if (!of_source || of_source->level != level)
        kap_nflog_note_skipped(r, level);
    kap_event_unref(of_source);
}

void kap_due_update_destination(struct kap_reconcile *v, struct kap_nflog_entry *r, struct kap_handler *h)
{
    const enum kap_level level = get_level_to_send(v, h);
    const int64_t pause_ns = get_reminder_pause(v, r, h, level);
    const bool is_reminder = is_reminder_due(v, r, level, pause_ns);
    const struct kap_wanted wanted = { .levels = 1U << level, .sends_anyway = is_reminder };
    const enum kap_request request = kap_due_derive_request(v, r, h, wanted);
    if (request == KAP_REQUEST_SEND)
        kap_due_send(v, r, h, NULL);
    else if (request == KAP_REQUEST_SKIP)
        skip_level(v, r, h, level, is_reminder);
    /* Skipping starts the pause just as sending does. After it, the handler's `match` is tried again. */
    if (pause_ns && r->is_skipped && request != KAP_REQUEST_WAIT && (is_reminder || !r->queued_ns))
        r->queued_ns = v->now_ns;
    if (pause_ns && r->queued_ns + pause_ns > v->now_ns)
        kap_reconcile_again(v, r->queued_ns + pause_ns);
}

/* --- Making the request --- */

void kap_due_record_request(const struct kap_reconcile *v, struct kap_nflog_entry *r, const struct kap_handler *h,
                            enum kap_level level, uint32_t tag)
{
    kap_incident_key_choose(v->ts, v->alert, r, h);
    kap_nflog_note_request(r, level,
                           v->event ? KAP_CAUSE_NEW_EVENT
                           : h      ? KAP_CAUSE_RECONCILE
                                    : KAP_CAUSE_FORMER_DESTINATION);
    r->queued_ns = v->now_ns;
    r->tag = tag;
    r->handler_version = get_handler_version(h);
    if (h && h->type->internal)
        kap_nflog_note_arrival(r, level);
}

/* Returns whether the destination, or a former one of its handler, has this level already or is being sent it. */
static bool is_repetition(const struct kap_active_alert *o, const struct kap_nflog_entry *r, enum kap_level level)
{
    for (const struct kap_nflog_entry *other = o->nflog; other < o->nflog + o->nflog_count; other++)
        if (other != r && other->handler == r->handler && other->requested_level == level &&
            kap_nflog_is_pending(other) && other->cause != KAP_CAUSE_FORMER_DESTINATION)
            return true;
    return kap_nflog_is_open(r) && kap_nflog_get_expected_level(r) == level;
}

/* An event's `nth` distinguishes it from otherwise equal ones, and is part of its Idempotency-Key. A first notification
 * keeps that, so it is the same on both sides of a partition. A repetition takes it from the clock, below the value
 * that marks acknowledgements. The tag is a hash by which the result finds its request. */
void kap_due_send(struct kap_reconcile *v, struct kap_nflog_entry *r, struct kap_handler *h, struct kap_event *event)
{
    KAP_AUTO_BUF struct kap_buf former = { 0 };
    struct kap_event *from = event ? event : get_event_to_send(v, h), *ev = kap_event_derive(from, from->topic);
    ev->previous = ev->level_before = get_previous_level(v, r, h, ev->level);
    ev->nth = is_repetition(v->alert, r, ev->level) ? (uint32_t)(v->now_ns / KAP_MS % KAP_NTH_ACKNOWLEDGEMENT)
                                                    : from->nth;
    kap_due_record_request(v, r, h, ev->level, kap_notification_tag(v->alert->state->time_ns, ev->level, ev->nth));
    if (!h)
        kap_alert_table_add_former(v->ts, r, &former);
    kap_effects_add_notification(v->effects, ev, h ? kap_sym_str(r->handler) : kap_buf_str(&former), h);
}
