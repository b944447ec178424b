/* The TICKscript node median(). It collects all values of a field, and emits the middle one as a float. This file
 * supplies a struct kap_reducer, and KAP_REDUCE_NODE (reduce.h) builds the node around it. */
#include "stream/nodes/aggregates/quickselect.h"
#include "stream/nodes/nodes.h"

/* The accumulator: the values that one group has collected. */
struct acc {
    struct kap_samples samples;
};

/* Returns the mean of the two middle values, `lo` and `hi`, as a float. */
static double compute_midpoint(enum kap_type type, union kap_ring_cell lo, union kap_ring_cell hi)
{
    return type == KAP_INT ? (double)lo.i + (double)kap_sub_wrap(hi.i, lo.i) / 2 : lo.f + (hi.f - lo.f) / 2;
}

/* Sorts the collected values and adds their median to `out`. */
static void compute_result(void *acc, const struct kap_reduce_config *c, struct kap_results *out)
{
    struct kap_samples *s = &((struct acc *)acc)->samples;
    if (!s->n)
        return;
    kap_samples_sort(s);
    double m = kap_sample_f(s, s->n / 2);
    if (s->n % 2 == 0) {
        const union kap_ring_cell lo = { .i = s->v[s->n / 2 - 1].i }, hi = { .i = s->v[s->n / 2].i };
        m = compute_midpoint(s->type, lo, hi);
    }
    /* As in InfluxQL, the median of a single float keeps the time of its point. */
    const bool has_time = s->n == 1 && s->type == KAP_FLOAT;
    kap_results_add(
        out, (struct kap_reduce_result){ .v = kap_value_f(m), .has_time = has_time, .time_ns = s->v[0].time_ns });
}

/* Computes the median of a whole window from its column of values, by quickselect instead of sorting. A single value
 * goes through compute_result(), which may keep its time. */
static void reduce_column(void *acc, const struct kap_reduce_config *c, const struct kap_reduce_column *col,
                          struct kap_results *out)
{
    struct kap_quickselect o;
    struct acc *a = acc;
    if (col->ring->n == 1) {
        kap_samples_fill(&a->samples, col);
        compute_result(acc, c, out);
        kap_samples_done(&a->samples);
        return;
    }
    kap_quickselect_begin(&o, col);
    const union kap_ring_cell hi = o.v[kap_quickselect_index(&o, o.n / 2)];
    const struct kap_value v = { .type = o.type, .i = hi.i };
    const double m = o.n % 2 ? kap_as_double(v)
                             : compute_midpoint(o.type, o.v[kap_quickselect_index(&o, o.n / 2 - 1)], hi);
    kap_quickselect_done(&o);
    kap_results_add(out, (struct kap_reduce_result){ .v = kap_value_f(m) });
}

static const struct kap_reducer reducer = {
    .name = "median",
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

KAP_REDUCE_NODE(median, "median", KAP_EDGE_STREAM, "(field string)", kap_reduce_args,
                "The middle value of a field, or the mean of the two middle ones; a float.");
