/* Implements alert_escalate.h. The intent has two numbers for each escalation: the hash of its round, and the step that
 * it leaves. */
#include "api/console/alerts/alert_escalate.h"

#include "alerts/state/table/table.h"
#include "api/v1/repeated_requests.h"
#include "base/containers/map.h"
#include "base/data/binary.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "cluster/alerts/alerts_api.h"
#include "history/history.h"
#include "history/responses.h"

struct alert_escalations {
    const struct kap_api *api;
    struct kap_request *rq;
    struct kap_str by;
    /* The intent of all attempts so far. The map has the same, as pointers to a uint64_t by the bytes of the hash. */
    struct kap_buf intent;
    struct kap_map *steps;
    /* The commands and the lines for the history that are still to be sent, each as written by kap_add_str(). */
    struct kap_buf commands, history_lines;
};

static void note_step(struct alert_escalations *all, uint64_t round_hash, uint64_t step)
{
    uint64_t *copy = KAP_ARENA_NEW(kap_request_arena(all->rq), uint64_t);
    *copy = step;
    (void)kap_map_put(all->steps, kap_strn((const char *)&round_hash, sizeof round_hash), copy);
    kap_add_le64(&all->intent, round_hash);
    kap_add_u64(&all->intent, step);
}

struct alert_escalations *alert_escalations_new(const struct kap_api *api, struct kap_request *rq, struct kap_str by)
{
    struct alert_escalations *all = KAP_NEW(struct alert_escalations);
    *all = (struct alert_escalations){ api, rq, by.n ? by : KAP_STR("a user"), .steps = kap_map_new() };
    for (struct kap_reader r = { .in = kap_api_get_earlier_intent(rq) }; r.in.n && !r.bad;) {
        const uint64_t round_hash = kap_get_le64(&r, "round");
        note_step(all, round_hash, kap_get_u64(&r, "step"));
    }
    return all;
}

void alert_escalations_free(struct alert_escalations *all)
{
    kap_buf_done(&all->intent);
    kap_buf_done(&all->commands);
    kap_buf_done(&all->history_lines);
    kap_map_free(all->steps);
    kap_free(all);
}

/* A new round has another hash, so a repetition advances it. Nothing shows whether an earlier attempt has woken
 * anybody in the round before, and a needless page is better than a missed one. */
static uint64_t hash_round(struct kap_str id, const struct kap_listed_escalation *e)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    kap_add_str(&text, kap_sym_str(e->topic));
    kap_add_str(&text, id);
    kap_add_str(&text, kap_sym_str(e->schedule));
    kap_add_u64(&text, e->round);
    return kap_str_hash(kap_buf_str(&text));
}

/* Returns whether the escalation has the step that the request asks for, and adds a command unless it is there already.
 * The leader ignores the command if that of an earlier attempt reaches it first, as both name the same step. */
static bool add_escalation(struct alert_escalations *all, struct kap_str id, const struct kap_listed_escalation *e)
{
    const uint64_t round_hash = hash_round(id, e);
    const uint64_t *earlier_step = kap_map_get(all->steps, kap_strn((const char *)&round_hash, sizeof round_hash));
    if (earlier_step && e->step > *earlier_step)
        return true;
    if (!kap_topics_can_escalate(all->api->topics, e))
        return false;
    if (!earlier_step)
        note_step(all, round_hash, e->step);
    KAP_AUTO_BUF struct kap_buf command = { 0 };
    kap_command_escalate(id, e, &command);
    kap_add_str(&all->commands, kap_buf_str(&command));
    return true;
}

/* Adds the line that says who has escalated the alert. The history shows equal lines of several attempts once. */
static void add_history_line(struct alert_escalations *all, const struct kap_listed_alert *a)
{
    json_auto_t *entries = json_array();
    kap_listed_alert_add_to_silence(a, (struct kap_silence_alert){ .notifies = true, .handed_by = all->by }, entries);
    json_auto_t *response = json_pack("{s:s, s:s, s:s, s:s%, s:O}", "id", KAP_ESCALATION_RESPONSE_ID, "kind", "on-it",
                                      "until", "ok", "author", all->by.p, all->by.n, "alerts", entries);
    if (!response || !all->api->history)
        return;
    kap_json_set_time(response, "created", kap_api_get_arrival_ns(all->api, all->rq));
    KAP_AUTO_FREE char *text = json_dumps(response, JSON_COMPACT);
    kap_add_str(&all->history_lines, kap_str(text));
}

bool alert_escalations_add(struct alert_escalations *all, const struct kap_listed_alert *a)
{
    bool has_step = false;
    for (size_t i = 0; i < a->nescalations; i++)
        has_step |= add_escalation(all, a->id, &a->escalations[i]);
    if (has_step)
        add_history_line(all, a);
    return has_step;
}

void alert_escalations_send(const struct alert_escalations *all)
{
    kap_api_record_intent(all->rq, kap_buf_str(&all->intent));
    for (struct kap_reader r = { .in = kap_buf_str(&all->commands) }; r.in.n && !r.bad;)
        kap_alerts_send_command(all->api->alerts, kap_get_bytes(&r, "command"));
    for (struct kap_reader r = { .in = kap_buf_str(&all->history_lines) }; r.in.n && !r.bad;)
        kap_history_add_response(all->api->history, kap_get_bytes(&r, "line"));
}
