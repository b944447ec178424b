#include "server/monitor/task_alerts.h"

#include "alerts/state/table.h"
#include "api/compat/alertmanager.h"
#include "base/duration.h"
#include "base/gotime.h"
#include "base/map.h"
#include "base/mem.h"
#include "base/quarantine.h"
#include "base/timer.h"
#include "cluster/alerts/alerts_api.h"
#include "cluster/membership/peers.h"
#include "stream/engine/engine.h"
#include "tasks/failing.h"
#include "tasks/task.h"

#include <jansson.h>

#define LOOK_NS (10 * KAP_S)
#define DOWN_NS (30 * KAP_S)  /* a task that has not run for this time counts as failed */
#define FAILS_NS (60 * KAP_S) /* how long all points of a node must have failed */
#define STUCK_NS (60 * KAP_S) /* how long a handler must have accepted nothing */
#define LASTS_NS (60 * KAP_S) /* an alert that no member repeats ends after this time */
enum {
    FAILURES_MIN = 3, /* failed starts in a row after which a task counts as failed */
    ERRORS_MIN = 3,
    ALERTS_MAX = 20, /* further tasks have one common alert */
    NAMED_MAX = 5,
};

struct node { /* its counters at the latest check */
    int64_t collected, emitted, errors;
    int64_t since_ns; /* since when all points have failed; 0: the latest check found successful ones */
    int64_t failed;
};

struct watched { /* a task that is enabled */
    struct node *nodes;
    size_t n;
    char *why; /* why it fails; NULL: it works */
    bool is_there, has_alert;
};

struct kap_task_alerts {
    const struct kap_api *api;
    struct kap_map *tasks; /* struct watched, by ID */
    size_t nalerts;
    json_t *unreached; /* the labels of the open alerts about handlers and schedules, by their values */
    bool has_common;   /* the common alert is open */
    int64_t now_ns;
    struct kap_timer timer;
};

/* --- finding failed tasks --- */

static struct watched *find(struct kap_task_alerts *a, struct kap_str id)
{
    struct watched *w = kap_map_get(a->tasks, id);
    if (!w) {
        w = KAP_NEW(struct watched);
        kap_map_put(a->tasks, id, w);
    }
    w->is_there = true;
    return w;
}

static void forget(struct watched *w)
{
    kap_free(w->nodes);
    kap_free(w->why);
    kap_free(w);
}

static void note_failing(void *ctx, const struct kap_task_failing *f)
{
    struct kap_task_alerts *a = ctx;
    if (f->failures < FAILURES_MIN && a->now_ns - f->since_ns < DOWN_NS)
        return;
    struct watched *w = find(a, f->id);
    kap_free(w->why);
    w->why = kap_asprintf("it cannot run%s%s", f->error[0] ? ": " : ", it fails again and again", f->error);
}

/* Whether all points of the node have failed since the latest check, and for long enough. */
static bool fails(struct node *n, const struct kap_node_stats *now, int64_t now_ns)
{
    const int64_t collected = now->collected - n->collected, emitted = now->emitted - n->emitted,
                  errors = now->errors - n->errors;
    n->collected = now->collected;
    n->emitted = now->emitted;
    n->errors = now->errors;
    if (emitted > 0 || collected > errors || errors < 0) {
        n->since_ns = n->failed = 0;
    } else if (errors > 0) {
        n->since_ns = n->since_ns ? n->since_ns : now_ns;
        n->failed += errors;
    }
    return n->since_ns && now_ns - n->since_ns >= FAILS_NS && n->failed >= ERRORS_MIN;
}

static void look_at_nodes(struct kap_task_alerts *a, struct kap_str id, const struct kap_task_stats *stats)
{
    struct watched *w = find(a, id);
    if (w->n != stats->n) {
        kap_free(w->nodes);
        w->nodes = KAP_ARRAY(struct node, stats->n + 1);
        w->n = stats->n;
    }
    for (size_t i = 0; i < stats->n; i++)
        if (fails(&w->nodes[i], &stats->nodes[i], a->now_ns) && !w->why)
            w->why = kap_asprintf("all points fail at its node %s (kapacitor explain %.*s)", stats->nodes[i].node->name,
                                  KAP_STR_ARG(id));
}

static void look_at_task(void *ctx, const struct kap_task_input *in)
{
    struct kap_task_alerts *a = ctx;
    struct kap_task_stats stats;
    struct kap_graph *graph;
    if (in->presence != KAP_TASK_PRESENT ||
        kap_engine_task_stats(a->api->engine, in->id, &stats, &graph, NULL) != KAP_OK)
        return;
    look_at_nodes(a, in->id, &stats);
    kap_task_stats_done(&stats);
    kap_graph_unref(graph);
}

/* --- alerts --- */

static json_t *time_of(int64_t ns)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    kap_time_rfc3339nano(&text, ns);
    return json_stringn(text.p, text.n);
}

/* `task` empty: the common alert. */
static void add_alert(json_t *alerts, struct kap_str task, const char *summary, int64_t ends_ns)
{
    json_t *labels = json_pack("{s:s, s:s, s:s}", "alertname", task.n ? "TaskFails" : "MoreTasksFail", "topic",
                               KAP_TASK_ALERTS_TOPIC, "severity", "critical");
    if (task.n)
        json_object_set_new(labels, "task", json_stringn(task.p, task.n));
    json_array_append_new(alerts, json_pack("{s:o, s:{s:s}, s:o}", "labels", labels, "annotations", "summary", summary,
                                            "endsAt", time_of(ends_ns)));
}

static void add_task(struct kap_task_alerts *a, json_t *alerts, struct kap_str id, struct watched *w)
{
    KAP_AUTO_FREE char *summary = kap_asprintf("task %.*s fails at %.*s: %s", KAP_STR_ARG(id),
                                               KAP_STR_ARG(a->api->hostname), w->why);
    a->nalerts += !w->has_alert;
    w->has_alert = true;
    add_alert(alerts, id, summary, a->now_ns + LASTS_NS);
}

static bool is_alone(const struct kap_api *api)
{
    kap_uuid members[KAP_MEMBERS_MAX];
    return kap_peers_list_reachable(api->peers, members, KAP_MEMBERS_MAX) == 0;
}

/* In a cluster the task may still fail on another member. So the alert ends there when no member repeats it. */
static void end_task(struct kap_task_alerts *a, json_t *alerts, struct kap_str id, struct watched *w)
{
    if (!w->has_alert)
        return;
    w->has_alert = false;
    a->nalerts--;
    if (is_alone(a->api))
        add_alert(alerts, id, "the task works again", a->now_ns);
}

static void add_common(struct kap_task_alerts *a, json_t *alerts, const struct kap_buf *names, size_t n)
{
    KAP_AUTO_FREE char *summary = kap_asprintf("%zu more tasks fail at %.*s: %s%s", n, KAP_STR_ARG(a->api->hostname),
                                               names->p ? names->p : "", n > NAMED_MAX ? ", .." : "");
    if (n)
        add_alert(alerts, KAP_STR(""), summary, a->now_ns + LASTS_NS);
    else if (a->has_common && is_alone(a->api))
        add_alert(alerts, KAP_STR(""), "they work again", a->now_ns);
    a->has_common = n > 0;
}

/* A crash is one alert for each server. Quarantined work is one for the cluster. */
struct notices {
    const struct kap_task_alerts *a;
    json_t *alerts;
};

static void add_notice(void *ctx, const struct kap_crash_notice *notice)
{
    const struct notices *all = ctx;
    const bool is_crash = notice->work[0] == '\0';
    const struct kap_str subject = is_crash ? all->a->api->hostname : kap_str(notice->work);
    json_array_append_new(
        all->alerts, json_pack("{s:{s:s, s:s, s:s, s:s%}, s:{s:s}, s:o}", "labels", "alertname",
                               is_crash ? "ServerCrashed" : "Quarantined", "topic", KAP_TASK_ALERTS_TOPIC, "severity",
                               is_crash ? "warning" : "critical", is_crash ? "host" : "work", subject.p, subject.n,
                               "annotations", "summary", notice->text, "endsAt", time_of(all->a->now_ns + LASTS_NS)));
}

/* --- alerts that reach nobody --- */

/* An alert about the handlers of its own topic would keep itself open. `is_of_all`: each member sees the same, so any may end it. */
static void add_unreached(const struct notices *all, const char *alertname, struct kap_str topic, struct kap_str name,
                          struct kap_str summary, bool is_of_all)
{
    KAP_AUTO_FREE char *key = kap_asprintf("%s %.*s/%.*s", alertname, KAP_STR_ARG(topic), KAP_STR_ARG(name));
    if (kap_str_is(topic, KAP_TASK_ALERTS_TOPIC) || json_object_size(all->a->unreached) >= ALERTS_MAX ||
        json_object_get(all->a->unreached, key))
        return;
    json_t *labels = json_pack("{s:s, s:s, s:s, s:s%, s:s%}", "alertname", alertname, "topic", KAP_TASK_ALERTS_TOPIC,
                               "severity", "critical", "of", topic.p, topic.n,
                               strcmp(alertname, "HandlerFails") == 0 ? "handler" : "schedule", name.p, name.n);
    json_object_set_new(all->a->unreached, key, json_pack("[o, b]", labels, is_of_all));
    json_array_append_new(all->alerts, json_pack("{s:O, s:{s:s%}, s:o}", "labels", labels, "annotations", "summary",
                                                 summary.p, summary.n, "endsAt", time_of(all->a->now_ns + LASTS_NS)));
}

static void note_unreached(void *ctx, const struct kap_unreached *u)
{
    KAP_AUTO_BUF struct kap_buf summary = { 0 };
    kap_unreached_text(u, &summary);
    add_unreached(ctx, u->why == KAP_UNREACHED_REFUSED ? "HandlerFails" : "NobodyReached", u->topic, u->name,
                  kap_buf_str(&summary), true);
}

static void note_stuck(void *ctx, const struct kap_stuck_handler *s)
{
    if (s->for_ns < STUCK_NS)
        return;
    KAP_AUTO_FREE char *summary = kap_asprintf("handler %.*s of topic %.*s accepts no alerts, %zu are pending",
                                               KAP_STR_ARG(s->handler), KAP_STR_ARG(s->topic), s->waiting);
    add_unreached(ctx, "HandlerFails", s->topic, s->handler, kap_str(summary), false);
}

static void look_at_handlers(struct kap_task_alerts *a, json_t *alerts)
{
    struct notices all = { a, alerts };
    json_t *before = a->unreached, *one;
    const char *key;
    a->unreached = json_object();
    if (a->api->topics)
        kap_topics_each_unreached(a->api->topics, note_unreached, &all);
    kap_alerts_each_stuck_handler(a->api->alerts, note_stuck, &all);
    json_object_foreach(before, key, one)
    {
        json_t *labels = json_array_get(one, 0);
        if (!json_object_get(a->unreached, key) && (json_is_true(json_array_get(one, 1)) || is_alone(a->api)))
            json_array_append_new(alerts,
                                  json_pack("{s:O, s:{s:s}, s:o}", "labels", labels, "annotations", "summary",
                                            "no open alert waits for it any more", "endsAt", time_of(a->now_ns)));
    }
    json_decref(before);
}

void kap_task_alerts_look(struct kap_task_alerts *a, int64_t now_ns)
{
    KAP_AUTO_BUF struct kap_buf names = { 0 };
    json_t *alerts = json_array();
    struct kap_str id;
    void *v;
    size_t more = 0;
    a->now_ns = now_ns;
    kap_tasks_each_failing(a->api->tasks, note_failing, a);
    kap_tasks_each_enabled(a->api->tasks, look_at_task, a);
    for (size_t i = 0; kap_map_next(a->tasks, &i, &id, &v);) {
        struct watched *w = v;
        if (!w->why)
            end_task(a, alerts, id, w);
        else if (w->has_alert || a->nalerts < ALERTS_MAX)
            add_task(a, alerts, id, w);
        else if (more++ < NAMED_MAX)
            kap_buf_addf(&names, "%s%.*s", names.n ? ", " : "", KAP_STR_ARG(id));
        kap_free(KAP_STEAL(w->why));
        if (!w->is_there)
            forget(kap_map_del(a->tasks, id));
        else
            w->is_there = false;
    }
    add_common(a, alerts, &names, more);
    kap_crash_notices_each(add_notice, &(struct notices){ a, alerts });
    look_at_handlers(a, alerts);
    if (json_array_size(alerts))
        kap_api_post_alerts(a->api, alerts);
    json_decref(alerts);
}

/* --- life --- */

static int64_t run(void *ctx)
{
    struct kap_task_alerts *a = ctx;
    kap_task_alerts_look(a, kap_clock_wall(a->api->clock));
    return LOOK_NS;
}

struct kap_task_alerts *kap_task_alerts_idle(const struct kap_api *api)
{
    struct kap_task_alerts *a = KAP_NEW(struct kap_task_alerts);
    a->api = api;
    a->tasks = kap_map_new();
    return a;
}

enum kap_status kap_task_alerts_new(const struct kap_api *api, struct kap_task_alerts **ret, struct kap_error *err)
{
    struct kap_task_alerts *a = kap_task_alerts_idle(api);
    kap_timer_start(&a->timer, "task alerts", run, a, LOOK_NS);
    *ret = a;
    return KAP_OK;
}

void kap_task_alerts_free(struct kap_task_alerts *a)
{
    struct kap_str id;
    void *v;
    if (!a)
        return;
    kap_timer_stop(&a->timer);
    for (size_t i = 0; kap_map_next(a->tasks, &i, &id, &v);)
        forget(v);
    kap_map_free(a->tasks);
    json_decref(a->unreached);
    kap_free(a);
}
