/* The routes that imitate the HTTP API of Prometheus, so that Grafana can use this server as a data source for alerts.
 * prometheus_rules.c lists the rules and alerts. /api/v1/query supports only what Grafana's test of a data source
 * sends. /api/v1/query_range returns the past values of a task's PromQL expression, from the Prometheus server
 * ("store") that the task queries. */
#include "api/compat/prometheus/prometheus.h"

#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/numbers/number.h"
#include "base/version.h"
#include "net/prometheus/client.h"
#include "stream/nodes/sources/query_prom.h"
#include "tasks/task.h"
#include "api/compat/routes.h"

void kap_prometheus_begin_reply(struct kap_request *rq, struct kap_json *j)
{
    kap_reply_json(rq, j);
    kap_json_object(j);
    kap_json_member_cstr(j, "status", "success");
    kap_json_key(j, "data");
}

void kap_prometheus_end_reply(struct kap_request *rq, struct kap_json *j)
{
    kap_json_object_end(j);
    kap_reply_body(rq, 200, NULL);
}

static void show_build_info(void *ctx, struct kap_request *rq)
{
    struct kap_json j;
    kap_prometheus_begin_reply(rq, &j);
    kap_json_object(&j);
    kap_json_member_cstr(&j, "version", KAP_VERSION);
    kap_json_member_cstr(&j, "revision", "");
    kap_json_object_end(&j);
    kap_prometheus_end_reply(rq, &j);
}

/* --- Queries --- */

/* Evaluates a sum of numbers, such as the "1+1" with which Grafana tests a data source. Returns false for any other
 * query. */
static bool evaluate_sum(struct kap_str text, double *sum)
{
    *sum = 0;
    for (;;) {
        const char *plus = memchr(text.p, '+', text.n);
        const struct kap_str term = kap_str_trim(plus ? kap_strn(text.p, (size_t)(plus - text.p)) : text);
        double value;
        if (!kap_number_parse(term.p, term.n, &value))
            return false;
        *sum += value;
        if (!plus)
            return true;
        text = kap_strn(plus + 1, text.n - (size_t)(plus - text.p) - 1);
    }
}

/* Responds with an error in the format of Prometheus. */
static void refuse_query(struct kap_request *rq, int status, const char *why)
{
    struct kap_json j;
    kap_reply_json(rq, &j);
    kap_json_object(&j);
    kap_json_member_cstr(&j, "status", "error");
    kap_json_member_cstr(&j, "errorType", status == 400 ? "bad_data" : "unavailable");
    kap_json_member_cstr(&j, "error", why);
    kap_json_object_end(&j);
    kap_reply_body(rq, status, NULL);
}

static void serve_instant_query(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    KAP_AUTO_BUF struct kap_buf value = { 0 };
    const int64_t now_ms = kap_clock_wall(api->clock) / 1000000;
    struct kap_json j;
    double sum;
    if (!evaluate_sum(kap_request_form(rq, "query"), &sum)) {
        refuse_query(rq, 400, "Kapacitor keeps no metrics: ask InfluxDB for them. Alerts are at /api/v1/rules");
        return;
    }
    kap_number_format(&value, sum, 'f', -1);
    kap_prometheus_begin_reply(rq, &j);
    kap_json_object(&j);
    kap_json_member_cstr(&j, "resultType", "scalar");
    kap_json_member_array(&j, "result");
    kap_json_f64(&j, (double)now_ms / 1000);
    kap_json_str(&j, kap_buf_str(&value));
    kap_json_array_end(&j);
    kap_json_object_end(&j);
    kap_prometheus_end_reply(rq, &j);
}

/* Reads a query parameter in seconds as nanoseconds. Returns false if it is absent or out of range. */
static bool read_seconds(const struct kap_request *rq, const char *name, int64_t *ret_ns)
{
    const struct kap_str text = kap_request_query(rq, name);
    double seconds;
    if (!text.n || !kap_number_parse(text.p, text.n, &seconds) || seconds < 0.001 || seconds > (double)UINT32_MAX)
        return false;
    *ret_ns = (int64_t)(seconds * 1000) * KAP_MS;
    return true;
}

/* Runs the expression of a task's queryProm node with the times of `q`, and puts the store's raw response into
 * `body`. */
static enum kap_status query_store(const struct kap_graph *g, struct kap_prometheus_query q, struct kap_buf *body,
                                   struct kap_error *err)
{
    const struct kap_graph_node *node = kap_graph_find_query_prom(g);
    struct kap_prometheus_result result;
    if (!node)
        return kap_fail(err, KAP_EINVAL, "the task has no queryProm");
    const struct kap_prometheus_store *store = kap_query_prom_find_store(node, err);
    if (!store)
        return KAP_EINVAL;
    struct kap_prometheus *client = kap_prometheus_new(store);
    q.expression = ((const struct kap_query_prom *)node->config)->text;
    const enum kap_status st = kap_prometheus_run_query(client, &q, body, &result, err);
    kap_prometheus_result_done(&result);
    kap_prometheus_free(client);
    return st;
}

/* Serves /api/v1/query_range. The request names a task and not an expression, so that a reader cannot use the store's
 * credentials for other data. */
static void serve_range_query(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    const struct kap_str id = kap_request_query(rq, "task");
    KAP_AUTO_BUF struct kap_buf body = { 0 };
    struct kap_prometheus_query q = { 0 };
    struct kap_task_copy task;
    struct kap_error err;
    if (!id.n || !read_seconds(rq, "start", &q.time_ns) || !read_seconds(rq, "end", &q.end_ns) ||
        !read_seconds(rq, "step", &q.step_ns)) {
        refuse_query(rq, 400, "task must be the ID of a task, and start, end and step must be seconds");
        return;
    }
    enum kap_status st = kap_task_copy(api->tasks, id, &task, &err);
    if (st == KAP_OK) {
        st = query_store(task.graph, q, &body, &err);
        kap_task_copy_done(&task);
    }
    if (st != KAP_OK) {
        refuse_query(rq, st == KAP_EIO ? 502 : 400, err.msg);
        return;
    }
    kap_buf_add(kap_request_out(rq), kap_buf_str(&body));
    kap_reply_body(rq, 200, NULL);
}

const struct kap_route kap_routes_prometheus[] = {
    { "GET", "//api/v1/alerts", kap_prometheus_show_alerts, KAP_FOR_API | KAP_ROUTE_WAITS, 0 },
    { "GET", "//api/v1/rules", kap_prometheus_show_rules, KAP_FOR_API | KAP_ROUTE_WAITS, 0, "type task" },
    { "GET", "//api/v1/status/buildinfo", show_build_info, KAP_FOR_API, 0 },
    { "GET", "//api/v1/query", serve_instant_query, KAP_FOR_API, 0, "query time timeout limit" },
    { "POST", "//api/v1/query", serve_instant_query, KAP_FOR_API | KAP_FOR_READERS, 0, "query time timeout limit" },
    { "GET", "//api/v1/query_range", serve_range_query, KAP_FOR_API | KAP_ROUTE_WAITS, 0, "task start end step" },
    { 0 },
};
