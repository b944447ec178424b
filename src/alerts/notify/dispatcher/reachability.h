/* Delays sending while other members of the cluster are unreachable, to avoid duplicate notifications. The dispatcher
 * uses it for alert events, and cluster/side_effects for the writes of tasks.
 *
 * A member that has lost its whole network reaches endpoints again shortly before it regains contact with the other
 * members, which may have delivered its events meanwhile. So an event waits until its endpoint has been reachable for
 * as long as regaining that contact takes. Connections from before the others became unreachable do not count. Neither
 * do connections so long ago that this member may have lost the network since.
 *
 * Ownership: plain values. Threads: the caller serialises access. */
#ifndef KAP_ALERTS_NOTIFY_REACHABILITY_H
#define KAP_ALERTS_NOTIFY_REACHABILITY_H

#include "base/memory/mem.h"
#include "base/time/duration.h"

/* The condition for sending, which is the same for all endpoints. */
struct kap_reachability_rule {
    int64_t for_ns;   /* How long an endpoint must have been reachable. 0 if no member is unreachable. */
    int64_t since_ns; /* When the first member became unreachable. */
};

/* The successful connections to one endpoint. All zeros mean that there was none. */
struct kap_reachability {
    /* The first and the latest connection of the present unbroken series. */
    int64_t since_ns, latest_ns;
};

/* A longer gap between two connections begins a new series. It is shorter than the time after which the others regard a
 * member as unreachable. */
#define KAP_REACHABILITY_GAP_NS (3500 * KAP_MS)

/* Records that the endpoint is reachable now. Returns 0 if an event may be sent, and otherwise how long to wait before
 * the next connection. That is at most a sixth of the required time, so that the series has no long gap. */
static inline int64_t kap_reachability_wait(struct kap_reachability *r, const struct kap_reachability_rule *rule,
                                            int64_t now_ns)
{
    if (rule->for_ns == 0)
        return 0;
    if (r->latest_ns < rule->since_ns || now_ns - r->latest_ns > KAP_REACHABILITY_GAP_NS || r->latest_ns == 0)
        r->since_ns = now_ns;
    r->latest_ns = now_ns;
    const int64_t left_ns = r->since_ns + rule->for_ns - now_ns;
    return left_ns > 0 ? KAP_MIN(left_ns, rule->for_ns / 6) : 0;
}

#endif
