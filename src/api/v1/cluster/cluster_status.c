/* The routes for inspecting a cluster, and for the key that encrypts its gossip (the protocol by which the members see
 * who is alive). Kapacitor 1.5.7 has no such routes.
 *
 *   GET  /cluster/status             The health as this member sees it: {"health", "members", "problems", ..}.
 *   GET  /cluster/topics[?topic=T]   The members that accept the events of each topic. The first one delivers them.
 *   GET  /cluster/tasks[?task=T]     The members that run each task, in order of preference.
 *   GET  /cluster/gossip-key         The keys in plain text. Only for admins on the member's own machine.
 *   POST /cluster/gossip-key/rotate  Responds with 204 once the rotation has begun. */
#include "api/v1/resource.h"

#include "alerts/state/escalation/stand_ins.h"
#include "alerts/state/topics/topics.h"
#include "api/v1/forwarding/merged_list.h"
#include "api/v1/health/problems.h"
#include "api/v1/metrics/stats.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "cluster/input/cluster_input.h"
#include "cluster/membership/cluster_api.h"
#include "tasks/task.h"

#include <jansson.h>

/* --- The members of topics and tasks --- */

/* The IDs and API addresses of the `n` members, read once for a whole response. The strings are in `arena`. */
struct addresses {
    struct kap_arena *arena;
    struct kap_str ids[KAP_MEMBERS_MAX], api[KAP_MEMBERS_MAX];
    size_t n;
};

static void add_address(void *ctx, const struct kap_listed_member *m)
{
    struct addresses *a = ctx;
    if (a->n == KAP_MEMBERS_MAX)
        return;
    a->ids[a->n] = kap_arena_str(a->arena, m->id);
    a->api[a->n++] = kap_arena_str(a->arena, m->api_address);
}

/* A response that is being written, which lists topics or tasks with the members of each. */
struct listing {
    struct kap_cluster *cluster;
    struct kap_json *j;
    struct addresses addresses;
    /* The JSON key for the name of an entry: "topic" or "task". */
    const char *key;
    /* The JSON key for the members of an entry. */
    const char *list_key;
    /* Stores the IDs of the members for a topic or task in `ret`, and returns their number. */
    size_t (*list_members)(struct kap_cluster *c, struct kap_str name, kap_uuid *ret, size_t max);
};

/* Writes the entry of one topic or task, with the ID and API address of each of its members. */
static void write_entry(struct listing *l, struct kap_str name)
{
    kap_uuid ids[KAP_MEMBERS_MAX];
    const size_t n = l->list_members(l->cluster, name, ids, KAP_MEMBERS_MAX);
    kap_json_object(l->j);
    kap_json_member_str(l->j, l->key, name);
    kap_json_member_array(l->j, l->list_key);
    for (size_t i = 0; i < n; i++) {
        kap_json_object(l->j);
        kap_json_member_cstr(l->j, "id", ids[i]);
        for (size_t k = 0; k < l->addresses.n; k++) {
            if (!kap_str_is(l->addresses.ids[k], ids[i]))
                continue;
            kap_json_member_str(l->j, "api-address", l->addresses.api[k]);
        }
        kap_json_object_end(l->j);
    }
    kap_json_array_end(l->j);
    kap_json_object_end(l->j);
}

/* Reads the members' addresses, and opens the response and its array with the key `list`. */
static void begin_listing(struct listing *l, struct kap_request *rq, const struct kap_api *api, struct kap_json *j,
                          const char *list)
{
    l->cluster = api->cluster;
    l->j = j;
    l->addresses.arena = kap_request_arena(rq);
    kap_cluster_each_member(api->cluster, add_address, &l->addresses);
    kap_reply_json(rq, j);
    kap_json_object(j);
    kap_json_member_array(j, list);
}

static void end_listing(struct kap_request *rq, struct kap_json *j)
{
    kap_json_array_end(j);
    kap_json_object_end(j);
    kap_reply_body(rq, 200, NULL);
}

static void write_topic(void *ctx, const struct kap_topic_stats *st)
{
    write_entry(ctx, st->topic);
}

static void show_topics(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    struct kap_json j;
    struct listing l = { .key = "topic", .list_key = "owners", .list_members = kap_cluster_list_topic_members };
    const struct kap_str one = kap_request_query(rq, "topic");
    begin_listing(&l, rq, api, &j, "topics");
    if (one.n)
        write_entry(&l, one); /* A topic can be queried before it has any events. */
    else
        kap_topics_each_stats(api->topics, write_topic, &l);
    end_listing(rq, &j);
}

static void write_task(void *ctx, const struct kap_task_input *in)
{
    write_entry(ctx, in->id);
}

static void show_tasks(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    struct kap_json j;
    struct listing l = { .key = "task", .list_key = "members", .list_members = kap_cluster_list_task_members };
    KAP_AUTO_FREE char *one = kap_strndup(kap_request_query(rq, "task").p, kap_request_query(rq, "task").n);
    if (one[0] && !kap_task_exists(api->tasks, kap_str(one))) {
        kap_reply_error(rq, 404, "no task exists");
        return;
    }
    begin_listing(&l, rq, api, &j, "tasks");
    if (one[0])
        write_entry(&l, kap_str(one));
    else
        kap_tasks_each_enabled(api->tasks, write_task, &l);
    end_listing(rq, &j);
}

/* --- Status --- */

/* Picks one value out of all the server's statistics: the number of alert events that wait for delivery. The three
 * callbacks below receive the statistics. */
struct pending_count {
    /* The current statistic is "kapacitor_alerts". */
    bool is_in_alerts;
    int64_t events;
};

static void stat_begin(void *ctx, const char *name, const char *const *tags)
{
    (void)tags;
    ((struct pending_count *)ctx)->is_in_alerts = strcmp(name, "kapacitor_alerts") == 0;
}
static void stat_value(void *ctx, const char *name, int64_t v)
{
    struct pending_count *p = ctx;
    if (p->is_in_alerts && strcmp(name, "pending") == 0)
        p->events = v;
}
static void stat_end(void *ctx)
{
    (void)ctx;
}

/* Writes a jansson value under `key` into the open JSON object. */
static void write_json(struct kap_json *j, const char *key, const json_t *value)
{
    char *text = json_dumps(value, JSON_ENCODE_ANY | JSON_COMPACT);
    kap_json_member_raw(j, key, kap_str(text ? text : "null"));
    free(text);
}

static void add_forwarded_database(void *names, struct kap_str database, struct kap_database_settings settings)
{
    struct kap_buf *out = names;
    if (settings.forwards)
        kap_buf_addf(out, "%s%.*s", out->n ? ", " : "", KAP_STR_ARG(database));
}

/* Writes the reason under "refuses-writes" if this member refuses writes because of its state in the cluster. */
static void write_refusal(const struct kap_api *api, struct kap_json *j)
{
    KAP_AUTO_BUF struct kap_buf why = { 0 }, databases = { 0 };
    if (!kap_api_is_waiting(api, true, &why) && api->cluster_input &&
        kap_cluster_input_refuses_forwarded(api->cluster_input))
        kap_cluster_input_each_database(api->cluster_input, add_forwarded_database, &databases);
    if (databases.n)
        kap_buf_addf(&why, "this member is in a minority, and forwarding is on for %s", databases.p);
    if (why.n)
        kap_json_member_str(j, "refuses-writes", kap_buf_str(&why));
}

/* GET /cluster/status: runs the health checks and responds with the problems of all members. A request from another
 * member gets only this member's problems, which the sender merges with its own. */
static void show_status(void *ctx, struct kap_request *rq)
{
    static const struct kap_stats_form form = { stat_begin, stat_value, stat_end };
    const struct kap_api *api = ctx;
    struct pending_count pending = { false, 0 };
    KAP_AUTO_BUF struct kap_buf stand_in = { 0 };
    struct kap_json j;
    json_t *problems = kap_problems_gather(api, rq);
    if (kap_request_is_from_member(rq)) {
        kap_reply_tree(rq, problems);
        json_decref(problems);
        return;
    }
    const json_t *texts = json_object_get(problems, "problems");
    kap_api_each_stat(api, kap_request_server(rq), &form, &pending);
    kap_reply_json(rq, &j);
    kap_json_object(&j);
    kap_json_link(&j, "link", "self", KAP_HTTP_BASE "/cluster/status");
    kap_json_member_cstr(&j, "health", json_array_size(texts) ? "degraded" : "ok");
    kap_cluster_write_status(api->cluster, &j);
    kap_json_member_i64(&j, "events-pending", pending.events);
    write_refusal(api, &j);
    if (kap_topics_describe_stand_in(api->topics, &stand_in))
        kap_json_member_str(&j, "problems-go-to", kap_buf_str(&stand_in));
    write_json(&j, "handlers", json_object_get(problems, "handlers"));
    write_json(&j, "problems", texts);
    write_json(&j, "certificates", json_object_get(problems, "certificates"));
    write_json(&j, "warnings", json_object_get(problems, "warnings"));
    write_json(&j, "problem-list", json_object_get(problems, "problem-list"));
    kap_json_object_end(&j);
    kap_reply_body(rq, 200, NULL);
    json_decref(problems);
}

/* --- The gossip key --- */

static void show_key(void *ctx, struct kap_request *rq)
{
    struct kap_cluster *cluster = ((const struct kap_api *)ctx)->cluster;
    struct kap_json j;
    if (!kap_request_is_local(rq)) {
        kap_reply_error(rq, 403, "the gossip key is shown to admins on the member's own machine only");
        return;
    }
    kap_reply_json(rq, &j);
    kap_json_object(&j);
    kap_cluster_write_gossip_keys(cluster, &j);
    kap_json_object_end(&j);
    kap_reply_body(rq, 200, NULL);
}

static void rotate_key(void *ctx, struct kap_request *rq)
{
    struct kap_cluster *cluster = ((const struct kap_api *)ctx)->cluster;
    struct kap_error err;
    const enum kap_status st = kap_cluster_rotate_gossip_key(cluster, &err);
    if (st == KAP_OK)
        kap_reply(rq, 204);
    else
        kap_reply_failure(rq, st, &err);
}

const struct kap_route kap_routes_cluster_status[] = {
    { "GET", "/cluster/status", show_status, KAP_FOR_API | KAP_ROUTE_WAITS, 0 },
    { "GET", "/cluster/topics", show_topics, KAP_FOR_API, 0, "topic" },
    { "GET", "/cluster/tasks", show_tasks, KAP_FOR_API, 0, "task" },
    { "GET", "/cluster/gossip-key", show_key, 0, 0 },
    { "POST", "/cluster/gossip-key/rotate", rotate_key, KAP_ROUTE_WAITS, 0 },
    { 0 },
};
