/* The console: the web user interface that the server itself serves (docs/guides/console.md). This module serves its
 * HTML page and its scripts; routes.h has the JSON routes that the page calls. */
#ifndef KAP_API_CONSOLE_CONSOLE_H
#define KAP_API_CONSOLE_CONSOLE_H

#include "api/v1/api.h"

/* Adds the routes of the page and its scripts, which are at the root of the server and not below the API's prefix. The
 * daemon calls this before it starts the HTTP server. `api` must outlive the server. */
void kap_console_add_routes(struct kap_httpd *h, const struct kap_api *api);

#endif
