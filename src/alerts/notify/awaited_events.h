/* Positions of events that were announced to a handler and are not queued for delivery yet, because an event waits for
 * the previous one of its event ID. Cost: constant while positions are added and removed roughly in order.
 * Ownership: a plain struct, empty when it is zero. Threads: one at a time. */
#ifndef KAP_ALERTS_NOTIFY_AWAITED_EVENTS_H
#define KAP_ALERTS_NOTIFY_AWAITED_EVENTS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct kap_awaited {
    struct kap_awaited_entry {
        uint64_t order;
        bool is_removed;
    } * v; /* by order */
    size_t first, n, cap;
    int64_t since_ns; /* when the first one became the first */
};

/* Holds at most 65,536 positions; then the first ones are removed. */
void kap_awaited_add(struct kap_awaited *a, uint64_t order, int64_t now_ns);
/* Removes a position; unknown ones are ignored. */
void kap_awaited_remove(struct kap_awaited *a, uint64_t order, int64_t now_ns);
/* Removes all positions before this one. */
void kap_awaited_skip(struct kap_awaited *a, uint64_t order, int64_t now_ns);
uint64_t kap_awaited_first(const struct kap_awaited *a); /* UINT64_MAX: there is none */
void kap_awaited_done(struct kap_awaited *a);

#endif
