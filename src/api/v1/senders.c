/* Implements senders.h by commands to the leader's alert table. */
#include "api/v1/senders.h"

#include "alerts/state/lifecycle/heartbeats.h"
#include "alerts/state/lifecycle/posted.h"
#include "alerts/state/topics/routing.h"
#include "api/v1/resource.h"
#include "cluster/alerts/alerts_api.h"
#include "cluster/input/writes.h"
#include "cluster/membership/cluster.h"

/* The first protocol between members that has heartbeats, the topics of schedules and the command to close an alert. */
enum { SENDERS_PROTOCOL = 8 };
/* The first protocol whose members have personal schedules. */
enum { PEOPLE_PROTOCOL = 9 };

enum kap_status kap_api_check_senders_ready(const struct kap_api *api, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf why = { 0 };
    if (kap_api_is_waiting(api, true, &why))
        return kap_fail(err, KAP_ESTATE, "%s", why.p);
    if (kap_cluster_has_older_member(api->cluster, SENDERS_PROTOCOL))
        return kap_fail(err, KAP_ESTATE, "this works once all members are upgraded");
    return KAP_OK;
}

struct kap_str kap_api_get_sender_tail(const struct kap_request *rq)
{
    const struct kap_str tail = kap_request_tail(rq);
    return kap_strn(tail.p, tail.n - kap_str_has_suffix(tail, KAP_STR("/")));
}

struct kap_recipient kap_api_find_recipient(const struct kap_api *api, struct kap_str name, struct kap_arena *arena)
{
    const struct kap_recipient to = kap_topics_find_recipient(api->topics, name, KAP_LOOKUP_TEAM_OR_PERSON, arena);
    const bool has_person = to.n && kap_schedule_is_personal(kap_topic_get_schedule(to.topics[to.n - 1]));
    return has_person && kap_cluster_has_older_member(api->cluster, PEOPLE_PROTOCOL)
               ? kap_topics_find_recipient(api->topics, name, KAP_LOOKUP_TEAM, arena)
               : to;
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

static enum kap_status submit_event(const struct kap_api *api, const struct kap_event *ev, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf command = { 0 };
    if (kap_topics_count_open_rows(api->topics) >= KAP_OPEN_ENDED_ROWS_MAX &&
        kap_topics_get_row_level(api->topics, (struct kap_row_name){ ev->topic, ev->id }) == KAP_LEVEL_OK)
        return kap_fail(err, KAP_ELIMIT, "%d alerts are open, and this one would never expire: end some first",
                        KAP_OPEN_ENDED_ROWS_MAX);
    kap_command_post(ev, 0, KAP_NO_EXPIRY_NS, &command);
    send_command(api, &command);
    return KAP_OK;
}

enum kap_status kap_api_submit_open_ended(const struct kap_api *api, const struct kap_open_ended_alert *alert,
                                          const struct kap_str *topics, size_t n, struct kap_error *err)
{
    struct kap_open_ended_alert copy = *alert;
    enum kap_status status = KAP_OK;
    for (size_t i = 0; i < n && status == KAP_OK; i++) {
        copy.topic = topics[i];
        struct kap_event *ev = kap_open_ended_event_new(&copy);
        status = submit_event(api, ev, err);
        kap_event_unref(ev);
    }
    return status;
}

enum kap_status kap_api_submit_ping(const struct kap_api *api, struct kap_str name, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf command = { 0 };
    struct kap_heartbeat_status status;
    if (!kap_topics_get_heartbeat(api->topics, name, &status))
        return kap_fail(err, KAP_ENOTFOUND, "there is no heartbeat \"%.*s\": declare it first",
                        KAP_STR_ARG(kap_utf8_cut(name, 200)));
    kap_command_ping(name, kap_clock_wall(api->clock), &command);
    send_command(api, &command);
    return KAP_OK;
}

enum kap_status kap_api_await_submitted(const struct kap_api *api, struct kap_error *err)
{
    return kap_alerts_await_commands(api->alerts)
               ? KAP_OK
               : kap_fail(err, KAP_ESTATE, "the leader of the cluster has not confirmed this yet");
}

int kap_api_get_sender_status(enum kap_status status)
{
    return status == KAP_ESTATE ? 503 : status == KAP_ELIMIT ? 429 : kap_api_http_status(status);
}
