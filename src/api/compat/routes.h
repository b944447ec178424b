/* The route tables of api/compat. Most routes imitate the HTTP APIs of InfluxDB, Prometheus and Alertmanager, so that
 * the clients of those programs work with this server. `kap_routes_influxdb` is our own API for the queues of writes to
 * InfluxDB.
 *
 * server/routes.c registers the tables with the HTTP server. Each table ends with a zeroed entry, and its handlers get
 * the struct kap_api as their context. */
#ifndef KAP_API_COMPAT_ROUTES_H
#define KAP_API_COMPAT_ROUTES_H

#include "api/http/httpd.h"

extern const struct kap_route kap_routes_write_influxdb[], kap_routes_write_prometheus[], kap_routes_query[],
    kap_routes_alertmanager[], kap_routes_alertmanager_silences[], kap_routes_alertmanager_alerts[],
    kap_routes_alertmanager_status[], kap_routes_alertmanager_silence_edit[], kap_routes_prometheus[],
    kap_routes_influxdb[];

#endif
