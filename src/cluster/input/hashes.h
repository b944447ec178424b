/* What identifies a point on all members: its database, policy, measurement, tags, time and fields, in any order.
 * Pure functions. */
#ifndef KAP_CLUSTER_INPUT_HASHES_H
#define KAP_CLUSTER_INPUT_HASHES_H

#include "base/data/line.h"
#include "cluster/input/dedup_markers.h"

struct kap_dedup_key {
    uint64_t hash; /* of the whole point */
    int64_t time_ns;
    uint32_t series_hash; /* a hash of its series and the names of its fields */
};

/* Points that release 0.3.0 has stored have the former hash, in which changes of two fields may cancel. */
enum kap_hash_version { KAP_HASH_CURRENT, KAP_HASH_FORMER, KAP_HASH_VERSIONS };

/* One for each point. Only `hash` depends on the version. */
void kap_hash_points(const struct kap_line_batch *b, enum kap_hash_version version, struct kap_dedup_key *ret);
/* What a timeless or looped point is compared by: its content without the time, or with the origin. */
struct kap_dedup_key kap_hash_make_own_key(const struct kap_dedup_key *p, const struct kap_dedup_marker *m);

#endif
