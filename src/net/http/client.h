/* The blocking HTTP client that the requests to Prometheus and InfluxDB, of service discovery, OAuth and task nodes
 * share. A caller takes a libcurl handle, sets its URL, TLS and headers (base/network/http.h), runs a call, and
 * releases the handle.
 *
 * A call runs on the caller's thread and holds no lock. A pool never makes a caller wait, but creates another handle.
 * So a peer that hangs stops only the work that needs it. Any thread but the control loop may use the client. */
#ifndef KAP_NET_HTTP_CLIENT_H
#define KAP_NET_HTTP_CLIENT_H

#include "base/containers/buf.h"
#include "base/network/http.h"

/* --- Handles --- */

enum { KAP_HTTP_IDLE_HANDLES = 64 };

/* Idle handles, which keep their connections open. A zeroed struct is an empty pool. Options of a socket stay with its
 * connection, so all users of one pool must set the same ones. */
struct kap_http_pool {
    CURL *idle[KAP_HTTP_IDLE_HANDLES];
    size_t n;
};

/* Returns a handle without options, or NULL if libcurl cannot create one. If `pool` is NULL, the handle is new. */
CURL *kap_http_take_handle(struct kap_http_pool *pool);
/* Keeps the handle for reuse, or frees it if `pool` is NULL or full. Accepts a NULL handle. */
void kap_http_release_handle(struct kap_http_pool *pool, CURL *h);
/* Frees the idle handles. No other thread may use the pool. */
void kap_http_pool_done(struct kap_http_pool *pool);

/* Makes the request a POST of `body`, which is borrowed until the call has ended. */
void kap_http_set_body(CURL *h, struct kap_str body);
/* Sets the credentials for basic authentication, or for another scheme that the caller has chosen. */
void kap_http_set_login(CURL *h, const char *username, const char *password);

/* --- Calls --- */

/* The limits of one request, and its result. */
struct kap_http_call {
    /* The time limit of the whole request, or 0 for none. */
    int64_t timeout_ns;
    /* Aborts kap_http_run_call() when it becomes true. May be NULL. */
    const _Atomic bool *cancel;
    /* The body of the response is appended to this buffer, which grows to at most `max_bytes`. */
    struct kap_buf *body;
    size_t max_bytes;
    /* The rest of a longer body is discarded. Otherwise the call fails. */
    bool truncates;
    /* If this is set, it gets the pieces of a body with the status 200 in place of `body`, and without a limit. The
     * call fails if it returns false. */
    bool (*on_data)(void *ctx, struct kap_str piece);
    void *ctx;

    /* The following fields are set by the call. `status` is 0 until the head of a response has arrived. */
    CURL *handle;
    CURLcode code;
    long status;
    /* Whether any of the body has arrived, and whether it has exceeded `max_bytes`. */
    bool has_data, is_too_large;
    /* Why the call has failed, if `code` is not CURLE_OK. */
    char error[CURL_ERROR_SIZE];
};

/* Sends the request and waits for the response. Returns true if that has arrived completely, whatever its status. */
bool kap_http_run_call(CURL *h, struct kap_http_call *call);
/* The two halves of kap_http_run_call(), for a caller that runs the transfer in a multi handle. `call` must stay at its
 * address in between. */
void kap_http_begin_call(CURL *h, struct kap_http_call *call);
bool kap_http_end_call(struct kap_http_call *call, CURLcode code);

/* Returns the pause before the next attempt after that many failures in a row. It doubles from `min_ns` up to
 * `max_ns`. */
int64_t kap_http_get_backoff(unsigned failures, int64_t min_ns, int64_t max_ns);

#endif
