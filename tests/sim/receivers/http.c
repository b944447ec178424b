/* Implements http.h. A transfer connects, sends its request, and gets the response, with a short delay before each. */
#define CURL_DISABLE_TYPECHECK
#include "http.h"

#include "alerts/notify/dispatcher/dispatch_impl.h"

#include <assert.h>

#define CONNECT_TIMEOUT_NS (5 * KAP_S)
enum { TRANSFERS_MAX = 256 };

/* What a CURL handle points to. */
struct transfer {
    /* The options that the dispatcher has set. `job` is its CURLOPT_PRIVATE. */
    struct job *job;
    char *url;
    struct kap_str body;
    long timeout_ms;
    curl_prereq_callback before_request;
    curl_write_callback on_header;
    void *before_request_ctx, *header_ctx;
    enum { IS_NEW, CONNECTS, WAITS, IS_DONE, IS_REPORTED } phase;
    /* The time at which the phase ends, and the result that the transfer has after its wait. */
    int64_t until_ns;
    CURLcode code;
    long status;
};

/* What a CURLM handle points to. */
struct client {
    struct transfer *transfers[TRANSFERS_MAX];
    size_t n;
    CURLMsg message;
    /* The following are set while http_run_dispatcher() runs. */
    struct kap_dispatch *dispatch;
    const struct http_network *network;
    int npolls;
    /* The time at which the thread's wait ends, and whether another thread has interrupted it. */
    int64_t wake_ns;
    bool is_woken;
};

/* --- Single transfers --- */

CURL *curl_easy_init(void)
{
    return KAP_NEW(struct transfer);
}

void curl_easy_reset(CURL *handle)
{
    struct transfer *t = handle;
    kap_free(t->url);
    *t = (struct transfer){ 0 };
}

void curl_easy_cleanup(CURL *handle)
{
    if (handle)
        curl_easy_reset(handle);
    kap_free(handle);
}

CURLcode(curl_easy_setopt)(CURL *handle, CURLoption option, ...)
{
    struct transfer *t = handle;
    va_list args;
    va_start(args, option);
    switch (option) {
    case CURLOPT_PRIVATE: t->job = va_arg(args, struct job *); break;
    case CURLOPT_URL:
        kap_free(t->url);
        t->url = kap_strdup(va_arg(args, const char *));
        break;
    case CURLOPT_POSTFIELDS: t->body.p = va_arg(args, const char *); break;
    case CURLOPT_POSTFIELDSIZE_LARGE: t->body.n = (size_t)va_arg(args, curl_off_t); break;
    case CURLOPT_TIMEOUT_MS: t->timeout_ms = va_arg(args, long); break;
    case CURLOPT_PREREQFUNCTION: t->before_request = va_arg(args, curl_prereq_callback); break;
    case CURLOPT_PREREQDATA: t->before_request_ctx = va_arg(args, void *); break;
    case CURLOPT_HEADERFUNCTION: t->on_header = va_arg(args, curl_write_callback); break;
    case CURLOPT_HEADERDATA: t->header_ctx = va_arg(args, void *); break;
    default: break;
    }
    va_end(args);
    return CURLE_OK;
}

/* The callers initialize their variables with 0, which is right for all other questions. */
CURLcode(curl_easy_getinfo)(CURL *handle, CURLINFO info, ...)
{
    const struct transfer *t = handle;
    const size_t sent_bytes = t->code == CURLE_COULDNT_CONNECT ? 0 : t->body.n;
    va_list args;
    va_start(args, info);
    switch (info) {
    case CURLINFO_PRIVATE: *va_arg(args, struct job **) = t->job; break;
    case CURLINFO_RESPONSE_CODE: *va_arg(args, long *) = t->status; break;
    case CURLINFO_NUM_CONNECTS: *va_arg(args, long *) = 1; break;
    case CURLINFO_REQUEST_SIZE: *va_arg(args, long *) = (long)sent_bytes; break;
    case CURLINFO_SIZE_UPLOAD_T: *va_arg(args, curl_off_t *) = (curl_off_t)sent_bytes; break;
    default: break;
    }
    va_end(args);
    return CURLE_OK;
}

static void wait_for_result(struct transfer *t, CURLcode code, int64_t until_ns)
{
    t->phase = WAITS;
    t->code = code;
    t->until_ns = until_ns;
}

static int64_t choose_delay(struct sim *sim)
{
    return KAP_MS + (int64_t)kap_random_below(&sim->random, 50 * KAP_MS);
}

static void send_request(struct transfer *t, const struct http_network *network)
{
    struct sim *sim = network->sim;
    char address[] = "";
    if (!network->is_connected(network->ctx)) {
        wait_for_result(t, CURLE_COULDNT_CONNECT, sim->now_ns + CONNECT_TIMEOUT_NS);
        return;
    }
    if (t->before_request(t->before_request_ctx, address, address, 0, 0) != CURL_PREREQFUNC_OK) {
        wait_for_result(t, CURLE_ABORTED_BY_CALLBACK, sim->now_ns);
        return;
    }
    KAP_AUTO_FREE const struct kap_event **events = KAP_ARRAY(const struct kap_event *, t->job->n);
    for (size_t i = 0; i < t->job->n; i++)
        events[i] = t->job->attempts[i].ev;
    t->status = network->send(network->ctx, &(struct request){ kap_str(t->url), t->body, events, t->job->n });
    if (t->status == RESPONSE_TIMES_OUT)
        wait_for_result(t, CURLE_OPERATION_TIMEDOUT, sim->now_ns + t->timeout_ms * KAP_MS);
    else
        wait_for_result(t, t->status == RESPONSE_IS_RESET ? CURLE_RECV_ERROR : CURLE_OK,
                        sim->now_ns + choose_delay(sim));
}

static void advance_transfer(struct transfer *t, const struct http_network *network)
{
    char end_of_headers[] = "\r\n";
    if (t->phase == IS_NEW) {
        t->phase = CONNECTS;
        t->until_ns = network->sim->now_ns + choose_delay(network->sim);
    }
    if (t->phase == CONNECTS && t->until_ns <= network->sim->now_ns)
        send_request(t, network);
    if (t->phase != WAITS || t->until_ns > network->sim->now_ns)
        return;
    t->phase = IS_DONE;
    if (t->code == CURLE_OK)
        t->on_header(end_of_headers, 1, strlen(end_of_headers), t->header_ctx);
}

/* --- The transfers of one dispatcher --- */

CURLM *curl_multi_init(void)
{
    return KAP_NEW(struct client);
}

CURLMcode(curl_multi_setopt)(CURLM *multi, CURLMoption option, ...)
{
    return CURLM_OK;
}

CURLMcode curl_multi_cleanup(CURLM *multi)
{
    kap_free(multi);
    return CURLM_OK;
}

CURLMcode curl_multi_add_handle(CURLM *multi, CURL *handle)
{
    struct client *c = multi;
    assert(c->n < TRANSFERS_MAX);
    c->transfers[c->n] = handle;
    c->transfers[c->n++]->phase = IS_NEW;
    advance_transfer(handle, c->network);
    return CURLM_OK;
}

CURLMcode curl_multi_remove_handle(CURLM *multi, CURL *handle)
{
    struct client *c = multi;
    for (size_t i = 0; i < c->n; i++)
        if (c->transfers[i] == handle)
            c->transfers[i] = c->transfers[--c->n];
    return CURLM_OK;
}

CURLMcode curl_multi_perform(CURLM *multi, int *running)
{
    const struct client *c = multi;
    for (size_t i = 0; i < c->n; i++)
        advance_transfer(c->transfers[i], c->network);
    *running = (int)c->n;
    return CURLM_OK;
}

CURLMsg *curl_multi_info_read(CURLM *multi, int *nmessages)
{
    struct client *c = multi;
    *nmessages = 0;
    for (size_t i = 0; i < c->n; i++) {
        struct transfer *t = c->transfers[i];
        if (t->phase != IS_DONE)
            continue;
        t->phase = IS_REPORTED;
        c->message = (CURLMsg){ .msg = CURLMSG_DONE, .easy_handle = t, .data.result = t->code };
        return &c->message;
    }
    return NULL;
}

CURLMcode curl_multi_wakeup(CURLM *multi)
{
    ((struct client *)multi)->is_woken = true;
    return CURLM_OK;
}

/* The thread drives its transfers after each wait. So the first wait ends at once, and the second one makes the
 * thread's function return to the simulation. */
CURLMcode curl_multi_poll(CURLM *multi, struct curl_waitfd fds[], unsigned nfds, int timeout_ms, int *ret)
{
    struct client *c = multi;
    c->wake_ns = c->network->sim->now_ns + KAP_MAX(timeout_ms, 1) * KAP_MS;
    c->dispatch->is_stopping = ++c->npolls > 1;
    return CURLM_OK;
}

static int64_t get_wake_time(const struct client *c)
{
    int64_t wake_ns = c->wake_ns;
    for (size_t i = 0; i < c->n; i++)
        wake_ns = KAP_MIN(wake_ns, c->transfers[i]->until_ns);
    return wake_ns;
}

int64_t http_run_dispatcher(struct kap_dispatch *d, const struct http_network *network)
{
    struct client *c = d->multi;
    if (c->is_woken || get_wake_time(c) <= network->sim->now_ns) {
        c->dispatch = d;
        c->network = network;
        c->npolls = 0;
        c->is_woken = false;
        (void)dispatch_run_http_thread(d);
        d->is_stopping = false;
    }
    return get_wake_time(c);
}

bool http_is_woken(const struct kap_dispatch *d)
{
    return ((const struct client *)d->multi)->is_woken;
}

void http_reset_connections(struct kap_dispatch *d)
{
    const struct client *c = d->multi;
    for (size_t i = 0; i < c->n; i++)
        if (c->transfers[i]->phase == WAITS && c->transfers[i]->code == CURLE_OPERATION_TIMEDOUT)
            wait_for_result(c->transfers[i], CURLE_RECV_ERROR, 0);
}
