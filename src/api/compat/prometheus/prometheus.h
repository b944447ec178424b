/* Shared by prometheus.c and prometheus_rules.c, which imitate the HTTP API of Prometheus so that Grafana can list our
 * tasks as alerting rules. The functions run on the threads that serve API requests. */
#ifndef KAP_API_COMPAT_PROMETHEUS_H
#define KAP_API_COMPAT_PROMETHEUS_H

#include "api/compat/alertmanager/alertmanager.h"

/* These begin and send a successful response, {"status": "success", "data": ..}. Between the two calls, the caller
 * writes the value of "data" to `j`. */
void kap_prometheus_begin_reply(struct kap_request *rq, struct kap_json *j);
void kap_prometheus_end_reply(struct kap_request *rq, struct kap_json *j);

/* The handlers of GET /api/v1/alerts and /api/v1/rules, in prometheus_rules.c. `api` is the struct kap_api. */
void kap_prometheus_show_alerts(void *api, struct kap_request *rq);
void kap_prometheus_show_rules(void *api, struct kap_request *rq);

#endif
