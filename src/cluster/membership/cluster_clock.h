/* The clock for silences, schedules, the expiry of alerts and other times that all members must agree on. It shows the
 * machine's time, unless that is over a minute away from the median of the connected members' clocks. It then shows the
 * median. Smaller differences are left alone, because the median moves with the delays of messages.
 *
 * Two clocks have no majority, so this clock's own former reading is the third vote: the one that has jumped loses.
 *
 * The daemon creates the clock before all its users, and the cluster updates it on the control loop. Any thread may
 * read it, under any lock. */
#ifndef KAP_CLUSTER_MEMBERSHIP_CLUSTER_CLOCK_H
#define KAP_CLUSTER_MEMBERSHIP_CLUSTER_CLOCK_H

#include "protocol/catalog/catalog.h"

struct kap_cluster_clock {
    /* The interface for readers. */
    struct kap_clock clock;
    const struct kap_clock *machine;
    /* The bounds of the median, as wall time minus monotonic time. Without other members they are INT64_MIN and
     * INT64_MAX. */
    _Atomic int64_t low_ns, high_ns;
};

/* Initializes a clock that follows `machine` until the first update. The struct must not be moved afterwards. */
void kap_cluster_clock_init(struct kap_cluster_clock *c, const struct kap_clock *machine);
/* Sets what is known about the clocks of the other members. */
void kap_cluster_clock_update(struct kap_cluster_clock *c, struct kap_median_bounds others);

#endif
