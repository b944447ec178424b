/* The newest time of each stream of points, which is a series with one set of field names.
 *
 * A point that is later than all others of its stream is new, so most points need no search among the known ones.
 * Streams with the same hash share an entry: some of their new points then look late, which costs a search.
 * Ownership: embedded by value; zeros are an empty table. Threads: one at a time. */
#ifndef KAP_CLUSTER_INPUT_NEWEST_TIMES_H
#define KAP_CLUSTER_INPUT_NEWEST_TIMES_H

#include "cluster/input/hashes.h"

struct kap_newest_time {
    uint32_t hash;
    uint32_t number; /* of its latest point; the lower half */
    int64_t newest_ns;
};

struct kap_newest_times {
    struct kap_newest_time *v; /* in the order of their first points: clients usually repeat that order */
    size_t n, cap;
    size_t next;     /* the index after that of the latest point's stream */
    uint32_t *slots; /* open addressing, twice `cap` of them: 1 + an index of `v`; 0: free */
};

void kap_newest_times_done(struct kap_newest_times *t);
size_t kap_newest_times_bytes(const struct kap_newest_times *t);
void kap_newest_times_set(struct kap_newest_times *t, const struct kap_newest_time *v, size_t n,
                          size_t cap); /* n <= cap */

/* Makes room for `more` streams. It may forget streams whose latest point has a number below `oldest`. */
void kap_newest_times_reserve(struct kap_newest_times *t, size_t more, uint32_t oldest);
/* Records points with the numbers from `number` on, after kap_newest_times_reserve(). It stops at the first late point: one that
 * is not later than all others of its stream. Returns the index of that point, or `n`. */
size_t kap_newest_times_advance(struct kap_newest_times *t, const struct kap_dedup_key *points, size_t n,
                                uint64_t number);
const struct kap_newest_time *kap_newest_times_find(const struct kap_newest_times *t,
                                                    uint32_t hash); /* NULL: it is not known */

#endif
