/* The admin API for the queues of points that wait to be written to InfluxDB (net/influxdb/write_queue/queues.h). Each
 * member has its own queues. The member that gets a request includes the others, except for the export.
 *
 *    GET    /influxdb/queues              Lists them: {"queues": [{"cluster": "main", "database": "telegraf", ..}]}
 *    POST   /influxdb/queues/NAME         Runs {"action": "retry"}, "pause" or "resume". Responds with 204.
 *    DELETE /influxdb/queues/NAME         Drops the queued points, or those queued ?before=TIME. Responds with 204.
 *    GET    /influxdb/queues/NAME/lines   Exports the queued points of this member as line protocol.
 *
 * NAME is the name of an [[influxdb]] section. ?database= and ?retention-policy= select some of its queues. With
 * ?refused=true, DELETE and the export apply to the points that InfluxDB has refused, instead of the queued ones. */
#include "api/v1/forwarding/proxy.h"
#include "api/v1/resource.h"

#include "base/time/gotime.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "net/influxdb/write_queue/queues.h"
#include "api/compat/routes.h"

#include <jansson.h>

/* Returns true if the user is an admin, and otherwise responds with 403. */
static bool require_admin(struct kap_request *rq)
{
    if (kap_request_is_admin(rq))
        return true;
    kap_reply_error(rq, 403, "only admins see and change what waits for InfluxDB");
    return false;
}

/* --- Listing --- */

struct listing {
    struct kap_json *j;
    /* Host name of this member. */
    struct kap_str member;
};

static const char *get_state_name(const struct kap_influxdb_queue *q)
{
    if (q->is_paused)
        return "paused";
    return q->needs_operator ? "waiting" : q->is_lagging ? "behind" : "ok";
}

static void list_queue(void *ctx, const struct kap_influxdb_queue *q)
{
    const struct listing *l = ctx;
    struct kap_json *j = l->j;
    KAP_AUTO_BUF struct kap_buf oldest = { 0 };
    if (q->oldest_ns)
        kap_time_rfc3339nano(&oldest, q->oldest_ns);
    kap_json_object(j);
    kap_json_member_str(j, "cluster", q->cluster);
    kap_json_member_str(j, "database", q->db);
    kap_json_member_str(j, "retention-policy", q->rp);
    kap_json_member_str(j, "member", l->member);
    kap_json_member_str(j, "state", kap_str(get_state_name(q)));
    kap_json_member_str(j, "error", q->error);
    kap_json_member_i64(j, "status", q->status);
    kap_json_member_i64(j, "points", q->points);
    kap_json_member_str(j, "oldest", kap_buf_str(&oldest));
    kap_json_member_i64(j, "memory-bytes", (int64_t)q->memory_bytes);
    kap_json_member_i64(j, "disk-bytes", (int64_t)q->disk_bytes);
    kap_json_member_i64(j, "damaged-bytes", (int64_t)q->damaged_bytes);
    kap_json_member_i64(j, "points-written", q->written);
    kap_json_member_i64(j, "points-refused", q->refused);
    kap_json_member_i64(j, "points-dropped", q->dropped);
    kap_json_member_i64(j, "points-set-aside", q->rejected_on_disk);
    kap_json_object_end(j);
}

/* Lists the queues of this member, followed by those of the others. */
static void list_queues(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    struct kap_json j;
    if (!require_admin(rq))
        return;
    kap_reply_json(rq, &j);
    kap_json_object(&j);
    kap_json_link(&j, "link", "self", KAP_HTTP_BASE "/influxdb/queues");
    kap_json_member_array(&j, "queues");
    kap_influxdb_each_queue(api->influxdb, list_queue, &(struct listing){ &j, api->hostname });
    kap_json_array_end(&j);
    kap_json_object_end(&j);
    kap_reply_body(rq, 200, NULL);
    kap_proxy_append_lists(api, rq);
}

/* --- Retry, pause and drop --- */

/* Returns a query parameter. If it is absent or empty, the result has a NULL pointer, which selects any queue. */
static struct kap_str get_optional_parameter(struct kap_request *rq, const char *name)
{
    const struct kap_str v = kap_request_query(rq, name);
    return v.n ? v : (struct kap_str){ 0 };
}

static struct kap_influxdb_queue_filter read_queue_filter(struct kap_request *rq, struct kap_str cluster)
{
    return (struct kap_influxdb_queue_filter){ cluster, get_optional_parameter(rq, "database"),
                                               get_optional_parameter(rq, "retention-policy") };
}

/* Responds with the failure of a command. After a success here, it has the other members run the request too, and
 * responds with 204. */
static void finish_command(const struct kap_api *api, struct kap_request *rq, enum kap_status st,
                           const struct kap_error *err)
{
    if (st != KAP_OK) {
        kap_reply_failure(rq, st, err);
        return;
    }
    kap_proxy_to_all(api, rq);
    kap_reply(rq, 204);
}

static void run_action(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    const struct kap_str body = kap_request_body(rq), cluster = kap_request_tail(rq);
    struct kap_error err;
    int64_t points;
    if (!require_admin(rq))
        return;
    json_auto_t *json = json_loadb(body.p, body.n, 0, NULL);
    const char *action = json_string_value(json_object_get(json, "action"));
    const struct kap_influxdb_queue_filter filter = read_queue_filter(rq, cluster);
    if (action && strcmp(action, "retry") == 0)
        finish_command(api, rq, kap_influxdb_retry(api->influxdb, &filter, &points, &err), &err);
    else if (action && (strcmp(action, "pause") == 0 || strcmp(action, "resume") == 0))
        finish_command(api, rq, kap_influxdb_pause(api->influxdb, cluster, strcmp(action, "pause") == 0, &err), &err);
    else
        kap_reply_error(rq, 400, "must provide \"action\": \"retry\", \"pause\" or \"resume\"");
}

static void drop_points(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    const struct kap_str before = kap_request_query(rq, "before");
    const struct kap_influxdb_queue_filter filter = read_queue_filter(rq, kap_request_tail(rq));
    struct kap_error err;
    int64_t before_ns = 0, points;
    bool refused;
    if (!require_admin(rq) || !kap_query_word(rq, "refused", "false", "true", &refused))
        return;
    if (before.n && kap_time_parse_rfc3339(before, &before_ns, &err) != KAP_OK)
        kap_reply_error(rq, 400, "invalid before parameter: %s", err.msg);
    else
        finish_command(api, rq, kap_influxdb_drop(api->influxdb, &filter, refused, before_ns, &points, &err), &err);
}

/* --- Export --- */

/* Supplies the next bytes of the streamed response. Returns -1 at the end. */
static int64_t read_lines(void *ctx, uint64_t offset, char *buf, size_t n)
{
    const size_t got = kap_influxdb_export_read(ctx, buf, n);
    return got ? (int64_t)got : -1;
}

static void free_export(void *ctx)
{
    kap_influxdb_export_free(ctx);
}

static void export_lines(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    static const struct kap_str end = { "/lines", 6 };
    struct kap_str name = kap_request_tail(rq);
    struct kap_influxdb_export *x;
    struct kap_error err;
    bool refused;
    if (!require_admin(rq) || !kap_query_word(rq, "refused", "false", "true", &refused))
        return;
    if (!kap_str_has_suffix(name, end)) {
        kap_reply_error(rq, 404, "there is /influxdb/queues/NAME/lines");
        return;
    }
    const struct kap_influxdb_queue_filter filter = read_queue_filter(rq, kap_strn(name.p, name.n - end.n));
    const enum kap_status st = kap_influxdb_export_new(api->influxdb, &filter, refused, &x, &err);
    if (st != KAP_OK) {
        kap_reply_failure(rq, st, &err);
        return;
    }
    kap_reply_stream(rq, 200,
                     &(struct kap_stream){ .ctx = x,
                                           .size = UINT64_MAX,
                                           .content_type = "text/plain; charset=utf-8",
                                           .read = read_lines,
                                           .done = free_export });
}

const struct kap_route kap_routes_influxdb[] = {
    { "GET", "/influxdb/queues", list_queues, KAP_ROUTE_WAITS, 0 },
    { "GET", "/influxdb/queues/", export_lines, KAP_ROUTE_STRICT | KAP_ROUTE_WAITS, 0,
      "database retention-policy refused" },
    { "POST", "/influxdb/queues/", run_action, KAP_ROUTE_STRICT | KAP_ROUTE_WAITS, 65536, "database retention-policy",
      "action", .audit = "action" },
    { "DELETE", "/influxdb/queues/", drop_points, KAP_ROUTE_STRICT | KAP_ROUTE_WAITS, 0,
      "database retention-policy refused before" },
    { 0 },
};
