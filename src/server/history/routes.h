/* The route by which members exchange their records: see records.h. */
#ifndef KAP_SERVER_HISTORY_ROUTES_H
#define KAP_SERVER_HISTORY_ROUTES_H

#include "api/http/httpd.h"

extern const struct kap_route kap_routes_records[];

#endif
