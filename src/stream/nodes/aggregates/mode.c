/* The TICKscript node mode(). It collects all values of a field, and emits the most frequent one. This file supplies a
 * struct kap_reducer, and KAP_REDUCE_NODE (reduce.h) builds the node around it. */
#include "stream/nodes/aggregates/reduce.h"
#include "stream/nodes/nodes.h"

/* The accumulator: the values that one group has collected. */
struct acc {
    struct kap_samples samples;
};

static bool are_samples_equal(const struct kap_samples *s, size_t a, size_t b)
{
    return s->type == KAP_INT ? s->v[a].i == s->v[b].i : s->v[a].f == s->v[b].f;
}

/* Returns the index of the most frequent value in the sorted samples. As in InfluxQL, a tie goes to the value that was
 * seen first, and a run of equal values competes only from its second sample on, except for the run of the smallest
 * value. So the smallest value wins if none is repeated. */
static size_t find_most_frequent(const struct kap_samples *s)
{
    int64_t mode_count = 0, run_length = 0, mode_ns = s->v[0].time_ns, run_ns = s->v[0].time_ns;
    size_t run_start = 0, mode = 0;
    for (size_t i = 0; i < s->n; i++) {
        if (!are_samples_equal(s, i, run_start)) {
            run_length = 1;
            run_start = i;
            run_ns = s->v[i].time_ns;
            continue;
        }
        run_length++;
        if (mode_count > run_length || (mode_count == run_length && run_ns > mode_ns))
            continue;
        mode_count = run_length;
        mode = i;
        mode_ns = s->v[i].time_ns;
    }
    return mode;
}

/* Sorts the collected values and adds their mode to `out`. The result for a single value keeps the time of its
 * point. */
static void compute_result(void *acc, const struct kap_reduce_config *c, struct kap_results *out)
{
    struct kap_samples *s = &((struct acc *)acc)->samples;
    if (!s->n)
        return;
    struct kap_reduce_result r = { .has_time = s->n == 1, .time_ns = s->v[0].time_ns };
    kap_samples_sort(s);
    const struct kap_sample *m = &s->v[find_most_frequent(s)];
    r.v = s->type == KAP_INT ? kap_value_i(m->i) : kap_value_f(m->f);
    kap_results_add(out, r);
}

/* Computes the mode of a whole window, from a temporary copy of its column of values. */
static void reduce_column(void *acc, const struct kap_reduce_config *c, const struct kap_reduce_column *col,
                          struct kap_results *out)
{
    struct acc *a = acc;
    kap_samples_fill(&a->samples, col);
    compute_result(acc, c, out);
    kap_samples_done(&a->samples);
}

static const struct kap_reducer reducer = {
    .name = "mode",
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

KAP_REDUCE_NODE(mode, "mode", KAP_EDGE_STREAM, "(field string)", kap_reduce_args,
                "The most frequent value of a field; the smallest one when none is repeated.");
