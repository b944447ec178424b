/* /alerts/topics: shows and deletes topics, shows the state of their events, and manages their handlers. Tasks publish
 * alert events to a topic, and its handlers send them on to services such as Slack. A *spec* is the stored definition
 * of a handler. */
#include "api/v1/resource.h"

#include "alerts/state/topics/topics.h"
#include "api/v1/accounts/access.h"
#include "api/v1/edits.h"
#include "api/v1/patch.h"
#include "api/v1/path_segments.h"
#include "api/v1/validation.h"
#include "base/memory/mem.h"
#include "cluster/alerts/alerts_api.h"
#include "config/definitions/handlers.h"
#include "lang/pipeline/handler.h"

/* What the path below /alerts/topics/ names: TOPIC, TOPIC/events, TOPIC/events/ID, TOPIC/handlers or TOPIC/handlers/ID.
 * As in Kapacitor 1.5.7, any other path below a topic means the topic itself. */
struct target {
    struct kap_str topic;
    enum { THE_TOPIC, EVENTS, ONE_EVENT, HANDLERS, ONE_HANDLER } what;
    /* The rest of the path after "events/" or "handlers/": the ID of the event or handler, or an empty string. */
    struct kap_str id;
};

/* Returns the topic that `name` refers to. That is `name` itself, unless it is unknown and decoding it once more gives
 * a known topic. Some clients treat a link as an unescaped path, and so escape it twice. */
static struct kap_str resolve_topic_name(const struct kap_api *api, struct kap_request *rq, struct kap_str name)
{
    if (!memchr(name.p, '%', name.n) || kap_topics_has_topic(api->topics, name))
        return name;
    const struct kap_str again = kap_path_unescape(rq, name);
    return kap_topics_has_topic(api->topics, again) ? again : name;
}

static struct target read_target(const struct kap_api *api, struct kap_request *rq)
{
    struct kap_str raw = kap_path_get_raw_tail(rq);
    bool more;
    struct target t = { .topic = resolve_topic_name(api, rq, kap_path_cut_segment(rq, &raw, NULL)), .id = KAP_STR("") };
    const struct kap_str kind = kap_path_cut_segment(rq, &raw, &more);
    t.id = kap_path_unescape(rq, raw);
    if (memchr(t.id.p, '/', t.id.n))
        return t;
    if (kap_str_is(kind, "events"))
        t.what = more && t.id.n > 0 ? ONE_EVENT : EVENTS;
    else if (kap_str_is(kind, "handlers"))
        t.what = more && t.id.n > 0 ? ONE_HANDLER : HANDLERS;
    return t;
}

/* Responds with the body that has been written if `st` is KAP_OK, and with the error otherwise. */
static void send_result(struct kap_request *rq, enum kap_status st, const struct kap_error *err)
{
    if (st == KAP_OK)
        kap_reply_body(rq, 200, NULL);
    else
        kap_reply_failure(rq, st, err);
}

/* Returns the path and query of the request, in its arena. A list uses them as the link to itself. */
static const char *make_self_link(struct kap_request *rq)
{
    const char *query = strchr(kap_request_target(rq), '?');
    KAP_AUTO_BUF struct kap_buf link = { 0 };
    kap_buf_addf(&link, "%.*s%s", KAP_STR_ARG(kap_request_path(rq)), query ? query : "");
    return kap_arena_str(kap_request_arena(rq), kap_buf_str(&link)).p;
}

static void list_topics(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    struct kap_json j;
    struct kap_error err;
    kap_reply_json(rq, &j);
    send_result(rq,
                kap_topics_list_json(api->topics, make_self_link(rq), kap_request_query(rq, "pattern"),
                                     kap_request_query(rq, "min-level"),
                                     kap_str_is(kap_request_query(rq, "with-handlers"), "true"), &j, &err),
                &err);
}

/* Appends `response`, which is a handler or a list of handlers, with all options emptied, and releases it. Options may
 * contain the keys of services, which users with only read access must not see. */
static void write_without_options(struct kap_buf *out, json_t *response)
{
    json_t *h;
    size_t i;
    json_array_foreach(json_object_get(response, "handlers"), i, h) json_object_set_new(h, "options", json_object());
    if (json_object_get(response, "options"))
        json_object_set_new(response, "options", json_object());
    char *text = json_dumps(response, JSON_INDENT(4));
    kap_buf_adds(out, text ? text : "{}");
    free(text);
    json_decref(response);
}

/* Writes the state of one event. An unknown ID is decoded once more and tried again, because Kapacitor's Go client
 * escapes the links of events twice. */
static enum kap_status write_event(struct kap_topics *topics, struct kap_request *rq, const struct target *t,
                                   struct kap_json *j, struct kap_error *err)
{
    const enum kap_status st = kap_topics_event_json(topics, t->topic, t->id, j, err);
    if (st != KAP_ENOTFOUND || !memchr(t->id.p, '%', t->id.n))
        return st;
    return kap_topics_event_json(topics, t->topic, kap_path_unescape(rq, t->id), j, NULL) == KAP_OK ? KAP_OK : st;
}

/* Serves GET for every path below /alerts/topics/. */
static void show_target(void *ctx, struct kap_request *rq)
{
    struct kap_topics *topics = ((const struct kap_api *)ctx)->topics;
    const struct target t = read_target(ctx, rq);
    enum kap_status st = KAP_EINTERNAL;
    const bool hides_options = kap_request_is_reader(rq) && (t.what == HANDLERS || t.what == ONE_HANDLER);
    struct kap_json_tree tree;
    struct kap_json j;
    struct kap_error err = { 0 };
    bool brief;
    if (!kap_query_word(rq, "details", "true", "false", &brief))
        return;
    if (hides_options)
        kap_json_tree_init(&j, &tree);
    else
        kap_reply_json(rq, &j);
    switch (t.what) {
    case THE_TOPIC: st = kap_topics_topic_json(topics, t.topic, &j, &err); break;
    case EVENTS:
        st = kap_topics_events_json(topics, t.topic, kap_request_query(rq, "min-level"), !brief, &j, &err);
        break;
    case ONE_EVENT: st = write_event(topics, rq, &t, &j, &err); break;
    case HANDLERS:
        st = kap_topics_handlers_json(topics, make_self_link(rq), t.topic, kap_request_query(rq, "pattern"), &j, &err);
        break;
    case ONE_HANDLER: st = kap_topics_handler_json(topics, t.topic, t.id, &j, &err); break;
    }
    if (hides_options)
        write_without_options(kap_request_out(rq), kap_json_tree_done(&j));
    send_result(rq, st, &err);
}

/* --- Handlers --- */

/* Calls change() for the handler that the path names, under the condition of the request's `if-version`. */
static void edit_handler(const struct kap_api *api, struct kap_request *rq, const struct target *t,
                         void (*change)(const struct kap_api *api, struct kap_request *rq, const struct target *t))
{
    KAP_AUTO_FREE char *key = kap_asprintf("%.*s/%.*s", KAP_STR_ARG(t->topic), KAP_STR_ARG(t->id));
    const bool is_relative = strcmp(kap_request_method(rq), "PATCH") == 0;
    if ((is_relative && !kap_edit_check_unapplied(api, rq, "handlers", kap_str(key))) ||
        !kap_edit_begin(api, rq, "handlers", kap_str(key)))
        return;
    change(api, rq, t);
    kap_edit_end();
}

/* Returns whether a change has failed because of `if-version`. Other failures get status 500, as in Kapacitor 1.5.7. */
static bool is_conflict(const struct kap_request *rq, const struct kap_error *err)
{
    return err->status == KAP_ESTATE && strcmp(kap_request_method(rq), "POST") != 0 &&
           kap_request_has_query(rq, "if-version");
}

/* Responds with a handler that has just been stored, and adds the findings of its validation as warning headers. */
static void reply_with_spec(const struct kap_api *api, struct kap_request *rq, const struct kap_handler_spec *spec)
{
    KAP_AUTO_FREE char *key = kap_asprintf("%s/%s", spec->topic, spec->id);
    struct kap_json_tree tree;
    struct kap_json j;
    kap_json_tree_init(&j, &tree);
    kap_handler_spec_json(spec, &j);
    json_t *body = kap_json_tree_done(&j);
    json_object_set_new(body, "topic", json_string(spec->topic));
    kap_reply_validation(api, rq, "handlers", kap_str(key), body);
    kap_reply_json(rq, &j);
    kap_handler_spec_json(spec, &j);
    kap_reply_body(rq, 200, NULL);
}

/* Parses and checks the spec in the body of the request; the caller releases `ret`. Responds with 400 and returns false
 * if it is invalid. The message for a body that cannot be parsed begins with `error_prefix`. */
static bool read_spec(struct kap_request *rq, struct kap_str topic, const char *error_prefix,
                      struct kap_handler_spec *ret)
{
    const struct kap_str body = kap_request_body(rq);
    KAP_AUTO_FREE char *name = kap_strndup(topic.p, topic.n);
    struct kap_error err;
    json_t *json = json_loadb(body.p, body.n, JSON_DISABLE_EOF_CHECK, NULL);
    if (json == NULL) {
        KAP_AUTO_BUF struct kap_buf problem = { 0 };
        kap_json_describe_error(body, &problem);
        kap_reply_error(rq, 400, "%s: %s", error_prefix, problem.p);
        return false;
    }
    const enum kap_status st = kap_handler_spec_read(json, name, ret, &err);
    json_decref(json);
    if (st != KAP_OK) {
        kap_reply_error(rq, 400, "%s: %s", error_prefix, err.msg);
        return false;
    }
    if (kap_handler_spec_check(ret, &err) != KAP_OK) {
        kap_handler_spec_done(ret);
        kap_reply_error(rq, 400, "%s", err.msg);
        return false;
    }
    return true;
}

/* Checks that the user may define this handler, which might run programs, use files, or send configured secrets to
 * another URL. An unknown kind passes here, and is refused when it is stored. */
static enum kap_status check_host_access(const struct kap_api *api, const struct kap_request *rq,
                                         const struct kap_handler_spec *spec, struct kap_error *err)
{
    const struct kap_handler_type *const *t = api->handler_types;
    while (t && *t && strcmp((*t)->kind, spec->kind) != 0)
        t++;
    if (!t || !*t)
        return KAP_OK;
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    KAP_AUTO_FREE void *options = kap_calloc(1, KAP_MAX((*t)->options_size, (size_t)1));
    if ((*t)->init)
        (*t)->init(options);
    (void)kap_handler_options_read(*t, spec->options, options, arena, err); /* Invalid options are refused later. */
    return kap_host_check_handler(kap_api_get_access(api, rq), *t, options, err);
}

/* Checks the user's rights, stores the handler, responds, and releases `spec`. `old_id` is the handler that it
 * replaces, or NULL for a new one. */
static void store_spec(const struct kap_api *api, struct kap_request *rq, struct kap_handler_spec *spec,
                       const char *old_id)
{
    struct kap_error err;
    if (check_host_access(api, rq, spec, &err) != KAP_OK) {
        kap_reply_failure(rq, err.status, &err);
        kap_handler_spec_done(spec);
        return;
    }
    if (kap_topic_handlers_put(api->handlers, spec, old_id, &err) == KAP_OK)
        reply_with_spec(api, rq, spec);
    else if (is_conflict(rq, &err))
        kap_reply_failure(rq, err.status, &err);
    else
        kap_reply_error(rq, 500, "failed to %s handler: %s", old_id ? "update" : "create", err.msg);
    kap_handler_spec_done(spec);
}

static void create_handler(void *ctx, struct kap_request *rq)
{
    const struct target t = read_target(ctx, rq);
    struct kap_handler_spec spec;
    if (read_spec(rq, t.topic, "invalid handler json", &spec))
        store_spec(ctx, rq, &spec, NULL);
}

/* Loads the stored spec that the path names; the caller releases `ret`. Responds with an error and returns false if it
 * cannot be loaded. */
static bool find_spec(const struct kap_api *api, struct kap_request *rq, const struct target *t,
                      struct kap_handler_spec *ret)
{
    struct kap_error err;
    const enum kap_status st = kap_topic_handlers_get(api->handlers, t->topic, t->id, ret, &err);
    if (st == KAP_OK)
        return true;
    KAP_AUTO_BUF struct kap_buf quoted = { 0 };
    kap_buf_addq(&quoted, t->id);
    if (st == KAP_ENOTFOUND)
        kap_reply_error(rq, 404, "unknown handler: %s", quoted.p);
    else
        kap_reply_error(rq, 500, "failed to get handler %s: %s", quoted.p, err.msg);
    return false;
}

static void replace_spec(const struct kap_api *api, struct kap_request *rq, const struct target *t)
{
    struct kap_handler_spec old, spec;
    if (!find_spec(api, rq, t, &old))
        return;
    if (read_spec(rq, t->topic, "failed to unmarshal JSON", &spec))
        store_spec(api, rq, &spec, old.id);
    kap_handler_spec_done(&old);
}

static void replace_handler(void *ctx, struct kap_request *rq)
{
    const struct target t = read_target(ctx, rq);
    edit_handler(ctx, rq, &t, replace_spec);
}

/* Parses the body as a JSON Patch, which the caller owns. Responds with 400 and returns NULL if it is not a JSON
 * array. */
static json_t *read_patch(struct kap_request *rq)
{
    const struct kap_str body = kap_request_body(rq);
    json_t *patch = json_loadb(body.p, body.n, JSON_DECODE_ANY, NULL);
    if (json_is_array(patch))
        return patch;
    KAP_AUTO_BUF struct kap_buf problem = { 0 };
    if (patch)
        kap_buf_addf(&problem, "json: cannot unmarshal %s into Go value of type jsonpatch.Patch", kap_json_type(patch));
    else
        kap_json_describe_error(body, &problem);
    json_decref(patch);
    kap_reply_error(rq, 400, "invalid patch json: %s", problem.p);
    return NULL;
}

/* Stores in `ret` the spec that results from applying `patch` to `old`. On failure, `code` is the HTTP status to
 * respond with. */
static enum kap_status apply_patch(const struct kap_handler_spec *old, const json_t *patch,
                                   struct kap_handler_spec *ret, int *code, struct kap_error *err)
{
    struct kap_json_tree tree;
    struct kap_json j;
    kap_json_tree_init(&j, &tree);
    kap_handler_spec_json(old, &j);
    json_t *doc = kap_json_tree_done(&j), *result = NULL;
    *code = 400;
    enum kap_status st = kap_json_patch(doc, patch, &result, err);
    json_decref(doc);
    if (st != KAP_OK)
        return kap_wrap(err, "failed to apply patch");
    st = kap_handler_spec_read(result, old->topic, ret, err);
    json_decref(result);
    if (st != KAP_OK) {
        *code = 500;
        return kap_wrap(err, "failed to unmarshal patched json");
    }
    st = kap_handler_spec_check(ret, err);
    if (st != KAP_OK)
        kap_handler_spec_done(ret);
    return st;
}

/* Applies the patch in the body of the request to `old`; the caller releases `ret`. Responds with an error and returns
 * false on failure. */
static bool read_patched_spec(struct kap_request *rq, const struct kap_handler_spec *old, struct kap_handler_spec *ret)
{
    int code;
    struct kap_error err;
    json_t *patch = read_patch(rq);
    if (patch == NULL)
        return false;
    const enum kap_status st = apply_patch(old, patch, ret, &code, &err);
    json_decref(patch);
    if (st != KAP_OK)
        kap_reply_error(rq, code, "%s", err.msg);
    return st == KAP_OK;
}

static void patch_spec(const struct kap_api *api, struct kap_request *rq, const struct target *t)
{
    struct kap_handler_spec old, spec;
    if (!find_spec(api, rq, t, &old))
        return;
    if (read_patched_spec(rq, &old, &spec))
        store_spec(api, rq, &spec, old.id);
    kap_handler_spec_done(&old);
}

static void patch_handler(void *ctx, struct kap_request *rq)
{
    const struct target t = read_target(ctx, rq);
    if (!kap_api_refuse_anonymous_change(rq))
        edit_handler(ctx, rq, &t, patch_spec);
}

static void delete_spec(const struct kap_api *api, struct kap_request *rq, const struct target *t)
{
    struct kap_error err;
    if (kap_topic_handlers_drop(api->handlers, t->topic, t->id, &err) == KAP_OK)
        kap_reply(rq, 204);
    else if (is_conflict(rq, &err))
        kap_reply_failure(rq, err.status, &err);
    else
        kap_reply_error(rq, 500, "failed to delete handler: %s", err.msg);
}

/* Asks the leader of the cluster to delete the topic. Responds with 204 once that is done, or with 202 if it takes too
 * long and will happen later. */
static void delete_topic(const struct kap_api *api, struct kap_str topic, struct kap_request *rq)
{
    KAP_AUTO_BUF struct kap_buf command = { 0 };
    kap_command_delete_topic(topic, &command);
    kap_alerts_send_command(api->alerts, kap_buf_str(&command));
    kap_reply(rq, kap_alerts_await_commands(api->alerts) ? 204 : 202);
}

/* Serves DELETE for every path below /alerts/topics/: it deletes one handler or the whole topic. */
static void delete_target(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    const struct target t = read_target(ctx, rq);
    /* For the path of one event, Kapacitor 1.5.7 deletes the whole topic with all its other open alerts. Refuse that
     * instead. */
    if (t.what != ONE_HANDLER && t.id.n) {
        kap_reply_error(rq, 405, "a single event cannot be deleted, only a topic or one of its handlers");
        return;
    }
    if (t.what != ONE_HANDLER)
        delete_topic(api, t.topic, rq);
    else
        edit_handler(api, rq, &t, delete_spec);
}

const struct kap_route kap_routes_topics[] = {
    { "GET", "/alerts/topics", list_topics, KAP_FOR_API, 0, "pattern min-level with-handlers" },
    { "GET", "/alerts/topics/", show_target, KAP_FOR_API, 0, "pattern min-level details" },
    { "POST", "/alerts/topics/", create_handler, KAP_FOR_API | KAP_ROUTE_WAITS, 0 },
    { "PUT", "/alerts/topics/", replace_handler, KAP_FOR_API | KAP_ROUTE_WAITS, 0, "if-version" },
    { "PATCH", "/alerts/topics/", patch_handler, KAP_FOR_API | KAP_ROUTE_WAITS, 0, "if-version" },
    { "DELETE", "/alerts/topics/", delete_target, KAP_FOR_API | KAP_ROUTE_WAITS, 0, "if-version" },
    { 0 },
};
