/* What identifies a point on all members: its database, policy, measurement, tags, time and fields, in any order.
 * Pure functions. */
#ifndef KAP_CLUSTER_INPUT_HASHES_H
#define KAP_CLUSTER_INPUT_HASHES_H

#include "base/data/line.h"

struct kap_arrival {
    uint64_t hash; /* of the whole point */
    int64_t time_ns;
    uint32_t stream; /* a hash of its series and the names of its fields */
};

void kap_hash_points(const struct kap_line_batch *b, struct kap_arrival *ret); /* one for each point */

#endif
