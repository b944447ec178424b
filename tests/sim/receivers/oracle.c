/* Implements oracle.h. The sources say which alerts must be open. The members say which of these are acknowledged, and
 * which open-ended alerts exist, because a request to a failing member may or may not have counted. */
#include "oracle.h"

#include "alerts/notify/dispatcher/http_send.h"
#include "alerts/state/topics/topics_internal.h"
#include "base/containers/map.h"
#include "base/memory/mem.h"

#define PATIENCE_NS (30 * KAP_S)

/* What a member lists about one alert, or about several that share an incident. */
struct status {
    enum kap_level level;
    /* An open alert has no acknowledgement, so somebody has to be paged for it. */
    bool is_unanswered;
    bool is_handed_over;
    /* The simulated time at which the alert began. */
    int64_t began_ns;
};

struct oracle {
    struct site *site;
    /* The time at which the faults have ended. */
    int64_t began_ns;
    struct status statuses[ALERTS];
    /* These map each difference of the previous and the present check to the time since which it has existed. */
    struct kap_map *previous, *present;
    char *verdict;
};

static void ignore_response(void *ctx, const struct kap_silence *s, const struct kap_silence_alert *a)
{
}

static struct status read_status(struct member *m, struct kap_row_name row)
{
    const struct kap_alerts *a = process_get_alerts(m->process);
    const int64_t now_ns = site_get_time(m->site);
    struct kap_alert_timestamps times;
    struct status ret = { kap_topics_get_row_level(a->topics, row) };
    if (ret.level == KAP_LEVEL_OK || !kap_topics_get_timestamps(a->topics, row, &times))
        return ret;
    ret.is_unanswered = !kap_silences_find_ack(a->silences, row.topic, row.id, &times, now_ns, ignore_response, NULL);
    ret.is_handed_over = kap_silences_find_handover(a->silences, row.topic, row.id, &times, now_ns, ignore_response,
                                                    NULL);
    ret.began_ns = times.began_ns - SIM_EPOCH_NS;
    return ret;
}

/* Returns the status of all alerts with this topic or event ID. An empty string stands for any. */
static struct status combine_statuses(const struct oracle *o, struct kap_str topic, struct kap_str id)
{
    struct status all = { 0 };
    for (enum alert a = 0; a < ALERTS; a++) {
        const struct kap_row_name row = o->site->sources[a].row;
        if ((topic.n && !kap_str_eq(row.topic, topic)) || (id.n && !kap_str_eq(row.id, id)))
            continue;
        all.level = KAP_MAX(all.level, o->statuses[a].level);
        all.is_unanswered |= o->statuses[a].is_unanswered;
        all.is_handed_over |= o->statuses[a].is_handed_over;
    }
    return all;
}

/* Records a difference, and makes it the verdict if it has lasted until `due_ns` and for too long. */
static void note_difference(struct oracle *o, const char *where, struct kap_row_name row, const char *what,
                            int64_t due_ns)
{
    const int64_t now_ns = o->site->sim->now_ns;
    char *text = kap_asprintf("%s %s: %.*s %.*s", where, what, KAP_STR_ARG(row.topic), KAP_STR_ARG(row.id));
    const intptr_t known_ns = (intptr_t)kap_map_get(o->previous, kap_str(text)),
                   since_ns = known_ns ? known_ns : now_ns;
    (void)kap_map_put(o->present, kap_str(text), (void *)since_ns);
    /* Without a wake-up, each of several steps may wait for the sweep. */
    if (!o->verdict && now_ns > KAP_MAX(since_ns, due_ns) + PATIENCE_NS * (o->site->options.removed_wakeups ? 4 : 1))
        o->verdict = text;
    else
        kap_free(text);
}

/* Returns when the manual lets the server try again. After a refusal that is at the next reminder, which a schedule
 * sends `repeat` after its last step. That wait begins anew if the clock is corrected while the server is down. After
 * timeouts the pauses are 4, 16, 64 and 256 s. */
static int64_t get_retry_time(const struct oracle *o, enum receiver r)
{
    const struct receivers *all = &o->site->receivers;
    const int64_t since_ns = KAP_MAX(all->refused_ns[r], o->site->options.has_clock_steps ? o->began_ns : 0);
    const int64_t reminder_ns = since_ns + (r == PHONE ? KAP_MINUTE + REPEAT_NS : REPEAT_NS);
    const int64_t pause_end_ns = all->timed_out_ns[r] + KAP_HTTP_TIMEOUT_NS +
                                 (KAP_S << 2 * KAP_MIN(all->ntimeouts[r], 4));
    return KAP_MAX(all->refused_ns[r] ? reminder_ns : 0, all->ntimeouts[r] > 1 ? pause_end_ns : 0);
}

static void note_wrong_receiver(struct oracle *o, enum receiver r, struct kap_row_name row, const char *what)
{
    if (o->site->options.receivers >> r & 1)
        note_difference(o, receiver_names[r], row, what, get_retry_time(o, r));
}

/* A posted alert whose resolution was missed expires up to two minutes after the fault. */
static void check_members(struct oracle *o, enum alert a)
{
    struct site *s = o->site;
    const struct kap_row_name row = s->sources[a].row;
    const struct status first = o->statuses[a] = read_status(&s->members[0], row);
    for (int i = 1; i < s->options.nmembers; i++) {
        const struct status other = read_status(&s->members[i], row);
        if (other.level != first.level || other.is_unanswered != first.is_unanswered)
            note_difference(o, "members", row, "disagree", 0);
    }
    if (a != TICKET && a != PAGE && first.level != s->sources[a].level)
        note_difference(o, "members", row, "list another level than the source has",
                        a >= DOWN_IN_DB && a <= SLOW && first.level != KAP_LEVEL_OK ? o->began_ns + KAP_REPOST_GRACE_NS
                                                                                    : 0);
}

/* An acknowledged alert needs no incident, because it may have been acknowledged before it was sent. It has no
 * reminders, so an acknowledgement that was refused is not sent again. */
static void check_incident(struct oracle *o, enum receiver r, struct kap_row_name row)
{
    const struct status status = combine_statuses(o, row.topic, row.id);
    const struct shown shown = receivers_get_shown(&o->site->receivers, r, row.topic, row.id);
    const bool pages = shown.level != KAP_LEVEL_OK && !shown.is_acknowledged;
    if (status.is_unanswered && !pages)
        note_wrong_receiver(o, r, row, "does not page for an open alert");
    else if (status.level == KAP_LEVEL_OK && shown.level != KAP_LEVEL_OK)
        note_wrong_receiver(o, r, row, "keeps the incident of an ended alert");
    else if (!status.is_unanswered && pages && !o->site->receivers.refused_ns[r])
        note_wrong_receiver(o, r, row, "pages for an acknowledged alert");
}

/* An empty `topic` means that the team gets the alerts of all topics. */
static void check_team(struct oracle *o, const char *team, struct kap_str topic, struct kap_str id)
{
    const struct status status = combine_statuses(o, topic, id);
    const bool has_paged = receivers_has_paged_team(&o->site->receivers, team, id);
    if (status.is_unanswered && !has_paged)
        note_wrong_receiver(o, TEAMS, (struct kap_row_name){ kap_str(team), id }, "has not paged for an open alert");
    else if (status.level == KAP_LEVEL_OK && has_paged)
        note_wrong_receiver(o, TEAMS, (struct kap_row_name){ kap_str(team), id }, "keeps an ended alert");
}

/* An acknowledged alert is muted, so its messages may have any level. */
static void check_messages(struct oracle *o, enum receiver r, enum alert a)
{
    const struct kap_row_name row = o->site->sources[a].row;
    const struct status status = o->statuses[a];
    const enum kap_level shown = receivers_get_shown(&o->site->receivers, r, row.topic, row.id).level;
    if (status.level == KAP_LEVEL_OK && shown != KAP_LEVEL_OK)
        note_wrong_receiver(o, r, row, "lacks the recovery");
    else if (status.is_unanswered && shown != status.level)
        note_wrong_receiver(o, r, row, shown == KAP_LEVEL_OK ? "lacks an open alert" : "has another level");
}

/* A group is firing while it has an open alert that it has listed, even if that is acknowledged. */
static void check_group_status(struct oracle *o, enum alert a)
{
    const struct kap_row_name row = o->site->sources[a].row;
    const struct shown alert = receivers_get_shown(&o->site->receivers, WEBHOOK, row.topic, row.id);
    const struct shown group = receivers_get_shown(&o->site->receivers, WEBHOOK, row.topic, KAP_STR(""));
    if (o->statuses[a].level != KAP_LEVEL_OK && alert.level != KAP_LEVEL_OK &&
        alert.updated_ns > o->statuses[a].began_ns && group.level == KAP_LEVEL_OK)
        note_wrong_receiver(o, WEBHOOK, row, "has resolved the group of an open alert");
}

/* Person 0 is on call. After a handover the colleague's time to answer passes first. */
static void check_phones(struct oracle *o, struct kap_str id)
{
    const struct status status = combine_statuses(o, KAP_STR(""), id);
    for (int i = 0; i < PEOPLE; i++) {
        const struct kap_row_name row = { kap_strn(&"01"[i], 1), id };
        const enum kap_level shown = receivers_get_shown(&o->site->receivers, PHONE, row.topic, id).level;
        if (status.level == KAP_LEVEL_OK && shown != KAP_LEVEL_OK)
            note_wrong_receiver(o, PHONE, row, "lacks the recovery");
        else if (i == 0 && status.is_unanswered && !status.is_handed_over && shown == KAP_LEVEL_OK)
            note_wrong_receiver(o, PHONE, row, "lacks an open alert");
    }
}

static void check_timers(struct oracle *o)
{
    for (int i = 0; i < o->site->options.nmembers && !o->verdict; i++)
        if (process_get_alerts(o->site->members[i].process)->topics->table.nmissed_wakeups)
            o->verdict = kap_asprintf("m%d has sent a notification for which no timer was set", i);
}

static void check_site(struct oracle *o)
{
    kap_map_free(o->previous);
    o->previous = o->present;
    o->present = kap_map_new();
    if (!o->site->options.removed_wakeups)
        check_timers(o);
    for (enum alert a = 0; a < ALERTS; a++)
        check_members(o, a);
    for (enum alert a = 0; a < ALERTS; a++) {
        const struct kap_str id = o->site->sources[a].row.id;
        check_incident(o, PAGER, (struct kap_row_name){ KAP_STR(""), id });
        check_messages(o, CHAT, a);
        check_messages(o, WEBHOOK, a);
        check_group_status(o, a);
        check_phones(o, id);
        check_team(o, "noc", KAP_STR(""), id);
        check_team(o, o->site->sources[a].row.topic.p, o->site->sources[a].row.topic, id);
    }
    for (int t = 0; t < TOPICS; t++)
        check_incident(o, GROUP_PAGER, (struct kap_row_name){ kap_str(topic_names[t]), KAP_STR("") });
}

char *oracle_find_difference(struct site *s)
{
    struct oracle o = { .site = s, .began_ns = s->sim->now_ns, .present = kap_map_new() };
    const int64_t until_ns = s->sim->now_ns + 2 * PATIENCE_NS;
    while (!o.verdict && (s->sim->now_ns < until_ns || kap_map_len(o.present) > 0)) {
        sim_run(s->sim, KAP_S);
        check_site(&o);
    }
    kap_map_free(o.previous);
    kap_map_free(o.present);
    return o.verdict;
}
