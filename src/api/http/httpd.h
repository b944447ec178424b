/* The HTTP server: libmicrohttpd (epoll, a small pool of threads), a table of routes, and functions for all
 * answers: limits, gzip both ways, request IDs, the version header, CORS, JSON errors, access log, HTTPS.
 *
 * Routes: a pattern that ends in '/' matches every path below it (the rest is kap_request_tail()), others match
 * exactly; the longest pattern wins; /kapacitor/v1preview is an alias of /kapacitor/v1; all other paths are 404.
 * Rules, headers and error bodies are those of the reference.
 *
 * Threads: a KAP_ROUTE_INLINE route runs on the connection's thread and must not wait; it may suspend its request
 * and have another thread resume it. All other routes run on a worker thread of the server, so that a slow call
 * delays no other connection. A request belongs to its handler until that returns, or until it is resumed.
 * Ownership: data of a request live as long as the request. */
#ifndef KAP_API_HTTP_HTTPD_H
#define KAP_API_HTTP_HTTPD_H

#include "base/arena.h"
#include "base/buf.h"
#include "base/error.h"
#include "lang/pipeline/host.h"
#include "base/url.h"
#include <stdatomic.h>

struct kap_httpd;
struct kap_request;
struct kap_origins; /* api/http/origin.h */

/* What clients read to know what they may ask for (Chronograf follows the log from 1.4 on): the version of the API, and
 * behind it, as is usual for clustered builds, our own. */
#define KAP_HTTP_VERSION "1.5.7-c" KAP_VERSION

struct kap_httpd_options {
    struct kap_str bind_address; /* "host:port"; an empty host is every address, port 0 any free one */
    bool https;
    const char *certificate_file; /* PEM; may hold the key as well */
    const char *private_key_file; /* "" or NULL: in certificate_file */
    const char *tls_priorities;   /* of GnuTLS; "" or NULL: the library's */
    const char *version;          /* X-Kapacitor-Version; NULL: KAP_HTTP_VERSION */
    bool log_requests;
    bool omits_accepted_writes;        /* from the log of requests */
    unsigned threads;                  /* for connections; 0: 2, or 1 where there are no more than two processors */
    unsigned workers;                  /* for calls that may wait; 0: 4 */
    unsigned max_connections;          /* 0: 16384 */
    size_t max_body_bytes;             /* of routes that name no limit; 0: 25 MiB */
    size_t max_large_bytes;            /* of KAP_ROUTE_LARGE routes; 0: 128 MiB */
    const struct kap_origins *origins; /* which web pages may call; borrowed; NULL: each, and none reads answers */
};

typedef void (*kap_route_fn)(void *ctx, struct kap_request *rq);

enum kap_route_flags {
    KAP_ROUTE_INLINE = 1 << 0,      /* runs on the connection's thread */
    KAP_ROUTE_NO_GZIP = 1 << 1,     /* the answer is never compressed */
    KAP_ROUTE_TEXT_ERRORS = 1 << 2, /* a bad body is answered with a line of text, not with JSON */
    KAP_ROUTE_LARGE = 1 << 3,       /* takes large bodies */
    KAP_ROUTE_STRICT = 1 << 4,      /* refuses parameters and members that it does not know; others name them */
    /* Whose users may call it, where users are asked for; without one of these: admins only. */
    KAP_FOR_API = 1 << 5,
    KAP_FOR_CONFIG = 1 << 6,
    KAP_FOR_WRITERS = 1 << 7, /* subscriptions too */
    KAP_FOR_ANYBODY = 1 << 8, /* users with any permission, and requests without credentials */
    KAP_FOR_USERS = 1 << 11,  /* users with any permission, with credentials */
    KAP_FOR_READERS = 1 << 9, /* who may only look may call all GET routes of KAP_FOR_API, and others with this */
    /* with KAP_FOR_ANYBODY: also with wrong credentials or without any right; the route looks itself */
    KAP_FOR_LOGIN = 1 << 10,
    KAP_ROUTE_WAITS = 1 << 12, /* for others: services, InfluxDB, members, programs */
    KAP_ROUTE_PROBE = 1 << 13, /* asked by load balancers: waits for no other call */
    /* Pages behind a proxy may POST any Content-Type. Chronograf 1.9 and later tests services with text/plain. */
    KAP_FOR_PROXIED_PAGES = 1 << 14,
    /* Whoever has the whole address may call it, from any page and without a login: it contains a secret, which is not
     * logged. The route checks it. */
    KAP_FOR_LINKS = 1 << 15,
    /* For a pattern "//": also browsers that ask for a page at an address outside of the API that no route has. */
    KAP_ROUTE_NO_PAGE = 1 << 16,
    /* The audit has no record of the request itself: it changes nothing, or only definitions, or it brings data. */
    KAP_ROUTE_NO_AUDIT = 1 << 17,
    KAP_FOR_RESPONDERS = 1 << 18, /* with KAP_FOR_API: `respond_api` is enough */
    KAP_FOR_ACCOUNTS = 1 << 19, /* users with any permission, but not their tokens, which could then renew themselves */
};

/* What the answer to a request that may change something says beside it, as X-Kapacitor-Warning. False: nothing. */
typedef bool (*kap_warning_fn)(void *ctx, char *ret, size_t size);

/* Takes a body while it is being received, in place of kap_request_body(); unpacked. All on the connection's thread. */
struct kap_intake {
    void *(*begin)(void *ctx, struct kap_request *rq); /* with the first piece; NULL: the body is kept after all */
    void (*piece)(void *intake, struct kap_str text);
    void (*done)(void *intake);               /* with the end of the request, or earlier: it is given up */
    size_t (*get_memory_bytes)(void *intake); /* bytes of memory that it has now; NULL: few */
};

struct kap_route {
    const char *method;  /* "GET"; HEAD is answered by GET routes only where a HEAD route exists */
    const char *pattern; /* below KAP_HTTP_BASE unless it starts with "//", which stands for the root: "//write" */
    kap_route_fn fn;
    unsigned flags;
    size_t max_body_bytes; /* unpacked; 0: the server's */
    const char *query;     /* names of the parameters that fn reads, separated by blanks; "*": any; NULL: none */
    const char *body;      /* likewise the members of its JSON body; NULL: fn checks them itself, or there is none */
    const struct kap_intake *intake; /* NULL: the body is kept */
    /* The members of the body that the audit shows, which must hold no secrets. With it, even if it is "", a GET is
     * recorded too. NULL: none. */
    const char *audit;
};

/* Owned. Routes must be added before kap_httpd_start(). */
struct kap_httpd *kap_httpd_new(const struct kap_httpd_options *options);
/* `routes` ends with a NULL method and stays the caller's. */
void kap_httpd_add(struct kap_httpd *h, const struct kap_route *routes, void *ctx);

/* Called before all routes. REFUSED: it has answered. LATER: a password must be checked
 * (kap_request_try_password()), and it is called again on a thread where it may wait. Not called for OPTIONS
 * requests. */
enum kap_access { KAP_ACCESS_GRANTED, KAP_ACCESS_REFUSED, KAP_ACCESS_DEFERRED };
typedef enum kap_access (*kap_access_check_fn)(void *ctx, struct kap_request *rq, bool may_wait);
/* At most one; before kap_httpd_start(). */
void kap_httpd_set_access_check(struct kap_httpd *h, kap_access_check_fn fn, void *ctx);
void kap_httpd_set_warning_fn(struct kap_httpd *h, kap_warning_fn fn, void *ctx); /* likewise */
/* Called on any thread for each write that is refused because the server is overloaded. At most one; before kap_httpd_start(). */
void kap_httpd_on_overload(struct kap_httpd *h, void (*fn)(void *ctx, struct kap_str database), void *ctx);
/* Called around each call that is not answered on the connection's thread, on the thread that runs it. `rq` of after() is NULL if
 * the call answers later. At most one watcher; before kap_httpd_start(). */
struct kap_httpd_watcher {
    void *ctx;
    void (*before)(void *ctx, const struct kap_request *rq);
    void (*after)(void *ctx, const struct kap_request *rq);
};
void kap_httpd_set_watcher(struct kap_httpd *h, const struct kap_httpd_watcher *watcher);
/* Every route, in no order, with its whole pattern. */
void kap_httpd_each_route(const struct kap_httpd *h,
                          void (*fn)(void *ctx, const struct kap_route *route, const char *pattern), void *ctx);
/* Binds and serves. The error names the address and port. */
enum kap_status kap_httpd_start(struct kap_httpd *h, struct kap_error *err);
/* Reads certificate and key anew: connections from now on get them. What is there stays when they cannot be used. */
enum kap_status kap_httpd_reload_certificate(struct kap_httpd *h, struct kap_error *err);
/* No new connections; what runs is finished, up to `timeout_ns`; suspended requests are answered with 503. */
void kap_httpd_stop(struct kap_httpd *h, int64_t timeout_ns);
void kap_httpd_free(struct kap_httpd *h);           /* NULL is fine; stops first */
uint16_t kap_httpd_port(const struct kap_httpd *h); /* really bound */

struct kap_httpd_stats {
    _Atomic uint64_t requests, ping_requests, write_requests, write_bytes, points_ok, points_failed, auth_failed,
        server_errors, client_errors;
};
struct kap_httpd_stats *kap_httpd_stats(struct kap_httpd *h);
size_t kap_httpd_connections(const struct kap_httpd *h); /* open now */

/* --- the request --- */
const char *kap_request_method(const struct kap_request *rq);
const char *kap_request_target(const struct kap_request *rq);  /* path and query as they were sent */
bool kap_request_is_from_member(const struct kap_request *rq); /* of another member: must not be passed on */
unsigned kap_request_flags(const struct kap_request *rq);      /* of its route; where there is none, KAP_FOR_API */
struct kap_str kap_request_path(const struct kap_request *rq); /* decoded, with KAP_HTTP_BASE */
struct kap_str kap_request_tail(const struct kap_request *rq); /* below the route's pattern */
struct kap_str kap_request_body(const struct kap_request *rq); /* unpacked */
/* What was made of the body takes so many bytes. False: there is no room for them, answer 503. */
bool kap_request_charge_memory(struct kap_request *rq, size_t bytes);
#define KAP_HTTP_NO_MEMORY "too many large requests are under way: try again"
#define KAP_HTTP_TASKS_LAGGING "the tasks are behind, and no point of this write was taken: try again"
void kap_request_report_overload(const struct kap_request *rq); /* see kap_httpd_on_overload() */
/* A subscription of InfluxDB 1 never repeats a write. */
bool kap_request_is_subscription(const struct kap_request *rq);
void *kap_request_intake(const struct kap_request *rq); /* what has taken it instead; NULL: nothing has */
/* First value of a query parameter, which the route must name; an empty string when there is none. */
struct kap_str kap_request_query(const struct kap_request *rq, const char *name);
bool kap_request_has_query(const struct kap_request *rq, const char *name);
/* All values of one, in order. */
size_t kap_request_query_all(const struct kap_request *rq, const char *name, const struct kap_str **ret);
/* The i-th parameter; false past the end. */
bool kap_request_query_at(const struct kap_request *rq, size_t i, struct kap_str *ret_name, struct kap_str *ret_value);
const char *kap_request_header(const struct kap_request *rq, const char *name); /* NULL: not sent */
/* Was it sent by a web page or a proxy, as far as its headers show? */
bool kap_request_is_relayed(const struct kap_request *rq);
struct kap_arena *kap_request_arena(struct kap_request *rq);
struct kap_httpd *kap_request_server(struct kap_request *rq);

/* Who asks, as the gate found out. The strings live as long as the request. */
struct kap_login {
    enum kap_login_kind {
        KAP_LOGIN_NONE,
        KAP_LOGIN_PASSWORD,
        KAP_LOGIN_SESSION,
        KAP_LOGIN_TOKEN,
        KAP_LOGIN_PROXY
    } kind;
    bool is_sso;          /* The user is one of single sign-on, and not the stored user of that name. */
    unsigned permissions; /* of enum kap_permissions */
    struct kap_str token; /* the name of a named token */
};
void kap_request_set_user(struct kap_request *rq, struct kap_str name, bool admin, const struct kap_login *login);
const struct kap_login *kap_request_get_login(const struct kap_request *rq);
/* Also true for an admin, and with a permission that includes this one. */
bool kap_request_has_permission(const struct kap_request *rq, unsigned permission);
struct kap_str kap_request_user(const struct kap_request *rq); /* "": no user is logged in */
bool kap_request_is_admin(const struct kap_request *rq);       /* true where there is no gate */
/* What its definitions may do with the programs and files of this machine; everything where there is no gate. */
enum kap_host_right kap_request_host_right(const struct kap_request *rq);
void kap_request_restrict(struct kap_request *rq, struct kap_str db); /* it may write there only */
bool kap_request_may_write(const struct kap_request *rq, struct kap_str db);
/* By the gate: whose password is to be checked, and that it was wrong (api/http/password_checks.h). */
void kap_request_try_password(struct kap_request *rq, struct kap_str name);
void kap_request_set_wrong_password(struct kap_request *rq);
/* of wrong credentials, if the request continues without them */
void kap_request_set_refusal(struct kap_request *rq, const char *why);
const char *kap_request_refusal(const struct kap_request *rq); /* NULL: none were refused */
bool kap_request_is_reader(const struct kap_request *rq);      /* it may read what `api` may read, except secrets */
bool kap_request_is_local(const struct kap_request *rq);       /* from this machine's loopback address */

/* A pointer of the handler's own, for a request that is suspended. */
void kap_request_set_data(struct kap_request *rq, void *data);
void *kap_request_data(const struct kap_request *rq);

/* --- the answer: exactly one call --- */
void kap_reply(struct kap_request *rq, int status); /* without a body */
/* The buffer for an answer; pass the request to kap_reply_body() when it is complete. */
struct kap_buf *kap_request_out(struct kap_request *rq);
void kap_reply_body(struct kap_request *rq, int status, const char *content_type); /* NULL: JSON */
/* A header beside those that all answers have. Both texts are copied. */
void kap_reply_header(struct kap_request *rq, const char *name, const char *value);
void kap_reply_cookie(struct kap_request *rq, const char *value); /* beside the answer; the request's */
/* {"error": "..."} as the reference prints it. */
void kap_reply_error(struct kap_request *rq, int status, const char *fmt, ...) __attribute__((format(printf, 3, 4)));
/* The plain line that /write answers with. */
void kap_reply_text(struct kap_request *rq, int status, const char *fmt, ...) __attribute__((format(printf, 3, 4)));
/* An answer in pieces, chunked unless `size` is known (UINT64_MAX: not). read() returns a number of bytes, 0
 * for "nothing now" (then call kap_stream_wake()), -1 for the end; done() runs once, on any thread. */
struct kap_stream {
    void *ctx;
    uint64_t size;
    const char *content_type;
    const char *file_name; /* to be saved under; NULL: none */
    int64_t (*read)(void *ctx, uint64_t offset, char *buf, size_t n);
    void (*done)(void *ctx);
};
void kap_reply_stream(struct kap_request *rq, int status, const struct kap_stream *stream);
bool kap_request_is_stopping(const struct kap_request *rq); /* a stream should come to its end */
void kap_stream_wake(struct kap_request *rq);               /* any thread, between kap_reply_stream() and done() */

/* Inline routes: the handler returns without an answer; another thread answers, then resumes. */
void kap_request_suspend(struct kap_request *rq);
void kap_request_resume(struct kap_request *rq);
/* On the connection's thread: until the request has ended, that thread calls fn(ctx) several times a second, also while another thread
 * works on the request. */
void kap_request_watch(struct kap_request *rq, void (*fn)(void *ctx), void *ctx);
int64_t kap_request_age_ns(const struct kap_request *rq);
int64_t kap_request_get_queued_ns(const struct kap_request *rq); /* of that age: see api/http/admission.h */
/* The client has closed the connection, or its sending side. */
bool kap_request_client_left(const struct kap_request *rq);
/* Inline routes: the handler returns; check() runs on a thread for passwords, answers, and returns whether the password of this user
 * was right. A wrong one's answer waits. */
void kap_request_check_password(struct kap_request *rq, struct kap_str name, bool (*check)(struct kap_request *rq));
/* Any thread: runs fn on a worker thread for a suspended request; fn answers and resumes it, or leaves it
 * suspended. */
void kap_request_run_in_pool(struct kap_request *rq, kap_route_fn fn);

#endif
