/* The core of the HTTP server (httpd.h): routing, thread pools, the callbacks of libmicrohttpd ("the library"), start
 * and stop. request.c parses requests and builds responses.
 *
 * For each request a connection thread calls on_request_begin(), then handle_request() several times, and finally
 * on_request_end(). The headers determine the route and are the input of the access check. When the body is complete,
 * the route's handler runs, either inline or in a pool. While another thread works on a request, its connection is
 * suspended. */
#include "api/http/httpd.h"

#include "api/http/body_values.h"
#include "api/http/certificate.h"
#include "api/http/header_limit.h"
#include "api/http/origin.h"
#include "api/http/request.h"
#include "api/http/sparse_buffers.h"
#include "base/threads/activity.h"
#include "base/network/address.h"
#include "base/time/duration.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/daemon/problems.h"
#include "base/system/memory_size.h"
#include "base/system/processors.h"
#include "base/threads/pool.h"
#include "base/threads/thread.h"
#include "base/threads/timer.h"
#include "base/version.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdatomic.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

/* A larger body is not the usual write of one agent, and is read without pauses. */
#define SMALL_BODY_BYTES 36864
#define IDLE_SECONDS 300

/* The timeouts for stalled connections. The request line and headers arrive at once, except from clients that are slow
 * on purpose. A body may arrive over a slow link. */
static const struct kap_connection_limits connection_limits = {
    .idle_ns = (IDLE_SECONDS + 15) * KAP_S, .head_ns = 20 * KAP_S, .silence_ns = 60 * KAP_S, .hung_up_ns = 2 * KAP_S
};

/* Without the lines of accepted writes, the access log has at most one write that was refused for overload in this
 * time. */
#define REFUSAL_LOG_NS (10 * KAP_S)

/* More connection threads would only wait for each other, as they share the series cache. */
enum { MAX_THREADS = 16 };
/* The size of the pool for KAP_ROUTE_WAITS handlers. */
enum { WAITING_POOL_THREADS = 64 };
enum { LISTEN_QUEUE = 65535 }; /* All hosts may connect at once. The kernel lowers this to net.core.somaxconn. */

struct route_entry {
    const struct kap_route *route;
    void *ctx;
    char *pattern; /* The full path, including KAP_HTTP_BASE where it applies. Its length is `n`. */
    size_t n;
    bool is_prefix; /* The pattern also matches all paths below it. */
};

struct kap_httpd {
    struct kap_httpd_options options;
    /* Owned copies of the strings in `options`. */
    char *address, *version, *certificate, *key, *tls_priorities;
    struct route_entry *routes;
    size_t nroutes, routes_cap;
    /* The optional callbacks from httpd.h, each followed by its context. */
    kap_access_check_fn access_check;
    void *access_check_ctx;
    kap_route_fn runner;
    void *runner_ctx;
    kap_warning_fn get_warning;
    void *warning_ctx;
    kap_overload_fn on_overload;
    void *overload_ctx;
    /* There is no watcher if its `before` is NULL. */
    struct kap_httpd_watcher watcher;
    struct kap_http_thread **threads;
    unsigned nthreads;
    struct kap_connections *connections;
    int listener;
    uint16_t port;
    struct kap_httpd_stats stats;
    /* The pools for handlers that need only this server, for those that wait for others (services, InfluxDB, members,
     * UDFs), and for the health checks of load balancers. Each kind has its own threads, so that none delays
     * another. */
    struct kap_pool *own_calls, *waiting_calls, *probes;
    /* The timer that frees unused body buffers. */
    struct kap_timer tidy_timer;
    struct kap_password_checks *password_checks;
    struct kap_bodies *bodies;
    /* Protects `nactive` and `active`. `idle` is signalled when no request is left. */
    kap_mutex lock;
    pthread_cond_t idle;
    size_t nactive;
    /* The list of all requests in progress. */
    struct kap_request *active;
    _Atomic bool is_stopping;
    /* Number of requests that kap_request_suspend() has suspended. */
    _Atomic size_t nsuspended;
    /* The monotonic time from which the access log may have the next write that was refused for overload. */
    _Atomic int64_t next_refusal_log_ns;
};

/* --- Setup --- */

/* Receiving and parsing is about half of the work for a point, and the tasks do the rest. With two processors, one
 * receives while the other runs tasks; a second connection thread would make each point cost 50% more. */
unsigned kap_httpd_choose_threads(unsigned processors)
{
    return KAP_MIN((processors + 1) / 2, (unsigned)MAX_THREADS);
}

struct kap_httpd *kap_httpd_new(const struct kap_httpd_options *options)
{
    struct kap_httpd *h = KAP_NEW(struct kap_httpd);
    h->options = *options;
    h->address = kap_strndup(options->bind_address.p, options->bind_address.n);
    h->version = kap_strdup(options->version ? options->version : KAP_HTTP_VERSION);
    h->certificate = kap_strdup(options->certificate_file ? options->certificate_file : "");
    h->key = kap_strdup(options->private_key_file ? options->private_key_file : "");
    h->tls_priorities = kap_strdup(options->tls_priorities ? options->tls_priorities : "");
    h->options.threads = options->threads ? options->threads : kap_httpd_choose_threads(kap_count_processors());
    h->options.workers = options->workers ? options->workers : 4;
    h->options.max_connections = options->max_connections ? options->max_connections : 16384;
    h->options.max_header_bytes = options->max_header_bytes ? options->max_header_bytes : 32 << 10;
    h->options.max_body_bytes = options->max_body_bytes ? options->max_body_bytes : 25 << 20;
    h->options.max_large_bytes = options->max_large_bytes ? options->max_large_bytes : 128 << 20;
    h->listener = -1;
    h->bodies = kap_bodies_new(kap_read_memory_limit());
    kap_mutex_init(&h->lock, "http/httpd");
    kap_cond_init(&h->idle);
    return h;
}

void kap_httpd_add(struct kap_httpd *h, const struct kap_route *routes, void *ctx)
{
    for (; routes->method; routes++) {
        KAP_GROW(h->routes, h->routes_cap, h->nroutes + 1);
        const bool root = strncmp(routes->pattern, "//", 2) == 0;
        struct route_entry *e = &h->routes[h->nroutes++];
        e->route = routes;
        e->ctx = ctx;
        e->pattern = root ? kap_strdup(routes->pattern + 1) : kap_asprintf("%s%s", KAP_HTTP_BASE, routes->pattern);
        e->n = strlen(e->pattern);
        e->is_prefix = e->n > 1 && e->pattern[e->n - 1] == '/';
    }
}

void kap_httpd_each_route(const struct kap_httpd *h,
                          void (*fn)(void *ctx, const struct kap_route *route, const char *pattern), void *ctx)
{
    for (size_t i = 0; i < h->nroutes; i++)
        fn(ctx, h->routes[i].route, h->routes[i].pattern);
}

void kap_httpd_set_access_check(struct kap_httpd *h, kap_access_check_fn fn, void *ctx)
{
    h->access_check = fn;
    h->access_check_ctx = ctx;
}

void kap_httpd_set_runner(struct kap_httpd *h, kap_route_fn fn, void *ctx)
{
    h->runner = fn;
    h->runner_ctx = ctx;
}

void kap_httpd_set_warning_fn(struct kap_httpd *h, kap_warning_fn fn, void *ctx)
{
    h->get_warning = fn;
    h->warning_ctx = ctx;
}

void kap_httpd_on_overload(struct kap_httpd *h, kap_overload_fn fn, void *ctx)
{
    h->on_overload = fn;
    h->overload_ctx = ctx;
}

void kap_httpd_set_watcher(struct kap_httpd *h, const struct kap_httpd_watcher *watcher)
{
    h->watcher = *watcher;
}

const char *kap_httpd_version(const struct kap_httpd *h)
{
    return h->version;
}

const struct kap_origins *kap_httpd_origins(const struct kap_httpd *h)
{
    return h->options.origins;
}

uint16_t kap_httpd_port(const struct kap_httpd *h)
{
    return h->port;
}

struct kap_httpd_stats *kap_httpd_stats(struct kap_httpd *h)
{
    return &h->stats;
}

size_t kap_httpd_connections(const struct kap_httpd *h)
{
    return h->connections ? kap_connections_count(h->connections) : 0;
}

/* --- Routing --- */

/* Returns the route with the longest pattern that matches, or NULL. */
static const struct route_entry *find_route(const struct kap_httpd *h, const char *method, struct kap_str path)
{
    const struct route_entry *best = NULL;
    for (size_t i = 0; i < h->nroutes; i++) {
        const struct route_entry *e = &h->routes[i];
        if (path.n < e->n || (!e->is_prefix && path.n != e->n) || memcmp(path.p, e->pattern, e->n) != 0 ||
            strcmp(e->route->method, method) != 0)
            continue;
        if (e->n == path.n) /* A longer pattern cannot match. */
            return e;
        if (best == NULL || e->n > best->n)
            best = e;
    }
    return best;
}

/* Returns the KAP_ROUTE_NO_PAGE route if a browser requests an HTML page outside the API, or else NULL. */
static const struct route_entry *find_fallback_route(const struct kap_httpd *h, const struct kap_request *rq)
{
    const char *accept = kap_request_header(rq, "Accept");
    size_t i = 0;
    if (strcmp(rq->method, "GET") != 0 || !accept || !strstr(accept, "text/html") ||
        kap_str_has_prefix(rq->path, KAP_STR("/kapacitor/")))
        return NULL;
    while (i < h->nroutes && !(h->routes[i].route->flags & KAP_ROUTE_NO_PAGE))
        i++;
    return i < h->nroutes ? &h->routes[i] : NULL;
}

/* The method is ignored, so that the secret is also hidden for a request with the wrong method. */
const char *kap_httpd_find_secret_prefix(const struct kap_httpd *h, struct kap_str path)
{
    const char *found = NULL;
    for (size_t i = 0; i < h->nroutes && !found; i++)
        if (h->routes[i].route->flags & KAP_FOR_LINKS && kap_str_has_prefix(path, kap_str(h->routes[i].pattern)))
            found = h->routes[i].pattern;
    return found;
}

void kap_httpd_route_request(struct kap_request *rq)
{
    const struct kap_httpd *h = rq->server;
    const struct route_entry *e = find_route(h, rq->method, rq->path);
    if (e == NULL)
        e = find_fallback_route(h, rq);
    rq->max_body = h->options.max_body_bytes;
    if (e == NULL)
        return;
    rq->route = e->route;
    rq->route_ctx = e->ctx;
    rq->tail = kap_strn(rq->path.p + e->n, rq->path.n - e->n);
    if (e->route->flags & KAP_ROUTE_LARGE)
        rq->max_body = h->options.max_large_bytes;
    else if (e->route->max_body_bytes)
        rq->max_body = e->route->max_body_bytes;
    rq->body.max = rq->max_body;
}

/* --- Body buffers --- */

struct kap_bodies *kap_httpd_bodies(struct kap_httpd *h)
{
    return h->bodies;
}

void kap_httpd_release_body(struct kap_httpd *h, struct kap_buf *body)
{
    if (kap_bodies_release_buffer(h->bodies, body))
        kap_timer_within(&h->tidy_timer, KAP_S);
}

static int64_t tidy_bodies(void *bodies)
{
    return kap_bodies_tidy(bodies) ? KAP_S : KAP_TIMER_IDLE;
}

/* --- Running handlers --- */

static void run_call(void *arg);

/* Passes a suspended request to the pool for its kind of route. */
static void pass_to_pool(struct kap_request *rq)
{
    const struct kap_httpd *h = rq->server;
    const unsigned flags = rq->pool_fn || !rq->route ? 0 : rq->route->flags;
    kap_pool_run(flags & KAP_ROUTE_WAITS   ? h->waiting_calls
                 : flags & KAP_ROUTE_PROBE ? h->probes
                                           : h->own_calls,
                 run_call, rq);
}

/* Calls the route's handler, unless the body has too many values, or the route is strict and the request has unknown
 * parameters. */
static void run_route(struct kap_request *rq)
{
    /* The thread's activity is labelled with the pattern, because the path may contain a secret. */
    KAP_WORK_ON(work, KAP_WORK_REQUEST,
                { kap_str(rq->route->method), kap_str(rq->route->pattern + strspn(rq->route->pattern, "/")) });
    if (!kap_request_admit_values(rq))
        return;
    kap_request_find_unknown(rq);
    if (rq->unknown && rq->route->flags & KAP_ROUTE_STRICT)
        kap_reply_error(rq, 400, "the request is not understood");
    else if (rq->server->runner)
        rq->server->runner(rq->server->runner_ctx, rq);
    else
        rq->route->fn(rq->route_ctx, rq);
}

static void reply_not_ready(struct kap_request *rq, const char *hanging)
{
    kap_buf_addf(kap_request_out(rq), "{\"status\":\"not ready\",\"message\":\"%s makes no progress\"}", hanging);
    kap_reply_body(rq, 503, NULL);
}

/* Asks the warning callback for a text to add to the response, unless the request only reads. */
static void add_warning(const struct kap_httpd *h, struct kap_request *rq)
{
    char text[512];
    const bool changes = strcmp(rq->method, "GET") != 0 && strcmp(rq->method, "HEAD") != 0;
    if (changes && h->get_warning && h->get_warning(h->warning_ctx, text, sizeof text))
        rq->warning = kap_arena_strdup(kap_request_arena(rq), text);
}

/* The job of a pool thread. It runs the route's handler and resumes the request, or runs the function of
 * kap_request_run_in_pool(), which does its own resuming. */
static void run_call(void *arg)
{
    struct kap_request *rq = arg;
    const struct kap_httpd_watcher w = rq->server->watcher;
    const bool later = rq->pool_fn;
    if (w.before)
        w.before(w.ctx, rq);
    if (later)
        rq->pool_fn(rq->route_ctx, rq); /* The request may have been freed when this returns. */
    else
        run_route(rq);
    if (w.before)
        w.after(w.ctx, later ? NULL : rq);
    if (later)
        return;
    add_warning(rq->server, rq);
    kap_request_resume(rq);
}

void kap_request_run_in_pool(struct kap_request *rq, kap_route_fn fn)
{
    rq->pool_fn = fn;
    pass_to_pool(rq);
}

void kap_request_suspend(struct kap_request *rq)
{
    rq->suspended = true;
    rq->server->nsuspended++;
    MHD_suspend_connection(rq->conn);
}

void kap_request_resume(struct kap_request *rq)
{
    struct kap_httpd *h = rq->server;
    kap_http_thread_resume(rq->thread, rq->conn);
    h->nsuspended--;
}

/* --- Callbacks of libmicrohttpd --- */

/* Registers a new connection with the watchdog (connections.h), or unregisters a closed one. */
static void on_connection_change(void *ctx, struct MHD_Connection *conn, void **socket_ctx,
                                 enum MHD_ConnectionNotificationCode what)
{
    struct kap_httpd *h = ctx;
    if (what == MHD_CONNECTION_NOTIFY_CLOSED) {
        if (*socket_ctx) {
            kap_http_thread_note_close(kap_connection_get_pace(*socket_ctx), conn);
            kap_connection_close(*socket_ctx);
        }
        *socket_ctx = NULL;
        return;
    }
    const union MHD_ConnectionInfo *info = MHD_get_connection_info(conn, MHD_CONNECTION_INFO_CONNECTION_FD);
    kap_admission_count_connection(kap_http_thread_get_admission(kap_http_thread_current()));
    *socket_ctx = info ? kap_connection_open(h->connections, info->connect_fd) : NULL;
    if (*socket_ctx)
        kap_http_thread_note_open(kap_connection_get_pace(*socket_ctx), conn);
}

/* Creates the request when its first line has arrived. The library passes the result to the later callbacks. */
static void *on_request_begin(void *ctx, const char *uri, struct MHD_Connection *conn)
{
    struct kap_httpd *h = ctx;
    struct kap_request *rq = kap_request_new(h, conn, uri);
    rq->thread = kap_http_thread_current();
    const union MHD_ConnectionInfo *info = MHD_get_connection_info(conn, MHD_CONNECTION_INFO_SOCKET_CONTEXT);
    rq->connection = info ? info->socket_context : NULL;
    if (rq->connection)
        kap_http_thread_note_client(kap_connection_get_pace(rq->connection),
                                    kap_connection_get_stage_age(rq->connection));
    kap_connection_set_stage(rq->connection, KAP_CONNECTION_HEAD, rq);
    kap_header_limit_check_uri(rq, h->options.max_header_bytes, h->options.https);
    kap_lock(&h->lock);
    h->nactive++;
    rq->next_active = h->active;
    if (h->active)
        h->active->prev_active = rq;
    h->active = rq;
    kap_unlock(&h->lock);
    return rq;
}

/* Returns whether the request writes points. KAP_FOR_WRITERS alone is not enough, because writers may also call /query,
 * which takes no large bodies. */
static bool is_write(const struct kap_request *rq)
{
    const unsigned write = KAP_FOR_WRITERS | KAP_ROUTE_LARGE;
    return (kap_request_flags(rq) & write) == write;
}

/* Returns whether a request that has ended gets a line in the access log. During an overload there are as many refused
 * writes as there are accepted ones otherwise. */
static bool should_log(struct kap_httpd *h, const struct kap_request *rq)
{
    if (!h->options.log_requests || rq->status == 0)
        return false;
    if (!h->options.omits_accepted_writes || !is_write(rq))
        return true;
    if (rq->status != 503)
        return rq->status / 100 != 2;
    const int64_t now_ns = kap_clock_mono(&kap_clock_system);
    int64_t next_ns = h->next_refusal_log_ns;
    return !kap_problem_is_open(KAP_PROBLEM_WRITES_REFUSED, kap_request_find_database(rq)) ||
           (now_ns >= next_ns &&
            atomic_compare_exchange_strong(&h->next_refusal_log_ns, &next_ns, now_ns + REFUSAL_LOG_NS));
}

/* Only authorized writes are reported. A report suspends deadman alerts, which a client without the right to write must
 * not be able to cause. */
void kap_request_report_overload(const struct kap_request *rq)
{
    const struct kap_httpd *h = rq->server;
    if (!h->on_overload || h->is_stopping || !is_write(rq) || rq->access != ACCESS_GRANTED)
        return;
    const struct kap_str database = kap_request_find_database(rq);
    if (database.n && kap_request_may_write(rq, database))
        h->on_overload(h->overload_ctx, database, rq->ticket.lag_ns);
}

static void on_request_end(void *ctx, struct MHD_Connection *conn, void **con_cls, enum MHD_RequestTerminationCode why)
{
    struct kap_httpd *h = ctx;
    struct kap_request *rq = *con_cls;
    if (rq == NULL)
        return;
    *con_cls = NULL;
    rq->is_aborted = why != MHD_REQUEST_TERMINATED_COMPLETED_OK;
    kap_admission_end_request(rq);
    kap_connection_set_stage(rq->connection, KAP_CONNECTION_IDLE, NULL);
    if (rq->connection)
        kap_http_thread_prepare_clearing(kap_connection_get_pace(rq->connection));
    if (should_log(h, rq))
        kap_request_log(rq);
    kap_lock(&h->lock);
    if (rq->prev_active)
        rq->prev_active->next_active = rq->next_active;
    else
        h->active = rq->next_active;
    if (rq->next_active)
        rq->next_active->prev_active = rq->prev_active;
    if (--h->nactive == 0)
        pthread_cond_broadcast(&h->idle);
    kap_unlock(&h->lock);
    kap_request_free(rq);
}

/* Counts an error status, and passes the response to the library. */
static enum MHD_Result send_response(struct kap_request *rq)
{
    struct kap_httpd_stats *st = &rq->server->stats;
    if (rq->status >= 500)
        st->server_errors++;
    else if (rq->status >= 400)
        st->client_errors++;
    if (rq->on_response)
        rq->on_response(rq->response_ctx, rq);
    if (kap_connections_are_crowded(rq->server->connections))
        kap_reply_header(rq, "Connection", "close");
    if (rq->connection)
        kap_http_thread_prepare_clearing(kap_connection_get_pace(rq->connection));
    return kap_request_send_response(rq);
}

/* --- The access check --- */

/* Runs the access check, and stores its result in the request. Returns false if the check is deferred because it must
 * verify a password. */
static bool run_access_check(struct kap_request *rq, bool may_wait)
{
    struct kap_httpd *h = rq->server;
    enum kap_access access = KAP_ACCESS_GRANTED;
    if (h->access_check == NULL)
        rq->admin = true;
    else if (strcmp(rq->method, "OPTIONS") != 0)
        access = h->access_check(h->access_check_ctx, rq, may_wait);
    if (access != KAP_ACCESS_DEFERRED)
        rq->access = access == KAP_ACCESS_GRANTED ? ACCESS_GRANTED : ACCESS_REFUSED;
    return access != KAP_ACCESS_DEFERRED;
}

bool kap_httpd_grants_access(struct kap_request *rq)
{
    return run_access_check(rq, false) && rq->access == ACCESS_GRANTED;
}

/* --- Password checks --- */

static struct kap_request *get_request_of_check(struct kap_password_check *g)
{
    return (struct kap_request *)(void *)((char *)g - offsetof(struct kap_request, password_check));
}

/* Resumes the request when its password check has finished. If the check was refused without being run, it sets the
 * error response first. */
static void on_password_checked(struct kap_password_check *g, enum kap_password_check_result result)
{
    struct kap_request *rq = get_request_of_check(g);
    if (result == KAP_PASSWORD_CHECK_REFUSED) {
        const bool is_stopping = rq->server->is_stopping;
        kap_reply_header(rq, "Retry-After", "5");
        /* Writers get 503 instead of 429, because Telegraf's output for InfluxDB 1 drops its batch after any 4xx
         * status. */
        const bool writes = rq->route && rq->route->flags & KAP_FOR_WRITERS;
        kap_reply_error(rq, is_stopping || writes ? 503 : 429,
                        is_stopping ? "the server is stopping" : "too many wrong passwords: try again");
        rq->access = ACCESS_REFUSED;
    }
    kap_request_resume(rq);
}

/* Suspends the request, and queues `check` for a password thread. Failures are counted by address and user name
 * together, so that wrong passwords from one address delay nobody at another. */
static void queue_password_check(struct kap_request *rq, struct kap_str name,
                                 bool (*check)(struct kap_password_check *g))
{
    char address[INET6_ADDRSTRLEN];
    const char *from = kap_request_peer(rq, address);
    rq->password_check = (struct kap_password_check){ .client_key = kap_arena_printf(rq->arena, "%s %.*s", from,
                                                                                     KAP_STR_ARG(name)),
                                                      .check = check,
                                                      .done = on_password_checked };
    kap_request_suspend(rq);
    kap_password_checks_add(rq->server->password_checks, &rq->password_check);
}

/* Runs the check that a handler has passed to kap_request_check_password(). After a wrong password the body is freed,
 * because the response is delayed. */
static bool run_route_password_check(struct kap_password_check *g)
{
    struct kap_request *rq = get_request_of_check(g);
    const bool right = rq->check_password(rq);
    if (!right)
        kap_request_drop_body(rq);
    return right;
}

void kap_request_check_password(struct kap_request *rq, struct kap_str name, bool (*check)(struct kap_request *rq))
{
    rq->check_password = check;
    queue_password_check(rq, name, run_route_password_check);
}

/* Repeats a deferred access check on a password thread. Returns false if the password was wrong. */
static bool run_deferred_access_check(struct kap_password_check *g)
{
    struct kap_request *rq = get_request_of_check(g);
    (void)run_access_check(rq, true);
    if (rq->access == ACCESS_REFUSED)
        kap_request_drop_body(rq);
    return !rq->wrong_password;
}

static void defer_access_check(struct kap_request *rq)
{
    rq->is_checking_access = true;
    queue_password_check(rq, rq->tried_name, run_deferred_access_check);
}

/* Refuses the request and returns false if it comes from a web page that may not call this server (origin.h). This
 * precedes authentication, because another site's page must not use the rights of the user who has it open. */
static bool check_origin(struct kap_request *rq)
{
    const struct kap_origins *origins = rq->server->options.origins;
    KAP_AUTO_BUF struct kap_buf why = { 0 };
    const struct kap_browser_call call = { .method = rq->method,
                                           .host = kap_request_header(rq, "Host"),
                                           .origin = kap_request_header(rq, "Origin"),
                                           .site = kap_request_header(rq, "Sec-Fetch-Site"),
                                           .mode = kap_request_header(rq, "Sec-Fetch-Mode"),
                                           .language = kap_request_header(rq, "Accept-Language"),
                                           .forwarded_for = kap_request_header(rq, "X-Forwarded-For"),
                                           .connection = kap_request_header(rq, "Connection"),
                                           .content_type = kap_request_header(rq, "Content-Type"),
                                           .for_proxied_pages = kap_request_flags(rq) & KAP_FOR_PROXIED_PAGES,
                                           .for_links = kap_request_flags(rq) & KAP_FOR_LINKS,
                                           .preflight_method = kap_request_header(rq,
                                                                                  "Access-Control-Request-Method") };
    if (!origins || kap_origins_admit(origins, &call, &why))
        return true;
    kap_reply_error(rq, 403, "%s", why.p);
    rq->access = ACCESS_REFUSED;
    return false;
}

/* Routes the request and checks its access when the headers have arrived. Errors are normally sent only after the body,
 * because responding at this point closes the connection. The exception is a body that is too large even to be read and
 * discarded. */
static enum MHD_Result on_headers_complete(struct kap_request *rq, const char *url, const char *method,
                                           const char *protocol)
{
    kap_header_limit_check_headers(rq, rq->server->options.max_header_bytes, rq->server->options.https);
    if (rq->is_head_refused)
        return MHD_NO;
    rq->seen_headers = true;
    rq->server->stats.requests++;
    kap_connection_set_stage(rq->connection, KAP_CONNECTION_BODY, rq);
    kap_request_parse(rq, url, method, protocol);
    kap_httpd_route_request(rq);
    if (check_origin(rq))
        (void)run_access_check(rq, false);
    /* Clients that wait for a handshake cannot name their database, so those that get through stand for them. */
    if (kap_acceptor_is_overloaded(kap_http_thread_get_acceptor(rq->thread)))
        kap_request_report_overload(rq);
    const char *length = kap_request_header(rq, "Content-Length");
    int64_t n;
    if (rq->route == NULL || length == NULL || !kap_str_to_i64(kap_str(length), &n))
        return MHD_YES;
    rq->too_large = (uint64_t)n > rq->max_body;
    if ((uint64_t)n > kap_request_drain_limit(rq)) {
        kap_reply_error(rq, 413, "request body is too large, the limit is %zu bytes", rq->max_body);
        return send_response(rq);
    }
    return MHD_YES;
}

/* Acts on a complete request: it starts a deferred access check, responds with an error, runs an inline handler, or
 * passes the request to a pool. */
static enum MHD_Result on_body_complete(struct kap_request *rq)
{
    int status;
    kap_request_end_body(rq);
    kap_admission_end_body(rq);
    kap_connection_set_stage(rq->connection, KAP_CONNECTION_BUSY, rq);
    const char *body_error = kap_request_body_error(rq, &status), *hanging = kap_hanging_thread();
    if (rq->access == ACCESS_UNDECIDED && rq->server->is_stopping)
        kap_reply_error(rq, 503, "the server is stopping");
    else if (rq->access == ACCESS_UNDECIDED)
        defer_access_check(rq);
    else if (rq->access == ACCESS_REFUSED)
        return send_response(rq);
    else if (strcmp(rq->method, "OPTIONS") == 0)
        kap_reply(rq, 200);
    else if (rq->route == NULL)
        kap_reply_error(rq, 404, "Not Found");
    else if (rq->server->is_stopping)
        kap_reply_error(rq, 503, "the server is stopping");
    else if (body_error && rq->route->flags & KAP_ROUTE_TEXT_ERRORS)
        kap_reply_text(rq, status, "%s", body_error);
    else if (body_error)
        kap_reply_error(rq, status, "%s", body_error);
    /* The health check fails at once, because its handler might block on the thread that hangs. */
    else if (rq->route->flags & KAP_ROUTE_PROBE && hanging)
        reply_not_ready(rq, hanging);
    else if (rq->route->flags & KAP_ROUTE_INLINE)
        run_route(rq);
    else {
        kap_request_suspend(rq);
        pass_to_pool(rq);
    }
    if (rq->suspended) /* A suspended request belongs to another thread. */
        return MHD_YES;
    rq->awaited_burst = is_write(rq) && !rq->is_body_refused ? kap_http_thread_await_burst(rq->thread) : 0;
    return rq->awaited_burst ? MHD_YES : send_response(rq);
}

/* Returns whether the write is refused, but its client has given up. Closing the connection is then cheaper than
 * reading the body and responding. The kernel is asked only at the first piece. */
static bool is_refusal_in_vain(const struct kap_request *rq)
{
    return rq->ticket.stage == KAP_ADMISSION_REFUSED && rq->received_bytes == 0 &&
           kap_request_age_ns(rq) >= KAP_CONNECTION_PATIENCE_NS && rq->connection &&
           kap_connection_has_given_up(rq->connection);
}

/* Processes a piece of the body, or leaves it unread if the write is queued. Telegraf sends pieces of 240 bytes, and
 * recording the arrival of each would be most of the cost of a refused batch. So that is done once in a pass, and when
 * the body has turned out to be large. */
static enum MHD_Result on_body_piece(struct kap_request *rq, const char *data, size_t *n)
{
    const uint64_t pass = kap_admission_get_pass(kap_http_thread_get_admission(rq->thread));
    const bool is_large = rq->received_bytes > SMALL_BODY_BYTES;
    if (rq->recorded_pass != pass) {
        if (rq->access == ACCESS_GRANTED && is_write(rq) && !kap_admission_admit_piece(rq))
            return MHD_YES;
        if (is_refusal_in_vain(rq)) {
            rq->server->stats.server_errors++;
            return MHD_NO;
        }
        kap_connection_set_stage(rq->connection, KAP_CONNECTION_BODY, rq);
        if (rq->connection && is_large)
            kap_http_thread_note_client(kap_connection_get_pace(rq->connection), 0);
    }
    const bool go_on = kap_request_add_body_piece(rq, data, *n);
    rq->recorded_pass = !is_large && rq->received_bytes > SMALL_BODY_BYTES ? 0 : pass;
    *n = 0;
    return go_on ? MHD_YES : MHD_NO;
}

/* The library's main callback. It is called after the headers, for each piece of the body (`*n` > 0), at the end of the
 * body, and then in each pass until it gets a response, unless the request is suspended. Leaving `*n` unchanged leaves
 * the piece unread. */
static enum MHD_Result handle_request(void *ctx, struct MHD_Connection *conn, const char *url, const char *method,
                                      const char *protocol, const char *data, size_t *n, void **con_cls)
{
    struct kap_request *rq = *con_cls;
    if (rq == NULL)
        return MHD_NO;
    if (!rq->seen_headers) {
        const enum MHD_Result result = on_headers_complete(rq, url, method, protocol);
        if (rq->connection)
            kap_http_thread_classify_client(kap_connection_get_pace(rq->connection), conn, !is_write(rq));
        return result;
    }
    if (*n > 0)
        return on_body_piece(rq, data, n);
    if (rq->awaited_burst)
        return kap_http_thread_is_in_burst(rq->thread, rq->awaited_burst) ? MHD_YES : send_response(rq);
    if (rq->suspended && !rq->is_checking_access)
        return send_response(rq);
    if (rq->is_checking_access) {
        rq->is_checking_access = rq->suspended = false;
        rq->pool_fn = NULL;
    }
    return on_body_complete(rq);
}

static void log_library_message(void *ctx, const char *fmt, va_list ap) __attribute__((format(printf, 2, 0)));
static void log_library_message(void *ctx, const char *fmt, va_list ap)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    kap_buf_vaddf(&b, fmt, ap);
    if (b.n)
        kap_header_limit_note_message(kap_httpd_stats(ctx), b.p);
    kap_log(KAP_LOG_DEBUG, "http", "connection", kap_kv_n("err", kap_str_trim(kap_buf_str(&b))));
}

/* --- Start and stop --- */

/* Returns a listening socket for the address, or -1 with errno set. */
static int listen_at(const struct addrinfo *ai)
{
    const int fd = socket(ai->ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0)
        return -1;
    const int on = 1, off = 0;
    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (ai->ai_family == AF_INET6)
        setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof off);
    if (bind(fd, ai->ai_addr, ai->ai_addrlen) == 0 && listen(fd, LISTEN_QUEUE) == 0)
        return fd;
    const int error = errno;
    close(fd);
    errno = error;
    return -1;
}

static uint16_t get_bound_port(int fd)
{
    struct sockaddr_in6 sa = { 0 }; /* The port has the same offset in an IPv4 address. */
    socklen_t n = sizeof sa;
    return getsockname(fd, (struct sockaddr *)&sa, &n) == 0 ? ntohs(sa.sin6_port) : 0;
}

/* Opens the listening socket for the configured address: "host:port", "[v6]:port" or ":port". */
static enum kap_status bind_address(struct kap_httpd *h, struct kap_error *err)
{
    const struct kap_address a = kap_address_split(kap_str(h->address));
    if (!a.has_port)
        return kap_fail(err, KAP_EINVAL, "HTTP bind-address \"%s\" has no port, write \"host:port\" or \":port\"",
                        h->address);
    KAP_AUTO_FREE char *name = kap_strndup(a.name.p, a.name.n);
    const struct addrinfo hints = { .ai_flags = AI_PASSIVE, .ai_socktype = SOCK_STREAM };
    struct addrinfo *list = NULL;
    const int failed = getaddrinfo(*name ? name : "::", a.port.p, &hints, &list);
    if (failed != 0)
        return kap_fail(err, KAP_EIO, "cannot listen on HTTP address %s: %s", h->address, gai_strerror(failed));
    for (const struct addrinfo *ai = list; ai && h->listener < 0; ai = ai->ai_next)
        h->listener = listen_at(ai);
    int error = errno;
    freeaddrinfo(list);
    /* The machine has no IPv6, so listen on all IPv4 addresses. */
    if (h->listener < 0 && *name == '\0' && error == EAFNOSUPPORT) {
        struct sockaddr_in any = { .sin_family = AF_INET, .sin_port = htons((uint16_t)strtoul(a.port.p, NULL, 10)) };
        const struct addrinfo ai = { .ai_family = AF_INET,
                                     .ai_addr = (struct sockaddr *)&any,
                                     .ai_addrlen = sizeof any };
        h->listener = listen_at(&ai);
        error = errno;
    }
    if (h->listener < 0)
        return kap_fail(err, KAP_EIO, "cannot listen on HTTP address %s: %s", h->address, strerror(error));
    h->port = get_bound_port(h->listener);
    return KAP_OK;
}

/* Rejects new connections once the server is stopping. */
static enum MHD_Result should_accept(void *ctx, const struct sockaddr *address, socklen_t n)
{
    const struct kap_httpd *h = ctx;
    return h->is_stopping ? MHD_NO : MHD_YES;
}

enum kap_status kap_httpd_reload_certificate(struct kap_httpd *h, struct kap_error *err)
{
    struct kap_certificate *c;
    if (!h->options.https)
        return KAP_OK;
    KAP_TRY(kap_certificate_read(h->certificate, h->key, &c, err));
    kap_certificate_use(c);
    return KAP_OK;
}

/* Returns the limit of connections for one thread. */
static unsigned get_thread_share(const struct kap_httpd *h)
{
    return (h->options.max_connections + h->options.threads - 1) / h->options.threads;
}

/* Creates the library's daemon for one connection thread. */
static struct MHD_Daemon *new_daemon(struct kap_httpd *h)
{
    struct MHD_OptionItem tls[3] = { { MHD_OPTION_END, 0, NULL } };
    unsigned flags = MHD_USE_EPOLL | MHD_USE_NO_LISTEN_SOCKET | MHD_ALLOW_SUSPEND_RESUME | MHD_USE_ERROR_LOG;
    if (h->options.https) {
        flags |= MHD_USE_TLS;
        tls[0] = (struct MHD_OptionItem){ MHD_OPTION_HTTPS_CERT_CALLBACK, 0,
                                          (void *)(uintptr_t)kap_certificate_current };
        tls[1] = (struct MHD_OptionItem){ MHD_OPTION_END, 0, NULL };
        if (h->tls_priorities[0])
            tls[1] = (struct MHD_OptionItem){ MHD_OPTION_HTTPS_PRIORITIES, 0, h->tls_priorities };
        tls[2] = (struct MHD_OptionItem){ MHD_OPTION_END, 0, NULL };
    }
    const unsigned share = get_thread_share(h);
    /* The increment lets the library read a body into as much of the buffer as possible, which saves system calls. */
    const size_t buffer_bytes = kap_header_limit_compute_buffer(h->options.max_header_bytes);
    return MHD_start_daemon(
        flags, 0, should_accept, h, handle_request, h, MHD_OPTION_EXTERNAL_LOGGER, log_library_message, h,
        MHD_OPTION_CONNECTION_LIMIT, share, MHD_OPTION_CONNECTION_MEMORY_LIMIT, buffer_bytes,
        MHD_OPTION_CONNECTION_MEMORY_INCREMENT, buffer_bytes, MHD_OPTION_CONNECTION_TIMEOUT, (unsigned)IDLE_SECONDS,
        MHD_OPTION_URI_LOG_CALLBACK, on_request_begin, h, MHD_OPTION_NOTIFY_COMPLETED, on_request_end, h,
        MHD_OPTION_NOTIFY_CONNECTION, on_connection_change, h, MHD_OPTION_ARRAY, tls, MHD_OPTION_END);
}

/* Starts one connection thread. All threads accept from the same socket. */
static enum kap_status start_thread(struct kap_httpd *h, struct kap_error *err)
{
    const struct kap_acceptor_options options = { .daemon = new_daemon(h),
                                                  .listener = h->listener,
                                                  .max_connections = get_thread_share(h),
                                                  .uses_tls = h->options.https };
    if (options.daemon == NULL)
        return kap_fail(err, KAP_EIO, "cannot serve HTTP on %s", h->address);
    KAP_TRY(kap_http_thread_start(&options, &h->threads[h->nthreads], err));
    h->nthreads++;
    return KAP_OK;
}

enum kap_status kap_httpd_start(struct kap_httpd *h, struct kap_error *err)
{
    struct kap_connection_limits limits = connection_limits;
    limits.count = h->options.max_connections;
    kap_sparse_buffers_enable();
    KAP_TRY(bind_address(h, err));
    KAP_TRY(kap_connections_new(&limits, &h->connections, err));
    h->own_calls = kap_pool_new("http call", h->options.workers);
    h->waiting_calls = kap_pool_new("http call", WAITING_POOL_THREADS);
    h->probes = kap_pool_new("http call", 1);
    if (!h->own_calls || !h->waiting_calls || !h->probes)
        return kap_fail(err, KAP_EIO, "cannot start a thread for HTTP");
    kap_timer_start(&h->tidy_timer, "http bodies", tidy_bodies, h->bodies, KAP_TIMER_IDLE);
    KAP_TRY(kap_password_checks_new(kap_count_processors() > 2 ? 2 : 1, &h->password_checks, err));
    KAP_TRY(kap_httpd_reload_certificate(h, err));
    h->threads = KAP_ARRAY(struct kap_http_thread *, h->options.threads);
    while (h->nthreads < h->options.threads)
        KAP_TRY(start_thread(h, err));
    return KAP_OK;
}

/* Wakes all streamed responses, which then see `is_stopping` and end. The caller holds the lock. */
static void wake_streams(struct kap_httpd *h)
{
    for (struct kap_request *rq = h->active; rq; rq = rq->next_active) {
        if (rq->has_stream)
            kap_stream_wake(rq);
    }
}

bool kap_request_is_stopping(const struct kap_request *rq)
{
    return rq->server->is_stopping;
}

static void wait_idle(struct kap_httpd *h, int64_t timeout_ns)
{
    const int64_t until_ns = kap_clock_mono(&kap_clock_system) + timeout_ns;
    while (h->nactive > 0) {
        if (kap_cond_wait_for(&h->idle, &h->lock, until_ns - kap_clock_mono(&kap_clock_system)) == ETIMEDOUT)
            break;
    }
}

void kap_httpd_stop(struct kap_httpd *h, int64_t timeout_ns)
{
    kap_lock(&h->lock);
    h->is_stopping = true;
    if (h->password_checks)
        kap_password_checks_end(h->password_checks);
    wake_streams(h);
    wait_idle(h, timeout_ns);
    kap_unlock(&h->lock);
    /* The library must not be stopped while a connection is suspended, so this wait has no limit. Whatever such a
     * request waits for (a pool, the engine, another member) always finishes. */
    while (h->nsuspended > 0)
        kap_sleep(1000000);
    while (h->nthreads > 0)
        kap_http_thread_stop(h->threads[--h->nthreads]);
    kap_password_checks_free(KAP_STEAL(h->password_checks));
    kap_pool_free(KAP_STEAL(h->own_calls));
    kap_pool_free(KAP_STEAL(h->waiting_calls));
    kap_pool_free(KAP_STEAL(h->probes));
    kap_timer_stop(&h->tidy_timer);
    kap_connections_free(h->connections);
    h->connections = NULL;
    if (h->listener >= 0)
        close(h->listener);
    h->listener = -1;
}

void kap_httpd_free(struct kap_httpd *h)
{
    if (h == NULL)
        return;
    kap_httpd_stop(h, 0);
    kap_bodies_free(h->bodies);
    for (size_t i = 0; i < h->nroutes; i++)
        kap_free(h->routes[i].pattern);
    kap_free(h->routes);
    kap_free(h->threads);
    kap_free(h->address);
    kap_free(h->version);
    kap_free(h->certificate);
    kap_free(h->key);
    kap_free(h->tls_priorities);
    kap_mutex_destroy(&h->lock);
    pthread_cond_destroy(&h->idle);
    kap_free(h);
}
