#include "base/mem.h"
#include "stream/nodes/nodes.h"
#include "stream/runtime/columns.h"
#include "stream/runtime/plan.h"
#include "stream/runtime/util.h"

struct state {
    const struct kap_sym *name;
    bool sorts;              /* rows of a query, which may begin with the newest; points of a window keep their order */
    struct kap_batch coming; /* then */
};

static enum kap_status open_trickle(struct kap_node *n, void *state, struct kap_error *err)
{
    ((struct state *)state)->sorts = kap_node_graph(n)->graph->type == KAP_TASK_BATCH;
    return KAP_OK;
}

static void close_trickle(struct kap_node *n, void *state)
{
    kap_batch_clear(kap_node_groups(n), &((struct state *)state)->coming);
}

static void begin(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in)
{
    ((struct state *)state)->name = b->name;
}

static void emit(struct kap_node *n, const struct state *s, const struct kap_point *p)
{
    struct kap_point q = *p;
    q.name = s->name;
    kap_emit_point(n, &q);
}

static void batch_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    struct state *s = state;
    if (s->sorts)
        kap_batch_add(&s->coming, p);
    else
        emit(n, s, p);
}

static void end(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in)
{
    struct state *s = state;
    kap_batch_sort(&s->coming);
    for (size_t i = 0; i < s->coming.n; i++)
        emit(n, s, s->coming.points[i]);
    kap_batch_clear(kap_node_groups(n), &s->coming);
}

/* It was reported for batches, whose points are older. */
static void progress(struct kap_node *n, void *state, void *gs, const struct kap_progress *p, int in)
{
    struct kap_progress out = *p;
    const int64_t span_ns = kap_plan(kap_node_graph(n))->span_ns;
    if (span_ns != INT64_MAX && !__builtin_sub_overflow(p->time_ns, span_ns, &out.time_ns))
        kap_emit_progress(n, &out);
}

static void needs(const struct kap_graph_node *node, struct kap_columns *c)
{
    kap_columns_below(node, c);
}

static const struct kap_node_run run = {
    .holds = "the batch is not complete",
    .state_size = sizeof(struct state),
    .open = open_trickle,
    .close = close_trickle,
    .begin = begin,
    .batch_point = batch_point,
    .end = end,
    .progress = progress,
    .needs = needs,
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
