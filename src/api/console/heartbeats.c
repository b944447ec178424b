/* The routes below /alerts/heartbeats, which list, show, declare and delete heartbeats
 * (config/definitions/heartbeats.h), and /alerts/ping/NAME, by which a job pings one. */
#include "config/definitions/heartbeats.h"

#include "api/console/routes.h"
#include "api/v1/edits.h"
#include "api/v1/resource.h"
#include "api/v1/senders.h"
#include "api/v1/validation.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"

/* A ping's body counts only if it is a form. The limit is generous, because Alertmanager's webhook sends all its alerts
 * there. */
enum { DEFINITION_BYTES_MAX = 128 << 10, PING_BYTES_MAX = 1 << 20 };

/* Adds the members "state", "pinged" and "due" to the heartbeat's JSON object. */
static void add_status(const struct kap_api *api, json_t *entry)
{
    struct kap_heartbeat_status status = { 0 };
    (void)kap_topics_get_heartbeat(api->topics, kap_json_get_str(entry, "id"), &status);
    json_object_set_new(entry, "state",
                        json_string(status.has_failed   ? "failed"
                                    : status.is_overdue ? "overdue"
                                    : status.pinged_ns  ? "ok"
                                                        : "waiting"));
    if (status.pinged_ns)
        kap_json_set_time(entry, "pinged", status.pinged_ns);
    if (status.due_ns)
        kap_json_set_time(entry, "due", status.due_ns);
}

static void list_heartbeats(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    json_t *list = json_array();
    json_auto_t *response = json_pack("{s:o}", "heartbeats", list);
    struct kap_error err;
    if (kap_definitions_each(api->heartbeats->definitions, KAP_DEFINITION_HEARTBEAT, kap_api_append_definition, list,
                             &err) != KAP_OK) {
        kap_reply_failure(rq, err.status, &err);
        return;
    }
    for (size_t i = 0; i < json_array_size(list); i++)
        add_status(api, json_array_get(list, i));
    kap_reply_indented_tree(rq, response);
}

/* Appends the stored definition of the heartbeat in the request's path to `ret`. Responds with an error and returns
 * false if there is none. */
static bool find_stored(const struct kap_api *api, struct kap_request *rq, struct kap_buf *ret)
{
    const struct kap_str name = kap_request_tail(rq);
    struct kap_error err;
    if (kap_definitions_get(api->heartbeats->definitions, KAP_DEFINITION_HEARTBEAT, name, ret, &err) == KAP_OK)
        return true;
    if (err.status == KAP_ENOTFOUND)
        kap_reply_error(rq, 404, "there is no heartbeat \"%.*s\"", KAP_STR_ARG(name));
    else
        kap_reply_failure(rq, err.status, &err);
    return false;
}

/* Responds with one heartbeat, and with the findings of its validation. */
static void show_heartbeat(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    const struct kap_str name = kap_request_tail(rq);
    KAP_AUTO_BUF struct kap_buf stored = { 0 };
    if (!find_stored(api, rq, &stored))
        return;
    json_auto_t *entry = kap_api_read_definition(name, kap_buf_str(&stored));
    kap_reply_validation(api, rq, "heartbeats", name, json_copy(entry));
    add_status(api, entry);
    kap_reply_indented_tree(rq, entry);
}

/* Creates or replaces a heartbeat, and responds with what was stored. */
static void put_heartbeat(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    struct kap_error err;
    bool has_changed;
    if (kap_api_check_senders_ready(api, &err) != KAP_OK) {
        kap_reply_error(rq, 503, "%s", err.msg);
        return;
    }
    if (!kap_edit_begin(api, rq, "heartbeats", kap_request_tail(rq)))
        return;
    const enum kap_status status = kap_stored_heartbeats_put(api->heartbeats, kap_request_tail(rq),
                                                             kap_request_body(rq), &has_changed, &err);
    kap_edit_end();
    if (status == KAP_OK)
        show_heartbeat(ctx, rq);
    else
        kap_reply_failure(rq, status, &err);
}

static void delete_heartbeat(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    KAP_AUTO_BUF struct kap_buf stored = { 0 };
    struct kap_error err;
    if (!find_stored(api, rq, &stored) || !kap_edit_begin(api, rq, "heartbeats", kap_request_tail(rq)))
        return;
    const enum kap_status status = kap_definitions_drop(api->heartbeats->definitions, KAP_DEFINITION_HEARTBEAT,
                                                        kap_request_tail(rq), &err);
    kap_edit_end();
    if (status == KAP_OK)
        kap_reply(rq, 204);
    else
        kap_reply_failure(rq, err.status, &err);
}

static void ping_heartbeat(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    struct kap_error err;
    if (kap_api_check_senders_ready(api, &err) == KAP_OK &&
        kap_api_submit_ping(api, rq, kap_api_get_sender_tail(rq), &err) == KAP_OK &&
        kap_api_await_submitted(api, &err) == KAP_OK)
        kap_reply(rq, 204);
    else
        kap_reply_error(rq, kap_api_get_sender_status(err.status), "%s", err.msg);
}

#define PING_FLAGS (KAP_FOR_SENDERS | KAP_ROUTE_NO_AUDIT | KAP_ROUTE_WAITS)

const struct kap_route kap_routes_heartbeats[] = {
    { "GET", "/alerts/heartbeats", list_heartbeats, KAP_FOR_API, 0 },
    { "GET", "/alerts/heartbeats/", show_heartbeat, KAP_FOR_API, 0 },
    { "PUT", "/alerts/heartbeats/", put_heartbeat, KAP_FOR_API | KAP_ROUTE_WAITS, DEFINITION_BYTES_MAX, "if-version" },
    { "DELETE", "/alerts/heartbeats/", delete_heartbeat, KAP_FOR_API | KAP_ROUTE_WAITS, 0, "if-version" },
    { "GET", "/alerts/ping/", ping_heartbeat, PING_FLAGS, 0, KAP_PING_PARAMETERS },
    { "HEAD", "/alerts/ping/", ping_heartbeat, PING_FLAGS, 0, KAP_PING_PARAMETERS },
    { "POST", "/alerts/ping/", ping_heartbeat, PING_FLAGS, PING_BYTES_MAX, KAP_PING_PARAMETERS },
    { 0 },
};
