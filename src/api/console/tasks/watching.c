/* GET /watching?filter=..: lists the running tasks that watch series whose tags match the filter, whether or not they
 * have ever alerted. It answers questions such as "which rules cover host=web1?". A task *watches* a series if it has a
 * group with those tags (stream/engine/watched_series.h).
 *
 * Tasks that do not run here are looked up on the other members. The route runs in the `http call` pool and may
 * wait. */
#include "api/v1/forwarding/fan_out.h"
#include "api/console/alerts/alert_select.h"
#include "api/v1/forwarding/proxy_rpc.h"
#include "api/v1/resource.h"

#include "base/encoding/json_member.h"
#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "base/encoding/percent.h"
#include "stream/engine/watched_series.h"
#include "tasks/task.h"
#include "api/console/routes.h"

#include <jansson.h>

enum { DEFAULT_LIMIT = 50 };

/* One task in the response. */
struct row {
    struct kap_str id;
    /* Number of matching series that the task watches. */
    size_t series;
    /* Number of the task's open alerts with matching tags, by level. */
    size_t open[KAP_LEVEL_CRITICAL + 1];
};

/* The state of one request. */
struct watching {
    const struct kap_api *api;
    struct kap_arena *arena;
    struct kap_alert_filter *filter;
    /* The only task and the only node to look at; empty for any. */
    struct kap_str task, node;
    /* Maps a task ID to its row. */
    struct kap_map *by_id;
    struct row **rows;
    size_t n, cap;
};

/* Returns whether the tags match the filter. Filters apply to alerts, so this passes an alert that has nothing but the
 * tags. */
static bool matches_tags(void *ctx, const struct kap_tags *tags)
{
    const struct watching *w = ctx;
    const struct kap_str none = KAP_STR("");
    return kap_alert_filter_matches(
        w->filter, &(struct kap_listed_alert){ .id = none, .task = none, .message = none, .tags = tags });
}

/* Adds a task with its number of series. If several members run the task, the highest number is kept. */
static void add_task(struct watching *w, struct kap_str id, size_t series)
{
    struct row *r = kap_map_get(w->by_id, id);
    if (!r) {
        r = KAP_ARENA_NEW(w->arena, struct row);
        r->id = kap_arena_str(w->arena, id);
        KAP_GROW(w->rows, w->cap, w->n + 1);
        w->rows[w->n++] = r;
        (void)kap_map_put(w->by_id, r->id, r);
    }
    r->series = KAP_MAX(r->series, series);
}

/* Adds a task that runs on this member, if it watches any matching series. */
static void add_local_task(void *ctx, struct kap_str id)
{
    struct watching *w = ctx;
    const struct kap_watched_query which = { .node = w->node, .matches = matches_tags, .ctx = w };
    size_t series;
    if ((w->task.n == 0 || kap_str_eq(w->task, id)) &&
        kap_engine_count_watched(w->api->engine, id, &which, &series, NULL) == KAP_OK && series > 0)
        add_task(w, id, series);
}

/* --- Tasks on other members --- */

static void add_parameter(struct kap_buf *target, const char *name, struct kap_str value)
{
    kap_buf_addf(target, "&%s=", name);
    kap_url_escape(target, value);
}

/* Adds the tasks that the other members report. Does nothing if no task runs only elsewhere, or if the request itself
 * came from a member. */
static void add_remote_tasks(struct watching *w, struct kap_request *rq)
{
    struct kap_str *elsewhere;
    if (!w->api->proxy || kap_request_is_from_member(rq) ||
        kap_proxy_list_remote_tasks(w->api->proxy, w->arena, &elsewhere) == 0)
        return;
    KAP_AUTO_BUF struct kap_buf target = { 0 };
    kap_buf_addf(&target, KAP_HTTP_BASE "/watching?limit=%d", KAP_PAGE_ROWS);
    add_parameter(&target, "filter", kap_request_query(rq, "filter"));
    add_parameter(&target, "task", w->task);
    add_parameter(&target, "node", w->node);
    KAP_AUTO_RESPONSES struct kap_member_responses all = kap_fan_out(w->api, rq, kap_buf_str(&target), KAP_STR(""));
    for (size_t i = 0; i < all.n; i++) {
        json_t *t;
        size_t k;
        json_array_foreach(json_object_get(all.v[i].json, "tasks"), k, t)
        {
            const json_t *id = json_object_get(t, "id");
            add_task(w, kap_strn(json_string_value(id), json_string_length(id)), (size_t)kap_json_get_int(t, "series"));
        }
    }
}

/* --- The response --- */

static void count_open_alerts(struct watching *w)
{
    const struct kap_alert_query open = { .state = KAP_STR("free,taken,silenced") };
    struct alert_selection s;
    if (alert_select(w->api, &open, w->arena, &s, NULL) != KAP_OK)
        return;
    for (size_t i = 0; i < s.n; i++) {
        struct row *r = kap_map_get(w->by_id, s.items[i].alert->task);
        if (r && matches_tags(w, s.items[i].alert->tags))
            r->open[s.items[i].level]++;
    }
    alert_select_done(&s);
}

/* Orders tasks by their open alerts, the highest level first, and then by their number of series. */
static int compare_rows(const void *x, const void *y)
{
    const struct row *a = *(struct row *const *)x, *b = *(struct row *const *)y;
    for (int l = KAP_LEVEL_CRITICAL; l > KAP_LEVEL_OK; l--)
        if (a->open[l] != b->open[l])
            return a->open[l] > b->open[l] ? -1 : 1;
    return a->series != b->series ? (a->series > b->series ? -1 : 1) : kap_str_cmp(a->id, b->id);
}

static void write_row(struct kap_json *j, const struct row *r)
{
    kap_json_object(j);
    kap_json_member_str(j, "id", r->id);
    kap_json_member_u64(j, "series", r->series);
    kap_json_member_object(j, "open");
    for (int l = KAP_LEVEL_CRITICAL; l > KAP_LEVEL_OK; l--)
        kap_json_member_u64(j, kap_level_name((enum kap_level)l), r->open[l]);
    kap_json_object_end(j);
    kap_json_object_end(j);
}

/* Handles GET /watching. */
static void list_watching(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    struct watching w = { .api = api,
                          .arena = kap_request_arena(rq),
                          .task = kap_request_query(rq, "task"),
                          .node = kap_request_query(rq, "node") };
    struct kap_json j;
    struct kap_error err;
    size_t limit = DEFAULT_LIMIT;
    if (!kap_query_count(rq, "limit", KAP_PAGE_ROWS, &limit))
        return;
    if (kap_alert_filter_new(kap_request_query(rq, "filter"), &w.filter, &err) != KAP_OK) {
        kap_reply_failure(rq, err.status, &err);
        return;
    }
    w.by_id = kap_map_new();
    kap_tasks_each_running(api->tasks, add_local_task, &w);
    add_remote_tasks(&w, rq);
    count_open_alerts(&w);
    if (w.n)
        qsort(w.rows, w.n, sizeof *w.rows, compare_rows);
    kap_json_init(&j, kap_request_out(rq), false);
    kap_json_object(&j);
    kap_json_member_u64(&j, "total", w.n);
    kap_json_member_array(&j, "tasks");
    for (size_t i = 0; i < KAP_MIN(w.n, limit); i++)
        write_row(&j, w.rows[i]);
    kap_json_array_end(&j);
    kap_json_object_end(&j);
    kap_free(w.rows);
    kap_map_free(w.by_id);
    kap_alert_filter_free(w.filter);
    kap_reply_body(rq, 200, NULL);
}

const struct kap_route kap_routes_watching[] = {
    { "GET", "/watching", list_watching, KAP_FOR_API | KAP_ROUTE_WAITS, 0, "filter task node limit" },
    { 0 },
};
