/* Collects cluster-wide statistics about tasks (cluster_activity.h). It merges this member's alert history with the
 * responses of the other members to GET /activity, which are cached for a few seconds. */
#include "api/v1/cluster/cluster_activity.h"

#include "api/v1/forwarding/fan_out.h"
#include "base/containers/map.h"
#include "base/encoding/json.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/threads/lock.h"
#include "base/time/duration.h"
#include "cluster/membership/peers.h"
#include "history/history.h"

#include <jansson.h>

/* How long the responses of the other members are cached. */
#define CACHE_NS (5 * KAP_S)

/* The statistics of all tasks, as collected for one request. */
struct cluster_activity {
    struct kap_arena *arena;
    struct kap_map *tasks; /* Maps a task ID to its struct activity_task, which is in `arena`. */
    int64_t today;         /* The current day, counted from 1970. */
};

static struct activity_task *get_or_add_task(struct cluster_activity *k, struct kap_str id)
{
    struct activity_task *t = kap_map_get(k->tasks, id);
    if (!t) {
        t = KAP_ARENA_NEW(k->arena, struct activity_task);
        (void)kap_map_put(k->tasks, id, t);
    }
    return t;
}

/* Merges one member's alert history of a task. Several members have counted the same alerts, so the highest count is
 * taken as the most complete one. Notifications are added up, because each member counts only those that it sent
 * itself. */
static void merge_history(void *ctx, const struct kap_history_task *p)
{
    struct cluster_activity *k = ctx;
    struct activity_task *t = get_or_add_task(k, p->task);
    t->facts.last_alert_ns = KAP_MAX(t->facts.last_alert_ns, p->last_ns);
    for (size_t i = 0; i < KAP_HISTORY_DAYS; i++)
        if (p->days[i].number > k->today - KAP_HISTORY_DAYS && p->days[i].number <= k->today)
            t->messages += p->days[i].messages;
    if (p->alerts <= t->facts.alerts)
        return;
    t->facts.alerts = p->alerts;
    memcpy(t->days, p->days, sizeof t->days);
}

/* --- The JSON format between members --- */

/* Writes the alert history of one task as an element of "past". The whole response is:
 *   {"past": [[ID, alerts, last alert, [day, alerts, ended, brief, messages], ..], ..], "runs": [[ID, ..], ..]} */
static void write_past(void *ctx, const struct kap_history_task *p)
{
    struct kap_json *j = ctx;
    kap_json_array(j);
    kap_json_str(j, p->task);
    kap_json_u64(j, p->alerts);
    kap_json_i64(j, p->last_ns);
    for (size_t i = 0; i < KAP_HISTORY_DAYS; i++) {
        const struct kap_history_day *d = &p->days[i];
        if (!d->number)
            continue;
        kap_json_array(j);
        kap_json_i64(j, d->number);
        kap_json_u64(j, d->alerts);
        kap_json_u64(j, d->ended);
        kap_json_u64(j, d->brief);
        kap_json_u64(j, d->messages);
        kap_json_array_end(j);
    }
    kap_json_array_end(j);
}

/* Writes the activity of a task as an element of "runs", if the task runs on this member. The order of the values must
 * match read_running(). */
static void write_running(void *ctx, const struct kap_task_brief *b)
{
    struct kap_json *j = ctx;
    const struct kap_task_activity *a = b->activity;
    if (!a)
        return;
    const int64_t numbers[] = { a->points, a->series,    a->errors,   a->bytes,
                                a->cpu_ns, a->latest_ns, a->pause_ns, (int64_t)a->alert_nodes };
    kap_json_array(j);
    kap_json_str(j, b->id);
    for (size_t i = 0; i < KAP_COUNT(numbers); i++)
        kap_json_i64(j, numbers[i]);
    kap_json_f64(j, a->points_per_second);
    kap_json_cstr(j, a->failing);
    kap_json_array_end(j);
}

void cluster_activity_write_local(const struct kap_api *api, struct kap_buf *out)
{
    struct kap_json j;
    kap_json_init(&j, out, false);
    kap_json_object(&j);
    kap_json_member_array(&j, "past");
    kap_history_each_task(api->history, write_past, &j);
    kap_json_array_end(&j);
    kap_json_member_array(&j, "runs");
    kap_tasks_each_brief(api->tasks, write_running, &j);
    kap_json_array_end(&j);
    kap_json_object_end(&j);
}

static struct kap_str get_text_at(const json_t *list, size_t i)
{
    return kap_json_text(json_array_get(list, i));
}

static int64_t get_number_at(const json_t *list, size_t i)
{
    return json_integer_value(json_array_get(list, i));
}

/* Merges an element of another member's "past". Its days follow the first HEAD values. */
static void read_past(struct cluster_activity *k, const json_t *list)
{
    enum { HEAD = 3 };
    struct kap_history_task p = { .task = get_text_at(list, 0),
                                  .alerts = (uint64_t)get_number_at(list, 1),
                                  .last_ns = get_number_at(list, 2) };
    for (size_t i = 0; i < KAP_HISTORY_DAYS; i++) {
        const json_t *d = json_array_get(list, HEAD + i);
        p.days[i] = (struct kap_history_day){ get_number_at(d, 0), (uint32_t)get_number_at(d, 1),
                                              (uint32_t)get_number_at(d, 2), (uint32_t)get_number_at(d, 3),
                                              (uint32_t)get_number_at(d, 4) };
    }
    merge_history(k, &p);
}

/* Stores an element of another member's "runs" as the activity of that task. */
static void read_running(struct cluster_activity *k, const json_t *list)
{
    struct activity_task *t = get_or_add_task(k, get_text_at(list, 0));
    const struct kap_str failing = get_text_at(list, 10);
    t->facts.runs_elsewhere = true;
    t->facts.activity = (struct kap_task_activity){ .points = get_number_at(list, 1),
                                                    .series = get_number_at(list, 2),
                                                    .errors = get_number_at(list, 3),
                                                    .bytes = get_number_at(list, 4),
                                                    .cpu_ns = get_number_at(list, 5),
                                                    .latest_ns = get_number_at(list, 6),
                                                    .pause_ns = get_number_at(list, 7),
                                                    .alert_nodes = (size_t)get_number_at(list, 8),
                                                    .points_per_second = json_number_value(json_array_get(list, 9)),
                                                    .failing = failing.n ? kap_arena_str(k->arena, failing).p : NULL };
}

/* --- Querying the other members --- */

/* Merges the statistics of the other members into `k`. Every open page of the console polls for them, so the responses
 * are cached, and fetched again only when they are old or the number of reachable members has changed. */
static void merge_other_members(const struct kap_api *api, struct cluster_activity *k)
{
    static kap_mutex lock = KAP_MUTEX("v1/activity_known");
    static json_t *cache; /* The cached responses, by member ID. `lock` protects them and their time. */
    static int64_t fetched_ns;
    kap_uuid members[KAP_MEMBERS_MAX];
    const size_t n = kap_peers_list_reachable(api->peers, members, KAP_MEMBERS_MAX);
    const int64_t now_ns = kap_clock_mono(api->clock);
    const char *member;
    json_t *response, *list;
    size_t i;
    kap_lock(&lock);
    if (!cache || now_ns - fetched_ns > CACHE_NS || json_object_size(cache) != n) {
        json_decref(cache);
        cache = json_object();
        KAP_AUTO_RESPONSES struct kap_member_responses all = kap_fan_out(api, NULL, KAP_STR(KAP_HTTP_BASE "/activity"),
                                                                         KAP_STR(""));
        for (i = 0; i < all.n; i++)
            json_object_set(cache, all.v[i].member, all.v[i].json ? all.v[i].json : json_null());
        fetched_ns = kap_clock_mono(api->clock);
    }
    json_object_foreach(cache, member, response)
    {
        json_array_foreach(json_object_get(response, "past"), i, list) read_past(k, list);
        json_array_foreach(json_object_get(response, "runs"), i, list) read_running(k, list);
    }
    kap_unlock(&lock);
}

struct cluster_activity *cluster_activity_new(const struct kap_api *api, bool is_inner)
{
    struct cluster_activity *k = KAP_NEW(struct cluster_activity);
    k->arena = kap_arena_new();
    k->tasks = kap_map_new();
    k->today = kap_clock_wall(api->clock) / (24 * KAP_HOUR);
    kap_history_each_task(api->history, merge_history, k);
    if (!is_inner)
        merge_other_members(api, k);
    return k;
}

void cluster_activity_free(struct cluster_activity *k)
{
    kap_map_free(k->tasks);
    kap_arena_free(k->arena);
    kap_free(k);
}

const struct activity_task *cluster_activity_find_task(const struct cluster_activity *k, struct kap_str task)
{
    return kap_map_get(k->tasks, task);
}

const struct kap_task_cluster_facts *cluster_activity_get_facts(void *known, struct kap_str task)
{
    static const struct kap_task_cluster_facts nothing;
    const struct activity_task *t = cluster_activity_find_task(known, task);
    return t ? &t->facts : &nothing;
}
