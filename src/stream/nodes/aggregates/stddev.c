/* The TICKscript node stddev(), which computes the sample standard deviation of a field. This file supplies a struct
 * kap_reducer, and KAP_REDUCE_NODE (reduce.h) builds the node around it. */
#include <math.h>

#include "stream/nodes/aggregates/reduce.h"
#include "stream/nodes/nodes.h"

/* The accumulator: the values that one group has collected. */
struct acc {
    struct kap_samples samples;
};

/* Adds the standard deviation of the collected values to `out`. The first pass computes a running mean, and the second
 * one the squared deviations, which avoids the cancellation error of a one-pass formula. */
static void compute_result(void *acc, const struct kap_reduce_config *c, struct kap_results *out)
{
    const struct kap_samples *s = &((struct acc *)acc)->samples;
    double mean = 0, variance = 0, n = 0;
    for (size_t i = 0; i < s->n; i++) {
        n++;
        mean += (kap_sample_f(s, i) - mean) / n;
    }
    for (size_t i = 0; i < s->n; i++) {
        const double v = kap_sample_f(s, i);
        variance += (v - mean) * (v - mean);
    }
    kap_results_add(out, (struct kap_reduce_result){ .v = kap_value_f(s->n < 2 ? 0 : sqrt(variance / (n - 1))) });
}

/* Computes the same result directly from a window's column of values, without copying them. */
static void reduce_column(void *acc, const struct kap_reduce_config *c, const struct kap_reduce_column *col,
                          struct kap_results *out)
{
    double mean = 0, variance = 0, n = 0;
    for (int pass = 0; pass < 2; pass++)
        for (struct kap_ring_span span = { 0 }; kap_ring_next_span(col->ring, col->key, &span);)
            for (uint32_t i = 0; i < span.n; i++) {
                const double v = col->type == KAP_INT ? (double)span.v[i].i : span.v[i].f;
                if (pass == 0) {
                    n++;
                    mean += (v - mean) / n;
                } else {
                    variance += (v - mean) * (v - mean);
                }
            }
    kap_results_add(out,
                    (struct kap_reduce_result){ .v = kap_value_f(col->ring->n < 2 ? 0 : sqrt(variance / (n - 1))) });
}

static const struct kap_reducer reducer = {
    .name = "stddev",
    .accepts = KAP_ACCEPT_NUMBERS,
    .reset = kap_samples_reset,
    .add = kap_samples_add,
    .to_floats = kap_samples_to_floats,
    .emit = compute_result,
    .column = reduce_column,
    .column_accepts = KAP_ACCEPT_NUMBERS,
    .done = kap_samples_done,
    .save = kap_samples_save,
    .load = kap_samples_load,
};

KAP_REDUCE_NODE(stddev, "stddev", KAP_EDGE_STREAM, "(field string)", kap_reduce_args,
                "The standard deviation of the values of a field, a float; 0 for one value.");
