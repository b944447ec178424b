/* Collects the alerts with which a plan tries out changes: the open ones, and those in this member's history. An alert
 * counts once for each level that it has had, with its latest tags and fields at that level.
 *
 * Threads: any but the control loop. */
#ifndef KAP_API_V1_PLAN_PAST_ALERTS_H
#define KAP_API_V1_PLAN_PAST_ALERTS_H

#include "api/v1/api.h"

struct kap_past_alerts {
    /* Each alert as the event that would open it again. The first `nopen` are open. The events must not be passed to
     * kap_event_ref(). */
    struct kap_event *v;
    size_t n, cap, nopen;
    /* The time back to which the history was searched. It is later than usual if `is_cut`, because there were too many
     * alerts. */
    int64_t since_ns;
    bool is_cut;
    struct kap_arena *arena;
};

/* Fills in `ret`, which the caller releases with kap_past_alerts_done(). */
void kap_past_alerts_collect(const struct kap_api *api, struct kap_past_alerts *ret);
void kap_past_alerts_done(struct kap_past_alerts *all);

#endif
