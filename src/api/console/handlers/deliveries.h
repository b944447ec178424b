/* The health of the handlers in the whole cluster. Use it only on HTTP threads that may block. */
#ifndef KAP_API_CONSOLE_DELIVERIES_H
#define KAP_API_CONSOLE_DELIVERIES_H

#include "api/v1/resource.h"

/* Asks the other members, and returns the response of GET /alerts/handlers, which the caller owns. */
json_t *kap_handlers_gather_health(const struct kap_api *api, struct kap_request *rq);

#endif
