#include "stream/runtime/columns.h"
#include "stream/nodes/deadman_suspension.h"
#include "stream/nodes/nodes.h"
#include "stream/nodes/query.h"
#include "stream/nodes/state_tracking.h"
#include "stream/runtime/snapshot.h"
#include "stream/nodes/stats.h"
#include "stream/runtime/rows.h"
#include "stream/runtime/util.h"

struct config {
    struct kap_str field, as;
    int64_t unit_ns;
    bool non_negative, across_batches;
    double low_rate; /* the threshold of its deadman */
};

struct state {
    const struct config *cfg;
    const struct kap_sym *field, *as;
    struct kap_field_buf fields;
    int64_t stats_interval_ns; /* below a stats node: its interval; else 0 */
    bool is_continuous;        /* below one: there was no pause before what was loaded */
    bool has_batch_input;
    struct kap_deadman_suspension suspension;
};

struct group {
    bool has_previous, is_late; /* late: the latest point was older than time_ns */
    double value, late_value;
    int64_t time_ns, late_ns;
    int64_t before_ns; /* with acrossBatches(): the latest point of the batches before */
};

enum { SNAPSHOT_VERSION = 2 };   /* 1 did not know late points */
enum { SUSPENSION_VERSION = 3 }; /* only while writes were refused in the present interval: the time of that follows */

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

/* A counter's value that comes late is no fall. Those behind it that are late as well follow it: they were held up, or the clock was
 * ahead before. */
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

/* The rate of change since the previous point with another time; false: nothing to emit. */
static bool compute_rate(const struct state *s, struct group *g, double value, int64_t time_ns, double *ret)
{
    const struct group before = *g;
    const bool is_older = s->cfg->non_negative && before.has_previous && time_ns < before.time_ns;
    if (is_older && !s->has_batch_input)
        return compute_late_rate(s, g, value, time_ns, ret);
    *g = (struct group){ .has_previous = true, .value = value, .time_ns = time_ns };
    if (!before.has_previous)
        return false;
    /* The rows of a query may begin with the newest. */
    const double elapsed_ns = (double)(is_older ? before.time_ns - time_ns : time_ns - before.time_ns);
    const double diff = is_older ? before.value - value : value - before.value;
    /* A stats node that skipped an interval: the process was suspended, and its counts have no meaning for that
     * time. So a deadman does not take a pause of the server for missing data. */
    if (s->stats_interval_ns && time_ns - before.time_ns > s->stats_interval_ns)
        return false;
    if (s->cfg->non_negative && diff < 0)
        return false;
    *ret = diff / (elapsed_ns / (double)s->cfg->unit_ns);
    return true;
}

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
        if (g->has_previous && g->time_ns == time_ns) /* an error */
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
