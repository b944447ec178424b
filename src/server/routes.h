/* All routes of the HTTP API. */
#ifndef KAP_SERVER_ROUTES_H
#define KAP_SERVER_ROUTES_H

#include "api/v1/api.h"

/* `api` is borrowed. */
void kap_api_add_routes(struct kap_httpd *h, const struct kap_api *api);

#endif
