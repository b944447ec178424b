/* The TICKscript node shift(). It adds a fixed duration to the time of every message that passes through, for example
 * to compare data with those of a week ago. The node has no state. Its callbacks (stream/runtime/node.h) run on the
 * task's worker thread. */
#include "stream/runtime/columns.h"
#include "stream/nodes/nodes.h"
#include "stream/runtime/util.h"

#include <stdlib.h>

struct config {
    /* The duration to add; negative to shift into the past. */
    int64_t shift_ns;
};

/* Checks the duration. An error is a warning when the task is defined, and makes its start fail. */
static enum kap_status precheck_config(const struct kap_graph_node *node, struct kap_error *err)
{
    if (((const struct config *)node->config)->shift_ns == 0)
        return kap_fail(err, KAP_EINVAL, "invalid shift value: must be non zero duration");
    return KAP_OK;
}

static enum kap_status open_shift(struct kap_node *n, void *state, struct kap_error *err)
{
    return precheck_config(kap_node_graph(n), err);
}

/* Returns the time plus the node's shift. An overflow wraps around. */
static int64_t shift_time(struct kap_node *n, int64_t time_ns)
{
    return (int64_t)((uint64_t)time_ns + (uint64_t)((const struct config *)kap_node_config(n))->shift_ns);
}

static void on_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    struct kap_point q = *p;
    q.time_ns = shift_time(n, p->time_ns);
    kap_emit_point(n, &q);
}

static void on_batch_begin(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in)
{
    struct kap_batch_begin nb = *b;
    nb.time_ns = shift_time(n, b->time_ns);
    kap_emit_begin(n, &nb);
}

static void on_batch_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    struct kap_point q = *p;
    q.time_ns = shift_time(n, p->time_ns);
    kap_emit_batch_point(n, &q);
}

static void on_batch_end(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in)
{
    struct kap_batch_begin nb = *b;
    nb.time_ns = shift_time(n, b->time_ns);
    kap_emit_end(n, &nb);
}

static void on_barrier(struct kap_node *n, void *state, void *gs, const struct kap_barrier *b, int in)
{
    kap_emit_barrier(n, &(struct kap_barrier){ shift_time(n, b->time_ns), b->group });
}

static void on_progress(struct kap_node *n, void *state, void *gs, const struct kap_progress *p, int in)
{
    kap_emit_progress(n, &(struct kap_progress){ shift_time(n, p->time_ns), p->group });
}

static enum kap_status parse_args(void *config, struct kap_graph_node *node, struct kap_arena *arena,
                                  const struct kap_arg *args, size_t nargs, struct kap_error *err)
{
    KAP_TRY(kap_arg_check(args, nargs, 0, KAP_DURATION, "shift", err));
    if (nargs != 1)
        return kap_fail(err, KAP_EINVAL, "shift expects one duration");
    ((struct config *)config)->shift_ns = args[0].value.i;
    return KAP_OK;
}

/* Reports the fields that are needed of the input: only those that the nodes below read. */
static void add_needed_columns(const struct kap_graph_node *node, struct kap_columns *c)
{
    kap_columns_below(node, c);
}

/* Reports the size of the shift as the past that the task depends on, because shifted data are joined with data that
 * are that much older or newer. */
static void get_lookback(const struct kap_graph_node *node, struct kap_node_lookback *ret)
{
    const int64_t shift_ns = ((const struct config *)node->config)->shift_ns;
    ret->ns = shift_ns == INT64_MIN ? INT64_MAX : llabs(shift_ns);
}

static const struct kap_node_run run = {
    .open = open_shift,
    .point = on_point,
    .begin = on_batch_begin,
    .batch_point = on_batch_point,
    .end = on_batch_end,
    .barrier = on_barrier,
    .progress = on_progress,
    .lookback = get_lookback,
    .moves_times = true,
    .needed_columns = add_needed_columns,
};

const struct kap_node_type kap_node_shift = {
    .name = "shift",
    .kind = "shift",
    .doc = "Moves points and batches in time, forward or back.",
    .signature = "(shift duration)",
    .wants = KAP_EDGE_ANY,
    .provides = KAP_EDGE_SAME,
    .config_size = sizeof(struct config),
    .args = parse_args,
    .precheck = precheck_config,
    .run = &run,
};
