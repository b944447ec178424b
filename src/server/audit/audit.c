#include "server/audit/audit.h"

#include "server/audit/caller.h"
#include "server/audit/difference.h"
#include "base/activity.h"
#include "server/audit/hide.h"
#include "base/actor.h"
#include "base/gotime.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/thread.h"
#include "config/definitions/users.h"
#include "api/http/request.h"
#include "storage/journal.h"

#include <jansson.h>

#define MOST_BYTES (UINT64_C(64) << 20) /* of the journal */
enum {
    DIFFERENCE_BYTES = 16 << 10, /* of a record; longer ones are cut */
    LOGGED_BYTES = 1 << 10,
    MEMBERS_MAX = 128,
};

struct record {
    char *json;
    struct record *next;
};

struct kap_audit {
    struct kap_audit_options opts;
    struct kap_definitions definitions;
    struct kap_journal *journal; /* NULL: it cannot be used */
    struct kap_caller_options caller;
    _Atomic(const struct kap_api *) api;
    pthread_t thread;
    kap_mutex lock; /* all below */
    pthread_cond_t changed;
    struct record *first, **last; /* to be sent */
    bool runs, stops;
};

static const char *const kind_names[KAP_DEFINITION_KINDS] = {
    [KAP_DEFINITION_TASK] = "task",         [KAP_DEFINITION_TEMPLATE] = "template",
    [KAP_DEFINITION_HANDLER] = "handler",   [KAP_DEFINITION_SILENCE] = "silence",
    [KAP_DEFINITION_CONFIG] = "config",     [KAP_DEFINITION_USER] = "user",
    [KAP_DEFINITION_DATABASE] = "database", [KAP_DEFINITION_ON_CALL] = "on-call",
};

/* --- records --- */

static void keep(struct kap_audit *a, int64_t time_ns, struct kap_str json)
{
    if (a->journal)
        kap_journal_add(a->journal, time_ns, json);
}

static void queue(struct kap_audit *a, char *json)
{
    if (!a->runs) {
        free(json);
        return;
    }
    struct record *r = KAP_NEW(struct record);
    r->json = json;
    kap_lock(&a->lock);
    *a->last = r;
    a->last = &r->next;
    pthread_cond_signal(&a->changed);
    kap_unlock(&a->lock);
}

static json_t *to_json(struct kap_str s)
{
    json_t *v = json_stringn(s.n ? s.p : "", s.n);
    return v ? v : json_string("(no UTF-8)");
}

static void record(struct kap_audit *a, const char *kind, struct kap_str id, const char *change,
                   struct kap_str difference)
{
    const struct kap_actor server = { KAP_STR("(server)"), KAP_STR("") };
    const struct kap_actor *who = kap_actor() ? kap_actor() : &server;
    const int64_t now_ns = kap_clock_wall(a->opts.clock);
    KAP_AUTO_BUF struct kap_buf time = { 0 };
    kap_time_rfc3339nano(&time, now_ns);
    const struct kap_str kept = kap_utf8_cut(difference, DIFFERENCE_BYTES);
    json_t *o = json_pack("{s:s, s:o, s:o, s:o, s:s, s:o, s:s, s:o}", "time", time.p, "user", to_json(who->user),
                          "address", to_json(who->address), "host", to_json(a->opts.hostname), "kind", kind, "id",
                          to_json(id), "change", change, "difference", to_json(kept));
    char *json = json_dumps(o, JSON_COMPACT);
    json_decref(o);
    kap_log(KAP_LOG_INFO, "audit", "definition changed", kap_kv_n("user", who->user), kap_kv_n("address", who->address),
            kap_kv_s("kind", kind), kap_kv_n("id", id), kap_kv_s("change", change),
            kap_kv_n("difference", kap_utf8_cut(kept, LOGGED_BYTES)));
    keep(a, now_ns, kap_str(json));
    queue(a, json);
}

/* Tokens of subscriptions and logins are among the users, under names that no user can have. */
static bool is_internal(enum kap_definition_kind kind, struct kap_str id)
{
    return kind == KAP_DEFINITION_USER && !kap_user_name_valid(id);
}

/* --- the store of definitions --- */

static void note(struct kap_audit *a, enum kap_definition_kind kind, struct kap_str id, struct kap_str before,
                 struct kap_str after)
{
    KAP_AUTO_BUF struct kap_buf difference = { 0 };
    kap_audit_difference(a->opts.config, kind, id, before, after, &difference);
    if (before.n == 0 || after.n == 0 || difference.n)
        record(a, kind_names[kind], id,
               before.n == 0  ? "created"
               : after.n == 0 ? "deleted"
                              : "changed",
               kap_buf_str(&difference));
}

static enum kap_status put(void *ctx, enum kap_definition_kind kind, struct kap_str id, struct kap_str json,
                           struct kap_error *err)
{
    struct kap_audit *a = ctx;
    const struct kap_definitions *d = a->opts.definitions;
    KAP_AUTO_BUF struct kap_buf before = { 0 };
    if (is_internal(kind, id))
        return d->put(d->ctx, kind, id, json, err);
    (void)d->get(d->ctx, kind, id, &before, NULL);
    KAP_TRY(d->put(d->ctx, kind, id, json, err));
    note(a, kind, id, kap_buf_str(&before), json);
    return KAP_OK;
}

static enum kap_status drop(void *ctx, enum kap_definition_kind kind, struct kap_str id, struct kap_error *err)
{
    struct kap_audit *a = ctx;
    const struct kap_definitions *d = a->opts.definitions;
    KAP_AUTO_BUF struct kap_buf before = { 0 };
    const bool counts = !is_internal(kind, id) && d->get(d->ctx, kind, id, &before, NULL) == KAP_OK;
    KAP_TRY(d->drop(d->ctx, kind, id, err));
    if (counts)
        note(a, kind, id, kap_buf_str(&before), KAP_STR(""));
    return KAP_OK;
}

static enum kap_status get(void *ctx, enum kap_definition_kind kind, struct kap_str id, struct kap_buf *ret,
                           struct kap_error *err)
{
    const struct kap_definitions *d = ((const struct kap_audit *)ctx)->opts.definitions;
    return d->get(d->ctx, kind, id, ret, err);
}

static enum kap_status each(void *ctx, enum kap_definition_kind kind, kap_definition_each_fn fn, void *fn_ctx,
                            struct kap_error *err)
{
    const struct kap_definitions *d = ((const struct kap_audit *)ctx)->opts.definitions;
    return d->each(d->ctx, kind, fn, fn_ctx, err);
}

static void watch(void *ctx, enum kap_definition_kind kind, kap_definition_watch_fn fn, void *fn_ctx)
{
    const struct kap_definitions *d = ((const struct kap_audit *)ctx)->opts.definitions;
    d->watch(d->ctx, kind, fn, fn_ctx);
}

struct kap_definitions *kap_audit_definitions(struct kap_audit *a)
{
    return &a->definitions;
}

/* --- calls that change the cluster: members and keys are no definitions --- */

static void note_call(struct kap_audit *a, const struct kap_request *rq)
{
    const struct kap_str prefix = KAP_STR(KAP_HTTP_BASE "/cluster/");
    const struct kap_str path = kap_request_path(rq);
    KAP_AUTO_BUF struct kap_buf body = { 0 };
    if (strcmp(rq->method, "GET") == 0 || rq->status / 100 != 2 || !kap_str_has_prefix(path, prefix))
        return;
    kap_audit_redact(kap_buf_str(&rq->body), &body);
    record(a, "cluster", kap_strn(path.p + prefix.n, path.n - prefix.n), rq->method, kap_buf_str(&body));
}

static void before_call(void *ctx, const struct kap_request *rq)
{
    kap_caller_set(&((const struct kap_audit *)ctx)->caller, rq);
}

static void after_call(void *ctx, const struct kap_request *rq)
{
    if (rq)
        note_call(ctx, rq);
    kap_actor_set(NULL);
}

/* --- to the others --- */

static void send_record(struct kap_audit *a, struct kap_str json)
{
    const struct kap_api *api = atomic_load(&a->api);
    char members[MEMBERS_MAX][37];
    const size_t n = api && api->peers ? api->peers->others(api->peers->ctx, members, MEMBERS_MAX) : 0;
    for (size_t i = 0; i < n; i++) {
        struct kap_api_answer answer = { 0 };
        struct kap_error err;
        if (api->peers->ask(api->peers->ctx, members[i], KAP_STR(KAP_HTTP_BASE "/audit"), json, &answer, &err) !=
            KAP_OK)
            kap_log(KAP_LOG_DEBUG, "audit", "a member did not get a record of the audit",
                    kap_kv_s("member", members[i]), kap_kv_s("err", err.msg));
        kap_buf_done(&answer.body);
    }
}

static void flush(struct kap_audit *a)
{
    struct kap_error err;
    static struct kap_log_limit limit;
    if (a->journal && kap_journal_flush(a->journal, &err) != KAP_OK)
        kap_log_limited(&limit, KAP_LOG_ERROR, "audit", "the audit cannot be written, it is kept in memory",
                        kap_kv_s("err", err.msg));
}

static void *run(void *arg)
{
    struct kap_audit *a = arg;
    kap_lock(&a->lock);
    while (a->first || !a->stops) {
        struct record *r = a->first;
        if (!r) {
            kap_cond_wait(&a->changed, &a->lock);
            continue;
        }
        a->first = r->next;
        if (!a->first)
            a->last = &a->first;
        kap_unlock(&a->lock);
        flush(a);
        if (r->json)
            send_record(a, kap_str(r->json));
        free(r->json);
        kap_free(r);
        kap_lock(&a->lock);
    }
    kap_unlock(&a->lock);
    return NULL;
}

enum kap_status kap_audit_take(struct kap_audit *a, struct kap_str json, struct kap_error *err)
{
    int64_t time_ns;
    json_t *o = json_loadb(json.p, json.n, 0, NULL);
    const char *time = json_string_value(json_object_get(o, "time"));
    const enum kap_status st = time ? kap_time_parse_rfc3339(kap_str(time), &time_ns, err)
                                    : kap_fail(err, KAP_EINVAL, "a record of the audit has a time");
    json_decref(o);
    if (st != KAP_OK)
        return st;
    keep(a, time_ns, json);
    queue(a, NULL); /* to be flushed */
    return KAP_OK;
}

void kap_audit_read(struct kap_audit *a, int64_t from_ns, bool (*fn)(void *ctx, int64_t time_ns, struct kap_str json),
                    void *ctx)
{
    if (a->journal)
        kap_journal_read(a->journal, from_ns, fn, ctx);
}

/* --- life --- */

struct kap_audit *kap_audit_new(const struct kap_audit_options *options)
{
    KAP_WORK_ON(work, KAP_WORK_FILE, { KAP_STR("audit") });
    struct kap_audit *a = KAP_NEW(struct kap_audit);
    KAP_AUTO_FREE char *folder = kap_asprintf("%s/audit", options->data_dir);
    const struct kap_journal_options journal = { .folder = folder, .most_bytes = MOST_BYTES };
    struct kap_error err;
    a->opts = *options;
    a->last = &a->first;
    a->definitions = (struct kap_definitions){
        .ctx = a, .put = put, .get = get, .drop = drop, .each = each, .watch = watch
    };
    kap_mutex_init(&a->lock, "audit");
    pthread_cond_init(&a->changed, NULL);
    const struct kap_config_http *http = kap_config_section(options->config, "http");
    a->caller.header = http->user_header.p;
    for (size_t i = 0; i < http->trusted_proxies.n; i++)
        (void)kap_cidrs_add(&a->caller.proxies, http->trusted_proxies.v[i], NULL); /* they were checked */
    if (kap_journal_open(&journal, &a->journal, &err) != KAP_OK)
        kap_log(KAP_LOG_ERROR, "audit", "the audit is in the log only", kap_kv_s("err", err.msg));
    a->runs = kap_thread_start(&a->thread, "audit", run, a) == 0;
    if (!a->runs)
        kap_log(KAP_LOG_ERROR, "audit", "cannot start the thread of the audit: it is in the log only");
    return a;
}

void kap_audit_connect(struct kap_audit *a, const struct kap_api *api, struct kap_httpd *httpd)
{
    atomic_store(&a->api, api);
    kap_httpd_watch(httpd, &(struct kap_httpd_watcher){ a, before_call, after_call });
}

void kap_audit_stop(struct kap_audit *a)
{
    if (!a)
        return;
    kap_lock(&a->lock);
    a->stops = true;
    pthread_cond_signal(&a->changed);
    kap_unlock(&a->lock);
    if (a->runs)
        kap_thread_join(a->thread);
    a->runs = false;
    atomic_store(&a->api, NULL);
}

void kap_audit_free(struct kap_audit *a)
{
    if (!a)
        return;
    kap_audit_stop(a);
    flush(a);
    while (a->first) {
        struct record *r = a->first;
        a->first = r->next;
        free(r->json);
        kap_free(r);
    }
    kap_journal_close(a->journal);
    kap_cidrs_done(&a->caller.proxies);
    pthread_cond_destroy(&a->changed);
    kap_mutex_destroy(&a->lock);
    kap_free(a);
}
