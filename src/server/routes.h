/* Registers the routes of the HTTP API, which are defined in many modules, with the HTTP server. The daemon does this
 * once, on the main thread, before the server listens. */
#ifndef KAP_SERVER_ROUTES_H
#define KAP_SERVER_ROUTES_H

#include "api/v1/api.h"

/* Adds all routes to `h`. `api` becomes their context, and is borrowed for as long as `h` exists. */
void kap_api_add_routes(struct kap_httpd *h, const struct kap_api *api);

#endif
