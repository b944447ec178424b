#include "cluster/alerts/heartbeat.h"

#include "base/activity.h"
#include "base/duration.h"
#include "base/gotime.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/shadow.h"
#include "base/thread.h"
#include "stream/engine/engine.h"
#include "cluster/membership/http_client.h"
#include "tasks/task.h"

#include <jansson.h>

enum { MEMBERS_MAX = 128 };
#define TIMEOUT_NS (5 * KAP_S)
#define CALL_NS (30 * KAP_S) /* when a member's call takes longer, another one makes it as well */

struct kap_heartbeat {
    const struct kap_api *api;
    const struct kap_config_heartbeat *config;
    struct kap_once once;
    const char **headers; /* "Name: value", NULL at the end */
    int64_t moved_ns;     /* when the tasks here had last processed something; monotonic */
    int64_t total;        /* messages that their nodes have seen */
    bool was_quiet;       /* the latest heartbeat was withheld, or failed, and that was logged */
    _Atomic bool cancel;  /* ends the wait for another member */
    _Atomic int64_t sent, failed, withheld;
    pthread_t thread;
    kap_mutex lock;
    pthread_cond_t changed;
    bool runs, stops;
};

/* --- do tasks process data? --- */

static bool is_internal(const struct kap_task_input *in)
{
    for (size_t i = 0; i < in->ndbrps; i++)
        if (!kap_str_is(in->dbrps[i].db, "_kapacitor"))
            return false;
    return in->ndbrps > 0;
}

static void nothing(struct kap_shard *s, void *ctx)
{
}

struct sum {
    const struct kap_heartbeat *h;
    int64_t total;
};

static void add_task(void *ctx, const struct kap_task_input *in)
{
    struct sum *sum = ctx;
    struct kap_task_stats st;
    struct kap_graph *graph;
    struct kap_engine *engine = sum->h->api->engine;
    if (in->presence != KAP_TASK_PRESENT || is_internal(in))
        return;
    /* waits until the task's worker has processed its input: one that hangs ends the heartbeat */
    if (kap_engine_with_task(engine, in->id, nothing, NULL, NULL) != KAP_OK ||
        kap_engine_task_stats(engine, in->id, &st, &graph, NULL) != KAP_OK)
        return;
    for (size_t i = 0; i < st.n; i++)
        sum->total += st.nodes[i].collected + st.nodes[i].emitted;
    kap_task_stats_done(&st);
    kap_graph_unref(graph);
}

static bool processes_data(struct kap_heartbeat *h)
{
    struct sum sum = { h, 0 };
    const int64_t now_ns = kap_clock_mono(h->api->clock);
    if (h->config->data_timeout_ns == 0)
        return true;
    kap_tasks_each_enabled(h->api->tasks, add_task, &sum);
    if (sum.total != h->total)
        h->moved_ns = now_ns;
    h->total = sum.total;
    return h->moved_ns && now_ns - h->moved_ns < h->config->data_timeout_ns;
}

/* --- do handlers accept alerts? --- */

struct stuck {
    const struct kap_heartbeat *h;
    struct kap_buf why;
};

static void note(struct stuck *all, struct kap_str topic, struct kap_str handler, int64_t for_ns)
{
    const int64_t most_ns = all->h->config->delivery_timeout_ns;
    if (most_ns && for_ns >= most_ns && all->why.n == 0)
        kap_buf_addf(&all->why, "handler %.*s of topic %.*s has accepted no alerts for %lld s", KAP_STR_ARG(handler),
                     KAP_STR_ARG(topic), (long long)(for_ns / KAP_S));
}

static void note_own(void *ctx, const struct kap_api_stuck *s)
{
    note(ctx, s->topic, s->handler, s->for_ns);
}

static struct kap_str member(const json_t *object, const char *key)
{
    return kap_str(json_string_value(json_object_get(object, key)));
}

/* {"handlers": [{"topic", "handler", "since"}]}: api/v1/problems.h */
static void note_theirs(struct stuck *all, const json_t *answer)
{
    size_t i;
    json_t *one;
    int64_t since_ns;
    json_array_foreach(json_object_get(answer, "handlers"), i, one)
    {
        if (kap_time_parse_rfc3339(member(one, "since"), &since_ns, NULL) == KAP_OK)
            note(all, member(one, "topic"), member(one, "handler"), kap_clock_wall(all->h->api->clock) - since_ns);
    }
}

/* Members that do not answer are left out: the others live. */
static void ask_others(struct stuck *all)
{
    const struct kap_api_peers *peers = all->h->api->peers;
    char members[MEMBERS_MAX][37];
    const size_t n = peers ? peers->others(peers->ctx, members, MEMBERS_MAX) : 0;
    for (size_t i = 0; i < n && all->why.n == 0; i++) {
        struct kap_api_answer a = { 0 };
        struct kap_error err;
        if (peers->ask(peers->ctx, members[i], KAP_STR(KAP_HTTP_BASE "/cluster/status"), KAP_STR(""), &a, &err) ==
                KAP_OK &&
            a.status == 200) {
            json_t *answer = json_loadb(a.body.n ? a.body.p : "", a.body.n, 0, NULL);
            note_theirs(all, answer);
            json_decref(answer);
        }
        kap_buf_done(&a.body);
    }
}

/* --- the call --- */

static void report(struct kap_heartbeat *h, const char *text, const char *why)
{
    if (!h->was_quiet)
        kap_log(KAP_LOG_WARN, "heartbeat", text, kap_kv_s("why", why));
    h->was_quiet = true;
}

static bool call(struct kap_heartbeat *h)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    const struct kap_config_heartbeat *c = h->config;
    const struct kap_http_request req = {
        .method = c->method.p, .url = c->url, .body = c->body, .headers = h->headers, .timeout_ns = TIMEOUT_NS
    };
    struct kap_http_reply reply;
    kap_http_client_request(&req, &reply, arena);
    if (reply.status / 100 == 2) {
        if (h->was_quiet)
            kap_log(KAP_LOG_INFO, "heartbeat", "the heartbeat is sent again");
        h->was_quiet = false;
        h->sent++;
        return true;
    }
    const char *why = reply.status ? kap_arena_printf(arena, "the service answered with status %d", reply.status)
                                   : reply.error;
    h->failed++;
    report(h, "the heartbeat could not be sent", why);
    return false;
}

/* False: another member tries. */
static bool beat(void *ctx, struct kap_once_result *ret)
{
    struct kap_heartbeat *h = ctx;
    struct stuck all = { .h = h };
    if (h->api->outbox.stuck)
        h->api->outbox.stuck(h->api->outbox.ctx, note_own, &all);
    if (all.why.n == 0)
        ask_others(&all);
    const bool works = all.why.n == 0;
    if (!works) {
        h->withheld++;
        report(h, "the heartbeat is withheld", all.why.p);
    }
    kap_buf_done(&all.why);
    return !works || call(h);
}

static void look(struct kap_heartbeat *h, int64_t slot)
{
    KAP_AUTO_FREE char *name = kap_asprintf("%lld", (long long)slot);
    const struct kap_once_work work = { .task = KAP_STR("heartbeat"),
                                        .name = kap_str(name),
                                        .most_ns = CALL_NS,
                                        .cancel = &h->cancel,
                                        .run = beat,
                                        .ctx = h };
    struct kap_once_result result = { 0 };
    if (kap_hanging_thread()) {
        h->withheld++;
        report(h, "this member takes no part in the heartbeat", "one of its threads makes no progress");
        return;
    }
    if (!processes_data(h)) {
        h->withheld++;
        report(h, "this member takes no part in the heartbeat", "its tasks process no data");
        return;
    }
    if (h->once.run(h->once.ctx, &work, &result) == KAP_ONCE_KNOWN) {
        h->was_quiet = false;
        kap_buf_done(&result.data);
    }
}

/* --- life --- */

/* All members look at the same moments, by the wall clock, so that each moment is one piece of work. */
static void *run(void *arg)
{
    struct kap_heartbeat *h = arg;
    const int64_t interval_ns = h->config->interval_ns;
    kap_lock(&h->lock);
    while (!h->stops) {
        const int64_t now_ns = kap_clock_wall(h->api->clock), slot = now_ns / interval_ns + 1;
        if (kap_cond_wait_for(&h->changed, &h->lock, slot * interval_ns - now_ns) == 0)
            continue;
        kap_unlock(&h->lock);
        look(h, slot);
        kap_lock(&h->lock);
    }
    kap_unlock(&h->lock);
    return NULL;
}

static const char **header_lines(const struct kap_config_pairs *pairs)
{
    const char **lines = KAP_ARRAY(const char *, pairs->n + 1);
    for (size_t i = 0; i < pairs->n; i++)
        lines[i] = kap_asprintf("%.*s: %.*s", KAP_STR_ARG(pairs->v[i].key), KAP_STR_ARG(pairs->v[i].value));
    return lines;
}

enum kap_status kap_heartbeat_new(const struct kap_api *api, const struct kap_once *once, struct kap_heartbeat **ret,
                                  struct kap_error *err)
{
    const struct kap_config_heartbeat *config = kap_config_section(api->config, "heartbeat");
    if (config->url.n == 0 || kap_is_shadow())
        return KAP_OK;
    struct kap_heartbeat *h = KAP_NEW(struct kap_heartbeat);
    h->api = api;
    h->config = config;
    h->once = *once;
    h->headers = header_lines(&config->headers);
    kap_mutex_init(&h->lock, "alerts/heartbeat");
    pthread_cond_init(&h->changed, NULL);
    h->runs = kap_thread_start(&h->thread, "heartbeat", run, h) == 0;
    if (!h->runs) {
        kap_heartbeat_free(h);
        return kap_fail(err, KAP_ELIMIT, "cannot start the thread of the heartbeat");
    }
    *ret = h;
    return KAP_OK;
}

void kap_heartbeat_free(struct kap_heartbeat *h)
{
    if (!h)
        return;
    atomic_store(&h->cancel, true);
    kap_lock(&h->lock);
    h->stops = true;
    pthread_cond_signal(&h->changed);
    kap_unlock(&h->lock);
    if (h->runs)
        kap_thread_join(h->thread);
    for (size_t i = 0; h->headers[i]; i++)
        kap_free((void *)(uintptr_t)h->headers[i]);
    kap_free((void *)h->headers);
    pthread_cond_destroy(&h->changed);
    kap_mutex_destroy(&h->lock);
    kap_free(h);
}

void kap_heartbeat_stats(struct kap_heartbeat *h, struct kap_api_stats *w)
{
    if (!h)
        return;
    kap_api_stat_begin(w, "kapacitor_heartbeat", NULL);
    kap_api_stat(w, KAP_STAT_COUNTER, "sent", h->sent);
    kap_api_stat(w, KAP_STAT_COUNTER, "failed", h->failed);
    kap_api_stat(w, KAP_STAT_COUNTER, "withheld", h->withheld);
    kap_api_stat_end(w);
}
