/* Implements cluster_clock.h. An offset is a wall time minus this machine's monotonic time. The offsets of the others
 * stay valid when this machine's wall clock is set, so a step is outvoted from its first moment. */
#include "cluster/membership/cluster_clock.h"

#include "base/memory/mem.h"
#include "base/time/duration.h"

#include <stdlib.h>

#define TOLERANCE_NS KAP_MINUTE

static int64_t read_mono(void *clock)
{
    return kap_clock_mono(((const struct kap_cluster_clock *)clock)->machine);
}

static int64_t read_wall(void *clock)
{
    const struct kap_cluster_clock *c = clock;
    const struct kap_median_bounds bounds = { true, true, c->low_ns, c->high_ns };
    const int64_t wall_ns = kap_clock_wall(c->machine);
    if (bounds.high_ns == INT64_MAX)
        return wall_ns;
    const int64_t correction_ns = kap_median_find_offset(bounds, wall_ns - read_mono(clock));
    return llabs(correction_ns) > TOLERANCE_NS ? wall_ns + correction_ns : wall_ns;
}

void kap_cluster_clock_init(struct kap_cluster_clock *c, const struct kap_clock *machine)
{
    *c = (struct kap_cluster_clock){ { read_wall, read_mono, c }, machine, INT64_MIN, INT64_MAX };
}

void kap_cluster_clock_update(struct kap_cluster_clock *c, struct kap_median_bounds others)
{
    if (!others.has_high) {
        c->low_ns = INT64_MIN;
        c->high_ns = INT64_MAX;
        return;
    }
    const int64_t second_ns = others.has_low ? others.low_ns : read_wall(c) - read_mono(c);
    c->low_ns = KAP_MIN(second_ns, others.high_ns);
    c->high_ns = KAP_MAX(second_ns, others.high_ns);
}
