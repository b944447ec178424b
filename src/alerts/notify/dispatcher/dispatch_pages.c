/* The rules of the dispatcher's shared send queues. A person has one phone, whichever topics alert. So each contact has
 * one send queue for all topics, and each phone number has one for all calls. The worst alert goes first, and takes the
 * others with it. dispatch_impl.h describes the functions, which are called with the dispatcher's lock held. */
#include "alerts/notify/dispatcher/dispatch_impl.h"

#include "alerts/notify/destination.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"

#define CALL_GATHER_NS (2 * KAP_S)     /* How long a call waits for further alerts of the same outage. */
#define CRITICAL_PAUSE_NS (10 * KAP_S) /* The longest pause between two messages with critical alerts. */
#define WARNING_WAIT_NS KAP_MINUTE     /* The longest that a pause delays any other open alert. */
#define SORT_INTERVAL_NS KAP_S         /* How often a waiting queue looks for alerts that have got worse. */
#define REPLACEMENT_NS (250 * KAP_MS)  /* The time that the caller needs to queue the event after a dropped one. */
enum { REPLACEMENT_WAITS_MAX = 12 };

/* Services with incidents are left out. Several topics may report one incident there, so its events must stay in
 * order. */
static bool has_shared_queue(const struct kap_handler *h)
{
    return kap_handler_makes_calls(h) || (kap_is_contact(h->id) && h->rules.deliver != KAP_DELIVER_INCIDENT &&
                                          h->type->deliver != KAP_DELIVER_INCIDENT && !h->type->send_many);
}

static struct send_queue *ensure_shared_queue(struct kap_dispatch *d, const struct kap_handler *h)
{
    const uint64_t hash = kap_handler_makes_calls(h) ? h->destination.address
                                                     : kap_contact_make_key(h->id, h->destination);
    const struct kap_str key = kap_strn((const char *)&hash, sizeof hash);
    struct send_queue *sq = kap_map_get(d->shared_queues, key);
    if (sq)
        return sq;
    sq = KAP_NEW(struct send_queue);
    dispatch_init_send_queue(sq);
    sq->is_shared = true;
    sq->is_for_phone = kap_handler_uses_phone(h);
    kap_map_put(d->shared_queues, key, sq);
    return sq;
}

struct send_queue *dispatch_choose_send_queue(struct kap_dispatch *d, struct handler_queue *hq)
{
    struct kap_handler *h = dispatch_find_handler(d, hq);
    struct send_queue *sq = h && has_shared_queue(h) ? ensure_shared_queue(d, h) : &hq->own_send_queue;
    kap_handler_unref(h);
    return sq;
}

/* --- Order and time --- */

static bool is_sorted_by_urgency(const struct send_queue *sq)
{
    return sq->is_shared || sq->is_rate_limited;
}

/* The caller queues the next event of an alert only when the previous one has ended. So a recovery is urgent if its
 * alert is critical again. */
enum kap_level dispatch_get_urgency(const struct kap_dispatch *d, const struct id_queue *q)
{
    const struct kap_event *ev = q->first->ev;
    if (!is_sorted_by_urgency(q->handler_queue->send_queue))
        return KAP_LEVEL_OK;
    if (ev->level == KAP_LEVEL_CRITICAL)
        return ev->level;
    const enum kap_level present = kap_topics_get_row_level(d->opts.topics, (struct kap_row_name){ ev->topic, ev->id });
    return KAP_MAX(ev->level, present);
}

static void sort_track(const struct kap_dispatch *d, struct track *t)
{
    struct kap_heap unsorted = t->ready;
    kap_heap_init(&t->ready, unsorted.cmp, unsorted.moved);
    for (size_t i = 0; i < unsorted.n; i++) {
        struct id_queue *q = unsorted.items[i];
        q->urgency = dispatch_get_urgency(d, q);
        kap_heap_push(&t->ready, q);
    }
    kap_heap_done(&unsorted);
}

int64_t dispatch_sort_pages(const struct kap_dispatch *d, struct send_queue *sq)
{
    if (!is_sorted_by_urgency(sq))
        return INT64_MAX;
    if (dispatch_now(d) - sq->sorted_ns >= SORT_INTERVAL_NS) {
        sort_track(d, &sq->first_attempts);
        sort_track(d, &sq->retries);
        sq->sorted_ns = dispatch_now(d);
    }
    return sq->sorted_ns + SORT_INTERVAL_NS;
}

int64_t dispatch_plan_call(const struct id_queue *q)
{
    return KAP_MAX(q->first->arrived_ns + CALL_GATHER_NS, q->handler_queue->send_queue->call_ends_ns);
}

int64_t dispatch_get_page_deadline(const struct id_queue *q)
{
    /* An alert that has missed the latest message, as it waited behind its own recovery, waits for no second pause. */
    const int64_t since_ns = KAP_MIN(q->handler_queue->send_queue->last_critical_ns, q->first->arrived_ns);
    if (q->urgency == KAP_LEVEL_CRITICAL)
        return KAP_MAX(q->first->arrived_ns + KAP_BURST_GATHER_NS, since_ns + CRITICAL_PAUSE_NS);
    return q->urgency == KAP_LEVEL_OK ? INT64_MAX : q->first->arrived_ns + WARNING_WAIT_NS;
}

/* --- The contents of a job --- */

/* A message acknowledges in the name of one receiver, so two people who share a phone get separate calls. */
bool dispatch_can_share_job(const struct kap_dispatch *d, const struct handler_queue *hq, const struct kap_handler *h,
                            const struct handler_queue *other)
{
    if (other == hq || !h || !kap_is_contact(h->id))
        return other == hq;
    struct kap_handler *theirs = dispatch_find_handler(d, other);
    const bool ret = theirs && kap_contacts_are_equal(h, theirs);
    kap_handler_unref(theirs);
    return ret;
}

/* A contact that is missing in such a queue was deleted after its page was queued. Retrying that page would hold back
 * all others to the same phone, so it is dropped, and the table notifies the person's remaining contacts. */
static bool is_for_phone_contact(const struct handler_queue *hq)
{
    return hq->send_queue->is_for_phone && kap_is_contact(kap_str(hq->handler));
}

static enum kap_page_state check_page(const struct kap_dispatch *d, const struct id_queue *q)
{
    if (kap_topics_is_queued_again(d->opts.topics, q->first->ev, kap_str(q->handler_queue->handler)))
        return KAP_PAGE_REPLACED;
    struct kap_handler *h = dispatch_find_handler(d, q->handler_queue);
    if (!h && is_for_phone_contact(q->handler_queue))
        return KAP_PAGE_OBSOLETE;
    const enum kap_page_state state = kap_pages_are_checked(h) ? kap_page_check(d->opts.topics, q->first->ev, h,
                                                                                dispatch_now(d) - q->first->arrived_ns)
                                                               : KAP_PAGE_DUE;
    kap_handler_unref(h);
    return state;
}

void dispatch_check_pages(struct kap_dispatch *d, struct job *j)
{
    struct send_queue *sq = j->send_queue;
    bool are_all_due = true, has_replaced = false;
    if (j->handler && kap_handler_forwards(j->handler))
        return;
    if (j->handler ? !kap_pages_are_checked(j->handler) && j->handler->rules.deliver < KAP_DELIVER_NEWEST
                   : !sq->is_for_phone)
        return; /* The handler gets every event. */
    for (size_t i = 0; i < j->n; i++) {
        j->attempts[i].state = check_page(d, j->attempts[i].queue);
        are_all_due &= j->attempts[i].state == KAP_PAGE_DUE;
        has_replaced |= j->attempts[i].state == KAP_PAGE_REPLACED;
    }
    if (are_all_due) {
        sq->nreplacement_waits = 0;
        return;
    }
    size_t n = 0;
    for (size_t i = 0; i < j->n; i++) {
        if (j->attempts[i].state == KAP_PAGE_DUE)
            dispatch_make_ready(d, j->attempts[i].queue);
        else
            j->attempts[n++] = j->attempts[i];
    }
    j->n = n;
    /* Without this wait, a warning that has become critical would miss the call that it has waited for. An alert may
     * have several outdated events. The waits are limited, so that one that keeps changing cannot hold the others
     * back. */
    if (has_replaced && sq->nreplacement_waits < REPLACEMENT_WAITS_MAX) {
        sq->nreplacement_waits++;
        sq->retry_after_ns = dispatch_now(d) + REPLACEMENT_NS;
    }
}
