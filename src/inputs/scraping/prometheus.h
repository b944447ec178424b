/* Converts the metrics that the scraper has fetched from a target to line protocol. It parses the Prometheus text
 * format (version 0.0.4), and also OpenMetrics 1.0, which some exporters send regardless of the Accept header.
 *
 * Each sample becomes a point. The metric's name is the measurement and the tag __name__, the labels are tags, and the
 * value is the field "value". As in Prometheus, a label that collides with one of the target's is renamed to
 * exported_LABEL. Exemplars and values that are not finite are omitted. The function is thread-safe. */
#ifndef KAP_INPUTS_SCRAPING_PROMETHEUS_H
#define KAP_INPUTS_SCRAPING_PROMETHEUS_H

#include "inputs/listeners/reading.h"

/* Appends the points to `ret->lines`, and counts the invalid lines in `ret`. `target` are the target's tags, which
 * every point gets. `now_ns` is the time for samples without a timestamp. */
void kap_prometheus_parse_metrics(struct kap_str text, const struct kap_reading_tag *target, size_t ntarget,
                                  int64_t now_ns, struct kap_parsed_input *ret);

#endif
