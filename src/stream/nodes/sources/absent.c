/* Implements fillAbsent() of the query nodes, which absent.h explains. Batches pass through unchanged, while the node
 * records their series as group state. At the end of each response it emits a substitute batch for each series that was
 * missing. */
#include "stream/nodes/sources/absent.h"

#include "base/time/duration.h"
#include "base/memory/mem.h"
#include "stream/runtime/group_lifecycle/group_lifecycle.h"
#include "stream/runtime/group_lifecycle/group_tracker.h"
#include "stream/runtime/plan.h"
#include "stream/nodes/nodes.h"
#include "stream/nodes/sources/query.h"
#include "stream/nodes/sources/query_flux.h"
#include "stream/nodes/sources/query_prom.h"
#include "stream/runtime/snapshot.h"

#define SNAPSHOT_VERSION 1
/* A series that has been absent for this long is forgotten. */
#define FORGET_NS (24 * KAP_HOUR)
/* The most points in a substitute batch, which has one for each GROUP BY time() bucket. */
enum { BUCKETS_MAX = 10000 };

/* --- Choosing the value of the option --- */

enum kap_status kap_absent_set(void *absent, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                               struct kap_error *err)
{
    const struct kap_value v = nargs == 1 && args[0].kind == KAP_ARG_VALUE ? args[0].value : (struct kap_value){ 0 };
    struct kap_absent *a = absent;
    if (v.type == KAP_INT || v.type == KAP_FLOAT)
        *a = (struct kap_absent){ KAP_ABSENT_VALUE, v };
    else if (v.type == KAP_STRING && kap_str_is(v.s, "empty"))
        a->fill = KAP_ABSENT_EMPTY;
    else if (v.type == KAP_STRING && kap_str_is(v.s, "none"))
        a->fill = KAP_ABSENT_NONE;
    else
        return kap_fail(err, KAP_EINVAL, "fillAbsent expects a number, 'empty' or 'none'");
    return KAP_OK;
}

/* Returns true if the node has children, and all of them are count() nodes. */
static bool is_counted_below(const struct kap_graph_node *node)
{
    for (size_t i = 0; i < node->nchildren; i++)
        if (node->children[i]->type != &kap_node_count_field)
            return false;
    return node->nchildren > 0;
}

/* Returns true if the task has a stats node, as deadman() adds. A deadman exists to detect absent series, so
 * substitutes must not hide them by default. */
static bool has_deadman(const struct kap_graph *g)
{
    for (size_t i = 0; i < g->n; i++)
        if (g->nodes[i]->type == &kap_node_stats)
            return true;
    return false;
}

struct kap_absent kap_absent_default_for_counts(const struct kap_graph_node *node)
{
    const struct kap_query *q = node->config;
    struct kap_absent absent = { KAP_ABSENT_NONE };
    struct kap_influxql *influxql;
    if (node->type != &kap_node_query || q->absent.fill != KAP_ABSENT_UNSET ||
        (q->fill.type == KAP_STRING && !kap_str_is(q->fill.s, "null")) || !kap_serves_only_alerts(node) ||
        has_deadman(node->graph) || kap_query_parse(q, &influxql, NULL) != KAP_OK)
        return absent;
    if (is_counted_below(node))
        absent.fill = KAP_ABSENT_EMPTY;
    else if (kap_influxql_has_only_counts(influxql))
        absent = (struct kap_absent){ KAP_ABSENT_VALUE, kap_value_i(0) };
    kap_influxql_free(influxql);
    return absent;
}

/* Returns the option that is in effect: that of the script, or else the default. */
static struct kap_absent get_effective_option(const struct kap_graph_node *node)
{
    const struct kap_absent given = node->type == &kap_node_query ? ((const struct kap_query *)node->config)->absent
                                    : node->type == &kap_node_query_prom
                                        ? ((const struct kap_query_prom *)node->config)->absent
                                        : ((const struct kap_query_flux *)node->config)->absent;
    if (given.fill != KAP_ABSENT_UNSET)
        return given;
    return kap_absent_default_for_counts(node);
}

/* --- Tracking the series --- */

/* Node-wide state. */
struct state {
    struct kap_absent absent;
    /* The configuration of an InfluxQL query node, or NULL for Flux and PromQL. */
    const struct kap_query *query;
    /* The parsed text of `query`. Owned. */
    struct kap_influxql *influxql;
};

/* Group state: a series that a response has contained. */
struct series {
    /* The measurement. */
    const struct kap_sym *name;
    /* All numeric fields that the series has had. Only their keys and types are used. */
    struct kap_field *fields;
    uint32_t nfields;
    /* The response that is being processed contains the series. */
    bool is_in_response;
    /* The latest response lacked the series. */
    bool is_absent;
    /* The query time since which the series has been absent. */
    int64_t absent_since_ns;
};

static enum kap_status open_query(struct kap_node *n, void *state, struct kap_error *err)
{
    const struct kap_graph_node *node = kap_node_graph(n);
    struct state *s = state;
    s->absent = get_effective_option(node);
    if (node->type != &kap_node_query)
        return node->type->run->open ? node->type->run->open(n, NULL, err) : KAP_OK;
    s->query = node->config;
    return kap_query_parse(s->query, &s->influxql, err);
}

static void close_query(struct kap_node *n, void *state)
{
    kap_influxql_free(((struct state *)state)->influxql);
}

static void close_series(struct kap_node *n, void *state, void *gs, struct kap_group *g)
{
    struct series *s = gs;
    kap_node_charge(n, -(int64_t)(s->nfields * sizeof *s->fields));
    kap_free(s->fields);
}

/* Adds a numeric field to the series, or updates its type. Other fields are ignored. */
static void note_field(struct kap_node *n, struct series *s, const struct kap_sym *key, enum kap_type type)
{
    uint32_t i = 0;
    if (type != KAP_INT && type != KAP_FLOAT)
        return;
    while (i < s->nfields && s->fields[i].key != key)
        i++;
    if (i == s->nfields) {
        s->fields = kap_realloc(s->fields, ++s->nfields * sizeof *s->fields);
        kap_node_charge(n, (int64_t)sizeof *s->fields);
    }
    s->fields[i] = (struct kap_field){ .key = key, .v = { .type = type } };
}

static void on_batch_begin(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in)
{
    struct series *s = gs;
    s->name = b->name;
    s->is_in_response = true;
    s->is_absent = false;
    kap_emit_begin(n, b);
}

static void on_batch_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    for (uint32_t i = 0; i < p->nfields; i++)
        note_field(n, gs, p->fields[i].key, p->fields[i].v.type);
    kap_emit_batch_point(n, p);
}

/* --- Emitting substitutes at the end of a response --- */

/* Creates the state of the single series of an InfluxQL query that groups by no tags. Its name and fields follow from
 * the text of the query, so it can be substituted even if no response has ever contained it. */
static void add_only_series(struct kap_node *n, const struct state *s)
{
    struct kap_str name;
    if (!s->query || s->query->ndims > s->query->ntimes || !kap_influxql_get_measurement(s->influxql, &name))
        return;
    const struct kap_dims dims = { .by_name = s->query->group_by.by_name };
    struct kap_group *g = kap_groups_get(kap_node_groups(n), &dims, kap_sym(name), kap_tags_empty);
    struct series *only = kap_node_group_state(n, g);
    struct kap_influxql_column column;
    only->name = kap_sym(name);
    for (size_t i = 0; kap_influxql_get_column(s->influxql, i, kap_node_scratch(n), &column); i++)
        if (column.name.n)
            note_field(n, only, kap_sym(column.name), column.is_count ? KAP_INT : s->absent.value.type);
    kap_group_unref(kap_node_groups(n), g);
}

/* The times that InfluxDB would have given the points and the batch of a series. */
struct times {
    /* The time of the first point, the distance between points, and the time of the batch. */
    int64_t first_ns, step_ns, batch_ns;
    /* Number of points. */
    uint32_t n;
};

/* Computes the times for the query whose range ends at `stop_ns`. With GROUP BY time() there is a point for each
 * bucket, and otherwise a single one. */
static struct times compute_times(const struct state *s, int64_t stop_ns)
{
    struct times t = { stop_ns, 0, stop_ns, 1 };
    if (!s->query || s->query->period_ns <= 0 || __builtin_sub_overflow(stop_ns, s->query->period_ns, &t.first_ns))
        return (struct times){ stop_ns, 0, stop_ns, 1 };
    for (size_t i = 0; i < s->query->ndims; i++) {
        const struct kap_influxql_dim *d = &s->query->dims[i];
        if (d->kind != KAP_INFLUXQL_TIME || d->every_ns <= 0 || t.first_ns < d->every_ns)
            continue;
        const int64_t past_ns = s->query->align_group
                                    ? 0
                                    : (t.first_ns % d->every_ns - d->offset_ns % d->every_ns) % d->every_ns;
        t.first_ns -= past_ns < 0 ? past_ns + d->every_ns : past_ns;
        t.step_ns = d->every_ns;
        const int64_t later = (stop_ns - 1 - t.first_ns) / t.step_ns;
        t.batch_ns = t.first_ns + later * t.step_ns;
        t.n = (uint32_t)KAP_MIN(later + 1, BUCKETS_MAX);
        t.first_ns = t.batch_ns - (t.n - 1) * t.step_ns;
    }
    return t;
}

/* Converts the fill value to the type of a field, so that expressions that work on its real values work on this one
 * too. A float that is not a whole number stays a float. */
static struct kap_value convert_value(struct kap_value v, enum kap_type type)
{
    if (type == KAP_FLOAT && v.type == KAP_INT)
        return kap_value_f((double)v.i);
    const bool is_whole = v.type == KAP_FLOAT && v.f > -9e18 && v.f < 9e18 && (double)(int64_t)v.f == v.f;
    return type == KAP_INT && is_whole ? kap_value_i((int64_t)v.f) : v;
}

/* Emits the substitute batch of an absent series. */
static void emit_substitute(struct kap_node *n, const struct state *s, const struct series *series, struct kap_group *g,
                            const struct times *t)
{
    const uint32_t npoints = s->absent.fill == KAP_ABSENT_VALUE && series->nfields ? t->n : 0;
    KAP_AUTO_FREE struct kap_field *fields = KAP_ARRAY(struct kap_field, series->nfields + 1);
    for (uint32_t i = 0; i < series->nfields; i++)
        fields[i] = (struct kap_field){ .key = series->fields[i].key,
                                        .v = convert_value(s->absent.value, series->fields[i].v.type) };
    const struct kap_batch_begin b = { t->batch_ns, series->name, g, npoints };
    struct kap_point p = { .db = kap_sym_empty,
                           .rp = kap_sym_empty,
                           .name = series->name,
                           .tags = g->tags,
                           .group = g,
                           .nfields = series->nfields,
                           .fields = fields };
    kap_emit_begin(n, &b);
    for (uint32_t i = 0; i < npoints; i++) {
        p.time_ns = t->first_ns + i * t->step_ns;
        kap_emit_batch_point(n, &p);
    }
    kap_emit_end(n, &b);
}

/* Handles the end of a successful response. Emits a substitute for each series that it lacked, and forgets series with
 * tags that have been absent for FORGET_NS. */
static void on_end_response(struct kap_node *n, void *state, int64_t stop_ns)
{
    const struct state *s = state;
    const struct times times = compute_times(s, stop_ns);
    struct kap_group *g;
    uint32_t at = 0;
    if (!kap_node_next_group(n, &at, &g, NULL))
        add_only_series(n, s);
    const uint32_t arrival_s = n->instance->arrival_s;
    for (at = 0; kap_node_next_group(n, &at, &g, NULL);) {
        /* A substitute counts as data, but must not bring a retired group back. */
        n->instance->arrival_s = kap_lifecycle_is_retired(n->instance, g) ? 0 : arrival_s;
        struct series *series = kap_node_group_state(n, g);
        if (series->is_in_response) {
            series->is_in_response = false;
            continue;
        }
        if (!series->is_absent || stop_ns < series->absent_since_ns)
            series->absent_since_ns = stop_ns;
        series->is_absent = true;
        /* A host that has changed a tag is not absent, and a substitute would keep its former group alive. */
        if (!kap_succession_has_moved_watch(n, g)) {
            emit_substitute(n, s, series, g, &times);
            kap_tracker_note_substitute(n->instance, g);
        }
        if (g->tags->n && (uint64_t)stop_ns - (uint64_t)series->absent_since_ns >= FORGET_NS)
            kap_node_forget_group(n, g);
    }
}

/* --- Snapshots --- */

static void save_state(struct kap_node *n, void *state, void *gs, struct kap_group *g, struct kap_buf *out)
{
    const struct series *s = gs;
    if (!g || !s->name)
        return;
    struct kap_snap w = kap_snap_writer(out, SNAPSHOT_VERSION);
    kap_snap_sym(&w, s->name);
    kap_snap_byte(&w, s->is_absent);
    kap_snap_i64(&w, s->absent_since_ns);
    kap_snap_u64(&w, s->nfields);
    for (uint32_t i = 0; i < s->nfields; i++) {
        kap_snap_sym(&w, s->fields[i].key);
        kap_snap_byte(&w, s->fields[i].v.type == KAP_INT);
    }
}

static enum kap_status load_state(struct kap_node *n, void *state, void *gs, struct kap_group *g, struct kap_str data,
                                  struct kap_error *err)
{
    struct series *s = gs;
    struct kap_snap r;
    if (!g)
        return KAP_OK;
    s->name = kap_sym_empty;
    KAP_TRY(kap_snap_reader(&r, data, SNAPSHOT_VERSION, err));
    const struct kap_sym *name = kap_snap_get_sym(&r);
    s->name = name ? name : kap_sym_empty;
    s->is_absent = kap_snap_get_byte(&r) != 0;
    s->absent_since_ns = kap_snap_get_i64(&r);
    for (size_t left = kap_snap_get_count(&r); left && !r.bad; left--) {
        const struct kap_sym *key = kap_snap_get_sym(&r);
        const bool is_int = kap_snap_get_byte(&r) != 0;
        if (key)
            note_field(n, s, key, is_int ? KAP_INT : KAP_FLOAT);
    }
    return kap_snap_end(&r, err);
}

enum kap_status kap_absent_skip_state(struct kap_node *n, void *state, void *gs, struct kap_group *g,
                                      struct kap_str data, struct kap_error *err)
{
    return KAP_OK;
}

static const struct kap_node_run run = {
    .state_size = sizeof(struct state),
    .group_size = sizeof(struct series),
    .open = open_query,
    .close = close_query,
    .group_close = close_series,
    .begin = on_batch_begin,
    .batch_point = on_batch_point,
    .end_response = on_end_response,
    .save = save_state,
    .load = load_state,
    .counters = kap_query_counters,
};

const struct kap_node_run *kap_absent_variant(const struct kap_graph_node *node)
{
    return get_effective_option(node).fill == KAP_ABSENT_NONE ? node->type->run : &run;
}

bool kap_absent_is_filled_by_default(const struct kap_node *n, const struct kap_group *g)
{
    const struct kap_graph_node *node = n->gn;
    while (node->nparents == 1 && node->type != &kap_node_query)
        node = node->parents[0];
    const struct kap_node *query = &n->instance->nodes[node->index];
    const struct series *series = query->run == &run && node->type == &kap_node_query ? kap_node_find_state(query, g)
                                                                                      : NULL;
    return series && series->is_absent && ((const struct kap_query *)node->config)->absent.fill == KAP_ABSENT_UNSET;
}
