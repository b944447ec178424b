/* /logs: the log as it is written, for as long as the client listens. Parameters choose lines: lvl=info
 * (exactly), lvl=info+ (and above), any other NAME=VALUE is a field that a line must have. As logfmt, or as
 * JSON for those who accept that: then the tags and the fields of a point are objects. */
#include "api/v1/proxy.h"
#include "api/v1/resource.h"
#include "base/duration.h"
#include "base/gotime.h"
#include "base/json_member.h"
#include "base/lock.h"
#include "base/log.h"
#include "base/mem.h"

#define MAX_BUFFERED_BYTES (1 << 20) /* lines that a slow client misses are counted and said */

struct filter {
    struct kap_str name, value;
};

struct session {
    struct kap_request *rq;
    int handle;
    bool is_json;
    bool sees_audit; /* the audit is for admins */
    bool has_level, and_above;
    enum kap_log_level level;
    struct filter *filters; /* in the request's arena */
    size_t nfilters;
    kap_mutex lock; /* of what follows */
    struct kap_buf output;
    size_t sent; /* of waiting */
    uint64_t ndropped;
};

static bool has_value(const struct kap_kv *kv, struct kap_str value)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    switch (kv->kind) {
    case KAP_KV_STR: return kap_str_eq(kv->s, value);
    case KAP_KV_INT: kap_buf_addf(&text, "%lld", (long long)kv->i); break;
    case KAP_KV_BOOL: kap_buf_adds(&text, kv->i ? "true" : "false"); break;
    default: return false;
    }
    return kap_str_eq(kap_buf_str(&text), value);
}

static bool has_field(const struct filter *f, const char *service, const char *msg, const struct kap_kv *kvs)
{
    if (kap_str_is(f->name, "service"))
        return kap_str_is(f->value, service);
    if (kap_str_is(f->name, "msg"))
        return kap_str_is(f->value, msg);
    for (const struct kap_kv *kv = kvs; kv && kv->kind != KAP_KV_END; kv++) {
        if (kap_str_is(f->name, kv->key) && has_value(kv, f->value))
            return true;
    }
    return false;
}

static bool is_line_selected(const struct session *s, enum kap_log_level level, const char *service, const char *msg,
                             const struct kap_kv *kvs)
{
    if (!s->sees_audit && strcmp(service, "audit") == 0)
        return false;
    if (s->has_level && (s->and_above ? level < s->level : level != s->level))
        return false;
    for (size_t i = 0; i < s->nfilters; i++) {
        if (!has_field(&s->filters[i], service, msg, kvs))
            return false;
    }
    return true;
}

static void write_json_field(struct kap_json *j, const char *key, const struct kap_kv *kv)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    kap_json_key(j, key);
    switch (kv->kind) {
    case KAP_KV_STR: kap_json_str(j, kv->s); break;
    case KAP_KV_INT: kap_json_i64(j, kv->i); break;
    case KAP_KV_FLOAT: kap_json_f64(j, kv->f); break;
    case KAP_KV_BOOL: kap_json_bool(j, kv->i != 0); break;
    case KAP_KV_DURATION:
        kap_duration_format_go(&text, kv->i);
        kap_json_str(j, kap_buf_str(&text));
        break;
    case KAP_KV_END: break;
    }
}

/* The name of the object that a value stands in: "tag" for tag_host. NULL: the line itself. */
static const char *find_group(const struct kap_kv *kv)
{
    static const char *const groups[] = { "tag", "field" };
    for (size_t i = 0; kv->kind != KAP_KV_END && i < KAP_COUNT(groups); i++) {
        const size_t n = strlen(groups[i]);
        if (strncmp(kv->key, groups[i], n) == 0 && kv->key[n] == '_')
            return groups[i];
    }
    return NULL;
}

/* Values of one group follow each other. */
static void write_json_fields(struct kap_json *j, const struct kap_kv *kv)
{
    const char *open = NULL;
    for (; kv && kv->kind != KAP_KV_END; kv++) {
        const char *group = find_group(kv);
        if (open && open != group)
            kap_json_object_end(j);
        if (group && open != group) {
            kap_json_key(j, group);
            kap_json_object(j);
        }
        open = group;
        write_json_field(j, group ? kv->key + strlen(group) + 1 : kv->key, kv);
    }
    if (open)
        kap_json_object_end(j);
}

static void write_json_line(struct kap_buf *out, enum kap_log_level level, int64_t time_ns, const char *service,
                            const char *msg, const struct kap_kv *kvs)
{
    static const char *const levels[] = { "debug", "info", "warn", "error", "off" };
    KAP_AUTO_BUF struct kap_buf time = { 0 };
    struct kap_json j;
    kap_time_format(&time, time_ns, KAP_STR("2006-01-02T15:04:05.000Z07:00"));
    kap_json_init(&j, out, false);
    kap_json_object(&j);
    kap_json_member_str(&j, "ts", kap_buf_str(&time));
    kap_json_member_cstr(&j, "lvl", levels[level]);
    kap_json_member_cstr(&j, "msg", msg);
    kap_json_member_cstr(&j, "service", service);
    write_json_fields(&j, kvs);
    kap_json_object_end(&j);
    kap_buf_addc(out, '\n');
}

/* On the thread that logs: no waiting, no logging. */
static void on_line(void *ctx, enum kap_log_level level, int64_t time_ns, const char *service, const char *msg,
                    const struct kap_kv *kvs, struct kap_str line)
{
    struct session *s = ctx;
    if (!is_line_selected(s, level, service, msg, kvs))
        return;
    kap_lock(&s->lock);
    if (s->output.n - s->sent > MAX_BUFFERED_BYTES)
        s->ndropped++;
    else if (s->is_json)
        write_json_line(&s->output, level, time_ns, service, msg, kvs);
    else
        kap_buf_add(&s->output, line);
    kap_unlock(&s->lock);
    kap_stream_wake(s->rq);
}

static int64_t read_lines(void *ctx, uint64_t offset, char *buf, size_t max)
{
    struct session *s = ctx;
    kap_lock(&s->lock);
    const size_t n = KAP_MIN(s->output.n - s->sent, max);
    if (n > 0)
        memcpy(buf, s->output.p + s->sent, n);
    s->sent += n;
    if (s->sent == s->output.n) {
        kap_buf_reset(&s->output);
        s->sent = 0;
        if (s->ndropped > 0 && !s->is_json)
            kap_buf_addf(&s->output, "lvl=warn msg=\"lines left out, the client is too slow\" count=%llu\n",
                         (unsigned long long)s->ndropped);
        s->ndropped = 0;
    }
    kap_unlock(&s->lock);
    return (int64_t)n;
}

static void close_session(void *ctx)
{
    struct session *s = ctx;
    kap_log_unsubscribe(s->handle); /* waits for a line that is being given */
    kap_buf_done(&s->output);
    kap_mutex_destroy(&s->lock);
}

/* "info", "info+"; a '+' that was not escaped has become a blank. */
static bool read_level(struct session *s, struct kap_str v)
{
    s->and_above = v.n > 0 && (v.p[v.n - 1] == '+' || v.p[v.n - 1] == ' ');
    s->has_level = kap_log_level_parse(kap_strn(v.p, v.n - s->and_above), &s->level) && s->level != KAP_LOG_OFF;
    return s->has_level;
}

/* False: answered. */
static bool read_filters(struct session *s, struct kap_request *rq)
{
    struct kap_str name, value;
    for (size_t i = 0; kap_request_query_at(rq, i, &name, &value); i++) {
        const struct kap_str *all;
        KAP_AUTO_FREE char *key = kap_strndup(name.p, name.n);
        if (kap_request_query_all(rq, key, &all) > 1) {
            kap_reply_error(rq, 400, "query cannot contain duplicate key %s", key);
            return false;
        }
        if (strcmp(key, "lvl") != 0) {
            s->filters[s->nfilters++] = (struct filter){ name, value };
        } else if (!read_level(s, value)) {
            kap_reply_error(rq, 400, "invalid log level");
            return false;
        }
    }
    return true;
}

static size_t count_parameters(const struct kap_request *rq)
{
    struct kap_str name, value;
    size_t n = 0;
    while (kap_request_query_at(rq, n, &name, &value))
        n++;
    return n;
}

static void follow_log(void *ctx, struct kap_request *rq)
{
    const char *accept = kap_request_header(rq, "Accept");
    const struct kap_str task = kap_request_query(rq, "task");
    if (task.n > 0 && kap_proxy_for_task(ctx, rq, task))
        return;
    struct session *s = KAP_ARENA_NEW(kap_request_arena(rq), struct session);
    s->rq = rq;
    s->sees_audit = kap_request_is_admin(rq);
    s->is_json = accept && strstr(accept, "application/json");
    s->filters = KAP_ARENA_ARRAY(kap_request_arena(rq), struct filter, count_parameters(rq) + 1);
    if (!read_filters(s, rq))
        return;
    kap_mutex_init(&s->lock, "v1/logs");
    s->handle = kap_log_subscribe(on_line, s);
    if (s->handle < 0) {
        kap_mutex_destroy(&s->lock);
        kap_reply_error(rq, 503, "too many clients follow the log");
        return;
    }
    const char *type = s->is_json ? "application/json" : "application/logfmt";
    kap_reply_stream(
        rq, 200,
        &(struct kap_stream){
            .ctx = s, .size = UINT64_MAX, .content_type = type, .read = read_lines, .done = close_session });
}

const struct kap_route kap_routes_logs[] = {
    { "GET", "/logs", follow_log, KAP_FOR_API | KAP_ROUTE_NO_GZIP | KAP_ROUTE_WAITS, 0, "*" },
    { 0 },
};
