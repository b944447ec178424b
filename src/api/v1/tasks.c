/* /tasks and /templates: creates, lists, shows, changes and deletes tasks and their templates. Below a task are its
 * earlier versions (/tasks/ID/versions) and the results of its httpOut nodes (/tasks/ID/ENDPOINT).
 *
 * This file only reads the parameters of requests, and forwards a request to another member of the cluster if the task
 * runs there. tasks/task.h parses the bodies, does the work, and writes the JSON of the responses. */
#include "api/http/idempotency.h"
#include "api/v1/cluster/cluster_activity.h"
#include "api/v1/accounts/access.h"
#include "api/v1/forwarding/proxy.h"
#include "api/v1/forwarding/proxy_rpc.h"
#include "api/v1/resource.h"
#include "api/v1/validation.h"
#include "base/daemon/actor.h"
#include "base/encoding/json_member.h"
#include "base/encoding/json_repair.h"
#include "base/memory/mem.h"
#include "stream/engine/outputs.h"
#include "stream/runtime/stats.h"
#include "tasks/offline/replay/replay.h"
#include "tasks/load_directory/file_keys.h"
#include "tasks/secrets.h"
#include "tasks/task.h"

/* The keys that the JSON body of a template may have. */
#define TEMPLATE_MEMBERS "id type script note by replace except-tasks"
#define MAX_BODY_BYTES (4 << 20) /* A script may have 1 MiB, and its JSON escapes make it longer. */

/* Sets `view`, which says how tasks are shown, from the parameters script-format and dot-view. Responds with 400 and
 * returns false if one is invalid. */
static bool read_view(struct kap_request *rq, struct kap_task_view *view)
{
    *view = (struct kap_task_view){ .pattern = KAP_STR(""), .limit = 100 };
    return kap_query_word(rq, "script-format", "formatted", "raw", &view->raw_script) &&
           kap_query_word(rq, "dot-view", "attributes", "labels", &view->dot_labels);
}

/* Does the same as read_view(), and also reads the page, the pattern and the fields of a list. */
static bool read_list_view(struct kap_request *rq, struct kap_task_view *view)
{
    if (!read_view(rq, view) || !kap_query_int(rq, "offset", &view->offset) ||
        !kap_query_int(rq, "limit", &view->limit))
        return false;
    view->pattern = kap_request_query(rq, "pattern");
    view->nfields = kap_request_query_all(rq, "fields", &view->fields);
    return true;
}

/* Responds with the body that has been written if `st` is KAP_OK, and with the error otherwise. */
static void send_result(struct kap_request *rq, enum kap_status st, const struct kap_error *err)
{
    if (st == KAP_OK)
        kap_reply_body(rq, 200, NULL);
    else
        kap_reply_failure(rq, st, err);
}

/* Returns true if the path has an ID. Otherwise responds with 400 and returns false. `what` is "task" or "template". */
static bool require_id(struct kap_request *rq, const char *what)
{
    if (kap_request_tail(rq).n > 0)
        return true;
    kap_reply_error(rq, 400, "must specify %s id on path", what);
    return false;
}

/* --- Hiding secrets from readers --- */

static bool is_field_selected(const struct kap_task_view *view, const char *field)
{
    for (size_t i = 0; i < view->nfields; i++)
        if (kap_str_is(view->fields[i], field))
            return true;
    return false;
}

/* Adds the script to the fields of a reader's list that has only the vars, because it says which of them are secret.
 * Returns whether it has done so. */
static bool add_script_field(struct kap_request *rq, struct kap_task_view *view)
{
    if (!kap_request_is_reader(rq) || !is_field_selected(view, "vars") || is_field_selected(view, "script"))
        return false;
    struct kap_str *fields = KAP_ARENA_ARRAY(kap_request_arena(rq), struct kap_str, view->nfields + 1);
    memcpy(fields, view->fields, view->nfields * sizeof *fields);
    fields[view->nfields++] = KAP_STR("script");
    view->fields = fields;
    return true;
}

/* Hides the keys in the URLs that a message quotes. `message` may be NULL. */
static void hide_in_message(json_t *message)
{
    KAP_AUTO_BUF struct kap_buf shown = { 0 };
    kap_text_hide_urls(kap_json_text(message), &shown);
    if (shown.n)
        json_string_setn_nocheck(message, shown.p, shown.n);
}

static void hide_in_definition(json_t *definition, bool drops_script)
{
    const json_t *warnings = json_object_get(definition, "warnings");
    kap_rule_hide_secrets(definition);
    hide_in_message(json_object_get(definition, "error"));
    for (size_t i = 0; i < json_array_size(warnings); i++)
        hide_in_message(json_array_get(warnings, i));
    if (drops_script)
        json_object_del(definition, "script");
}

/* Hides the secrets in the response, if it is for a user who may only read. The response is a task, a template, a
 * version, or a list under the key `list`. It is changed afterwards, because it may come from another member, which
 * does not know the user. */
static void hide_from_reader(struct kap_request *rq, const char *list, bool drops_script)
{
    struct kap_buf *out = kap_request_out(rq);
    json_auto_t *response = NULL;
    struct kap_error err;
    if (!kap_request_is_reader(rq) || out->n == 0)
        return;
    if (kap_json_read_leniently(kap_buf_str(out), &response, &err) != KAP_OK) {
        kap_reply_error(rq, 500, "the secrets in the response cannot be hidden");
        return;
    }
    const json_t *items = list ? json_object_get(response, list) : NULL;
    hide_in_definition(response, false);
    for (size_t i = 0; i < json_array_size(items); i++)
        hide_in_definition(json_array_get(items, i), drops_script);
    KAP_AUTO_FREE char *text = json_dumps(response, JSON_INDENT(4));
    kap_buf_reset(out);
    kap_buf_adds(out, text ? text : "{}");
}

/* Returns whether the body changes more than the status of a task that has secrets. */
static bool changes_secret_rule(const struct kap_api *api, struct kap_request *rq)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    const struct kap_str body = kap_request_body(rq);
    json_auto_t *change = json_loadb(body.p ? body.p : "", body.n, JSON_DISABLE_EOF_CHECK, NULL);
    const struct kap_task_view view = { .raw_script = true };
    if (json_object_size(change) == 1 && json_object_get(change, "status"))
        return false;
    if (kap_task_show(api->tasks, kap_request_tail(rq), &view, &text, NULL) != KAP_OK)
        return false;
    json_auto_t *task = json_loadb(text.p, text.n, JSON_ALLOW_NUL, NULL), *shown = json_deep_copy(task);
    kap_rule_hide_secrets(shown);
    return !json_equal(task, shown);
}

/* --- Tasks --- */

/* Responds to the creation or update of a task, and adds the findings of its validation as warning headers. The ID is
 * read from the response, which is the task, because the server may have chosen it. */
static void send_change_result(const struct kap_api *api, struct kap_request *rq, enum kap_status st,
                               const struct kap_error *err)
{
    const struct kap_str shown = kap_buf_str(kap_request_out(rq));
    json_t *task = st == KAP_OK ? json_loadb(shown.p, shown.n, 0, NULL) : NULL;
    if (task)
        kap_reply_validation(api, rq, "tasks", kap_json_get_str(task, "id"), json_null());
    json_decref(task);
    send_result(rq, st, err);
}

static void list_tasks(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    struct kap_task_view view;
    struct kap_error err;
    if (!read_list_view(rq, &view))
        return;
    struct kap_str *elsewhere = NULL;
    if (api->proxy && !kap_request_is_from_member(rq))
        view.nelsewhere = kap_proxy_list_remote_tasks(api->proxy, kap_request_arena(rq), &elsewhere);
    view.elsewhere = elsewhere;
    struct cluster_activity *activity = NULL;
    if (is_field_selected(&view, "activity")) {
        view.cluster_facts_ctx = activity = cluster_activity_new(api, kap_request_is_from_member(rq));
        view.find_cluster_facts = cluster_activity_get_facts;
    }
    const bool drops_script = add_script_field(rq, &view);
    send_result(rq, kap_task_list(api->tasks, &view, kap_request_out(rq), &err), &err);
    hide_from_reader(rq, "tasks", drops_script);
    if (activity)
        cluster_activity_free(activity);
}

/* Returns the author of a change: the user, the user's rights and the client program. The program is the User-Agent up
 * to its version. All browsers send "Mozilla", which is recorded as "console". */
static struct kap_task_author get_author(const struct kap_api *api, const struct kap_request *rq)
{
    const char *agent = kap_request_header(rq, "User-Agent");
    const struct kap_str program = kap_strn(agent ? agent : "", agent ? strcspn(agent, "/ ") : 0);
    return (struct kap_task_author){ .access = kap_api_get_access(api, rq),
                                     .user = kap_actor() ? kap_actor()->user : kap_request_user(rq),
                                     .program = kap_str_is(program, "Mozilla")           ? KAP_STR("console")
                                                : kap_str_is(program, "KapacitorClient") ? KAP_STR("kapacitor")
                                                                                         : program };
}

/* Returns the body of a request for a new task or template. If the request has a key and the body no ID, that is a copy
 * with the derived ID, which lasts as long as the request. */
static struct kap_str get_body_with_id(struct kap_request *rq)
{
    static const char *const names[] = { "id" };
    const struct kap_str body = kap_request_body(rq);
    kap_uuid id;
    if (!kap_request_derive_id(rq, id))
        return body;
    json_auto_t *json = json_loadb(body.p, body.n, JSON_DISABLE_EOF_CHECK | JSON_ALLOW_NUL, NULL);
    if (!json_is_object(json))
        return body;
    kap_json_name_members(json, names, KAP_COUNT(names));
    const json_t *given = json_object_get(json, "id");
    if (given && !json_is_null(given) && !(json_is_string(given) && json_string_length(given) == 0))
        return body;
    json_object_set_new(json, "id", json_string(id));
    KAP_AUTO_FREE char *text = json_dumps(json, JSON_COMPACT);
    return text ? kap_arena_str(kap_request_arena(rq), kap_str(text)) : body;
}

static void create_task(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    const struct kap_task_author author = get_author(ctx, rq);
    struct kap_error err;
    send_change_result(api, rq,
                       kap_task_create_by(api->tasks, &author, get_body_with_id(rq), kap_request_out(rq), &err), &err);
    hide_from_reader(rq, NULL, false);
}

/* Responds with the result of an httpOut node in a running replay of the task. A replay serves the endpoints while the
 * task itself does not run. Returns false without responding if there is no such result. */
static bool show_replayed_output(const struct kap_api *api, struct kap_request *rq, struct kap_str id,
                                 struct kap_str endpoint)
{
    KAP_AUTO_FREE char *owner = kap_replay_output_owner(id);
    struct kap_error err;
    const enum kap_status st = kap_outputs_get(api->outputs, kap_str(owner), endpoint, kap_request_out(rq), &err);
    if (st != KAP_ENOTFOUND)
        send_result(rq, st, &err);
    return st != KAP_ENOTFOUND;
}

/* GET /tasks/ID/ENDPOINT: responds with the latest result of an httpOut node. `slash` is the offset of the slash after
 * the ID in the request's tail. */
static void show_output(const struct kap_api *api, struct kap_request *rq, size_t slash)
{
    const struct kap_str tail = kap_request_tail(rq);
    struct kap_error err;
    if (kap_proxy_for_task(api, rq, kap_strn(tail.p, slash)))
        return;
    kap_outputs_refresh(api->engine, kap_strn(tail.p, slash));
    const enum kap_status st = kap_outputs_get(api->outputs, kap_strn(tail.p, slash),
                                               kap_strn(tail.p + slash + 1, tail.n - slash - 1), kap_request_out(rq),
                                               &err);
    if (st != KAP_ENOTFOUND)
        send_result(rq, st, &err);
    else if (!show_replayed_output(api, rq, kap_strn(tail.p, slash), kap_strn(tail.p + slash + 1, tail.n - slash - 1)))
        kap_reply_error(rq, 404, "no task exists");
}

/* Returns true if an httpOut node of the task has this endpoint. */
static bool has_output(const struct kap_api *api, struct kap_str id, struct kap_str endpoint)
{
    KAP_AUTO_BUF struct kap_buf ignored = { 0 };
    return api->outputs && kap_outputs_get(api->outputs, id, endpoint, &ignored, NULL) != KAP_ENOTFOUND;
}

/* GET /tasks/ID/versions and /tasks/ID/versions/N: responds with the list of a task's versions, or with one of them.
 * Returns false without responding if the path is another one, or if an httpOut endpoint has that name. */
static bool show_versions(const struct kap_api *api, struct kap_request *rq, size_t slash)
{
    const struct kap_str tail = kap_request_tail(rq), id = kap_strn(tail.p, slash);
    const struct kap_str rest = kap_strn(tail.p + slash + 1, tail.n - slash - 1);
    const size_t n = strlen("versions");
    struct kap_error err;
    if (rest.n < n || memcmp(rest.p, "versions", n) != 0 || (rest.n > n && rest.p[n] != '/') ||
        has_output(api, id, rest))
        return false;
    int64_t number = 0;
    for (size_t i = n + 1; i < rest.n && number >= 0; i++)
        number = rest.p[i] >= '0' && rest.p[i] <= '9' && i < n + 10 ? number * 10 + (rest.p[i] - '0') : -1;
    if (number < 0 || (rest.n > n && number == 0))
        kap_reply_error(rq, 400, "the number of a version is wanted after versions/");
    else
        send_result(rq, kap_task_versions(api->tasks, id, number, kap_request_out(rq), &err), &err);
    hide_from_reader(rq, NULL, false);
    return true;
}

/* Responds with a task, but with the graph and the statistics of its run in the given replay. */
static void show_replayed_task(const struct kap_api *api, struct kap_request *rq, const struct kap_task_view *view,
                               struct kap_str replay)
{
    const struct kap_str id = kap_request_tail(rq);
    struct kap_task_view replay_view = *view;
    struct kap_task_stats stats;
    struct kap_error err;
    if (!api->replays || !kap_replay_get_live_stats(api->replays, replay, id, &stats, &replay_view.run_graph)) {
        kap_reply_error(rq, 400, "no running replay with ID: %.*s", KAP_STR_ARG(replay));
        return;
    }
    replay_view.run_stats = &stats;
    send_result(rq, kap_task_show(api->tasks, id, &replay_view, kap_request_out(rq), &err), &err);
    kap_graph_unref(replay_view.run_graph);
    kap_task_stats_done(&stats);
}

/* GET /tasks/ID: responds with the task, as a member that runs it sees it. */
static void show_definition(const struct kap_api *api, struct kap_request *rq, struct kap_str id)
{
    const struct kap_str replay = kap_request_query(rq, "replay-id");
    struct kap_task_view view;
    struct kap_error err;
    if (!kap_task_exists(api->tasks, id))
        kap_reply_error(rq, 404, "no task exists");
    else if (!read_view(rq, &view) || !kap_query_word(rq, "warnings", "false", "true", &view.warnings) ||
             !kap_query_word(rq, "cost", "false", "true", &view.cost) || kap_proxy_for_task(api, rq, id))
        return;
    else if (replay.n > 0)
        show_replayed_task(api, rq, &view, replay);
    else
        send_result(rq, kap_task_show(api->tasks, id, &view, kap_request_out(rq), &err), &err);
}

static void show_task(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    const struct kap_str id = kap_request_tail(rq);
    const char *slash = memchr(id.p, '/', id.n);
    if (!require_id(rq, "task") || (slash && show_versions(api, rq, (size_t)(slash - id.p))))
        return;
    if (slash && api->outputs) {
        show_output(api, rq, (size_t)(slash - id.p));
        return;
    }
    show_definition(api, rq, id);
    hide_from_reader(rq, NULL, false);
}

static void update_task(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    const struct kap_task_author author = get_author(ctx, rq);
    struct kap_buf *out = kap_request_out(rq);
    struct kap_error err;
    if (!require_id(rq, "task") ||
        (kap_request_is_reader(rq) && changes_secret_rule(api, rq) && kap_api_refuse_anonymous_change(rq)))
        return;
    const enum kap_status st = kap_task_update_by(api->tasks, &author, kap_request_tail(rq), kap_request_body(rq), out,
                                                  &err);
    /* The task has changed since the version that the client named. The body has the newer version. */
    if (st == KAP_ESTATE && out->n > 0)
        kap_reply_body(rq, 409, NULL);
    else
        send_change_result(api, rq, st, &err);
    hide_from_reader(rq, NULL, false);
}

static void delete_task(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    struct kap_error err;
    if (!require_id(rq, "task"))
        return;
    if (kap_task_delete(api->tasks, kap_request_tail(rq), &err) == KAP_OK)
        kap_reply(rq, 204);
    else
        kap_reply_error(rq, 500, "%s", err.msg);
}

const struct kap_route kap_routes_tasks[] = {
    { "GET", "/tasks", list_tasks, KAP_FOR_API | KAP_ROUTE_WAITS, 0,
      "pattern fields offset limit script-format dot-view" },
    { "POST", "/tasks", create_task, KAP_FOR_API | KAP_ROUTE_WAITS, MAX_BODY_BYTES, NULL, KAP_TASK_KEYS },
    { "GET", "/tasks/", show_task, KAP_FOR_API | KAP_ROUTE_WAITS, 0, "script-format dot-view replay-id warnings cost" },
    { "PATCH", "/tasks/", update_task, KAP_FOR_API | KAP_ROUTE_WAITS, MAX_BODY_BYTES, NULL, KAP_TASK_KEYS },
    { "DELETE", "/tasks/", delete_task, KAP_FOR_API | KAP_ROUTE_WAITS, 0 },
    { 0 },
};

/* --- Templates --- */

static void list_templates(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    struct kap_task_view view;
    struct kap_error err;
    if (!read_list_view(rq, &view))
        return;
    const bool drops_script = add_script_field(rq, &view);
    send_result(rq, kap_template_list(api->tasks, &view, kap_request_out(rq), &err), &err);
    hide_from_reader(rq, "templates", drops_script);
}

static void create_template(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    struct kap_error err;
    send_result(
        rq,
        kap_template_create(api->tasks, get_body_with_id(rq), kap_api_get_access(api, rq), kap_request_out(rq), &err),
        &err);
}

static void show_template(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    struct kap_task_view view;
    struct kap_error err;
    if (require_id(rq, "template") && read_view(rq, &view))
        send_result(rq, kap_template_show(api->tasks, kap_request_tail(rq), &view, kap_request_out(rq), &err), &err);
    hide_from_reader(rq, NULL, false);
}

static void update_template(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    const struct kap_task_author author = get_author(ctx, rq);
    struct kap_error err;
    if (require_id(rq, "template") && !kap_api_refuse_anonymous_change(rq))
        send_result(rq,
                    kap_template_update_by(api->tasks, &author, kap_request_tail(rq), kap_request_body(rq),
                                           kap_request_out(rq), &err),
                    &err);
}

static void delete_template(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    struct kap_error err;
    if (!require_id(rq, "template"))
        return;
    if (kap_template_delete(api->tasks, kap_request_tail(rq), &err) == KAP_OK)
        kap_reply(rq, 204);
    else
        kap_reply_error(rq, 500, "%s", err.msg);
}

const struct kap_route kap_routes_templates[] = {
    { "GET", "/templates", list_templates, KAP_FOR_API, 0, "pattern fields offset limit script-format dot-view" },
    { "POST", "/templates", create_template, KAP_FOR_API | KAP_ROUTE_WAITS, MAX_BODY_BYTES, NULL, TEMPLATE_MEMBERS },
    { "GET", "/templates/", show_template, KAP_FOR_API, 0, "script-format dot-view" },
    { "PATCH", "/templates/", update_template, KAP_FOR_API | KAP_ROUTE_WAITS, MAX_BODY_BYTES, NULL, TEMPLATE_MEMBERS },
    { "DELETE", "/templates/", delete_template, KAP_FOR_API, 0 },
    { 0 },
};
