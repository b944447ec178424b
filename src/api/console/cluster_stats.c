/* The routes behind the console's cluster page:
 *
 * - GET /cluster/figures returns the statistics of every member. For a member that does not respond, it shows the last
 *   ones that this member got from it.
 * - GET /cluster/log returns the lines about the cluster from the server logs of all members, which the history keeps.
 *
 * The member that receives a request asks all others; an *inner* request, which comes from another member, gets only
 * the local part. The routes run in the `http call` pool and may wait. */
#include "api/v1/forwarding/fan_out.h"
#include "api/console/alerts/alert_select.h"
#include "api/v1/forwarding/merged_list.h"
#include "api/v1/health/problems.h"
#include "api/v1/metrics/process.h"
#include "api/v1/resource.h"
#include "api/v1/metrics/stats.h"

#include "alerts/state/topics/topics.h"
#include "base/time/duration.h"
#include "base/encoding/json_member.h"
#include "base/threads/lock.h"
#include "base/memory/mem.h"
#include "base/version.h"
#include "cluster/alerts/alerts_api.h"
#include "cluster/membership/cluster_api.h"
#include "cluster/membership/peers.h"
#include "history/history.h"
#include "history/point_rate.h"
#include "stream/engine/engine.h"
#include "tasks/task.h"
#include "api/console/routes.h"

#include <jansson.h>

/* The most handlers that "waiting-for" names. */
enum { NAMED_HANDLERS_MAX = 3 };

/* --- Statistics of this member --- */

/* A sample of the counters, and the rates since the sample before. */
struct rates {
    /* Monotonic time of the sample, and the points received until then. */
    int64_t at_ns, points;
    /* CPU seconds used until then, points per second, and CPU seconds per second. */
    double cpu_s, points_per_second, cpu;
};

/* Returns the current rates. They cover the time since the previous sample, and a new sample is taken at most once a
 * second. */
static struct rates sample_rates(const struct kap_api *api, int64_t points, double cpu_s)
{
    static kap_mutex lock = KAP_MUTEX("console/figures");
    static struct rates latest;
    const int64_t now_ns = kap_clock_mono(api->clock);
    kap_lock(&lock);
    if (latest.at_ns == 0) { /* The first rates cover the time since the server started. */
        latest.at_ns = now_ns - (int64_t)(kap_api_uptime_s(api) * (double)KAP_S);
    }
    const double span_s = (double)(now_ns - latest.at_ns) / (double)KAP_S;
    if (span_s >= 1)
        latest = (struct rates){ now_ns, points, cpu_s, (double)(points - latest.points) / span_s,
                                 (cpu_s - latest.cpu_s) / span_s };
    const struct rates ret = latest;
    kap_unlock(&lock);
    return ret;
}

/* Counts of topics and pending deliveries. */
struct delivery_counts {
    const struct kap_api *api;
    /* This member's ID. */
    const char *self;
    /* Number of topics, of topics whose alerts this member delivers, and of pending deliveries. */
    int64_t topics, delivering, waiting;
    /* The IDs of the first few handlers that have pending deliveries. */
    json_t *handlers;
};

static void count_topic(void *ctx, const struct kap_topic_stats *t)
{
    struct delivery_counts *c = ctx;
    kap_uuid first[1];
    c->topics++;
    c->delivering += kap_cluster_list_topic_members(c->api->cluster, t->topic, first, 1) &&
                     strcmp(first[0], c->self) == 0;
}

/* Adds a handler's pending deliveries to the count, and its ID to `handlers` if it is new and there is space. */
static void count_waiting(void *ctx, const struct kap_stuck_handler *s)
{
    struct delivery_counts *c = ctx;
    json_auto_t *handler = json_stringn(s->handler.p, s->handler.n);
    size_t i = 0;
    c->waiting += (int64_t)s->waiting;
    while (i < json_array_size(c->handlers) && !json_equal(json_array_get(c->handlers, i), handler))
        i++;
    if (s->waiting && i == json_array_size(c->handlers) && i < NAMED_HANDLERS_MAX)
        json_array_append(c->handlers, handler);
}

/* Writes the current points per second, and their curve over the last hour. Agents write every ten seconds or every
 * minute, so the current rate is the mean of the last two complete half minutes; `recent_rate` is used until these
 * exist. The curve is rounded to whole numbers, which keeps the response short. */
static void write_points(const struct kap_api *api, double recent_rate, struct kap_json *j)
{
    double v[KAP_CURVE_POINTS];
    const size_t n = kap_point_rate_read(api->point_rate, v);
    kap_json_member_f64(j, "points-per-second", n > 2 ? (v[n - 2] + v[n - 3]) / 2 : recent_rate);
    kap_json_member_array(j, "points-per-second-hour");
    for (size_t i = 0; i < n; i++)
        kap_json_i64(j, (int64_t)(v[i] + 0.5));
    kap_json_array_end(j);
}

/* Writes this member's statistics as the JSON member "figures". */
static void write_stats(const struct kap_api *api, const char *self, struct kap_json *j)
{
    struct kap_engine_stats engine;
    struct kap_process_stats process;
    struct delivery_counts c = { .api = api, .self = self, .handlers = json_array() };
    const struct kap_task_counts tasks = kap_tasks_count(api->tasks);
    KAP_AUTO_BUF struct kap_buf uptime = { 0 };
    kap_engine_stats(api->engine, &engine);
    kap_process_read_stats(&process);
    const struct rates rates = sample_rates(api, engine.points, process.cpu_s);
    kap_topics_each_stats(api->topics, count_topic, &c);
    kap_alerts_each_stuck_handler(api->alerts, count_waiting, &c);
    kap_duration_format_go(&uptime, (int64_t)kap_api_uptime_s(api) * KAP_S);
    kap_json_member_object(j, "figures");
    write_points(api, rates.points_per_second, j);
    kap_json_member_i64(j, "points", engine.points);
    kap_json_member_i64(j, "series", (int64_t)engine.series);
    kap_json_member_i64(j, "tasks", (int64_t)tasks.enabled);
    kap_json_member_i64(j, "stream-tasks", (int64_t)tasks.streams);
    kap_json_member_i64(j, "tasks-executing", (int64_t)tasks.executing);
    kap_json_member_i64(j, "topics", c.topics);
    kap_json_member_i64(j, "topics-delivering", c.delivering);
    kap_json_member_i64(j, "deliveries-waiting", c.waiting);
    kap_json_member_array(j, "waiting-for");
    for (size_t i = 0; i < json_array_size(c.handlers); i++)
        kap_json_cstr(j, json_string_value(json_array_get(c.handlers, i)));
    kap_json_array_end(j);
    json_decref(c.handlers);
    kap_json_member_f64(j, "cpu", rates.cpu);
    kap_json_member_i64(j, "memory-bytes", process.memory_bytes);
    kap_json_member_str(j, "uptime", kap_buf_str(&uptime));
    if (engine.last_arrival_ns)
        kap_json_member_time(j, "last-point", engine.last_arrival_ns);
    kap_json_object_end(j);
}

/* Adds which members this one reaches, and how many alerts it has open, not counting silenced ones. These show whether
 * all members see the same. */
static void add_local_observations(const struct kap_api *api, json_t *own)
{
    kap_uuid ids[KAP_MEMBERS_MAX];
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    const struct kap_alert_query all = { .filter = KAP_STR("") };
    const size_t n = kap_peers_list_reachable(api->peers, ids, KAP_MEMBERS_MAX);
    struct alert_selection s;
    json_t *reaches = json_array(), *open = json_object();
    for (size_t i = 0; i < n; i++)
        json_array_append_new(reaches, json_string(ids[i]));
    json_object_set_new(own, "reaches", reaches);
    json_object_set_new(own, "open", open);
    if (alert_select(api, &all, arena, &s, NULL) != KAP_OK)
        return;
    for (int l = KAP_LEVEL_CRITICAL; l > KAP_LEVEL_OK; l--)
        json_object_set_new(open, kap_level_name((enum kap_level)l),
                            json_integer((json_int_t)s.counts[KAP_ALERT_UNACKNOWLEDGED][l] +
                                         (json_int_t)s.counts[KAP_ALERT_ACKNOWLEDGED][l]));
    alert_select_done(&s);
}

/* Returns this member's entry of the response, which the caller owns. */
static json_t *get_own_stats(const struct kap_api *api, const char *self)
{
    struct kap_json_tree tree;
    struct kap_json j;
    kap_json_tree_init(&j, &tree);
    kap_json_object(&j);
    kap_json_member_str(&j, "name", api->hostname);
    kap_json_member_cstr(&j, "version", KAP_VERSION);
    kap_json_member_bool(&j, "answers", true);
    write_stats(api, self, &j);
    kap_json_object_end(&j);
    json_t *own = kap_json_tree_done(&j);
    kap_problems_set_sentences(own);
    add_local_observations(api, own);
    return own;
}

/* --- Statistics of all members --- */

struct listing {
    json_t *members;
    size_t n;
};

/* Appends a member's entry, at first marked as not responding. */
static void add_member(void *ctx, const struct kap_listed_member *m)
{
    const struct listing *l = ctx;
    json_array_append_new(l->members,
                          json_pack("{s:s%, s:s%, s:s%, s:s%, s:b, s:b}", "id", m->id.p, m->id.n, "rpc-address",
                                    m->rpc_address.p, m->rpc_address.n, "api-address", m->api_address.p,
                                    m->api_address.n, "status", m->status.p, m->status.n, "asked", 0, "answers", 0));
}

/* Returns the entry that another member has sent about itself, or NULL if it has not responded. The caller owns the
 * reference. */
static json_t *find_member_stats(const struct kap_member_responses *all, const char *member)
{
    for (size_t i = 0; i < all->n; i++)
        if (strcmp(all->v[i].member, member) == 0)
            return json_incref(json_array_get(json_object_get(all->v[i].json, "members"), 0));
    return NULL;
}

/* A search of this member's log for the time when another member failed or left. */
struct departure_search {
    const char *member;
    int64_t at_ns; /* The time that was found, or 0 if the log does not have it yet. */
    bool done;
};

/* Checks one log line; the newest comes first. Stops at the latest line that says that the member has failed, has left
 * or is alive. Older lines are about earlier outages. */
static bool find_departure(void *ctx, const struct kap_history_note *n)
{
    struct departure_search *l = ctx;
    const bool is_alive = kap_str_is(n->text, "member is alive");
    if (!is_alive && !kap_str_is(n->text, "member has failed") && !kap_str_is(n->text, "member has left"))
        return true;
    json_auto_t *fields = json_loadb(n->fields.p, n->fields.n, 0, NULL);
    const char *member = json_string_value(json_object_get(fields, "member"));
    if (member && strcmp(member, l->member) == 0) {
        l->at_ns = is_alive ? 0 : n->at_ns;
        l->done = true;
    }
    return !l->done;
}

/* Returns, as a JSON string, when the member failed or left, or the current time if the log does not say. */
static json_t *get_away_since(const struct kap_api *api, const char *member)
{
    struct departure_search l = { .member = member };
    struct kap_json_tree tree;
    struct kap_json j;
    kap_history_read_notes(api->history, find_departure, &l);
    kap_json_tree_init(&j, &tree);
    kap_json_time(&j, l.at_ns ? l.at_ns : kap_clock_wall(api->clock));
    return kap_json_tree_done(&j);
}

/* Maintains a cache of what each member last reported. If the member has responded, its name, version and statistics
 * are cached from `stats`. If `stats` is NULL, the cached values and the time since when the member is away are added
 * to its entry `m`. */
static void apply_stats_cache(const struct kap_api *api, const char *id, json_t *m, const json_t *stats)
{
    static kap_mutex lock = KAP_MUTEX("console/figures");
    static json_t *cache; /* The cached values, by member ID. */
    kap_lock(&lock);
    if (!cache)
        cache = json_object();
    json_t *cached = json_object_get(cache, id);
    if (!cached || (stats && json_object_get(cached, "away-since"))) {
        cached = json_object();
        json_object_set_new(cache, id, cached);
    }
    if (stats) {
        json_object_set_new(cached, "name", json_deep_copy(json_object_get(stats, "name")));
        json_object_set_new(cached, "version", json_deep_copy(json_object_get(stats, "version")));
        json_object_set_new(cached, "last", json_deep_copy(json_object_get(stats, "figures")));
    } else {
        if (!json_object_get(cached, "away-since"))
            json_object_set_new(cached, "away-since", get_away_since(api, id));
        json_auto_t *copy = json_deep_copy(cached);
        json_object_update(m, copy);
    }
    kap_unlock(&lock);
}

/* Adds "definitions-behind" to the entries: the number of changes of definitions that each member is not known to
 * have. */
static void add_definitions_behind(const struct kap_api *api, json_t *members)
{
    struct kap_json_tree tree;
    struct kap_json j;
    json_t *m, *member_status;
    size_t i, k;
    kap_json_tree_init(&j, &tree);
    kap_json_object(&j);
    kap_cluster_write_status(api->cluster, &j);
    kap_json_object_end(&j);
    json_auto_t *status = kap_json_tree_done(&j);
    json_array_foreach(members, i, m) json_array_foreach(json_object_get(status, "members"), k, member_status)
    {
        json_t *behind = json_object_get(member_status, "definitions-behind");
        if (behind && json_equal(json_object_get(member_status, "id"), json_object_get(m, "id")))
            json_object_set(m, "definitions-behind", behind);
    }
}

/* Handles GET /cluster/figures. "asked" marks the member that received the request. */
static void show_stats(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    kap_uuid cluster = "", self = "";
    json_t *response = json_object(), *members = json_array(), *m;
    size_t i;
    kap_cluster_get_ids(api->cluster, cluster, self);
    if (kap_request_is_from_member(rq))
        json_array_append_new(members, get_own_stats(api, self));
    else
        kap_cluster_each_member(api->cluster, add_member, &(struct listing){ .members = members });
    KAP_AUTO_RESPONSES struct kap_member_responses others = kap_fan_out(
        api, rq, KAP_STR(KAP_HTTP_BASE "/cluster/figures"), KAP_STR(""));
    json_array_foreach(members, i, m)
    {
        const char *id = json_string_value(json_object_get(m, "id"));
        if (!id)
            break;
        const bool is_self = strcmp(id, self) == 0;
        const bool is_alive = strcmp(json_string_value(json_object_get(m, "status")), "alive") == 0;
        json_auto_t *stats = is_self ? get_own_stats(api, self) : is_alive ? find_member_stats(&others, id) : NULL;
        if (!is_self)
            apply_stats_cache(api, id, m, stats);
        json_object_update(m, stats);
        json_object_set_new(m, "asked", json_boolean(is_self));
    }
    if (!kap_request_is_from_member(rq))
        add_definitions_behind(api, members);
    json_object_set_new(response, "members", members);
    kap_reply_tree(rq, response);
    json_decref(response);
}

/* --- The cluster's log --- */

/* This member's part of the log while it is written. */
struct log_page {
    struct kap_json j;
    /* This member's ID. */
    kap_uuid self;
    /* This member's host name. */
    struct kap_str name;
    /* Number of matching lines so far, and the most to write. */
    size_t n, limit;
    /* Write only the lines for which is_operator_event() is true. */
    bool only_events;
};

/* A log message that is an event in the life of the cluster. */
struct event_kind {
    const char *kind, *text;
    bool is_prefix; /* The message continues after `text`. */
    bool is_minor;  /* Its log level decides whether it matters to an operator. */
};

/* Returns NULL if the message is not one of the known events. */
static const struct event_kind *find_event_kind(struct kap_str text)
{
    static const struct event_kind kinds[] = {
        { "started", "started" },
        { "added", "this member was added to a cluster", .is_prefix = true, .is_minor = true },
        { "joined", "member is listed" },
        { "removed", "member is not listed any more" },
        { "alive", "member is alive" },
        { "alive", "suspected member answers again", .is_minor = true },
        { "suspected", "member is suspected", .is_minor = true },
        { "failed", "member has failed" },
        { "stopped", "member has left" },
        { "leading", "this member delivers the cluster's alerts" },
        { "problem", "a problem has begun" },
    };
    for (size_t i = 0; i < KAP_COUNT(kinds); i++) {
        const size_t n = kinds[i].is_prefix ? KAP_MIN(text.n, strlen(kinds[i].text)) : text.n;
        if (kap_str_is(kap_strn(text.p, n), kinds[i].text))
            return &kinds[i];
    }
    return NULL;
}

/* Adds "kind" to the merged entries. */
static void add_event_kinds(const json_t *entries)
{
    for (size_t i = 0; i < json_array_size(entries); i++) {
        json_t *entry = json_array_get(entries, i);
        const struct event_kind *event = find_event_kind(kap_json_get_str(entry, "text"));
        if (event)
            json_object_set_new(entry, "kind", json_string(event->kind));
    }
}

/* Returns whether a log line matters to an operator: it is a warning, an error, or about the life of a member rather
 * than a detail of the protocols. */
static bool is_operator_event(const struct kap_history_note *n)
{
    const struct event_kind *event = find_event_kind(n->text);
    return (event && !event->is_minor) || kap_str_is(n->level, "warn") || kap_str_is(n->level, "error");
}

static bool add_log_line(void *ctx, const struct kap_history_note *n)
{
    struct log_page *l = ctx;
    if (l->only_events && !is_operator_event(n))
        return true;
    if (l->n++ >= l->limit)
        return false;
    kap_json_object(&l->j);
    kap_json_member_time(&l->j, "time", n->at_ns);
    kap_json_member_cstr(&l->j, "member", l->self);
    kap_json_member_str(&l->j, "name", l->name);
    kap_json_member_str(&l->j, "level", n->level);
    kap_json_member_str(&l->j, "text", n->text);
    kap_json_member_raw(&l->j, "fields", n->fields);
    kap_json_object_end(&l->j);
    return true;
}

/* Handles GET /cluster/log: merges the lines of all members, newest first. */
static void show_log(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    struct kap_merged_list merge = { .list_key = "entries", .time_key = "time" };
    struct kap_json_tree tree;
    kap_uuid cluster;
    if (!kap_merged_list_read_page(rq, KAP_HISTORY_PAGE, &merge))
        return;
    struct log_page l = { .name = api->hostname, .limit = merge.offset + merge.limit };
    if (!kap_query_word(rq, "events", "false", "true", &l.only_events))
        return;
    kap_cluster_get_ids(api->cluster, cluster, l.self);
    kap_json_tree_init(&l.j, &tree);
    kap_json_object(&l.j);
    kap_json_member_array(&l.j, "entries");
    kap_history_read_notes(api->history, add_log_line, &l);
    kap_json_array_end(&l.j);
    kap_json_object_end(&l.j);
    json_auto_t *response = kap_json_tree_done(&l.j);
    kap_merged_list_merge_page(api, rq, &merge, response);
    json_object_del(response, "total");
    add_event_kinds(json_object_get(response, "entries"));
    kap_reply_tree(rq, response);
}

const struct kap_route kap_routes_cluster_stats[] = {
    { "GET", "/cluster/figures", show_stats, KAP_FOR_API | KAP_ROUTE_WAITS, 0 },
    { "GET", "/cluster/log", show_log, KAP_FOR_API | KAP_ROUTE_WAITS, 0, "events offset limit" },
    { 0 },
};
