/* Numbers the equal points that this member receives, so that the cluster can distinguish a repeated point from a copy.
 *
 * A client may send the same point to one member twice, and it then counts twice, as on a single server. A client may
 * also send each point to all members, and it then counts once. So each member numbers its equal points 0, 1, 2.. in
 * their dedup markers (dedup_markers.h), and the cluster counts each number once. If a write is not confirmed, its
 * numbers are released, as its client will repeat it.
 *
 * Ownership: struct kap_arrivals is embedded by value, and is empty when zeroed. Threads: one at a time. */
#ifndef KAP_CLUSTER_INPUT_ARRIVALS_H
#define KAP_CLUSTER_INPUT_ARRIVALS_H

#include "cluster/input/dedup_window.h"

#include <sys/queue.h>

/* The dedup keys and markers of the points of one write. If it is zeroed, the points get no numbers. The write is open
 * from its numbering until its client gets the result. */
struct kap_dedup_write {
    /* One key for each point. */
    struct kap_dedup_key *keys;
    /* One marker for each point. Before the numbering, `earlier` may hold a number at which to continue if this
     * member's count is lower. */
    struct kap_dedup_marker *markers;
    size_t n;
    /* Reports whether the client has stopped waiting, and is called with `ctx`. NULL if there is no client. */
    bool (*has_client_left)(void *ctx);
    void *ctx;

    /* While the write is open, the number of its first record in the table. Otherwise 0. */
    uint64_t first_record;
    LIST_ENTRY(kap_dedup_write) link;
};

struct kap_arrivals {
    /* How often this member has received each recent point. It is NULL until it is needed, and the owner frees it. */
    struct kap_dedup_window *table;
    /* The writes whose clients have no response yet, the newest first. */
    LIST_HEAD(kap_dedup_writes, kap_dedup_write) open;
    /* The position (a time in the replicated log) at which the latest write was numbered. */
    kap_position position;
};

/* Returns true if this member has already received one of the points. Also closes the open writes that may contain
 * these points and whose clients have left, which releases their numbers. */
bool kap_arrivals_find_repeats(struct kap_arrivals *a, const struct kap_dedup_write *t);
/* Sets `earlier` in each marker to the number of equal points that this member has received before, and opens the write
 * if it has a client. `position` is the current time of the cluster, on the scale of the replicated log's positions.
 * Writes must reach the replicated log in the order of these calls. */
void kap_arrivals_number_points(struct kap_arrivals *a, struct kap_dedup_write *t, kap_position position);
/* Closes the write if it is open. Unless the client got a confirmation, this releases the numbers of its points. */
void kap_arrivals_close_write(struct kap_arrivals *a, struct kap_dedup_write *t, bool is_confirmed);
/* Frees the keys and markers. The write must not be open. */
void kap_dedup_write_done(struct kap_dedup_write *t);

#endif
