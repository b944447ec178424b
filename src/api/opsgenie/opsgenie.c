/* The part of Opsgenie's API that senders use, so that they need only another URL and key. It creates, updates,
 * acknowledges and closes alerts below /v2/alerts, and pings heartbeats below /v2/heartbeats. Every other request there
 * is refused with a message that says what is supported.
 *
 * An alert's alias becomes the key of an open-ended alert (alerts/state/events/posted_event.h). These routes can change
 * no other alerts. As in Opsgenie, changing an alert that is not open succeeds and does nothing. */
#include "api/opsgenie/opsgenie.h"

#include "alerts/state/lifecycle/posted.h"
#include "api/opsgenie/opsgenie_alert.h"
#include "api/console/alerts/alert_acknowledge.h"
#include "api/v1/repeated_requests.h"
#include "api/v1/resource.h"
#include "api/v1/senders.h"
#include "base/daemon/problems.h"
#include "base/encoding/json_member.h"
#include "base/numbers/uuid.h"
#include "base/time/duration.h"
#include "cluster/alerts/alerts_api.h"
#include "config/definitions/tokens.h"

enum { BODY_BYTES_MAX = 1 << 20, USER_BYTES_MAX = 100 };

/* The state of a request to Opsgenie's API while a route handles it. */
struct call {
    const struct kap_api *api;
    struct kap_request *rq;
    /* The ID of the request. It is also the alias of a new alert that has none. */
    kap_uuid id;
    /* The key of the request's alert, or an empty string if the request has no alias. */
    struct kap_str key;
    /* A warning for the sender of a request that has succeeded, or NULL. */
    const char *warning;
    struct kap_error err;
};

static struct call begin_call(void *api, struct kap_request *rq)
{
    struct call call = { .api = api, .rq = rq };
    kap_uuid_new(call.id);
    return call;
}

/* Opsgenie executes requests later, so senders ask for their results and for the ID of the alert. To answer that on any
 * member without keeping state, the "requestId" is the call's ID, followed by a dot and the alert's key in hexadecimal
 * digits if there is an alias. */
static const char *encode_request_id(const struct call *call)
{
    KAP_AUTO_BUF struct kap_buf id = { 0 };
    kap_buf_addf(&id, "%s%s", call->id, call->key.n ? "." : "");
    for (size_t i = 0; i < call->key.n; i++)
        kap_buf_addf(&id, "%02x", (unsigned char)call->key.p[i]);
    return kap_arena_strdup(kap_request_arena(call->rq), id.p);
}

/* Appends the key of the alert that a "requestId" is about. Returns false if the text is no such ID. */
static bool decode_request_id(struct kap_str id, struct kap_buf *ret_key)
{
    const char *dot = id.n ? memchr(id.p, '.', id.n) : NULL;
    const struct kap_str uuid = kap_strn(id.p, dot ? (size_t)(dot - id.p) : id.n);
    if (!dot)
        kap_buf_add(ret_key, id);
    for (size_t i = uuid.n + 1; i < id.n; i += 2) {
        const int high = kap_hex_digit(id.p[i]), low = i + 1 < id.n ? kap_hex_digit(id.p[i + 1]) : -1;
        if (high < 0 || low < 0)
            return false;
        kap_buf_addc(ret_key, (char)(high * 16 + low));
    }
    return kap_uuid_valid(uuid);
}

/* Adds the members that all responses have to the open JSON object, and sends it. */
static void finish_reply(const struct call *call, int status, struct kap_json *j)
{
    if (call->warning)
        kap_json_member_cstr(j, "warning", call->warning);
    kap_json_member_f64(j, "took", (double)kap_request_age_ns(call->rq) / KAP_S);
    kap_json_member_cstr(j, "requestId", encode_request_id(call));
    kap_json_object_end(j);
    kap_reply_body(call->rq, status, NULL);
}

/* Responds in Opsgenie's format. The member `key` is "result" for a success, and "message" for an error. */
static void reply(const struct call *call, int status, const char *key, const char *text)
{
    struct kap_json j;
    kap_reply_json(call->rq, &j);
    kap_json_object(&j);
    kap_json_member_cstr(&j, key, text);
    finish_reply(call, status, &j);
}

/* Responds with 202 and `result`, or with the error of the call if `status` is a failure. */
static void finish_call(const struct call *call, enum kap_status status, const char *result)
{
    if (status == KAP_OK)
        reply(call, 202, "result", result);
    else
        reply(call, status == KAP_EINVAL ? 422 : kap_api_get_sender_status(status), "message", call->err.msg);
}

static enum kap_status fail_unsupported(struct call *call)
{
    return kap_fail(&call->err, KAP_ENOTFOUND,
                    "of Opsgenie's API, Kapacitor has only the requests that create, update, acknowledge and close an "
                    "alert, add a note, and ping a heartbeat");
}

/* Splits the rest of the path, "NAME/ACTION", at its last slash. Returns the action, which may be empty. */
static struct kap_str split_path(const struct kap_request *rq, struct kap_str *ret_name)
{
    const struct kap_str tail = kap_api_get_sender_tail(rq);
    const char *slash = tail.n ? memrchr(tail.p, '/', tail.n) : NULL;
    *ret_name = slash ? kap_strn(tail.p, (size_t)(slash - tail.p)) : tail;
    return slash ? kap_strn(slash + 1, tail.n - ret_name->n - 1) : KAP_STR("");
}

/* --- Creating an alert --- */

/* The distinct topics that get an alert. Each responder and the default have up to two. */
struct topics {
    struct kap_str v[2 * (KAP_OPSGENIE_RESPONDERS_MAX + 1)];
    size_t n;
    /* The last responder that is unknown, ambiguous or left out, and a sentence that says so. Both are empty if there
     * is none. */
    struct kap_str unknown, warning;
};

static void add_topic(struct topics *all, struct kap_str topic)
{
    for (size_t i = 0; i < all->n; i++)
        if (kap_str_eq(all->v[i], topic))
            return;
    all->v[all->n++] = topic;
}

static void add_recipient(struct topics *all, const struct kap_recipient *to)
{
    for (size_t i = 0; i < to->n; i++)
        add_topic(all, to->topics[i]);
}

/* Reports a responder that may not be paged. It also becomes a problem, because senders do not read the warning in the
 * response. `why` ends a sentence that begins with the name. The problem ends once its subject is a known name, so a
 * responder that `is_excess` gets another subject. */
static void report_responder(const struct call *call, struct kap_str name, const char *why, struct topics *all,
                             bool is_excess)
{
    all->unknown = name;
    all->warning = kap_str(
        kap_arena_printf(kap_request_arena(call->rq), "the responder \"%.*s\" %s", KAP_STR_ARG(name), why));
    kap_problem_raise(KAP_PROBLEM_RESPONDER_UNKNOWN, is_excess ? KAP_STR("beyond the limit") : name,
                      "%s, so an alert for it went to the default topic", all->warning.p);
}

/* Adds the topics of a responder, and reports it if it is unknown or ambiguous. */
static void add_responder(const struct call *call, struct kap_str name, struct topics *all)
{
    struct kap_arena *arena = kap_request_arena(call->rq);
    const struct kap_recipient to = kap_api_find_recipient(call->api, name, arena);
    add_recipient(all, &to);
    if (to.n == 0 || to.ambiguity)
        report_responder(call, name, kap_api_explain_recipient(&to, arena), all, false);
}

/* Each responder gets the alert. If there is none, or one is unknown or left out, it also goes to the team that its key
 * is named after, which stands for Opsgenie's integration, or else to the default topic of posted alerts. */
static struct topics choose_topics(const struct call *call, const struct kap_opsgenie_alert *request)
{
    struct topics all = { .n = 0 };
    for (size_t i = 0; i < request->nresponders; i++)
        add_responder(call, request->responders[i], &all);
    if (request->first_left_out.n)
        report_responder(call, request->first_left_out,
                         kap_arena_printf(kap_request_arena(call->rq), "is beyond the limit of %d responders",
                                          KAP_OPSGENIE_RESPONDERS_MAX),
                         &all, true);
    if (request->nresponders && all.unknown.n == 0)
        return all;
    const struct kap_str token = kap_request_get_login(call->rq)->token;
    struct kap_recipient team = { .n = 0 };
    if (token.n)
        team = kap_topics_find_recipient(call->api->topics, token, KAP_LOOKUP_TEAM, kap_request_arena(call->rq));
    add_recipient(&all, &team);
    if (team.n == 0 || team.ambiguity)
        add_topic(&all, KAP_STR(KAP_POSTED_TOPIC));
    return all;
}

/* Submits the alert to each of its topics. Fails if none of them has a handler, so that the sender learns that nobody
 * is paged. */
static enum kap_status submit_alert(struct call *call, struct kap_opsgenie_alert *request)
{
    struct kap_open_ended_alert *alert = &request->alert;
    const struct topics topics = choose_topics(call, request);
    const struct kap_str token = kap_request_get_login(call->rq)->token;
    alert->time_ns = alert->since_ns = kap_api_get_arrival_ns(call->api, call->rq);
    call->key = alert->key;
    if (alert->key.n == 0)
        alert->key = kap_str(call->id);
    if (token.n)
        json_object_set_new(alert->labels, "integration", kap_json_tree_str(token));
    if (topics.unknown.n)
        json_object_set_new(alert->labels, "unknown_responder", kap_json_tree_str(topics.unknown));
    KAP_TRY(kap_api_submit_open_ended(call->api, call->rq, alert, topics.v, topics.n, &call->err));
    KAP_TRY(kap_api_await_submitted(call->api, &call->err));
    if (topics.n == 1 && kap_str_is(topics.v[0], KAP_POSTED_TOPIC) &&
        !kap_topics_has_handlers(call->api->topics, topics.v[0]))
        return kap_fail(&call->err, KAP_EINVAL,
                        "the alert is open, but nobody is paged: neither a responder nor the token has the name of a "
                        "topic or a schedule, and the topic " KAP_POSTED_TOPIC " has no handler");
    call->warning = topics.warning.p;
    return KAP_OK;
}

static enum kap_status create_alert(struct call *call)
{
    json_auto_t *body = NULL;
    struct kap_opsgenie_alert request;
    KAP_TRY(kap_opsgenie_parse_body(kap_request_body(call->rq), &body, &call->err));
    KAP_TRY(kap_api_check_senders_ready(call->api, &call->err));
    KAP_TRY(kap_opsgenie_read_alert(body, call->api->definitions, kap_request_arena(call->rq), &request, &call->err));
    const enum kap_status status = submit_alert(call, &request);
    json_decref(request.alert.labels);
    return status;
}

/* --- Changing an alert --- */

/* An alert that is not open is no error. An outdated retry gets 422, as a further one would fail too. */
static enum kap_status translate_refusal(const struct call *call, enum kap_status status)
{
    if (status == KAP_ENOTFOUND)
        return KAP_OK;
    return status == KAP_ESTATE && kap_request_is_retry(call->rq) ? KAP_EINVAL : status;
}

/* Acknowledges the alert in the name of the user who is logged in, or without authentication in that of the body's
 * "user". */
static enum kap_status acknowledge_alert(struct call *call, struct kap_str id)
{
    const struct kap_sym *topic = kap_topics_find_open_alert(call->api->topics, id);
    json_auto_t *body = NULL;
    if (!topic)
        return KAP_OK;
    if (kap_request_body(call->rq).n)
        KAP_TRY(kap_opsgenie_parse_body(kap_request_body(call->rq), &body, &call->err));
    struct kap_row_name row = { kap_sym_str(topic), id };
    struct kap_str by = kap_request_user(call->rq);
    if (kap_str_is(by, KAP_TOKEN_SITE))
        by = kap_str(
            kap_arena_printf(kap_request_arena(call->rq), "token %s", kap_request_get_login(call->rq)->token.p));
    if (by.n == 0)
        by = kap_utf8_cut(kap_str_trim(kap_str(kap_json_get_cstr(body, "user"))), USER_BYTES_MAX);
    const enum kap_status status = kap_alert_acknowledge(
        call->api, call->rq, (struct kap_alert_choice){ .rows = &row, .n = 1 },
        by.n ? by : KAP_STR(KAP_ORIGIN_OPSGENIE), kap_opsgenie_read_text(body, "note", kap_request_arena(call->rq)),
        &call->err);
    return translate_refusal(call, status);
}

static enum kap_status unacknowledge_alert(struct call *call, struct kap_str id)
{
    const struct kap_sym *topic = kap_topics_find_open_alert(call->api->topics, id);
    if (!topic)
        return KAP_OK;
    struct kap_row_name row = { kap_sym_str(topic), id };
    const enum kap_status status = kap_alert_unacknowledge(
        call->api, call->rq, (struct kap_alert_choice){ .rows = &row, .n = 1 }, &call->err);
    return translate_refusal(call, status);
}

static enum kap_status close_alert(struct call *call, struct kap_str id)
{
    KAP_AUTO_BUF struct kap_buf command = { 0 };
    const bool has_waited = kap_request_get_delay_ns(call->rq) > 0;
    kap_command_close(&(struct kap_close){ id, kap_api_get_arrival_ns(call->api, call->rq), has_waited }, &command);
    kap_alerts_send_command(call->api->alerts, kap_buf_str(&command));
    return kap_api_await_submitted(call->api, &call->err);
}

/* Sets the alert's annotation `name` to a member of the body. A text that is empty changes nothing, because
 * Alertmanager would not close an alert whose update was refused. */
static enum kap_status annotate_alert(struct call *call, struct kap_str id, const char *member, const char *name)
{
    json_auto_t *body = NULL;
    KAP_TRY(kap_opsgenie_parse_body(kap_request_body(call->rq), &body, &call->err));
    const struct kap_str text = kap_opsgenie_read_text(body, member, kap_request_arena(call->rq));
    if (text.n == 0)
        return KAP_OK;
    kap_api_submit_annotation(call->api, call->rq, (struct kap_annotation){ id, kap_str(name), text });
    return kap_api_await_submitted(call->api, &call->err);
}

static enum kap_status update_message(struct call *call, struct kap_str id)
{
    return annotate_alert(call, id, "message", "summary");
}

static enum kap_status update_description(struct call *call, struct kap_str id)
{
    return annotate_alert(call, id, "description", "description");
}

static enum kap_status add_note(struct call *call, struct kap_str id)
{
    return annotate_alert(call, id, "note", "note");
}

/* The requests /v2/alerts/IDENTIFIER/ACTION. Opsgenie's libraries differ in whether they update with PUT or POST, so
 * the method does not matter. */
static const struct action {
    const char *name;
    enum kap_status (*run)(struct call *call, struct kap_str id);
} actions[] = {
    { "acknowledge", acknowledge_alert }, { "unacknowledge", unacknowledge_alert }, { "close", close_alert },
    { "message", update_message },        { "description", update_description },    { "notes", add_note },
};

static const struct action *find_action(struct kap_str name)
{
    for (size_t i = 0; i < KAP_COUNT(actions); i++)
        if (kap_str_is(name, actions[i].name))
            return &actions[i];
    return NULL;
}

/* Returns whether the request has waited since before the open alert with this ID reached its present state. */
static bool precedes_alert(const struct call *call, struct kap_str id)
{
    const struct kap_sym *topic = kap_topics_find_open_alert(call->api->topics, id);
    struct kap_alert_timestamps timestamps;
    return topic &&
           kap_topics_get_timestamps(call->api->topics, (struct kap_row_name){ kap_sym_str(topic), id }, &timestamps) &&
           kap_api_request_precedes(call->api, call->rq, &timestamps);
}

/* Returns KAP_ESTATE if the request has waited, and the alert may have changed meanwhile. */
static enum kap_status check_order(struct call *call, struct kap_str id)
{
    KAP_TRY(kap_api_check_no_pause(call->api, call->rq, &call->err));
    if (precedes_alert(call, id))
        return kap_fail(&call->err, KAP_ESTATE, "the alert has changed while this request was waiting");
    return KAP_OK;
}

/* Runs one of the actions. An alert's ID is its alias, so both types of identifier work. The leader puts a close in
 * order with the posts, which may have waited too. */
static enum kap_status change_alert(struct call *call)
{
    struct kap_arena *arena = kap_request_arena(call->rq);
    struct kap_str alias;
    const struct action *action = find_action(split_path(call->rq, &alias));
    if (!action)
        return fail_unsupported(call);
    if (kap_str_is_nocase(kap_request_query(call->rq, "identifierType"), "tiny"))
        return kap_fail(&call->err, KAP_EINVAL, "alerts have no tiny ID here: use identifierType=alias");
    KAP_TRY(kap_api_check_senders_ready(call->api, &call->err));
    call->key = kap_opsgenie_make_key(alias, arena);
    const struct kap_str id = kap_open_ended_make_id(KAP_ORIGIN_OPSGENIE, call->key, arena);
    if (action->run == close_alert)
        return close_alert(call, id);
    const enum kap_status status = check_order(call, id);
    return status == KAP_OK ? action->run(call, id) : translate_refusal(call, status);
}

/* --- Heartbeats --- */

static enum kap_status ping_heartbeat(struct call *call)
{
    struct kap_str name;
    if (!kap_str_is(split_path(call->rq, &name), "ping"))
        return fail_unsupported(call);
    KAP_TRY(kap_api_check_senders_ready(call->api, &call->err));
    KAP_TRY(kap_api_submit_ping(call->api, call->rq, name, &call->err));
    return kap_api_await_submitted(call->api, &call->err);
}

/* --- The routes --- */

/* Handles /v2/alerts and the paths below it. Only POST creates an alert. */
static void handle_alerts(void *api, struct kap_request *rq)
{
    struct call call = begin_call(api, rq);
    const bool creates = kap_request_tail(rq).n == 0 && strcmp(kap_request_method(rq), "POST") == 0;
    finish_call(&call, creates ? create_alert(&call) : change_alert(&call), "Request will be processed");
}

/* Handles GET /v2/alerts/requests/ID. A request that got 202 has been executed, so the result is always a success. */
static void show_request(void *api, struct kap_request *rq)
{
    struct call call = begin_call(api, rq);
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    struct kap_json j;
    if (!decode_request_id(kap_api_get_sender_tail(rq), &key)) {
        reply(&call, 404, "message", "this is not the requestId of a response");
        return;
    }
    kap_reply_json(rq, &j);
    kap_json_object(&j);
    kap_json_member_object(&j, "data");
    kap_json_member_bool(&j, "success", true);
    kap_json_member_bool(&j, "isSuccess", true);
    kap_json_member_cstr(&j, "status", "Processed");
    kap_json_member_str(&j, "alertId", kap_buf_str(&key));
    kap_json_member_str(&j, "alias", kap_buf_str(&key));
    kap_json_object_end(&j);
    finish_reply(&call, 200, &j);
}

static void handle_heartbeats(void *api, struct kap_request *rq)
{
    struct call call = begin_call(api, rq);
    finish_call(&call, ping_heartbeat(&call), "PONG - Heartbeat received");
}

static void refuse_request(void *api, struct kap_request *rq)
{
    struct call call = begin_call(api, rq);
    finish_call(&call, fail_unsupported(&call), NULL);
}

#define FLAGS (KAP_FOR_SENDERS | KAP_ROUTE_NO_AUDIT | KAP_ROUTE_WAITS)

const struct kap_route kap_routes_opsgenie[] = {
    { "POST", "//v2/alerts", handle_alerts, FLAGS, BODY_BYTES_MAX, "*" },
    { "POST", "//v2/alerts/", handle_alerts, FLAGS, BODY_BYTES_MAX, "*" },
    { "PUT", "//v2/alerts/", handle_alerts, FLAGS, BODY_BYTES_MAX, "*" },
    { "GET", "//v2/alerts/requests/", show_request, FLAGS, BODY_BYTES_MAX, "*" },
    { "HEAD", "//v2/heartbeats/", handle_heartbeats, FLAGS, BODY_BYTES_MAX, "*" },
    { "GET", "//v2/heartbeats/", handle_heartbeats, FLAGS, BODY_BYTES_MAX, "*" },
    { "POST", "//v2/heartbeats/", handle_heartbeats, FLAGS, BODY_BYTES_MAX, "*" },
    { "PUT", "//v2/heartbeats/", handle_heartbeats, FLAGS, BODY_BYTES_MAX, "*" },
    { "PATCH", "//v2/heartbeats/", handle_heartbeats, FLAGS, BODY_BYTES_MAX, "*" },
    { "GET", "//v2/", refuse_request, FLAGS, BODY_BYTES_MAX, "*" },
    { "POST", "//v2/", refuse_request, FLAGS, BODY_BYTES_MAX, "*" },
    { "PUT", "//v2/", refuse_request, FLAGS, BODY_BYTES_MAX, "*" },
    { "PATCH", "//v2/", refuse_request, FLAGS, BODY_BYTES_MAX, "*" },
    { "DELETE", "//v2/", refuse_request, FLAGS, BODY_BYTES_MAX, "*" },
    { 0 },
};
