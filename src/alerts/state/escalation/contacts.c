/* Notifies the contacts of one person, and tracks which of them fail. contacts.h has the rules. */
#include "alerts/state/escalation/contacts.h"

#include "alerts/notify/destination.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"

#define FAILING_NS (20 * KAP_S)        /* A contact counts as failed when all attempts have failed for this long. */
#define FAILURE_EXPIRY_NS (60 * KAP_S) /* A failure is forgotten if no further attempt has failed for this long. */
/* How often a row checks the page of its storm (storms.c) while that is not delivered yet. */
#define STORM_POLL_NS (5 * KAP_S)
/* The longest wait of a step for a queued page, which a rate limit or `call-interval` may hold back for an hour. */
#define QUEUE_WAIT_MAX_NS (5 * KAP_MINUTE)
#define ANSWER_NS KAP_MINUTE /* The time that a person needs to answer a call or an SMS. */
#define REDIAL_NS KAP_MINUTE /* The pause after the first unanswered call. Each further one is twice as long. */
enum { REDIALS_MAX = 3 };

/* --- Failures --- */

/* A series of failed attempts to notify one contact, with the wall-clock times of the first and the latest.
 * It is not replicated. */
struct failure {
    int64_t first_ns, latest_ns;
};

/* Failures are recorded for the whole topic, because a service that is down is tried with only one alert at a time. */
void kap_contacts_note_attempt(struct kap_topics *ts, struct kap_topic *t, const struct kap_notification_result *r)
{
    struct failure *f = t->failures ? kap_map_get(t->failures, r->handler) : NULL;
    if (r->result != KAP_RESULT_RETRYING) {
        if (f && r->result != KAP_RESULT_NONE)
            kap_free(kap_map_del(t->failures, r->handler));
        return;
    }
    if (!t->failures)
        t->failures = kap_map_new();
    if (!f)
        (void)kap_map_put(t->failures, r->handler, f = KAP_NEW(struct failure));
    if (r->wall_ns - f->latest_ns > FAILURE_EXPIRY_NS) {
        f->first_ns = r->wall_ns;
        kap_topic_mark_changed(ts, t);
    }
    f->latest_ns = r->wall_ns;
}

/* Repetitions of a contact share their calls, so the result applies to each of them. For the handler of a topic, only
 * the listed result changes, since no escalation would call again. */
bool kap_contacts_note_unanswered(struct kap_topics *ts, struct kap_active_alert *o, struct kap_str handler,
                                  int64_t sent_ns, bool is_undeliverable)
{
    struct kap_handler *contact = kap_is_contact(handler) ? kap_topics_find_contact(ts, handler) : NULL;
    const uint64_t key = contact ? kap_contact_make_key(handler, contact->destination) : 0;
    const struct kap_nflog_entry *own = kap_nflog_find_latest(o, handler);
    bool has_changed = false;
    kap_handler_unref(contact);
    for (size_t i = 0; i < o->nflog_count; i++) {
        struct kap_nflog_entry *r = &o->nflog[i];
        if (!r->is_open || r->queued_ns > sent_ns ||
            !(r == own || (kap_nflog_is_of_contact(r, key) && kap_nflog_was_in_message(r, sent_ns - KAP_S))))
            continue;
        kap_nflog_note_unanswered(r, is_undeliverable, kap_clock_wall(ts->opts.clock));
        has_changed = true;
    }
    return has_changed;
}

/* Returns whether the entry's contact has refused the notification, has not answered, or has been failing for
 * FAILING_NS. If that time has not passed yet, it sets the row's timer for it. */
static bool has_failed(struct kap_reconcile *v, const struct kap_nflog_entry *r)
{
    if (r->nunanswered) /* A further call does not undo that, or the problem would end and return with each one. */
        return true;
    const struct kap_map *failures = v->alert->topic->failures;
    const struct failure *f = failures ? kap_map_get(failures, kap_sym_str(r->handler)) : NULL;
    if (!f || !kap_nflog_is_pending(r))
        return r->result == KAP_RESULT_REFUSED;
    if (v->now_ns - f->first_ns < FAILING_NS)
        kap_reconcile_again(v, f->first_ns + FAILING_NS);
    return v->now_ns - f->first_ns >= FAILING_NS &&
           (f->latest_ns >= r->queued_ns || v->now_ns - f->latest_ns <= FAILURE_EXPIRY_NS);
}

/* --- Notifying --- */

/* Returns whether the contact is enabled, is within its hours, and matches the alert. */
static bool is_contact_eligible(struct kap_reconcile *v, struct kap_handler *h)
{
    return !h->disabled && kap_due_check_hours(v, h) && kap_due_matches(v, h, v->alert->previous);
}

/* Returns whether the contact has to be sent the alert's level. Nobody is called because a level has fallen. */
static bool lacks_level(const struct kap_reconcile *v, const struct kap_nflog_entry *r, const struct kap_handler *h)
{
    return r->is_uncertain || (kap_handler_makes_calls(h) ? r->level < v->alert->level : r->level != v->alert->level);
}

/* Returns when the contact is notified again in this turn, because of its `repeat` or an unanswered call. Returns
 * INT64_MAX if it is not. */
static int64_t get_repetition_time(const struct kap_nflog_entry *r, const struct kap_handler *h, struct kap_turn turn)
{
    const bool is_unanswered = r->result == KAP_RESULT_REFUSED && r->is_unanswered;
    const bool repeats = h->rules.repeat_ns && !turn.is_acknowledged && (r->is_open || is_unanswered);
    const int64_t repeat_ns = repeats ? r->queued_ns + h->rules.repeat_ns : INT64_MAX;
    if (!is_unanswered || !kap_handler_makes_calls(h) || r->nunanswered > REDIALS_MAX)
        return repeat_ns;
    return KAP_MIN(repeat_ns, kap_nflog_get_result_time(r) + (REDIAL_NS << r->nunanswered) / 2);
}

static bool is_due(const struct kap_reconcile *v, const struct kap_nflog_entry *r, const struct kap_handler *h,
                   struct kap_turn turn)
{
    if (r->queued_ns < turn.since_ns || get_repetition_time(r, h, turn) <= v->now_ns)
        return true;
    if (r->result == KAP_RESULT_REFUSED)
        return !kap_due_is_refused(r, h);
    return turn.is_acknowledged ? r->is_uncertain : !r->is_open || lacks_level(v, r, h);
}

bool kap_contacts_notify_one(struct kap_reconcile *v, struct kap_handler *h, struct kap_turn turn)
{
    if (!is_contact_eligible(v, h)) {
        /* A contact that was notified of an acknowledged alert is not replaced when its hours end. */
        const struct kap_nflog_entry *sent = kap_nflog_find(v->alert, h->name, h->destination.address);
        return turn.is_acknowledged && sent && sent->queued_ns >= turn.since_ns && !has_failed(v, sent);
    }
    struct kap_nflog_entry *r = kap_due_ensure_nflog_entry(v, h);
    if (is_due(v, r, h, turn)) {
        if (r->queued_ns < turn.since_ns || !kap_handler_makes_calls(h))
            kap_nflog_forget_unanswered(r);
        kap_due_send(v, r, h, r->level == v->alert->level ? KAP_LEVEL_OK : r->level);
    }
    kap_reconcile_again(v, get_repetition_time(r, h, turn));
    return !has_failed(v, r);
}

/* Does the same as kap_contacts_notify_one(), unless another row has already paged this contact for the alert's storm.
 * That page then stands for this alert's own. */
static bool notify_step_contact(struct kap_reconcile *v, struct kap_handler *h, struct kap_turn turn)
{
    const struct kap_nflog_entry *page = turn.is_acknowledged ? NULL : kap_storm_find_page(v, h);
    if (!page || !is_contact_eligible(v, h))
        return kap_contacts_notify_one(v, h, turn);
    if (kap_nflog_is_pending(page)) /* The result of the page sets only the timer of its own row. */
        kap_reconcile_again(v, v->now_ns + STORM_POLL_NS);
    return !has_failed(v, page);
}

/* Returns whether contact `i` repeats an earlier one that applies to the alert. */
static bool is_repetition(struct kap_reconcile *v, const struct kap_step_person *p, size_t i)
{
    for (size_t k = 0; k < i; k++)
        if (kap_contacts_are_equal(p->contacts[k].handler, p->contacts[i].handler) &&
            is_contact_eligible(v, p->contacts[k].handler))
            return true;
    return false;
}

bool kap_contacts_notify_person(struct kap_reconcile *v, const struct kap_step_person *p, struct kap_turn turn)
{
    bool may_respond = false, has_previous_failed = false, has_working_call = false;
    for (size_t i = 0; i < p->n; i++) {
        struct kap_handler *h = p->contacts[i].handler;
        const bool keeps_time = has_previous_failed && is_repetition(v, p, i);
        int64_t at_ns = turn.start_ns + (has_previous_failed && !keeps_time ? 0 : p->contacts[i].after_ns);
        if (kap_storm_applies(v->ts, h) && !turn.is_acknowledged && !v->is_ending)
            at_ns = KAP_MAX(at_ns, turn.since_ns + KAP_INCIDENT_WAIT_NS);
        if (at_ns > v->now_ns) {
            kap_reconcile_again(v, at_ns);
            if (keeps_time)
                continue;
            return true;
        }
        has_previous_failed = !notify_step_contact(v, h, turn);
        const bool is_call = kap_handler_makes_calls(h);
        has_working_call |= is_call && !has_previous_failed;
        if (!has_previous_failed)
            may_respond = true;
        else if (is_call && !has_working_call && is_contact_eligible(v, h))
            may_respond = false;
    }
    return may_respond;
}

int64_t kap_contacts_get_answer_deadline(struct kap_reconcile *v, const struct kap_step_person *p, int64_t step_ns,
                                         int64_t until_ns)
{
    int64_t deadline_ns = 0;
    for (size_t i = 0; i < p->n; i++) {
        const struct kap_handler *h = p->contacts[i].handler;
        const struct kap_nflog_entry *r = kap_nflog_find(v->alert, h->name, h->destination.address);
        const int64_t answer_ns = KAP_MIN(step_ns - p->contacts[i].after_ns, ANSWER_NS);
        if (!r || !r->is_open || answer_ns <= 0 || r->queued_ns > until_ns || has_failed(v, r))
            continue;
        if (r->result == KAP_RESULT_QUEUED) /* The result of the page will set the row's timer. */
            deadline_ns = KAP_MAX(deadline_ns, r->queued_ns + QUEUE_WAIT_MAX_NS);
        else if (r->result == KAP_RESULT_SENT && kap_handler_uses_phone(h))
            deadline_ns = KAP_MAX(deadline_ns, kap_nflog_get_result_time(r) + answer_ns);
    }
    return deadline_ns;
}

/* A contact that may only have missed the recovery of the previous episode is not disturbed for that, as it will get
 * the recovery of this one. */
void kap_contacts_send_updates(struct kap_reconcile *v)
{
    for (size_t i = 0; i < v->alert->nflog_count; i++) {
        struct kap_nflog_entry *r = &v->alert->nflog[i];
        const bool differs = r->is_open && (r->level != v->alert->level || r->is_uncertain);
        struct kap_handler *h = differs && kap_is_contact(kap_sym_str(r->handler))
                                    ? kap_topics_find_contact(v->ts, kap_sym_str(r->handler))
                                    : NULL;
        if (h && lacks_level(v, r, h) && h->destination.address == r->destination.address &&
            !kap_due_is_refused(r, h) && is_contact_eligible(v, h))
            kap_due_send(v, r, h, r->level == v->alert->level ? KAP_LEVEL_OK : r->level);
        kap_handler_unref(h);
    }
}
