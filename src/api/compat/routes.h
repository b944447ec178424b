/* Routes of the APIs of InfluxDB, Prometheus and Alertmanager. They get the struct kap_api as context. */
#ifndef KAP_API_COMPAT_ROUTES_H
#define KAP_API_COMPAT_ROUTES_H

#include "api/http/httpd.h"

extern const struct kap_route kap_routes_write_influxdb[], kap_routes_write_prometheus[], kap_routes_query[],
    kap_routes_alertmanager[], kap_routes_alertmanager_silences[], kap_routes_alertmanager_alerts[],
    kap_routes_alertmanager_status[], kap_routes_alertmanager_silence_edit[], kap_routes_prometheus[],
    kap_routes_influxdb[];

#endif
