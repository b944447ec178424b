/* Compares a row with each of its destinations, by the steps of due_notifications.h. This is how a handler catches up
 * after a silence, a refusal or a lost delivery, and gets its reminders. reconcile.c decides when that happens, and
 * table_internal.h describes the exported functions. */
#include "alerts/state/table/due_notifications.h"

#include "alerts/state/conversions/conversions.h"
#include "alerts/state/grouping/groups.h"
#include "alerts/state/lifecycle/absence.h"
#include "base/memory/mem.h"

/* A new handler catches up with an open alert, unless it gets every event and so waits for the next one. */
static void reconcile_handler(struct kap_reconcile *v, struct kap_nflog_pass *pass, struct kap_handler *h)
{
    const enum kap_level level = kap_due_follows_row(v, h) ? v->alert->level : v->alert->state->level;
    /* If the clock was set back, each refusal would seem older than the handler's replacement, and cause another
     * attempt. */
    h->replaces_ns = KAP_MIN(h->replaces_ns, v->now_ns);
    if (h->type->escalates || kap_handler_has_groups(h) || (kap_handler_is_pinned(h) && level == KAP_LEVEL_OK))
        return;
    const bool needs_entry = level != KAP_LEVEL_OK && !h->disabled && !h->type->internal &&
                             (!kap_handler_gets_every_event(h) || h->rules.repeat_ns) &&
                             !(h->match && kap_due_can_omit_entry(v->alert, h, kap_reconcile_get_latest(v), false));
    const size_t nadded = pass->nadded;
    struct kap_nflog_entry *r = kap_due_get_entry(v, pass, h, needs_entry);
    if (!r)
        return;
    if (pass->nadded > nadded && kap_handler_gets_every_event(h))
        kap_nflog_note_skipped(r, level);
    /* An internal handler gets no event again after a merge, because `aggregate` would count that event twice. */
    if (h->type->internal && kap_nflog_is_uncertain(r))
        kap_nflog_note_skipped(r, kap_nflog_get_handled_level(r));
    kap_due_update_destination(v, r, h);
}

/* A restart forgets that a handler was replaced, after which the refusal of an earlier request must not be final. */
static void note_replaced_handler(const struct kap_active_alert *o, struct kap_nflog_entry *r)
{
    const bool is_refused = r->result == KAP_RESULT_REFUSED;
    const struct kap_handler *h = is_refused || kap_nflog_is_pending(r) ? kap_topic_find_handler(o->topic, r->handler)
                                                                        : NULL;
    if (h && (is_refused ? !kap_due_is_refusal_final(r, h) : h->replaces_ns > r->queued_ns))
        r->handler_version = 0;
}

/* A request is missing in the next leader's outbox if its log entry was lost, or was made on the other side of a
 * partition. */
void kap_due_detect_lost_requests(struct kap_reconcile *v)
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
        if (r->queued_ns < v->ts->table.inherited_until_ns) /* Another leader may have been sending the request. */
            kap_nflog_note_possible_levels(r, kap_nflog_get_pending_levels(r, v->alert->previous));
        if (!driver->has_pending(driver->ctx, sent_as) && !kap_absence_awaits_outbox(v, r->queued_ns))
            kap_nflog_note_lost_request(r);
    }
}

/* Returns whether the entry is an orphan that has missed a level. One with a pending request stays, or the result would
 * count for the handler's new address. */
static bool is_obsolete(const struct kap_active_alert *o, const struct kap_nflog_entry *r)
{
    return (o->level == KAP_LEVEL_OK || kap_nflog_get_handled_level(r) != o->state->level) &&
           !kap_nflog_is_pending(r) && kap_nflog_is_orphan(o, r);
}

void kap_due_reconcile(struct kap_reconcile *v)
{
    struct kap_active_alert *o = v->alert;
    struct kap_nflog_pass pass = { 0 };
    struct kap_handler *h;
    for (size_t i = 0; (h = kap_topic_handler_at(o->topic, i)); i++)
        reconcile_handler(v, &pass, h);
    kap_groups_reconcile_row(v);
    /* Pinned destinations get the recovery of an ended row. */
    for (size_t i = o->nflog_count; i-- > 0;) {
        struct kap_nflog_entry *r = &o->nflog[i];
        const bool pinned = r->destination.options || kap_nflog_is_contact(r);
        note_replaced_handler(o, r);
        if (pinned && o->level == KAP_LEVEL_OK && !kap_nflog_has_level(r, KAP_LEVEL_OK) && !kap_nflog_is_grouped(o, r))
            kap_due_reconcile_recovery(v, r);
        else if (!pinned && is_obsolete(o, r))
            kap_nflog_remove(o, r);
    }
    /* The handlers are up to date now, so the next event gets this level as its previous one. */
    if (o->state->sent_level != o->state->level && (o->state->level || kap_reconcile_get_latest(v)->recoverable) &&
        !kap_reconcile_get_mutes(v))
        o->state->sent_level = o->state->level;
}

bool kap_due_assume_nflog(struct kap_topics *ts, struct kap_active_alert *o, int64_t wall_ns)
{
    if (!o->is_nflog_assumed)
        return false;
    KAP_AUTO(kap_reconcile_done) struct kap_reconcile v = { .ts = ts, .alert = o, .now_ns = wall_ns };
    struct kap_nflog_pass pass = { 0 };
    struct kap_handler *h;
    for (size_t i = 0; (h = kap_topic_handler_at(o->topic, i)); i++) {
        if (h->type->escalates || kap_handler_has_groups(h))
            continue;
        struct kap_nflog_entry *r = kap_due_get_entry(&v, &pass, h, true);
        if (o->assumed_level != o->level || h->rules.end == KAP_END_ALWAYS || kap_due_matches(&v, h, KAP_LEVEL_OK))
            kap_nflog_note_arrival(r, o->assumed_level);
        else
            kap_nflog_note_skipped(r, o->assumed_level);
        r->queued_ns = wall_ns - 1;
    }
    kap_convert_escalations(&v);
    o->is_nflog_assumed = false;
    return true;
}
