/* One request to all other members that can be reached. They are asked in parallel, so members that hang delay the
 * result once. Threads: those that may wait. */
#ifndef KAP_API_V1_FAN_OUT_H
#define KAP_API_V1_FAN_OUT_H

#include "api/v1/api.h"
#include "base/mem.h"

#include <jansson.h>

struct kap_member_response {
    kap_uuid member;
    int status; /* 0: it has not answered, and `err` says why */
    struct kap_error err;
    struct kap_buf body;
    json_t *json; /* the body of a 200; else NULL */
};

struct kap_member_responses {
    struct kap_member_response *v;
    size_t n;
};

#define KAP_AUTO_RESPONSES KAP_AUTO(kap_member_responses_done)

/* A POST if there is a body, else a GET. `rq` is the request that is being answered, or NULL. A request of another member
 * is never passed on, so it gets no answers. */
struct kap_member_responses kap_fan_out(const struct kap_api *api, const struct kap_request *rq, struct kap_str target,
                                        struct kap_str body);
/* The same with the method, target and body of `rq`. */
struct kap_member_responses kap_repeat_on_all(const struct kap_api *api, struct kap_request *rq);
void kap_member_responses_done(struct kap_member_responses *all);

#endif
