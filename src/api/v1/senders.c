/* Implements senders.h by commands to the leader's alert table. */
#include "api/v1/senders.h"

#include "alerts/state/lifecycle/heartbeats.h"
#include "alerts/state/lifecycle/posted.h"
#include "alerts/state/topics/routing.h"
#include "api/v1/resource.h"
#include "cluster/alerts/alerts_api.h"
#include "cluster/input/writes.h"
#include "cluster/membership/cluster.h"
#include "oncall/oncall.h"

#include <ctype.h>

/* The first protocol between members that has heartbeats, the topics of schedules and the command to close an alert. */
enum { SENDERS_PROTOCOL = 8 };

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

static struct kap_str find_exact_topic(const struct kap_api *api, struct kap_str name, struct kap_arena *arena)
{
    struct kap_str schedule = kap_topic_get_schedule(name);
    if (schedule.n == 0 && !kap_topic_is_anonymous(name) && kap_topics_has_handlers(api->topics, name))
        return name;
    schedule = schedule.n ? schedule : name;
    json_auto_t *definition = kap_id_valid(schedule) ? kap_oncall_get(api->oncall, KAP_ONCALL_SCHEDULE, schedule)
                                                     : NULL;
    return definition ? kap_str(kap_arena_printf(arena, KAP_SCHEDULE_TOPIC_PREFIX "%.*s", KAP_STR_ARG(schedule)))
                      : KAP_STR("");
}

struct kap_str kap_api_find_paged_topic(const struct kap_api *api, struct kap_str name, struct kap_arena *arena)
{
    const struct kap_str exact = find_exact_topic(api, name, arena);
    char *lower = kap_arena_printf(arena, "%.*s", KAP_STR_ARG(name));
    for (char *c = lower; *c; c++)
        *c = (char)tolower((unsigned char)*c);
    return exact.n ? exact : find_exact_topic(api, kap_str(lower), arena);
}

static void send_command(const struct kap_api *api, const struct kap_buf *command)
{
    if (api->cluster_input)
        kap_cluster_input_note_offered_alerts(api->cluster_input);
    kap_alerts_send_command(api->alerts, kap_buf_str(command));
}

enum kap_status kap_api_submit_open_ended(const struct kap_api *api, const struct kap_event *ev, struct kap_error *err)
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
