/* Events with failed deliveries, until these have ended, whichever member delivers them. Shows operators the failure
 * between two attempts.
 * Ownership: everything is copied. Threads: all. */
#ifndef KAP_ALERTS_NOTIFY_FAILING_EVENTS_H
#define KAP_ALERTS_NOTIFY_FAILING_EVENTS_H

#include "alerts/state/event.h"

struct kap_failing;

struct kap_failing *kap_failing_new(void);
void kap_failing_free(struct kap_failing *f); /* NULL is fine */

/* Adds an event after a failed attempt. */
void kap_failing_add(struct kap_failing *f, const struct kap_event *ev, struct kap_str handler, int64_t now_ns);
/* The delivery of the event with this key by that handler has ended; handler "": by all handlers. */
void kap_failing_end(struct kap_failing *f, const uint64_t key[2], struct kap_str handler);
/* Returns their number for a handler of a topic; *ret_since_ns is when the first attempt at the oldest one failed. */
size_t kap_failing_count(struct kap_failing *f, struct kap_str topic, struct kap_str handler, int64_t now_ns,
                         int64_t *ret_since_ns);

#endif
