/* What another member runs or holds is answered by it: any member answers for all. Threads: those of routes that may
 * wait. A request that came from another member is never passed on. */
#ifndef KAP_API_V1_PROXY_H
#define KAP_API_V1_PROXY_H

#include "api/v1/api.h"

/* A task that does not run here and runs elsewhere: that member answers, true. */
bool kap_proxy_for_task(const struct kap_api *api, struct kap_request *rq, struct kap_str task);
/* The first member that has a good answer gives it, true. */
bool kap_proxy_to_any(const struct kap_api *api, struct kap_request *rq);
/* All members carry it out as well; what they answer does not matter. */
void kap_proxy_to_all(const struct kap_api *api, struct kap_request *rq);
/* The request was answered with a list: the entries of the other members come behind it. */
void kap_proxy_append_lists(const struct kap_api *api, struct kap_request *rq);

#endif
