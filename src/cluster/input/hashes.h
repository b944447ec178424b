/* Computes the keys by which the dedup window (dedup_window.h) recognises equal points. The hash covers a point's
 * database, retention policy, measurement, tags, time and fields, in any order of the fields, and is the same on all
 * members. All functions are pure. */
#ifndef KAP_CLUSTER_INPUT_HASHES_H
#define KAP_CLUSTER_INPUT_HASHES_H

#include "base/data/line.h"
#include "cluster/input/dedup_markers.h"

/* What identifies a point in the dedup window. */
struct kap_dedup_key {
    /* Hash of the whole point. */
    uint64_t hash;
    int64_t time_ns;
    /* Hash of the point's series and the names of its fields, under which newest_times.h tracks it. */
    uint32_t series_hash;
};

/* Writes one key for each point of the batch to `ret`. */
void kap_hash_points(const struct kap_line_batch *b, struct kap_dedup_key *ret);
/* Returns a hash of only the database, measurement and tags of a point. */
uint64_t kap_hash_series(const struct kap_line_point *p);
/* Derives the own key, a variant of the hash by which a point with a TIMELESS or LOOPED marker (dedup_markers.h) is
 * compared. For TIMELESS it excludes the time, and for LOOPED it includes the node that wrote the point. */
struct kap_dedup_key kap_hash_make_own_key(const struct kap_dedup_key *p, const struct kap_dedup_marker *m);

#endif
