/* A table of the newest point time for each series and set of field names, below just called a series. It is the fast
 * path of the dedup window (dedup_window.h): that window finds copies of recent points by their hashes. A point whose
 * time is after all others of its series cannot be a copy, so most points need no search. Any other point is called
 * late. The window numbers its points consecutively as it receives them; these are the record numbers.
 *
 * Series with the same hash share an element. Some of their new points then look late, which only costs a search.
 *
 * Ownership: the table is embedded by value, and is empty when zeroed. Threads: one at a time. */
#ifndef KAP_CLUSTER_INPUT_NEWEST_TIMES_H
#define KAP_CLUSTER_INPUT_NEWEST_TIMES_H

#include "cluster/input/hashes.h"

struct kap_newest_time {
    /* The `series_hash` of the points. */
    uint32_t hash;
    /* The low 32 bits of the record number of the series' last received point, even if that point was late. */
    uint32_t number;
    /* The highest time of any point of the series. */
    int64_t newest_ns;
};

struct kap_newest_times {
    /* The series in the order in which they first arrived. Clients usually repeat that order. */
    struct kap_newest_time *v;
    size_t n, cap;
    /* The index in `v` that is tried first for the next point: the one after the series of the last received point. */
    size_t next;
    /* A hash table of 2 * `cap` slots with linear probing. A slot has 1 + an index of `v`, or 0 if it is free. */
    uint32_t *slots;
};

/* Frees the table's memory, and leaves it empty. */
void kap_newest_times_done(struct kap_newest_times *t);
/* Returns the memory use of the table. */
size_t kap_newest_times_bytes(const struct kap_newest_times *t);
/* Replaces the content with a copy of `n` elements, and sets the capacity to `cap`, which must be at least `n`. */
void kap_newest_times_set(struct kap_newest_times *t, const struct kap_newest_time *v, size_t n, size_t cap);

/* Makes space for `more` series. It may drop series whose `number` is before `oldest`, which is the low 32 bits of a
 * record number. The two are compared with wraparound. */
void kap_newest_times_reserve(struct kap_newest_times *t, size_t more, uint32_t oldest);
/* Records the times of `n` points, where points[i] has the record number `number` + i. It stops at the first late
 * point, which updates the `number` of its series but not `newest_ns`. Returns the index of that point, or `n` if none
 * is late. First reserve space for `n` series with kap_newest_times_reserve(). */
size_t kap_newest_times_advance(struct kap_newest_times *t, const struct kap_dedup_key *points, size_t n,
                                uint64_t number);
/* Returns the element of a series, or NULL if there is none. */
const struct kap_newest_time *kap_newest_times_find(const struct kap_newest_times *t, uint32_t hash);

#endif
