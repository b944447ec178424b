/* Fetches the data of recordings and replays (replay.h) by queries, on the thread of their job. It sends either the
 * user's own InfluxQL, or the queries that a batch task would have sent in a past range. The results go to a sink as
 * points or as batches. internal.h describes the sinks and the exported functions. */
#include "tasks/offline/replay/internal.h"

#include "base/memory/mem.h"
#include "inputs/batch/source.h"
#include "lang/influxql/influxql.h"
#include "inputs/backfill/schema.h"

/* --- Checking and sending InfluxQL --- */

/* If `why` is a syntax error, copies it to `err` without its prefix and returns true. Other errors, such as a statement
 * that is not a SELECT, are left to the caller. */
static bool report_syntax_error(struct kap_error *why, struct kap_error *err)
{
    static const char prefix[] = "failed to parse InfluxQL query: ";
    if (strncmp(why->msg, prefix, sizeof prefix - 1) != 0)
        return false;
    (void)kap_fail(err, KAP_EINVAL, "%s", why->msg + sizeof prefix - 1);
    return true;
}

/* Parses one statement, and returns its database and retention policy. It must have exactly one source that names both,
 * since no task supplies them. */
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

/* Checks all statements of a query, so that none is sent if one is invalid. */
static enum kap_status check_statements(struct kap_str text, struct kap_error *err)
{
    const struct kap_sym *db, *rp;
    struct kap_str rest = text, one, next;
    if (!kap_influxql_next_statement(&rest, &one) || !kap_influxql_next_statement(&rest, &next))
        /* A single statement is checked as the whole text, so that the positions in an error are right. */
        return check_statement(text, &db, &rp, err);
    for (rest = text; kap_influxql_next_statement(&rest, &one);)
        KAP_TRY(check_statement(one, &db, &rp, err));
    return KAP_OK;
}

/* Sends one statement to InfluxDB, and calls `fn` for each series. Points for a stream need `keep_types`. Batches do
 * not, because numbers are floats in a live batch task too. */
static enum kap_status send_query(struct kap_job *job, struct kap_str text, struct kap_str cluster, bool keep_types,
                                  kap_result_fn fn, void *ctx, struct kap_error *err)
{
    const struct kap_influxdb_query q = {
        .cluster = cluster, .text = text, .keep_types = keep_types, .cancel = &job->cancel
    };
    return kap_influxdb_query(job->owner->opt.influxdb, &q, fn, ctx, err);
}

/* Adds to the error of a query the prefix that Kapacitor 1.5.7 uses. Returns `st`. */
static enum kap_status wrap_query_error(enum kap_status st, struct kap_error *err)
{
    if (st == KAP_ENOTFOUND)
        kap_wrap(err, "failed to get InfluxDB client");
    else if (st != KAP_OK)
        kap_wrap(err, "InfluxDB query failed");
    return st;
}

/* --- A response as points, ordered by time across all series --- */

/* Collects the points that one statement returns. */
struct point_collector {
    struct kap_past_points *points;
    const struct kap_sym *db, *rp;  /* Database and retention policy of the statement. */
    struct kap_past_schema *schema; /* The types of their fields, or NULL if the response itself has types. */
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

/* Sends one statement, and adds its points to `to`. If InfluxDB sends no types, they are read from its schema first.
 * That may only become known through the response, in which case the response is discarded and the statement is sent
 * again. */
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

/* --- Responses as batches --- */

/* The context for passing the batches of one response to a sink. */
struct batch_forwarder {
    const struct kap_batch_sink *sink;
    /* Index of the query node. */
    size_t query;
    /* The query node's source, or NULL for the user's own query. */
    const struct kap_batch_source *source;
    /* The tick: the time at which the task would have sent the query. */
    int64_t tick_ns;
    /* The status that the sink returned last, to tell its errors from those of InfluxDB. */
    enum kap_status sink_status;
};

/* Gives a batch the time that it would have in a live task, if it belongs to a query node, and passes it to the
 * sink. */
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

/* One query node, and the next time (tick) at which it would have sent its query. */
struct scheduled_query {
    struct kap_batch_source *source;
    int64_t next_ns;
    bool has_ended;
};

/* The query nodes of a task. */
struct schedule {
    struct scheduled_query *v;
    size_t n;
    /* The end of the range, and the current wall-clock time. */
    int64_t stop_ns, now_ns;
};

/* Moves a query to its first tick after `after_ns`. It ends after the range, or when it would read data of the
 * future. */
static void advance_tick(const struct schedule *t, struct scheduled_query *k, int64_t after_ns)
{
    k->has_ended = !kap_batch_source_next_past_tick(k->source, after_ns, &k->next_ns) || k->next_ns > t->stop_ns ||
                   k->next_ns - kap_batch_source_offset(k->source) > t->now_ns;
}

/* Returns the query to send next, or NULL if all have ended. With `by_time` it is the one with the earliest tick,
 * otherwise the first one that has ticks left. */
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

/* Sends the query of the next tick of `k`, and passes the response to the sink. A Prometheus response is followed by an
 * empty batch that marks its end. */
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

/* Sends the queries of all ticks. The sink's `begin_query` is called once for each query node, even for one without
 * ticks. */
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

/* Creates a source for each query node, and checks that it reads only the task's databases. */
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
