/* The internals of an HTTP request, shared by the files of the HTTP server. Route handlers use only the accessors in
 * httpd.h.
 *
 * One thread works on a request at a time: its connection thread or, while the request is suspended, a pool or password
 * thread. A request that another member of the cluster sends by RPC has no connection
 * (api/v1/forwarding/peer_call.h). */
#ifndef KAP_API_HTTP_REQUEST_H
#define KAP_API_HTTP_REQUEST_H

#include "api/http/admission.h"
#include "api/http/bodies.h"
#include "api/http/connections.h"
#include "api/http/authentication/password_checks.h"
#include "api/http/http_thread.h"
#include "api/http/httpd.h"
#include "base/numbers/uuid.h"
#include "base/threads/lock.h"

#include <microhttpd.h>
#include <netinet/in.h>

/* An alias of KAP_HTTP_BASE, the prefix of the API's paths. */
#define KAP_HTTP_PREVIEW "/kapacitor/v1preview"
#define KAP_QUERY_MAX 256 /* The most query parameters that a request may have. */

struct kap_query_pair {
    struct kap_str name, value;
};

struct kap_request {
    struct kap_httpd *server;
    struct MHD_Connection *conn;
    /* The connection thread that serves `conn`. */
    struct kap_http_thread *thread;
    /* NULL if no route matches. */
    const struct kap_route *route;
    void *route_ctx;
    struct kap_arena *arena;
    const char *method, *uri, *protocol;
    /* The decoded path, and the part of it that follows the route's pattern. */
    struct kap_str path, tail;
    struct kap_query_pair *query;
    size_t nquery;
    /* When the request began, in nanoseconds by the wall clock and by the monotonic clock. */
    int64_t start_wall, start_mono;
    /* How long before this request its first attempt arrived, or 0 unless kap_request_is_retry() holds. */
    int64_t retried_after_ns;
    /* Set while the route runs, if the request's Idempotency-Key is recorded (api/v1/repeated_requests.h). */
    const struct kap_attempt *attempt;
    /* The handler has not run, because an earlier attempt has succeeded (api/v1/repeated_requests.h). */
    bool is_replayed;
    struct kap_str user;
    /* The result of the checks of origin, credentials and permissions. */
    enum { ACCESS_UNDECIDED, ACCESS_GRANTED, ACCESS_REFUSED } access;
    /* The request is suspended while a password thread runs its access check. */
    bool is_checking_access;
    struct kap_password_check password_check;
    /* The handler's callback from kap_request_check_password(). */
    bool (*check_password)(struct kap_request *rq);
    /* The user whose password the deferred access check verifies. */
    struct kap_str tried_name;
    bool wrong_password;
    bool admin;
    struct kap_login login;
    /* If this is not empty, it is the only database to which the request may write. */
    struct kap_str only_db;
    /* The decompressed body, unless an intake processes it. Its limit is `max_body`. */
    struct kap_buf body;
    /* What this request has charged to the memory budget for bodies. */
    struct kap_body_share share;
    size_t max_body;
    /* The state of the route's callbacks that process the body as it arrives (struct kap_intake), or NULL if the body
     * is buffered. */
    void *intake;
    /* Decompressed bytes that have arrived for the intake. */
    uint64_t intake_bytes;
    /* The blocks of text that the intake gets only when the body has ended within its limit. */
    struct kap_buf *deferred;
    size_t ndeferred;
    /* Bytes of the body received so far, before decompression. */
    uint64_t received_bytes;
    /* The latest pass of the connection thread in which the arrival of a piece was recorded, or 0. */
    uint64_t recorded_pass;
    /* Why decompression failed, or NULL. */
    const char *unpack_error;
    /* The body is discarded, because the memory budget or admission control has refused it. */
    bool is_body_refused;
    /* Small pieces of a gzip body that are not decompressed yet. */
    struct kap_buf joined;
    /* The decompressor, while a gzip body is arriving. */
    struct kap_unpacker *unpacker;
    /* The state of a write in admission control. */
    struct kap_admission_ticket ticket;
    /* The function from kap_request_run_in_pool(), which runs instead of the route's handler and resumes the request
     * itself. */
    kap_route_fn pool_fn;
    /* The handler's pointer from kap_request_set_data(). */
    void *data;
    /* The periodic callback from kap_request_watch(). */
    struct kap_http_watch watch;
    /* The access check may set this callback, which gets the response before it is sent. */
    void (*on_response)(void *ctx, const struct kap_request *rq);
    void *response_ctx;
    /* The callback from kap_request_on_end(), or NULL, and its context. */
    void (*on_end)(void *ctx);
    void *end_ctx;
    /* The response has been passed to the library, which sends it in this pass or the next. */
    _Atomic bool is_responding;
    /* The library has ended the request without having sent a whole response. */
    bool is_aborted;
    /* Links in the server's list of requests in progress. */
    struct kap_request *prev_active, *next_active;
    /* The watchdog's record of the connection (connections.h), or NULL if there is none. */
    struct kap_connection *connection;
    /* The Content-Type of the response, or NULL for JSON. */
    const char *content_type;
    struct kap_reply_header {
        const char *name, *value;
        struct kap_reply_header *next;
        /* The headers from kap_reply_header(). */
    } * headers;
    /* The body of the response, unless it is streamed. */
    struct kap_buf out;
    struct kap_stream stream;
    /* Protects `stream_woken` and `is_stream_waiting`. */
    kap_mutex stream_lock;
    /* Wakes the thread that reads the stream for another member's request. */
    pthread_cond_t stream_wakes;
    /* kap_stream_wake() was called since the stream's latest read() began. */
    bool stream_woken;
    /* Another member sent the request by RPC, so there is no connection. */
    bool is_from_member;
    /* The Accept header of another member's request. */
    const char *accept;
    /* A sentence that lists the parameters and JSON members that the route does not know, or NULL. */
    const char *unknown;
    /* The value of the response's Set-Cookie header, or NULL. */
    const char *cookie;
    /* Why the credentials were refused, if the request continues without a login, or NULL. */
    const char *refusal;
    /* A text for the response's X-Kapacitor-Warning header, or NULL. */
    const char *warning;
    int status;
    /* The client of a streamed response has hung up. */
    _Atomic bool is_abandoned;
    /* The monotonic time of the latest check of a stream's credentials, and whether one has failed (stream_access.c).
     */
    int64_t access_checked_ns;
    bool has_lost_access;
    /* The burst of the connection thread for whose end the response waits, or 0. */
    uint64_t awaited_burst;
    /* The URI or the headers are too large, so the connection has been closed (header_limit.h). */
    bool is_head_refused;
    /* `replied` is set once a response is set. `too_large` and `is_gzipped` describe the request's body.
     * `is_stream_waiting` is set while the connection is suspended until kap_stream_wake(). */
    bool seen_headers, suspended, replied, too_large, is_gzipped, has_stream, is_stream_waiting;
    /* The value of the response's Request-Id header. */
    kap_uuid id;
};

const char *kap_httpd_version(const struct kap_httpd *h);
/* Returns the rules for calls from web pages, or NULL if there are none. */
const struct kap_origins *kap_httpd_origins(const struct kap_httpd *h);
/* Returns the pattern of the KAP_FOR_LINKS route that `path` begins with, in which case the rest of the path is a
 * secret. Returns NULL if there is no such route. */
const char *kap_httpd_find_secret_prefix(const struct kap_httpd *h, struct kap_str path);
/* Runs the access check without waiting, and returns whether it has granted the request. */
bool kap_httpd_grants_access(struct kap_request *rq);
struct kap_bodies *kap_httpd_bodies(struct kap_httpd *h);
/* Frees the buffer of a body or keeps it for reuse, and schedules the cleanup of kept buffers. */
void kap_httpd_release_body(struct kap_httpd *h, struct kap_buf *body);

/* --- Functions of request.c, request_body.c and request_log.c --- */
/* Returns the client's IP address, which points into `out`, or "" if it is unknown. */
const char *kap_request_peer(const struct kap_request *rq, char out[INET6_ADDRSTRLEN]);
struct kap_cidrs;
/* Returns whether the client's address is in one of the networks. */
bool kap_request_comes_from(const struct kap_request *rq, const struct kap_cidrs *networks);
/* Returns the database or bucket that a write names in its query, which may be "". */
struct kap_str kap_request_find_database(const struct kap_request *rq);
/* Ends a streamed response whose client is gone. Any thread may call it. */
void kap_request_abandon(struct kap_request *rq);
/* Creates a request that has begun to arrive on `conn`, with a new ID and a copy of `uri`. Its headers are not parsed
 * yet. */
struct kap_request *kap_request_new(struct kap_httpd *h, struct MHD_Connection *conn, const char *uri);
void kap_request_free(struct kap_request *rq);
/* Sets the method, protocol and path, but not the query parameters. */
void kap_request_set_path(struct kap_request *rq, const char *url, const char *method, const char *protocol);
/* Sets the request's route, if one matches, and the limit for its body (httpd.c). */
void kap_httpd_route_request(struct kap_request *rq);
/* Sets the method, protocol, path, query parameters and compression once the headers have arrived. */
void kap_request_parse(struct kap_request *rq, const char *url, const char *method, const char *protocol);
/* Returns up to how many bytes a rejected body is read and discarded before the connection is closed instead. */
uint64_t kap_request_drain_limit(const struct kap_request *rq);
/* Processes a piece of the body: decompresses it, and buffers it or passes it to the intake. Returns false if the
 * connection should be closed. */
bool kap_request_add_body_piece(struct kap_request *rq, const char *data, size_t n);
/* Processes what is left of the body after its last piece. */
void kap_request_end_body(struct kap_request *rq);
/* Frees the body and releases its memory charge early, while the request waits for its response. */
void kap_request_drop_body(struct kap_request *rq);
/* Frees the intake, if there is one, and the text that it has not been given yet. */
void kap_request_free_intake(struct kap_request *rq);
/* Returns the error message for a complete body that cannot be used, and stores its HTTP status. Returns NULL if the
 * body is good. */
const char *kap_request_body_error(struct kap_request *rq, int *ret_status);
/* Builds the response with all its headers, and queues it in libmicrohttpd. */
enum MHD_Result kap_request_send_response(struct kap_request *rq);
/* Writes the request's line of the access log. */
void kap_request_log(const struct kap_request *rq);

/* --- Functions of stream_access.c --- */
/* Makes a streamed response end when its credentials stop being valid. Call it on the connection's thread. */
void kap_stream_watch_access(struct kap_request *rq);

/* --- Functions of unknown_params.c --- */
/* Returns whether `name` is in `names`, a list that is separated by spaces and may be NULL. */
bool kap_name_is_among(const char *names, struct kap_str name);
/* Sets `unknown` if the request has parameters or JSON members that its route does not list. The body must be
 * complete. */
void kap_request_find_unknown(struct kap_request *rq);

#endif
