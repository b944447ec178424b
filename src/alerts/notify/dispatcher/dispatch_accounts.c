/* Lets pages go first at a service that limits the rate of a whole account, as ntfy does. The retries of a hundred
 * warnings would otherwise take each request that the limit allows. So when a page gets the status 429, the less urgent
 * messages of that account wait until the page has been tried again. A page is a critical alert, or any open alert for
 * a contact. dispatch_impl.h describes the functions, which are called with the dispatcher's lock held. */
#include "alerts/notify/dispatcher/dispatch_impl.h"

#include "alerts/notify/destination.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"

#define ATTEMPT_NS (2 * KAP_S) /* The time that is left for the retry of the page. */
/* Others wait only for a page that is younger than this, since the limit may apply to just its recipient. */
#define WAIT_MAX_NS (2 * KAP_MINUTE)

/* The most urgent page that waits for the rate limit of an account. */
struct limited_account {
    unsigned priority;
    int64_t until_ns;
    /* Identifies the page's send queue, which may have been freed. */
    uintptr_t send_queue;
};

/* Orders messages by their level. At the same level, a contact comes before a channel. */
static unsigned get_priority(const struct id_queue *q, const struct kap_handler *h)
{
    return 2U * KAP_MAX(q->urgency, q->first->ev->level) + kap_is_contact(h->id);
}

void dispatch_note_rate_limit(struct kap_dispatch *d, const struct id_queue *q, const struct kap_handler *h)
{
    struct send_queue *sq = q->handler_queue->send_queue;
    sq->is_rate_limited |= h->rules.deliver == KAP_DELIVER_INCIDENT;
    const int64_t retry_ns = KAP_MAX(KAP_MAX(q->wakeup.at_ns, q->track->retry_at_ns), sq->retry_after_ns);
    const int64_t until_ns = KAP_MIN(retry_ns + ATTEMPT_NS, q->first->arrived_ns + WAIT_MAX_NS);
    if (until_ns <= dispatch_now(d) || (q->urgency == KAP_LEVEL_OK && q->first->ev->level != KAP_LEVEL_CRITICAL))
        return;
    const uint64_t hash = kap_destination_hash_account(h);
    const struct kap_str key = kap_strn((const char *)&hash, sizeof hash);
    const unsigned priority = get_priority(q, h);
    struct limited_account *a = kap_map_get(d->limited_accounts, key);
    if (!a)
        kap_map_put(d->limited_accounts, key, a = KAP_NEW(struct limited_account));
    if (a->until_ns <= dispatch_now(d) || priority > a->priority || (priority == a->priority && until_ns > a->until_ns))
        *a = (struct limited_account){ priority, until_ns, (uintptr_t)sq };
}

int64_t dispatch_get_account_wait(struct kap_dispatch *d, const struct id_queue *q, const struct kap_handler *h)
{
    if (kap_map_len(d->limited_accounts) == 0 || !h || h->rules.deliver != KAP_DELIVER_NEWEST)
        return 0;
    const uint64_t hash = kap_destination_hash_account(h);
    const struct kap_str key = kap_strn((const char *)&hash, sizeof hash);
    const struct limited_account *a = kap_map_get(d->limited_accounts, key);
    if (!a || a->until_ns <= dispatch_now(d)) {
        kap_free(kap_map_del(d->limited_accounts, key));
        return 0;
    }
    /* A send queue that is not shared keeps its order, so the page may be waiting behind `q`. */
    const struct send_queue *sq = q->handler_queue->send_queue;
    return get_priority(q, h) < a->priority && (sq->is_shared || a->send_queue != (uintptr_t)sq) ? a->until_ns : 0;
}
