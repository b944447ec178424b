/* /recordings: creates, lists, shows and deletes recordings. A recording is a file of data that can later be replayed
 * through a task: the live input of a stream task, the results of a batch task's queries for a past range, or the
 * result of one query.
 *
 * tasks/offline/replay/replay.h does the work. A recording is stored on one member of the cluster, so requests are
 * forwarded to the other members where necessary. */
#include "api/v1/offline/recording.h"
#include "api/v1/forwarding/proxy.h"

#include "base/memory/mem.h"

/* The names of the JSON fields of a recording, with their lengths. */
static const struct kap_str all_fields[] = {
    { "link", 4 }, { "id", 2 },    { "type", 4 },   { "size", 4 },
    { "date", 4 }, { "error", 5 }, { "status", 6 }, { "progress", 8 },
};

/* Writes one field of a struct kap_recording. Returns false if there is no such field. "progress" is 0 while the
 * recording runs, and 1 afterwards. */
static bool write_field(struct kap_json *j, const void *entry, struct kap_str field)
{
    const struct kap_recording *rec = entry;
    if (kap_str_is(field, "link")) {
        kap_json_link_to(j, "link", KAP_HTTP_BASE "/recordings/", rec->id);
        return true;
    }
    bool known = false;
    for (size_t i = 0; i < KAP_COUNT(all_fields); i++)
        known = known || kap_str_eq(field, all_fields[i]);
    if (!known)
        return false;
    kap_json_keyn(j, field);
    if (kap_str_is(field, "id"))
        kap_json_str(j, rec->id);
    else if (kap_str_is(field, "type"))
        kap_json_cstr(j, rec->type == KAP_TASK_BATCH ? "batch" : "stream");
    else if (kap_str_is(field, "size"))
        kap_json_i64(j, rec->size_bytes);
    else if (kap_str_is(field, "date"))
        kap_json_time(j, rec->date_ns);
    else if (kap_str_is(field, "error"))
        kap_json_str(j, rec->error);
    else if (kap_str_is(field, "status"))
        kap_json_cstr(j, kap_run_status_name(rec->status));
    else
        kap_json_i64(j, rec->status != KAP_RUN_RUNNING);
    return true;
}

static void list_recordings(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    struct kap_list_query q;
    size_t n;
    if (!kap_list_query_read(rq, &q))
        return;
    const struct kap_recording *list = kap_recording_list(api->replays, q.pattern, q.offset, q.limit,
                                                          kap_request_arena(rq), &n);
    kap_reply_list(rq, "recordings", &q, all_fields, KAP_COUNT(all_fields), list, sizeof *list, n, write_field);
    kap_proxy_append_lists(api, rq);
}

/* Returns true if the path has the ID of a recording. Otherwise responds with 400 and returns false. */
static bool require_id(struct kap_request *rq)
{
    if (kap_request_tail(rq).n)
        return true;
    kap_reply_error(rq, 400, "must specify recording id on path");
    return false;
}

static void show_recording(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    struct kap_recording rec;
    struct kap_error err;
    if (!require_id(rq))
        return;
    if (kap_recording_get(api->replays, kap_request_tail(rq), kap_request_arena(rq), &rec, &err) == KAP_OK)
        kap_reply_entry(rq, rec.status == KAP_RUN_RUNNING ? 202 : 200, all_fields, KAP_COUNT(all_fields), &rec,
                        write_field);
    else if (!kap_proxy_to_any(api, rq))
        kap_reply_error(rq, 500, "error finding recording: %s", err.msg);
}

static void delete_recording(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    struct kap_error err;
    if (!require_id(rq))
        return;
    kap_proxy_to_all(api, rq);
    if (kap_recording_delete(api->replays, kap_request_tail(rq), &err) == KAP_OK)
        kap_reply(rq, 204);
    else
        kap_reply_error(rq, 500, "%s", err.msg);
}

/* Completes `what` with the fields of `body` that all kinds of recordings share, starts the recording, and responds. */
static void start_recording(const struct kap_api *api, struct kap_request *rq, struct kap_record_request *what,
                            const json_t *body)
{
    struct kap_recording rec;
    struct kap_error err;
    what->id = kap_body_str(body, "id");
    what->task = kap_body_str(body, "task");
    if (what->kind == KAP_RECORD_STREAM && kap_proxy_for_task(api, rq, what->task))
        return; /* The member that runs the task records its stream, because the task's points go there. */
    if (!kap_body_time(rq, body, "start", &what->start_ns) || !kap_body_time(rq, body, "stop", &what->stop_ns))
        return;
    const enum kap_status st = kap_recording_start(api->replays, what, kap_request_arena(rq), &rec, &err);
    if (st == KAP_OK)
        kap_reply_entry(rq, 201, all_fields, KAP_COUNT(all_fields), &rec, write_field);
    else
        kap_reply_error(rq, st == KAP_EEXIST ? 500 : kap_api_http_status(st), "%s", err.msg);
}

static void record_stream(void *ctx, struct kap_request *rq)
{
    json_auto_t *body = kap_body_object(rq);
    if (body)
        start_recording(ctx, rq, &(struct kap_record_request){ .kind = KAP_RECORD_STREAM }, body);
}

static void record_batch(void *ctx, struct kap_request *rq)
{
    json_auto_t *body = kap_body_object(rq);
    if (body)
        start_recording(ctx, rq, &(struct kap_record_request){ .kind = KAP_RECORD_BATCH }, body);
}

static void record_query(void *ctx, struct kap_request *rq)
{
    json_auto_t *body = kap_body_object(rq);
    if (!body)
        return;
    struct kap_record_request what = { .kind = KAP_RECORD_QUERY,
                                       .query = kap_body_str(body, "query"),
                                       .cluster = kap_body_str(body, "cluster") };
    const struct kap_str type = kap_body_str(body, "type");
    what.type = kap_str_is(type, "batch") ? KAP_TASK_BATCH : KAP_TASK_STREAM;
    if (type.n == 0 || kap_str_is(type, "stream") || kap_str_is(type, "batch"))
        start_recording(ctx, rq, &what, body);
    else
        kap_reply_error(rq, 400, "unknown TaskType %.*s", KAP_STR_ARG(type));
}

const struct kap_route kap_routes_recordings[] = {
    { "GET", "/recordings", list_recordings, KAP_FOR_API | KAP_ROUTE_WAITS, 0, "pattern fields offset limit" },
    { "GET", "/recordings/", show_recording, KAP_FOR_API | KAP_ROUTE_WAITS, 0 },
    { "DELETE", "/recordings/", delete_recording, KAP_FOR_API | KAP_ROUTE_WAITS, 0 },
    { "POST", "/recordings/stream", record_stream, KAP_FOR_API | KAP_ROUTE_WAITS, 0, NULL, "id task stop",
      .audit = "id task" },
    { "POST", "/recordings/batch", record_batch, KAP_FOR_API | KAP_ROUTE_WAITS, 0, NULL, "id task start stop",
      .audit = "id task" },
    { "POST", "/recordings/query", record_query, KAP_FOR_API | KAP_ROUTE_WAITS, 0, NULL, "id type query cluster",
      .audit = "id task" },
    { 0 },
};
