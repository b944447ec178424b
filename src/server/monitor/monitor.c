/* Keeps an alert open for each problem of the server (monitor.h). A problem has a kind, such as MemberDown, and a
 * subject, such as the member. In each round the monitor lists the problems, refreshes their alerts, ends the alerts
 * that were not refreshed, and posts the changes in the Alertmanager format. */
#include "server/monitor/monitor.h"

#include "api/compat/alertmanager/alertmanager.h"
#include "api/v1/health/problem_checks.h"
#include "base/containers/map.h"
#include "base/encoding/json_member.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/threads/timer.h"
#include "cluster/alerts/alerts.h"
#include "storage/disk.h"

/* Time between rounds. */
#define ROUND_NS (5 * KAP_S)
/* Time until the first round of a server that is killed again and again. It may not live for a whole round. */
#define HASTY_ROUND_NS KAP_S
/* Time in which the tasks of a member that has stood back catch up. */
#define CATCH_UP_NS (30 * KAP_S)
enum {
    /* An open alert is posted again once in this many rounds. */
    REPEAT_ROUNDS = 3,
    /* An alert that no member repeats expires after LASTS_S. If its kind has a longer delay before it alerts, of up to
     * LASTS_MAX_S, that delay is used instead, because a restarted server also needs longer to find the problem
     * again. */
    LASTS_S = 60,
    LASTS_MAX_S = 300,
    /* Maximum number of separate alerts of one kind. Further problems share one overflow alert. */
    ALERTS_MAX = 20,
    /* Maximum number of subjects that an overflow alert names. */
    NAMED_MAX = 5,
};

/* An open alert that this member has posted. */
struct alert {
    /* The labels that identify the alert, as a JSON object. */
    json_t *labels;
    /* The summary. NULL until the first refresh. */
    char *text;
    /* Wall-clock time at which this member opened the alert. */
    int64_t starts_ns;
    /* The latest round in which the problem existed. */
    uint64_t round;
};

struct kap_monitor {
    const struct kap_api *api;
    /* For each kind of problem, a map from the subject to its struct alert. */
    struct kap_map *alerts[KAP_PROBLEM_KINDS];
    /* For each kind, the alert for the problems beyond ALERTS_MAX, or NULL. */
    struct alert *overflow[KAP_PROBLEM_KINDS];
    struct kap_timer timer;
    /* Number of the current round. */
    uint64_t round;
    /* The wall-clock time of the current round, and the difference between the clocks of the members. */
    int64_t now_ns, clock_spread_ns;
    /* Whether this member stands back, and the wall-clock time of the latest round in which it did, or 0. */
    bool stands_back;
    int64_t stood_back_ns;
    /* A JSON array of the alerts to post at the end of the current round. */
    json_t *posts;
    /* The problem of the disk at the start, until the first round has reported it. Otherwise empty. */
    struct kap_buf first_disk_problem;
};

/* --- labels --- */

/* Returns a new object with the labels that every alert has. */
static json_t *begin_labels(const char *name, const struct kap_problem_type *type)
{
    return json_pack("{s:s, s:s, s:s}", "alertname", name, "topic", KAP_TASK_ALERTS_TOPIC, "severity",
                     type->severity == KAP_SEVERITY_CRITICAL ? "critical" : "warning");
}

/* Returns the labels of a problem's alert. The subject becomes the label that the kind names in `tag`. A `tag` of the
 * form "a/b" splits the subject "A/B" into two labels. */
static json_t *make_labels(const struct kap_monitor *m, const struct kap_listed_problem *p)
{
    const struct kap_problem_type *type = &kap_problem_types[p->kind];
    const char *second_tag = strchr(type->tag, '/');
    /* A topic with handlers has no slash in its name, but the handler of a contact has one, as in "ann/post". */
    const char *second = strcmp(type->tag, "of/handler") == 0 ? strchr(p->subject.p, '/') : strrchr(p->subject.p, '/');
    json_t *labels = begin_labels(type->name, type);
    if (type->scope == KAP_SCOPE_MEMBER)
        json_object_set_new(labels, "host", kap_json_tree_str(m->api->hostname));
    if (second_tag && second) {
        json_object_setn_new(labels, type->tag, (size_t)(second_tag - type->tag),
                             kap_json_tree_str(kap_strn(p->subject.p, (size_t)(second - p->subject.p))));
        json_object_set_new(labels, second_tag + 1, kap_json_tree_str(kap_str(second + 1)));
    } else if (type->tag[0]) {
        json_object_set_new(labels, type->tag, kap_json_tree_str(p->subject));
    }
    return labels;
}

/* Returns the labels of the overflow alert of a kind. */
static json_t *make_overflow_labels(enum kap_problem_kind kind)
{
    if (kind == KAP_PROBLEM_TASK_FAILS)
        return begin_labels("MoreTasksFail", &kap_problem_types[kind]);
    json_t *labels = begin_labels("MoreProblems", &kap_problem_types[kind]);
    json_object_set_new(labels, "problem", json_string(kap_problem_types[kind].name));
    return labels;
}

/* --- one alert --- */

/* Creates an alert, which takes over the reference to `labels`. */
static struct alert *new_alert(json_t *labels, int64_t starts_ns)
{
    struct alert *a = KAP_NEW(struct alert);
    *a = (struct alert){ .labels = labels, .starts_ns = starts_ns };
    return a;
}

static void free_alert(struct alert *a)
{
    if (!a)
        return;
    json_decref(a->labels);
    kap_free(a->text);
    kap_free(a);
}

/* Adds the alert to this round's posts, to expire after `lasts_ns`. A value of 0 ends the alert. */
static void post_alert(const struct kap_monitor *m, const struct alert *a, int64_t lasts_ns)
{
    KAP_AUTO_FREE char *summary = kap_asprintf("%s%s", lasts_ns ? "" : "ended: ", a->text);
    json_t *post = json_pack("{s:O, s:{s:o}}", "labels", a->labels, "annotations", "summary",
                             kap_json_tree_str(kap_str(summary)));
    /* The clock may have been set back since the alert began. */
    kap_json_set_time(post, "startsAt", KAP_MIN(a->starts_ns, m->now_ns));
    kap_json_set_time(post, "endsAt", m->now_ns + lasts_ns);
    json_array_append_new(m->posts, post);
}

/* Marks the alert as current in this round and updates its text. Posts it if it is new or due to be repeated. The
 * expiry is extended by the difference between the clocks, because the leader compares it with its own clock, which may
 * be ahead. */
static void refresh_alert(const struct kap_monitor *m, enum kap_problem_kind kind, struct alert *a, const char *text)
{
    const int delay_s = kap_problem_types[kind].alert_s;
    const int lasts_s = delay_s > LASTS_S && delay_s <= LASTS_MAX_S ? delay_s : LASTS_S;
    const bool is_new = a->text == NULL;
    kap_free(a->text);
    /* The text of a problem says "here", so it needs the host in front. The exceptions are problems with the handlers
     * and schedules of a topic, which have the label "of". */
    a->text = json_object_get(a->labels, "of") ? kap_strdup(text)
                                               : kap_asprintf("at %.*s: %s", KAP_STR_ARG(m->api->hostname), text);
    a->round = m->round;
    if (is_new)
        kap_log(KAP_LOG_WARN, "monitor", "a problem has begun",
                kap_kv_s("problem", kap_json_get_cstr(a->labels, "alertname")), kap_kv_s("text", text));
    if (is_new || m->round % REPEAT_ROUNDS == 0)
        post_alert(m, a, lasts_s * KAP_S + m->clock_spread_ns);
}

/* Posts the end of an alert, and frees it. */
static void end_alert(const struct kap_monitor *m, struct alert *a)
{
    kap_log(KAP_LOG_INFO, "monitor", "a problem has ended",
            kap_kv_s("problem", kap_json_get_cstr(a->labels, "alertname")), kap_kv_s("text", a->text));
    post_alert(m, a, 0);
    free_alert(a);
}

/* --- a round --- */

/* Returns whether new alerts of this kind have to wait. A member that stands back could deliver them only after its
 * return, which ends most of its problems. Some end a moment later: its queries have waited for a leader, for example,
 * which looks like a slow store. If such a problem of the cluster is real, the other members have it too. */
static bool waits_for_return(const struct kap_monitor *m, enum kap_problem_kind kind)
{
    const int64_t since_ns = m->now_ns - m->stood_back_ns;
    return m->stands_back ||
           (kap_problem_types[kind].scope == KAP_SCOPE_CLUSTER && since_ns >= 0 && since_ns < CATCH_UP_NS);
}

/* Returns the alert of a problem, and creates it if it is due. Returns NULL if the problem has not lasted for the delay
 * of its kind, or if there are ALERTS_MAX alerts already. The delay does not apply if the topic already has the alert
 * open, because after a restart the alert would otherwise expire and begin again. */
static struct alert *find_or_create_alert(const struct kap_monitor *m, const struct kap_listed_problem *p)
{
    struct alert *a = kap_map_get(m->alerts[p->kind], p->subject);
    if (a || kap_map_len(m->alerts[p->kind]) >= ALERTS_MAX)
        return a;
    if (waits_for_return(m, p->kind))
        return NULL;
    json_t *labels = make_labels(m, p);
    if (!p->has_alert && !kap_api_is_alert_open(m->api, labels)) {
        json_decref(labels);
        return NULL;
    }
    a = new_alert(labels, m->now_ns);
    kap_map_put(m->alerts[p->kind], p->subject, a);
    return a;
}

/* Refreshes the alerts for all listed problems of one kind, including its overflow alert. */
static void update_kind(struct kap_monitor *m, enum kap_problem_kind kind, struct kap_problem_list list)
{
    KAP_AUTO_BUF struct kap_buf names = { 0 };
    size_t more = 0;
    for (size_t i = 0; i < list.n; i++) {
        const struct kap_listed_problem *p = &list.v[i];
        if (p->kind != kind)
            continue;
        struct alert *a = find_or_create_alert(m, p);
        if (a)
            refresh_alert(m, kind, a, p->text.p);
        else if (p->has_alert && kap_map_len(m->alerts[kind]) >= ALERTS_MAX && more++ < NAMED_MAX)
            kap_buf_addf(&names, "%s %s", names.n ? "," : "", p->subject.p);
    }
    if (more == 0)
        return;
    KAP_AUTO_FREE char *text = kap_asprintf("%zu more of %s:%s%s", more, kap_problem_types[kind].name, names.p,
                                            more > NAMED_MAX ? ", .." : "");
    if (!m->overflow[kind])
        m->overflow[kind] = new_alert(make_overflow_labels(kind), m->now_ns);
    refresh_alert(m, kind, m->overflow[kind], text);
}

/* Ends the alerts of one kind that were not refreshed in this round. */
static void end_old_alerts(struct kap_monitor *m, enum kap_problem_kind kind)
{
    struct kap_str subject;
    void *a;
    for (size_t i = 0; kap_map_next(m->alerts[kind], &i, &subject, &a);)
        if (((const struct alert *)a)->round != m->round)
            end_alert(m, kap_map_del(m->alerts[kind], subject));
    if (m->overflow[kind] && m->overflow[kind]->round != m->round)
        end_alert(m, KAP_STEAL(m->overflow[kind]));
}

void kap_monitor_set_standing_back(struct kap_monitor *m, bool stands_back)
{
    m->stands_back = stands_back;
    if (stands_back)
        m->stood_back_ns = kap_clock_wall(m->api->clock);
}

/* Gives a disk that has failed at the start its alert at once, even if it works by now. The previous process could not
 * store that it had sent this alert, so its receivers get a recovery only if it is opened again. */
static void raise_first_disk_problem(struct kap_monitor *m)
{
    if (m->first_disk_problem.n == 0 || waits_for_return(m, KAP_PROBLEM_DISK_FAILS))
        return;
    kap_problem_raise(KAP_PROBLEM_DISK_FAILS, KAP_STR(""), "%s", m->first_disk_problem.p);
    kap_problem_limit_delay(KAP_PROBLEM_DISK_FAILS, KAP_STR(""), 0);
    kap_buf_reset(&m->first_disk_problem);
}

void kap_monitor_update_alerts(struct kap_monitor *m)
{
    m->clock_spread_ns = kap_problems_run_checks(m->api, true).clock_spread_ns;
    raise_first_disk_problem(m);
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    const struct kap_problem_list list = kap_problems_list(arena);
    m->round++;
    m->now_ns = kap_clock_wall(m->api->clock);
    m->posts = json_array();
    for (enum kap_problem_kind kind = 0; kind < KAP_PROBLEM_KINDS; kind++) {
        update_kind(m, kind, list);
        end_old_alerts(m, kind);
    }
    kap_api_post_alerts(m->api, m->posts);
    json_decref(KAP_STEAL(m->posts));
}

/* --- starting and stopping --- */

static int64_t run_round(void *monitor)
{
    struct kap_monitor *m = monitor;
    kap_monitor_set_standing_back(m, kap_cluster_get_condition(m->api->cluster) == KAP_MEMBER_STANDS_BACK);
    kap_monitor_update_alerts(m);
    return ROUND_NS;
}

struct kap_monitor *kap_monitor_new(const struct kap_api *api)
{
    struct kap_monitor *m = KAP_NEW(struct kap_monitor);
    m->api = api;
    for (enum kap_problem_kind kind = 0; kind < KAP_PROBLEM_KINDS; kind++)
        m->alerts[kind] = kap_map_new();
    return m;
}

static bool is_killed_repeatedly(void)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    const struct kap_problem_list list = kap_problems_list(arena);
    for (size_t i = 0; i < list.n; i++)
        if (list.v[i].kind == KAP_PROBLEM_SERVER_KILLED)
            return list.v[i].has_alert;
    return false;
}

void kap_monitor_start(struct kap_monitor *m)
{
    (void)kap_disk_describe_problem(m->api->disk, &m->first_disk_problem);
    kap_timer_start(&m->timer, "monitor", run_round, m, is_killed_repeatedly() ? HASTY_ROUND_NS : ROUND_NS);
}

void kap_monitor_free(struct kap_monitor *m)
{
    if (!m)
        return;
    kap_timer_stop(&m->timer);
    for (enum kap_problem_kind kind = 0; kind < KAP_PROBLEM_KINDS; kind++) {
        void *a;
        for (size_t i = 0; kap_map_next(m->alerts[kind], &i, NULL, &a);)
            free_alert(a);
        kap_map_free(m->alerts[kind]);
        free_alert(m->overflow[kind]);
    }
    kap_buf_done(&m->first_disk_problem);
    kap_free(m);
}
