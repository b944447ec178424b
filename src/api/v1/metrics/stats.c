/* Collects the server's statistics (stats.h). The first half passes those of the HTTP server, the engine, tasks and
 * topics to a struct kap_stat_writer, whose callbacks decide the format. The second half is one such format: InfluxDB
 * line protocol. */
#include "api/v1/metrics/stats.h"

#include "alerts/state/topics/topics.h"
#include "api/v1/metrics/process.h"
#include "api/v1/resource.h"
#include "base/memory/mem.h"
#include "base/numbers/number.h"
#include "cluster/membership/cluster_api.h"
#include "stream/engine/engine.h"
#include "tasks/task.h"

/* Writes a duration, with the format's callback for durations if it has one, and otherwise as an integer. */
static void write_duration(struct kap_stat_writer *w, const char *name, int64_t ns)
{
    (w->form->time_ns ? w->form->time_ns : w->form->value)(w->ctx, name, ns);
}

/* Writes the number of points that were received for one measurement. */
static void write_ingress(void *ctx, struct kap_str db, struct kap_str rp, struct kap_str measurement, int64_t points)
{
    struct kap_stat_writer *w = ctx;
    KAP_AUTO_FREE char *d = kap_strndup(db.p, db.n);
    KAP_AUTO_FREE char *r = kap_strndup(rp.p, rp.n);
    KAP_AUTO_FREE char *m = kap_strndup(measurement.p, measurement.n);
    const char *const tags[] = { "database", d, "measurement", m, "retention_policy", r, "task_master", "main", NULL };
    kap_stat_begin(w, "ingress", tags);
    kap_stat(w, KAP_STAT_COUNTER, "points_received", points);
    kap_stat_end(w);
}

/* Writes the statistic of a task's node, and one for each edge to its children. An edge reports the same count as
 * collected and emitted, because it has no queue. */
static void write_node(struct kap_stat_writer *w, const char *task, const char *type, const struct kap_node_stats *st)
{
    const char *const tags[] = {
        "kind", st->node->type->kind, "node", st->node->name, "task", task, "type", type, NULL
    };
    kap_stat_begin(w, "nodes", tags);
    write_duration(w, "avg_exec_time_ns", st->avg_exec_time_ns);
    kap_stat(w, KAP_STAT_COUNTER, "collected", st->collected);
    kap_stat(w, KAP_STAT_COUNTER, "emitted", st->emitted);
    kap_stat(w, KAP_STAT_COUNTER, "errors", st->errors);
    kap_stat(w, KAP_STAT_GAUGE, "working_cardinality", st->working_cardinality);
    kap_stat(w, KAP_STAT_GAUGE, "bytes", st->bytes);
    kap_stat(w, KAP_STAT_COUNTER, "cpu_ns", st->cpu_ns);
    for (size_t i = 0; i < st->ncounters; i++)
        kap_stat(w, KAP_STAT_COUNTER, st->counter_names[i], st->counters[i]);
    kap_stat_end(w);
    for (size_t i = 0; i < st->nedges; i++) {
        const char *const edge[] = {
            "child", st->edges[i].to->name, "parent", st->node->name, "task", task, "type", type, NULL
        };
        kap_stat_begin(w, "edges", edge);
        kap_stat(w, KAP_STAT_COUNTER, "collected", st->edges[i].processed);
        kap_stat(w, KAP_STAT_COUNTER, "emitted", st->edges[i].processed);
        kap_stat_end(w);
    }
}

/* The context of write_task(). */
struct task_writer {
    struct kap_engine *engine;
    struct kap_stat_writer *w;
};

static void write_task(void *ctx, struct kap_str id)
{
    const struct task_writer *writing = ctx;
    struct kap_stat_writer *w = writing->w;
    struct kap_task_stats st;
    struct kap_graph *graph;
    if (kap_engine_task_stats(writing->engine, id, &st, &graph, NULL) != KAP_OK)
        return;
    KAP_AUTO_FREE char *task = kap_strndup(id.p, id.n);
    const char *type = graph->type == KAP_TASK_BATCH ? "batch" : "stream";
    const char *const tags[] = { "task", task, "type", type, NULL };
    kap_stat_begin(w, "tasks", tags);
    kap_stat(w, KAP_STAT_GAUGE, "bytes", st.bytes);
    kap_stat(w, KAP_STAT_COUNTER, "cpu_ns", st.cpu_ns);
    kap_stat_real(w, "throughput", st.throughput);
    kap_stat_end(w);
    for (size_t i = 0; i < st.n; i++)
        write_node(w, task, type, &st.nodes[i]);
    kap_task_stats_done(&st);
    kap_graph_unref(graph);
}

static void write_topic(void *ctx, const struct kap_topic_stats *st)
{
    struct kap_stat_writer *w = ctx;
    KAP_AUTO_FREE char *id = kap_strndup(st->topic.p, st->topic.n);
    const char *const tags[] = { "id", id, NULL };
    kap_stat_begin(w, "topics", tags);
    kap_stat(w, KAP_STAT_COUNTER, "collected", (int64_t)st->collected);
    kap_stat_end(w);
}

static void write_http(struct kap_stat_writer *w, struct kap_httpd *h)
{
    struct kap_httpd_stats *st = kap_httpd_stats(h);
    kap_stat_begin(w, "httpd", NULL);
    kap_stat(w, KAP_STAT_COUNTER, "req", (int64_t)st->requests);
    kap_stat(w, KAP_STAT_COUNTER, "ping_req", (int64_t)st->ping_requests);
    kap_stat(w, KAP_STAT_COUNTER, "write_req", (int64_t)st->write_requests);
    kap_stat(w, KAP_STAT_COUNTER, "write_req_bytes", (int64_t)st->write_bytes);
    kap_stat(w, KAP_STAT_COUNTER, "points_written_ok", (int64_t)st->points_ok);
    kap_stat(w, KAP_STAT_COUNTER, "points_written_fail", (int64_t)st->points_failed);
    kap_stat(w, KAP_STAT_COUNTER, "auth_fail", (int64_t)st->auth_failed);
    kap_stat(w, KAP_STAT_COUNTER, "client_errors", (int64_t)st->client_errors);
    kap_stat(w, KAP_STAT_COUNTER, "server_errors", (int64_t)st->server_errors);
    kap_stat(w, KAP_STAT_GAUGE, "connections", (int64_t)kap_httpd_connections(h));
    kap_stat_end(w);
}

static void write_engine(struct kap_stat_writer *w, struct kap_engine *engine)
{
    struct kap_engine_stats st;
    kap_engine_stats(engine, &st);
    kap_stat_begin(w, "engine", NULL);
    kap_stat(w, KAP_STAT_COUNTER, "points_received", st.points);
    kap_stat(w, KAP_STAT_COUNTER, "parse_errors", st.parse_errors);
    kap_stat(w, KAP_STAT_COUNTER, "queue_waits", st.waits);
    kap_stat(w, KAP_STAT_GAUGE, "checkpoint_pause_max_ns", st.save_pause_max_ns);
    kap_stat(w, KAP_STAT_GAUGE, "checkpoint_work_max_ns", st.save_cpu_max_ns);
    kap_stat(w, KAP_STAT_GAUGE, "queued_bytes", (int64_t)st.queued_bytes);
    kap_stat(w, KAP_STAT_GAUGE, "series", (int64_t)st.series);
    kap_stat(w, KAP_STAT_GAUGE, "series_bytes", (int64_t)st.series_bytes);
    kap_stat(w, KAP_STAT_GAUGE, "workers", st.workers);
    kap_stat_end(w);
}

void kap_api_each_memory(const struct kap_process_stats *p, const char *heap_in_use, kap_stat_value_fn value, void *ctx)
{
    const char *const memory[] = { "Alloc", "TotalAlloc", "Sys", "HeapAlloc", "HeapSys", heap_in_use };
    for (size_t i = 0; i < KAP_COUNT(memory); i++)
        value(ctx, memory[i], p->memory_bytes);
    static const char *const without_meaning[] = { "Lookups",      "Mallocs",     "Frees",        "HeapIdle",
                                                   "HeapReleased", "HeapObjects", "PauseTotalNs", "NumGC" };
    for (size_t i = 0; i < KAP_COUNT(without_meaning); i++)
        value(ctx, without_meaning[i], 0);
}

double kap_api_uptime_s(const struct kap_api *api)
{
    return (double)(kap_clock_wall(api->clock) - api->started_ns) / 1e9;
}

void kap_api_each_stat(const struct kap_api *api, struct kap_httpd *h, const struct kap_stats_form *form, void *ctx)
{
    KAP_AUTO_FREE char *hostname = kap_strndup(api->hostname.p, api->hostname.n);
    struct kap_stat_writer w = { .form = form, .ctx = ctx, .hostname = hostname };
    kap_cluster_get_ids(api->cluster, w.cluster_id, w.server_id);
    write_http(&w, h);
    write_engine(&w, api->engine);
    kap_engine_each_ingress(api->engine, write_ingress, &w);
    kap_tasks_each_running(api->tasks, write_task, &(struct task_writer){ api->engine, &w });
    if (api->topics)
        kap_topics_each_stats(api->topics, write_topic, &w);
    if (api->write_more_stats)
        api->write_more_stats(api->more_stats_ctx, &w);
}

/* --- Line protocol --- */

/* The state of writing statistics as lines, all of which get the timestamp `time_ns`. */
struct line_writer {
    struct kap_buf *out;
    int64_t time_ns;
    /* The number of fields in the current line so far. */
    size_t nvalues;
};

/* Appends a measurement, a tag key or value, or a field key with the escapes of line protocol. A newline cannot be
 * escaped and becomes a space. An empty tag value cannot be written, so the caller leaves such a tag out. */
static void add_escaped(struct kap_buf *out, const char *s)
{
    for (;;) {
        const size_t n = strcspn(s, ", =\\\n");
        kap_buf_addn(out, s, n);
        s += n;
        if (*s == '\0')
            return;
        kap_buf_adds(out, *s == '\n' ? "" : "\\");
        kap_buf_addc(out, *s == '\n' ? ' ' : *s);
        s++;
    }
}

static void begin_line(void *ctx, const char *name, const char *const *tags)
{
    struct line_writer *l = ctx;
    add_escaped(l->out, name);
    for (; *tags; tags += 2) {
        if (tags[1][0] == '\0')
            continue;
        kap_buf_addc(l->out, ',');
        add_escaped(l->out, tags[0]);
        kap_buf_addc(l->out, '=');
        add_escaped(l->out, tags[1]);
    }
    l->nvalues = 0;
}

static void write_int_field(void *ctx, const char *name, int64_t v)
{
    struct line_writer *l = ctx;
    kap_buf_addc(l->out, l->nvalues++ ? ',' : ' ');
    add_escaped(l->out, name);
    kap_buf_addc(l->out, '=');
    kap_number_i64(l->out, v);
    kap_buf_addc(l->out, 'i');
}

static void write_real_field(void *ctx, const char *name, double v)
{
    struct line_writer *l = ctx;
    kap_buf_addc(l->out, l->nvalues++ ? ',' : ' ');
    add_escaped(l->out, name);
    kap_buf_addc(l->out, '=');
    kap_number_json(l->out, v);
}

/* Ends a line with its timestamp. A line must have a field, so one without values gets a dummy. */
static void end_line(void *ctx)
{
    const struct line_writer *l = ctx;
    kap_buf_addf(l->out, "%s %lld\n", l->nvalues ? "" : " none=0i", (long long)l->time_ns);
}

/* Writes a whole line with only the measurement and a dummy field, for points that are counted but never read. */
static void write_bare_line(void *ctx, const char *name, const char *const *tags)
{
    const struct line_writer *l = ctx;
    add_escaped(l->out, name);
    kap_buf_add(l->out, KAP_STR(" none=0i\n"));
}

static void skip_value(void *ctx, const char *name, int64_t v)
{
}

static void skip_end(void *ctx)
{
}

/* Writes the memory usage and the number of threads under the names of Go's runtime, as Kapacitor 1.5.7 has them. */
static void write_runtime(struct kap_stat_writer *w)
{
    struct kap_process_stats p;
    kap_process_read_stats(&p);
    kap_stat_begin(w, "runtime", NULL);
    kap_api_each_memory(&p, "HeapInUse", w->form->value, w->ctx);
    kap_stat(w, KAP_STAT_GAUGE, "NumGoroutine", p.threads);
    kap_stat_end(w);
}

void kap_api_stats_lines(const struct kap_api *api, struct kap_httpd *h, int64_t time_ns, bool are_only_counted,
                         struct kap_buf *out)
{
    static const struct kap_stats_form full = { begin_line, write_int_field, end_line, write_real_field };
    static const struct kap_stats_form bare = { write_bare_line, skip_value, skip_end };
    const struct kap_task_counts counts = kap_tasks_count(api->tasks);
    struct kap_stat_writer w = { .form = are_only_counted ? &bare : &full,
                                 .ctx = &(struct line_writer){ .out = out, .time_ns = time_ns } };
    KAP_AUTO_FREE char *hostname = kap_strndup(api->hostname.p, api->hostname.n);
    w.hostname = hostname;
    kap_cluster_get_ids(api->cluster, w.cluster_id, w.server_id);
    kap_stat_begin(&w, "kapacitor", NULL);
    kap_stat(&w, KAP_STAT_GAUGE, "num_enabled_tasks", (int64_t)counts.enabled);
    kap_stat(&w, KAP_STAT_GAUGE, "num_subscriptions", (int64_t)kap_api_subscription_count(api));
    kap_stat(&w, KAP_STAT_GAUGE, "num_tasks", (int64_t)counts.tasks);
    kap_stat_real(&w, "uptime", kap_api_uptime_s(api));
    kap_stat_end(&w);
    kap_api_each_stat(api, h, w.form, w.ctx);
    write_runtime(&w);
}
