/* Implements POST /api/v2/alerts, which receives alerts from Prometheus, Loki, Grafana, amtool and other clients of an
 * Alertmanager. Older clients post the same list to /api/v1/alerts.
 *
 * Each alert becomes an event, and is sent as a command to the leader, which applies it to the alert table. Its label
 * "alertname" becomes the event's name, the other labels its tags, and the annotations its fields.
 *
 * The event goes to the topic that the label "topic" names, or else to the default topic KAP_POSTED_TOPIC;
 * choose_topic() has the rule. An alert with the member "cell" carries an event that a cell has forwarded
 * (alerts/state/events/forwarded_event.h), which is used instead. */
#include "api/compat/alertmanager/alertmanager.h"

#include "alerts/state/events/labels.h"
#include "alerts/state/events/posted_event.h"
#include "alerts/state/lifecycle/forwarded.h"
#include "alerts/state/topics/recipients.h"
#include "base/daemon/cell_identity.h"
#include "base/time/gotime.h"
#include "base/encoding/json_member.h"
#include "base/encoding/json_repair.h"
#include "base/memory/mem.h"
#include "api/compat/alertmanager/alertmanager_expired.h"
#include "api/compat/routes.h"
#include "api/v1/senders.h"
#include "cluster/alerts/alerts.h"
#include "cluster/input/writes.h"
#include "cluster/alerts/alerts_api.h"
#include "config/config.h"

#include <jansson.h>

/* The memory is measured again after this many alerts of a request. */
enum { ALERTS_PER_MEASUREMENT = 256 };

/* The state of the limits while the alerts of a request are submitted. */
struct admission {
    /* NULL for the server's own alerts, which are never cut or refused. */
    struct kap_request *rq;
    enum kap_memory_pressure pressure;
    struct kap_used_labels used_labels;
    /* The number of alerts that were refused for lack of memory. */
    size_t nrefused;
    /* The request has waited at this member, and a user has ended one of its alerts meanwhile. */
    bool has_waited, is_outdated;
};

/* --- One alert --- */

/* A parsed alert. */
struct posted {
    struct kap_event *event;
    /* When the alert began, or 0 if the sender did not say, and when it ends unless it is posted again. */
    int64_t starts_ns, ends_ns;
};

/* Parses a time member of an alert. Leaves `*ret_ns` unchanged if the member is absent. */
static enum kap_status read_time(const json_t *alert, const char *key, int64_t *ret_ns, struct kap_error *err)
{
    const struct kap_str text = kap_json_get_str(alert, key);
    /* Go encodes an unset time as the year 1. */
    if (text.n == 0 || kap_str_has_prefix(text, KAP_STR("0001-01-01T00:00:00")))
        return KAP_OK;
    const enum kap_status status = strcmp(key, "endsAt") == 0 ? kap_time_parse_end(text, ret_ns, err)
                                                              : kap_time_parse_rfc3339(text, ret_ns, err);
    return status == KAP_OK ? KAP_OK : kap_wrap(err, "%s", key);
}

/* Reads the times of an alert, and sets the time and the duration of its event. Without endsAt, the alert ends after
 * `timeout_ns`. The end is written back to `alert`. */
static enum kap_status read_times(json_t *alert, int64_t now_ns, int64_t timeout_ns, struct posted *ret,
                                  struct kap_error *err)
{
    int64_t starts_ns = 0;
    kap_alertmanager_complete_time(alert, "startsAt");
    kap_alertmanager_complete_time(alert, "endsAt");
    kap_alertmanager_complete_time(alert, "updatedAt");
    KAP_TRY(read_time(alert, "startsAt", &starts_ns, err));
    KAP_TRY(read_time(alert, "endsAt", &ret->ends_ns, err));
    KAP_TRY(read_time(alert, "updatedAt", &now_ns, err));
    if (starts_ns && ret->ends_ns && ret->ends_ns < starts_ns)
        return kap_fail(err, KAP_EINVAL, "start time must be before end time");
    ret->starts_ns = starts_ns; /* A missing start stays 0, so that such posts count as repeats of each other. */
    if (starts_ns == 0)
        starts_ns = ret->ends_ns ? KAP_MIN(ret->ends_ns, now_ns) : now_ns;
    if (ret->ends_ns == 0)
        ret->ends_ns = KAP_MIN(now_ns, INT64_MAX - timeout_ns) + timeout_ns;
    kap_json_set_time(alert, "endsAt", ret->ends_ns);
    ret->event->time_ns = now_ns;
    ret->event->duration_ns = KAP_MAX(now_ns - starts_ns, 0);
    return KAP_OK;
}

/* Returns the topic for an alert whose label "topic" has the value `label`. Many rules use that label for something
 * else, such as a Kafka topic. So it counts only if that topic has handlers, if the default topic has none, or if it
 * names the topic of the server's own alerts. */
static struct kap_str choose_topic(const struct kap_api *api, struct kap_str label, struct kap_arena *arena)
{
    const bool is_meant = kap_str_is(label, KAP_TASK_ALERTS_TOPIC) ||
                          kap_topics_find_recipient(api->topics, label, KAP_LOOKUP_TOPIC, arena).n ||
                          !kap_topics_has_handlers(api->topics, KAP_STR(KAP_POSTED_TOPIC));
    return is_meant ? label : KAP_STR(KAP_POSTED_TOPIC);
}

/* Puts the event into `topic`, which also sets its ID and tags. Returns true if an alert with that ID is open there. */
static bool set_topic_and_check_open(const struct kap_api *api, struct kap_str topic, struct kap_event *ev,
                                     json_t *labels)
{
    struct kap_event_state state;
    ev->topic = kap_arena_str(ev->arena, topic);
    kap_posted_event_set_labels(ev, labels);
    return kap_topics_get_state(api->topics, topic, ev->id, &state, NULL) && state.level != KAP_LEVEL_OK;
}

bool kap_api_is_alert_open(const struct kap_api *api, json_t *labels)
{
    struct kap_event *ev = kap_event_new();
    ev->task = kap_json_get_str(labels, "alertname");
    const bool is_open = set_topic_and_check_open(api, kap_json_get_str(labels, "topic"), ev, labels);
    kap_event_unref(ev);
    return is_open;
}

/* Sets the topic, the ID and the tags of an event. If the alert is already open in the other possible topic, it stays
 * there, so that defining or removing handlers does not move it. A reserved topic is never possible. */
static void assign_topic(const struct kap_api *api, struct kap_event *ev, json_t *labels)
{
    const struct kap_str label = kap_json_get_str(labels, "topic"), fallback = KAP_STR(KAP_POSTED_TOPIC);
    const bool has_choice = label.n && !kap_topic_is_reserved(label);
    const struct kap_str topic = has_choice ? choose_topic(api, label, ev->arena) : fallback;
    if (!has_choice || !set_topic_and_check_open(api, kap_str_eq(topic, label) ? fallback : label, ev, labels))
        (void)set_topic_and_check_open(api, topic, ev, labels);
}

/* Validates the JSON of one alert, and fills in `ret` and its event. An alert whose end has passed gets the level
 * OK. */
static enum kap_status read_alert(const struct kap_api *api, struct admission *limits, json_t *alert, int64_t now_ns,
                                  struct posted *ret, struct kap_error *err)
{
    json_t *labels = json_object_get(alert, "labels"), *v;
    struct kap_event *ev = ret->event;
    const char *name;
    size_t nlabels = 0;
    if (!json_is_object(labels))
        return kap_fail(err, KAP_EINVAL, "the labels of an alert are an object");
    json_object_foreach(labels, name, v)
    {
        if (json_is_null(v)) /* Go reads it as an empty text. */
            json_object_set_new(labels, name, json_string(""));
        else if (!json_is_string(v))
            return kap_fail(err, KAP_EINVAL, "the label \"%s\" is no text", name);
        else
            nlabels += json_string_length(v) > 0;
    }
    if (nlabels == 0)
        return kap_fail(err, KAP_EINVAL, "at least one label pair required");
    const struct kap_config_alert *settings = kap_config_section(api->config, "alert");
    KAP_TRY(read_times(alert, now_ns, settings->resolve_timeout_ns, ret, err));
    if (limits->rq)
        kap_api_cut_posted(limits->rq, alert, limits->pressure, &limits->used_labels);
    labels = json_object_get(alert, "labels");
    const struct kap_str alertname = kap_json_get_str(labels, "alertname");
    ev->task = ev->name = kap_arena_str(ev->arena, alertname);
    ev->node = ev->run = KAP_STR(KAP_POSTED_RUN);
    ev->category = KAP_STR("");
    ev->recoverable = ev->reports_all_changes = true;
    assign_topic(api, ev, labels);
    ev->level = ret->ends_ns <= ev->time_ns ? KAP_LEVEL_OK : kap_labels_get_level(ev->tags);
    kap_posted_event_set_fields(ev, alert);
    kap_labels_set_texts(ev);
    return KAP_OK;
}

/* --- The request --- */

/* The time in which a cell ends an alert that a user has ended at its top. */
#define FOLLOWING_NS (30 * KAP_S)
/* Requests that have waited together are executed within this time. */
#define ORDER_MARGIN_NS (2 * KAP_S)

/* Returns whether a cell repeats an alert that a user has ended here. The cell needs some seconds to learn of that
 * (server/kafka/top_sync.h). A new failure has a later start. A repetition after FOLLOWING_NS shows that the cell has
 * kept the alert, as it does with its own problems. */
static bool repeats_ended_alert(const struct kap_api *api, const struct posted *alert, int64_t now_ns)
{
    const struct kap_event *ev = alert->event;
    struct kap_event_state state;
    return alert->starts_ns &&
           (kap_event_is_forwarded(ev) || kap_labels_are_from_cell(ev->tags, ev->fields, ev->nfields)) &&
           kap_topics_get_state(api->topics, ev->topic, ev->id, &state, ev->arena) && state.level == KAP_LEVEL_OK &&
           kap_labels_find_ending_user(ev->id, state.message).n && now_ns - state.time_ns < FOLLOWING_NS &&
           alert->starts_ns <= state.time_ns - state.duration_ns;
}

/* Returns whether a user has ended the alert while its firing post waited at this member. An end of the last moments
 * may have waited too, and may be the older statement. */
static bool precedes_end_by_user(const struct kap_api *api, const struct kap_event *ev, int64_t arrived_ns)
{
    const int64_t settled_ns = kap_clock_wall(api->clock) - ORDER_MARGIN_NS;
    struct kap_event_state state;
    return ev->level != KAP_LEVEL_OK && arrived_ns < settled_ns &&
           kap_topics_get_state(api->topics, ev->topic, ev->id, &state, ev->arena) && state.level == KAP_LEVEL_OK &&
           kap_labels_find_ending_user(ev->id, state.message).n && arrived_ns < state.time_ns &&
           state.time_ns < settled_ns;
}

/* Parses one alert and sends it to the leader, without waiting. */
static enum kap_status submit_alert(const struct kap_api *api, struct admission *limits, json_t *json, int64_t now_ns,
                                    struct kap_error *err)
{
    struct posted alert = { .event = kap_event_new() };
    enum kap_status st = read_alert(api, limits, json, now_ns, &alert, err);
    if (st == KAP_OK && limits->rq) {
        st = kap_api_admit_posted(api, limits->rq, alert.event, json_object_get(json, "labels"), limits->pressure, err);
        limits->nrefused += st != KAP_OK;
    }
    if (st == KAP_OK && precedes_end_by_user(api, alert.event, now_ns)) {
        limits->is_outdated = true;
    } else if (st == KAP_OK && !repeats_ended_alert(api, &alert, now_ns)) {
        if (limits->rq)
            kap_expired_posts_check(limits->rq, alert.event, alert.starts_ns, alert.ends_ns,
                                    kap_clock_mono(api->clock));
        const int64_t waited_ns = limits->has_waited ? KAP_MAX(kap_clock_wall(api->clock) - now_ns, 0) : 0;
        kap_api_send_post(api, &(struct kap_post){ alert.event, alert.starts_ns, alert.ends_ns, waited_ns });
    }
    kap_event_unref(alert.event);
    return st;
}

/* Sends the event that a cell has put into an alert to the leader, without waiting. An alert without one only ends a
 * level for servers that ignore the member "cell". */
static enum kap_status submit_forwarded_event(const struct kap_api *api, const json_t *json, int64_t now_ns,
                                              struct kap_error *err)
{
    const json_t *member = json_object_get(json, KAP_CELL_KEY);
    const struct kap_forwarding_cell cell = { kap_json_get_str(member, "number"), kap_json_get_str(member, "url") };
    const struct kap_str text = kap_json_get_str(member, "event");
    const struct kap_str label = kap_json_get_str(json_object_get(json, "labels"), "topic");
    struct kap_forwarded_post post = { .expires_ns = KAP_NO_EXPIRY_NS };
    struct posted alert = { 0 };
    KAP_AUTO_BUF struct kap_buf command = { 0 };
    if (text.n == 0)
        return KAP_OK;
    KAP_TRY(read_time(json, "startsAt", &alert.starts_ns, err));
    KAP_TRY(read_time(json, "endsAt", &post.expires_ns, err));
    KAP_TRY(read_time(member, "noDataSince", &post.no_data_ns, err));
    KAP_TRY(read_time(member, "startedAt", &post.started_ns, err));
    const struct kap_str topic = label.n && !kap_topic_is_reserved(label) ? label : KAP_STR(KAP_POSTED_TOPIC);
    KAP_TRY(kap_forwarded_event_read(text, cell, topic, &post.ev, err));
    alert.event = post.ev;
    post.no_data_ns = KAP_MIN(KAP_MAX(post.no_data_ns, 0), now_ns);
    if (!repeats_ended_alert(api, &alert, now_ns)) {
        kap_command_forward(&post, &command);
        kap_alerts_send_command(api->alerts, kap_buf_str(&command));
    }
    kap_event_unref(post.ev);
    return KAP_OK;
}

/* Returns whether the alert comes from a cell. */
static bool is_forwarded(const json_t *json)
{
    return json_object_get(json_object_get(json, KAP_CELL_KEY), "number");
}

/* Go ignores the case of a member's name, so a sender whose structs have no tags may write "Labels". */
static void normalize_member_names(json_t *alerts)
{
    static const char *const names[] = { "labels", "annotations", "startsAt", "endsAt", "generatorURL" };
    for (size_t i = 0; i < json_array_size(alerts); i++)
        kap_json_name_members(json_array_get(alerts, i), names, KAP_COUNT(names));
}

/* Checks that all alerts have the member "labels", as Alertmanager's OpenAPI document requires, before any is
 * submitted. Returns false after responding with an error. */
static bool check_required_members(struct kap_request *rq, const json_t *alerts)
{
    for (size_t i = 0; i < json_array_size(alerts); i++) {
        if (json_object_get(json_array_get(alerts, i), "labels"))
            continue;
        const char *why = kap_arena_printf(kap_request_arena(rq), "%zu.labels in body is required", i);
        kap_alertmanager_refuse_invalid(rq, 422, 602, why);
        return false;
    }
    return true;
}

/* Submits all valid alerts, which arrived `delay_ns` ago, and appends the errors of the others to `errors`. Of
 * the refusals for lack of memory, only the first is appended. */
static void submit_alerts(const struct kap_api *api, struct admission *limits, json_t *alerts, int64_t delay_ns,
                          struct kap_buf *errors)
{
    /* The kernel measures the delay in ticks. If the arrival were dated too early, a resolution that ends at the moment
     * of its sending would count as a firing post. */
    const int64_t longest_tick_ns = 10 * KAP_MS;
    const int64_t now_ns = kap_clock_wall(api->clock) - KAP_MAX(delay_ns - longest_tick_ns, 0);
    struct kap_error err;
    bool has_leader = true;
    limits->has_waited = delay_ns > 0;
    limits->used_labels.definitions = api->definitions;
    for (size_t i = 0; i < json_array_size(alerts); i++) {
        if (limits->rq && i % ALERTS_PER_MEASUREMENT == 0) {
            /* Alerts take their memory only when the leader has applied them. */
            has_leader = has_leader && (i == 0 || kap_alerts_await_commands(api->alerts));
            limits->pressure = kap_budget_measure_process(api->engine);
        }
        const size_t nrefused = limits->nrefused;
        json_t *alert = json_array_get(alerts, i);
        const enum kap_status status = is_forwarded(alert) ? submit_forwarded_event(api, alert, now_ns, &err)
                                                           : submit_alert(api, limits, alert, now_ns, &err);
        if (status != KAP_OK && (nrefused == 0 || nrefused == limits->nrefused))
            kap_buf_addf(errors, "%s%s", errors->n ? "; " : "", err.msg);
    }
    kap_used_labels_done(&limits->used_labels);
}

void kap_api_post_alerts(const struct kap_api *api, json_t *alerts)
{
    KAP_AUTO_BUF struct kap_buf errors = { 0 };
    submit_alerts(api, &(struct admission){ 0 }, alerts, 0, &errors);
}

/* Responds to a successful post. Only version 1 of the API has a body. */
static void reply_success(struct kap_request *rq)
{
    if (kap_str_is(kap_request_path(rq), "/api/v1/alerts")) {
        kap_buf_adds(kap_request_out(rq), "{\"status\":\"success\"}");
        kap_reply_body(rq, 200, NULL);
    } else {
        kap_reply(rq, 200);
    }
}

/* Submits the alerts, waits for the leader's confirmation, and responds. */
static void submit_and_respond(const struct kap_api *api, struct kap_request *rq, json_t *alerts)
{
    KAP_AUTO_BUF struct kap_buf errors = { 0 };
    struct admission limits = { .rq = rq };
    submit_alerts(api, &limits, alerts, kap_request_get_delay_ns(rq), &errors);
    if (!kap_alerts_await_commands(api->alerts))
        kap_alertmanager_refuse_invalid(rq, 503, 503, "the leader of the cluster has not confirmed the alerts yet");
    else if (limits.is_outdated)
        kap_alertmanager_refuse_invalid(
            rq, 503, 503, "a user has ended an alert while the request waited; repeat it if the alert still fires");
    else if (errors.n)
        kap_alertmanager_refuse(rq, limits.nrefused ? 429 : 400, errors.p); /* The other alerts were accepted. */
    else
        reply_success(rq);
}

static void post_alerts(void *ctx, struct kap_request *rq)
{
    const struct kap_str body = kap_request_body(rq);
    /* Alertmanager ignores what follows the list, and takes null for an empty one. */
    json_auto_t *alerts = json_loadb(body.p, body.n, JSON_DECODE_ANY | JSON_DISABLE_EOF_CHECK, NULL);
    KAP_AUTO_BUF struct kap_buf problem = { 0 };
    const struct kap_api *api = ctx;
    if (!alerts)
        alerts = kap_json_read_repaired(body);
    if (api->cluster_input)
        kap_cluster_input_note_offered_alerts(api->cluster_input);
    if (kap_api_is_waiting(api, true, &problem)) {
        kap_alertmanager_refuse_invalid(rq, 503, 503, problem.p);
    } else if (json_is_array(alerts) || json_is_null(alerts)) {
        normalize_member_names(alerts);
        if (check_required_members(rq, alerts))
            submit_and_respond(ctx, rq, alerts);
    } else if (alerts) {
        kap_alertmanager_refuse_invalid(rq, 400, 400, "a list of alerts is wanted");
    } else if (body.n == 0) {
        kap_alertmanager_refuse_invalid(rq, 422, 602, "alerts in body is required");
    } else {
        kap_buf_adds(&problem, "invalid json: ");
        kap_json_describe_error(body, &problem);
        kap_alertmanager_refuse_invalid(rq, 400, 400, problem.p);
    }
}

const struct kap_route kap_routes_alertmanager_alerts[] = {
    { "POST", "//api/v2/alerts", post_alerts, KAP_FOR_API | KAP_FOR_SENDERS | KAP_ROUTE_NO_AUDIT | KAP_ROUTE_WAITS, 0 },
    { "POST", "//api/v1/alerts", post_alerts, KAP_FOR_API | KAP_FOR_SENDERS | KAP_ROUTE_NO_AUDIT | KAP_ROUTE_WAITS, 0 },
    { 0 },
};
