/* Implements the blocking HTTP client of client.h with libcurl's easy interface. */
#include "net/http/client.h"

#include "base/memory/mem.h"
#include "base/network/blocked_addresses.h"
#include "base/threads/lock.h"
#include "base/time/duration.h"

#include <assert.h>
#include <stdio.h>

/* --- Handles --- */

/* Protects all pools. It is never held during a call of libcurl. */
static kap_mutex pools_lock = KAP_MUTEX("http/client");

static void init_libcurl(void)
{
    curl_global_init(CURL_GLOBAL_DEFAULT);
}

CURL *kap_http_take_handle(struct kap_http_pool *pool)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, init_libcurl);
    kap_lock(&pools_lock);
    CURL *h = pool && pool->n ? pool->idle[--pool->n] : NULL;
    kap_unlock(&pools_lock);
    return h ? h : curl_easy_init();
}

void kap_http_release_handle(struct kap_http_pool *pool, CURL *h)
{
    if (pool && h) {
        curl_easy_reset(h); /* The handle forgets the buffers of the call, but keeps its connections. */
        kap_lock(&pools_lock);
        if (pool->n < KAP_HTTP_IDLE_HANDLES)
            pool->idle[pool->n++] = KAP_STEAL(h);
        kap_unlock(&pools_lock);
    }
    curl_easy_cleanup(h);
}

void kap_http_pool_done(struct kap_http_pool *pool)
{
    while (pool->n)
        curl_easy_cleanup(pool->idle[--pool->n]);
}

void kap_http_set_body(CURL *h, struct kap_str body)
{
    curl_easy_setopt(h, CURLOPT_POST, 1L);
    curl_easy_setopt(h, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)body.n);
    curl_easy_setopt(h, CURLOPT_POSTFIELDS, body.n ? body.p : "");
}

void kap_http_set_login(CURL *h, const char *username, const char *password)
{
    curl_easy_setopt(h, CURLOPT_USERNAME, username);
    curl_easy_setopt(h, CURLOPT_PASSWORD, password);
}

/* --- Calls --- */

/* The write callback of libcurl, which aborts the transfer by returning 0. */
static size_t receive_piece(char *p, size_t size, size_t count, void *ctx)
{
    struct kap_http_call *call = ctx;
    const size_t n = size * count, space = call->max_bytes - KAP_MIN(call->body->n, call->max_bytes);
    call->has_data = true;
    curl_easy_getinfo(call->handle, CURLINFO_RESPONSE_CODE, &call->status);
    if (call->on_data && call->status == 200)
        return call->on_data(call->ctx, kap_strn(p, n)) ? n : 0;
    kap_buf_addn(call->body, p, KAP_MIN(n, space));
    call->is_too_large |= n > space;
    return call->is_too_large && !call->truncates ? 0 : n;
}

void kap_http_begin_call(CURL *h, struct kap_http_call *call)
{
    assert(call->body && !call->handle);
    call->handle = h;
    curl_easy_setopt(h, CURLOPT_TIMEOUT_MS, (long)(call->timeout_ns / KAP_MS));
    curl_easy_setopt(h, CURLOPT_ERRORBUFFER, call->error);
    curl_easy_setopt(h, CURLOPT_WRITEFUNCTION, receive_piece);
    curl_easy_setopt(h, CURLOPT_WRITEDATA, call);
}

bool kap_http_end_call(struct kap_http_call *call, CURLcode code)
{
    call->code = code;
    kap_http_note_result(call->handle, code);
    curl_easy_getinfo(call->handle, CURLINFO_RESPONSE_CODE, &call->status);
    curl_easy_setopt(call->handle, CURLOPT_ERRORBUFFER, NULL);
    if (code == CURLE_OK)
        return true;
    KAP_AUTO_FREE char *why = kap_strdup(kap_blocked_error_text(code, call->error));
    snprintf(call->error, sizeof call->error, "%s", why);
    return false;
}

bool kap_http_run_call(CURL *h, struct kap_http_call *call)
{
    kap_http_begin_call(h, call);
    return kap_http_end_call(call, kap_http_perform(h, call->cancel));
}

int64_t kap_http_get_backoff(unsigned failures, int64_t min_ns, int64_t max_ns)
{
    int64_t pause_ns = min_ns;
    for (unsigned i = 1; i < failures && pause_ns < max_ns; i++)
        pause_ns *= 2;
    return KAP_MIN(pause_ns, max_ns);
}
