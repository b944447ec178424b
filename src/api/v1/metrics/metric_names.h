/* The names and help texts under which GET /metrics shows the server's statistics to Prometheus. Used by exposition.c.
 * All functions are thread-safe. */
#ifndef KAP_API_V1_METRIC_NAMES_H
#define KAP_API_V1_METRIC_NAMES_H

#include "base/text/str.h"

/* Returns the name of a metric, which the caller frees. `name` has the form STATISTIC_VALUE and gets the prefix
 * "kapacitor_", unless `plain` says that it is complete. The result follows the conventions of Prometheus:
 * times end in _seconds, and counters end in _total. */
char *kap_metric_name(struct kap_str name, bool plain, bool is_counter);
/* Returns the static sentence for a metric's HELP line. It is chosen by the prefix of the name. */
const char *kap_metric_help(const char *name);

#endif
