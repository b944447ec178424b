/* /replays: starts, lists, shows and deletes replays. A replay sends data through a private run of a task: a recording,
 * the results of a batch task's queries for a past range, or the result of one query.
 *
 * tasks/offline/replay/replay.h does the work. A replay exists on one member of the cluster, so requests are forwarded
 * to the other members where necessary. */
#include "api/v1/offline/recording.h"
#include "api/v1/forwarding/proxy.h"

#include "base/memory/mem.h"

/* The names of the JSON fields of a replay in a list, with their lengths. */
static const struct kap_str list_fields[] = {
    { "link", 4 },  { "id", 2 },   { "recording", 9 }, { "task", 4 },   { "recording-time", 14 },
    { "clock", 5 }, { "date", 4 }, { "error", 5 },     { "status", 6 }, { "progress", 8 },
};

/* The fields of a replay that is shown by itself, which include its statistics. */
static const struct kap_str detail_fields[] = {
    { "link", 4 }, { "id", 2 },    { "recording", 9 }, { "task", 4 },     { "recording-time", 14 }, { "clock", 5 },
    { "date", 4 }, { "error", 5 }, { "status", 6 },    { "progress", 8 }, { "stats", 5 },
};

/* Writes the value of any field but "link". "progress" is 0 while the replay runs, and 1 afterwards. */
static void write_value(struct kap_json *j, const struct kap_replay *rep, struct kap_str field)
{
    if (kap_str_is(field, "id"))
        kap_json_str(j, rep->id);
    else if (kap_str_is(field, "recording"))
        kap_json_str(j, rep->recording);
    else if (kap_str_is(field, "task"))
        kap_json_str(j, rep->task);
    else if (kap_str_is(field, "recording-time"))
        kap_json_bool(j, rep->recording_time);
    else if (kap_str_is(field, "clock"))
        kap_json_cstr(j, rep->real_clock ? "real" : "fast");
    else if (kap_str_is(field, "date"))
        kap_json_time(j, rep->date_ns);
    else if (kap_str_is(field, "error"))
        kap_json_str(j, rep->error);
    else if (kap_str_is(field, "status"))
        kap_json_cstr(j, kap_run_status_name(rep->status));
    else if (kap_str_is(field, "progress"))
        kap_json_i64(j, rep->status != KAP_RUN_RUNNING);
    else
        kap_json_raw(j, rep->stats.n ? rep->stats : KAP_STR("{}"));
}

/* Writes one of the `detail_fields` of a struct kap_replay. Always returns true. */
static bool write_detail_field(struct kap_json *j, const void *entry, struct kap_str field)
{
    const struct kap_replay *rep = entry;
    if (kap_str_is(field, "link")) {
        kap_json_link_to(j, "link", KAP_HTTP_BASE "/replays/", rep->id);
        return true;
    }
    kap_json_keyn(j, field);
    write_value(j, rep, field);
    return true;
}

/* Writes one field of a replay in a list. Returns false if it is not one of the `list_fields`. */
static bool write_list_field(struct kap_json *j, const void *entry, struct kap_str field)
{
    for (size_t i = 0; i < KAP_COUNT(list_fields); i++)
        if (kap_str_eq(field, list_fields[i]))
            return write_detail_field(j, entry, field);
    return false;
}

static void list_replays(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    struct kap_list_query q;
    size_t n;
    if (!kap_list_query_read(rq, &q))
        return;
    const struct kap_replay *list = kap_replay_list(api->replays, q.pattern, q.offset, q.limit, kap_request_arena(rq),
                                                    &n);
    kap_reply_list(rq, "replays", &q, list_fields, KAP_COUNT(list_fields), list, sizeof *list, n, write_list_field);
    kap_proxy_append_lists(api, rq);
}

/* Returns true if the path has the ID of a replay. Otherwise responds with 400 and returns false. */
static bool require_id(struct kap_request *rq)
{
    if (kap_request_tail(rq).n)
        return true;
    kap_reply_error(rq, 400, "must specify replay id on path");
    return false;
}

static void show_replay(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    struct kap_replay rep;
    struct kap_error err;
    if (!require_id(rq))
        return;
    if (kap_replay_get(api->replays, kap_request_tail(rq), kap_request_arena(rq), &rep, &err) == KAP_OK)
        kap_reply_entry(rq, rep.status == KAP_RUN_RUNNING ? 202 : 200, detail_fields, KAP_COUNT(detail_fields), &rep,
                        write_detail_field);
    else if (!kap_proxy_to_any(api, rq))
        kap_reply_error(rq, 404, "could not find replay: %s", err.msg);
}

static void delete_replay(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    struct kap_error err;
    if (!require_id(rq))
        return;
    kap_proxy_to_all(api, rq);
    if (kap_replay_delete(api->replays, kap_request_tail(rq), &err) == KAP_OK)
        kap_reply(rq, 204);
    else
        kap_reply_error(rq, 500, "%s", err.msg);
}

/* Completes `what` with the fields of `body` that all kinds of replays share, starts the replay, and responds. */
static void start_replay(const struct kap_api *api, struct kap_request *rq, struct kap_replay_request *what,
                         const json_t *body)
{
    struct kap_replay rep;
    struct kap_error err;
    const struct kap_str clock = kap_body_str(body, "clock");
    if (clock.n && !kap_str_is(clock, "fast") && !kap_str_is(clock, "real")) {
        kap_reply_error(rq, 400, "unknown Clock %.*s", KAP_STR_ARG(clock));
        return;
    }
    what->id = kap_body_str(body, "id");
    what->task = kap_body_str(body, "task");
    what->real_clock = kap_str_is(clock, "real");
    what->recording_time = json_is_true(json_object_get(body, "recording-time"));
    if (!kap_body_time(rq, body, "start", &what->start_ns) || !kap_body_time(rq, body, "stop", &what->stop_ns))
        return;
    const enum kap_status st = kap_replay_start(api->replays, what, kap_request_arena(rq), &rep, &err);
    if (st == KAP_OK)
        kap_reply_entry(rq, 201, detail_fields, KAP_COUNT(detail_fields), &rep, write_detail_field);
    else
        kap_reply_error(rq, st == KAP_EEXIST ? 500 : kap_api_http_status(st), "%s", err.msg);
}

static void replay_recording(void *ctx, struct kap_request *rq)
{
    json_auto_t *body = kap_body_object(rq);
    struct kap_replay_request what = { .kind = KAP_REPLAY_RECORDING, .recording = kap_body_str(body, "recording") };
    struct kap_recording rec;
    struct kap_error err;
    const struct kap_api *api = ctx;
    const bool is_local = body &&
                          kap_recording_get(api->replays, what.recording, kap_request_arena(rq), &rec, &err) == KAP_OK;
    /* The replay runs on the member that has the recording. If none has it, the local attempt reports the error. */
    if (body && (is_local || !kap_proxy_to_any(api, rq)))
        start_replay(ctx, rq, &what, body);
}

static void replay_batch(void *ctx, struct kap_request *rq)
{
    json_auto_t *body = kap_body_object(rq);
    struct kap_replay_request what = { .kind = KAP_REPLAY_BATCH };
    if (body)
        start_replay(ctx, rq, &what, body);
}

static void replay_query(void *ctx, struct kap_request *rq)
{
    json_auto_t *body = kap_body_object(rq);
    struct kap_replay_request what = { .kind = KAP_REPLAY_QUERY,
                                       .query = kap_body_str(body, "query"),
                                       .cluster = kap_body_str(body, "cluster") };
    if (body)
        start_replay(ctx, rq, &what, body);
}

const struct kap_route kap_routes_replays[] = {
    { "GET", "/replays", list_replays, KAP_FOR_API | KAP_ROUTE_WAITS, 0, "pattern fields offset limit" },
    { "POST", "/replays", replay_recording, KAP_FOR_API | KAP_ROUTE_WAITS, 0, NULL,
      "id task recording recording-time clock", .audit = "id task recording" },
    { "GET", "/replays/", show_replay, KAP_FOR_API | KAP_ROUTE_WAITS, 0 },
    { "DELETE", "/replays/", delete_replay, KAP_FOR_API | KAP_ROUTE_WAITS, 0 },
    { "POST", "/replays/batch", replay_batch, KAP_FOR_API | KAP_ROUTE_WAITS, 0, NULL,
      "id task start stop recording-time clock", .audit = "id task recording" },
    { "POST", "/replays/query", replay_query, KAP_FOR_API | KAP_ROUTE_WAITS, 0, NULL,
      "id task query cluster recording-time clock", .audit = "id task recording" },
    { 0 },
};
