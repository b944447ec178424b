/* What the user of a request may do beyond calling its route. Threads: the one that runs the request. */
#ifndef KAP_API_V1_ACCESS_H
#define KAP_API_V1_ACCESS_H

#include "api/v1/api.h"
#include "lang/pipeline/host.h"

struct kap_host_access kap_api_get_access(const struct kap_api *api, const struct kap_request *rq);

#endif
