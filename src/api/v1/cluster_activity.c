#include "api/v1/cluster_activity.h"

#include "api/v1/fan_out.h"
#include "base/duration.h"
#include "base/json.h"
#include "base/json_member.h"
#include "base/lock.h"
#include "base/map.h"
#include "base/mem.h"
#include "cluster/membership/peers.h"
#include "history/history.h"

#include <jansson.h>

#define ASK_EVERY_NS (5 * KAP_S)

struct activity_known {
    struct kap_arena *arena;
    struct kap_map *tasks; /* struct activity_task */
    int64_t today;         /* since the epoch */
};

static struct activity_task *task_of(struct activity_known *k, struct kap_str id)
{
    struct activity_task *t = kap_map_get(k->tasks, id);
    if (!t) {
        t = KAP_ARENA_NEW(k->arena, struct activity_task);
        (void)kap_map_put(k->tasks, id, t);
    }
    return t;
}

/* Several members have counted the same alerts: the highest count is the most complete one. Each counts the messages
 * that it sent itself. */
static void add_past(void *ctx, const struct kap_history_task *p)
{
    struct activity_known *k = ctx;
    struct activity_task *t = task_of(k, p->task);
    t->known.last_ns = KAP_MAX(t->known.last_ns, p->last_ns);
    for (size_t i = 0; i < KAP_HISTORY_DAYS; i++)
        if (p->days[i].number > k->today - KAP_HISTORY_DAYS && p->days[i].number <= k->today)
            t->messages += p->days[i].messages;
    if (p->alerts <= t->known.alerts)
        return;
    t->known.alerts = p->alerts;
    memcpy(t->days, p->days, sizeof t->days);
}

/* --- between members: {"past":[[ID, alerts, last, [day, alerts, ended, brief, messages], ..], ..], "runs":[[ID, ..], ..]} --- */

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
    kap_json_f64(j, a->points_a_second);
    kap_json_cstr(j, a->failing);
    kap_json_array_end(j);
}

void activity_known_write(const struct kap_api *api, struct kap_buf *out)
{
    struct kap_json j;
    kap_json_init(&j, out, false);
    kap_json_object(&j);
    kap_json_key(&j, "past");
    kap_json_array(&j);
    kap_history_each_task(api->history, write_past, &j);
    kap_json_array_end(&j);
    kap_json_key(&j, "runs");
    kap_json_array(&j);
    kap_tasks_each_brief(api->tasks, write_running, &j);
    kap_json_array_end(&j);
    kap_json_object_end(&j);
}

static struct kap_str text_at(const json_t *list, size_t i)
{
    return kap_json_text(json_array_get(list, i));
}

static int64_t number_at(const json_t *list, size_t i)
{
    return json_integer_value(json_array_get(list, i));
}

static void read_past(struct activity_known *k, const json_t *list)
{
    enum { HEAD = 3 };
    struct kap_history_task p = { .task = text_at(list, 0),
                                  .alerts = (uint64_t)number_at(list, 1),
                                  .last_ns = number_at(list, 2) };
    for (size_t i = 0; i < KAP_HISTORY_DAYS; i++) {
        const json_t *d = json_array_get(list, HEAD + i);
        p.days[i] = (struct kap_history_day){ number_at(d, 0), (uint32_t)number_at(d, 1), (uint32_t)number_at(d, 2),
                                              (uint32_t)number_at(d, 3), (uint32_t)number_at(d, 4) };
    }
    add_past(k, &p);
}

static void read_running(struct activity_known *k, const json_t *list)
{
    struct activity_task *t = task_of(k, text_at(list, 0));
    const struct kap_str failing = text_at(list, 10);
    t->known.elsewhere = true;
    t->known.activity = (struct kap_task_activity){ .points = number_at(list, 1),
                                                    .series = number_at(list, 2),
                                                    .errors = number_at(list, 3),
                                                    .bytes = number_at(list, 4),
                                                    .cpu_ns = number_at(list, 5),
                                                    .latest_ns = number_at(list, 6),
                                                    .pause_ns = number_at(list, 7),
                                                    .alert_nodes = (size_t)number_at(list, 8),
                                                    .points_a_second = json_number_value(json_array_get(list, 9)),
                                                    .failing = failing.n ? kap_arena_str(k->arena, failing).p : NULL };
}

/* --- asking --- */

/* Every page that is open asks: now and then is enough. */
static void add_others(const struct kap_api *api, struct activity_known *k)
{
    static kap_mutex lock = KAP_MUTEX("v1/activity_known");
    static json_t *known; /* answers by member */
    static int64_t at_ns;
    kap_uuid members[KAP_MEMBERS_MAX];
    const size_t n = kap_peers_list_reachable(api->peers, members, KAP_MEMBERS_MAX);
    const int64_t now_ns = kap_clock_mono(api->clock);
    const char *member;
    json_t *answer, *list;
    size_t i;
    kap_lock(&lock);
    if (!known || now_ns - at_ns > ASK_EVERY_NS || json_object_size(known) != n) {
        json_decref(known);
        known = json_object();
        KAP_AUTO_RESPONSES struct kap_member_responses all = kap_fan_out(api, NULL, KAP_STR(KAP_HTTP_BASE "/activity"),
                                                                         KAP_STR(""));
        for (i = 0; i < all.n; i++)
            json_object_set(known, all.v[i].member, all.v[i].json ? all.v[i].json : json_null());
        at_ns = kap_clock_mono(api->clock);
    }
    json_object_foreach(known, member, answer)
    {
        json_array_foreach(json_object_get(answer, "past"), i, list) read_past(k, list);
        json_array_foreach(json_object_get(answer, "runs"), i, list) read_running(k, list);
    }
    kap_unlock(&lock);
}

struct activity_known *activity_known_new(const struct kap_api *api, bool is_inner)
{
    struct activity_known *k = KAP_NEW(struct activity_known);
    k->arena = kap_arena_new();
    k->tasks = kap_map_new();
    k->today = kap_clock_wall(api->clock) / (24 * KAP_HOUR);
    kap_history_each_task(api->history, add_past, k);
    if (!is_inner)
        add_others(api, k);
    return k;
}

void activity_known_free(struct activity_known *k)
{
    kap_map_free(k->tasks);
    kap_arena_free(k->arena);
    kap_free(k);
}

const struct activity_task *activity_known_of(const struct activity_known *k, struct kap_str task)
{
    return kap_map_get(k->tasks, task);
}

const struct kap_task_cluster_facts *activity_known_find(void *known, struct kap_str task)
{
    static const struct kap_task_cluster_facts nothing;
    const struct activity_task *t = activity_known_of(known, task);
    return t ? &t->known : &nothing;
}
