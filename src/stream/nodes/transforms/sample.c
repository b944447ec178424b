/* The TICKscript node sample(). It passes on every n-th point of each group or batch, or the points whose time is a
 * multiple of a duration, and drops the others. The callbacks (stream/runtime/node.h) run on the task's worker
 * thread. */
#include "stream/runtime/columns.h"
#include "stream/nodes/nodes.h"
#include "stream/runtime/snapshot.h"
#include "stream/runtime/util.h"

/* The argument of sample(). Only one of the two fields is set. */
struct config {
    int64_t n;           /* Every n-th point is kept. */
    int64_t duration_ns; /* Points whose time is a multiple of this are kept. */
};

/* The state of one group. */
struct group {
    /* Number of points so far; each batch starts again at 0. */
    int64_t count;
};

/* Checks the rate. An error is a warning when the task is defined, and makes its start fail. */
static enum kap_status precheck_config(const struct kap_graph_node *node, struct kap_error *err)
{
    const struct config *c = node->config;
    if (c->n <= 0 && c->duration_ns == 0)
        return kap_fail(err, KAP_EINVAL, "invalid sample rate: must be positive integer or duration");
    return KAP_OK;
}

static enum kap_status open_sample(struct kap_node *n, void *state, struct kap_error *err)
{
    return precheck_config(kap_node_graph(n), err);
}

/* Counts a point, and returns whether it is passed on. */
static bool should_keep_point(struct kap_node *n, struct group *g, int64_t time_ns)
{
    const struct config *c = kap_node_config(n);
    const int64_t count = g->count++;
    if (c->duration_ns != 0)
        return kap_time_truncate(time_ns, c->duration_ns) == time_ns;
    return count % c->n == 0;
}

static void on_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    if (should_keep_point(n, gs, p->time_ns))
        kap_emit_point(n, p);
}

/* Restarts the count, and passes the beginning of the batch on without its size, which is no longer known. */
static void on_batch_begin(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in)
{
    struct kap_batch_begin nb = *b;
    nb.size_hint = 0;
    ((struct group *)gs)->count = 0;
    kap_emit_begin(n, &nb);
}

static void on_batch_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    if (should_keep_point(n, gs, p->time_ns))
        kap_emit_batch_point(n, p);
    else
        kap_node_note_dropped(n, 1, kap_node_graph(n)->type->run->drop_reason);
}

static void save_state(struct kap_node *n, void *state, void *gs, struct kap_group *g, struct kap_buf *out)
{
    if (!g)
        return;
    struct kap_snap w = kap_snap_writer(out, 1);
    kap_snap_i64(&w, ((const struct group *)gs)->count);
}

static enum kap_status load_state(struct kap_node *n, void *state, void *gs, struct kap_group *g, struct kap_str data,
                                  struct kap_error *err)
{
    if (!g || !data.n)
        return KAP_OK;
    struct kap_snap r;
    KAP_TRY(kap_snap_reader(&r, data, 1, err));
    ((struct group *)gs)->count = kap_snap_get_i64(&r);
    return kap_snap_end(&r, err);
}

static enum kap_status parse_args(void *config, struct kap_graph_node *node, struct kap_arena *arena,
                                  const struct kap_arg *args, size_t nargs, struct kap_error *err)
{
    struct config *c = config;
    if (nargs == 1 && args[0].kind == KAP_ARG_VALUE && args[0].value.type == KAP_INT)
        c->n = args[0].value.i;
    else if (nargs == 1 && args[0].kind == KAP_ARG_VALUE && args[0].value.type == KAP_DURATION)
        c->duration_ns = args[0].value.i;
    else
        return kap_fail(err, KAP_EINVAL, "must pass int64 or duration to new sample node");
    return KAP_OK;
}

/* Reports the fields that are needed of the input: only those that the nodes below read. */
static void add_needed_columns(const struct kap_graph_node *node, struct kap_columns *c)
{
    kap_columns_below(node, c);
}

/* Returns the time between two emitted points of a group, or 0 if the node samples by count. */
static int64_t get_interval_ns(const struct kap_graph_node *node)
{
    return ((const struct config *)node->config)->duration_ns;
}

static const struct kap_node_run run = {
    .drop_reason = "it is left out: sample() takes one of several",
    .group_size = sizeof(struct group),
    .open = open_sample,
    .point = on_point,
    .begin = on_batch_begin,
    .batch_point = on_batch_point,
    .interval_ns = get_interval_ns,
    .save = save_state,
    .load = load_state,
    .needed_columns = add_needed_columns,
};

const struct kap_node_type kap_node_sample = {
    .name = "sample",
    .kind = "sample",
    .doc = "Passes on every n-th point of a group or batch, or the points whose time is a multiple of a duration.",
    .signature = "(rate int or duration)",
    .wants = KAP_EDGE_ANY,
    .provides = KAP_EDGE_SAME,
    .config_size = sizeof(struct config),
    .args = parse_args,
    .precheck = precheck_config,
    .run = &run,
};
