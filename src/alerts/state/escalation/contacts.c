/* Notifies the contacts of one person, and tracks which of them fail. contacts.h has the rules. */
#include "alerts/state/escalation/contacts.h"

#include "alerts/notify/destination.h"
#include "alerts/state/escalation/pages.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"

#define FAILING_NS (20 * KAP_S)        /* A contact counts as failed when all attempts have failed for this long. */
#define FAILURE_EXPIRY_NS (60 * KAP_S) /* A failure is forgotten if no further attempt has failed for this long. */
/* How long a row waits for another row of its alert to page a contact that both are about to page. */
#define SHARED_PAGE_WAIT_NS KAP_S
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
 * the listed result changes, since no escalation would call again. A call without the key matters only if it has
 * asked a contact for an answer that is still missing. */
bool kap_contacts_note_unanswered(struct kap_topics *ts, struct kap_active_alert *o, struct kap_str handler,
                                  int64_t sent_ns, enum kap_miss miss)
{
    const int64_t wall_ns = kap_clock_wall(ts->opts.clock);
    if (miss == KAP_MISS_NO_KEY && (!kap_is_contact(handler) || kap_row_is_answered(ts, o, wall_ns)))
        return false;
    struct kap_handler *contact = kap_is_contact(handler) ? kap_topics_find_contact(ts, handler) : NULL;
    const uint64_t key = contact ? kap_contact_make_key(handler, contact->destination) : 0;
    const struct kap_nflog_entry *own = kap_nflog_find_latest(o, handler);
    bool has_changed = false;
    kap_handler_unref(contact);
    for (size_t i = 0; i < o->nflog_count; i++) {
        struct kap_nflog_entry *r = &o->nflog[i];
        if (!kap_nflog_is_open(r) || r->queued_ns > sent_ns ||
            !(r == own || (kap_nflog_is_of_contact(r, key) && kap_nflog_was_in_message(r, sent_ns - KAP_S))))
            continue;
        kap_nflog_note_unanswered(r, miss, wall_ns);
        has_changed = true;
    }
    struct kap_active_alert *row;
    for (size_t at = 0; has_changed && (row = kap_row_next_of_alert(ts, o, &at));)
        kap_row_set_timer(ts, row, 0);
    return has_changed;
}

/* Returns whether the entry's service has refused the notification, or has been failing for FAILING_NS. If that time
 * has not passed yet, it sets the row's timer for it. */
static bool has_service_failed(struct kap_reconcile *v, const struct kap_nflog_entry *r)
{
    const struct kap_map *failures = v->alert->topic->failures;
    const struct failure *f = failures ? kap_map_get(failures, kap_sym_str(r->handler)) : NULL;
    if (!f || !kap_nflog_is_pending(r))
        return r->result == KAP_RESULT_REFUSED && !r->is_unanswered;
    if (v->now_ns - f->first_ns < FAILING_NS)
        kap_reconcile_again(v, f->first_ns + FAILING_NS);
    return v->now_ns - f->first_ns >= FAILING_NS &&
           (f->latest_ns >= r->queued_ns || v->now_ns - f->latest_ns <= FAILURE_EXPIRY_NS);
}

/* A further call does not undo an unanswered one, or the problem would end and return with each call. */
static enum kap_reach get_reach(struct kap_reconcile *v, const struct kap_nflog_entry *r)
{
    if ((r->nunanswered && r->miss != KAP_MISS_NO_KEY) || has_service_failed(v, r))
        return KAP_REACH_NONE;
    return r->nunanswered ? KAP_REACH_DOUBTFUL : KAP_REACH_LIKELY;
}

/* --- Notifying --- */

/* How much a contact disturbs its person. */
enum intrusion { MESSAGE, PAGING_SERVICE, CALL };

static enum intrusion get_intrusion(const struct kap_handler *h)
{
    if (kap_handler_makes_calls(h))
        return CALL;
    return h->type->deliver == KAP_DELIVER_INCIDENT ? PAGING_SERVICE : MESSAGE;
}

/* Returns whether the contact is enabled, is within its hours, and matches the alert. */
static bool is_contact_eligible(struct kap_reconcile *v, struct kap_handler *h)
{
    return !h->disabled && kap_due_check_hours(v, h) && kap_due_matches(v, h, v->alert->previous);
}

/* Returns the bits (1 << level) of the levels that the contact may have. Nobody is called because a level has fallen.
 */
static unsigned get_wanted_levels(const struct kap_reconcile *v, const struct kap_handler *h)
{
    return (kap_handler_makes_calls(h) ? ~0U : 1U) << v->alert->level;
}

/* Returns when the contact is notified again in this turn, because of its `repeat` or an unanswered call. Returns
 * INT64_MAX if it is not. */
static int64_t get_repetition_time(const struct kap_nflog_entry *r, const struct kap_handler *h, struct kap_turn turn)
{
    const bool is_unanswered = r->result == KAP_RESULT_REFUSED && r->is_unanswered;
    const bool repeats = h->rules.repeat_ns && !turn.is_acknowledged && (kap_nflog_is_open(r) || is_unanswered);
    const int64_t repeat_ns = repeats ? r->queued_ns + h->rules.repeat_ns : INT64_MAX;
    if (!is_unanswered || !kap_handler_makes_calls(h) || r->nunanswered > REDIALS_MAX)
        return repeat_ns;
    return KAP_MIN(repeat_ns, kap_nflog_get_result_time(r) + (REDIAL_NS << r->nunanswered) / 2);
}

/* Returns whether the person has to be paged anew, and not just to learn of a change. */
static bool is_page_due(const struct kap_reconcile *v, const struct kap_nflog_entry *r, const struct kap_handler *h,
                        struct kap_turn turn)
{
    return r->queued_ns < turn.since_ns || get_repetition_time(r, h, turn) <= v->now_ns;
}

static bool has_paged(const struct kap_nflog_entry *r)
{
    return r && (kap_nflog_is_open(r) || r->nunanswered);
}

/* Returns the entry by which another row of the alert has paged the contact, unless this row has done so too. A page
 * that has been answered does not tell its person that this row still needs an answer. */
static const struct kap_nflog_entry *find_page_of_other_row(const struct kap_reconcile *v, const struct kap_handler *h,
                                                            struct kap_turn turn)
{
    const struct kap_active_alert *row;
    if (has_paged(kap_nflog_find(v->alert, h->name, h->destination.address)))
        return NULL;
    for (size_t at = 0; (row = kap_row_next_of_alert(v->ts, v->alert, &at));) {
        const struct kap_nflog_entry *r = kap_nflog_find(row, h->name, h->destination.address);
        if (has_paged(r) && (turn.is_acknowledged || !kap_row_is_answered(v->ts, row, v->now_ns)))
            return r;
    }
    return NULL;
}

/* Returns whether another row's page is recent and severe enough to stand for this row's own. */
static bool covers_turn(const struct kap_reconcile *v, const struct kap_nflog_entry *page, struct kap_turn turn)
{
    return page->queued_ns >= turn.start_ns - KAP_RECENT_PAGE_NS && !kap_nflog_is_uncertain(page) &&
           (kap_nflog_get_handled_level(page) >= v->alert->level || page->nunanswered);
}

/* Returns the reach of another row's page that stands for this row's own. */
static enum kap_reach follow_shared_page(struct kap_reconcile *v, const struct kap_nflog_entry *page)
{
    if (kap_nflog_is_pending(page)) /* The result of the page sets only the timer of its own row. */
        kap_reconcile_again(v, v->now_ns + KAP_ROW_POLL_NS);
    return get_reach(v, page);
}

/* Notifies a contact whose time has come at `due_ns`, unless it has a page for this turn. That may also be the page of
 * the alert's storm, or of another row of the alert. */
static enum kap_reach notify_contact(struct kap_reconcile *v, struct kap_handler *h, struct kap_turn turn,
                                     int64_t due_ns)
{
    if (!is_contact_eligible(v, h)) {
        /* A contact that was notified of an acknowledged alert is not replaced when its hours end. */
        const struct kap_nflog_entry *sent = kap_nflog_find(v->alert, h->name, h->destination.address);
        return turn.is_acknowledged && sent && sent->queued_ns >= turn.since_ns ? get_reach(v, sent) : KAP_REACH_NONE;
    }
    const struct kap_nflog_entry *page = turn.is_acknowledged ? NULL : kap_storm_find_page(v, h);
    if (page)
        return follow_shared_page(v, page);
    page = find_page_of_other_row(v, h, turn);
    if (page && covers_turn(v, page, turn))
        return follow_shared_page(v, page);
    if (page && v->now_ns < due_ns + SHARED_PAGE_WAIT_NS && !v->is_ending) {
        kap_reconcile_again(v, due_ns + SHARED_PAGE_WAIT_NS);
        return KAP_REACH_LIKELY;
    }
    struct kap_nflog_entry *r = kap_due_get_entry(v, &(struct kap_nflog_pass){ 0 }, h, true);
    const struct kap_wanted wanted = { turn.is_acknowledged ? ~0U : get_wanted_levels(v, h),
                                       is_page_due(v, r, h, turn) };
    if (kap_due_lacks(r, h, wanted)) {
        if (r->queued_ns < turn.since_ns || !kap_handler_makes_calls(h))
            kap_nflog_forget_unanswered(r);
        kap_due_send(v, r, h, NULL);
        if (wanted.sends_anyway && get_intrusion(h) == PAGING_SERVICE)
            kap_incident_prepare_page(v, r);
    }
    kap_reconcile_again(v, get_repetition_time(r, h, turn));
    return get_reach(v, r);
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

enum kap_reach kap_contacts_notify_person(struct kap_reconcile *v, const struct kap_step_person *p,
                                          struct kap_turn turn)
{
    enum kap_reach of_person = KAP_REACH_NONE, of_calls = KAP_REACH_NONE;
    bool has_previous_failed = false;
    for (size_t i = 0; i < p->n; i++) {
        struct kap_handler *h = p->contacts[i].handler;
        const bool keeps_time = has_previous_failed && is_repetition(v, p, i);
        int64_t at_ns = turn.start_ns + (has_previous_failed && !keeps_time ? 0 : kap_step_get_contact_delay(p, i));
        if (kap_storm_applies(v->ts, h) && !turn.is_acknowledged && !v->is_ending)
            at_ns = KAP_MAX(at_ns, turn.since_ns + KAP_INCIDENT_WAIT_NS);
        if (at_ns > v->now_ns) {
            kap_reconcile_again(v, at_ns);
            if (keeps_time)
                continue;
            return KAP_REACH_LIKELY;
        }
        const enum kap_reach reach = notify_contact(v, h, turn, at_ns);
        has_previous_failed = reach == KAP_REACH_NONE;
        if (kap_handler_makes_calls(h) && (!has_previous_failed || is_contact_eligible(v, h)))
            of_person = of_calls = KAP_MAX(of_calls, reach);
        else
            of_person = KAP_MAX(of_person, reach);
    }
    return of_person;
}

void kap_contacts_notify_one(struct kap_reconcile *v, struct kap_handler *h, struct kap_turn turn)
{
    if (turn.start_ns > v->now_ns)
        kap_reconcile_again(v, turn.start_ns);
    else
        (void)notify_contact(v, h, turn, turn.start_ns);
}

void kap_contacts_inform_person(struct kap_reconcile *v, const struct kap_step_person *p, struct kap_turn turn)
{
    for (enum intrusion intrusion = MESSAGE; intrusion <= CALL; intrusion++)
        for (size_t i = 0; i < p->n; i++)
            if (get_intrusion(p->contacts[i].handler) == intrusion &&
                notify_contact(v, p->contacts[i].handler, turn, turn.start_ns) != KAP_REACH_NONE)
                return;
}

bool kap_contacts_keep_repeating(struct kap_reconcile *v, const struct kap_step_person *p)
{
    for (size_t i = 0; i < p->n; i++)
        if (p->contacts[i].handler->rules.repeat_ns && is_contact_eligible(v, p->contacts[i].handler))
            return true;
    return false;
}

int64_t kap_contacts_get_answer_deadline(struct kap_reconcile *v, const struct kap_step_person *p, int64_t step_ns,
                                         int64_t until_ns)
{
    int64_t deadline_ns = 0;
    for (size_t i = 0; i < p->n; i++) {
        const struct kap_handler *h = p->contacts[i].handler;
        const struct kap_nflog_entry *r = kap_nflog_find(v->alert, h->name, h->destination.address);
        const int64_t answer_ns = KAP_MIN(step_ns - kap_step_get_contact_delay(p, i), ANSWER_NS);
        if (!r || !kap_nflog_is_open(r) || answer_ns <= 0 || r->queued_ns > until_ns ||
            get_reach(v, r) != KAP_REACH_LIKELY)
            continue;
        if (r->result == KAP_RESULT_QUEUED) /* The result of the page will set the row's timer. */
            deadline_ns = KAP_MAX(deadline_ns, r->queued_ns + QUEUE_WAIT_MAX_NS);
        else if (r->result == KAP_RESULT_SENT && kap_handler_uses_phone(h))
            deadline_ns = KAP_MAX(deadline_ns, kap_nflog_get_result_time(r) + answer_ns);
    }
    return deadline_ns;
}

bool kap_contacts_is_person_deleted(const struct kap_topics *ts, struct kap_str handler)
{
    if (!kap_is_contact(handler) || !ts->schedules.person)
        return false;
    const char *slash = memchr(handler.p, '/', handler.n);
    struct kap_steps *step = ts->schedules.person(ts->schedules.ctx, kap_strn(handler.p, (size_t)(slash - handler.p)));
    const bool is_deleted = step->v[0].n == 0;
    kap_steps_free(step);
    return is_deleted;
}

/* A contact that may only have missed the recovery of the previous episode is not disturbed for that, as it will get
 * the recovery of this one. */
void kap_contacts_send_updates(struct kap_reconcile *v)
{
    for (size_t i = 0; i < v->alert->nflog_count; i++) {
        struct kap_nflog_entry *r = &v->alert->nflog[i];
        const bool differs = kap_nflog_is_open(r) && !kap_nflog_has_level(r, v->alert->level);
        struct kap_handler *h = differs && kap_is_contact(kap_sym_str(r->handler))
                                    ? kap_topics_find_contact(v->ts, kap_sym_str(r->handler))
                                    : NULL;
        if (h && kap_due_lacks(r, h, (struct kap_wanted){ get_wanted_levels(v, h) }) &&
            h->destination.address == r->destination.address && is_contact_eligible(v, h)) {
            kap_nflog_forget_unanswered(r); /* The earlier calls may have been about another outage. */
            kap_due_send(v, r, h, NULL);
        }
        kap_handler_unref(h);
    }
}
