/* Converts Prometheus remote write requests into points, the way InfluxDB 1.x does: the metric name becomes the
 * measurement, the labels become tags, and the sample becomes the field `value`. Timestamps in a request are
 * milliseconds. Samples that are NaN or infinite are dropped, because line protocol cannot express them. This includes
 * the NaN with which Prometheus marks the end of a series.
 *
 * All functions take a body that is already decompressed. The caller owns the results. A parser and a batch are each
 * used by one thread at a time. */
#ifndef KAP_BASE_DATA_REMOTE_WRITE_H
#define KAP_BASE_DATA_REMOTE_WRITE_H

#include "base/data/line.h"

/* Parses a request of protocol version 1.0 into `out`, as kap_line_parse() does for text. A bad series or sample is
 * dropped and reported in the error, while the others are kept. A series without a metric name is dropped without an
 * error. If the body is not a valid request, the result is KAP_EINVAL and the batch is empty. */
enum kap_status kap_remote_write_parse(struct kap_line_parser *lp, struct kap_series_cache *cache,
                                       const struct kap_source *source, struct kap_str body,
                                       const struct kap_line_options *opts, struct kap_line_batch *out,
                                       struct kap_error *err);
/* Returns the number of native histograms in a request of version 1.0. Parsing drops them, because line protocol cannot
 * express them. */
uint64_t kap_remote_write_count_histograms(struct kap_str body);

/* What a request of version 2.0 contained. */
struct kap_remote_write_counts {
    uint64_t samples;
    uint64_t histograms, exemplars; /* These are dropped in the conversion. */
};
/* Converts a request of version 2.0 into one of version 1.0, appends that to `out`, and counts its content in *ret.
 * Returns KAP_EINVAL if the body is malformed, and KAP_ELIMIT if the result is larger than `out->max`. */
enum kap_status kap_remote_write_convert_v2(struct kap_str body, struct kap_buf *out,
                                            struct kap_remote_write_counts *ret, struct kap_error *err);

#endif
