/* The TICKscript node trickle(), which turns each batch into a stream of its points. The callbacks
 * (stream/runtime/node.h) run on the task's worker thread. */
#include "base/memory/mem.h"
#include "stream/nodes/nodes.h"
#include "stream/runtime/columns.h"
#include "stream/runtime/plan.h"
#include "stream/runtime/util.h"

/* The state of the running node. */
struct state {
    /* The measurement of the current batch, which its points get. */
    const struct kap_sym *name;
    /* True in a batch task, whose points are sorted by time because a query may return the newest first. The points of
     * a window keep their order. */
    bool sorts_points;
    /* With `sorts_points`: the points of the current batch, until its end. */
    struct kap_batch buffered;
};

static enum kap_status open_trickle(struct kap_node *n, void *state, struct kap_error *err)
{
    ((struct state *)state)->sorts_points = kap_node_graph(n)->graph->type == KAP_TASK_BATCH;
    return KAP_OK;
}

static void close_trickle(struct kap_node *n, void *state)
{
    kap_batch_clear(kap_node_groups(n), &((struct state *)state)->buffered);
}

static void on_batch_begin(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in)
{
    ((struct state *)state)->name = b->name;
}

static void emit_stream_point(struct kap_node *n, const struct state *s, const struct kap_point *p)
{
    struct kap_point q = *p;
    q.name = s->name;
    kap_emit_point(n, &q);
}

static void on_batch_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    struct state *s = state;
    if (s->sorts_points)
        kap_batch_add(&s->buffered, p);
    else
        emit_stream_point(n, s, p);
}

/* Emits the buffered points in time order. There are none unless `sorts_points` is set. */
static void on_batch_end(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in)
{
    struct state *s = state;
    kap_batch_sort(&s->buffered);
    for (size_t i = 0; i < s->buffered.n; i++)
        emit_stream_point(n, s, s->buffered.points[i]);
    kap_batch_clear(kap_node_groups(n), &s->buffered);
}

/* Passes on how far the time of the data has advanced. That time refers to batches, whose points may be older, so it is
 * moved back by the span of a batch. Nothing is passed on if the span is unknown. */
static void on_progress(struct kap_node *n, void *state, void *gs, const struct kap_progress *p, int in)
{
    struct kap_progress out = *p;
    const int64_t span_ns = kap_plan(kap_node_graph(n))->span_ns;
    if (span_ns != INT64_MAX && !__builtin_sub_overflow(p->time_ns, span_ns, &out.time_ns))
        kap_emit_progress(n, &out);
}

/* Reports the fields that are needed of the input: only those that the nodes below read. */
static void add_needed_columns(const struct kap_graph_node *node, struct kap_columns *c)
{
    kap_columns_below(node, c);
}

static const struct kap_node_run run = {
    .wait_reason = "the batch is not complete",
    .state_size = sizeof(struct state),
    .open = open_trickle,
    .close = close_trickle,
    .begin = on_batch_begin,
    .batch_point = on_batch_point,
    .end = on_batch_end,
    .progress = on_progress,
    .needed_columns = add_needed_columns,
};

const struct kap_node_type kap_node_trickle = {
    .name = "trickle",
    .kind = "trickle",
    .doc = "Turns batches into a stream of their points.",
    .signature = "()",
    .wants = KAP_EDGE_BATCH,
    .provides = KAP_EDGE_STREAM,
    .run = &run,
};
