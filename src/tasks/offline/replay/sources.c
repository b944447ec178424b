#include "tasks/offline/replay/internal.h"

#include "base/mem.h"
#include "inputs/batch/source.h"
#include "lang/influxql/influxql.h"
#include "inputs/backfill/schema.h"

/* --- one query --- */

/* An error in the text itself; the caller recognises a text that is no SELECT. */
static bool report_syntax_error(struct kap_error *why, struct kap_error *err)
{
    static const char prefix[] = "failed to parse InfluxQL query: ";
    if (strncmp(why->msg, prefix, sizeof prefix - 1) != 0)
        return false;
    (void)kap_fail(err, KAP_EINVAL, "%s", why->msg + sizeof prefix - 1);
    return true;
}

/* The source of a query without a task: the text must name it. */
static enum kap_status check_statement(struct kap_str text, const struct kap_sym **db, const struct kap_sym **rp,
                                       struct kap_error *err)
{
    struct kap_influxql *q = NULL;
    struct kap_error why;
    size_t n = 0;
    if (kap_influxql_parse(text, &q, &why) != KAP_OK && report_syntax_error(&why, err))
        return KAP_EINVAL;
    const struct kap_influxql_source *sources = q ? kap_influxql_sources(q, &n) : NULL;
    const bool known = n == 1 && sources[0].db.n && sources[0].rp.n;
    if (known) {
        *db = kap_sym(sources[0].db);
        *rp = kap_sym(sources[0].rp);
    }
    kap_influxql_free(q);
    if (!known)
        return kap_fail(err, KAP_EINVAL,
                        "could not determine database and retention policy. Is the query fully qualified?");
    return KAP_OK;
}

/* All statements of a text, before the first one is asked. */
static enum kap_status check_statements(struct kap_str text, struct kap_error *err)
{
    const struct kap_sym *db, *rp;
    struct kap_str rest = text, one, next;
    if (!kap_influxql_next_statement(&rest, &one) || !kap_influxql_next_statement(&rest, &next))
        return check_statement(text, &db, &rp, err); /* with the places of the text in what it says */
    for (rest = text; kap_influxql_next_statement(&rest, &one);)
        KAP_TRY(check_statement(one, &db, &rp, err));
    return KAP_OK;
}

/* Points of a stream have types; batches are those of a live batch task, whose numbers are floats. */
static enum kap_status send_query(struct kap_job *job, struct kap_str text, struct kap_str cluster, bool keep_types,
                                  kap_result_fn fn, void *ctx, struct kap_error *err)
{
    const struct kap_influxdb_query q = {
        .cluster = cluster, .text = text, .keep_types = keep_types, .cancel = &job->cancel
    };
    return kap_influxdb_query(job->owner->opt.influxdb, &q, fn, ctx, err);
}

static enum kap_status wrap_query_error(enum kap_status st, struct kap_error *err)
{
    if (st == KAP_ENOTFOUND)
        kap_wrap(err, "failed to get InfluxDB client");
    else if (st != KAP_OK)
        kap_wrap(err, "InfluxDB query failed");
    return st;
}

/* --- points, ordered by time over all series --- */

struct point_collector {
    struct kap_past_points *points;
    const struct kap_sym *db, *rp;  /* of the present statement */
    struct kap_past_schema *schema; /* of them; NULL: the response has types */
    bool has_points;
};

static enum kap_status collect_block(void *ctx, struct kap_block *b, struct kap_error *err)
{
    struct point_collector *g = ctx;
    if (g->schema)
        kap_past_schema_apply(g->schema, b);
    g->has_points = true;
    kap_past_points_add(g->points, g->db, g->rp, b);
    kap_block_free(b);
    return KAP_OK;
}

/* Only a response shows that InfluxDB sends no types. That one is discarded, and the statement is sent again. */
static enum kap_status collect_statement(struct kap_job *job, struct kap_str text, struct kap_str cluster,
                                         struct kap_past_points *to, struct kap_error *err)
{
    struct kap_influxdb *influxdb = job->owner->opt.influxdb;
    struct point_collector g = { 0 };
    enum kap_status st;
    KAP_TRY(check_statement(text, &g.db, &g.rp, err));
    do {
        const struct kap_past_source all = { .cluster = cluster, .db = kap_sym_str(g.db), .rp = kap_sym_str(g.rp) };
        kap_past_points_free(g.points);
        g.points = kap_past_points_new();
        st = kap_influxdb_sends_types(influxdb, cluster)
                 ? KAP_OK
                 : kap_past_schema_read(influxdb, &all, &job->cancel, &g.schema, err);
        if (st == KAP_OK)
            st = send_query(job, text, cluster, true, collect_block, &g, err);
    } while (st == KAP_OK && g.has_points && !g.schema && !kap_influxdb_sends_types(influxdb, cluster));
    kap_past_points_move(to, g.points);
    kap_past_points_free(g.points);
    kap_past_schema_free(g.schema);
    return wrap_query_error(st, err);
}

enum kap_status kap_query_points(struct kap_job *job, struct kap_str query, struct kap_str cluster,
                                 const struct kap_stream_sink *sink, struct kap_error *err)
{
    struct kap_past_points *points = kap_past_points_new();
    struct kap_str one;
    enum kap_status st = check_statements(query, err);
    while (st == KAP_OK && kap_influxql_next_statement(&query, &one))
        st = collect_statement(job, one, cluster, points, err);
    if (st == KAP_OK)
        st = kap_past_points_each(points, sink->point, sink->ctx, err);
    kap_past_points_free(points);
    return st;
}

/* --- batches --- */

struct batch_forwarder {
    const struct kap_batch_sink *sink;
    size_t query;
    const struct kap_batch_source *source; /* NULL: a query that stands alone */
    int64_t tick_ns;
    enum kap_status sink_status; /* of the sink */
};

static enum kap_status forward_block(void *ctx, struct kap_block *b, struct kap_error *err)
{
    struct batch_forwarder *h = ctx;
    if (h->source)
        kap_batch_source_set_block_time(h->source, h->tick_ns, b);
    h->sink_status = h->sink->block(h->sink->ctx, h->query, b, err);
    return h->sink_status;
}

enum kap_status kap_query_blocks(struct kap_job *job, struct kap_str query, struct kap_str cluster,
                                 const struct kap_batch_sink *sink, struct kap_error *err)
{
    struct kap_str one;
    enum kap_status st = KAP_OK;
    KAP_TRY(check_statements(query, err));
    if (sink->begin_query)
        KAP_TRY(sink->begin_query(sink->ctx, 0, err));
    struct batch_forwarder h = { .sink = sink };
    while (st == KAP_OK && kap_influxql_next_statement(&query, &one))
        st = send_query(job, one, cluster, false, forward_block, &h, err);
    return h.sink_status != KAP_OK ? st : wrap_query_error(st, err);
}

struct scheduled_query {
    struct kap_batch_source *source;
    int64_t next_ns;
    bool has_ended;
};

struct schedule {
    struct scheduled_query *v;
    size_t n;
    int64_t stop_ns, now_ns;
};

static void advance_tick(const struct schedule *t, struct scheduled_query *k, int64_t after_ns)
{
    k->has_ended = !kap_batch_source_next_past_tick(k->source, after_ns, &k->next_ns) || k->next_ns > t->stop_ns ||
                   k->next_ns - kap_batch_source_offset(k->source) > t->now_ns;
}

/* The next tick: of the first query that has one left, or the earliest. */
static struct scheduled_query *pick_next_query(const struct schedule *t, bool by_time)
{
    struct scheduled_query *best = NULL;
    for (size_t i = 0; i < t->n; i++) {
        struct scheduled_query *k = &t->v[i];
        if (k->has_ended || (best && k->next_ns >= best->next_ns))
            continue;
        best = k;
        if (!by_time)
            break;
    }
    return best;
}

static enum kap_status query_next_tick(struct kap_job *job, const struct schedule *t, struct scheduled_query *k,
                                       const struct kap_batch_sink *sink, struct kap_error *err)
{
    struct batch_forwarder h = {
        .sink = sink, .query = (size_t)(k - t->v), .source = k->source, .tick_ns = k->next_ns
    };
    advance_tick(t, k, k->next_ns);
    struct kap_batch_request request = { .cancel = &job->cancel, .last_tick_ns = t->stop_ns };
    KAP_TRY(
        kap_batch_source_run_query(k->source, job->owner->opt.influxdb, h.tick_ns, &request, forward_block, &h, err));
    if (!kap_batch_source_get_prometheus(k->source))
        return KAP_OK;
    return forward_block(&h, kap_block_new(kap_sym_c(KAP_PROMETHEUS_END), kap_tags_empty, false), err);
}

static enum kap_status run_ticks(struct kap_job *job, struct schedule *t, bool by_time,
                                 const struct kap_batch_sink *sink, struct kap_error *err)
{
    struct scheduled_query *k;
    size_t begun = 0;
    while ((k = pick_next_query(t, by_time))) {
        for (; sink->begin_query && !by_time && begun <= (size_t)(k - t->v); begun++)
            KAP_TRY(sink->begin_query(sink->ctx, begun, err));
        KAP_TRY(query_next_tick(job, t, k, sink, err));
        if (atomic_load(&job->cancel))
            return kap_fail(err, KAP_ESTATE, "stopped");
    }
    for (; sink->begin_query && begun < t->n; begun++)
        KAP_TRY(sink->begin_query(sink->ctx, begun, err));
    return KAP_OK;
}

static enum kap_status open_sources(const struct kap_job *job, const struct kap_graph_node *const *nodes, size_t n,
                                    struct schedule *t, struct kap_error *err)
{
    for (; t->n < n; t->n++)
        KAP_TRY(kap_batch_source_new(nodes[t->n], job->owner->opt.zone, &t->v[t->n].source, err));
    for (size_t i = 0; i < n; i++)
        KAP_TRY(kap_batch_source_check_dbrps(t->v[i].source, job->task.dbrps, job->task.ndbrps, err));
    return KAP_OK;
}

enum kap_status kap_query_task_blocks(struct kap_job *job, int64_t start_ns, int64_t stop_ns, bool by_time,
                                      const struct kap_batch_sink *sink, struct kap_error *err)
{
    const struct kap_graph *g = job->task.graph;
    if (g->type != KAP_TASK_BATCH)
        return kap_fail(err, KAP_EINVAL, "wrong task type");
    size_t n;
    KAP_AUTO_FREE const struct kap_graph_node **nodes = kap_batch_source_list_nodes(g, &n);
    struct schedule t = { .v = KAP_ARRAY(struct scheduled_query, n + 1),
                          .now_ns = kap_clock_wall(job->owner->opt.clock) };
    t.stop_ns = stop_ns != KAP_NO_TIME ? stop_ns : t.now_ns;
    enum kap_status st = open_sources(job, nodes, n, &t, err);
    for (size_t i = 0; st == KAP_OK && i < n; i++)
        advance_tick(&t, &t.v[i], start_ns);
    if (st == KAP_OK)
        st = run_ticks(job, &t, by_time, sink, err);
    for (size_t i = 0; i < t.n; i++)
        kap_batch_source_free(t.v[i].source);
    kap_free(t.v);
    return st;
}
