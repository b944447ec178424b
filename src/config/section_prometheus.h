/* What a [[prometheus]] section of kapacitor.conf says beyond the values in its struct. Threads: thread-safe. */
#ifndef KAP_CONFIG_SECTION_PROMETHEUS_H
#define KAP_CONFIG_SECTION_PROMETHEUS_H

#include "base/time/duration.h"
#include "config/config.h"

/* The default of query-offset, which is the time that samples get to arrive by remote write. */
#define KAP_DEFAULT_QUERY_OFFSET_NS (10 * KAP_S)

/* Returns whether `c` has a [[prometheus]] section with this name that does not set query-offset. */
bool kap_config_has_default_query_offset(const struct kap_config *c, struct kap_str store_name);

#endif
