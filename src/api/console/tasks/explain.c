/* The routes for looking into a running task:
 *
 * - GET /explain/TASK shows what the task is doing, node by node, and why points do not come through. With the
 *   parameters "event", "at" or "node" it also explains an alert's level from the *evaluation samples*, which are the
 *   recent inputs that an alert node keeps.
 * - GET /trace/TASK streams single messages on their way through the nodes, as one line of JSON each, until the client
 *   disconnects or the task stops. It follows one message in "every", and at most "limit" in a second.
 *
 * The engine produces the content. If the task runs only on other members, the request is forwarded to one of them. The
 * routes run in the `http call` pool and may wait. */
#include "api/v1/forwarding/proxy.h"
#include "api/v1/forwarding/proxy_rpc.h"
#include "api/v1/resource.h"
#include "base/time/duration.h"
#include "base/time/gotime.h"
#include "base/threads/lock.h"
#include "base/memory/mem.h"
#include "cluster/membership/cluster_api.h"
#include "stream/engine/explain.h"
#include "stream/engine/trace.h"
#include "tasks/task.h"
#include "api/console/tasks/explain_warnings.h"
#include "api/console/routes.h"

#include <jansson.h>

#define UNSENT_BYTES_MAX (1 << 20) /* Further lines of a trace are dropped while this much is unsent. */

/* Returns the task ID in the path if this member is to handle the request. Returns an empty string if a response has
 * already been made: an error, or that of another member that runs the task. */
static struct kap_str resolve_local_task(const struct kap_api *api, struct kap_request *rq)
{
    const struct kap_str id = kap_request_tail(rq);
    if (id.n == 0)
        kap_reply_error(rq, 400, "must specify task id on path");
    else if (!kap_proxy_for_task(api, rq, id))
        return id;
    return KAP_STR("");
}

/* Responds to a failure of the engine. Its KAP_ENOTFOUND becomes 404 if the task is not defined, and 409 if it is
 * defined but does not run. */
static void reply_engine_failure(const struct kap_api *api, struct kap_request *rq, struct kap_str id,
                                 enum kap_status st, const struct kap_error *err)
{
    if (st != KAP_ENOTFOUND)
        kap_reply_failure(rq, st, err);
    else if (!kap_task_exists(api->tasks, id))
        kap_reply_error(rq, 404, "no task exists");
    else
        kap_reply_error(rq, 409, "the task does not execute: only one that does has something to show");
}

/* Returns whether the request asks for the explanation of an alert. */
static bool has_alert_parameters(struct kap_request *rq)
{
    return kap_request_has_query(rq, "event") || kap_request_has_query(rq, "at") || kap_request_has_query(rq, "node");
}

/* --- Evaluation samples of other members --- */

#define SAMPLES_KEPT_NS (2 * KAP_HOUR) /* How far back the samples of an alert node reach. */
#define TOLERANCE_NS (2 * KAP_MINUTE)  /* Samples that begin less than this apart count as equally old. */
/* The most members that are asked for samples, and the most that are considered. */
enum { ASKED_MEMBERS_MAX = 2, TASK_MEMBERS_MAX = 16 };

/* Returns the time at which the samples in a JSON response begin, or INT64_MAX if it has none. */
static int64_t get_samples_start(struct kap_str response)
{
    json_auto_t *json = json_loadb(response.p, response.n, 0, NULL);
    const json_t *series = json_object_get(json_object_get(json, "why"), "series");
    const char *from = json_string_value(json_object_get(series, "from"));
    int64_t ns;
    if (!from || kap_time_parse_rfc3339(kap_str(from), &ns, NULL) != KAP_OK)
        ns = INT64_MAX;
    return ns;
}

/* Replaces the response in the output buffer by that of another member that runs the task, if that one's samples reach
 * further back. After a restart this member has only a few. Nobody is asked if the local samples are complete. */
static void prefer_older_samples(const struct kap_api *api, struct kap_request *rq, struct kap_str task)
{
    struct kap_buf *out = kap_request_out(rq);
    const int64_t now_ns = kap_clock_wall(api->clock);
    int64_t since_ns = get_samples_start(kap_buf_str(out));
    kap_uuid members[TASK_MEMBERS_MAX], cluster, self;
    if (since_ns < now_ns - SAMPLES_KEPT_NS + TOLERANCE_NS || !api->proxy || kap_request_is_from_member(rq))
        return;
    kap_cluster_get_ids(api->cluster, cluster, self);
    const size_t n = kap_cluster_list_task_members(api->cluster, task, members, TASK_MEMBERS_MAX);
    for (size_t i = 0, asked = 0; i < n && asked < ASKED_MEMBERS_MAX; i++) {
        struct kap_api_response response = { 0 };
        if (strcmp(members[i], self) == 0)
            continue;
        asked++;
        if (kap_proxy_call_member(api->proxy, members[i], rq, &response, NULL) == KAP_OK && response.status == 200 &&
            !response.is_streamed) {
            const int64_t theirs_ns = get_samples_start(kap_buf_str(&response.body));
            if (theirs_ns < since_ns && since_ns - theirs_ns > TOLERANCE_NS) {
                since_ns = theirs_ns;
                kap_buf_reset(out);
                kap_buf_add(out, kap_buf_str(&response.body));
            }
        }
        kap_buf_done(&response.body);
    }
}

/* Handles GET /explain/TASK. */
static void explain_task(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    const struct kap_str id = resolve_local_task(api, rq);
    if (id.n == 0)
        return;
    struct kap_json j;
    struct kap_error err;
    const struct kap_str at = kap_request_query(rq, "at");
    struct kap_explain query = { .node = kap_request_query(rq, "node"),
                                 .why = { .event = kap_request_query(rq, "event"), .at_ns = INT64_MAX } };
    if (at.n && kap_time_parse_rfc3339(at, &query.why.at_ns, &err) != KAP_OK) {
        kap_reply_error(rq, 400, "at: %s", err.msg);
        return;
    }
    kap_json_init(&j, kap_request_out(rq), true);
    const enum kap_status st = kap_engine_explain(api->engine, id, has_alert_parameters(rq) ? &query : NULL,
                                                  kap_explain_write_warnings, ctx, &j, &err);
    if (st == KAP_OK && query.why.event.n)
        prefer_older_samples(api, rq, id);
    if (st == KAP_OK)
        kap_reply_body(rq, 200, NULL);
    else
        reply_engine_failure(api, rq, id, st, &err);
}

/* --- Traces --- */

/* The trace of one request. The task's worker appends lines, and the HTTP server sends them. It is in the request's
 * arena. */
struct trace_session {
    struct kap_request *rq;
    struct kap_engine *engine;
    struct kap_str task;
    struct kap_trace *trace;
    /* Guards the following fields. */
    kap_mutex lock;
    /* Lines for the client. */
    struct kap_buf buffer;
    /* Number of bytes of `buffer` that the HTTP server has already taken. */
    size_t sent;
    /* The engine has ended the trace. */
    bool has_ended;
};

/* Buffers a line of the trace. Runs on the task's worker, so it drops the line rather than wait for a slow client. */
static void on_line(void *ctx, struct kap_str line)
{
    struct trace_session *s = ctx;
    kap_lock(&s->lock);
    if (s->buffer.n - s->sent < UNSENT_BYTES_MAX)
        kap_buf_add(&s->buffer, line);
    kap_unlock(&s->lock);
    kap_stream_wake(s->rq);
}

static void on_end(void *ctx)
{
    struct trace_session *s = ctx;
    kap_lock(&s->lock);
    s->has_ended = true;
    kap_unlock(&s->lock);
    kap_stream_wake(s->rq);
}

/* Copies up to `max` buffered bytes for the HTTP server. Returns their number, or -1 at the end of the trace. */
static int64_t read_lines(void *ctx, uint64_t offset, char *buf, size_t max)
{
    struct trace_session *s = ctx;
    kap_lock(&s->lock);
    const size_t n = KAP_MIN(s->buffer.n - s->sent, max);
    const bool end = n == 0 && s->has_ended;
    if (n > 0)
        memcpy(buf, s->buffer.p + s->sent, n);
    s->sent += n;
    if (s->sent == s->buffer.n) {
        kap_buf_reset(&s->buffer);
        s->sent = 0;
    }
    kap_unlock(&s->lock);
    return end ? -1 : (int64_t)n;
}

static void close_session(void *ctx)
{
    struct trace_session *s = ctx;
    kap_engine_untrace(s->engine, s->task, s->trace);
    kap_buf_done(&s->buffer);
    kap_mutex_destroy(&s->lock);
}

/* Reads a query parameter that must be at least 1, or uses `default_value` if it is absent. Responds with 400 and
 * returns false if it is invalid. */
static bool read_count(struct kap_request *rq, const char *name, int64_t default_value, int64_t *ret)
{
    *ret = default_value;
    if (!kap_query_int(rq, name, ret))
        return false;
    if (*ret >= 1 && *ret <= UINT32_MAX)
        return true;
    kap_reply_error(rq, 400, "%s must be a number from 1 on", name);
    return false;
}

/* Handles GET /trace/TASK. */
static void trace_task(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    int64_t every, limit;
    if (!read_count(rq, "every", 1, &every) || !read_count(rq, "limit", 20, &limit))
        return;
    const struct kap_str id = resolve_local_task(api, rq);
    if (id.n == 0)
        return;
    struct trace_session *s = KAP_ARENA_NEW(kap_request_arena(rq), struct trace_session);
    *s = (struct trace_session){ .rq = rq, .engine = api->engine, .task = id };
    kap_mutex_init(&s->lock, "console/insight");
    const struct kap_trace_options opt = {
        .every = (uint32_t)every, .per_second = (uint32_t)limit, .line = on_line, .end = on_end, .ctx = s
    };
    struct kap_error err;
    const enum kap_status st = kap_engine_trace(api->engine, id, &opt, &s->trace, &err);
    if (st != KAP_OK) {
        kap_mutex_destroy(&s->lock);
        reply_engine_failure(api, rq, id, st, &err);
        return;
    }
    kap_reply_stream(rq, 200,
                     &(struct kap_stream){ .ctx = s,
                                           .size = UINT64_MAX,
                                           .content_type = "application/json",
                                           .read = read_lines,
                                           .done = close_session });
}

const struct kap_route kap_routes_explain[] = {
    { "GET", "/explain/", explain_task, KAP_FOR_API | KAP_ROUTE_WAITS, 0, "event at node" },
    { "GET", "/trace/", trace_task, KAP_FOR_API | KAP_ROUTE_NO_GZIP | KAP_ROUTE_WAITS, 0, "every limit" },
    { 0 },
};
