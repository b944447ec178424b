/* The TICKscript node percentile(), which selects the point at a given percentile of a field's values. This file
 * supplies a struct kap_reducer, and KAP_REDUCE_NODE (reduce.h) builds the node around it. */
#include <math.h>

#include "base/memory/mem.h"
#include "stream/nodes/aggregates/quickselect.h"
#include "stream/nodes/nodes.h"

/* The accumulator: the values that one group has collected. */
struct acc {
    struct kap_samples samples;
};

/* A value with its index in the order of arrival, by which its point is found after sorting. */
struct indexed_sample {
    struct kap_sample sample;
    size_t index;
};

static int compare_ints(const void *a, const void *b)
{
    const struct indexed_sample *x = a, *y = b;
    return x->sample.i < y->sample.i ? -1 : x->sample.i > y->sample.i;
}

static int compare_floats(const void *a, const void *b)
{
    const struct indexed_sample *x = a, *y = b;
    return x->sample.f < y->sample.f ? -1 : x->sample.f > y->sample.f;
}

/* Computes the zero-based rank of the percentile among `n` values, by the nearest-rank method without interpolation.
 * Returns false if the rank is out of range; the node then emits nothing. */
static bool compute_rank(const struct kap_reduce_config *c, size_t n, size_t *ret)
{
    const double rank = floor((double)n * c->percent / 100.0 + 0.5) - 1;
    if (!(rank >= 0) || rank >= (double)n)
        return false;
    *ret = (size_t)rank;
    return true;
}

/* Sorts a copy of the collected values, and sets `*ret` to the index of the point at the percentile. Returns false if
 * there is no such point. */
static bool choose_point(void *acc, const struct kap_reduce_config *c, size_t *ret)
{
    const struct kap_samples *s = &((struct acc *)acc)->samples;
    size_t rank;
    if (!compute_rank(c, s->n, &rank))
        return false;
    struct indexed_sample *v = KAP_ARRAY(struct indexed_sample, s->n);
    for (size_t i = 0; i < s->n; i++)
        v[i] = (struct indexed_sample){ s->v[i], i };
    kap_sort_stable(v, s->n, sizeof *v, s->type == KAP_INT ? compare_ints : compare_floats);
    *ret = v[rank].index;
    kap_free(v);
    return true;
}

/* Like choose_point(), but for a whole window's column of values, and by quickselect instead of sorting. */
static bool pick_from_column(void *acc, const struct kap_reduce_config *c, const struct kap_reduce_column *col,
                             size_t *ret)
{
    struct kap_quickselect o;
    size_t rank;
    if (!compute_rank(c, col->ring->n, &rank))
        return false;
    kap_quickselect_begin(&o, col);
    *ret = kap_quickselect_index(&o, rank);
    kap_quickselect_done(&o);
    return true;
}

static const struct kap_reducer reducer = {
    .name = "percentile",
    .accepts = KAP_ACCEPT_NUMBERS,
    .is_selector = true,
    .keeps_points = true,
    .reset = kap_samples_reset,
    .add = kap_samples_add,
    .to_floats = kap_samples_to_floats,
    .choose = choose_point,
    .pick_column = pick_from_column,
    .column_accepts = KAP_ACCEPT_NUMBERS,
    .done = kap_samples_done,
    .save = kap_samples_save,
    .load = kap_samples_load,
};

static enum kap_status parse_args(void *config, struct kap_graph_node *node, struct kap_arena *arena,
                                  const struct kap_arg *args, size_t nargs, struct kap_error *err)
{
    struct kap_reduce_config *c = config;
    KAP_TRY(kap_reduce_args_n(c, arena, args, nargs, 2, err));
    KAP_TRY(kap_arg_check(args, nargs, 1, KAP_FLOAT, "percentile", err));
    c->percent = args[1].value.f;
    return KAP_OK;
}

KAP_REDUCE_NODE(percentile, "percentile", KAP_EDGE_STREAM, "(field string, percentile float)", parse_args,
                "The point at the given percentile of a field's values, by nearest rank.");
