/* The HTTP requests of alert handlers. A handler's type builds a struct kap_http_out from an event. This module turns
 * that into a libcurl transfer, and the transfer's result into a verdict: sent, retry, give up or unsure.
 *
 * The dispatcher calls kap_http_send_new(), runs the handle `easy` until kap_http_send_again() returns false, and then
 * calls kap_http_send_evaluate(). Threads: one thread at a time may use a request. */
#ifndef KAP_ALERTS_NOTIFY_HTTP_SEND_H
#define KAP_ALERTS_NOTIFY_HTTP_SEND_H

#include "alerts/notify/handler.h"
#include "base/network/blocked_addresses.h"

#include <curl/curl.h>

#define KAP_HTTP_TIMEOUT_NS INT64_C(30000000000) /* Default timeout of a request. */
#define KAP_HTTP_RESPONSE_BYTES 65536            /* Only this many bytes of a response are kept. */

/* One request with its response. */
struct kap_http_send {
    CURL *easy;
    /* The current request, as the handler has built it. */
    struct kap_http_out out;
    /* The progress of a recovery that closes the event's old incident, before `event_request` is sent. Once it has a
     * response, the event must follow even if this member's lease ends meanwhile: the retry is dropped if the other
     * side of a partition has sent the same event, and the incident would stay closed. */
    enum { KAP_CLOSING_NONE, KAP_CLOSING_RUNS, KAP_CLOSING_DONE, KAP_CLOSING_REFUSED } closing;
    struct kap_http_out event_request;
    /* The old incident pages nobody, so the event has no effect unless that is closed. */
    bool replaces_incident;
    /* The header that identifies the event. */
    const char *idempotency_header;
    /* The URL before any redirect. */
    struct kap_str first_url;
    /* Holds what `out` points to. */
    struct kap_arena *arena;
    struct curl_slist *headers;
    /* Body of the response. */
    struct kap_buf body;
    /* libcurl's error message. */
    char error[CURL_ERROR_SIZE];
    /* Describes an address that the configuration forbids to connect to (base/network/blocked_addresses.h). Empty if
     * none was met. */
    char blocked[KAP_BLOCKED_REASON_BYTES];
    /* A connection to an address that is not blocked was attempted. */
    bool has_tried_to_connect;
    /* Socket of the connection, or -1 if it is unknown. */
    int fd;
    struct kap_handler_env env;
    /* Secrets that the request may contain, and that must not appear in the history or in errors
     * (alerts/notify/content/sent_content.h). */
    struct kap_strings secrets;
    /* A shorter body without the event's series data, in case the endpoint rejects the request as too large. Empty for
     * small requests. */
    struct kap_str short_body;
    /* How often a response was checked for a required change of the request, and how many redirects were followed. */
    unsigned amendments, redirects;
    /* The request was repeated on a new connection after the status 421 (Misdirected Request). */
    bool has_reconnected;
    /* The pause that the endpoint asks for before the next request, or 0. Set by kap_http_send_evaluate(). */
    int64_t pause_ns;
    /* When the request was allowed to be sent, by the monotonic clock. */
    int64_t cleared_ns;
    /* A connection is being opened. libcurl also opens a new one when a reused one has failed. */
    bool is_connecting;
    /* The last bytes were sent long after `cleared_ns`, so the request may have arrived after newer ones from other
     * members of the cluster. */
    bool is_late;
    /* Status of the response once its headers have arrived, and 0 until then. */
    long status;
};

/* Builds the request for an event, without sending it. The caller frees it with kap_http_send_free(). Returns
 * KAP_ENOTFOUND if the service takes no events of this sort, so that nothing has to be sent. If `spare` points to an
 * unused libcurl handle, the request takes that over. `spare` may be NULL. */
enum kap_status kap_http_send_new(const struct kap_handler_type *type, const void *options,
                                  const struct kap_handler_env *env, const struct kap_event *ev, CURL **spare,
                                  struct kap_http_send **ret, struct kap_error *err);
/* Checks whether a completed transfer must be repeated at once, because the response is a redirect, says how the
 * request has to change, or belongs to the closing of an old incident. If so, changes the request and returns true. The
 * caller then runs the handle again. */
bool kap_http_send_again(struct kap_http_send *s, const struct kap_handler_type *type, CURLcode code);
/* Tries to cancel a request that was written to its socket. Returns true if it will not arrive once the caller has
 * ended the transfer, and false if the endpoint's host may have received it. */
bool kap_http_send_cancel(const struct kap_http_send *s);
/* Updates `is_late`. This works only while the connection is open. */
void kap_http_send_check_late(struct kap_http_send *s);
void kap_http_send_free(struct kap_http_send *s); /* Accepts NULL. Remove the handle from any multi handle first. */
/* Returns the verdict on a completed transfer. For all but KAP_SENT, `err` has the reason. Messages name the host but
 * never the path or query, which may contain a token. Secrets that the response quotes are hidden. */
enum kap_verdict kap_http_send_evaluate(struct kap_http_send *s, const struct kap_handler_type *type, CURLcode code,
                                        struct kap_error *err);
/* Returns the beginning of the response's body without secrets, for the history. It lives as long as the request. */
struct kap_str kap_http_send_show_response(struct kap_http_send *s);
/* Makes one attempt to send an event with any external handler, whether it uses HTTP or not, and blocks until that
 * ends. The dispatcher's pool and test messages use it. */
enum kap_verdict kap_handler_attempt(const struct kap_handler_type *type, const void *options,
                                     const struct kap_handler_env *env, const struct kap_event *ev,
                                     struct kap_error *err);

/* Returns whether the closing of an old incident has got its response. */
static inline bool kap_http_send_has_closed(const struct kap_http_send *s)
{
    return s->closing > KAP_CLOSING_RUNS;
}

#endif
