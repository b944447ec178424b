/* The console: the page that the server has for people (docs/guides/console.md). */
#ifndef KAP_API_CONSOLE_CONSOLE_H
#define KAP_API_CONSOLE_CONSOLE_H

#include "api/v1/api.h"

/* Adds its routes, which stand at the root. `api` is borrowed. */
void kap_console_add_routes(struct kap_httpd *h, const struct kap_api *api);

#endif
