/* GET /logs: streams the lines of the server's log as they are written, until the client disconnects.
 *
 * Query parameters select the lines. lvl=info selects exactly that level, and lvl=info+ also the higher ones. Any other
 * NAME=VALUE is a field that a line must have. With task=ID, the request is forwarded if that task runs only on other
 * members of the cluster.
 *
 * The format is logfmt, or JSON if the client accepts it. In JSON, the tags and the fields of a logged point are nested
 * objects. */
#include "api/v1/forwarding/proxy.h"
#include "api/v1/resource.h"
#include "base/encoding/json_member.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/threads/lock.h"
#include "base/time/duration.h"
#include "base/time/gotime.h"

/* The limit of unsent output for one client. Further lines are dropped, and a logfmt client gets a line with their
 * number. */
#define MAX_BUFFERED_BYTES (1 << 20)

/* A field that a log line must have to be sent. */
struct filter {
    struct kap_str name, value;
};

/* One client that follows the log. The struct is in the request's arena. */
struct session {
    struct kap_request *rq;
    /* The subscription to the log, from kap_log_subscribe(). */
    int handle;
    /* The format is JSON instead of logfmt. */
    bool is_json;
    /* The client gets the lines of the audit, which only admins may see. */
    bool sees_audit;
    /* `has_level` restricts the lines to `level`. With `and_above`, higher levels are sent too. */
    bool has_level, and_above;
    enum kap_log_level level;
    /* The filters, all of which must match. They are in the request's arena. */
    struct filter *filters;
    size_t nfilters;
    /* Protects the fields below. */
    kap_mutex lock;
    /* Formatted lines, buffered for the client. */
    struct kap_buf output;
    /* The number of bytes of `output` that have been sent. */
    size_t sent;
    /* The number of lines that were dropped since `output` was last empty. */
    uint64_t ndropped;
};

/* Returns true if the field's value equals `value` as text. Floating-point values and durations never match. */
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

/* Returns true if a log line, given by its service, message and fields, matches the filter. */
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

/* Returns the name of the nested JSON object that a field belongs in: "tag" for tag_host, and "field" for field_x.
 * Returns NULL for a field of the line itself. */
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

/* Writes the fields of a line, and nests those of a group in one object. This relies on the fields of a group being
 * adjacent. */
static void write_json_fields(struct kap_json *j, const struct kap_kv *kv)
{
    const char *open = NULL;
    for (; kv && kv->kind != KAP_KV_END; kv++) {
        const char *group = find_group(kv);
        if (open && open != group)
            kap_json_object_end(j);
        if (group && open != group)
            kap_json_member_object(j, group);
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

/* Buffers a log line for the client if it is selected. Runs on the thread that logs, so it must neither block nor
 * log. */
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

/* Copies buffered output to the HTTP server. Returns the number of bytes, which is 0 if there are none yet. */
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
    kap_log_unsubscribe(s->handle); /* This waits for a running call of on_line(). */
    kap_buf_done(&s->output);
    kap_mutex_destroy(&s->lock);
}

/* Parses the parameter lvl, such as "info" or "info+". A '+' that the client did not escape arrives as a space. Returns
 * false if the level is invalid. */
static bool read_level(struct session *s, struct kap_str v)
{
    s->and_above = v.n > 0 && (v.p[v.n - 1] == '+' || v.p[v.n - 1] == ' ');
    s->has_level = kap_log_level_parse(kap_strn(v.p, v.n - s->and_above), &s->level) && s->level != KAP_LOG_OFF;
    return s->has_level;
}

/* Reads the level and the filters from the query. Responds with 400 and returns false if they are invalid. */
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
