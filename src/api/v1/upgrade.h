/* Requests that are refused while the cluster has members of an older release. Threads: any but the loop's. */
#ifndef KAP_API_V1_UPGRADE_H
#define KAP_API_V1_UPGRADE_H

#include "alerts/silences/silence.h"
#include "api/v1/api.h"

/* A member that waits for the upgrade of the others has the alerts from before its restart. True: the response is 503. */
bool kap_api_refuse_outdated_alerts(const struct kap_api *api, struct kap_request *rq);
/* KAP_ESTATE: a member would apply the silence to other alerts. */
enum kap_status kap_api_check_silence_labels(const struct kap_api *api, const struct kap_silence *s,
                                             struct kap_error *err);

#endif
