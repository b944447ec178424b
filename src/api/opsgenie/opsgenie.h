/* The routes that imitate the part of Opsgenie's API which senders of alerts use. server/routes.c registers them with
 * the HTTP server, and their handlers get the struct kap_api as their context. */
#ifndef KAP_API_OPSGENIE_OPSGENIE_H
#define KAP_API_OPSGENIE_OPSGENIE_H

#include "api/http/httpd.h"

extern const struct kap_route kap_routes_opsgenie[];

#endif
