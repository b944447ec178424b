/* Prometheus' text format: all samples of a metric together, after a line that says what they are. Figures come the other way,
 * all of one task or topic together; they are gathered, and written metric by metric.
 * Ownership: what is given is copied. Threads: one at a time. */
#ifndef KAP_API_V1_EXPOSITION_H
#define KAP_API_V1_EXPOSITION_H

#include "base/buf.h"

struct kap_exposition;

/* `renamed`: with names by Prometheus' conventions: seconds, and counters that end in _total. Owned. */
struct kap_exposition *kap_exposition_new(bool renamed);
void kap_exposition_free(struct kap_exposition *x);

/* The samples that follow are of this statistic and these labels (names and values in turn, NULL at the end). The last three are
 * the server's own: the same ones in all calls. */
void kap_exposition_begin(struct kap_exposition *x, const char *statistic, const char *const *labels);
/* Of the metric kapacitor_STATISTIC_NAME: a counter, and two gauges. */
void kap_exposition_add_counter(struct kap_exposition *x, const char *name, int64_t v);
void kap_exposition_add_int(struct kap_exposition *x, const char *name, int64_t v);
void kap_exposition_add_real(struct kap_exposition *x, const char *name, double v);
/* A metric with this whole name, without labels. It is a counter if the name ends with _total. */
void kap_exposition_add_plain(struct kap_exposition *x, const char *metric, double v);

/* That was all. Returns how long the text is: with thousands of tasks tens of megabytes, which is why it is read in parts. */
size_t kap_exposition_end(struct kap_exposition *x);
struct kap_str kap_exposition_next(struct kap_exposition *x); /* borrowed until the next call; "" after the last part */

#endif
