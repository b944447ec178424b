/* Sends one API request to all other members of the cluster (fan_out.h). proxy_rpc.c makes the calls, and this file
 * parses the responses. */
#include "api/v1/forwarding/fan_out.h"

#include "api/v1/forwarding/peer_call.h"
#include "api/v1/forwarding/proxy_rpc.h"

/* Sends `call` to all reachable members, and parses the bodies of successful responses as JSON. Sends nothing if `rq`,
 * which may be NULL, itself came from another member. */
static struct kap_member_responses call_members(const struct kap_api *api, const struct kap_request *rq,
                                                struct kap_peer_call call)
{
    struct kap_member_responses all = { 0 };
    if (api->proxy && !(rq && kap_request_is_from_member(rq)))
        kap_proxy_call_all_members(api->proxy, &call, &all);
    for (size_t i = 0; i < all.n; i++)
        if (all.v[i].status == 200 && all.v[i].body.n)
            all.v[i].json = json_loadb(all.v[i].body.p, all.v[i].body.n, 0, NULL);
    return all;
}

struct kap_member_responses kap_fan_out(const struct kap_api *api, const struct kap_request *rq, struct kap_str target,
                                        struct kap_str body)
{
    return call_members(api, rq, (struct kap_peer_call){ kap_str(body.n ? "POST" : "GET"), target, body });
}

struct kap_member_responses kap_repeat_on_all(const struct kap_api *api, struct kap_request *rq)
{
    return call_members(api, rq,
                        (struct kap_peer_call){ kap_str(kap_request_method(rq)), kap_str(kap_request_target(rq)),
                                                kap_request_body(rq) });
}

void kap_member_responses_done(struct kap_member_responses *all)
{
    for (size_t i = 0; i < all->n; i++) {
        kap_buf_done(&all->v[i].body);
        json_decref(all->v[i].json);
    }
    kap_free(all->v);
}
