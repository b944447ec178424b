/* The elapsed() node: emits for each point the time since the previous point, in whole units. It is a reducer, whose
 * callbacks and surrounding node reduce.h describes. */
#include "base/memory/mem.h"
#include "stream/nodes/aggregates/reduce.h"
#include "stream/nodes/nodes.h"

/* The accumulator of a group. */
struct acc {
    int n;                      /* Number of points so far, counted up to 2. */
    bool is_late;               /* The latest point was late, which means older than `newest_ns`. */
    int64_t newest_ns, late_ns; /* The time of the latest point that was not late, and of the latest one that was. */
    int64_t previous_ns, current_ns; /* The two times whose difference is emitted next. */
};

static void reset_acc(void *acc, const struct kap_reduce_config *c, enum kap_type type)
{
    *(struct acc *)acc = (struct acc){ 0 };
}

/* Handles a late point of a stream, which does not move `newest_ns` back and gets the result 0. Consecutive late points
 * are measured against each other: they were delayed, or the sender's clock was ahead before. */
static void add_late(struct acc *a, int64_t time_ns)
{
    const bool follows = a->is_late && time_ns >= a->late_ns;
    a->previous_ns = follows ? a->late_ns : a->newest_ns;
    a->current_ns = follows ? time_ns : a->newest_ns;
    a->is_late = true;
    a->late_ns = time_ns;
}

static enum kap_reduce_choice add_value(void *acc, const struct kap_reduce_config *c, struct kap_value v,
                                        const struct kap_point *p)
{
    struct acc *a = acc;
    if (a->n && p->time_ns < a->newest_ns && !c->has_batch_input) {
        add_late(a, p->time_ns);
    } else {
        a->previous_ns = a->newest_ns;
        a->newest_ns = a->current_ns = p->time_ns;
        a->is_late = false;
    }
    a->n = a->n < 2 ? a->n + 1 : 2;
    return KAP_REDUCE_PASS;
}

/* Emits the time between the last two points. It is never negative, although the rows of a query may be in descending
 * order of time. */
static void compute_result(void *acc, const struct kap_reduce_config *c, struct kap_results *out)
{
    const struct acc *a = acc;
    if (a->n < 2)
        return;
    const int64_t from_ns = KAP_MIN(a->previous_ns, a->current_ns), to_ns = KAP_MAX(a->previous_ns, a->current_ns);
    const int64_t span = kap_sub_wrap(to_ns, from_ns) / c->unit_ns;
    kap_results_add(out,
                    (struct kap_reduce_result){ .v = kap_value_i(span), .has_time = true, .time_ns = a->current_ns });
}

static void save_acc(const void *acc, struct kap_snap *w)
{
    const struct acc *a = acc;
    kap_snap_i64(w, a->n);
    kap_snap_i64(w, a->previous_ns);
    kap_snap_i64(w, a->current_ns);
    kap_snap_i64(w, a->newest_ns);
    kap_snap_i64(w, a->late_ns);
    kap_snap_byte(w, a->is_late);
}

/* Reads what save_acc() wrote. Snapshots before version 4 have no data about late points. */
static void load_acc(void *acc, struct kap_snap *r)
{
    struct acc *a = acc;
    a->n = kap_snap_get_i64(r) >= 2 ? 2 : 1;
    a->previous_ns = kap_snap_get_i64(r);
    a->current_ns = a->newest_ns = kap_snap_get_i64(r);
    if (r->version < 4)
        return;
    a->newest_ns = kap_snap_get_i64(r);
    a->late_ns = kap_snap_get_i64(r);
    a->is_late = kap_snap_get_byte(r) != 0;
}

/* Requests a backfill of one hour to find the previous point. Pauses may last longer, but this is enough for most
 * alerts. */
static void get_lookback(const struct kap_reduce_config *c, struct kap_node_lookback *ret)
{
    ret->ns = 3600 * INT64_C(1000000000);
}

static int64_t get_latest_ns(const void *acc)
{
    return ((const struct acc *)acc)->newest_ns;
}

static const struct kap_reducer reducer = {
    .name = "elapsed",
    .ignores_values = true,
    .accepts = KAP_ACCEPT_ALL,
    .is_transform = true,
    .reset = reset_acc,
    .add = add_value,
    .emit = compute_result,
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
    KAP_TRY(kap_arg_check(args, nargs, 1, KAP_DURATION, "elapsed", err));
    if (args[1].value.i <= 0)
        return kap_fail(err, KAP_EINVAL, "elapsed: the unit must be positive");
    c->unit_ns = args[1].value.i;
    c->has_batch_input = node->nparents && node->parents[0]->edge == KAP_EDGE_BATCH;
    return KAP_OK;
}

KAP_REDUCE_NODE(elapsed, "elapsed", KAP_EDGE_SAME, "(field string, unit duration)", parse_args,
                "The time between a point and the previous one, in whole units.");
