/* The httpOut node: keeps the latest point or batch of each group, and passes its input on. It *publishes* the kept
 * data by giving them as one JSON document to the server, which serves it at /kapacitor/v1/tasks/TASK/ENDPOINT. With
 * `publish_on_request` of the services, the node publishes when it is woken for a request. Otherwise it publishes after
 * changes, at a limited rate. The callbacks are those of stream/runtime/node.h. */
#include "base/memory/mem.h"
#include "stream/nodes/nodes.h"
#include "stream/runtime/rows.h"
#include "stream/runtime/services.h"
#include "stream/runtime/snapshot.h"
#include "stream/runtime/util.h"

struct config {
    struct kap_str endpoint;
};

/* The least time between two publications after changes, since each one writes the whole document anew. */
#define PUBLISH_EVERY_NS INT64_C(50000000)
enum { PUBLISH_TIMER = 1 };

/* Node-wide state. */
struct state {
    const struct config *cfg;
    /* Data have arrived. Until then "series" is null in the document, and not an empty array. */
    bool has_data;
    /* PUBLISH_TIMER is running; the data have changed since the last request. */
    bool is_timer_set, has_changes;
    /* The earliest wall-clock time for the next publication after a change. */
    int64_t next_publish_ns;
    /* Scratch buffer for the document. */
    struct kap_buf json;
};

/* Group state. At most one of `point` and `row` is set. */
struct group {
    /* A copy of the latest point. */
    struct kap_point *point;
    /* The latest batch, as a row of a query result. */
    struct kap_row *row;
    /* The batch that is arriving. */
    struct kap_batch batch;
    /* The bytes that are charged to the node for `point` or `row`. */
    size_t charged;
};

/* Writes the document with the data of all groups, and gives it to the server. */
static void publish(struct kap_node *n, struct state *s)
{
    const struct kap_services *services = kap_node_services(n);
    if (!services->publish)
        return;
    struct kap_json j;
    kap_buf_reset(&s->json);
    kap_json_init(&j, &s->json, false);
    kap_json_object(&j);
    kap_json_key(&j, "series");
    bool ok = true;
    if (!s->has_data) {
        kap_json_null(&j);
    } else {
        kap_json_array(&j);
        void *gs;
        for (uint32_t i = 0; kap_node_next_group(n, &i, NULL, &gs);) {
            const struct group *g = gs;
            if (g->row) {
                ok = kap_row_json(g->row, &j) && ok;
            } else if (g->point) {
                struct kap_row *row = kap_row_from_point(g->point);
                ok = kap_row_json(row, &j) && ok;
                kap_row_free(row);
            }
        }
        kap_json_array_end(&j);
    }
    kap_json_object_end(&j);
    services->publish(services->ctx, kap_node_task(n), s->cfg->endpoint, kap_buf_str(&s->json), ok);
    s->next_publish_ns = kap_node_now(n) + PUBLISH_EVERY_NS;
}

/* Records a change of the data. Unless the node publishes on request, it publishes at once or sets the timer. */
static void note_change(struct kap_node *n, struct state *s)
{
    s->has_data = s->has_changes = true;
    if (s->is_timer_set || kap_node_services(n)->publish_on_request)
        return;
    const int64_t now_ns = kap_node_now(n);
    /* The second condition detects a clock that was set back. */
    if (now_ns >= s->next_publish_ns || s->next_publish_ns > now_ns + PUBLISH_EVERY_NS) {
        publish(n, s);
        return;
    }
    s->is_timer_set = true;
    kap_node_set_timer(n, PUBLISH_TIMER, s->next_publish_ns);
}

static void on_timer(struct kap_node *n, void *state, uint64_t id, int64_t now_ns)
{
    struct state *s = state;
    s->is_timer_set = false;
    publish(n, s);
}

/* Handles a request for the document, by publishing it if the data have changed. */
static bool on_wake(struct kap_node *n, void *state)
{
    struct state *s = state;
    if (s->has_changes)
        publish(n, s);
    s->has_changes = false;
    kap_buf_done(&s->json);
    return false;
}

static enum kap_status open_http_out(struct kap_node *n, void *state, struct kap_error *err)
{
    struct state *s = state;
    s->cfg = kap_node_config(n);
    publish(n, s);
    s->next_publish_ns = 0;
    return KAP_OK;
}

static void close_http_out(struct kap_node *n, void *state)
{
    struct state *s = state;
    const struct kap_services *services = kap_node_services(n);
    if (services->unpublish)
        services->unpublish(services->ctx, kap_node_task(n), s->cfg->endpoint);
    kap_buf_done(&s->json);
}

static void clear_group(struct kap_node *n, struct group *g)
{
    kap_point_free(kap_node_groups(n), g->point);
    kap_row_free(g->row);
    g->point = NULL;
    g->row = NULL;
    kap_node_charge(n, -(int64_t)g->charged);
    g->charged = 0;
}

static void group_close(struct kap_node *n, void *state, void *gs, struct kap_group *kg)
{
    struct group *g = gs;
    clear_group(n, g);
    kap_batch_clear(kap_node_groups(n), &g->batch);
}

static void keep_point(struct kap_node *n, struct group *g, const struct kap_point *p)
{
    if (g->row)
        clear_group(n, g);
    const size_t before = g->charged;
    g->point = kap_point_replace(kap_node_groups(n), g->point, &g->charged, p);
    if (g->charged != before)
        kap_node_charge(n, (int64_t)g->charged - (int64_t)before);
}

static void on_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    keep_point(n, gs, p);
    note_change(n, state);
    kap_emit_point(n, p);
}

/* Stores the cells of each field in `columns`. Returns false unless all fields are numbers. */
static bool get_number_columns(const struct kap_rows *r, const union kap_cell **columns)
{
    for (uint32_t i = 0; i < r->nfields; i++) {
        columns[i] = r->fields[i].type == KAP_FLOAT || r->fields[i].type == KAP_INT ? kap_rows_cells(r, i) : NULL;
        if (!columns[i])
            return false;
    }
    return true;
}

/* Overwrites the numbers and the time of the kept point with those of the row `at`, which avoids a new copy. Returns
 * false if the row differs in anything else. */
static bool update_in_place(struct kap_point *kept, const struct kap_rows *r, const union kap_cell *const *columns,
                            uint8_t at)
{
    const struct kap_row_points *p = r->points;
    if (!kept || kept->nfields != r->nfields || kept->tags != p->tags[at] || kept->name != p->name ||
        kept->db != p->db || kept->rp != p->rp)
        return false;
    for (uint32_t i = 0; i < r->nfields; i++)
        if (kept->fields[i].key != r->fields[i].key || kept->fields[i].v.type != r->fields[i].type)
            return false;
    /* The fields are in the point's own allocation, so they may be modified. */
    struct kap_field *fields = (struct kap_field *)(uintptr_t)kept->fields;
    for (uint32_t i = 0; i < r->nfields; i++)
        fields[i].v.i = columns[i][at].i;
    kept->time_ns = p->time_ns[at];
    return true;
}

/* The fast path for several points at once, which only a node without children takes. Returns how many points it has
 * processed. */
static uint32_t on_rows(struct kap_node *n, void *state, void *const *gs, const struct kap_rows *r)
{
    const union kap_cell *columns[KAP_ROWS_FIELDS];
    if (kap_node_graph(n)->nchildren)
        return 0;
    const bool numbers = get_number_columns(r, columns);
    struct kap_field fields[KAP_ROWS_FIELDS];
    struct kap_point p;
    uint32_t k = 0;
    for (bool ended = false; k < r->n && !ended; k++) {
        struct group *g = gs[k];
        if (numbers && update_in_place(g->point, r, columns, r->at[k]))
            continue;
        kap_rows_point(r, r->at[k], fields, &p);
        keep_point(n, g, &p);
        ended = kap_rows_has_task_failed(r);
    }
    note_change(n, state);
    return k;
}

static void on_batch_begin(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in)
{
    struct group *g = gs;
    kap_batch_clear(kap_node_groups(n), &g->batch);
    g->batch.begin = *b;
    kap_emit_begin(n, b);
}

static void on_batch_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    kap_batch_add(&((struct group *)gs)->batch, p);
    kap_emit_batch_point(n, p);
}

static void on_batch_end(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in)
{
    struct group *g = gs;
    clear_group(n, g);
    g->row = kap_row_from_batch(&g->batch);
    g->charged = kap_arena_bytes(g->row->arena);
    kap_node_charge(n, (int64_t)g->charged);
    kap_batch_clear(kap_node_groups(n), &g->batch);
    note_change(n, state);
    kap_emit_end(n, b);
}

/* Schedules a publication, which must happen after the runtime has freed the group's state. */
static bool on_delete_group(struct kap_node *n, void *state, void *gs, struct kap_group *g, int in)
{
    struct state *s = state;
    s->has_changes = true;
    if (!s->is_timer_set && !kap_node_services(n)->publish_on_request) {
        s->is_timer_set = true;
        kap_node_set_timer(n, PUBLISH_TIMER, kap_node_now(n) + PUBLISH_EVERY_NS);
    }
    kap_emit_delete_group(n, g);
    return true;
}

static void on_finish(struct kap_node *n, void *state, int in)
{
    publish(n, state);
}

/* --- Snapshots, so that a restarted task shows the same data in the same order --- */

enum { SAVED_POINT = 1, SAVED_ROW };

/* Writes a row of a query result. Its first column is the time. */
static void save_row(struct kap_snap *w, const struct kap_row *row)
{
    kap_snap_sym(w, row->name);
    kap_snap_tags(w, row->tags);
    kap_snap_u64(w, row->ncolumns);
    for (size_t i = 0; i < row->ncolumns; i++)
        kap_snap_bytes(w, row->columns[i]);
    kap_snap_u64(w, row->nvalues);
    for (size_t i = 0; i < row->nvalues * row->ncolumns; i++) {
        if (i % row->ncolumns == 0)
            kap_snap_i64(w, row->values[i].i);
        else
            kap_snap_value(w, &row->values[i]);
    }
}

static struct kap_row *load_row(struct kap_snap *r)
{
    struct kap_row *row = KAP_NEW(struct kap_row);
    row->arena = kap_arena_new();
    row->name = kap_snap_get_sym(r);
    row->tags = kap_snap_get_tags(r);
    row->ncolumns = kap_snap_get_count(r);
    row->columns = KAP_ARENA_ARRAY(row->arena, struct kap_str, row->ncolumns);
    for (size_t i = 0; i < row->ncolumns; i++)
        row->columns[i] = kap_arena_str(row->arena, kap_snap_get_bytes(r));
    row->nvalues = kap_snap_get_count(r);
    if (row->nvalues && (!row->ncolumns || row->nvalues > r->in.n / row->ncolumns)) {
        r->bad = true;
        row->nvalues = 0;
    }
    row->values = KAP_ARENA_ARRAY(row->arena, struct kap_value, row->nvalues * row->ncolumns);
    for (size_t i = 0; i < row->nvalues * row->ncolumns; i++) {
        struct kap_value *v = &row->values[i];
        *v = i % row->ncolumns ? kap_snap_get_value(r)
                               : (struct kap_value){ .type = KAP_TIME, .i = kap_snap_get_i64(r) };
        if (v->type == KAP_STRING)
            v->s = kap_arena_str(row->arena, v->s);
    }
    return row;
}

static void save_state(struct kap_node *n, void *state, void *gs, struct kap_group *kg, struct kap_buf *out)
{
    const struct group *g = gs;
    if (!kg || (!g->point && !g->row))
        return;
    struct kap_snap w = kap_snap_writer(out, 1);
    kap_snap_u64(&w, g->row ? SAVED_ROW : SAVED_POINT);
    if (g->row)
        save_row(&w, g->row);
    else
        kap_snap_point(&w, g->point);
}

static enum kap_status load_state(struct kap_node *n, void *state, void *gs, struct kap_group *kg, struct kap_str data,
                                  struct kap_error *err)
{
    struct group *g = gs;
    if (!kg || !data.n)
        return KAP_OK;
    struct kap_snap r;
    KAP_TRY(kap_snap_reader(&r, data, 1, err));
    if (kap_snap_get_u64(&r) == SAVED_ROW) {
        g->row = load_row(&r);
        g->charged = kap_arena_bytes(g->row->arena);
    } else {
        g->point = kap_snap_get_point(&r, kap_node_groups(n));
        g->charged = g->point ? kap_point_bytes(g->point) : 0;
    }
    kap_node_charge(n, (int64_t)g->charged);
    KAP_TRY(kap_snap_end(&r, err));
    note_change(n, state);
    return KAP_OK;
}

static enum kap_status parse_args(void *config, struct kap_graph_node *node, struct kap_arena *arena,
                                  const struct kap_arg *args, size_t nargs, struct kap_error *err)
{
    struct config *c = config;
    KAP_TRY(kap_arg_check(args, nargs, 0, KAP_STRING, "httpOut", err));
    if (nargs != 1)
        return kap_fail(err, KAP_EINVAL, "httpOut expects one endpoint");
    c->endpoint = kap_arena_str(arena, args[0].value.s);
    return KAP_OK;
}

static const struct kap_node_run run = {
    .on_past = KAP_PAST_PASSES,
    .state_size = sizeof(struct state),
    .group_size = sizeof(struct group),
    .open = open_http_out,
    .close = close_http_out,
    .group_close = group_close,
    .point = on_point,
    .rows = on_rows,
    .begin = on_batch_begin,
    .batch_point = on_batch_point,
    .end = on_batch_end,
    .delete_group = on_delete_group,
    .finish = on_finish,
    .timer = on_timer,
    .wake = on_wake,
    .save = save_state,
    .load = load_state,
};

const struct kap_node_type kap_node_http_out = {
    .name = "httpOut",
    .kind = "http_out",
    .shown = "HTTPOutNode",
    .doc = "Keeps the latest point or batch of each group and serves them at "
           "/kapacitor/v1/tasks/TASK/ENDPOINT, in the "
           "form of an InfluxDB query result.",
    .signature = "(endpoint string)",
    .wants = KAP_EDGE_ANY,
    .provides = KAP_EDGE_SAME,
    .config_size = sizeof(struct config),
    .args = parse_args,
    .run = &run,
};
