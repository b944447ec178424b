/* HTTP requests of handlers. Converts a struct kap_http_out into a libcurl transfer, and the result of that into a
 * verdict. Threads: curl handles belong to one thread at a time. */
#ifndef KAP_ALERTS_NOTIFY_HTTP_SEND_H
#define KAP_ALERTS_NOTIFY_HTTP_SEND_H

#include "alerts/notify/handler.h"

#include <curl/curl.h>

#define KAP_HTTP_TIMEOUT_NS INT64_C(30000000000) /* default timeout of a request */
#define KAP_HTTP_RESPONSE_BYTES 65536            /* of a response that are kept */

struct kap_http_send {
    CURL *easy;
    struct kap_http_out out;
    struct kap_arena *arena; /* holds what `out` points to */
    struct curl_slist *headers;
    struct kap_buf body; /* of the response */
    char error[CURL_ERROR_SIZE];
    char blocked[96];          /* the address that was blocked (base/blocked_addresses.h); "": none */
    bool has_tried_to_connect; /* it tried to connect to an address that is not blocked */
    int fd;                    /* of the connection; -1: unknown */
    struct kap_handler_env env;
    struct kap_strings secrets; /* that the request may contain: see alerts/notify/sent_content.h */
    struct kap_str
        short_body; /* a shorter body, for endpoints that reject the request as too large; empty: it is not large */
    unsigned amendments, redirects; /* how often a response changed the request, or redirected it */
    bool has_reconnected;           /* a connection to the wrong server was closed */
    /* After kap_http_send_evaluate(): how long the endpoint wants no further request; 0: not specified. */
    int64_t pause_ns;
    int64_t cleared_ns; /* monotonic: when the request was allowed to leave */
    bool is_connecting; /* libcurl also opens a new connection when a reused one has failed */
    bool is_late; /* its last bytes left long after that, so it may have arrived after requests of other members */
    long status;  /* of the response, once its headers have arrived; 0: none */
};

/* Builds the request of an event. KAP_ENOTFOUND: the service has no such events, and nothing has to be sent. Owned;
 * free with kap_http_send_free(). `spare` (may be NULL): an unused handle, which is taken if there is one. */
enum kap_status kap_http_send_new(const struct kap_handler_type *type, const void *options,
                                  const struct kap_handler_env *env, const struct kap_event *ev, CURL **spare,
                                  struct kap_http_send **ret, struct kap_error *err);
/* After the transfer. True: the response tells how the request has to be changed to be accepted. The request was
 * changed, and the handle is ready to be sent again. */
bool kap_http_send_again(struct kap_http_send *s, const struct kap_handler_type *type, CURLcode code);
/* Tries to cancel a request. False: the endpoint's host has received it. True: it will not arrive once its transfer was
 * ended. */
bool kap_http_send_cancel(const struct kap_http_send *s);
void kap_http_send_check_late(struct kap_http_send *s); /* sets `is_late`, while its connection is open */
void kap_http_send_free(struct kap_http_send *s);       /* NULL is fine; not while it is in a multi handle */
/* The verdict on an ended transfer. For all but KAP_SENT, err has the reason. Messages name the host, never the path or
 * query, which may hold a token. */
enum kap_verdict kap_http_send_evaluate(struct kap_http_send *s, const struct kap_handler_type *type, CURLcode code,
                                        struct kap_error *err);
/* One attempt of any external handler, on the calling thread: for service tests. */
enum kap_verdict kap_handler_attempt(const struct kap_handler_type *type, const void *options,
                                     const struct kap_handler_env *env, const struct kap_event *ev,
                                     struct kap_error *err);

#endif
