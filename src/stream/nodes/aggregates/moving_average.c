/* The TICKscript node movingAverage(). For each point it emits the mean of the latest values of a field, from a ring
 * buffer and a running sum. This file supplies a struct kap_reducer, and KAP_REDUCE_NODE (reduce.h) builds the node
 * around it. The configuration's `n` is the size of the window. */
#include <math.h>

#include "base/memory/mem.h"
#include "stream/nodes/aggregates/reduce.h"
#include "stream/nodes/nodes.h"

/* The largest window that a script may request, in points. */
#define WINDOW_MAX 1000000

/* The accumulator: the window of one group. */
struct acc {
    /* Ring buffer of the latest values. Nothing is emitted until it is full. */
    struct kap_value *v;
    /* Number of values, allocated slots, and the slot for the next value. */
    size_t n, cap, pos;
    /* Number of infinite values in the ring. */
    size_t ninfinite;
    /* All values so far are integers, and are summed in `sum_i` instead of `sum_f`. */
    bool is_int;
    /* The sum of the ring's integers, and the time of the latest point. */
    int64_t sum_i, time_ns;
    double sum_f;
};

static void reset_acc(void *acc, const struct kap_reduce_config *c, enum kap_type type)
{
    struct acc *a = acc;
    a->n = a->pos = a->ninfinite = 0;
    a->is_int = type == KAP_INT;
    a->sum_i = 0;
    a->sum_f = 0;
}

/* Computes the float sum anew from the ring. Subtracting an infinite value does not make the running sum finite
 * again. */
static void recompute_sum(struct acc *a)
{
    a->sum_f = 0;
    for (size_t i = 0; i < a->n; i++)
        a->sum_f += a->v[i].f;
}

/* Adds a value to the ring and the sum. If the ring is full, the value replaces the oldest one. */
static void push_value(struct acc *a, const struct kap_reduce_config *c, struct kap_value v)
{
    if (a->n < (size_t)c->n) {
        KAP_GROW(a->v, a->cap, a->n + 1);
        a->v[a->n++] = v;
    } else {
        if (a->is_int)
            a->sum_i = kap_sub_wrap(a->sum_i, a->v[a->pos].i);
        else
            a->sum_f -= a->v[a->pos].f;
        a->ninfinite -= !a->is_int && isinf(a->v[a->pos].f);
        a->v[a->pos] = v;
    }
    if (a->is_int)
        a->sum_i = kap_add_wrap(a->sum_i, v.i);
    else
        a->sum_f += v.f;
    a->ninfinite += !a->is_int && isinf(v.f);
    if (a->ninfinite == 0 && !isfinite(a->sum_f))
        recompute_sum(a);
    if (++a->pos >= (size_t)c->n)
        a->pos = 0;
}

static enum kap_reduce_choice add_value(void *acc, const struct kap_reduce_config *c, struct kap_value v,
                                        const struct kap_point *p)
{
    struct acc *a = acc;
    push_value(a, c, v);
    a->time_ns = p->time_ns;
    return KAP_REDUCE_PASS;
}

/* Converts the ring and the sum to floats, because a float has followed integers. */
static void convert_to_floats(void *acc)
{
    struct acc *a = acc;
    a->is_int = false;
    a->sum_f = (double)a->sum_i;
    for (size_t i = 0; i < a->n; i++)
        a->v[i] = kap_as_float(a->v[i]);
}

static void compute_result(void *acc, const struct kap_reduce_config *c, struct kap_results *out)
{
    const struct acc *a = acc;
    if (a->n < (size_t)c->n)
        return;
    const double sum = a->is_int ? (double)a->sum_i : a->sum_f;
    kap_results_add(out, (struct kap_reduce_result){
                             .v = kap_value_f(sum / (double)a->n), .has_time = true, .time_ns = a->time_ns });
}

static void free_acc_memory(void *acc)
{
    kap_free(((struct acc *)acc)->v);
}

static void save_acc(const void *acc, struct kap_snap *w)
{
    const struct acc *a = acc;
    kap_snap_i64(w, a->time_ns);
    kap_snap_u64(w, a->pos);
    kap_snap_i64(w, a->sum_i);
    /* The sum of floats is saved, not recomputed, because its rounding depends on all earlier values. */
    kap_snap_f64(w, a->sum_f);
    kap_snap_u64(w, a->n);
    for (size_t i = 0; i < a->n; i++)
        kap_snap_value(w, &a->v[i]);
}

static void load_acc(void *acc, struct kap_snap *r)
{
    struct acc *a = acc;
    a->time_ns = kap_snap_get_i64(r);
    const uint64_t pos = kap_snap_get_u64(r);
    /* The sum of integers is computed from the ring, because earlier releases may have saved a wrong one. */
    (void)kap_snap_get_i64(r);
    a->sum_i = 0;
    a->sum_f = kap_snap_get_f64(r);
    for (size_t left = kap_snap_get_count(r); left && !r->bad; left--) {
        KAP_GROW(a->v, a->cap, a->n + 1);
        const struct kap_value v = kap_snap_get_value(r);
        a->v[a->n++] = v;
        if (a->is_int)
            a->sum_i = kap_add_wrap(a->sum_i, v.i);
        else
            a->ninfinite += isinf(v.f) != 0;
    }
    r->bad |= pos > a->n;
    a->pos = r->bad ? 0 : (size_t)pos;
}

/* Reports how many past points are needed to rebuild the state. */
static void get_lookback(const struct kap_reduce_config *c, struct kap_node_lookback *ret)
{
    ret->points = c->n;
}

static int64_t get_latest_ns(const void *acc)
{
    return ((const struct acc *)acc)->time_ns;
}

static const struct kap_reducer reducer = {
    .name = "movingAverage",
    .accepts = KAP_ACCEPT_NUMBERS,
    .is_transform = true,
    .reset = reset_acc,
    .add = add_value,
    .to_floats = convert_to_floats,
    .emit = compute_result,
    .done = free_acc_memory,
    .save = save_acc,
    .load = load_acc,
    .lookback = get_lookback,
    .latest_ns = get_latest_ns,
};

static enum kap_status parse_args(void *config, struct kap_graph_node *node, struct kap_arena *arena,
                                  const struct kap_arg *args, size_t nargs, struct kap_error *err)
{
    struct kap_reduce_config *c = config;
    KAP_TRY(kap_reduce_args_n(c, arena, args, nargs, 2, err));
    KAP_TRY(kap_arg_check(args, nargs, 1, KAP_INT, "movingAverage", err));
    if (args[1].value.i < 1 || args[1].value.i > WINDOW_MAX)
        return kap_fail(err, KAP_EINVAL, "movingAverage: the window must be between 1 and %d", WINDOW_MAX);
    c->n = args[1].value.i;
    return KAP_OK;
}

KAP_REDUCE_NODE(moving_average, "movingAverage", KAP_EDGE_SAME, "(field string, window int)", parse_args,
                "The mean of the last `window` values, a float. Nothing is emitted until there are that many.");
