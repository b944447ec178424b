/* Implements senders.h by commands to the leader's alert table. */
#include "api/v1/senders.h"

#include "alerts/state/lifecycle/heartbeats.h"
#include "alerts/state/lifecycle/posted.h"
#include "alerts/state/table/table.h"
#include "alerts/state/topics/routing.h"
#include "api/v1/ping_outcome.h"
#include "api/v1/posted_limits.h"
#include "api/v1/repeated_requests.h"
#include "api/v1/resource.h"
#include "base/daemon/problems.h"
#include "base/encoding/json_member.h"
#include "base/time/pauses.h"
#include "cluster/alerts/alerts.h"
#include "cluster/alerts/alerts_api.h"
#include "cluster/input/writes.h"
#include "storage/stall.h"
#include "stream/engine/budget.h"
#include "stream/runtime/supplements.h"

enum {
    /* While memory is short, the value of an open-ended alert's label is cut to this many bytes. */
    SHORT_LABEL_BYTES = 200,
    /* A topic can have this many open alerts even beyond the limits of check_room(), so that a flood for one team does
     * not stop the pages of the others. */
    SPARE_ALERTS = 100,
};

enum kap_status kap_api_check_senders_ready(const struct kap_api *api, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf why = { 0 };
    if (kap_api_is_waiting(api, true, &why))
        return kap_fail(err, KAP_ESTATE, "%s", why.p);
    return KAP_OK;
}

bool kap_api_request_precedes(const struct kap_api *api, const struct kap_request *rq,
                              const struct kap_alert_timestamps *timestamps)
{
    return kap_request_get_delay_ns(rq) && kap_alert_timestamps_latest(timestamps) > kap_api_get_arrival_ns(api, rq);
}

enum kap_status kap_api_check_no_pause(const struct kap_api *api, const struct kap_request *rq, struct kap_error *err)
{
    const int64_t waited_ns = kap_request_get_delay_ns(rq);
    if (waited_ns && api->cluster_input && kap_cluster_input_has_members(api->cluster_input) &&
        kap_pauses_find_longest(kap_clock_mono(&kap_clock_system) - waited_ns))
        return kap_fail(err, KAP_ESTATE,
                        "this member was suspended while the request was waiting, so check the alert and try again");
    return KAP_OK;
}

int kap_api_get_outdated_status(const struct kap_request *rq)
{
    return kap_request_is_retry(rq) ? 422 : 503;
}

struct kap_str kap_api_get_sender_tail(const struct kap_request *rq)
{
    const struct kap_str tail = kap_request_tail(rq);
    return kap_strn(tail.p, tail.n - kap_str_has_suffix(tail, KAP_STR("/")));
}

struct kap_recipient kap_api_find_recipient(const struct kap_api *api, struct kap_str name, struct kap_arena *arena)
{
    return kap_topics_find_recipient(api->topics, name, KAP_LOOKUP_TEAM_OR_PERSON, arena);
}

const char *kap_api_explain_recipient(const struct kap_recipient *to, struct kap_arena *arena)
{
    return to->ambiguity ? kap_arena_printf(arena, "is ambiguous, because it could mean %s", to->ambiguity)
                         : "is neither a topic with handlers nor a schedule, nor the name of a person";
}

static void send_command(const struct kap_api *api, const struct kap_buf *command)
{
    if (api->cluster_input)
        kap_cluster_input_note_offered_alerts(api->cluster_input);
    kap_alerts_send_command(api->alerts, kap_buf_str(command));
}

/* --- Open-ended alerts, and their limits --- */

static bool is_by_person(const struct kap_open_ended_alert *alert)
{
    return strcmp(alert->origin, KAP_ORIGIN_PERSON) == 0;
}

/* Returns a name for the program that has sent the request: "USER/TOKEN", or its user, or without a login the label
 * `source` of its alert. `labels` may be NULL. The result is in the request's arena. */
static struct kap_str name_sender(struct kap_request *rq, const json_t *labels)
{
    const struct kap_str user = kap_request_user(rq), token = kap_request_get_login(rq)->token;
    const struct kap_str source = kap_utf8_cut(kap_json_get_str(labels, "source"), SHORT_LABEL_BYTES);
    if (token.n)
        return kap_str(kap_arena_printf(kap_request_arena(rq), "%.*s/%.*s", KAP_STR_ARG(user), KAP_STR_ARG(token)));
    return kap_arena_str(kap_request_arena(rq), user.n ? user : source.n ? source : KAP_STR("anonymous"));
}

/* Cuts a text, and the values of `labels` unless that is NULL, to the lengths for a shortage of memory. Raises a
 * problem if something is lost. */
static void cut_texts(struct kap_request *rq, struct kap_str *text, json_t *labels)
{
    const struct kap_str sender = name_sender(rq, labels);
    bool has_cut = text->n > KAP_SHORT_TEXT_BYTES;
    if (has_cut)
        *text = kap_str(kap_arena_printf(kap_request_arena(rq), "%.*s [cut, because Kapacitor is short of memory]",
                                         KAP_STR_ARG(kap_utf8_cut(*text, KAP_SHORT_TEXT_BYTES))));
    for (void *it = json_object_iter(labels); it; it = json_object_iter_next(labels, it)) {
        const struct kap_str value = kap_json_text(json_object_iter_value(it));
        if (value.n <= SHORT_LABEL_BYTES)
            continue;
        json_object_iter_set_new(labels, it, kap_json_tree_str(kap_utf8_cut(value, SHORT_LABEL_BYTES)));
        has_cut = true;
    }
    if (has_cut)
        kap_problem_raise(KAP_PROBLEM_TEXTS_CUT, sender,
                          "the long texts in the alerts of the sender %s are cut, because memory is short", sender.p);
}

/* Returns KAP_ELIMIT if the event would open an alert while 85 % of the memory is in use, or one that never expires
 * while KAP_OPEN_ENDED_ROWS_MAX alerts are open. A topic with fewer than SPARE_ALERTS open alerts is exempt. */
static enum kap_status check_room(const struct kap_api *api, const struct kap_event *ev,
                                  enum kap_memory_pressure pressure, struct kap_error *err)
{
    const size_t nopen = kap_topics_count_open_rows(api->topics);
    if ((pressure != KAP_MEMORY_EXHAUSTED && (nopen < KAP_OPEN_ENDED_ROWS_MAX || !kap_event_is_open_ended(ev))) ||
        kap_topics_count_open_in_topic(api->topics, ev->topic) < SPARE_ALERTS ||
        kap_topics_get_row_level(api->topics, (struct kap_row_name){ ev->topic, ev->id }) != KAP_LEVEL_OK)
        return KAP_OK;
    if (pressure == KAP_MEMORY_EXHAUSTED)
        return kap_fail(err, KAP_ELIMIT, "memory is exhausted, and %zu alerts are open: end some first", nopen);
    return kap_fail(err, KAP_ELIMIT, "%zu alerts are open, and this one would never expire: end some first", nopen);
}

static void report_refusal(struct kap_str sender, struct kap_str topic, const char *why)
{
    kap_problem_raise(KAP_PROBLEM_ALERTS_REFUSED, sender, "an alert of the sender %s for %.*s was refused: %s",
                      sender.p, KAP_STR_ARG(topic), why);
}

void kap_api_send_post(const struct kap_api *api, const struct kap_post *post)
{
    KAP_AUTO_BUF struct kap_buf command = { 0 };
    if (post->waited_ns && !kap_saving_has_older_reader())
        kap_command_waited_post(post, &command);
    else
        kap_command_post(post->ev, post->starts_ns, post->ends_ns, &command);
    send_command(api, &command);
}

/* Passes the alert to the leader for its topic, if check_room() accepts it or a person has raised it. */
static enum kap_status submit_to_topic(const struct kap_api *api, const struct kap_open_ended_alert *alert,
                                       int64_t waited_ns, enum kap_memory_pressure pressure, struct kap_error *err)
{
    struct kap_event *ev = kap_open_ended_event_new(alert);
    const enum kap_status status = is_by_person(alert) ? KAP_OK : check_room(api, ev, pressure, err);
    if (status == KAP_OK)
        kap_api_send_post(api, &(struct kap_post){ ev, 0, KAP_NO_EXPIRY_NS, waited_ns });
    kap_event_unref(ev);
    return status;
}

enum kap_status kap_api_submit_open_ended(const struct kap_api *api, struct kap_request *rq,
                                          const struct kap_open_ended_alert *alert, const struct kap_str *topics,
                                          size_t n, struct kap_error *err)
{
    const enum kap_memory_pressure pressure = kap_budget_measure_process(api->engine);
    struct kap_open_ended_alert copy = *alert;
    enum kap_status status = KAP_OK;
    if (pressure != KAP_MEMORY_AMPLE && !is_by_person(alert))
        cut_texts(rq, &copy.description, copy.labels);
    for (size_t i = 0; i < n; i++) {
        copy.topic = topics[i];
        if (submit_to_topic(api, &copy, kap_request_get_delay_ns(rq), pressure, err) == KAP_OK)
            continue;
        report_refusal(name_sender(rq, alert->labels), topics[i], err->msg);
        status = err->status;
    }
    return status;
}

void kap_api_submit_annotation(const struct kap_api *api, struct kap_request *rq, struct kap_annotation annotation)
{
    KAP_AUTO_BUF struct kap_buf command = { 0 };
    if (kap_budget_measure_process(api->engine) != KAP_MEMORY_AMPLE)
        cut_texts(rq, &annotation.text, NULL);
    kap_command_annotate(&annotation, &command);
    send_command(api, &command);
}

/* --- The limits of posted alerts --- */

void kap_api_cut_posted(struct kap_request *rq, json_t *alert, enum kap_memory_pressure pressure,
                        struct kap_used_labels *used)
{
    if (!kap_posted_alert_cut(alert, pressure != KAP_MEMORY_AMPLE, used))
        return;
    const struct kap_str sender = name_sender(rq, json_object_get(alert, "labels"));
    kap_problem_raise(
        KAP_PROBLEM_TEXTS_CUT, sender, "the long texts in the alerts of the sender %s are cut, because %s", sender.p,
        pressure == KAP_MEMORY_AMPLE ? "the alerts are too large: make it send fewer or shorter labels and annotations"
                                     : "memory is short");
}

enum kap_status kap_api_admit_posted(const struct kap_api *api, struct kap_request *rq, const struct kap_event *ev,
                                     const json_t *labels, enum kap_memory_pressure pressure, struct kap_error *err)
{
    if (ev->level == KAP_LEVEL_OK || check_room(api, ev, pressure, err) == KAP_OK)
        return KAP_OK;
    report_refusal(name_sender(rq, labels), ev->topic, err->msg);
    return KAP_ELIMIT;
}

/* --- Pings --- */

enum kap_status kap_api_submit_ping(const struct kap_api *api, struct kap_request *rq, struct kap_str name,
                                    struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf command = { 0 };
    struct kap_heartbeat_status status;
    const bool may_be_loading = *api->is_setting_up;
    const bool is_declared = kap_topics_get_heartbeat(api->topics, name, &status);
    if (!is_declared && may_be_loading)
        return kap_fail(err, KAP_ESTATE, "this server applies its configuration");
    if (!is_declared)
        return kap_fail(err, KAP_ENOTFOUND, "there is no heartbeat \"%.*s\": declare it first",
                        KAP_STR_ARG(kap_utf8_cut(name, 200)));
    const struct kap_ping ping = kap_request_read_ping(rq);
    const int64_t waited_ns = kap_request_get_delay_ns(rq), time_ns = kap_api_get_arrival_ns(api, rq);
    if (ping.outcome == KAP_PING_STARTED)
        return KAP_OK;
    if (ping.outcome == KAP_PING_FAILED)
        kap_command_failed_ping(&(struct kap_failed_ping){ name, kap_str(ping.report), time_ns, waited_ns }, &command);
    else
        kap_command_ping(name, time_ns, &command);
    send_command(api, &command);
    return KAP_OK;
}

/* --- The response --- */

enum kap_status kap_api_await_submitted(const struct kap_api *api, struct kap_error *err)
{
    if (!kap_alerts_await_commands(api->alerts)) {
        KAP_TRY(kap_api_check_senders_ready(api, err));
        return kap_fail(err, KAP_ESTATE, "the leader of the cluster has not confirmed this yet");
    }
    /* A sender does not repeat a request that was accepted, so the request has to survive a power cut. The other
     * members may be down, or lose their power too. */
    if (!kap_disk_is_stalled())
        kap_alerts_await_stored(api->alerts);
    return KAP_OK;
}

int kap_api_get_sender_status(enum kap_status status)
{
    return status == KAP_ESTATE ? 503 : status == KAP_ELIMIT ? 429 : kap_api_http_status(status);
}
