/* Forwards a client's request to other members of the cluster. Routes use it for things that only some members have,
 * such as a running task or a recording, so that a client can ask any member.
 *
 * The functions wait for the other members, so only routes that may block can call them. A request that came from
 * another member is never forwarded again; the functions then do nothing, or return false. */
#ifndef KAP_API_V1_PROXY_H
#define KAP_API_V1_PROXY_H

#include "api/v1/api.h"

/* Forwards the request if the task runs on another member and not on this one. Returns true if that member's response
 * has been sent to the client. Otherwise the caller must respond. */
bool kap_proxy_for_task(const struct kap_api *api, struct kap_request *rq, struct kap_str task);
/* Forwards the request to one reachable member after the other, until one responds with a 2xx status. Returns true if
 * that response has been sent to the client. Otherwise the caller must respond. */
bool kap_proxy_to_any(const struct kap_api *api, struct kap_request *rq);
/* Has all other reachable members execute the request too, and ignores their responses. The caller must still
 * respond. */
void kap_proxy_to_all(const struct kap_api *api, struct kap_request *rq);
/* Extends a response of the form {"key": [..]}, which the caller has already written, with the entries of the same list
 * from the other members. */
void kap_proxy_append_lists(const struct kap_api *api, struct kap_request *rq);

#endif
