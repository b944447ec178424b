/* Builds the text of GET /metrics in the exposition format of Prometheus.
 *
 * The server reports *statistics*: a name, labels and several named values, such as all counters of one task. Each
 * value becomes a sample of the metric kapacitor_STATISTIC_NAME (metric_names.h). Prometheus needs the samples grouped
 * by metric instead, each group after its HELP and TYPE lines. So this module first collects all values, and then
 * writes them metric by metric.
 *
 * Call kap_exposition_begin() and add the values for each statistic, call kap_exposition_end(), and read the text with
 * kap_exposition_next(). All arguments are copied. Only one thread at a time may use an exposition. */
#ifndef KAP_API_V1_EXPOSITION_H
#define KAP_API_V1_EXPOSITION_H

#include "base/containers/buf.h"

struct kap_exposition;

/* Returns an empty exposition, which the caller frees. */
struct kap_exposition *kap_exposition_new(void);
void kap_exposition_free(struct kap_exposition *x);

/* Begins a statistic, to which the following values belong. `labels` has names and values in turn, and ends with NULL.
 * The last three labels identify the server, and must be the same in all calls. */
void kap_exposition_begin(struct kap_exposition *x, const char *statistic, const char *const *labels);
/* Each of these adds a sample of the metric kapacitor_STATISTIC_NAME to the current statistic: a counter, an integer
 * gauge or a floating-point gauge. */
void kap_exposition_add_counter(struct kap_exposition *x, const char *name, int64_t v);
void kap_exposition_add_int(struct kap_exposition *x, const char *name, int64_t v);
void kap_exposition_add_real(struct kap_exposition *x, const char *name, double v);
/* Adds a sample without labels, and ends the current statistic. `metric` is the complete name. The metric is a counter
 * if the name ends with _total. */
void kap_exposition_add_plain(struct kap_exposition *x, const char *metric, double v);

/* Ends the collection and returns the length of the text in bytes. With thousands of tasks that is tens of megabytes,
 * which is why the text is read in parts. */
size_t kap_exposition_end(struct kap_exposition *x);
/* Returns the next part of the text, which is valid until the next call. Returns an empty string after the last
 * part. */
struct kap_str kap_exposition_next(struct kap_exposition *x);

#endif
