/* Compares a row with what its handlers were sent, and sends the difference, by the rules of due_notifications.h. This
 * is how a handler catches up after a silence, a refusal or a lost delivery, and gets its repetitions. reconcile.c
 * decides when that happens. table_internal.h describes the exported functions. */
#include "alerts/state/table/due_notifications.h"

#include "alerts/notify/destination.h"
#include "alerts/state/conversions/conversions.h"
#include "alerts/state/grouping/groups.h"
#include "alerts/state/lifecycle/evaluations.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"

/* Sends the present level to a handler that is out of date, if it has another level and matches the alert. */
static void update_handler(struct kap_reconcile *v, struct kap_nflog_entry *r, struct kap_handler *h,
                           enum kap_level level)
{
    const enum kap_level previous = r->level != level ? r->level : level ? KAP_LEVEL_OK : v->alert->previous;
    /* A handler that gets every event keeps its entry when it gets another address, but that address was never sent the
     * alert. A stored entry may have the version of the definition alone. */
    const bool is_handler_changed = level != KAP_LEVEL_OK && kap_handler_gets_every_event(h) && r->handler_version &&
                                    r->handler_version != h->version &&
                                    r->handler_version != kap_due_get_handler_version(h);
    bool sends = (r->level != level || r->is_uncertain || is_handler_changed) && kap_due_matches(v, h, previous);
    if (level == KAP_LEVEL_OK)
        sends = kap_due_should_send_recovery(r, h, sends);
    if (sends)
        kap_due_send(v, r, h, previous);
    else
        kap_nflog_note_up_to_date(r, level, v->alert->level);
}

/* Sends the open alert again if the handler's `repeat` time has passed, and sets the timer for the next repetition. */
static void repeat_if_due(struct kap_reconcile *v, struct kap_nflog_entry *r, struct kap_handler *h)
{
    if (!r->queued_ns)
        r->queued_ns = v->now_ns;
    if (v->now_ns - r->queued_ns >= h->rules.repeat_ns) {
        if (kap_evaluations_have_expired(v->ts, v->alert, kap_reconcile_get_latest(v))) {
            /* The repetition stays due, so that a short outage does not cost a whole `repeat` time. */
            kap_reconcile_again(v, v->now_ns + KAP_MIN(h->rules.repeat_ns, 10 * KAP_S));
            return;
        }
        if (kap_due_matches(v, h, KAP_LEVEL_OK))
            kap_due_send(v, r, h, KAP_LEVEL_OK);
        r->queued_ns = v->now_ns;
    }
    kap_reconcile_again(v, r->queued_ns + h->rules.repeat_ns);
}

/* Records that the handler was replaced since the entry's latest notification, so that a refusal of that is not final
 * (rule 4). This is done even while the row is muted, because a restart forgets the replacement. Also ends any
 * refusal, of which the caller has checked that it holds the handler back no longer. */
static void note_replacement(struct kap_nflog_entry *r, const struct kap_handler *h, enum kap_level level)
{
    if (kap_nflog_is_pending(r) && h->replaces_ns > r->queued_ns &&
        r->handler_version == kap_due_get_handler_version(h))
        r->handler_version = 0;
    if (r->result != KAP_RESULT_REFUSED)
        return;
    kap_nflog_forget_refusal(r);
    kap_nflog_note_missed_event(r);
    /* An equal level may have been confirmed by a former address, or before a renewal. */
    if (level != KAP_LEVEL_OK && r->level == level)
        kap_nflog_note_unknown_level(r);
}

/* Returns whether the entry's call was dropped because the row was muted while it waited (pages.h). */
static bool was_call_dropped(const struct kap_nflog_entry *r, const struct kap_handler *h)
{
    return kap_handler_makes_calls(h) && r->is_open && r->tag && r->result == KAP_RESULT_NONE &&
           r->listed_result != KAP_RESULT_SENT;
}

/* Returns whether the handler may be sent this level now (rule 2). An open alert of a stopped task is not sent. */
static bool may_send_now(struct kap_reconcile *v, const struct kap_handler *h, enum kap_level level)
{
    return kap_due_is_candidate(v->ts, h, kap_reconcile_get_latest(v)) &&
           !kap_due_is_muted(h, kap_reconcile_get_mutes(v)) && kap_due_check_hours(v, h) &&
           (level == KAP_LEVEL_OK || !kap_rule_is_stopped(v->ts, v->alert->rule));
}

/* Applies rules 2 and 4 to 6 to one handler of the row's topic. */
static void reconcile_handler(struct kap_reconcile *v, struct kap_nflog_pass *pass, struct kap_handler *h)
{
    const enum kap_level level = kap_due_follows_row(v, h) ? v->alert->level : v->alert->state->level;
    /* If the clock was set back, each refusal would seem older than the handler's replacement, and cause another
     * attempt. */
    h->replaces_ns = KAP_MIN(h->replaces_ns, v->now_ns);
    if (h->disabled || h->type->escalates || kap_handler_has_groups(h) ||
        (kap_handler_is_pinned(h) && level == KAP_LEVEL_OK))
        return;
    const bool repeats = h->rules.repeat_ns && level != KAP_LEVEL_OK && !h->type->internal;
    const struct kap_destination to = kap_due_get_present_destination(v, h);
    /* A new handler catches up with an open alert, unless it gets every event and so waits for the next one. */
    const bool needs_entry = level != KAP_LEVEL_OK && (!kap_handler_gets_every_event(h) || repeats) &&
                             !(h->match && kap_due_can_omit_entry(v->alert, h, kap_due_get_event_to_send(v, h), false));
    struct kap_nflog_entry *r = needs_entry ? kap_due_ensure_entry(v->alert, pass, h, to, true)
                                            : kap_due_find_entry(v->alert, pass, h, to);
    if (!r || kap_due_waits_after_refusal(v, r, h) || (kap_due_is_refused(r, h) && !may_send_now(v, h, level)))
        return;
    kap_due_inherit_entry(v->alert, r);
    note_replacement(r, h, level);
    if (was_call_dropped(r, h))
        kap_nflog_note_unknown_level(r);
    const bool is_due = r->is_out_of_date || r->is_uncertain;
    if ((!is_due && !repeats) || !may_send_now(v, h, level))
        return;
    if (is_due)
        update_handler(v, r, h, level);
    if (repeats)
        repeat_if_due(v, r, h);
}

/* Finds entries whose pending notification the driver no longer has, and records that its outcome is unknown. A
 * notification is missing in the next leader's outbox if its log entry was lost, or was made on the other side of a
 * partition. It is then sent again. */
static void detect_lost_deliveries(struct kap_reconcile *v)
{
    const struct kap_alert_table_driver *driver = &v->ts->opts.driver;
    for (size_t i = 0; i < v->alert->nflog_count && driver->has_pending; i++) {
        struct kap_nflog_entry *r = &v->alert->nflog[i];
        struct kap_row_name sent_as = kap_row_get_name(v->alert);
        char group[KAP_GROUP_ID_BYTES];
        if (!kap_nflog_is_pending(r))
            continue;
        if (kap_nflog_is_grouped(v->alert, r))
            sent_as.id = kap_group_write_id(r->destination.address, group);
        /* Another leader may have been sending it, or the alert before a recovery. */
        if (r->queued_ns < v->ts->table.inherited_until_ns)
            kap_nflog_note_possible_levels(r, 1U << (r->level != KAP_LEVEL_OK ? r->level : v->alert->previous));
        if (!driver->has_pending(driver->ctx, sent_as))
            kap_nflog_note_lost_delivery(r);
    }
}

void kap_due_reconcile(struct kap_reconcile *v)
{
    struct kap_active_alert *o = v->alert;
    struct kap_nflog_pass pass = { 0 };
    struct kap_handler *h;
    detect_lost_deliveries(v);
    for (size_t i = 0; (h = kap_topic_handler_at(o->topic, i)); i++)
        reconcile_handler(v, &pass, h);
    kap_groups_reconcile_row(v);
    /* Once the row has ended, pinned destinations get their recoveries (rule 1), and other orphans are removed. */
    for (size_t i = o->nflog_count; i-- > 0 && o->level == KAP_LEVEL_OK;) {
        struct kap_nflog_entry *r = &o->nflog[i];
        const bool pinned = r->destination.options || kap_is_contact(kap_sym_str(r->handler));
        if (pinned && (r->is_open || r->is_uncertain) && !kap_nflog_is_grouped(o, r))
            kap_due_reconcile_recovery(v, r);
        else if (!pinned && kap_nflog_is_orphan(o, r))
            kap_nflog_remove(o, r);
    }
    /* The handlers are up to date now, so the next event gets this level as its previous one. */
    if (o->state->sent_level != o->state->level && (o->state->level || kap_reconcile_get_latest(v)->recoverable) &&
        !kap_reconcile_get_mutes(v))
        o->state->sent_level = o->state->level;
}

void kap_due_assume_nflog(struct kap_reconcile *v)
{
    struct kap_active_alert *o = v->alert;
    struct kap_nflog_pass pass = { 0 };
    struct kap_handler *h;
    for (size_t i = 0; (h = kap_topic_handler_at(o->topic, i)); i++) {
        if (h->type->escalates || kap_handler_has_groups(h))
            continue;
        struct kap_nflog_entry *r = kap_due_ensure_entry(o, &pass, h, kap_due_get_present_destination(v, h), false);
        const bool was_sent = o->assumed_level != o->level || h->rules.end == KAP_END_ALWAYS ||
                              kap_due_matches(v, h, KAP_LEVEL_OK);
        kap_nflog_assume_sent(r, o->assumed_level, o->assumed_level != KAP_LEVEL_OK && was_sent, v->now_ns - 1);
        kap_nflog_compare_level(r, o->state->level);
    }
    kap_convert_escalations(v);
    o->is_nflog_assumed = false;
}
