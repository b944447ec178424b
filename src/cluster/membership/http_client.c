/* Implements the blocking HTTP client of http_client.h on top of net/http/client.h. It also tracks whether a failed
 * request may have reached the endpoint, so that the caller knows whether another member can safely repeat it. */
#include "cluster/membership/http_client.h"
#include "base/time/duration.h"
#include "base/memory/mem.h"
#include "base/network/blocked_addresses.h"
#include "base/text/redact.h"
#include "base/version.h"
#include "net/http/client.h"
#include <curl/curl.h>
#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

/* The connections of all requests. They stay open until the process ends. */
static struct kap_http_pool pool;

/* Builds curl's list of headers. The empty "Expect:" keeps curl from waiting for a 100 Continue. */
static struct curl_slist *make_header_list(const char *const *headers)
{
    struct curl_slist *list = curl_slist_append(NULL, "Expect:");
    for (; headers && *headers; headers++)
        list = kap_http_header(list, *headers);
    return list;
}

/* The thread's current request may have reached the endpoint. This is thread-local because a connection and its close
 * callback outlive the request that opened it. */
static _Thread_local bool may_have_arrived;

/* Called by curl when it has a connection, and is about to send the request. */
static int note_connection(void *ctx, char *remote, char *local, int remote_port, int local_port)
{
    may_have_arrived = true;
    return CURL_PREREQFUNC_OK;
}

/* Closes a socket for curl. If TCP is retransmitting unacknowledged bytes, it resets the connection to discard them.
 * Otherwise they could arrive after another member has repeated the request. */
static int close_connection(void *ctx, curl_socket_t fd)
{
    const struct linger none = { .l_onoff = 1 };
    struct tcp_info info;
    socklen_t size = sizeof info;
    int unacknowledged = 0;
    if (ioctl(fd, SIOCOUTQ, &unacknowledged) == 0 && unacknowledged > 0 &&
        getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) == 0 && info.tcpi_retransmits > 0) {
        may_have_arrived = false;
        (void)setsockopt(fd, SOL_SOCKET, SO_LINGER, &none, sizeof none);
    }
    return close(fd);
}

/* Installs the callbacks that maintain `may_have_arrived`, and limits how long the connection may be silent. */
static void watch_connection(CURL *h)
{
    may_have_arrived = false;
    kap_http_limit_silence(h);
    curl_easy_setopt(h, CURLOPT_PREREQFUNCTION, note_connection);
    curl_easy_setopt(h, CURLOPT_CLOSESOCKETFUNCTION, close_connection);
}

static void send_request(const struct kap_http_request *req, bool allows_link_local, struct kap_http_reply *ret,
                         struct kap_arena *arena)
{
    *ret = (struct kap_http_reply){ 0 };
    CURL *h = kap_http_take_handle(&pool);
    if (!h) {
        ret->error = "the HTTP client could not be set up";
        return;
    }
    KAP_AUTO_BUF struct kap_buf body = { 0 };
    struct curl_slist *headers = make_header_list(req->headers);
    const int64_t timeout_ns = req->timeout_ns > 0 ? req->timeout_ns : KAP_NODE_HTTP_TIMEOUT_NS;
    kap_http_url(h, req->url);
    if (allows_link_local)
        kap_blocked_allow_link_local(h);
    kap_http_set_up(h, (struct kap_http_tls){ .skip_verify = req->skip_verify });
    kap_http_follow(h);
    watch_connection(h);
    curl_easy_setopt(h, CURLOPT_HTTPHEADER, headers);
    curl_easy_setopt(h, CURLOPT_USERAGENT, "kapacitord/" KAP_VERSION);
    if (strcmp(req->method, "GET") != 0) {
        kap_http_allow_slow_reader(h, req->body.n);
        kap_http_set_body(h, req->body);
        /* A custom method would keep curl from turning a POST into a GET after a 303. */
        if (strcmp(req->method, "POST") != 0)
            curl_easy_setopt(h, CURLOPT_CUSTOMREQUEST, req->method);
    }
    struct kap_http_call call = { KAP_MAX(timeout_ns, KAP_MS), req->cancel, &body, KAP_NODE_HTTP_RESPONSE_BYTES,
                                  .truncates = true };
    const long status = kap_http_run_call(h, &call) ? call.status : 0;
    if (call.code != CURLE_OK)
        ret->error = call.code == CURLE_ABORTED_BY_CALLBACK ? "the server is stopping"
                                                            : kap_arena_strdup(arena, call.error);
    if (status >= 300) {
        kap_redact_headers(&body, headers);
        kap_redact_url(&body, req->url);
    }
    curl_slist_free_all(headers);
    ret->status = (int)status;
    ret->is_cancelled = call.code == CURLE_ABORTED_BY_CALLBACK;
    ret->is_unreached = call.code != CURLE_OK && !ret->is_cancelled && !may_have_arrived;
    ret->body = kap_arena_str(arena, kap_buf_str(&body));
    kap_http_release_handle(&pool, h);
}

void kap_http_client_request(const struct kap_http_request *req, struct kap_http_reply *ret, struct kap_arena *arena)
{
    send_request(req, false, ret, arena);
}

void kap_http_client_ask_member(const struct kap_http_request *req, struct kap_http_reply *ret, struct kap_arena *arena)
{
    send_request(req, true, ret, arena);
}

bool kap_http_client_can_connect(const struct kap_http_request *req)
{
    CURL *h = kap_http_take_handle(NULL);
    if (!h)
        return false;
    kap_http_url(h, req->url);
    kap_http_set_up(h, (struct kap_http_tls){ .skip_verify = req->skip_verify });
    kap_http_limit_silence(h);
    curl_easy_setopt(h, CURLOPT_CONNECT_ONLY, 1L);
    const bool is_connected = kap_http_perform(h, req->cancel) == CURLE_OK;
    kap_http_release_handle(NULL, h);
    return is_connected;
}
