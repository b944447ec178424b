/* GET /metrics: the server's statistics in the text format of Prometheus, which exposition.h builds. The statistics of
 * nodes and edges are about 40 series for each task, so they come only with "detail=nodes". The parameter "names" is
 * accepted and has no effect. */
#include "api/v1/metrics/metrics.h"

#include "api/v1/metrics/exposition.h"
#include "api/v1/metrics/process.h"
#include "api/v1/metrics/stats.h"
#include "api/v1/resource.h"
#include "base/encoding/gzip.h"
#include "base/logging/log_output.h"
#include "base/memory/mem.h"
#include "tasks/task.h"

/* The context of the callbacks below, which pass the server's statistics to the exposition. */
struct scrape {
    struct kap_exposition *x;
    /* The request asks for all values of nodes and edges. */
    bool wants_nodes;
    /* The current statistic is one of those, and was not asked for. */
    bool is_omitted;
};

static void on_stat_begin(void *ctx, const char *name, const char *const *tags)
{
    struct scrape *s = ctx;
    s->is_omitted = !s->wants_nodes && (strcmp(name, "nodes") == 0 || strcmp(name, "edges") == 0);
    kap_exposition_begin(s->x, name, tags);
}

static void on_stat_value(void *ctx, const char *name, int64_t v)
{
    const struct scrape *s = ctx;
    if (!s->is_omitted)
        kap_exposition_add_int(s->x, name, v);
}

/* The errors of a node are never omitted once it has any, because rules alert on them. */
static void on_stat_counter(void *ctx, const char *name, int64_t v)
{
    const struct scrape *s = ctx;
    if (!s->is_omitted || (v > 0 && strcmp(name, "errors") == 0))
        kap_exposition_add_counter(s->x, name, v);
}

static void on_stat_real(void *ctx, const char *name, double v)
{
    const struct scrape *s = ctx;
    if (!s->is_omitted)
        kap_exposition_add_real(s->x, name, v);
}

static void on_stat_end(void *ctx)
{
}

static const struct kap_stats_form scrape_form = { on_stat_begin, on_stat_value, on_stat_end,
                                                   on_stat_real,  NULL,          on_stat_counter };

bool kap_metrics_is_scrape(const struct kap_stat_writer *w)
{
    return w->form == &scrape_form;
}

/* Adds the resource usage of the process, under the names that the client libraries of Prometheus use. */
static void add_process_metrics(struct kap_exposition *x)
{
    struct kap_process_stats p;
    kap_process_read_stats(&p);
    kap_exposition_add_plain(x, "process_cpu_seconds_total", p.cpu_s);
    kap_exposition_add_plain(x, "process_resident_memory_bytes", (double)p.resident_bytes);
    kap_exposition_add_plain(x, "process_virtual_memory_bytes", (double)p.virtual_bytes);
    kap_exposition_add_plain(x, "process_open_fds", (double)p.open_files);
    kap_exposition_add_plain(x, "process_max_fds", (double)p.max_files);
    kap_exposition_add_plain(x, "process_start_time_seconds", p.start_time_s);
}

static void add_server_metrics(struct kap_exposition *x, const struct kap_api *api)
{
    const struct kap_task_counts counts = kap_tasks_count(api->tasks);
    kap_exposition_add_plain(x, "kapacitor_tasks", (double)counts.tasks);
    kap_exposition_add_plain(x, "kapacitor_tasks_enabled", (double)counts.enabled);
    kap_exposition_add_plain(x, "kapacitor_tasks_executing", (double)counts.executing);
    kap_exposition_add_plain(x, "kapacitor_subscriptions", (double)kap_api_subscription_count(api));
    kap_exposition_add_plain(x, "kapacitor_uptime", kap_api_uptime_s(api));
    kap_exposition_add_plain(x, "kapacitor_log_lines_dropped_total", (double)kap_log_count_dropped());
}

#define CONTENT_TYPE "text/plain; version=0.0.4; charset=utf-8"

struct metrics_stream { /* An uncompressed response that is being streamed. It owns the exposition. */
    struct kap_exposition *x;
    struct kap_str rest; /* The unsent rest of the latest part of the text. */
};

/* Copies the next bytes of the text to the HTTP server. Returns their number, or -1 at the end. */
static int64_t read_text(void *ctx, uint64_t offset, char *buf, size_t size)
{
    struct metrics_stream *a = ctx;
    size_t done = 0;
    while (done < size) {
        if (a->rest.n == 0)
            a->rest = kap_exposition_next(a->x);
        if (a->rest.n == 0)
            break;
        const size_t n = KAP_MIN(a->rest.n, size - done);
        memcpy(buf + done, a->rest.p, n);
        done += n;
        a->rest = kap_strn(a->rest.p + n, a->rest.n - n);
    }
    return done ? (int64_t)done : -1;
}

static void free_stream(void *ctx)
{
    struct metrics_stream *a = ctx;
    kap_exposition_free(a->x);
    kap_free(a);
}

/* Responds with the text compressed by gzip, and frees `x`. Prometheus accepts this encoding, which has about a
 * fortieth of the size. */
static void reply_compressed(struct kap_request *rq, struct kap_exposition *x)
{
    struct kap_packer *packer = kap_packer_new(kap_request_out(rq));
    for (struct kap_str part; (part = kap_exposition_next(x)).n > 0;)
        kap_packer_add(packer, part);
    kap_packer_end(packer);
    kap_exposition_free(x);
    kap_reply_header(rq, "Content-Encoding", "gzip");
    kap_reply_body(rq, 200, CONTENT_TYPE);
}

static void show_metrics(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    const char *accepted = kap_request_header(rq, "Accept-Encoding");
    const struct kap_str detail = kap_request_query(rq, "detail");
    if (detail.n && !kap_str_is(detail, "nodes")) {
        kap_reply_error(rq, 400, "detail: the only value is nodes");
        return;
    }
    struct kap_exposition *x = kap_exposition_new();
    kap_api_each_stat(api, kap_request_server(rq), &scrape_form, &(struct scrape){ x, .wants_nodes = detail.n > 0 });
    add_process_metrics(x);
    add_server_metrics(x, api);
    const size_t bytes = kap_exposition_end(x);
    if (accepted && strstr(accepted, "gzip")) {
        reply_compressed(rq, x);
        return;
    }
    struct metrics_stream *a = KAP_NEW(struct metrics_stream);
    a->x = x;
    kap_reply_stream(
        rq, 200,
        &(struct kap_stream){
            .ctx = a, .size = bytes, .content_type = CONTENT_TYPE, .read = read_text, .done = free_stream });
}

const struct kap_route kap_routes_metrics[] = {
    { "GET", "//metrics", show_metrics, KAP_FOR_API | KAP_ROUTE_NO_GZIP, 0, "detail names" },
    { "GET", "/metrics", show_metrics, KAP_FOR_API | KAP_ROUTE_NO_GZIP, 0, "detail names" },
    { NULL, NULL, NULL, 0, 0, NULL },
};
