/* The inside of a request, shared by the files of the HTTP server. */
#ifndef KAP_API_HTTP_REQUEST_H
#define KAP_API_HTTP_REQUEST_H

#include "api/http/admission.h"
#include "api/http/bodies.h"
#include "api/http/connections.h"
#include "api/http/password_checks.h"
#include "api/http/http_thread.h"
#include "api/http/httpd.h"
#include "base/uuid.h"
#include "base/lock.h"

#include <microhttpd.h>
#include <netinet/in.h>

#define KAP_HTTP_PREVIEW "/kapacitor/v1preview"
#define KAP_QUERY_MAX 256 /* parameters of one request that are looked at */

struct kap_query_pair {
    struct kap_str name, value;
};

struct kap_request {
    struct kap_httpd *server;
    struct MHD_Connection *conn;
    struct kap_http_thread *thread; /* that serves `conn` */
    const struct kap_route *route;  /* NULL: none fits */
    void *route_ctx;
    struct kap_arena *arena;
    const char *method, *uri, *protocol;
    struct kap_str path, tail;
    struct kap_query_pair *query;
    size_t nquery;
    int64_t start_wall, start_mono;
    struct kap_str user;
    enum { ACCESS_UNDECIDED, ACCESS_GRANTED, ACCESS_REFUSED } access;
    bool is_checking_access; /* on a thread for passwords */
    struct kap_password_check password_check;
    bool (*check_password)(struct kap_request *rq); /* see kap_request_check_password() */
    struct kap_str tried_name;                      /* see kap_request_try_password() */
    bool wrong_password;
    bool admin;
    struct kap_login login;
    struct kap_str only_db; /* see kap_request_restrict() */
    /* body */
    struct kap_buf body;
    struct kap_body_share share; /* of the memory for bodies */
    size_t max_body;
    void *intake;            /* of the route; NULL: the body is kept */
    uint64_t intake_bytes;   /* bytes that it was given */
    uint64_t received_bytes; /* as sent, packed */
    const char *unpack_error;
    bool is_body_refused;          /* for the body */
    struct kap_unpacker *unpacker; /* while a packed body arrives */
    /* progress */
    struct kap_admission_ticket ticket;
    kap_route_fn pool_fn;        /* instead of the route's; resumes the request itself */
    void *data;                  /* the handler's */
    struct kap_http_watch watch; /* see kap_request_watch() */
    struct kap_request *prev_active, *next_active;
    struct kap_connection *connection; /* NULL: libmicrohttpd knows of none */
    /* answer */
    const char *content_type;
    struct kap_reply_header {
        const char *name, *value;
        struct kap_reply_header *next;
    } * headers; /* of its own */
    struct kap_buf out;
    struct kap_stream stream;
    kap_mutex stream_lock;
    pthread_cond_t stream_wakes; /* of an inner request */
    bool stream_woken;
    bool is_from_member; /* of another member (api/v1/peer_call.h): there is no connection */
    const char *accept;  /* its header, when inner */
    const char *unknown; /* names that the route does not know, as a sentence; NULL: none */
    const char *cookie;  /* to be set; NULL: none */
    const char *refusal; /* see kap_request_set_refusal(); NULL: none */
    const char *warning; /* see kap_httpd_set_warning_fn(); NULL: none */
    int status;
    _Atomic bool is_abandoned; /* the peer of a stream hung up */
    bool seen_headers, suspended, replied, too_large, is_gzipped, has_stream, is_stream_waiting;
    kap_uuid id;
};

const char *kap_httpd_version(const struct kap_httpd *h);
const struct kap_origins *kap_httpd_origins(const struct kap_httpd *h); /* NULL: there are none */
/* The pattern of a KAP_FOR_LINKS route that this path is below; NULL: the path contains no secret. */
const char *kap_httpd_find_secret_prefix(const struct kap_httpd *h, struct kap_str path);
struct kap_bodies *kap_httpd_bodies(struct kap_httpd *h);
void kap_httpd_release_body(struct kap_httpd *h, struct kap_buf *body); /* kap_bodies_release_buffer() */

/* request.c */
const char *kap_request_peer(const struct kap_request *rq, char out[INET6_ADDRSTRLEN]); /* its address; "": none */
struct kap_cidrs;
bool kap_request_comes_from(const struct kap_request *rq, const struct kap_cidrs *networks);
struct kap_str kap_request_find_database(const struct kap_request *rq); /* of a write, or its bucket; may be "" */
/* Any thread: ends a stream that has no reader any more. */
void kap_request_abandon(struct kap_request *rq);
struct kap_request *kap_request_new(struct kap_httpd *h, struct MHD_Connection *conn, const char *uri);
void kap_request_free(struct kap_request *rq);
/* Method and path only. */
void kap_request_set_path(struct kap_request *rq, const char *url, const char *method, const char *protocol);
void kap_httpd_route_request(struct kap_request *rq); /* httpd.c: finds the route */
void kap_request_parse(struct kap_request *rq, const char *url, const char *method, const char *protocol);
uint64_t kap_request_drain_limit(const struct kap_request *rq);
/* Takes a piece of the body, unpacking it; false: give up on the connection. */
bool kap_request_add_body_piece(struct kap_request *rq, const char *data, size_t n);
/* Frees the body and its share of the memory, while the request waits for its answer. */
void kap_request_drop_body(struct kap_request *rq);
/* What is wrong with the whole body, NULL if nothing. */
const char *kap_request_body_error(struct kap_request *rq, int *ret_status);
/* Hands the answer to libmicrohttpd. */
enum MHD_Result kap_request_send_response(struct kap_request *rq);
void kap_request_log(const struct kap_request *rq);

/* unknown_params.c */
bool kap_name_is_among(const char *names, struct kap_str name); /* with blanks between them; NULL: none */
void kap_request_find_unknown(struct kap_request *rq);          /* the body is complete */

#endif
