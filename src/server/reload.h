/* The route that reloads the server's files. daemon_reload.c implements it. */
#ifndef KAP_SERVER_RELOAD_H
#define KAP_SERVER_RELOAD_H

#include "api/http/httpd.h"

/* POST /-/reload, which does the same as SIGHUP and waits for the result, as in Prometheus. */
extern const struct kap_route kap_routes_reload[];

#endif
