/* Durations as Prometheus and Alertmanager read them: "0", or whole numbers with the units y, w, d, h, m, s and ms, in this order. */
#ifndef KAP_BASE_PROM_DURATION_H
#define KAP_BASE_PROM_DURATION_H

#include "base/duration.h"

enum kap_status kap_duration_parse_prometheus(struct kap_str s, int64_t *ret_ns, struct kap_error *err);

#endif
