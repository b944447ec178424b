/* GET /activity: lists all tasks with their open alerts, their alerts and messages of the last seven days, and their
 * statistics. The noisiest task comes first. A second list ("look-at") has the tasks that need attention, each with a
 * diagnosis such as "no data".
 *
 * The definitions are local. What tasks do on other members comes from api/v1/cluster/cluster_activity.h. The route
 * runs in the `http call` pool and may wait for other members. */
#include "api/v1/cluster/cluster_activity.h"
#include "api/console/alerts/alert_select.h"
#include "api/v1/resource.h"

#include "base/time/duration.h"
#include "base/encoding/json_member.h"
#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "api/console/routes.h"

#include <strings.h>

#define DAY_NS (24 * KAP_HOUR)
/* A task that started less than this ago may still wait for its first point. */
#define STARTUP_GRACE_NS (2 * KAP_MINUTE)
#define DATA_GAP_NS (5 * KAP_MINUTE)  /* A stream task may get no points for this long without being reported. */
#define NEVER_ALERTED_NS (7 * DAY_NS) /* A task that has not alerted in this time may be wrong. */
/* DEFAULT_LIMIT is the default number of tasks in the main list. FEW is the default for the "look-at" list, and also
 * the number of alerts in a week that is never noise. */
enum { DEFAULT_LIMIT = 100, FEW = 10 };

/* Why a task needs attention, the most serious reason first: it is enabled but runs nowhere; one of its nodes fails on
 * all input; it gets no points; most of its alerts are brief; it has never alerted. */
enum trouble { TROUBLE_NONE, TROUBLE_STOPPED, TROUBLE_FAILING, TROUBLE_NO_DATA, TROUBLE_NOISY, TROUBLE_NEVER_ALERTED };

/* One task in the response. */
struct row {
    /* The task's ID, and why it does not run on this member (or an empty text). */
    struct kap_str id, error;
    enum kap_task_type type;
    /* Whether the task is enabled, and whether it runs on any member. */
    bool is_enabled, is_running;
    int64_t modified_ns, last_enabled_ns;
    /* Statistics of the task: this member's if it runs here, else another member's. */
    struct kap_task_activity activity;
    /* The number and the latest time of the task's alerts, and whether it runs on another member. */
    struct kap_task_cluster_facts cluster_facts;
    /* Number of alerts on each of the last seven days, today last. */
    uint32_t days[KAP_HISTORY_DAYS];
    /* Totals of the last seven days: alerts, recoveries, alerts that ended within five minutes, and messages to
     * people. */
    uint32_t alerts, ended, brief, messages;
    /* Number of open alerts, by level. */
    size_t open[KAP_LEVEL_CRITICAL + 1];
    enum trouble trouble;
};

/* The rows of one request. */
struct listing {
    /* What the cluster knows about the tasks. */
    const struct cluster_activity *cluster;
    struct kap_arena *arena;
    /* Maps a task ID to its row. */
    struct kap_map *by_id;
    /* The current time, and the time when this member started. */
    int64_t now_ns, started_ns;
    struct row **rows;
    size_t n, cap;
};

/* --- Collecting the tasks --- */

/* Adds the task's daily counts of the last seven days to the row. `today` counts days since 1970. */
static void add_week(struct row *r, const struct activity_task *t, int64_t today)
{
    for (size_t i = 0; i < KAP_HISTORY_DAYS; i++) {
        const struct kap_history_day *d = &t->days[i];
        const int64_t ago = today - d->number;
        if (ago < 0 || ago >= KAP_HISTORY_DAYS)
            continue;
        r->days[KAP_HISTORY_DAYS - 1 - ago] = d->alerts;
        r->alerts += d->alerts;
        r->ended += d->ended;
        r->brief += d->brief;
    }
}

/* Returns for how long a stream task has had no points, if that is unusual: longer than DATA_GAP_NS and than three
 * times its longest earlier pause. Returns 0 otherwise, and for a task that never had a point. */
static int64_t get_unusual_gap_ns(const struct row *r, int64_t now_ns)
{
    const struct kap_task_activity *a = &r->activity;
    const int64_t ns = r->type == KAP_TASK_STREAM && a->latest_ns ? now_ns - a->latest_ns : 0;
    return ns > KAP_MAX(DATA_GAP_NS, 3 * a->pause_ns) ? ns : 0;
}

/* Returns the most serious reason why the task needs attention, or TROUBLE_NONE. */
static enum trouble diagnose_task(const struct row *r, int64_t now_ns, int64_t started_ns)
{
    const int64_t enabled_ns = now_ns - r->last_enabled_ns;
    const bool is_new = now_ns - KAP_MAX(r->last_enabled_ns, started_ns) < STARTUP_GRACE_NS;
    if (!r->is_enabled)
        return TROUBLE_NONE;
    if (!r->is_running)
        return r->error.n || !is_new ? TROUBLE_STOPPED : TROUBLE_NONE;
    if (r->activity.failing)
        return TROUBLE_FAILING;
    if ((r->type == KAP_TASK_STREAM && r->activity.points == 0 && !is_new) || get_unusual_gap_ns(r, now_ns))
        return TROUBLE_NO_DATA;
    if (r->ended > FEW && r->brief > r->ended / 2)
        return TROUBLE_NOISY;
    return r->activity.alert_nodes && r->cluster_facts.alerts == 0 && enabled_ns > NEVER_ALERTED_NS
               ? TROUBLE_NEVER_ALERTED
               : TROUBLE_NONE;
}

/* Returns whether the task is certainly unable to alert. A lack of data does not count, because it can be normal, as
 * for a rule on error logs while there are no errors. */
static bool cannot_alert(const struct row *r)
{
    return r->trouble == TROUBLE_STOPPED || r->trouble == TROUBLE_FAILING;
}

static void add_task(void *ctx, const struct kap_task_brief *b)
{
    struct listing *l = ctx;
    const struct activity_task *t = cluster_activity_find_task(l->cluster, b->id);
    struct row *r = KAP_ARENA_NEW(l->arena, struct row);
    *r = (struct row){ .id = kap_arena_str(l->arena, b->id),
                       .error = kap_arena_str(l->arena, kap_str(b->error)),
                       .type = b->type,
                       .is_enabled = b->enabled,
                       .is_running = b->activity || (t && t->facts.runs_elsewhere),
                       .modified_ns = b->modified_ns,
                       .last_enabled_ns = b->last_enabled_ns };
    if (t) {
        r->cluster_facts = t->facts;
        add_week(r, t, l->now_ns / DAY_NS);
        r->messages = t->messages;
    }
    if (r->cluster_facts.last_alert_ns < b->created_ns)
        r->cluster_facts.alerts = 0; /* The alerts are those of an earlier task with the same ID. */
    r->activity = b->activity ? *b->activity : r->cluster_facts.activity;
    if (r->activity.failing)
        r->activity.failing = kap_arena_strdup(l->arena, r->activity.failing);
    r->trouble = diagnose_task(r, l->now_ns, l->started_ns);
    KAP_GROW(l->rows, l->cap, l->n + 1);
    l->rows[l->n++] = r;
    (void)kap_map_put(l->by_id, r->id, r);
}

/* Counts the open alerts of each task. Silenced ones are left out. */
static void count_open_alerts(const struct kap_api *api, const struct listing *l)
{
    const struct kap_alert_query all = { .filter = KAP_STR("") };
    struct alert_selection s;
    if (alert_select(api, &all, l->arena, &s, NULL) != KAP_OK)
        return;
    for (size_t i = 0; i < s.n; i++) {
        struct row *r = kap_map_get(l->by_id, s.items[i].alert->task);
        if (r)
            r->open[s.items[i].level]++;
    }
    alert_select_done(&s);
}

/* Orders rows by the number of messages that reached people, then by the number of alerts, the highest first. */
static int compare_noisiest_first(const void *x, const void *y)
{
    const struct row *a = *(struct row *const *)x, *b = *(struct row *const *)y;
    if (a->messages != b->messages)
        return a->messages > b->messages ? -1 : 1;
    return a->alerts != b->alerts ? (a->alerts > b->alerts ? -1 : 1) : kap_str_cmp(a->id, b->id);
}

/* --- Writing the response --- */

/* Formats a duration for people: "3 d", "5 h" or "12 min". */
static const char *format_duration(int64_t ns, struct kap_arena *arena)
{
    if (ns >= 2 * DAY_NS)
        return kap_arena_printf(arena, "%lld d", (long long)(ns / DAY_NS));
    if (ns >= 2 * KAP_HOUR)
        return kap_arena_printf(arena, "%lld h", (long long)(ns / KAP_HOUR));
    return kap_arena_printf(arena, "%lld min", (long long)(ns / KAP_MINUTE));
}

/* Returns the text that the console shows with the task's trouble. */
static const char *describe_trouble(const struct row *r, const struct listing *l)
{
    switch (r->trouble) {
    case TROUBLE_STOPPED: return r->error.n ? r->error.p : "It is enabled, and no member runs it.";
    case TROUBLE_NO_DATA:
        if (get_unusual_gap_ns(r, l->now_ns) == 0)
            return "No matching point has arrived since it started.";
        return kap_arena_printf(l->arena, "No matching point has arrived for %s.",
                                format_duration(get_unusual_gap_ns(r, l->now_ns), l->arena));
    case TROUBLE_NOISY:
        return kap_arena_printf(l->arena, "%u alerts and %u messages in 7 d, %u alerts were over within 5 min.",
                                r->alerts, r->messages, r->brief);
    case TROUBLE_NEVER_ALERTED:
        return kap_arena_printf(l->arena, "in %s", format_duration(l->now_ns - r->last_enabled_ns, l->arena));
    default: return ""; /* For a failing task, the failing node has the reason. */
    }
}

static void write_trouble(struct kap_json *j, const struct row *r, const struct listing *l)
{
    static const char *const names[] = { "", "does-not-run", "all-fail", "no-data", "noisy", "never-alerted" };
    kap_json_member_object(j, "trouble");
    kap_json_member_str(j, "kind", kap_str(names[r->trouble]));
    kap_json_member_str(j, "text", kap_str(describe_trouble(r, l)));
    kap_json_member_bool(j, "cannot-alert", cannot_alert(r));
    kap_json_object_end(j);
}

static void write_row(struct kap_json *j, const struct row *r, const struct listing *l)
{
    kap_json_object(j);
    kap_json_member_str(j, "id", r->id);
    kap_json_member_str(j, "type", kap_str(r->type == KAP_TASK_BATCH ? "batch" : "stream"));
    kap_json_member_str(j, "status", kap_str(r->is_enabled ? "enabled" : "disabled"));
    kap_json_member_bool(j, "executing", r->is_running);
    if (r->error.n)
        kap_json_member_str(j, "error", r->error);
    kap_json_member_time(j, "modified", r->modified_ns);
    if (r->last_enabled_ns)
        kap_json_member_time(j, "last-enabled", r->last_enabled_ns);
    kap_json_member_object(j, "open");
    for (int level = KAP_LEVEL_CRITICAL; level > KAP_LEVEL_OK; level--)
        kap_json_member_i64(j, kap_level_name((enum kap_level)level), (int64_t)r->open[level]);
    kap_json_object_end(j);
    kap_json_member_object(j, "week");
    kap_json_member_i64(j, "alerts", r->alerts);
    kap_json_member_i64(j, "ended", r->ended);
    kap_json_member_i64(j, "brief", r->brief);
    kap_json_member_i64(j, "messages", r->messages);
    kap_json_member_array(j, "days");
    for (size_t i = 0; i < KAP_HISTORY_DAYS; i++)
        kap_json_i64(j, r->days[i]);
    kap_json_array_end(j);
    kap_json_object_end(j);
    kap_json_key(j, "activity");
    if (r->is_running)
        kap_task_activity_json(&r->activity, &r->cluster_facts, j);
    else
        kap_json_null(j);
    if (r->trouble)
        write_trouble(j, r, l);
    kap_json_object_end(j);
}

/* Writes the members "cannot-alert" (a count) and "look-at", which lists at most `limit` tasks that need attention.
 * Tasks that cannot alert come before those that only may be wrong. */
static void write_troubled_tasks(struct kap_json *j, const struct listing *l, size_t limit)
{
    size_t n = 0, ncannot_alert = 0, shown = 0;
    for (size_t i = 0; i < l->n; i++) {
        n += l->rows[i]->trouble != TROUBLE_NONE;
        ncannot_alert += cannot_alert(l->rows[i]);
    }
    kap_json_member_i64(j, "cannot-alert", (int64_t)ncannot_alert);
    kap_json_member_object(j, "look-at");
    kap_json_member_i64(j, "total", (int64_t)n);
    kap_json_member_array(j, "tasks");
    for (int kind = TROUBLE_STOPPED; kind <= TROUBLE_NEVER_ALERTED; kind++)
        for (size_t i = 0; i < l->n && shown < limit; i++)
            if ((int)l->rows[i]->trouble == kind) {
                write_row(j, l->rows[i], l);
                shown++;
            }
    kap_json_array_end(j);
    kap_json_object_end(j);
}

/* Writes the members "tasks" and "total": one page of the tasks whose ID contains `filter`, ignoring case. */
static void write_page(struct kap_json *j, const struct listing *l, struct kap_str filter, size_t offset, size_t limit)
{
    size_t found = 0;
    kap_json_member_array(j, "tasks");
    for (size_t i = 0; i < l->n; i++) {
        if (filter.n && !strcasestr(l->rows[i]->id.p, filter.p))
            continue;
        if (found >= offset && found - offset < limit)
            write_row(j, l->rows[i], l);
        found++;
    }
    kap_json_array_end(j);
    kap_json_member_i64(j, "total", (int64_t)found);
}

/* Handles GET /activity. A request from another member gets only this member's raw data. */
static void list_activity(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    size_t offset = 0, limit = DEFAULT_LIMIT, troubled_limit = FEW;
    struct kap_json j;
    if (kap_request_is_from_member(rq)) {
        cluster_activity_write_local(api, kap_request_out(rq));
        kap_reply_body(rq, 200, NULL);
        return;
    }
    if (!kap_query_page(rq, INT32_MAX, KAP_PAGE_ROWS, &offset, &limit) ||
        !kap_query_count(rq, "look", KAP_PAGE_ROWS, &troubled_limit))
        return;
    struct cluster_activity *cluster = cluster_activity_new(api, false);
    struct listing l = { .cluster = cluster,
                         .arena = kap_request_arena(rq),
                         .by_id = kap_map_new(),
                         .now_ns = kap_clock_wall(api->clock),
                         .started_ns = api->started_ns };
    kap_tasks_each_brief(api->tasks, add_task, &l);
    count_open_alerts(api, &l);
    if (l.n)
        qsort(l.rows, l.n, sizeof *l.rows, compare_noisiest_first);
    kap_json_init(&j, kap_request_out(rq), false);
    kap_json_object(&j);
    kap_json_member_i64(&j, "all", (int64_t)l.n);
    write_troubled_tasks(&j, &l, troubled_limit);
    write_page(&j, &l, kap_arena_str(l.arena, kap_request_query(rq, "filter")), offset, limit);
    kap_json_object_end(&j);
    kap_free(l.rows);
    kap_map_free(l.by_id);
    cluster_activity_free(cluster);
    kap_reply_body(rq, 200, NULL);
}

const struct kap_route kap_routes_activity[] = {
    { "GET", "/activity", list_activity, KAP_FOR_API | KAP_ROUTE_WAITS, 0, "filter offset limit look" },
    { 0 },
};
