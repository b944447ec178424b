/* Names and descriptions of metrics for Prometheus. Threads: pure functions. */
#ifndef KAP_API_V1_METRIC_NAMES_H
#define KAP_API_V1_METRIC_NAMES_H

#include "base/str.h"

/* The name of a value of a statistic (STATISTIC_NAME); `plain`: the name is complete. `renamed`: by Prometheus'
 * conventions, in seconds, and counters end in _total. Owned. */
char *kap_metric_name(struct kap_str name, bool plain, bool is_counter, bool renamed);
/* Of a metric that has got another name since an earlier version, where it was asked for with `renamed`; or NULL. Owned. */
char *kap_metric_former_name(const char *name);
const char *kap_metric_help(const char *name); /* a sentence, by the beginning of the name */

#endif
