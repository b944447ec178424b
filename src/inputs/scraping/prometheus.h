/* The text format of Prometheus (version 0.0.4), and OpenMetrics 1.0, which some exporters answer whatever they are asked for, as points: measurement and tag __name__ are the metric's name, labels are
 * tags, the value is the field value. A label that the target has as well is called exported_LABEL, as Prometheus does.
 * Values that are no finite numbers, and exemplars, are left out. Threads: pure functions. */
#ifndef KAP_INPUTS_SCRAPING_PROMETHEUS_H
#define KAP_INPUTS_SCRAPING_PROMETHEUS_H

#include "inputs/listeners/reading.h"

void kap_prometheus_parse_metrics(struct kap_str text, const struct kap_reading_tag *target, size_t ntarget,
                                  int64_t now_ns, struct kap_parsed_input *ret);

#endif
