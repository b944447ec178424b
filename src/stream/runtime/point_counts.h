/* Counts the points for which each entry of a window's ring stands, once the window has folded several points into one
 * entry (window_fold.h). The counts form a queue in the order of the entries.
 *
 * Ownership: the ring owns the struct, and frees it with kap_small_free(). Threads: one at a time. */
#ifndef KAP_STREAM_RUNTIME_POINT_COUNTS_H
#define KAP_STREAM_RUNTIME_POINT_COUNTS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct kap_point_counts {
    uint64_t total;    /* The sum of all counts. */
    int64_t last_ns;   /* The time of the point that has arrived last. */
    int64_t newest_ns; /* The largest time of any point. */
    int64_t
        ahead_ns; /* The time of the latest point that was more than KAP_AHEAD_NS ahead of the next, or INT64_MIN. */
    uint32_t from, to; /* The range of `v` that is in use. */
    uint32_t cap;      /* The length of `v`. */
    bool has_sums;     /* The value of an entry is the sum of its points, and not the value of one of them. */
    uint16_t v[];
};

/* Returns counts for `entries` entries, which have one point each. The arguments set the fields of their names. */
struct kap_point_counts *kap_point_counts_new(size_t entries, int64_t last_ns, int64_t newest_ns);
/* Appends an entry with one point. Returns the struct, which may have moved. */
struct kap_point_counts *kap_point_counts_push(struct kap_point_counts *c, int64_t time_ns);
/* Counts a further point for the last entry, which must have fewer than UINT16_MAX. */
void kap_point_counts_add(struct kap_point_counts *c, int64_t time_ns);
/* Removes the first `entries` entries. */
void kap_point_counts_pop(struct kap_point_counts *c, size_t entries);
/* Returns the size of the allocation, or 0 for NULL. */
size_t kap_point_counts_get_bytes(const struct kap_point_counts *c);

#endif
