/* /activity: what tasks do, the noisiest first, and which of them need a look. */
#include "api/v1/cluster_activity.h"
#include "api/console/alert_select.h"
#include "api/v1/resource.h"

#include "base/duration.h"
#include "base/json_member.h"
#include "base/map.h"
#include "base/mem.h"
#include "api/console/routes.h"

#include <strings.h>

#define DAY_NS (24 * KAP_HOUR)
#define NEW_NS (2 * KAP_MINUTE)   /* a task that has just started may wait for its first point */
#define QUIET_NS (5 * KAP_MINUTE) /* data may stay away that long */
#define NEVER_NS (7 * DAY_NS)     /* a rule that has not alerted for so long may be wrong */
enum { USUAL = 100, FEW = 10 };   /* rows; so many alerts a week are not noise */

enum trouble { NONE, STOPPED, FAILING, NO_DATA, NOISY, NEVER };

struct row {
    struct kap_str id, error;
    enum kap_task_type type;
    bool enabled, runs;
    int64_t modified_ns, last_enabled_ns;
    struct kap_task_activity activity;
    struct kap_task_cluster_facts known;
    uint32_t days[KAP_HISTORY_DAYS]; /* today at the end */
    uint32_t alerts, ended, brief, messages;
    size_t open[KAP_LEVEL_CRITICAL + 1];
    enum trouble trouble;
};

struct listing {
    const struct activity_known *known;
    struct kap_arena *arena;
    struct kap_map *by_id;
    int64_t now_ns, started_ns; /* the second: of this member */
    struct row **v;
    size_t n, cap;
};

/* --- what there is --- */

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

/* For how long nothing has come to a task that got data; 0: not for longer than it is used to. */
static int64_t quiet_ns(const struct row *r, int64_t now_ns)
{
    const struct kap_task_activity *a = &r->activity;
    const int64_t ns = r->type == KAP_TASK_STREAM && a->latest_ns ? now_ns - a->latest_ns : 0;
    return ns > KAP_MAX(QUIET_NS, 3 * a->pause_ns) ? ns : 0;
}

/* What is wrong, the worst first. */
static enum trouble trouble_of(const struct row *r, int64_t now_ns, int64_t started_ns)
{
    const int64_t enabled_ns = now_ns - r->last_enabled_ns;
    const bool is_new = now_ns - KAP_MAX(r->last_enabled_ns, started_ns) < NEW_NS;
    if (!r->enabled)
        return NONE;
    if (!r->runs)
        return r->error.n || !is_new ? STOPPED : NONE;
    if (r->activity.failing)
        return FAILING;
    if ((r->type == KAP_TASK_STREAM && r->activity.points == 0 && !is_new) || quiet_ns(r, now_ns))
        return NO_DATA;
    if (r->ended > FEW && r->brief > r->ended / 2)
        return NOISY;
    return r->activity.alert_nodes && r->known.alerts == 0 && enabled_ns > NEVER_NS ? NEVER : NONE;
}

/* A task without data may be sound, such as a rule on error logs while there are no errors. */
static bool cannot_alert(const struct row *r)
{
    return r->trouble == STOPPED || r->trouble == FAILING;
}

static void add_task(void *ctx, const struct kap_task_brief *b)
{
    struct listing *l = ctx;
    const struct activity_task *t = activity_known_of(l->known, b->id);
    struct row *r = KAP_ARENA_NEW(l->arena, struct row);
    *r = (struct row){ .id = kap_arena_str(l->arena, b->id),
                       .error = kap_arena_str(l->arena, kap_str(b->error)),
                       .type = b->type,
                       .enabled = b->enabled,
                       .runs = b->activity || (t && t->known.elsewhere),
                       .modified_ns = b->modified_ns,
                       .last_enabled_ns = b->last_enabled_ns };
    if (t) {
        r->known = t->known;
        add_week(r, t, l->now_ns / DAY_NS);
        r->messages = t->messages;
    }
    if (r->known.last_ns < b->created_ns)
        r->known.alerts = 0; /* of another task that had its name */
    r->activity = b->activity ? *b->activity : r->known.activity;
    if (r->activity.failing)
        r->activity.failing = kap_arena_strdup(l->arena, r->activity.failing);
    r->trouble = trouble_of(r, l->now_ns, l->started_ns);
    KAP_GROW(l->v, l->cap, l->n + 1);
    l->v[l->n++] = r;
    (void)kap_map_put(l->by_id, r->id, r);
}

static void count_open(const struct kap_api *api, const struct listing *l)
{
    const struct kap_alert_query all = { .filter = KAP_STR("") };
    struct alert_selection s;
    if (alert_select(api, &all, l->arena, &s, NULL) != KAP_OK)
        return;
    for (size_t i = 0; i < s.n; i++) {
        struct row *r = kap_map_get(l->by_id, s.items[i].a->task);
        if (r)
            r->open[s.items[i].level]++;
    }
    alert_select_done(&s);
}

/* By the messages that reached people. Alerts count among tasks that send none. */
static int noisiest_first(const void *x, const void *y)
{
    const struct row *a = *(struct row *const *)x, *b = *(struct row *const *)y;
    if (a->messages != b->messages)
        return a->messages > b->messages ? -1 : 1;
    return a->alerts != b->alerts ? (a->alerts > b->alerts ? -1 : 1) : kap_str_cmp(a->id, b->id);
}

/* --- as JSON --- */

/* "3 d", "5 h", "12 min" */
static const char *span(int64_t ns, struct kap_arena *arena)
{
    if (ns >= 2 * DAY_NS)
        return kap_arena_printf(arena, "%lld d", (long long)(ns / DAY_NS));
    if (ns >= 2 * KAP_HOUR)
        return kap_arena_printf(arena, "%lld h", (long long)(ns / KAP_HOUR));
    return kap_arena_printf(arena, "%lld min", (long long)(ns / KAP_MINUTE));
}

static const char *say(const struct row *r, const struct listing *l)
{
    switch (r->trouble) {
    case STOPPED: return r->error.n ? r->error.p : "It is enabled, and no member runs it.";
    case NO_DATA:
        if (quiet_ns(r, l->now_ns) == 0)
            return "No matching point has arrived since it started.";
        return kap_arena_printf(l->arena, "No matching point has arrived for %s.",
                                span(quiet_ns(r, l->now_ns), l->arena));
    case NOISY:
        return kap_arena_printf(l->arena, "%u alerts and %u messages in 7 d, %u alerts were over within 5 min.",
                                r->alerts, r->messages, r->brief);
    case NEVER: return kap_arena_printf(l->arena, "in %s", span(l->now_ns - r->last_enabled_ns, l->arena));
    default: return ""; /* the node that fails has the reason */
    }
}

static void write_trouble(struct kap_json *j, const struct row *r, const struct listing *l)
{
    static const char *const names[] = { "", "does-not-run", "all-fail", "no-data", "noisy", "never-alerted" };
    kap_json_key(j, "trouble");
    kap_json_object(j);
    kap_json_member_str(j, "kind", kap_str(names[r->trouble]));
    kap_json_member_str(j, "text", kap_str(say(r, l)));
    kap_json_member_bool(j, "cannot-alert", cannot_alert(r));
    kap_json_object_end(j);
}

static void write_row(struct kap_json *j, const struct row *r, const struct listing *l)
{
    kap_json_object(j);
    kap_json_member_str(j, "id", r->id);
    kap_json_member_str(j, "type", kap_str(r->type == KAP_TASK_BATCH ? "batch" : "stream"));
    kap_json_member_str(j, "status", kap_str(r->enabled ? "enabled" : "disabled"));
    kap_json_member_bool(j, "executing", r->runs);
    if (r->error.n)
        kap_json_member_str(j, "error", r->error);
    kap_json_member_time(j, "modified", r->modified_ns);
    if (r->last_enabled_ns)
        kap_json_member_time(j, "last-enabled", r->last_enabled_ns);
    kap_json_key(j, "open");
    kap_json_object(j);
    for (int level = KAP_LEVEL_CRITICAL; level > KAP_LEVEL_OK; level--)
        kap_json_member_i64(j, kap_level_name((enum kap_level)level), (int64_t)r->open[level]);
    kap_json_object_end(j);
    kap_json_key(j, "week");
    kap_json_object(j);
    kap_json_member_i64(j, "alerts", r->alerts);
    kap_json_member_i64(j, "ended", r->ended);
    kap_json_member_i64(j, "brief", r->brief);
    kap_json_member_i64(j, "messages", r->messages);
    kap_json_key(j, "days");
    kap_json_array(j);
    for (size_t i = 0; i < KAP_HISTORY_DAYS; i++)
        kap_json_i64(j, r->days[i]);
    kap_json_array_end(j);
    kap_json_object_end(j);
    kap_json_key(j, "activity");
    if (r->runs)
        kap_task_activity_json(&r->activity, &r->known, j);
    else
        kap_json_null(j);
    if (r->trouble)
        write_trouble(j, r, l);
    kap_json_object_end(j);
}

/* The first `look` that need a look; those that cannot alert before those that only may be wrong. */
static void write_look(struct kap_json *j, const struct listing *l, size_t look)
{
    size_t n = 0, blind = 0, shown = 0;
    for (size_t i = 0; i < l->n; i++) {
        n += l->v[i]->trouble != NONE;
        blind += cannot_alert(l->v[i]);
    }
    kap_json_member_i64(j, "cannot-alert", (int64_t)blind);
    kap_json_key(j, "look-at");
    kap_json_object(j);
    kap_json_member_i64(j, "total", (int64_t)n);
    kap_json_key(j, "tasks");
    kap_json_array(j);
    for (int kind = STOPPED; kind <= NEVER; kind++)
        for (size_t i = 0; i < l->n && shown < look; i++)
            if ((int)l->v[i]->trouble == kind) {
                write_row(j, l->v[i], l);
                shown++;
            }
    kap_json_array_end(j);
    kap_json_object_end(j);
}

static void write_page(struct kap_json *j, const struct listing *l, struct kap_str filter, size_t offset, size_t limit)
{
    size_t found = 0;
    kap_json_key(j, "tasks");
    kap_json_array(j);
    for (size_t i = 0; i < l->n; i++) {
        if (filter.n && !strcasestr(l->v[i]->id.p, filter.p))
            continue;
        if (found >= offset && found - offset < limit)
            write_row(j, l->v[i], l);
        found++;
    }
    kap_json_array_end(j);
    kap_json_member_i64(j, "total", (int64_t)found);
}

static void list(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    size_t offset = 0, limit = USUAL, look = FEW;
    struct kap_json j;
    if (kap_request_is_inner(rq)) {
        activity_known_write(api, kap_request_out(rq));
        kap_reply_body(rq, 200, NULL);
        return;
    }
    if (!kap_query_page(rq, INT32_MAX, KAP_PAGE_ROWS, &offset, &limit) ||
        !kap_query_count(rq, "look", KAP_PAGE_ROWS, &look))
        return;
    struct activity_known *known = activity_known_new(api, false);
    struct listing l = { .known = known,
                         .arena = kap_request_arena(rq),
                         .by_id = kap_map_new(),
                         .now_ns = kap_clock_wall(api->clock),
                         .started_ns = api->started_ns };
    kap_tasks_each_brief(api->tasks, add_task, &l);
    count_open(api, &l);
    if (l.n)
        qsort(l.v, l.n, sizeof *l.v, noisiest_first);
    kap_json_init(&j, kap_request_out(rq), false);
    kap_json_object(&j);
    kap_json_member_i64(&j, "all", (int64_t)l.n);
    write_look(&j, &l, look);
    write_page(&j, &l, kap_arena_str(l.arena, kap_request_query(rq, "filter")), offset, limit);
    kap_json_object_end(&j);
    kap_free(l.v);
    kap_map_free(l.by_id);
    activity_known_free(known);
    kap_reply_body(rq, 200, NULL);
}

const struct kap_route kap_routes_activity[] = {
    { "GET", "/activity", list, KAP_FOR_API | KAP_ROUTE_WAITS, 0, "filter offset limit look" },
    { 0 },
};
