/* Sends one API request to all other reachable members of the cluster, and collects their responses. Routes use it to
 * respond for the whole cluster.
 *
 * The members are called in parallel over RPC, so several members that hang cost only one timeout. The functions block,
 * and must not be called on the control loop or a connection's thread. */
#ifndef KAP_API_V1_FAN_OUT_H
#define KAP_API_V1_FAN_OUT_H

#include "api/v1/api.h"
#include "base/memory/mem.h"

#include <jansson.h>

/* The response of one member. */
struct kap_member_response {
    kap_uuid member;
    int status; /* The HTTP status, or 0 if the member has not responded. `err` then has the reason. */
    struct kap_error err;
    struct kap_buf body;
    json_t *json; /* The parsed body if the status is 200 and the body is JSON, and otherwise NULL. */
};

/* One entry for each member that was called. Release it with kap_member_responses_done(). */
struct kap_member_responses {
    struct kap_member_response *v;
    size_t n;
};

/* Releases a local struct kap_member_responses at the end of its scope. */
#define KAP_AUTO_RESPONSES KAP_AUTO(kap_member_responses_done)

/* Sends `target` (a path with its query) to the other members, as a POST if there is a body and as a GET otherwise. The
 * caller releases the result. `rq` is the request that is being served, or NULL. If it came from another member,
 * nothing is sent and the result is empty, so that requests cannot circulate. */
struct kap_member_responses kap_fan_out(const struct kap_api *api, const struct kap_request *rq, struct kap_str target,
                                        struct kap_str body);
/* Does the same as kap_fan_out() with the method, target and body of `rq`. */
struct kap_member_responses kap_repeat_on_all(const struct kap_api *api, struct kap_request *rq);
void kap_member_responses_done(struct kap_member_responses *all);

#endif
