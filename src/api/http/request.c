/* Creates HTTP requests, implements the accessors through which route handlers read them and set a response (httpd.h),
 * and passes the response to libmicrohttpd. request.h has the struct. Bodies are in request_body.c, the access log in
 * request_log.c, and routing and threads in httpd.c. */
#include "api/http/request.h"

#include "api/http/origin.h"
#include "base/time/clock.h"
#include "base/time/duration.h"
#include "base/encoding/gzip.h"
#include "base/encoding/json_member.h"
#include "base/network/cidr.h"
#include "base/memory/mem.h"
#include "config/definitions/users.h"

#include <arpa/inet.h>
#include <assert.h>
#include <netinet/in.h>
#include <stdio.h>
#include <strings.h>

#define JSON_TYPE "application/json; charset=utf-8"

/* The ID of a request is no secret, so it needs no system call of its own. */
static void make_request_id(kap_uuid ret)
{
    static _Thread_local struct kap_random generator;
    static _Thread_local bool is_seeded;
    if (!is_seeded)
        kap_random_system(&generator, sizeof generator);
    is_seeded = true;
    kap_uuid_random(&generator, ret);
}

struct kap_request *kap_request_new(struct kap_httpd *h, struct MHD_Connection *conn, const char *uri)
{
    struct kap_request *rq = KAP_NEW(struct kap_request);
    rq->server = h;
    rq->conn = conn;
    rq->arena = kap_arena_new();
    rq->uri = kap_arena_strdup(rq->arena, uri);
    rq->start_wall = kap_clock_system.wall_ns(NULL);
    rq->start_mono = kap_clock_system.mono_ns(NULL);
    make_request_id(rq->id);
    kap_mutex_init(&rq->stream_lock, "http/request:stream");
    kap_cond_init(&rq->stream_wakes);
    return rq;
}

void kap_request_watch(struct kap_request *rq, void (*fn)(void *ctx), void *ctx)
{
    kap_http_watch_end(&rq->watch);
    rq->watch = (struct kap_http_watch){ .fn = fn, .ctx = ctx };
    kap_http_watch_begin(rq->thread, &rq->watch);
}

void kap_request_on_end(struct kap_request *rq, void (*fn)(void *ctx), void *ctx)
{
    rq->on_end = fn;
    rq->end_ctx = ctx;
}

int64_t kap_request_age_ns(const struct kap_request *rq)
{
    return kap_clock_mono(&kap_clock_system) - rq->start_mono;
}

int64_t kap_request_get_delay_ns(const struct kap_request *rq)
{
    if (kap_request_is_retry(rq))
        return rq->retried_after_ns + kap_request_age_ns(rq);
    const int64_t delay_ns = rq->connection ? kap_connection_get_data_age(rq->connection) : 0;
    return delay_ns >= KAP_S ? delay_ns : 0;
}

bool kap_request_is_retry(const struct kap_request *rq)
{
    return rq->retried_after_ns > 0;
}

int64_t kap_request_get_queued_ns(const struct kap_request *rq)
{
    return rq->ticket.queued_ns;
}

bool kap_request_is_subscription(const struct kap_request *rq)
{
    const char *agent = kap_request_header(rq, "User-Agent");
    return agent && strcmp(agent, "InfluxDBClient") == 0;
}

struct kap_str kap_request_find_database(const struct kap_request *rq)
{
    return kap_request_query(rq, kap_name_is_among(rq->route->query, KAP_STR("bucket")) ? "bucket" : "db");
}

bool kap_request_client_left(const struct kap_request *rq)
{
    return rq->connection && kap_connection_is_hung_up(rq->connection) && !rq->is_responding;
}

bool kap_request_has_missed_response(const struct kap_request *rq)
{
    return rq->is_aborted || (rq->connection && kap_connection_has_missed_response(rq->connection));
}

void kap_request_free(struct kap_request *rq)
{
    kap_http_watch_end(&rq->watch);
    if (rq->on_end)
        rq->on_end(rq->end_ctx);
    if (rq->has_stream && rq->stream.done)
        rq->stream.done(rq->stream.ctx);
    kap_buf_done(&rq->joined);
    kap_unpacker_free(rq->unpacker);
    kap_request_free_intake(rq);
    kap_httpd_release_body(rq->server, &rq->body);
    (void)kap_bodies_set_charge(kap_httpd_bodies(rq->server), &rq->share, 0);
    kap_buf_done(&rq->out);
    pthread_cond_destroy(&rq->stream_wakes);
    kap_mutex_destroy(&rq->stream_lock);
    kap_arena_free(rq->arena);
    kap_free(rq);
}

static enum MHD_Result add_parameter(void *ctx, enum MHD_ValueKind kind, const char *name, size_t name_n,
                                     const char *value, size_t value_n)
{
    struct kap_request *rq = ctx;
    if (rq->nquery == KAP_QUERY_MAX)
        return MHD_NO;
    rq->query[rq->nquery++] = (struct kap_query_pair){
        kap_arena_str(rq->arena, kap_strn(name, name_n)),
        kap_arena_str(rq->arena, value ? kap_strn(value, value_n) : KAP_STR("")),
    };
    return MHD_YES;
}

void kap_request_set_path(struct kap_request *rq, const char *url, const char *method, const char *protocol)
{
    rq->method = kap_arena_strdup(rq->arena, method);
    rq->protocol = kap_arena_strdup(rq->arena, protocol);
    const size_t preview = sizeof KAP_HTTP_PREVIEW - 1;
    if (strncmp(url, KAP_HTTP_PREVIEW, preview) == 0 && (url[preview] == '/' || url[preview] == '\0'))
        rq->path = kap_str(kap_arena_printf(rq->arena, "%s%s", KAP_HTTP_BASE, url + preview));
    else /* Some clients of Opsgenie want a base URL with a final slash, and others add their own. */
        rq->path = kap_str(kap_arena_strdup(rq->arena, url + (strncmp(url, "//v2/", 5) == 0)));
}

void kap_request_parse(struct kap_request *rq, const char *url, const char *method, const char *protocol)
{
    kap_request_set_path(rq, url, method, protocol);
    const int n = MHD_get_connection_values_n(rq->conn, MHD_GET_ARGUMENT_KIND, NULL, NULL);
    if (n > 0) {
        rq->query = KAP_ARENA_ARRAY(rq->arena, struct kap_query_pair, KAP_MIN((size_t)n, (size_t)KAP_QUERY_MAX));
        MHD_get_connection_values_n(rq->conn, MHD_GET_ARGUMENT_KIND, add_parameter, rq);
    }
    const char *encoding = kap_request_header(rq, "Content-Encoding");
    if (encoding && (strcasecmp(encoding, "gzip") == 0 || strcasecmp(encoding, "x-gzip") == 0))
        rq->is_gzipped = true;
}

/* --- Reading the request --- */

const char *kap_request_peer(const struct kap_request *rq, char out[INET6_ADDRSTRLEN])
{
    const union MHD_ConnectionInfo *info = MHD_get_connection_info(rq->conn, MHD_CONNECTION_INFO_CLIENT_ADDRESS);
    out[0] = '\0';
    if (info == NULL || info->client_addr == NULL)
        return out;
    const struct sockaddr *sa = info->client_addr;
    if (sa->sa_family == AF_INET)
        inet_ntop(AF_INET, &((const struct sockaddr_in *)(const void *)sa)->sin_addr, out, INET6_ADDRSTRLEN);
    else if (sa->sa_family == AF_INET6)
        inet_ntop(AF_INET6, &((const struct sockaddr_in6 *)(const void *)sa)->sin6_addr, out, INET6_ADDRSTRLEN);
    return strncmp(out, "::ffff:", 7) == 0 ? out + 7 : out;
}

const char *kap_request_method(const struct kap_request *rq)
{
    return rq->method;
}

const char *kap_request_target(const struct kap_request *rq)
{
    return rq->uri;
}

bool kap_request_is_from_member(const struct kap_request *rq)
{
    return rq->is_from_member;
}

unsigned kap_request_flags(const struct kap_request *rq)
{
    return rq->route ? rq->route->flags : KAP_FOR_API;
}

struct kap_str kap_request_path(const struct kap_request *rq)
{
    return rq->path;
}

struct kap_str kap_request_tail(const struct kap_request *rq)
{
    return rq->tail;
}

struct kap_str kap_request_body(const struct kap_request *rq)
{
    return kap_buf_str(&rq->body);
}

/* Returns whether the route lists this query parameter. Handlers may read only listed ones, so that the API's
 * description can be checked against the routes. The credentials `u` and `p` are always allowed. Used only in
 * assertions. */
__attribute__((unused)) static bool is_listed_parameter(const struct kap_route *route, const char *name)
{
    return route == NULL || (route->query && *route->query == '*') || strcmp(name, "u") == 0 ||
           strcmp(name, "p") == 0 || kap_name_is_among(route->query, kap_str(name));
}

void *kap_request_intake(const struct kap_request *rq)
{
    return rq->intake;
}

struct kap_str kap_request_query(const struct kap_request *rq, const char *name)
{
    assert(is_listed_parameter(rq->route, name));
    for (size_t i = 0; i < rq->nquery; i++) {
        if (kap_str_is(rq->query[i].name, name))
            return rq->query[i].value;
    }
    return KAP_STR("");
}

bool kap_request_has_query(const struct kap_request *rq, const char *name)
{
    assert(is_listed_parameter(rq->route, name));
    for (size_t i = 0; i < rq->nquery; i++) {
        if (kap_str_is(rq->query[i].name, name))
            return true;
    }
    return false;
}

size_t kap_request_query_all(const struct kap_request *rq, const char *name, const struct kap_str **ret)
{
    assert(is_listed_parameter(rq->route, name));
    struct kap_str *values = KAP_ARENA_ARRAY(rq->arena, struct kap_str, rq->nquery + 1);
    size_t n = 0;
    for (size_t i = 0; i < rq->nquery; i++) {
        if (kap_str_is(rq->query[i].name, name))
            values[n++] = rq->query[i].value;
    }
    *ret = values;
    return n;
}

bool kap_request_query_at(const struct kap_request *rq, size_t i, struct kap_str *ret_name, struct kap_str *ret_value)
{
    if (i >= rq->nquery)
        return false;
    *ret_name = rq->query[i].name;
    *ret_value = rq->query[i].value;
    return true;
}

const char *kap_request_header(const struct kap_request *rq, const char *name)
{
    if (rq->is_from_member)
        return strcasecmp(name, "Accept") == 0 && rq->accept[0] ? rq->accept : NULL;
    return MHD_lookup_connection_value(rq->conn, MHD_HEADER_KIND, name);
}

/* The callback for each header. Sets the bool at `ctx` if the header is one that proxies add. */
static enum MHD_Result detect_proxy_header(void *ctx, enum MHD_ValueKind kind, const char *name, const char *value)
{
    static const char *const names[] = { "X-Forwarded-", "Forwarded", "X-Real-IP", "Via" };
    for (size_t i = 0; i < KAP_COUNT(names); i++)
        if (strncasecmp(name, names[i], strlen(names[i])) == 0)
            *(bool *)ctx = true;
    return *(bool *)ctx ? MHD_NO : MHD_YES;
}

bool kap_request_is_proxied(const struct kap_request *rq)
{
    bool found = false;
    if (!rq->is_from_member)
        MHD_get_connection_values(rq->conn, MHD_HEADER_KIND, detect_proxy_header, &found);
    return found;
}

struct kap_arena *kap_request_arena(struct kap_request *rq)
{
    return rq->arena;
}

struct kap_httpd *kap_request_server(struct kap_request *rq)
{
    return rq->server;
}

void kap_request_set_user(struct kap_request *rq, struct kap_str name, bool admin, const struct kap_login *login)
{
    rq->login = *login;
    rq->user = name;
    rq->admin = admin;
}

struct kap_str kap_request_user(const struct kap_request *rq)
{
    return rq->user.p ? rq->user : KAP_STR("");
}

bool kap_request_is_admin(const struct kap_request *rq)
{
    return rq->admin;
}

const struct kap_login *kap_request_get_login(const struct kap_request *rq)
{
    return &rq->login;
}

bool kap_request_has_permission(const struct kap_request *rq, unsigned permission)
{
    const struct kap_user user = { rq->user, rq->admin, rq->login.permissions };
    return (kap_user_expand_permissions(&user) & permission) != 0;
}

void kap_request_set_refusal(struct kap_request *rq, const char *why)
{
    rq->refusal = why;
}

const char *kap_request_refusal(const struct kap_request *rq)
{
    return rq->refusal;
}

enum kap_host_right kap_request_host_right(const struct kap_request *rq)
{
    if (kap_request_has_permission(rq, KAP_PERMIT_EXEC))
        return KAP_HOST_EXEC;
    return kap_request_has_permission(rq, KAP_PERMIT_FILES) ? KAP_HOST_READ : KAP_HOST_NOTHING;
}

void kap_request_restrict(struct kap_request *rq, struct kap_str db)
{
    rq->only_db = db;
}

bool kap_request_may_write(const struct kap_request *rq, struct kap_str db)
{
    return rq->only_db.n == 0 || kap_str_eq(rq->only_db, db);
}

void kap_request_try_password(struct kap_request *rq, struct kap_str name)
{
    rq->tried_name = name;
}

void kap_request_set_wrong_password(struct kap_request *rq)
{
    rq->wrong_password = true;
}

bool kap_request_is_reader(const struct kap_request *rq)
{
    return !kap_request_has_permission(rq, KAP_PERMIT_API) || (!rq->admin && rq->login.kind == KAP_LOGIN_NONE);
}

bool kap_request_comes_from(const struct kap_request *rq, const struct kap_cidrs *networks)
{
    const union MHD_ConnectionInfo *info = rq->conn
                                               ? MHD_get_connection_info(rq->conn, MHD_CONNECTION_INFO_CLIENT_ADDRESS)
                                               : NULL;
    return info && info->client_addr && kap_cidrs_have(networks, info->client_addr);
}

bool kap_request_is_local(const struct kap_request *rq)
{
    char address[INET6_ADDRSTRLEN];
    const char *from = kap_request_peer(rq, address);
    return strncmp(from, "127.", 4) == 0 || strcmp(from, "::1") == 0;
}

void kap_request_set_data(struct kap_request *rq, void *data)
{
    rq->data = data;
}

void *kap_request_data(const struct kap_request *rq)
{
    return rq->data;
}

/* --- Setting the response --- */

void kap_reply(struct kap_request *rq, int status)
{
    kap_buf_reset(&rq->out);
    rq->status = status;
    rq->replied = true;
}

void kap_reply_cookie(struct kap_request *rq, const char *value)
{
    rq->cookie = value;
}

struct kap_buf *kap_request_out(struct kap_request *rq)
{
    return &rq->out;
}

void kap_reply_body(struct kap_request *rq, int status, const char *content_type)
{
    rq->status = status;
    rq->content_type = content_type;
    rq->replied = true;
}

void kap_reply_header(struct kap_request *rq, const char *name, const char *value)
{
    struct kap_reply_header *h = KAP_ARENA_NEW(rq->arena, struct kap_reply_header);
    *h = (struct kap_reply_header){ kap_arena_strdup(rq->arena, name), kap_arena_strdup(rq->arena, value),
                                    rq->headers };
    rq->headers = h;
}

static void vformat(struct kap_buf *b, const char *fmt, va_list ap) __attribute__((format(printf, 2, 0)));
static void vformat(struct kap_buf *b, const char *fmt, va_list ap)
{
    kap_buf_reset(b);
    kap_buf_vaddf(b, fmt, ap);
}

void kap_reply_error(struct kap_request *rq, int status, const char *fmt, ...)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    va_list ap;
    va_start(ap, fmt);
    vformat(&text, fmt, ap);
    va_end(ap);
    if (rq->unknown)
        kap_buf_addf(&text, " (%s)", rq->unknown);
    struct kap_json j;
    kap_buf_reset(&rq->out);
    kap_json_init(&j, &rq->out, true);
    kap_json_object(&j);
    kap_json_member_str(&j, "error", kap_buf_str(&text));
    kap_json_object_end(&j);
    kap_reply_body(rq, status, NULL);
}

void kap_reply_text(struct kap_request *rq, int status, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    vformat(&rq->out, fmt, ap);
    va_end(ap);
    if (rq->unknown)
        kap_buf_addf(&rq->out, " (%s)", rq->unknown);
    kap_buf_addc(&rq->out, '\n');
    kap_reply_body(rq, status, NULL);
}

void kap_reply_stream(struct kap_request *rq, int status, const struct kap_stream *stream)
{
    rq->stream = *stream;
    rq->has_stream = true;
    kap_reply_body(rq, status, stream->content_type);
}

/* --- Sending the response --- */

/* The callback by which libmicrohttpd reads a streamed response. If the stream has no data, the connection is suspended
 * until kap_stream_wake(). A wake-up that arrives during read() causes another read, so that it is not lost. */
static ssize_t read_stream(void *ctx, uint64_t pos, char *buf, size_t max)
{
    struct kap_request *rq = ctx;
    /* The connection is closed without the last chunk, so that the client does not take the response for complete. */
    if (rq->has_lost_access)
        return MHD_CONTENT_READER_END_WITH_ERROR;
    for (;;) {
        /* The lock is not held during read(), because callers of kap_stream_wake() may hold locks that read() takes. */
        kap_lock(&rq->stream_lock);
        rq->stream_woken = false;
        kap_unlock(&rq->stream_lock);
        const int64_t n = kap_request_is_stopping(rq) || rq->is_abandoned
                              ? -1
                              : rq->stream.read(rq->stream.ctx, pos, buf, max);
        if (n != 0)
            return n < 0 ? MHD_CONTENT_READER_END_OF_STREAM : (ssize_t)n;
        kap_lock(&rq->stream_lock);
        const bool waits = !rq->stream_woken;
        if (waits) {
            rq->is_stream_waiting = true;
            MHD_suspend_connection(rq->conn);
        }
        kap_unlock(&rq->stream_lock);
        if (waits)
            return 0;
    }
}

void kap_stream_wake(struct kap_request *rq)
{
    kap_lock(&rq->stream_lock);
    if (rq->is_stream_waiting) {
        rq->is_stream_waiting = false;
        kap_http_thread_resume(rq->thread, rq->conn);
    }
    rq->stream_woken = true;
    pthread_cond_signal(&rq->stream_wakes);
    kap_unlock(&rq->stream_lock);
}

void kap_request_abandon(struct kap_request *rq)
{
    rq->is_abandoned = true;
    kap_stream_wake(rq);
}

static void compress_response(struct kap_request *rq)
{
    struct kap_buf compressed = { 0 };
    kap_gzip(kap_buf_str(&rq->out), &compressed);
    kap_buf_done(&rq->out);
    rq->out = compressed;
}

static bool should_compress(const struct kap_request *rq)
{
    const char *accept = kap_request_header(rq, "Accept-Encoding");
    /* Starting the compressor would be most of the cost of a refused write. */
    return accept && strstr(accept, "gzip") && rq->out.n > 0 && !rq->has_stream && !rq->is_body_refused &&
           !(rq->route && rq->route->flags & KAP_ROUTE_NO_GZIP);
}

/* Adds the CORS headers if the request has an Origin. Only permitted origins get Access-Control-Allow-Origin. Without
 * it a browser hides the response from the page, and treats a preflight request as refused. */
static void add_cors(const struct kap_request *rq, struct MHD_Response *response)
{
    const char *origin = kap_request_header(rq, "Origin");
    const struct kap_origins *origins = kap_httpd_origins(rq->server);
    if (!origin || *origin == '\0')
        return;
    if (kap_request_flags(rq) & KAP_FOR_LINKS || (origins && kap_origins_may_read(origins, origin)))
        MHD_add_response_header(response, "Access-Control-Allow-Origin", origin);
    MHD_add_response_header(response, "Vary", "Origin");
    MHD_add_response_header(response, "Access-Control-Allow-Methods", "DELETE, GET, OPTIONS, POST, PATCH");
    MHD_add_response_header(response, "Access-Control-Allow-Headers",
                            "Accept, Accept-Encoding, Authorization, Content-Length, Content-Type, X-CSRF-Token, "
                            "X-HTTP-Method-Override");
}

/* Keeps browsers from guessing the type of a body, and from storing it. The response to an accepted write has none. */
static void add_browser_headers(const struct kap_request *rq, struct MHD_Response *response)
{
    if (rq->status == 204 && strcmp(kap_request_method(rq), "POST") == 0)
        return;
    MHD_add_response_header(response, "X-Content-Type-Options", "nosniff");
    if (!MHD_get_response_header(response, "Cache-Control"))
        MHD_add_response_header(response, "Cache-Control", "no-store");
}

enum MHD_Result kap_request_send_response(struct kap_request *rq)
{
    if (!rq->replied)
        kap_reply_error(rq, 500, "the call gave no response");
    kap_connection_set_stage(rq->connection, rq->has_stream ? KAP_CONNECTION_STREAM : KAP_CONNECTION_BUSY, rq);
    const bool gzip = should_compress(rq);
    if (gzip)
        compress_response(rq);
    struct MHD_Response *response;
    if (rq->has_stream) {
        const uint64_t size = rq->stream.size == UINT64_MAX ? MHD_SIZE_UNKNOWN : rq->stream.size;
        /* Data of a known size already exists, so larger pieces save calls. */
        const size_t part = rq->stream.size == UINT64_MAX ? 16384 : 131072;
        response = MHD_create_response_from_callback(size, part, read_stream, rq, NULL);
        kap_stream_watch_access(rq);
    } else {
        const size_t n = rq->out.n;
        char *body = kap_buf_take(&rq->out);
        response = MHD_create_response_from_buffer_with_free_callback(n, body, kap_free);
    }
    if (response == NULL)
        return MHD_NO;
    MHD_add_response_header(response, "Content-Type", rq->content_type ? rq->content_type : JSON_TYPE);
    if (gzip)
        MHD_add_response_header(response, "Content-Encoding", "gzip");
    if (rq->has_stream && rq->stream.file_name) {
        KAP_AUTO_FREE char *disposition = kap_asprintf("attachment; filename=\"%s\"", rq->stream.file_name);
        MHD_add_response_header(response, "Content-Disposition", disposition);
    }
    MHD_add_response_header(response, "X-Kapacitor-Version", kap_httpd_version(rq->server));
    MHD_add_response_header(response, "Request-Id", rq->id);
    if (rq->cookie)
        MHD_add_response_header(response, "Set-Cookie", rq->cookie);
    if (rq->unknown)
        MHD_add_response_header(response, "X-Kapacitor-Warning", rq->unknown);
    if (rq->warning)
        MHD_add_response_header(response, "X-Kapacitor-Warning", rq->warning);
    for (const struct kap_reply_header *h = rq->headers; h; h = h->next)
        MHD_add_response_header(response, h->name, h->value);
    const bool is_refused = rq->is_body_refused || kap_request_flags(rq) & KAP_FOR_WRITERS;
    if (rq->status == 503 && is_refused && !MHD_get_response_header(response, "Retry-After"))
        MHD_add_response_header(response, "Retry-After", "1");
    add_browser_headers(rq, response);
    add_cors(rq, response);
    rq->is_responding = true;
    const enum MHD_Result st = MHD_queue_response(rq->conn, (unsigned)rq->status, response);
    MHD_destroy_response(response);
    return st;
}
