/* Implements applied_files.h. The bodies about files have the form {FOLDER: {ID: {"digest": .., "secrets": ..}}}. */
#include "api/v1/plan/applied_files.h"

#include "api/v1/forwarding/merged_list.h"
#include "api/v1/offline/recording.h"
#include "api/v1/resource.h"
#include "base/encoding/json_member.h"
#include "config/compare.h"
#include "config/definitions/handlers.h"
#include "config/definitions/overrides.h"
#include "config/definitions/users.h"

enum { RECORDS_PER_REQUEST = 1000 }; /* Each record is a write to the disk. */
enum { OPTIONS_MAX = 100 };          /* Each option is tried on a copy of the configuration. */

bool kap_request_may_change_folder(const struct kap_request *rq, const struct kap_tracked_folder *folder)
{
    if (folder->kind == KAP_DEFINITION_USER)
        return kap_request_is_admin(rq);
    return folder->kind == KAP_DEFINITION_CONFIG ? kap_request_has_permission(rq, KAP_PERMIT_CONFIG)
                                                 : !kap_request_is_reader(rq);
}

static struct kap_definitions *get_registry(const struct kap_api *api)
{
    return kap_topic_handlers_get_registry(api->handlers);
}

/* Returns the body, which the caller owns. Responds with 400 and returns NULL if it has another form, or more than
 * `most` definitions. */
static json_t *read_files(struct kap_request *rq, size_t most)
{
    json_t *body = kap_body_object(rq), *files;
    const char *name;
    size_t n = 0;
    json_object_foreach(body, name, files)
    {
        n += json_object_size(files);
        if (kap_applied_folder_find(kap_str(name)) && json_is_object(files) && n <= most)
            continue;
        if (n > most)
            kap_reply_error(rq, 400, "a request may have at most %zu definitions", most);
        else
            kap_reply_error(rq, 400, "the body must be like {\"people\": {\"ann\": {\"digest\": \"..\"}}}");
        json_decref(body);
        return NULL;
    }
    return body;
}

/* A folder that the user may not change is skipped, because a record decides what later runs leave alone. */
void kap_applied_files_record(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    json_auto_t *body = read_files(rq, RECORDS_PER_REQUEST);
    json_t *files, *file;
    const char *name, *id;
    struct kap_error err;
    if (!body)
        return;
    json_object_foreach(body, name, files)
    {
        const struct kap_tracked_folder *folder = kap_applied_folder_find(kap_str(name));
        if (!kap_request_may_change_folder(rq, folder))
            continue;
        json_object_foreach(files, id, file)
        {
            if (kap_source_set_applied(get_registry(api), folder, kap_str(id), file, kap_clock_wall(api->clock),
                                       &err) == KAP_OK)
                continue;
            kap_reply_failure(rq, err.status, &err);
            return;
        }
    }
    kap_reply(rq, 204);
}

static bool has_same_text(const json_t *file, const json_t *record, const char *key)
{
    return kap_json_get_str(record, key).n && kap_str_eq(kap_json_get_str(file, key), kap_json_get_str(record, key));
}

/* The digest of the secrets is compared only for those who may change them. Others could test guesses with it. */
void kap_applied_files_compare(void *ctx, struct kap_request *rq)
{
    json_auto_t *body = read_files(rq, SIZE_MAX);
    json_t *files, *file;
    const char *name, *id;
    if (!body)
        return;
    json_auto_t *records = kap_sources_list_applied(get_registry(ctx)), *response = json_object();
    json_object_foreach(body, name, files)
    {
        const bool compares_secrets = kap_request_may_change_folder(rq, kap_applied_folder_find(kap_str(name)));
        json_t *results = json_object();
        json_object_set_new(response, name, results);
        json_object_foreach(files, id, file)
        {
            const json_t *record = json_object_get(json_object_get(records, name), id);
            json_object_set_new(results, id,
                                json_pack("{s:b, s:b}", "same-file", has_same_text(file, record, "digest"),
                                          "same-secrets", compares_secrets && has_same_text(file, record, "secrets")));
        }
    }
    kap_reply_tree(rq, response);
}

void kap_applied_files_compare_options(void *ctx, struct kap_request *rq)
{
    const struct kap_config *config = kap_overrides_config(((const struct kap_api *)ctx)->overrides);
    json_auto_t *body = kap_body_object(rq);
    json_t *options = json_object_get(body, "options"), *value;
    const char *key;
    if (!body)
        return;
    if (!json_is_object(options) || json_object_size(options) > OPTIONS_MAX) {
        kap_reply_error(rq, 400, "\"options\" must be an object with at most %d members", OPTIONS_MAX);
        return;
    }
    json_t *different = json_array();
    json_object_foreach(options, key, value)
    {
        if (!kap_config_has_value(config, kap_json_get_str(body, "section"), kap_json_get_str(body, "element"), key,
                                  value))
            json_array_append_new(different, json_string(key));
    }
    json_auto_t *response = json_pack("{s:o}", "different", different);
    kap_reply_tree(rq, response);
}

void kap_applied_files_compare_password(void *ctx, struct kap_request *rq)
{
    struct kap_users *users = ((const struct kap_api *)ctx)->users;
    json_auto_t *body = kap_body_object(rq);
    if (!body)
        return;
    json_auto_t *response = json_pack(
        "{s:b}", "same",
        kap_users_check_password(users, kap_json_get_str(body, "name"), kap_json_get_str(body, "password")));
    kap_reply_tree(rq, response);
}
