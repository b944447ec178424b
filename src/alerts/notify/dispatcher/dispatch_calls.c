/* Decides when the dispatcher makes a phone call. A phone takes one call at a time, so calls to one number are kept
 * apart, whichever topics and handlers they come from. All alerts that a handler has by then go into its next call.
 * dispatch_impl.h describes the functions, which are called with the dispatcher's lock held. */
#include "alerts/notify/dispatcher/dispatch_impl.h"

#include "base/memory/mem.h"
#include "base/time/duration.h"

#define GATHER_NS (2 * KAP_S)  /* How long an alert waits for further ones of the same outage. */
#define POLL_NS (250 * KAP_MS) /* How often a queue checks whether another request to its number has ended. */

/* Returns when the number of `hq` may be called next. Of the queues that wait for it, the one whose previous call is
 * the oldest goes first, so that busy topics cannot keep another from calling. */
static int64_t find_free_time(const struct kap_dispatch *d, const struct handler_queue *hq, int64_t now_ns)
{
    int64_t free_ns = 0, delay_ns = 0;
    void *value;
    for (size_t i = 0; kap_map_next(d->handler_queues, &i, NULL, &value);) {
        const struct handler_queue *other = value;
        if (other->called_number != hq->called_number)
            continue;
        free_ns = KAP_MAX(free_ns, other->running ? now_ns + POLL_NS : other->call_ends_ns);
        if (other->pending && other->call_ends_ns < hq->call_ends_ns)
            delay_ns += POLL_NS;
    }
    return free_ns + delay_ns;
}

int64_t dispatch_plan_call(struct kap_dispatch *d, struct handler_queue *hq, const struct kap_handler *h,
                           int64_t oldest_ns)
{
    const int64_t now_ns = dispatch_now(d);
    if (hq->called_number != h->destination.address)
        hq->call_ends_ns = 0;
    hq->called_number = h->destination.address;
    int64_t at_ns = KAP_MAX(oldest_ns + GATHER_NS, hq->call_ends_ns);
    if (at_ns <= now_ns)
        at_ns = find_free_time(d, hq, now_ns);
    return at_ns;
}
