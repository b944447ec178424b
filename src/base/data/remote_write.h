/* Prometheus remote write 1.0: the metric is the measurement, labels are tags, the sample is the field `value`, as InfluxDB 1.x
 * has it. Times are milliseconds. Samples that are no number are left out: line protocol has none, and the one that Prometheus
 * ends a series with stands for no value.
 * Ownership: results are the caller's. Threads: as for line protocol. */
#ifndef KAP_BASE_DATA_REMOTE_WRITE_H
#define KAP_BASE_DATA_REMOTE_WRITE_H

#include "base/data/line.h"

/* An unpacked body as points, as kap_line_parse() gives those of lines. A body that is no such message gives none. */
enum kap_status kap_remote_write_parse(struct kap_line_parser *lp, struct kap_series_cache *cache,
                                       const struct kap_source *source, struct kap_str body,
                                       const struct kap_line_options *opts, struct kap_line_batch *out,
                                       struct kap_error *err);
/* How many native histograms an unpacked body has. They have no place in line protocol, and are left out. */
uint64_t kap_remote_write_count_histograms(struct kap_str body);

struct kap_remote_write_counts {
    uint64_t samples;
    uint64_t histograms, exemplars; /* which are left out */
};
/* An unpacked body of remote write 2.0 as one of 1.0, and what is in it. KAP_ELIMIT: it has more than out->max bytes. */
enum kap_status kap_remote_write_convert_v2(struct kap_str body, struct kap_buf *out,
                                            struct kap_remote_write_counts *ret, struct kap_error *err);

#endif
