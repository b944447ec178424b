/* Puts points that come late into their place: each waits until the newest is `lateness` ahead of it. What comes out is the same
 * for every order in which the points may have come.
 * Ownership: it owns copies of the points, charged to the node. Threads: the shard's worker. */
#ifndef KAP_STREAM_NODES_LATENESS_H
#define KAP_STREAM_NODES_LATENESS_H

#include "base/heap.h"
#include "stream/runtime/node.h"
#include "stream/runtime/snapshot.h"

struct kap_late_points {
    int64_t lateness_ns;
    int64_t newest_ns;  /* data time; INT64_MIN: nothing came */
    int64_t passed_ns;  /* points that are older come too late */
    int64_t arrived_ns; /* wall clock, of the last one */
    uint64_t seq;
    struct kap_heap waiting;
};

void kap_late_open(struct kap_late_points *l, int64_t lateness_ns);
void kap_late_close(struct kap_late_points *l, struct kap_node *n);
/* False: it comes too late. */
bool kap_late_add(struct kap_late_points *l, struct kap_node *n, const struct kap_point *p);
/* The next point whose turn it is, owned by the caller, to be given back with kap_late_free_point(). NULL: none. `all`: no more is
 * waited for. */
struct kap_point *kap_late_next(struct kap_late_points *l, bool flush);
void kap_late_free_point(struct kap_node *n, struct kap_point *p);

void kap_late_save(const struct kap_late_points *l, struct kap_snap *w);
void kap_late_load(struct kap_late_points *l, struct kap_node *n, struct kap_snap *r);

#endif
