/* Decides whether an event may be sent to an endpoint while other members are unreachable, as these may have delivered
 * it.
 *
 * After a complete loss of the network a member reaches endpoints again shortly before it has contact with the other
 * members. So its events wait until their endpoint has been reachable for as long as that contact takes. Connections
 * from before the others became unreachable do not count. Nor do those so long ago that this member may have lost the
 * network since.
 * Ownership: plain data. Threads: one at a time. */
#ifndef KAP_ALERTS_NOTIFY_REACHABILITY_H
#define KAP_ALERTS_NOTIFY_REACHABILITY_H

#include "base/duration.h"
#include "base/mem.h"

struct kap_reachability_rule {
    int64_t for_ns;   /* how long an endpoint must have been reachable; 0: no member is unreachable */
    int64_t since_ns; /* when the first member became unreachable */
};

struct kap_reachability { /* of an endpoint; zeros: never */
    int64_t since_ns, latest_ns;
};

/* Shorter than the time after which the others regard a member as unreachable. */
#define KAP_REACHABILITY_GAP_NS (3500 * KAP_MS)

/* The endpoint is reachable now. Returns how long to wait before the next check; 0: an event may be sent. */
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
