/* The small routes of the API: /ping, /health and /ready for clients and load balancers, /loglevel, /sideload/reload,
 * and /:routes, which lists all routes. Also implements kap_api_is_waiting() of api.h. In the table of routes, a
 * pattern that begins with "//" is at the root of the server instead of below /kapacitor/v1. */
#include "api/v1/resource.h"
#include "api/v1/cluster/member_services.h"
#include "api/v1/health/problem_checks.h"
#include "api/v1/health/problem_settings.h"
#include "base/threads/activity.h"
#include "base/encoding/json_member.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/version.h"
#include "cluster/input/cluster_input.h"
#include "cluster/membership/cluster_api.h"
#include "storage/disk.h"
#include "cluster/input/writes.h"
#include "tasks/task.h"

#include <jansson.h>

bool kap_api_is_waiting(const struct kap_api *api, bool for_data, struct kap_buf *why)
{
    const enum kap_member_condition condition = kap_cluster_get_condition(api->cluster);
    /* A slow member accepts data, as its clients may know no other one. */
    if (condition == KAP_MEMBER_STANDS_BACK || (condition == KAP_MEMBER_STARVED && !for_data)) {
        kap_buf_adds(why, condition == KAP_MEMBER_STARVED
                              ? "this member is much slower than the others: try another one"
                              : "this member stands back: it has no working RPC connection to the others");
        return true;
    }
    const enum kap_cluster_readiness readiness = kap_cluster_readiness(api->cluster, NULL);
    if (readiness == KAP_CLUSTER_WORKS && !*api->is_setting_up)
        return !for_data && api->cluster_input && kap_cluster_input_is_not_ready(api->cluster_input, why);
    const bool is_temporary = readiness == KAP_CLUSTER_WORKS || readiness == KAP_CLUSTER_JOINS;
    /* While the server only joins or applies its configuration, tasks that already run here keep getting their data. */
    if (for_data && is_temporary && kap_engine_count(api->engine) > 0)
        return false;
    if (kap_cluster_readiness(api->cluster, why) == KAP_CLUSTER_WORKS)
        kap_buf_adds(why, "this server applies its configuration");
    return true;
}

static void ping(void *ctx, struct kap_request *rq)
{
    kap_httpd_stats(kap_request_server(rq))->ping_requests++;
    kap_reply(rq, 204);
}

/* Serves /ping at the root as InfluxDB does. Its clients read the version header to choose how to write. */
static void ping_as_influxdb(void *ctx, struct kap_request *rq)
{
    kap_reply_header(rq, "X-Influxdb-Version", "1.8.0");
    ping(ctx, rq);
}

/* --- Probes for load balancers, in the format of InfluxDB --- */

/* GET /health: responds with 503 if a thread of the server hangs, and with 200 otherwise. */
static void show_health(void *ctx, struct kap_request *rq)
{
    struct kap_cluster *cluster = ((const struct kap_api *)ctx)->cluster;
    const char *hanging = kap_hanging_thread();
    KAP_AUTO_FREE char *why = hanging ? kap_asprintf("%s makes no progress", hanging) : NULL;
    struct kap_json j;
    kap_reply_json(rq, &j);
    kap_json_object(&j);
    kap_json_member_cstr(&j, "name", "kapacitor");
    kap_json_member_cstr(&j, "message", why ? why : "the server answers");
    kap_json_member_cstr(&j, "status", why ? "fail" : "pass");
    kap_json_member_cstr(&j, "version", KAP_VERSION);
    /* Members are added to a cluster by their RPC port, and users often type the HTTP port instead. This lets a client
     * find the right one. */
    kap_json_member_i64(&j, "rpc-port", kap_cluster_get_rpc_port(cluster));
    kap_json_object_end(&j);
    kap_reply_body(rq, why ? 503 : 200, NULL);
}

/* GET /ready: responds with 200 once the tasks have their state and data is accepted, and with 503 before. A full disk
 * is reported in the message, but does not make the server unready. New tasks count only for the health checks of other
 * members, so that one which never starts is reported. */
static void show_readiness(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    struct kap_json j;
    KAP_AUTO_BUF struct kap_buf disk = { 0 };
    const bool is_disk_full = kap_disk_describe_problem(api->disk, &disk);
    KAP_AUTO_BUF struct kap_buf reason = { 0 };
    const char *why = kap_api_is_unready(api, kap_request_is_from_member(rq), &reason) ? reason.p : NULL;
    kap_reply_json(rq, &j);
    kap_json_object(&j);
    kap_json_member_cstr(&j, "status", why ? "not ready" : "ready");
    if (is_disk_full || why)
        kap_json_member_cstr(&j, "message", why ? why : disk.p);
    if (kap_request_is_from_member(rq) && !why) {
        kap_problems_write_settings(api, &j);
        kap_member_services_write(api, &j);
    }
    kap_json_object_end(&j);
    kap_reply_body(rq, why ? 503 : 200, NULL);
}

/* Parses the name of a log level. Accepts only the levels that Kapacitor 1.5.7 has. */
static bool parse_log_level(struct kap_str name, enum kap_log_level *ret)
{
    return kap_log_level_parse(name, ret) && *ret != KAP_LOG_WARN && *ret != KAP_LOG_OFF;
}

static void set_log_level(void *ctx, struct kap_request *rq)
{
    const struct kap_str body = kap_request_body(rq);
    json_auto_t *json = json_loadb(body.p, body.n, JSON_DISABLE_EOF_CHECK, NULL);
    const json_t *v = json_object_get(json, "level");
    enum kap_log_level level;
    if (!json_is_object(json)) {
        KAP_AUTO_BUF struct kap_buf problem = { 0 };
        kap_json_describe_error(body, &problem);
        kap_reply_error(rq, 400, "invalid json: %s", problem.p);
    } else if (v && !json_is_string(v)) {
        kap_reply_error(
            rq, 400,
            "invalid json: json: cannot unmarshal %s into Go struct field LogLevelOptions.level of type string",
            kap_json_type(v));
    } else if (!v || !parse_log_level(kap_str(json_string_value(v)), &level)) {
        kap_reply_error(rq, 400, "invalid log level");
    } else {
        kap_log_set_level(level);
        kap_reply(rq, 204);
    }
}

/* POST /sideload/reload: makes the sideload nodes on all servers of the cluster read their sources again. */
static void reload_sideload(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    struct kap_error err;
    const enum kap_status st = api->cluster_input ? kap_cluster_input_reload_sideloads(api->cluster_input, &err)
                                                  : KAP_OK;
    if (st == KAP_OK)
        kap_reply(rq, 204);
    else
        kap_reply_error(rq, st == KAP_ETIMEOUT ? 503 : 500, "%s", err.msg);
}

/* --- GET /:routes: every path pattern with its methods --- */

/* A growing array with one entry for each route. */
struct routes {
    struct pattern {
        const char *pattern, *method;
    } * v;
    size_t n, cap;
};

static void collect_route(void *ctx, const struct kap_route *route, const char *pattern)
{
    struct routes *all = ctx;
    KAP_GROW(all->v, all->cap, all->n + 1);
    all->v[all->n++] = (struct pattern){ pattern, route->method };
}

static int compare_patterns(const void *a, const void *b)
{
    const struct pattern *x = a, *y = b;
    const int order = strcmp(x->pattern, y->pattern);
    return order ? order : strcmp(x->method, y->method);
}

static void list_routes(void *ctx, struct kap_request *rq)
{
    struct routes all = { 0 };
    struct kap_json j;
    kap_httpd_each_route(kap_request_server(rq), collect_route, &all);
    qsort(all.v, all.n, sizeof *all.v, compare_patterns);
    kap_reply_json(rq, &j);
    kap_json_object(&j);
    for (size_t i = 0; i < all.n;) {
        const char *pattern = all.v[i].pattern;
        kap_json_member_array(&j, pattern);
        for (; i < all.n && strcmp(all.v[i].pattern, pattern) == 0; i++)
            kap_json_cstr(&j, all.v[i].method);
        kap_json_array_end(&j);
    }
    kap_json_object_end(&j);
    kap_free(all.v);
    kap_reply_body(rq, 200, NULL);
}

const struct kap_route kap_routes_basic[] = {
    /* Clients test a login with this route, so it needs credentials. */
    { "GET", "/ping", ping, KAP_FOR_USERS | KAP_ROUTE_INLINE, 0 },
    { "HEAD", "/ping", ping, KAP_FOR_USERS | KAP_ROUTE_INLINE, 0 },
    { "GET", "//ping", ping_as_influxdb, KAP_FOR_ANYBODY | KAP_ROUTE_INLINE, 0 },
    { "HEAD", "//ping", ping_as_influxdb, KAP_FOR_ANYBODY | KAP_ROUTE_INLINE, 0 },
    { "GET", "//health", show_health, KAP_ROUTE_INLINE | KAP_FOR_ANYBODY, 0 },
    { "HEAD", "//health", show_health, KAP_ROUTE_INLINE | KAP_FOR_ANYBODY, 0 },
    { "GET", "//ready", show_readiness, KAP_FOR_ANYBODY | KAP_ROUTE_PROBE, 0 },
    { "HEAD", "//ready", show_readiness, KAP_FOR_ANYBODY | KAP_ROUTE_PROBE, 0 },
    { "GET", "//-/healthy", show_health, KAP_ROUTE_INLINE | KAP_FOR_ANYBODY,
      0 }, /* Prometheus and Alertmanager have their probes at these paths. */
    { "HEAD", "//-/healthy", show_health, KAP_ROUTE_INLINE | KAP_FOR_ANYBODY, 0 },
    { "GET", "//-/ready", show_readiness, KAP_FOR_ANYBODY | KAP_ROUTE_PROBE, 0 },
    { "HEAD", "//-/ready", show_readiness, KAP_FOR_ANYBODY | KAP_ROUTE_PROBE, 0 },
    { "POST", "/loglevel", set_log_level, KAP_FOR_API, 65536, NULL, "level", .audit = "level" },
    { "POST", "/sideload/reload", reload_sideload, KAP_FOR_API | KAP_ROUTE_WAITS, 65536 },
    { "GET", "/:routes", list_routes, KAP_FOR_API, 0 },
    { 0 },
};
