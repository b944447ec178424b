/* What the calls of Prometheus' API share. */
#ifndef KAP_API_COMPAT_PROMETHEUS_H
#define KAP_API_COMPAT_PROMETHEUS_H

#include "api/compat/alertmanager.h"

/* Between these two the caller writes the value of "data". */
void kap_prometheus_begin_reply(struct kap_request *rq, struct kap_json *j);
void kap_prometheus_end_reply(struct kap_request *rq, struct kap_json *j);

/* prometheus_rules.c */
void kap_prometheus_show_alerts(void *api, struct kap_request *rq);
void kap_prometheus_show_rules(void *api, struct kap_request *rq);

#endif
