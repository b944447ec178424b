/* Parses durations in the syntax of Prometheus and Alertmanager, such as "1h30m". A duration is "0", or a sequence of
 * whole numbers with the units y, w, d, h, m, s and ms, in this order. Thread-safe. */
#ifndef KAP_BASE_PROM_DURATION_H
#define KAP_BASE_PROM_DURATION_H

#include "base/time/duration.h"

/* Parses the whole of `s` into nanoseconds. Returns KAP_EINVAL for invalid syntax or overflow. */
enum kap_status kap_duration_parse_prometheus(struct kap_str s, int64_t *ret_ns, struct kap_error *err);

#endif
