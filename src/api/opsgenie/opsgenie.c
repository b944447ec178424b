/* The part of Opsgenie's API that senders use, so that they need only another URL and key. It creates, acknowledges and
 * closes alerts below /v2/alerts, and pings heartbeats below /v2/heartbeats. Every other request there is refused with
 * a message that says what is supported.
 *
 * An alert's alias becomes the key of an open-ended alert (alerts/state/events/posted_event.h). These routes can change
 * no other alerts. As in Opsgenie, acknowledging or closing an alert that is not open succeeds and does nothing. */
#include "api/opsgenie/opsgenie.h"

#include "alerts/state/lifecycle/posted.h"
#include "api/opsgenie/opsgenie_alert.h"
#include "api/console/alerts/alert_acknowledge.h"
#include "api/v1/resource.h"
#include "api/v1/senders.h"
#include "base/daemon/problems.h"
#include "base/encoding/json_member.h"
#include "base/numbers/uuid.h"
#include "base/time/duration.h"
#include "cluster/alerts/alerts_api.h"

enum { BODY_BYTES_MAX = 1 << 20, USER_BYTES_MAX = 100, NOTE_BYTES_MAX = 4000 };

/* The state of a request to Opsgenie's API while a route handles it. */
struct call {
    const struct kap_api *api;
    struct kap_request *rq;
    /* The ID in the response. It is also the alias of a new alert that has none. */
    kap_uuid id;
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

/* Responds in Opsgenie's format. The member `key` is "result" for a success, and "message" for an error. */
static void reply(const struct call *call, int status, const char *key, const char *text)
{
    struct kap_json j;
    kap_reply_json(call->rq, &j);
    kap_json_object(&j);
    kap_json_member_cstr(&j, key, text);
    if (call->warning)
        kap_json_member_cstr(&j, "warning", call->warning);
    kap_json_member_f64(&j, "took", (double)kap_request_age_ns(call->rq) / KAP_S);
    kap_json_member_cstr(&j, "requestId", call->id);
    kap_json_object_end(&j);
    kap_reply_body(call->rq, status, NULL);
}

/* Responds with 202 and `result`, or with the error of the call if `status` is a failure. */
static void finish_call(const struct call *call, enum kap_status status, const char *result)
{
    if (status == KAP_OK)
        reply(call, 202, "result", result);
    else
        reply(call, status == KAP_EINVAL ? 422 : kap_api_get_sender_status(status), "message", call->err.msg);
}

static enum kap_status fail_unsupported(struct call *call, const char *advice)
{
    return kap_fail(&call->err, KAP_ENOTFOUND,
                    "of Opsgenie's API, Kapacitor has only the requests that create, acknowledge and close an alert, "
                    "and ping a heartbeat%s",
                    advice);
}

/* Splits the rest of the path, "NAME/ACTION", at its last slash. Returns the action, which may be empty. */
static struct kap_str split_path(const struct kap_request *rq, struct kap_str *ret_name)
{
    const struct kap_str tail = kap_api_get_sender_tail(rq);
    const char *slash = tail.n ? memrchr(tail.p, '/', tail.n) : NULL;
    *ret_name = slash ? kap_strn(tail.p, (size_t)(slash - tail.p)) : tail;
    return slash ? kap_strn(slash + 1, tail.n - ret_name->n - 1) : KAP_STR("");
}

/* Parses the request's body, which some Windows programs begin with a byte-order mark. The caller owns the result. */
static enum kap_status read_body(struct call *call, json_t **ret)
{
    const struct kap_str body = kap_request_body(call->rq);
    const size_t skipped = kap_utf8_bom_length(body);
    if (kap_json_read(kap_strn(body.p + skipped, body.n - skipped), ret, &call->err) == KAP_OK)
        return KAP_OK;
    call->err.status = KAP_EINVAL;
    return kap_wrap(&call->err, "the body is not valid JSON");
}

/* --- Creating an alert --- */

/* The distinct topics that get an alert. Each responder and the default have up to two. */
struct topics {
    struct kap_str v[2 * (KAP_OPSGENIE_RESPONDERS_MAX + 1)];
    size_t n;
    /* The last responder that is unknown or ambiguous, and a sentence that says so. Both are empty if there is none. */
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

/* Adds the topics of a responder. If it is unknown or ambiguous, that becomes a problem, because senders do not read
 * the warning in the response. */
static void add_responder(const struct call *call, struct kap_str name, struct topics *all)
{
    struct kap_arena *arena = kap_request_arena(call->rq);
    const struct kap_recipient to = kap_api_find_recipient(call->api, name, arena);
    add_recipient(all, &to);
    if (to.n && !to.ambiguity)
        return;
    all->unknown = name;
    all->warning = kap_str(
        kap_arena_printf(arena, "the responder \"%.*s\" %s", KAP_STR_ARG(name), kap_api_explain_recipient(&to, arena)));
    kap_problem_raise(KAP_PROBLEM_RESPONDER_UNKNOWN, name, "%s, so an alert for it went to the default topic",
                      all->warning.p);
}

/* Each responder gets the alert. If there is none, or one is unknown, it also goes to the team that its key is named
 * after, which stands for Opsgenie's integration, or else to the default topic of posted alerts. */
static struct topics choose_topics(const struct call *call, const struct kap_opsgenie_alert *request)
{
    struct topics all = { .n = 0 };
    for (size_t i = 0; i < request->nresponders; i++)
        add_responder(call, request->responders[i], &all);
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
    alert->time_ns = alert->since_ns = kap_clock_wall(call->api->clock);
    if (alert->key.n == 0)
        alert->key = kap_str(call->id);
    if (token.n)
        json_object_set_new(alert->labels, "integration", kap_json_tree_str(token));
    if (topics.unknown.n)
        json_object_set_new(alert->labels, "unknown_responder", kap_json_tree_str(topics.unknown));
    KAP_TRY(kap_api_submit_open_ended(call->api, alert, topics.v, topics.n, &call->err));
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
    KAP_TRY(read_body(call, &body));
    KAP_TRY(kap_api_check_senders_ready(call->api, &call->err));
    KAP_TRY(kap_opsgenie_read_alert(body, kap_request_arena(call->rq), &request, &call->err));
    const enum kap_status status = submit_alert(call, &request);
    json_decref(request.alert.labels);
    return status;
}

/* --- Acknowledging and closing an alert --- */

/* Acknowledges the alert in the name of the user who is logged in, or without authentication in that of the body's
 * "user". */
static enum kap_status acknowledge_alert(struct call *call, struct kap_str id)
{
    const struct kap_sym *topic = kap_topics_find_open_alert(call->api->topics, id);
    json_auto_t *body = NULL;
    if (!topic)
        return KAP_OK;
    if (kap_request_body(call->rq).n)
        KAP_TRY(read_body(call, &body));
    struct kap_row_name row = { kap_sym_str(topic), id };
    struct kap_str by = kap_request_user(call->rq);
    if (by.n == 0)
        by = kap_utf8_cut(kap_str_trim(kap_str(kap_json_get_cstr(body, "user"))), USER_BYTES_MAX);
    const enum kap_status status = kap_alert_acknowledge(
        call->api, (struct kap_alert_choice){ .rows = &row, .n = 1 }, by.n ? by : KAP_STR(KAP_ORIGIN_OPSGENIE),
        kap_utf8_cut(kap_str(kap_json_get_cstr(body, "note")), NOTE_BYTES_MAX), &call->err);
    return status == KAP_ENOTFOUND ? KAP_OK : status;
}

static enum kap_status close_alert(struct call *call, struct kap_str id)
{
    KAP_AUTO_BUF struct kap_buf command = { 0 };
    kap_command_close(id, &command);
    kap_alerts_send_command(call->api->alerts, kap_buf_str(&command));
    return kap_api_await_submitted(call->api, &call->err);
}

/* Runs the request /v2/alerts/IDENTIFIER/ACTION. An alert's ID is its alias, so both types of identifier work. */
static enum kap_status change_alert(struct call *call)
{
    struct kap_arena *arena = kap_request_arena(call->rq);
    struct kap_str alias;
    const struct kap_str action = split_path(call->rq, &alias);
    const bool closes = kap_str_is(action, "close");
    if (kap_str_is(action, "notes"))
        return fail_unsupported(call, "; to end alerts, give the handler recovery_action = \"close\"");
    if (!closes && !kap_str_is(action, "acknowledge"))
        return fail_unsupported(call, "");
    if (kap_str_is_nocase(kap_request_query(call->rq, "identifierType"), "tiny"))
        return kap_fail(&call->err, KAP_EINVAL, "alerts have no tiny ID here: use identifierType=alias");
    KAP_TRY(kap_api_check_senders_ready(call->api, &call->err));
    const struct kap_str id = kap_open_ended_make_id(KAP_ORIGIN_OPSGENIE, kap_opsgenie_make_key(alias, arena), arena);
    return closes ? close_alert(call, id) : acknowledge_alert(call, id);
}

/* --- Heartbeats --- */

static enum kap_status ping_heartbeat(struct call *call)
{
    struct kap_str name;
    if (!kap_str_is(split_path(call->rq, &name), "ping"))
        return fail_unsupported(call, "");
    KAP_TRY(kap_api_check_senders_ready(call->api, &call->err));
    KAP_TRY(kap_api_submit_ping(call->api, name, &call->err));
    return kap_api_await_submitted(call->api, &call->err);
}

/* --- The routes --- */

/* Handles POST to /v2/alerts and to the paths below it. */
static void handle_alerts(void *api, struct kap_request *rq)
{
    struct call call = begin_call(api, rq);
    finish_call(&call, kap_request_tail(rq).n ? change_alert(&call) : create_alert(&call), "Request will be processed");
}

static void handle_heartbeats(void *api, struct kap_request *rq)
{
    struct call call = begin_call(api, rq);
    finish_call(&call, ping_heartbeat(&call), "PONG - Heartbeat received");
}

static void refuse_request(void *api, struct kap_request *rq)
{
    struct call call = begin_call(api, rq);
    finish_call(&call, fail_unsupported(&call, ""), NULL);
}

#define FLAGS (KAP_FOR_SENDERS | KAP_ROUTE_NO_AUDIT | KAP_ROUTE_WAITS)

const struct kap_route kap_routes_opsgenie[] = {
    { "POST", "//v2/alerts", handle_alerts, FLAGS, BODY_BYTES_MAX, "*" },
    { "POST", "//v2/alerts/", handle_alerts, FLAGS, BODY_BYTES_MAX, "*" },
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
