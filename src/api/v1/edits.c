/* Serves the versions of handlers, heartbeats, people and schedules, and the files from which they come. Both keep
 * edits from being lost (edits.h). The routes run in the `http call` pool. */
#include "api/v1/edits.h"

#include "api/v1/forwarding/merged_list.h"
#include "api/v1/path_segments.h"
#include "api/v1/repeated_requests.h"
#include "api/v1/resource.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "config/definitions/handlers.h"
#include "config/definitions/sources.h"
#include "config/definitions/versions.h"

#include <assert.h>

enum { FILES_PER_REQUEST = 1000 }; /* The most definitions in one PATCH /definitions/files. */

static struct kap_str make_key(struct kap_request *rq, const struct kap_tracked_folder *folder, struct kap_str id)
{
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    kap_tracked_folder_make_key(folder, id, &key);
    return kap_arena_str(kap_request_arena(rq), kap_buf_str(&key));
}

static bool is_version(struct kap_str text)
{
    bool is_hexadecimal = text.n == sizeof(struct kap_definition_version) - 1;
    for (size_t i = 0; i < text.n && is_hexadecimal; i++)
        is_hexadecimal = kap_hex_digit(text.p[i]) >= 0;
    return is_hexadecimal || kap_str_is(text, KAP_NO_VERSION);
}

bool kap_edit_begin(const struct kap_api *api, struct kap_request *rq, const char *folder, struct kap_str id)
{
    const struct kap_tracked_folder *tracked = kap_tracked_folder_find(kap_str(folder));
    KAP_AUTO_BUF struct kap_buf stored = { 0 };
    struct kap_error err;
    assert(tracked);
    if (!kap_request_has_query(rq, "if-version"))
        return true;
    struct kap_version_condition *c = KAP_ARENA_NEW(kap_request_arena(rq), struct kap_version_condition);
    *c = (struct kap_version_condition){ tracked->kind, make_key(rq, tracked, id),
                                         kap_request_query(rq, "if-version") };
    if (!is_version(c->version)) {
        kap_reply_error(rq, 400, "if-version must be 16 hexadecimal digits, or \"" KAP_NO_VERSION "\"");
        return false;
    }
    kap_version_set_condition(c);
    /* The registry checks this too, but only after a handler that is renamed has been stored under its new ID. */
    (void)kap_definitions_get(kap_topic_handlers_get_registry(api->handlers), c->kind, c->id, &stored, NULL);
    if (kap_version_check_condition(c->kind, c->id, kap_buf_str(&stored), &err) == KAP_OK)
        return true;
    kap_edit_end();
    kap_reply_failure(rq, err.status, &err);
    return false;
}

void kap_edit_end(void)
{
    kap_version_set_condition(NULL);
}

bool kap_edit_check_unapplied(const struct kap_api *api, struct kap_request *rq, const char *folder, struct kap_str id)
{
    const struct kap_tracked_folder *tracked = kap_tracked_folder_find(kap_str(folder));
    assert(tracked);
    const struct kap_definition_version version = kap_definitions_get_version(
        kap_topic_handlers_get_registry(api->handlers), tracked->kind, make_key(rq, tracked, id));
    const struct kap_str earlier = kap_api_get_earlier_intent(rq);
    if (earlier.n && !kap_str_is(earlier, version.text)) {
        kap_reply_error(rq, 422,
                        "%.*s has changed since the first attempt at this request, which may have been carried out",
                        KAP_STR_ARG(id));
        return false;
    }
    kap_api_record_intent(rq, kap_str(version.text));
    return true;
}

/* Returns the tracked folder with this name. Responds with `status` and returns NULL if there is none. */
static const struct kap_tracked_folder *find_folder(struct kap_request *rq, struct kap_str name, int status)
{
    enum { QUOTED_BYTES = 80 };
    const struct kap_tracked_folder *folder = kap_tracked_folder_find(name);
    if (!folder)
        kap_reply_error(rq, status, "\"%.*s\" is not a folder such as handlers, people or schedules",
                        KAP_STR_ARG(kap_utf8_cut(name, QUOTED_BYTES)));
    return folder;
}

/* Handles GET /definitions/versions/FOLDER/ID. Users who cannot change the definition do not get its version, with
 * which they could verify a guess of its hidden options. */
static void show_version(void *ctx, struct kap_request *rq)
{
    struct kap_definitions *registry = kap_topic_handlers_get_registry(((const struct kap_api *)ctx)->handlers);
    struct kap_str raw = kap_path_get_raw_tail(rq);
    const struct kap_tracked_folder *folder = find_folder(rq, kap_path_cut_segment(rq, &raw, NULL), 404);
    KAP_AUTO_BUF struct kap_buf file = { 0 };
    struct kap_json j;
    if (!folder)
        return;
    const struct kap_str id = kap_path_unescape(rq, raw);
    const struct kap_definition_version version = kap_definitions_get_version(registry, folder->kind,
                                                                              make_key(rq, folder, id));
    kap_source_get(registry, folder, id, &file);
    kap_reply_json(rq, &j);
    kap_json_object(&j);
    if (!kap_request_is_reader(rq))
        kap_json_member_cstr(&j, "version", version.text);
    kap_json_member_str(&j, "file", kap_buf_str(&file));
    kap_json_object_end(&j);
    kap_reply_body(rq, 200, NULL);
}

/* Handles GET /definitions/files. */
static void list_files(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    json_auto_t *all = kap_sources_list(kap_topic_handlers_get_registry(api->handlers));
    kap_reply_tree(rq, all);
}

/* Checks that `body` has the form {FOLDER: {ID: FILE}}. Responds with 400 and returns false otherwise. */
static bool check_files(struct kap_request *rq, json_t *body)
{
    const char *name, *id;
    json_t *files, *file;
    size_t n = 0;
    bool is_valid = json_is_object(body);
    json_object_foreach(body, name, files)
    {
        if (!find_folder(rq, kap_str(name), 400))
            return false;
        is_valid &= json_is_object(files);
        n += json_object_size(files);
        json_object_foreach(files, id, file)
            is_valid &= json_is_string(file) && json_string_length(file) <= KAP_SOURCE_BYTES;
    }
    if (is_valid && n <= FILES_PER_REQUEST)
        return true;
    kap_reply_error(rq, 400,
                    "the body must be like {\"people\": {\"ann\": \"people/ann.yaml\"}}, with at most %d definitions, "
                    "and file names of at most %d bytes",
                    FILES_PER_REQUEST, KAP_SOURCE_BYTES);
    return false;
}

static enum kap_status store_files(struct kap_definitions *registry, json_t *body, struct kap_error *err)
{
    const char *name, *id;
    json_t *files, *file;
    json_object_foreach(body, name, files)
    {
        json_object_foreach(files, id, file) KAP_TRY(
            kap_source_set(registry, kap_tracked_folder_find(kap_str(name)), kap_str(id), kap_json_text(file), err));
    }
    return KAP_OK;
}

/* Handles PATCH /definitions/files. */
static void change_files(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    json_auto_t *body = json_loadb(kap_request_body(rq).p, kap_request_body(rq).n, 0, NULL);
    struct kap_error err;
    if (!check_files(rq, body))
        return;
    if (store_files(kap_topic_handlers_get_registry(api->handlers), body, &err) == KAP_OK)
        kap_reply(rq, 204);
    else
        kap_reply_failure(rq, err.status, &err);
}

const struct kap_route kap_routes_edits[] = {
    { "GET", "/definitions/versions/", show_version, KAP_FOR_API, 0 },
    { "GET", "/definitions/files", list_files, KAP_FOR_API, 0 },
    { "PATCH", "/definitions/files", change_files, KAP_FOR_API | KAP_ROUTE_WAITS | KAP_ROUTE_NO_AUDIT, 2 << 20 },
    { 0 },
};
