/* One rule on its rig, and a record of what it would have sent. */
#include "tasks/offline/backtest/internal.h"

#include "alerts/silences/inhibit.h"
#include "tasks/offline/backtest/topics.h"
#include "base/log.h"
#include "base/map.h"
#include "base/mem.h"
#include "stream/runtime/rig.h"

struct kap_rule {
    struct kap_graph *graph;
    struct kap_services services;
    struct kap_inhibitors *inhibitors;
    struct kap_rule_topics *topics;
    struct kap_rig *rig;
    struct kap_arena *arena;
    struct kap_rule_alert *alerts;
    size_t nalerts, alerts_cap;
    struct kap_map *open; /* ID: number of its alert, from 1 */
    struct kap_rule_handler *handlers;
    size_t nhandlers, handlers_cap;
    struct kap_rule_result result;
    int log;
};

static struct kap_rule *running; /* whose nodes log errors now */

/* --- alerts --- */

static struct kap_rule_alert *open_alert(const struct kap_rule *r, struct kap_str id)
{
    const uintptr_t number = (uintptr_t)kap_map_get(r->open, id);
    return number ? &r->alerts[number - 1] : NULL;
}

static struct kap_rule_alert *begin_alert(struct kap_rule *r, const struct kap_event *ev)
{
    KAP_GROW(r->alerts, r->alerts_cap, r->nalerts + 1);
    struct kap_rule_alert *a = &r->alerts[r->nalerts++];
    *a = (struct kap_rule_alert){ .id = kap_arena_str(r->arena, ev->id), .begin_ns = ev->time_ns, .open = true };
    kap_map_put(r->open, a->id, (void *)(uintptr_t)r->nalerts);
    return a;
}

static void note_alert(struct kap_rule *r, const struct kap_event *ev)
{
    struct kap_rule_alert *a = open_alert(r, ev->id);
    if (!a && ev->level == KAP_LEVEL_OK)
        return;
    if (!a)
        a = begin_alert(r, ev);
    a->end_ns = KAP_MAX(a->begin_ns, ev->time_ns);
    if (ev->level > a->level) {
        a->level = ev->level;
        a->message = kap_arena_str(r->arena, ev->message);
    }
    if (ev->level != KAP_LEVEL_OK)
        return;
    a->open = false;
    kap_map_del(r->open, ev->id);
}

static void on_notification(void *ctx, const struct kap_event *ev, struct kap_str handler)
{
    struct kap_rule *r = ctx;
    size_t i = 0;
    while (i < r->nhandlers && !kap_str_eq(r->handlers[i].name, handler))
        i++;
    if (i == r->nhandlers) {
        KAP_GROW(r->handlers, r->handlers_cap, i + 1);
        r->handlers[r->nhandlers++] = (struct kap_rule_handler){ .name = kap_arena_str(r->arena, handler) };
    }
    r->handlers[i].notifications++;
    r->result.notifications++;
    struct kap_rule_alert *a = open_alert(r, ev->id);
    if (a)
        a->notifications++;
}

/* For a node with .topic() the same event comes again, for that topic. */
static void on_alert(void *ctx, struct kap_event *ev)
{
    struct kap_rule *r = ctx;
    const bool ends = ev->level == KAP_LEVEL_OK;
    if (!ev->origin && !ends)
        note_alert(r, ev);
    kap_rule_topics_collect(r->topics, ev, kap_rig_now(r->rig));
    if (!ev->origin && ends)
        note_alert(r, ev);
}

/* At least one, so that alerts without a receiver are visible. */
static size_t alert_globals(void *ctx, const struct kap_graph_node *node, bool *changes_only)
{
    const size_t n = kap_rule_topics_globals(((const struct kap_rule *)ctx)->topics, node, changes_only);
    return KAP_MAX(n, 1);
}

static enum kap_status alert_open(void *ctx, struct kap_str topic, const struct kap_graph_node *node,
                                  struct kap_error *err)
{
    return kap_rule_topics_open(((const struct kap_rule *)ctx)->topics, topic, node, err);
}

static void alert_close(void *ctx, struct kap_str topic, const struct kap_graph_node *node)
{
    kap_rule_topics_close(((const struct kap_rule *)ctx)->topics, topic);
}

/* --- the other ways out --- */

/* httpPost goes on; sideload has read a file without values, in JSON as in YAML. */
static void http(void *ctx, const struct kap_http_request *req, struct kap_http_reply *ret, struct kap_arena *arena)
{
    *ret = (struct kap_http_reply){ .status = 200,
                                    .body = strcmp(req->method, "GET") == 0 ? KAP_STR("{}") : KAP_STR("") };
}

static enum kap_status loopback(void *ctx, const struct kap_point *p, struct kap_error *err)
{
    kap_rig_loop(((const struct kap_rule *)ctx)->rig, p);
    return KAP_OK;
}

static void on_log(void *ctx, enum kap_log_level level, int64_t time_ns, const char *service, const char *msg,
                   const struct kap_kv *kvs, struct kap_str line)
{
    struct kap_rule *r = ctx;
    struct kap_str node = KAP_STR(""), why = kap_str(msg);
    if (level != KAP_LOG_ERROR || running != r || r->result.error.n)
        return;
    for (; kvs->key; kvs++) {
        if (strcmp(kvs->key, "node") == 0)
            node = kvs->s;
        else if (strcmp(kvs->key, "err") == 0)
            why = kvs->s;
    }
    r->result.error = kap_str(
        kap_arena_printf(r->arena, "%.*s%s%.*s", KAP_STR_ARG(node), node.n ? ": " : "", KAP_STR_ARG(why)));
}

/* --- life --- */

static void set_services(struct kap_rule *r)
{
    r->services = kap_services_none;
    r->services.ctx = r;
    r->services.hostname = KAP_STR("localhost");
    r->services.server_id = r->services.cluster_id = KAP_STR("00000000-0000-4000-8000-000000000000");
    r->services.inhibitors = r->inhibitors;
    r->services.hurries = true;
    r->services.alert_collect = on_alert;
    r->services.alert_globals = alert_globals;
    r->services.alert_open = alert_open;
    r->services.alert_close = alert_close;
    r->services.http = http;
    r->services.loopback = loopback;
}

enum kap_status kap_rule_new(const struct kap_backtest *b, const struct kap_quiet_registry *q, struct kap_graph *graph,
                             int64_t start_ns, struct kap_rule **ret, struct kap_error *err)
{
    struct kap_rule *r = KAP_NEW(struct kap_rule);
    r->graph = kap_graph_ref(graph);
    r->inhibitors = kap_inhibitors_new();
    r->arena = kap_arena_new();
    r->open = kap_map_new();
    r->log = kap_log_subscribe(on_log, r);
    set_services(r);
    const struct kap_rig_options options = { .services = &r->services, .now_ns = start_ns };
    enum kap_status st = kap_rule_topics_new(b, q->list, on_notification, r, &r->topics, err);
    running = r;
    if (st == KAP_OK)
        st = kap_rig_new(graph, &options, &r->rig, err);
    running = NULL;
    if (st == KAP_OK)
        *ret = r;
    else
        kap_rule_free(r);
    return st;
}

void kap_rule_free(struct kap_rule *r)
{
    if (!r)
        return;
    kap_rig_free(r->rig);
    kap_rule_topics_free(r->topics);
    kap_log_unsubscribe(r->log);
    kap_inhibitors_free(r->inhibitors);
    kap_graph_unref(r->graph);
    kap_map_free(r->open);
    kap_free(r->alerts);
    kap_free(r->handlers);
    kap_arena_free(r->arena);
    kap_free(r);
}

/* --- data --- */

static void come_to(struct kap_rule *r, int64_t ns)
{
    running = r;
    if (ns > kap_rig_now(r->rig))
        kap_rig_advance(r->rig, ns);
    kap_rule_topics_tick(r->topics, ns);
}

static enum kap_status check(struct kap_rule *r, struct kap_error *err)
{
    struct kap_error why;
    kap_rig_feed_looped(r->rig);
    running = NULL;
    return kap_rig_failed(r->rig, &why) ? kap_fail(err, why.status, "the task failed: %s", why.msg) : KAP_OK;
}

enum kap_status kap_rule_point(struct kap_rule *r, const struct kap_point *p, int64_t clock_ns, struct kap_error *err)
{
    come_to(r, clock_ns);
    kap_rig_point(r->rig, NULL, p);
    return check(r, err);
}

enum kap_status kap_rule_block(struct kap_rule *r, const char *node, const struct kap_block *b, struct kap_error *err)
{
    come_to(r, b->time_ns);
    kap_rig_block(r->rig, node, b);
    return check(r, err);
}

enum kap_status kap_rule_answered(struct kap_rule *r, const char *node, int64_t time_ns, int64_t batch_ns,
                                  struct kap_error *err)
{
    come_to(r, time_ns);
    kap_rig_answered(r->rig, node, batch_ns);
    kap_rig_progress(r->rig, node, time_ns + 1);
    return check(r, err);
}

static void count_errors(struct kap_rule *r)
{
    struct kap_task_stats stats;
    kap_rig_stats(r->rig, &stats);
    for (size_t i = 0; i < stats.n; i++)
        r->result.errors += stats.nodes[i].errors;
    kap_task_stats_done(&stats);
}

enum kap_status kap_rule_finish(struct kap_rule *r, int64_t end_ns, struct kap_error *err)
{
    come_to(r, end_ns);
    kap_rig_finish(r->rig);
    KAP_TRY(check(r, err));
    for (size_t i = 0; i < r->nalerts; i++)
        if (r->alerts[i].open)
            r->alerts[i].end_ns = KAP_MAX(r->alerts[i].begin_ns, end_ns);
    count_errors(r);
    return KAP_OK;
}

void kap_rule_result(const struct kap_rule *r, struct kap_rule_result *ret)
{
    *ret = r->result;
    ret->alerts = r->alerts;
    ret->nalerts = r->nalerts;
    ret->handlers = r->handlers;
    ret->nhandlers = r->nhandlers;
}
