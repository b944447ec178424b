/* An ordered set of the positions of announced events. Some alert handlers get all events in order, but an event is
 * queued for delivery only after the previous one of its event ID has been delivered. So its position (`order`) is
 * announced earlier, and the dispatcher keeps it here to know whether an earlier event is still to come.
 *
 * Operations take constant time while positions are added and removed roughly in order. Ownership: an embedded struct,
 * which is empty when zeroed. Threads: the caller serialises access. */
#ifndef KAP_ALERTS_NOTIFY_AWAITED_EVENTS_H
#define KAP_ALERTS_NOTIFY_AWAITED_EVENTS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct kap_awaited {
    struct kap_awaited_entry {
        uint64_t order;
        /* The position was removed. The entry stays until all before it are removed too. */
        bool is_removed;
        /* Sorted by `order`. */
    } * v;
    /* The entries in use are those from index `first` to `n` - 1. */
    size_t first, n, cap;
    /* Since when the lowest position has been the lowest. */
    int64_t since_ns;
};

/* Adds a position, unless the set has it. If the set is full, with 65,536 entries, the lowest one is dropped. */
void kap_awaited_add(struct kap_awaited *a, uint64_t order, int64_t now_ns);
/* Removes a position, because its event has been queued. Ignores an unknown one. */
void kap_awaited_remove(struct kap_awaited *a, uint64_t order, int64_t now_ns);
/* Removes all positions below `order`. */
void kap_awaited_skip(struct kap_awaited *a, uint64_t order, int64_t now_ns);
/* Returns the lowest position, or UINT64_MAX if the set is empty. */
uint64_t kap_awaited_first(const struct kap_awaited *a);
void kap_awaited_done(struct kap_awaited *a);

#endif
