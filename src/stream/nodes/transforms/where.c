/* The TICKscript node where(), which passes on only the points for which a lambda expression is true. The callbacks
 * (stream/runtime/node.h) run on the task's worker thread. */
#include "stream/runtime/columns.h"
#include "stream/nodes/nodes.h"
#include "stream/runtime/rows.h"
#include "stream/runtime/util.h"
#include "stream/runtime/selection.h"

struct config {
    const struct kap_expr *expression;
};

/* The node-wide state: the compiled expression. */
struct state {
    struct kap_lambda *lambda;
};

/* The state of one group. */
struct group {
    /* The state of functions such as count() in the expression; NULL if it has none. */
    struct kap_lambda_state *lambda;
};

static enum kap_status open_where(struct kap_node *n, void *state, struct kap_error *err)
{
    const struct config *c = kap_node_config(n);
    struct state *s = state;
    if (kap_lambda_borrow(c->expression, NULL, &s->lambda, err) != KAP_OK)
        return kap_wrap(err, "Failed to compile expression in where clause");
    return KAP_OK;
}

static void close_where(struct kap_node *n, void *state)
{
    kap_lambda_free(((struct state *)state)->lambda);
}

static void open_group(struct kap_node *n, void *state, void *gs, struct kap_group *g)
{
    ((struct group *)gs)->lambda = kap_lambda_state_new(((struct state *)state)->lambda);
}

static void close_group(struct kap_node *n, void *state, void *gs, struct kap_group *g)
{
    kap_lambda_state_free(((struct group *)gs)->lambda);
}

/* The reason for dropped points, which is shown to users who ask why a node emits nothing. */
#define REASON_FALSE "the condition was false"

/* Returns whether the expression is true for the point. A failed evaluation is reported, and counts as false. Dropped
 * points of a batch are counted here; those of a stream already show in the counters of the edges. */
static inline bool should_pass_point(struct kap_node *n, struct state *s, struct group *gs, const struct kap_point *p,
                                     bool in_batch)
{
    struct kap_error err;
    bool pass = false;
    if (kap_node_predicate(n, s->lambda, gs->lambda, p, &pass, &err) != KAP_OK) {
        kap_node_error(n, p->group, "error while evaluating expression: %s", err.msg);
        return false;
    }
    if (in_batch && !pass)
        kap_node_note_dropped(n, 1, REASON_FALSE);
    return pass;
}

/* Emits the point if it passes. Otherwise emits only its time as progress, so that nodes below do not wait for it. */
static void on_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    if (should_pass_point(n, state, gs, p, false))
        kap_emit_point(n, p);
    else
        kap_emit_progress(n, &(struct kap_progress){ p->time_ns, p->group });
}

/* The fast path for several points of a stream at once. Returns how many it has processed. It processes none if a node
 * below needs progress, which only on_point() emits. */
static uint32_t on_rows(struct kap_node *n, void *state, void *const *gs, const struct kap_rows *r)
{
    struct kap_lambda_state *states[KAP_ROWS_MAX];
    struct kap_rows passed;
    if (kap_node_progress_wanted(n))
        return 0;
    for (uint32_t k = 0; k < r->n; k++)
        states[k] = ((const struct group *)gs[k])->lambda;
    const uint32_t done = kap_rows_where(n, ((struct state *)state)->lambda, states, r, &passed);
    kap_emit_rows(n, &passed);
    return done;
}

/* Passes the beginning of a batch on without its size, which is no longer known. */
static void on_batch_begin(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in)
{
    struct kap_batch_begin nb = *b;
    nb.size_hint = 0;
    kap_emit_begin(n, &nb);
}

static void on_batch_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    if (should_pass_point(n, state, gs, p, true))
        kap_emit_batch_point(n, p);
}

static void save_state(struct kap_node *n, void *state, void *gs, struct kap_group *g, struct kap_buf *out)
{
    if (g && ((struct group *)gs)->lambda)
        kap_lambda_state_save(((struct group *)gs)->lambda, out);
}

static enum kap_status load_state(struct kap_node *n, void *state, void *gs, struct kap_group *g, struct kap_str data,
                                  struct kap_error *err)
{
    struct group *group = gs;
    return g && group->lambda && data.n ? kap_lambda_state_load(group->lambda, data, err) : KAP_OK;
}

static enum kap_status parse_args(void *config, struct kap_graph_node *node, struct kap_arena *arena,
                                  const struct kap_arg *args, size_t nargs, struct kap_error *err)
{
    struct config *c = config;
    if (nargs != 1 || args[0].kind != KAP_ARG_LAMBDA)
        return kap_fail(err, KAP_EINVAL, "where expects one lambda expression");
    c->expression = args[0].lambda;
    return KAP_OK;
}

static void visit_expressions(const struct kap_graph_node *node, void (*fn)(void *ctx, const struct kap_expr *e),
                              void *ctx)
{
    fn(ctx, ((const struct config *)node->config)->expression);
}

/* Reports the fields that are needed of the input: those that the expression or the nodes below read. */
static void add_needed_columns(const struct kap_graph_node *node, struct kap_columns *c)
{
    kap_columns_add_expr(c, ((const struct config *)node->config)->expression);
    kap_columns_below(node, c);
}

static enum kap_selection select_tags(const struct kap_graph_node *node, const struct kap_tags *tags)
{
    return kap_selection_evaluate(((const struct config *)node->config)->expression, tags);
}

static const struct kap_node_run run = {
    .select_tags = select_tags,
    .drop_reason = REASON_FALSE,
    .state_size = sizeof(struct state),
    .group_size = sizeof(struct group),
    .open = open_where,
    .close = close_where,
    .group_open = open_group,
    .group_close = close_group,
    .point = on_point,
    .rows = on_rows,
    .begin = on_batch_begin,
    .batch_point = on_batch_point,
    .save = save_state,
    .load = load_state,
    .needed_columns = add_needed_columns,
    .expressions = visit_expressions,
};

const struct kap_node_type kap_node_where = {
    .name = "where",
    .kind = "where",
    .doc = "Passes on the points for which the expression is true. If it cannot be evaluated, the point is dropped and "
           "counted as an error.",
    .signature = "(expression lambda)",
    .wants = KAP_EDGE_ANY,
    .provides = KAP_EDGE_SAME,
    .config_size = sizeof(struct config),
    .args = parse_args,
    .run = &run,
};
