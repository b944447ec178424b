/* The derivative node: adds to each point the rate of change of a field since the group's previous point. Each batch
 * begins without a previous point, unless the script sets acrossBatches(). The callbacks are those of
 * stream/runtime/node.h.
 *
 * The node is also the middle of a deadman(), where it turns the point counts of a stats node into rates. There it
 * emits no rate for an interval in which the server was paused, and no low rate while the server refused writes
 * (deadman_suspension.h). */
#include "stream/runtime/columns.h"
#include "stream/nodes/deadman/deadman_suspension.h"
#include "stream/nodes/nodes.h"
#include "stream/nodes/sources/query.h"
#include "stream/nodes/transforms/state_tracking.h"
#include "stream/runtime/snapshot.h"
#include "stream/nodes/deadman/stats.h"
#include "stream/runtime/rows.h"
#include "stream/runtime/util.h"

/* The argument and properties of the node. The table `props` documents the properties. */
struct config {
    struct kap_str field, as;
    int64_t unit_ns;
    bool non_negative, across_batches;
    double low_rate; /* In a deadman: its threshold, up to which a rate counts as low. */
};

/* Node-wide state. */
struct state {
    const struct config *cfg;
    const struct kap_sym *field, *as;
    /* Scratch buffer for the fields of an emitted point. */
    struct kap_field_buf fields;
    /* The interval of the parent if that is a stats node, and otherwise 0. */
    int64_t stats_interval_ns;
    /* Below a stats node: counting has continued without a pause since the loaded snapshot, so its previous points are
     * still valid. */
    bool is_continuous;
    /* The input consists of batches. */
    bool has_batch_input;
    struct kap_deadman_suspension suspension;
};

/* Group state. A point is *late* if it is older than the previous point. With nonNegative() on a stream, late points
 * are tracked separately. */
struct group {
    /* There is a previous point; the latest point was late. */
    bool has_previous, is_late;
    /* The values of the previous point and of the latest late point. */
    double value, late_value;
    /* The times of these two points. */
    int64_t time_ns, late_ns;
    /* With acrossBatches(): the time of the newest point in the batches before the present one. */
    int64_t before_ns;
};

enum { SNAPSHOT_VERSION = 2 }; /* Version 1 lacks the late point. */
/* The version of node-wide data that also have the time of a refused write. It is used only if there was one in the
 * present interval. */
enum { SUSPENSION_VERSION = 3 };

void kap_derivative_set_low_rate(struct kap_graph_node *derivative, double rate)
{
    ((struct config *)derivative->config)->low_rate = rate;
}

static bool feeds_only_alert(const struct kap_graph_node *node)
{
    return node->nchildren == 1 && strcmp(node->children[0]->type->kind, "alert") == 0;
}

static enum kap_status open_derivative(struct kap_node *n, void *state, struct kap_error *err)
{
    struct state *s = state;
    s->cfg = kap_node_config(n);
    s->field = kap_sym(s->cfg->field);
    s->as = kap_sym(s->cfg->as);
    s->stats_interval_ns = kap_stats_interval(kap_node_graph(n)->parents[0]);
    s->suspension.interval_ns = feeds_only_alert(kap_node_graph(n)) ? s->stats_interval_ns : 0;
    s->has_batch_input = kap_node_graph(n)->edge == KAP_EDGE_BATCH;
    return KAP_OK;
}

static void close_derivative(struct kap_node *n, void *state)
{
    struct state *s = state;
    kap_deadman_suspension_end_problem(&s->suspension, n);
    kap_field_buf_done(&s->fields);
}

/* Computes the rate of a late point from the previous late point, and returns false if there is nothing to emit. A
 * counter's value that arrives late is lower than the newest one, but is not a fall. Consecutive late points form a
 * sequence of their own: they were delayed, or the sender's clock was ahead before. */
static bool compute_late_rate(const struct state *s, struct group *g, double value, int64_t time_ns, double *ret)
{
    const bool follows = g->is_late && time_ns > g->late_ns;
    const double elapsed_ns = (double)(time_ns - g->late_ns), diff = value - g->late_value;
    g->is_late = true;
    g->late_value = value;
    g->late_ns = time_ns;
    *ret = follows ? diff / (elapsed_ns / (double)s->cfg->unit_ns) : 0;
    return follows && diff >= 0;
}

/* Computes the rate since the previous point, which has another time, and makes this point the previous one. Returns
 * false if there is nothing to emit. */
static bool compute_rate(const struct state *s, struct group *g, double value, int64_t time_ns, double *ret)
{
    const struct group before = *g;
    const bool is_older = s->cfg->non_negative && before.has_previous && time_ns < before.time_ns;
    if (is_older && !s->has_batch_input)
        return compute_late_rate(s, g, value, time_ns, ret);
    *g = (struct group){ .has_previous = true, .value = value, .time_ns = time_ns, .before_ns = before.before_ns };
    if (!before.has_previous)
        return false;
    /* The rows of a query may be in descending order of time. */
    const double elapsed_ns = (double)(is_older ? before.time_ns - time_ns : time_ns - before.time_ns);
    const double diff = is_older ? before.value - value : value - before.value;
    /* The stats node has skipped an interval because the process was suspended, so its counts have no meaning for that
     * time. Without this check a deadman would take a pause of the server for missing data. */
    if (s->stats_interval_ns && time_ns - before.time_ns > s->stats_interval_ns)
        return false;
    if (s->cfg->non_negative && diff < 0)
        return false;
    *ret = diff / (elapsed_ns / (double)s->cfg->unit_ns);
    return true;
}

/* Reads the field of a point and computes its rate. Returns false if there is nothing to emit. A field that is not a
 * number, or a point with the time of the previous one, is an error of the node. */
static bool compute_point_rate(struct kap_node *n, const struct state *s, struct group *g, const struct kap_point *p,
                               double *ret)
{
    const struct kap_value *v = kap_point_field(p, s->field);
    if (!v || (v->type != KAP_FLOAT && v->type != KAP_INT)) {
        kap_node_error(n, p->group, "cannot perform derivative: field is the wrong type (field %s, type %s)",
                       s->field->s, kap_go_type(v ? v->type : KAP_MISSING));
        return false;
    }
    const double value = v->type == KAP_INT ? (double)v->i : v->f;
    if (!g->has_previous || g->time_ns != p->time_ns) {
        const bool has_rate = compute_rate(s, g, value, p->time_ns, ret);
        if (!has_rate && s->has_batch_input)
            kap_node_note_dropped(n, 1, kap_node_graph(n)->type->run->drop_reason);
        return has_rate;
    }
    g->value = value;
    kap_node_error(n, p->group, "cannot perform derivative: elaspsed time was 0");
    return false;
}

static void on_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    struct state *s = state;
    double v;
    if (s->suspension.interval_ns)
        kap_deadman_suspension_note_count(&s->suspension, n, p->time_ns);
    if (!compute_point_rate(n, s, gs, p, &v))
        return;
    if (s->suspension.interval_ns &&
        kap_deadman_suspension_withholds_rate(&s->suspension, n, p->time_ns, v <= s->cfg->low_rate))
        return;
    kap_field_buf_copy(&s->fields, p->fields, p->nfields);
    kap_field_buf_set(&s->fields, s->as, kap_value_f(v));
    const struct kap_point q = kap_point_with(p, &s->fields);
    kap_emit_point(n, &q);
}

/* Processes several points at once, with the rates as a new column. Returns how many of them it has processed. */
static uint32_t on_rows(struct kap_node *n, void *state, void *const *gs, const struct kap_rows *r)
{
    const struct state *s = state;
    const int field = kap_rows_find(r, s->field), result_index = kap_rows_find(r, s->as);
    const union kap_cell *v = field < 0 || r->nfields == KAP_ROWS_FIELDS ? NULL : kap_rows_cells(r, (uint32_t)field);
    const enum kap_type type = v ? r->fields[field].type : KAP_MISSING;
    union kap_cell *rates = kap_rows_column(r);
    uint8_t *at = kap_rows_alloc(r, KAP_ROWS_MAX);
    if ((type != KAP_FLOAT && type != KAP_INT) || !rates || !at)
        return 0;
    struct kap_rows_field fields[KAP_ROWS_FIELDS];
    struct kap_rows out = *r;
    uint32_t k = 0;
    memcpy(fields, r->fields, r->nfields * sizeof *fields);
    memset(rates, 0, KAP_ROWS_MAX * sizeof *rates);
    out.nfields += result_index < 0;
    fields[result_index < 0 ? r->nfields : (uint32_t)result_index] = (struct kap_rows_field){ s->as, KAP_FLOAT, 0,
                                                                                              rates };
    out.fields = fields;
    out.at = at;
    for (out.n = 0; k < r->n; k++) {
        struct group *g = gs[k];
        const uint8_t i = r->at[k];
        const int64_t time_ns = r->points->time_ns[i];
        if (g->has_previous && g->time_ns == time_ns) /* This is an error, which on_point() will report. */
            break;
        at[out.n] = i;
        out.n += compute_rate(s, g, type == KAP_INT ? (double)v[i].i : v[i].f, time_ns, &rates[i].f);
    }
    kap_emit_rows(n, &out);
    return k;
}

static void on_batch_begin(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in)
{
    struct kap_batch_begin nb = *b;
    nb.size_hint = b->size_hint ? b->size_hint - 1 : 0;
    struct group *g = gs;
    if (((const struct state *)state)->cfg->across_batches)
        g->before_ns = g->has_previous ? g->time_ns : INT64_MIN;
    else
        g->has_previous = false;
    kap_emit_begin(n, &nb);
}

/* Emits a point of a batch with its rate. With acrossBatches(), points that an overlapping earlier batch has had are
 * dropped, and the newest point stays the previous one. */
static void on_batch_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    struct state *s = state;
    struct group *g = gs;
    const struct group newest = *g;
    double v;
    if (s->cfg->across_batches && p->time_ns <= g->before_ns) {
        kap_node_note_dropped(n, 1, "it is not newer than the previous batch");
        return;
    }
    const bool has_rate = compute_point_rate(n, s, g, p, &v);
    if (s->cfg->across_batches && newest.has_previous && p->time_ns < newest.time_ns)
        *g = newest;
    if (!has_rate)
        return;
    kap_field_buf_copy(&s->fields, p->fields, p->nfields);
    kap_field_buf_set(&s->fields, s->as, kap_value_f(v));
    const struct kap_point q = kap_point_with(p, &s->fields);
    kap_emit_batch_point(n, &q);
}

/* Saves a group's previous point. Below a stats node there are node-wide data too: the present time, from which
 * load_state() detects a pause. */
static void save_state(struct kap_node *n, void *state, void *gs, struct kap_group *kg, struct kap_buf *out)
{
    const struct group *g = gs;
    if (kg ? !g->has_previous : ((const struct state *)state)->stats_interval_ns == 0)
        return;
    const int64_t refused_ns = kg ? 0
                                  : kap_deadman_suspension_find_unreported(&((const struct state *)state)->suspension,
                                                                           n);
    struct kap_snap w = kap_snap_writer(out, refused_ns ? SUSPENSION_VERSION : SNAPSHOT_VERSION);
    if (!kg) {
        kap_snap_i64(&w, kap_node_now(n));
        if (refused_ns)
            kap_snap_i64(&w, refused_ns);
        return;
    }
    kap_snap_f64(&w, g->value);
    kap_snap_i64(&w, g->time_ns);
    kap_snap_byte(&w, g->is_late);
    kap_snap_f64(&w, g->late_value);
    kap_snap_i64(&w, g->late_ns);
}

static enum kap_status load_state(struct kap_node *n, void *state, void *gs, struct kap_group *kg, struct kap_str data,
                                  struct kap_error *err)
{
    struct state *s = state;
    struct group *g = gs;
    struct kap_snap r;
    KAP_TRY(kap_snap_reader_since(&r, data, 1, SUSPENSION_VERSION, err));
    if (!kg) {
        const int64_t saved_ns = kap_snap_get_i64(&r);
        const int64_t refused_ns = r.version == SUSPENSION_VERSION ? kap_snap_get_i64(&r) : 0;
        s->suspension.refused_ns = refused_ns > 0 ? refused_ns : 0;
        s->is_continuous = s->stats_interval_ns && kap_stats_can_resume(n, kap_node_graph(n)->parents[0], saved_ns);
        return kap_snap_end(&r, err);
    }
    if (s->stats_interval_ns && !s->is_continuous)
        return KAP_OK;
    g->value = kap_snap_get_f64(&r);
    g->time_ns = kap_snap_get_i64(&r);
    g->has_previous = true;
    if (r.version > 1) {
        g->is_late = kap_snap_get_byte(&r) != 0;
        g->late_value = kap_snap_get_f64(&r);
        g->late_ns = kap_snap_get_i64(&r);
    }
    return kap_snap_end(&r, err);
}

static void add_needed_columns(const struct kap_graph_node *node, struct kap_columns *c)
{
    const struct config *cfg = node->config;
    kap_columns_pass(node, c, kap_sym(cfg->as));
    kap_columns_add(c, kap_sym(cfg->field));
}

static void init_config(void *config)
{
    ((struct config *)config)->unit_ns = INT64_C(1000000000);
}

static enum kap_status parse_args(void *config, struct kap_graph_node *node, struct kap_arena *arena,
                                  const struct kap_arg *args, size_t nargs, struct kap_error *err)
{
    struct config *c = config;
    KAP_TRY(kap_arg_check(args, nargs, 0, KAP_STRING, "derivative", err));
    if (nargs != 1)
        return kap_fail(err, KAP_EINVAL, "derivative expects one field");
    c->field = c->as = kap_arena_str(arena, args[0].value.s);
    return KAP_OK;
}

static const struct kap_prop props[] = {
    KAP_PROP_AT(STRING, struct config, as, "as", NULL,
                "The name of the resulting float field; by default that of the field, whose value it "
                "replaces."),
    KAP_PROP_AT(DURATION, struct config, unit_ns, "unit", NULL,
                "The time that the rate refers to: with 1m the change per minute. 1s by default."),
    KAP_PROP_AT(FLAG, struct config, non_negative, "nonNegative", NULL,
                "Drops points whose result is negative, for example when a counter restarts from 0, and single late "
                "ones. Without it they are emitted."),
    KAP_ACROSS_BATCHES(struct config),
    { 0 },
};

static enum kap_status precheck(const struct kap_graph_node *node, struct kap_error *err)
{
    const struct config *c = node->config;
    if (c->unit_ns <= 0)
        return kap_fail(err, KAP_EINVAL, "the unit must be positive");
    return kap_query_precheck_state(node, c->across_batches, err);
}

/* Reports that the state depends on one earlier point, if it is kept from one message to the next. */
static void get_lookback(const struct kap_graph_node *node, struct kap_node_lookback *ret)
{
    ret->points = kap_is_state_continuous(node, ((const struct config *)node->config)->across_batches);
}

static int64_t get_latest_ns(const void *state, const void *gs)
{
    const struct group *g = gs;
    return g->has_previous ? g->time_ns : INT64_MIN;
}

static const struct kap_node_run run = {
    .drop_reason = "it is the first of its group, or with nonNegative() the value fell or came late",
    .state_size = sizeof(struct state),
    .group_size = sizeof(struct group),
    .open = open_derivative,
    .close = close_derivative,
    .point = on_point,
    .rows = on_rows,
    .begin = on_batch_begin,
    .batch_point = on_batch_point,
    .save = save_state,
    .load = load_state,
    .lookback = get_lookback,
    .latest_ns = get_latest_ns,
    .needs_field = true,
    .needed_columns = add_needed_columns,
};

const struct kap_node_type kap_node_derivative = {
    .name = "derivative",
    .kind = "derivative",
    .doc = "The rate of change of a field between a point and the previous one.",
    .signature = "(field string)",
    .wants = KAP_EDGE_ANY,
    .provides = KAP_EDGE_SAME,
    .config_size = sizeof(struct config),
    .init = init_config,
    .args = parse_args,
    .props = props,
    .precheck = precheck,
    .run = &run,
};
