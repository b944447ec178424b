/* The HTTP server of the API, built on libmicrohttpd. Modules register routes, whose handlers read a request and set
 * its response with the functions below. The server takes care of HTTPS, size limits, gzip in both directions, request
 * IDs, the version header, CORS, JSON errors and the access log. Routing rules, headers and error bodies match
 * Kapacitor 1.5.7.
 *
 * Routes: a pattern that ends in '/' matches every path below it, and other patterns match exactly. The longest pattern
 * wins, and a path without a route gets 404. /kapacitor/v1preview is an alias of /kapacitor/v1. Before any handler
 * runs, the access check (auth.h) authenticates the client and may refuse the request.
 *
 * Threads: a few connection threads serve all sockets. A KAP_ROUTE_INLINE handler runs on its connection's thread and
 * must not block; it may suspend the request and have another thread resume it. All other handlers run in a thread
 * pool, so that a slow call delays no other connection. A request belongs to its handler until the handler returns, or
 * until the request is resumed.
 *
 * Strings and other data from a request are valid as long as the request. */
#ifndef KAP_API_HTTP_HTTPD_H
#define KAP_API_HTTP_HTTPD_H

#include "base/memory/arena.h"
#include "base/containers/buf.h"
#include "base/error.h"
#include "lang/pipeline/host.h"
#include "base/network/url.h"
#include <stdatomic.h>

struct kap_httpd;
struct kap_request;
struct kap_origins; /* Defined in api/http/origin.h. */

/* The version that is reported to clients, which derive the available features from it. For example, Chronograf follows
 * the server's log from 1.4 on. It is the version of the API followed by our own, as is usual for clustered builds. */
#define KAP_HTTP_VERSION "1.5.7-c" KAP_VERSION

struct kap_httpd_options {
    /* "host:port". An empty host means every address, and port 0 any free port. */
    struct kap_str bind_address;
    bool https;
    /* A PEM file, which may also contain the key. */
    const char *certificate_file;
    /* "" or NULL if the key is in `certificate_file`. */
    const char *private_key_file;
    /* A GnuTLS priority string, or "" or NULL for the library's default. */
    const char *tls_priorities;
    /* The value of X-Kapacitor-Version, or NULL for KAP_HTTP_VERSION. */
    const char *version;
    bool log_requests;
    /* Successful writes of points are omitted from the access log, and so are most that an overload refuses. */
    bool omits_accepted_writes;
    /* Number of connection threads. 0 selects kap_httpd_choose_threads(). */
    unsigned threads;
    /* Number of pool threads for ordinary handlers. 0 selects 4. */
    unsigned workers;
    /* 0 selects 16384. */
    unsigned max_connections;
    /* The limit of a request's URL and headers together. The URL may take half of it. 0 selects 32 KiB. */
    size_t max_header_bytes;
    /* The limit for routes that set none. 0 selects 25 MiB. */
    size_t max_body_bytes;
    /* The limit for KAP_ROUTE_LARGE routes. 0 selects 128 MiB. */
    size_t max_large_bytes;
    /* Decides which web pages may call the server; borrowed. If it is NULL, every page may call, but none of another
     * origin can read responses. */
    const struct kap_origins *origins;
};

/* The handler of a route. `ctx` is the one given to kap_httpd_add(). */
typedef void (*kap_route_fn)(void *ctx, struct kap_request *rq);

/* KAP_ROUTE_* flags say how a route is run. KAP_FOR_* flags say who may call it; without any, only admins may. */
enum kap_route_flags {
    /* The handler runs on the connection's thread. */
    KAP_ROUTE_INLINE = 1 << 0,
    /* The response is never compressed. */
    KAP_ROUTE_NO_GZIP = 1 << 1,
    /* The error for a bad body is a line of text instead of JSON. */
    KAP_ROUTE_TEXT_ERRORS = 1 << 2,
    /* The body may have up to `max_large_bytes`. */
    KAP_ROUTE_LARGE = 1 << 3,
    /* Unknown parameters and JSON members get status 400. Other routes only warn of them. */
    KAP_ROUTE_STRICT = 1 << 4,
    /* Users with the permission for the API. */
    KAP_FOR_API = 1 << 5,
    /* Users with the permission to change the configuration. */
    KAP_FOR_CONFIG = 1 << 6,
    /* Users who may write points, and InfluxDB subscriptions. */
    KAP_FOR_WRITERS = 1 << 7,
    /* Users with any permission, and requests without credentials. */
    KAP_FOR_ANYBODY = 1 << 8,
    /* Users with any permission. Credentials are required once the site has an admin. */
    KAP_FOR_USERS = 1 << 11,
    /* With KAP_FOR_API: read-only users too, although the method is not GET or HEAD. They may always call those two. */
    KAP_FOR_READERS = 1 << 9,
    /* With KAP_FOR_ANYBODY: also requests with wrong credentials or without any permission. The handler checks the
     * login itself. */
    KAP_FOR_LOGIN = 1 << 10,
    /* The handler waits for other services, InfluxDB, members or programs, and so runs in a separate pool. */
    KAP_ROUTE_WAITS = 1 << 12,
    /* A health check of load balancers, which runs on its own thread so that no other call delays it. */
    KAP_ROUTE_PROBE = 1 << 13,
    /* Web pages behind a proxy may POST with any Content-Type. Chronograf 1.9 and later tests services with
     * text/plain. */
    KAP_FOR_PROXIED_PAGES = 1 << 14,
    /* Anybody who has the whole URL may call the route, from any page and without a login. The URL contains a secret,
     * which the handler checks and the access log omits. */
    KAP_FOR_LINKS = 1 << 15,
    /* For the pattern "//": the route also serves browsers that request a page at an unknown path outside the API. */
    KAP_ROUTE_NO_PAGE = 1 << 16,
    /* The audit log does not record the request itself, because it changes nothing, changes only definitions, or
     * delivers data. */
    KAP_ROUTE_NO_AUDIT = 1 << 17,
    /* With KAP_FOR_API: the permission `respond_api` is enough. */
    KAP_FOR_RESPONDERS = 1 << 18,
    /* Users with any permission, but not with a token, which could otherwise renew itself. */
    KAP_FOR_ACCOUNTS = 1 << 19,
    /* Running a request twice does no harm, so its Idempotency-Key is ignored (api/v1/repeated_requests.h). */
    KAP_ROUTE_REPEATABLE = 1 << 20,
    /* The response has a secret that the server has made, and so is not kept for a repetition of the request. */
    KAP_ROUTE_SHOWS_SECRET = 1 << 21,
    /* Users who may post alerts and pings. Without KAP_FOR_API, read-only users may not call even a GET route. */
    KAP_FOR_SENDERS = 1 << 24,
    /* Users with the permission to take backups. */
    KAP_FOR_BACKUPS = 1 << 28,
};

/* Supplies a warning for the response to a request that may change something, which is sent as X-Kapacitor-Warning.
 * Writes the text to `ret`, or returns false if there is none. */
typedef bool (*kap_warning_fn)(void *ctx, char *ret, size_t size);

/* Callbacks with which a route processes a body while it arrives, instead of reading kap_request_body() at the end.
 * They receive it decompressed, and all run on the connection's thread. */
struct kap_intake {
    /* Is called before the first piece. Returns the `intake` for the other callbacks, or NULL to have the body buffered
     * as usual. */
    void *(*begin)(void *ctx, struct kap_request *rq);
    void (*piece)(void *intake, struct kap_str text);
    /* Frees the intake when the request ends, or earlier if the body is discarded. */
    void (*done)(void *intake);
    /* Returns the bytes of memory that the intake uses. The callback may be NULL if they are few. */
    size_t (*get_memory_bytes)(void *intake);
};

struct kap_route {
    /* For example "GET". A GET route does not serve HEAD, which needs a route of its own. */
    const char *method;
    /* The path below KAP_HTTP_BASE or, if it begins with "//", below the root: "//write" is /write. */
    const char *pattern;
    kap_route_fn fn;
    /* Bits of enum kap_route_flags. */
    unsigned flags;
    /* The limit for the decompressed body, or 0 for the server's default. */
    size_t max_body_bytes;
    /* The names of the query parameters that `fn` reads, separated by spaces. "*" means any, and NULL none. */
    const char *query;
    /* The names of the members of the JSON body, separated by spaces. It is NULL if there is no body or `fn` checks
     * them itself. */
    const char *body;
    /* NULL if the whole body is buffered for the handler. */
    const struct kap_intake *intake;
    /* The members of the body that the audit log shows, or NULL for none. They must contain no secrets. If this is set,
     * even to "", GET requests are recorded too. */
    const char *audit;
};

/* Returns the number of connection threads for a process that may use so many processors. */
unsigned kap_httpd_choose_threads(unsigned processors);
/* Creates a server, which the caller frees. Routes must be added before kap_httpd_start(). */
struct kap_httpd *kap_httpd_new(const struct kap_httpd_options *options);
/* Adds routes, whose handlers get `ctx`. The array ends with a NULL method, and must outlive the server. */
void kap_httpd_add(struct kap_httpd *h, const struct kap_route *routes, void *ctx);

/* The result of the access check, a callback that runs before the handler of every request except OPTIONS.
 * - KAP_ACCESS_GRANTED: the request continues.
 * - KAP_ACCESS_REFUSED: the check has set an error response.
 * - KAP_ACCESS_DEFERRED: a password must be verified, which is slow. The check has called kap_request_try_password(),
 *   and is called again with `may_wait` on a thread that may block. */
enum kap_access { KAP_ACCESS_GRANTED, KAP_ACCESS_REFUSED, KAP_ACCESS_DEFERRED };
typedef enum kap_access (*kap_access_check_fn)(void *ctx, struct kap_request *rq, bool may_wait);
/* Sets the access check. Without one, every request has the rights of an admin. Call it before kap_httpd_start(). */
void kap_httpd_set_access_check(struct kap_httpd *h, kap_access_check_fn fn, void *ctx);
/* Sets a function that is called instead of each handler, and may call it. Call this before kap_httpd_start(). */
void kap_httpd_set_runner(struct kap_httpd *h, kap_route_fn fn, void *ctx);
/* Sets the callback that supplies warnings. Call it before kap_httpd_start(). */
void kap_httpd_set_warning_fn(struct kap_httpd *h, kap_warning_fn fn, void *ctx);
/* Is called, on any thread, for each write that is refused because the server is overloaded. If its connection thread
 * could not even read it promptly, `lag_ns` is for how long it has waited unread, and otherwise 0. */
typedef void (*kap_overload_fn)(void *ctx, struct kap_str database, int64_t lag_ns);
/* Sets the callback for refused writes. Call it before kap_httpd_start(). */
void kap_httpd_on_overload(struct kap_httpd *h, kap_overload_fn fn, void *ctx);
/* Callbacks around each handler that runs in a thread pool, on the handler's thread. The audit log uses them. after()
 * gets a NULL `rq` for a function of kap_request_run_in_pool(), because the request may have been freed by then. */
struct kap_httpd_watcher {
    void *ctx;
    void (*before)(void *ctx, const struct kap_request *rq);
    void (*after)(void *ctx, const struct kap_request *rq);
};

/* Sets the server's only watcher. Call it before kap_httpd_start(). */
void kap_httpd_set_watcher(struct kap_httpd *h, const struct kap_httpd_watcher *watcher);
/* Calls fn() with every route and its full path pattern, in no particular order. */
void kap_httpd_each_route(const struct kap_httpd *h,
                          void (*fn)(void *ctx, const struct kap_route *route, const char *pattern), void *ctx);
/* Binds the address and starts serving. An error in binding names the address and port. */
enum kap_status kap_httpd_start(struct kap_httpd *h, struct kap_error *err);
/* Reads the certificate and key again, for use by new connections. If they are unusable, the current ones stay in
 * use. */
enum kap_status kap_httpd_reload_certificate(struct kap_httpd *h, struct kap_error *err);
/* Stops the server. New connections are refused, and requests that are still arriving or queued for admission or a
 * password check get 503. Waits up to `timeout_ns` for the active requests, and without a limit for suspended ones. */
void kap_httpd_stop(struct kap_httpd *h, int64_t timeout_ns);
void kap_httpd_free(struct kap_httpd *h);           /* Stops the server if necessary, and frees it. Accepts NULL. */
uint16_t kap_httpd_port(const struct kap_httpd *h); /* Returns the port that was actually bound. */

/* Counters since the start. `client_errors` and `server_errors` count responses with status 4xx and 5xx. */
struct kap_httpd_stats {
    _Atomic uint64_t requests, ping_requests, write_requests, write_bytes, points_ok, points_failed, auth_failed,
        server_errors, client_errors;
};
struct kap_httpd_stats *kap_httpd_stats(struct kap_httpd *h);
size_t kap_httpd_connections(const struct kap_httpd *h); /* Returns the number of open connections. */

/* --- Reading the request --- */
const char *kap_request_method(const struct kap_request *rq);
const char *kap_request_target(const struct kap_request *rq); /* Returns the path and query as the client sent them. */
/* Returns whether another member of the cluster sent the request by RPC. Such a request must not be forwarded again. */
bool kap_request_is_from_member(const struct kap_request *rq);
/* Returns the flags of the request's route, or KAP_FOR_API if no route matches. */
unsigned kap_request_flags(const struct kap_request *rq);
struct kap_str kap_request_path(const struct kap_request *rq); /* Returns the decoded path, including KAP_HTTP_BASE. */
/* Returns the part of the path that follows the route's pattern. */
struct kap_str kap_request_tail(const struct kap_request *rq);
struct kap_str kap_request_body(const struct kap_request *rq); /* Returns the decompressed body. */
/* Charges `bytes`, the size of the data that the handler has made from the body, to the memory budget for bodies.
 * Returns false if the budget is exhausted; the handler should then respond with 503. */
bool kap_request_charge_memory(struct kap_request *rq, size_t bytes);
/* The messages of status 503 for an exhausted memory budget, and for a write that has waited too long for the tasks. */
#define KAP_HTTP_NO_MEMORY "too many large requests are under way: try again"
#define KAP_HTTP_TASKS_LAGGING "the tasks are behind, and no point of this write was taken: try again"
/* How long a write may wait, counted from its arrival. With the delay of a watch (kap_request_watch()) this is under
 * 4 s, and Telegraf waits 5 s for a response. */
#define KAP_HTTP_MAX_WRITE_WAIT_NS (3700 * KAP_MS)
/* Calls the callback of kap_httpd_on_overload(), if the request is an authorized write. */
void kap_request_report_overload(const struct kap_request *rq);
/* Returns whether the request comes from an InfluxDB 1 subscription, judging by its User-Agent. A subscription never
 * retries a write. */
bool kap_request_is_subscription(const struct kap_request *rq);
/* Returns the intake that has processed the body (struct kap_intake), or NULL if the body was buffered. */
void *kap_request_intake(const struct kap_request *rq);
/* Returns the first value of a query parameter, or an empty string if there is none. The route must list the name in
 * `query`. */
struct kap_str kap_request_query(const struct kap_request *rq, const char *name);
/* Returns whether the query parameter is present, even with an empty value. The route must list the name in `query`. */
bool kap_request_has_query(const struct kap_request *rq, const char *name);
/* Stores all values of a query parameter in `*ret`, in order, and returns their number. */
size_t kap_request_query_all(const struct kap_request *rq, const char *name, const struct kap_str **ret);
/* Stores the name and value of query parameter number `i`. Returns false if there are not that many. */
bool kap_request_query_at(const struct kap_request *rq, size_t i, struct kap_str *ret_name, struct kap_str *ret_value);
/* Returns the value of a header, or NULL if it was not sent. */
const char *kap_request_header(const struct kap_request *rq, const char *name);
/* Returns whether the request has a header that proxies add. */
bool kap_request_is_proxied(const struct kap_request *rq);
/* Returns the arena for allocations that last as long as the request. */
struct kap_arena *kap_request_arena(struct kap_request *rq);
struct kap_httpd *kap_request_server(struct kap_request *rq);

/* How the client has logged in, as the access check determined. The strings live as long as the request. */
struct kap_login {
    enum kap_login_kind {
        KAP_LOGIN_NONE,
        KAP_LOGIN_PASSWORD,
        KAP_LOGIN_SESSION,
        KAP_LOGIN_TOKEN,
        KAP_LOGIN_PROXY
    } kind;
    bool is_sso;          /* The user comes from single sign-on, and is not the stored user of that name. */
    unsigned permissions; /* Bits of enum kap_permissions. */
    struct kap_str token; /* The name of the API token, if the client used a named one. */
};

/* For the access check: records who sent the request. */
void kap_request_set_user(struct kap_request *rq, struct kap_str name, bool admin, const struct kap_login *login);
const struct kap_login *kap_request_get_login(const struct kap_request *rq);
/* Returns whether the user has this permission or one that includes it, or is an admin. */
bool kap_request_has_permission(const struct kap_request *rq, unsigned permission);
/* Returns the user's name, or "" if no user is logged in. */
struct kap_str kap_request_user(const struct kap_request *rq);
bool kap_request_is_admin(const struct kap_request *rq); /* The owner counts as one (authentication/guests.h). */
/* Returns what definitions from this request may do with the programs and files of this machine. Without an access
 * check they may do everything. */
enum kap_host_right kap_request_host_right(const struct kap_request *rq);
/* Limits the request's writes to the database `db`. */
void kap_request_restrict(struct kap_request *rq, struct kap_str db);
/* Returns false if kap_request_restrict() has limited the request to another database than `db`. Checks nothing
 * else. */
bool kap_request_may_write(const struct kap_request *rq, struct kap_str db);
/* For the access check: the first function names the user whose password the deferred check will verify. The second
 * records that the password was wrong, which delays the response (api/http/authentication/password_checks.h). */
void kap_request_try_password(struct kap_request *rq, struct kap_str name);
void kap_request_set_wrong_password(struct kap_request *rq);
/* For the access check: records why the credentials were refused, when the request continues without a login. */
void kap_request_set_refusal(struct kap_request *rq, const char *why);
/* Returns that reason, or NULL if no credentials were refused. */
const char *kap_request_refusal(const struct kap_request *rq);
/* Returns whether the caller is anonymous or lacks the full permission `api`, so that the handler must hide secrets. */
bool kap_request_is_reader(const struct kap_request *rq);
/* Returns whether the client connects from a loopback address. */
bool kap_request_is_local(const struct kap_request *rq);

/* Attach and retrieve a pointer of the handler's own, for use while the request is suspended. */
void kap_request_set_data(struct kap_request *rq, void *data);
void *kap_request_data(const struct kap_request *rq);

/* --- Responding: a handler sets exactly one response --- */
void kap_reply(struct kap_request *rq, int status); /* Responds without a body. */
/* Returns the buffer for the response's body. Call kap_reply_body() when it is complete. */
struct kap_buf *kap_request_out(struct kap_request *rq);
/* Responds with the contents of that buffer. A NULL `content_type` means JSON. */
void kap_reply_body(struct kap_request *rq, int status, const char *content_type);
/* Adds a header to the response. Both strings are copied. */
void kap_reply_header(struct kap_request *rq, const char *name, const char *value);
/* Adds a Set-Cookie header to the response. `value` must live as long as the request. */
void kap_reply_cookie(struct kap_request *rq, const char *value);
/* Responds with {"error": "..."}, formatted as by Kapacitor 1.5.7. */
void kap_reply_error(struct kap_request *rq, int status, const char *fmt, ...) __attribute__((format(printf, 3, 4)));
/* Responds with one line of text, as /write does for errors. */
void kap_reply_text(struct kap_request *rq, int status, const char *fmt, ...) __attribute__((format(printf, 3, 4)));
/* A response that is produced in pieces. `size` is its length, or UINT64_MAX if that is unknown and the response is
 * chunked. read() returns the number of bytes that it has stored, -1 at the end, or 0 if nothing is available yet; the
 * producer must then call kap_stream_wake() when there is more. done() is called once, on any thread. The stream is cut
 * off when its credentials stop being valid (api/http/stream_access.c). */
struct kap_stream {
    void *ctx;
    uint64_t size;
    const char *content_type;
    const char *file_name; /* The name under which a browser should save the response, or NULL. */
    int64_t (*read)(void *ctx, uint64_t offset, char *buf, size_t n);
    void (*done)(void *ctx);
};
void kap_reply_stream(struct kap_request *rq, int status, const struct kap_stream *stream);
/* Returns whether the server is stopping, in which case a stream or long call should end. */
bool kap_request_is_stopping(const struct kap_request *rq);
/* Signals that a stream has more data. Any thread may call it between kap_reply_stream() and done(). */
void kap_stream_wake(struct kap_request *rq);

/* An inline handler may suspend its request and return without a response. Another thread then sets the response and
 * resumes the request. */
void kap_request_suspend(struct kap_request *rq);
void kap_request_resume(struct kap_request *rq);
/* Makes the connection's thread call fn(ctx) several times a second until the request ends, even while another thread
 * works on the request. Call it on the connection's thread. */
void kap_request_watch(struct kap_request *rq, void (*fn)(void *ctx), void *ctx);
/* Sets the function that the connection's thread calls when the request ends. */
void kap_request_on_end(struct kap_request *rq, void (*fn)(void *ctx), void *ctx);
/* Only for that function. Returns true if the response could not be sent, or if the client had already closed the
 * connection. Otherwise the response is on its way to the client. This takes a system call. */
bool kap_request_has_missed_response(const struct kap_request *rq);
/* Returns the time since the request began to arrive, by the monotonic clock. */
int64_t kap_request_age_ns(const struct kap_request *rq);
/* Returns how long ago the complete request reached this machine, or 0 if that was less than a second ago. Unlike the
 * age, this includes the time that it has waited in its socket while the process was suspended. For a retry it
 * counts from the first attempt. */
int64_t kap_request_get_delay_ns(const struct kap_request *rq);
/* Returns whether an earlier attempt with the same Idempotency-Key has arrived, and is not known to have succeeded. */
bool kap_request_is_retry(const struct kap_request *rq);
/* Returns the part of the request's age that it has waited in the admission queue for writes (api/http/admission.h). */
int64_t kap_request_get_queued_ns(const struct kap_request *rq);
/* Returns whether the client has closed the connection, or its sending side. Returns false once the response is being
 * sent, because the client may then have got it. */
bool kap_request_client_left(const struct kap_request *rq);
/* For inline handlers, which must return after this call. Suspends the request, and runs check() on a thread for
 * password checks. check() sets the response, and returns whether the password of the user `name` was right. The
 * response to a wrong password is delayed. */
void kap_request_check_password(struct kap_request *rq, struct kap_str name, bool (*check)(struct kap_request *rq));
/* Runs fn() for a suspended request in the thread pool. fn() either responds and resumes the request, or leaves it
 * suspended. Any thread may call this. */
void kap_request_run_in_pool(struct kap_request *rq, kap_route_fn fn);

#endif
