#include "server/monitor/heartbeat.h"

#include "alerts/state/table.h"
#include "api/v1/fan_out.h"
#include "base/activity.h"
#include "base/duration.h"
#include "base/gotime.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/shadow.h"
#include "base/json_member.h"
#include "base/timer.h"
#include "cluster/alerts/alerts_api.h"
#include "history/history.h"
#include "server/monitor/heartbeat_data.h"
#include "cluster/membership/http_client.h"

#include <jansson.h>

#define TIMEOUT_NS (5 * KAP_S)
#define CALL_NS (30 * KAP_S) /* when a member's call takes longer, another one makes it as well */

struct kap_heartbeat {
    const struct kap_api *api;
    const struct kap_config_heartbeat *config;
    struct kap_shared_calls *once;
    const char **headers; /* "Name: value", NULL at the end */
    int64_t moved_ns;     /* when the tasks here had last processed something; monotonic */
    struct kap_heartbeat_data *data;
    bool was_quiet;      /* the latest heartbeat was withheld, or failed, and that was logged */
    _Atomic bool cancel; /* ends the wait for another member */
    _Atomic int64_t sent, failed, withheld;
    struct kap_timer timer;
    int64_t slot; /* the next moment, in intervals since 1970; 0: none is planned yet */
};

/* --- do tasks process data? --- */

static bool processes_data(struct kap_heartbeat *h)
{
    const int64_t now_ns = kap_clock_mono(h->api->clock);
    if (h->config->data_timeout_ns == 0)
        return true;
    if (kap_heartbeat_data_moved(h->data))
        h->moved_ns = now_ns;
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

static void note_own(void *ctx, const struct kap_stuck_handler *s)
{
    note(ctx, s->topic, s->handler, s->for_ns);
}

/* {"handlers": [{"topic", "handler", "since"}]}: api/v1/problems.h */
static void note_theirs(void *ctx, const json_t *answer)
{
    struct stuck *all = ctx;
    size_t i;
    json_t *one;
    int64_t since_ns;
    json_array_foreach(json_object_get(answer, "handlers"), i, one)
    {
        if (kap_time_parse_rfc3339(kap_json_get_str(one, "since"), &since_ns, NULL) == KAP_OK)
            note(all, kap_json_get_str(one, "topic"), kap_json_get_str(one, "handler"),
                 kap_clock_wall(all->h->api->clock) - since_ns);
    }
}

/* Members that do not answer are left out: the others live. */
static void ask_others(const struct stuck *all, const char *path, void (*fn)(void *ctx, const json_t *answer),
                       void *ctx)
{
    KAP_AUTO_RESPONSES struct kap_member_responses others = kap_fan_out(all->h->api, NULL, kap_str(path), KAP_STR(""));
    for (size_t i = 0; i < others.n; i++)
        fn(ctx, others.v[i].json);
}

/* --- do handlers refuse alerts? Then nothing waits for them. --- */

struct refusing {
    struct stuck *all;
    json_t
        *latest; /* by topic and handler: the time of the latest attempt of any member, and since when it fails or 0 */
    bool has_any;
};

static char *key_of(struct kap_str topic, struct kap_str handler)
{
    return kap_asprintf("%.*s\n%.*s", KAP_STR_ARG(topic), KAP_STR_ARG(handler));
}

static void note_attempt(void *ctx, const struct kap_handler_health *f)
{
    struct refusing *r = ctx;
    KAP_AUTO_FREE char *key = key_of(f->topic, f->handler);
    if (f->last.at_ns > json_integer_value(json_array_get(json_object_get(r->latest, key), 0)))
        json_object_set_new(r->latest, key, json_pack("[I, I]", (json_int_t)f->last.at_ns, (json_int_t)f->failing_ns));
    r->has_any = r->has_any || f->failing_ns;
}

static void note_their_attempts(void *ctx, const json_t *answer)
{
    size_t i;
    json_t *one;
    json_array_foreach(json_object_get(answer, "handlers"), i, one)
    {
        const json_t *last = json_object_get(one, "last");
        struct kap_handler_health f = { .topic = kap_json_get_str(one, "topic"),
                                        .handler = kap_json_get_str(one, "handler") };
        (void)kap_time_parse_rfc3339(kap_json_get_str(last, "time"), &f.last.at_ns, NULL);
        (void)kap_time_parse_rfc3339(kap_json_get_str(last, "failing-since"), &f.failing_ns, NULL);
        note_attempt(ctx, &f);
    }
}

static void note_letters(void *ctx, const json_t *answer)
{
    const struct refusing *r = ctx;
    size_t i;
    json_t *one;
    json_array_foreach(json_object_get(answer, "dead-letters"), i, one)
    {
        KAP_AUTO_FREE char *key = key_of(kap_json_get_str(one, "topic"), kap_json_get_str(one, "handler"));
        const int64_t since_ns = json_integer_value(json_array_get(json_object_get(r->latest, key), 1));
        if (since_ns)
            note(r->all, kap_json_get_str(one, "topic"), kap_json_get_str(one, "handler"),
                 kap_clock_wall(r->all->h->api->clock) - since_ns);
    }
}

/* A handler refuses its alerts while it has dead letters and has accepted nothing since. So an operator who has mended it
 * gets the heartbeat back by replaying or deleting them. */
static void find_refusing(struct stuck *all)
{
    const struct kap_api *api = all->h->api;
    struct refusing r = { all, json_object() };
    kap_history_each_handler(api->history, note_attempt, &r);
    ask_others(all, KAP_HTTP_BASE "/alerts/handlers", note_their_attempts, &r);
    if (r.has_any) {
        struct kap_json_tree tree;
        struct kap_json j;
        kap_json_tree_init(&j, &tree);
        kap_alerts_write_dead_letters(api->alerts, &j);
        json_t *own = json_pack("{s:o}", "dead-letters", kap_json_tree_done(&j));
        note_letters(&r, own);
        json_decref(own);
        ask_others(all, KAP_HTTP_BASE "/alerts/dead-letters", note_letters, &r);
    }
    json_decref(r.latest);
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

/* Handlers that refuse alerts are found by their dead letters. An alert that matches no handler is no failure of the server. */
static void note_unreached(void *ctx, const struct kap_unreached_alerts *u)
{
    struct stuck *all = ctx;
    if (u->why != KAP_UNREACHED_REFUSED && u->why != KAP_UNREACHED_UNMATCHED && all->why.n == 0)
        kap_unreached_text(u, &all->why);
}

/* False: another member tries. */
static bool beat(void *ctx, struct kap_shared_call_result *ret)
{
    struct kap_heartbeat *h = ctx;
    struct stuck all = { .h = h };
    kap_alerts_each_stuck_handler(h->api->alerts, note_own, &all);
    if (all.why.n == 0)
        ask_others(&all, KAP_HTTP_BASE "/cluster/status", note_theirs, &all);
    if (all.why.n == 0 && h->config->delivery_timeout_ns)
        find_refusing(&all);
    if (h->api->topics && h->config->delivery_timeout_ns)
        kap_topics_each_unreached(h->api->topics, note_unreached, &all);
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
    const struct kap_shared_call_spec work = { .task = KAP_STR("heartbeat"),
                                               .name = kap_str(name),
                                               .most_ns = CALL_NS,
                                               .cancel = &h->cancel,
                                               .run = beat,
                                               .ctx = h };
    struct kap_shared_call_result result = { 0 };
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
    if (kap_shared_call_run(h->once, &work, &result) == KAP_SHARED_CALL_KNOWN) {
        h->was_quiet = false;
        kap_buf_done(&result.data);
    }
}

/* --- life --- */

/* All members look at the same moments, by the wall clock, so that each moment is one piece of work. */
static int64_t run(void *ctx)
{
    struct kap_heartbeat *h = ctx;
    if (h->slot)
        look(h, h->slot);
    const int64_t now_ns = kap_clock_wall(h->api->clock);
    h->slot = now_ns / h->config->interval_ns + 1;
    return h->slot * h->config->interval_ns - now_ns;
}

static const char **header_lines(const struct kap_config_pairs *pairs)
{
    const char **lines = KAP_ARRAY(const char *, pairs->n + 1);
    for (size_t i = 0; i < pairs->n; i++)
        lines[i] = kap_asprintf("%.*s: %.*s", KAP_STR_ARG(pairs->v[i].key), KAP_STR_ARG(pairs->v[i].value));
    return lines;
}

enum kap_status kap_heartbeat_new(const struct kap_api *api, struct kap_shared_calls *once, struct kap_heartbeat **ret,
                                  struct kap_error *err)
{
    const struct kap_config_heartbeat *config = kap_config_section(api->config, "heartbeat");
    if (config->url.n == 0 || kap_is_shadow())
        return KAP_OK;
    struct kap_heartbeat *h = KAP_NEW(struct kap_heartbeat);
    h->api = api;
    h->config = config;
    h->once = once;
    h->data = kap_heartbeat_data_new(api);
    h->headers = header_lines(&config->headers);
    kap_timer_start(&h->timer, "heartbeat", run, h, 0);
    *ret = h;
    return KAP_OK;
}

void kap_heartbeat_free(struct kap_heartbeat *h)
{
    if (!h)
        return;
    atomic_store(&h->cancel, true);
    kap_timer_stop(&h->timer);
    for (size_t i = 0; h->headers[i]; i++)
        kap_free((void *)(uintptr_t)h->headers[i]);
    kap_free((void *)h->headers);
    kap_heartbeat_data_free(h->data);
    kap_free(h);
}

void kap_heartbeat_stats(struct kap_heartbeat *h, struct kap_stat_writer *w)
{
    if (!h)
        return;
    kap_stat_begin(w, "kapacitor_heartbeat", NULL);
    kap_stat(w, KAP_STAT_COUNTER, "sent", h->sent);
    kap_stat(w, KAP_STAT_COUNTER, "failed", h->failed);
    kap_stat(w, KAP_STAT_COUNTER, "withheld", h->withheld);
    kap_stat_end(w);
}
