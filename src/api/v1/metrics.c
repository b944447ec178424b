/* /metrics: the server's figures for Prometheus. */
#include "api/v1/exposition.h"
#include "api/v1/process.h"
#include "api/v1/resource.h"
#include "api/v1/stats.h"
#include "base/gzip.h"
#include "base/log_output.h"
#include "base/mem.h"
#include "tasks/task.h"

static void begin(void *ctx, const char *name, const char *const *tags)
{
    kap_exposition_begin(ctx, name, tags);
}

static void value(void *ctx, const char *name, int64_t v)
{
    kap_exposition_int(ctx, name, v);
}

static void counter(void *ctx, const char *name, int64_t v)
{
    kap_exposition_counter(ctx, name, v);
}

static void real_value(void *ctx, const char *name, double v)
{
    kap_exposition_real(ctx, name, v);
}

static void end(void *ctx)
{
}

/* Under the names that Prometheus' own clients use. */
static void add_process(struct kap_exposition *x)
{
    struct kap_process_stats p;
    kap_process_stats(&p);
    kap_exposition_plain(x, "process_cpu_seconds_total", p.cpu_s);
    kap_exposition_plain(x, "process_resident_memory_bytes", (double)p.resident_bytes);
    kap_exposition_plain(x, "process_virtual_memory_bytes", (double)p.virtual_bytes);
    kap_exposition_plain(x, "process_open_fds", (double)p.open_files);
    kap_exposition_plain(x, "process_max_fds", (double)p.most_files);
    kap_exposition_plain(x, "process_start_time_seconds", p.start_time_s);
}

static void add_server(struct kap_exposition *x, const struct kap_api *api)
{
    const struct kap_task_counts counts = kap_tasks_count(api->tasks);
    kap_exposition_plain(x, "kapacitor_tasks", (double)counts.tasks);
    kap_exposition_plain(x, "kapacitor_tasks_enabled", (double)counts.enabled);
    kap_exposition_plain(x, "kapacitor_tasks_executing", (double)counts.executing);
    kap_exposition_plain(x, "kapacitor_subscriptions", (double)kap_api_subscription_count(api));
    kap_exposition_plain(x, "kapacitor_uptime", kap_api_uptime_s(api));
    kap_exposition_plain(x, "kapacitor_log_lines_dropped_total", (double)kap_log_count_dropped());
}

#define CONTENT_TYPE "text/plain; version=0.0.4; charset=utf-8"

struct answer { /* that is being sent */
    struct kap_exposition *x;
    struct kap_str rest; /* of the latest part */
};

static int64_t read_text(void *ctx, uint64_t offset, char *buf, size_t size)
{
    struct answer *a = ctx;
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

static void answer_done(void *ctx)
{
    struct answer *a = ctx;
    kap_exposition_free(a->x);
    kap_free(a);
}

/* Prometheus takes it packed, which is a fortieth of the bytes. */
static void reply_packed(struct kap_request *rq, struct kap_exposition *x)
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
    static const struct kap_stats_form form = { begin, value, end, real_value, NULL, counter };
    const struct kap_api *api = ctx;
    const char *accepted = kap_request_header(rq, "Accept-Encoding");
    struct kap_exposition *x = kap_exposition_new(kap_str_is(kap_request_query(rq, "names"), "2"));
    kap_api_each_stat(api, kap_request_server(rq), &form, x);
    add_process(x);
    add_server(x, api);
    const size_t bytes = kap_exposition_end(x);
    if (accepted && strstr(accepted, "gzip")) {
        reply_packed(rq, x);
        return;
    }
    struct answer *a = KAP_NEW(struct answer);
    a->x = x;
    kap_reply_stream(
        rq, 200,
        &(struct kap_stream){
            .ctx = a, .size = bytes, .content_type = CONTENT_TYPE, .read = read_text, .done = answer_done });
}

const struct kap_route kap_routes_metrics[] = {
    { "GET", "//metrics", show_metrics, KAP_FOR_API | KAP_ROUTE_NO_GZIP, 0, "names" },
    { "GET", "/metrics", show_metrics, KAP_FOR_API | KAP_ROUTE_NO_GZIP, 0, "names" },
    { NULL, NULL, NULL, 0, 0, NULL },
};
