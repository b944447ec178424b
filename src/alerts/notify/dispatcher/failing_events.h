/* Tracks the alert events whose delivery has failed and is not over yet, so that operators can see which handlers are
 * stuck. The dispatcher cannot tell that by itself: between two attempts it may not have the event, and another member
 * may make the next attempt. cluster/alerts adds an event after each failed attempt, and removes it when the delivery
 * has ended on any member.
 *
 * Ownership: arguments are copied. Threads: thread-safe. */
#ifndef KAP_ALERTS_NOTIFY_FAILING_EVENTS_H
#define KAP_ALERTS_NOTIFY_FAILING_EVENTS_H

#include "alerts/state/events/event.h"

struct kap_failing;

struct kap_failing *kap_failing_new(void);
void kap_failing_free(struct kap_failing *f); /* Accepts NULL. */

/* Records a failed attempt to send the event to the handler. While 10,000 deliveries are tracked, further ones are
 * ignored. */
void kap_failing_add(struct kap_failing *f, const struct kap_event *ev, struct kap_str handler, int64_t now_ns);
/* Removes the delivery of the event with this `key` (kap_event.key) to the handler. An empty `handler` means all
 * handlers. */
void kap_failing_end(struct kap_failing *f, const uint64_t key[2], struct kap_str handler);
/* Returns the number of a handler's deliveries that have failed recently. If there are any, sets `ret_since_ns` to the
 * time of their earliest failure. */
size_t kap_failing_count(struct kap_failing *f, struct kap_str topic, struct kap_str handler, int64_t now_ns,
                         int64_t *ret_since_ns);

#endif
