/* Implements state_tracking.h, the nodes stateDuration() and stateCount(). For each group it tracks the current
 * *streak*: the consecutive points for which the condition is true. A *late* point is older than the newest one of its
 * group. */
#include "base/memory/mem.h"
#include "stream/nodes/transforms/state_tracking.h"
#include "stream/runtime/columns.h"
#include "stream/nodes/sources/query.h"
#include "stream/runtime/lookback.h"
#include "stream/runtime/snapshot.h"
#include "stream/runtime/waited_points.h"

/* Older versions are still read. Version 1 lacked the time of the latest point, and 2 lacked the streak of late
 * points. */
enum { SNAPSHOT_VERSION = 3 };

/* The node-wide state. */
struct state {
    const struct kap_tracking_config *cfg;
    /* The name of the added field. */
    const struct kap_sym *as;
    /* The compiled condition. */
    struct kap_lambda *lambda;
    /* Reused buffer for the fields of the emitted point. */
    struct kap_field_buf fields;
};

/* A streak of points. */
struct streak {
    /* The condition was true for the latest point. */
    bool is_true;
    /* The time of the streak's first point, and its number of points. */
    int64_t since_ns, count;
    /* The time of the latest point. */
    int64_t last_ns;
};

/* The state of one group. Late points have a streak of their own, so that they do not end the current one. */
struct group {
    /* The state of stateful functions in the condition, or NULL. */
    struct kap_lambda_state *lambda;
    /* Whether the group has had a point, so that `current.last_ns` is valid, and whether the latest point was late. */
    bool has_points, was_late;
    /* The streak of the points that arrived in order, and that of the late points. */
    struct streak current, late_streak;
    /* With acrossBatches(): the time of the latest point of the earlier batches. */
    int64_t covered_until_ns;
};

static enum kap_status open_tracking(struct kap_node *n, void *state, struct kap_error *err)
{
    struct state *s = state;
    s->cfg = kap_node_config(n);
    s->as = kap_sym(s->cfg->as);
    return kap_lambda_new(s->cfg->expression, NULL, &s->lambda, err);
}

static void close_tracking(struct kap_node *n, void *state)
{
    struct state *s = state;
    kap_lambda_free(s->lambda);
    kap_field_buf_done(&s->fields);
}

static void open_group(struct kap_node *n, void *state, void *gs, struct kap_group *kg)
{
    ((struct group *)gs)->lambda = kap_lambda_state_new(((struct state *)state)->lambda);
}

static void close_group(struct kap_node *n, void *state, void *gs, struct kap_group *kg)
{
    kap_lambda_state_free(((struct group *)gs)->lambda);
}

/* Adds a point to the streak, and returns the value of the added field. `is_true` is the condition's result for the
 * point. */
static struct kap_value update_streak(const struct state *s, struct streak *r, int64_t time_ns, bool is_true)
{
    if (is_true && !r->is_true) {
        r->since_ns = time_ns;
        r->count = 0;
    }
    r->is_true = is_true;
    r->last_ns = time_ns;
    if (s->cfg->counts_points)
        return kap_value_i(is_true ? ++r->count : -1);
    return kap_value_f(is_true ? (double)KAP_MAX(time_ns - r->since_ns, 0) / (double)s->cfg->unit_ns : -1);
}

/* Returns the value of the added field for a late point. A point for which the condition is true may join the current
 * streak. If it is false for a point within the current streak, that was interrupted, and restarts at its latest point.
 * A point that has waited at its server restarts nothing, as that would end an alert which newer points have confirmed.
 * Points that do not join the current streak are tracked in the streak of late points. */
static struct kap_value track_late(const struct state *s, struct group *g, int64_t time_ns, bool is_true)
{
    struct streak *current = &g->current;
    if (is_true && current->is_true && s->cfg->counts_points)
        return kap_value_i(++current->count);
    if (is_true && current->is_true && time_ns >= current->since_ns)
        return kap_value_f((double)(time_ns - current->since_ns) / (double)s->cfg->unit_ns);
    if (!is_true && current->is_true && time_ns >= current->since_ns && !kap_points_have_waited()) {
        current->since_ns = current->last_ns;
        current->count = 1;
    }
    if (!g->was_late || time_ns < g->late_streak.last_ns)
        g->late_streak.is_true = false;
    return update_streak(s, &g->late_streak, time_ns, is_true);
}

/* Tracks a point, and returns the value of the added field. With `in_batch`, the point is of a batch that has its own
 * state. Such points are taken in their order, and are never late. */
static struct kap_value track_point(const struct state *s, struct group *g, int64_t time_ns, bool is_true,
                                    bool in_batch)
{
    const bool is_late = !in_batch && g->has_points && time_ns < g->current.last_ns;
    const struct kap_value v = is_late ? track_late(s, g, time_ns, is_true)
                                       : update_streak(s, &g->current, time_ns, is_true);
    g->was_late = is_late;
    g->has_points = true;
    return v;
}

/* Evaluates the condition, and sets `*q` to the point with the added field. If the evaluation fails, returns false; the
 * point is then dropped, and the streaks do not change. */
static bool make_output_point(struct kap_node *n, struct state *s, struct group *g, const struct kap_point *p,
                              bool in_batch, struct kap_point *q)
{
    struct kap_error err;
    bool is_true;
    if (kap_node_predicate(n, s->lambda, g->lambda, p, &is_true, &err) != KAP_OK) {
        kap_node_error(n, p->group, "error while evaluating expression: %s", err.msg);
        return false;
    }
    kap_field_buf_copy(&s->fields, p->fields, p->nfields);
    kap_field_buf_set(&s->fields, s->as, track_point(s, g, p->time_ns, is_true, in_batch));
    *q = kap_point_with(p, &s->fields);
    return true;
}

static void on_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    struct kap_point q;
    if (make_output_point(n, state, gs, p, false, &q))
        kap_emit_point(n, &q);
}

/* Ends the streak at a new batch. With acrossBatches() it instead notes which points the earlier batches have
 * covered. */
static void on_batch_begin(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in)
{
    struct group *g = gs;
    if (((const struct state *)state)->cfg->across_batches)
        g->covered_until_ns = g->has_points ? g->current.last_ns : INT64_MIN;
    else
        g->current.is_true = false;
    kap_emit_begin(n, b);
}

/* Emits a point of a batch with the added field. With acrossBatches() it skips points that earlier batches have
 * covered. */
static void on_batch_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    const bool across = ((const struct state *)state)->cfg->across_batches;
    struct kap_point q;
    if (across && p->time_ns <= ((const struct group *)gs)->covered_until_ns)
        return;
    if (make_output_point(n, state, gs, p, !across, &q))
        kap_emit_batch_point(n, &q);
}

static void save_state(struct kap_node *n, void *state, void *gs, struct kap_group *kg, struct kap_buf *out)
{
    const struct group *g = gs;
    if (!kg)
        return;
    struct kap_snap w = kap_snap_writer(out, SNAPSHOT_VERSION);
    kap_snap_u64(&w, g->current.is_true);
    kap_snap_i64(&w, g->current.since_ns);
    kap_snap_i64(&w, g->current.count);
    kap_snap_u64(&w, g->has_points);
    kap_snap_i64(&w, g->current.last_ns);
    kap_snap_u64(&w, g->was_late);
    kap_snap_u64(&w, g->late_streak.is_true);
    kap_snap_i64(&w, g->late_streak.since_ns);
    kap_snap_i64(&w, g->late_streak.count);
    kap_snap_i64(&w, g->late_streak.last_ns);
    kap_snap_lambda(&w, g->lambda);
}

static enum kap_status load_state(struct kap_node *n, void *state, void *gs, struct kap_group *kg, struct kap_str data,
                                  struct kap_error *err)
{
    struct group *g = gs;
    if (!kg || !data.n)
        return KAP_OK;
    struct kap_snap r;
    KAP_TRY(kap_snap_reader_since(&r, data, 1, SNAPSHOT_VERSION, err));
    g->current.is_true = kap_snap_get_u64(&r) != 0;
    g->current.since_ns = kap_snap_get_i64(&r);
    g->current.count = kap_snap_get_i64(&r);
    if (r.version > 1) {
        g->has_points = kap_snap_get_u64(&r) != 0;
        g->current.last_ns = kap_snap_get_i64(&r);
    }
    if (r.version > 2) {
        g->was_late = kap_snap_get_u64(&r) != 0;
        g->late_streak.is_true = kap_snap_get_u64(&r) != 0;
        g->late_streak.since_ns = kap_snap_get_i64(&r);
        g->late_streak.count = kap_snap_get_i64(&r);
        g->late_streak.last_ns = kap_snap_get_i64(&r);
    }
    KAP_TRY(kap_snap_get_lambda(&r, g->lambda, err));
    return kap_snap_end(&r, err);
}

/* Reports the fields that are needed of the input: those that the condition or the nodes below read. */
static void add_needed_columns(const struct kap_graph_node *node, struct kap_columns *c)
{
    const struct kap_tracking_config *cfg = node->config;
    kap_columns_pass(node, c, kap_sym(cfg->as));
    kap_columns_add_expr(c, cfg->expression);
}

static void visit_expressions(const struct kap_graph_node *node, void (*fn)(void *ctx, const struct kap_expr *e),
                              void *ctx)
{
    fn(ctx, ((const struct kap_tracking_config *)node->config)->expression);
}

/* The least amount of past data that is used to rebuild the state: one hour. */
#define LOOKBACK_MIN_NS (3600 * INT64_C(1000000000))
/* Caps a limit from a condition, in nanoseconds or points, so that it fits into an int64_t. */
#define COMPARED_MAX 1e18

/* Reports how much past data is needed to rebuild the state. A streak can be of any length, but it matters only whether
 * it has reached the largest constant that nodes below compare the field with. A margin is added, so that the data
 * include the first point of such a streak. */
static void get_lookback(const struct kap_graph_node *node, struct kap_node_lookback *ret)
{
    const struct kap_tracking_config *cfg = node->config;
    if (!kap_is_state_continuous(node, cfg->across_batches))
        return;
    const double compared = kap_lookback_find_threshold(node, cfg->as);
    const int64_t needed = (int64_t)KAP_MIN(cfg->counts_points ? compared : compared * (double)cfg->unit_ns,
                                            COMPARED_MAX);
    ret->ns = cfg->counts_points ? LOOKBACK_MIN_NS
                                 : KAP_MAX(needed + KAP_MIN(needed, LOOKBACK_MIN_NS), LOOKBACK_MIN_NS);
    ret->points = cfg->counts_points && needed > 0 ? needed + 1 : 0;
}

static int64_t get_latest_ns(const void *state, const void *gs)
{
    const struct group *g = gs;
    return g->has_points ? g->current.last_ns : INT64_MIN;
}

enum kap_status kap_tracking_precheck(const struct kap_graph_node *node, struct kap_error *err)
{
    const struct kap_tracking_config *c = node->config;
    if (!c->counts_points && c->unit_ns <= 0)
        return kap_fail(err, KAP_EINVAL, "the unit must be positive");
    return kap_query_precheck_state(node, c->across_batches, err);
}

enum kap_status kap_tracking_args(void *config, struct kap_graph_node *node, struct kap_arena *arena,
                                  const struct kap_arg *args, size_t nargs, struct kap_error *err)
{
    if (nargs != 1 || args[0].kind != KAP_ARG_LAMBDA)
        return kap_fail(err, KAP_EINVAL, "%s expects one lambda expression", node->type->name);
    ((struct kap_tracking_config *)config)->expression = args[0].lambda;
    return KAP_OK;
}

const struct kap_node_run kap_tracking_run = {
    .state_size = sizeof(struct state),
    .group_size = sizeof(struct group),
    .open = open_tracking,
    .close = close_tracking,
    .group_open = open_group,
    .group_close = close_group,
    .point = on_point,
    .begin = on_batch_begin,
    .batch_point = on_batch_point,
    .save = save_state,
    .load = load_state,
    .lookback = get_lookback,
    .latest_ns = get_latest_ns,
    .needed_columns = add_needed_columns,
    .expressions = visit_expressions,
};
