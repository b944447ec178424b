/* Implements the blocking TCP and TLS client connection of channel.h. libcurl only connects (CURLOPT_CONNECT_ONLY).
 * After that, data passes through curl_easy_send() and curl_easy_recv(), with short waits in poll() so that
 * cancellation is noticed. */
#include "alerts/handlers/transport/channel.h"

#include "base/daemon/stopping.h"
#include "base/memory/mem.h"
#include "base/network/http.h"
#include "base/time/clock.h"
#include "base/time/duration.h"

#include <poll.h>

enum { READ_BYTES = 4096, CANCEL_CHECK_MS = 100 };

#define CANCELLED "the server is stopping"

struct kap_channel {
    CURL *easy;
    curl_socket_t fd;
    /* The deadline, on the monotonic clock. */
    int64_t deadline_ns;
    /* The caller's flag that aborts waits, or NULL. */
    const atomic_bool *cancel;
    /* Received bytes. */
    struct kap_buf in;
    /* Offset of the first unread byte of `in`. */
    size_t read_offset;
};

/* Returns whether the caller has cancelled, or the server's shutdown cannot wait any longer. */
static bool is_cancelled(const struct kap_channel *c)
{
    return (c->cancel && atomic_load(c->cancel)) || kap_stop_is_overdue();
}

/* Waits briefly for the socket to become ready for `events`. KAP_OK only means that the caller should try again. Fails
 * at the deadline and on cancellation. */
static enum kap_status wait_for_socket(const struct kap_channel *c, short events, struct kap_error *err)
{
    const int64_t left_ms = (c->deadline_ns - kap_clock_mono(&kap_clock_system)) / KAP_MS;
    struct pollfd p = { .fd = c->fd, .events = events };
    if (left_ms <= 0)
        return kap_fail(err, KAP_ETIMEOUT, "no response in time");
    if (is_cancelled(c))
        return kap_fail(err, KAP_ESTATE, CANCELLED);
    (void)poll(&p, 1, (int)KAP_MIN(left_ms, CANCEL_CHECK_MS)); /* The next send or receive reports any error. */
    return KAP_OK;
}

enum kap_status kap_channel_write(struct kap_channel *c, struct kap_str data, struct kap_error *err)
{
    while (data.n) {
        size_t n = 0;
        const CURLcode code = curl_easy_send(c->easy, data.p, data.n, &n);
        if (code == CURLE_AGAIN)
            KAP_TRY(wait_for_socket(c, POLLOUT, err));
        else if (code != CURLE_OK)
            return kap_fail(err, KAP_EIO, "%s", curl_easy_strerror(code));
        data = kap_strn(data.p + n, data.n - n);
    }
    return KAP_OK;
}

/* Refills the input buffer, or waits briefly and leaves it empty if nothing has arrived. It checks the deadline itself,
 * so that the limit also applies to a server that sends without a pause. */
static enum kap_status refill_input(struct kap_channel *c, struct kap_error *err)
{
    size_t got = 0;
    kap_buf_reset(&c->in);
    c->read_offset = 0;
    if (kap_clock_mono(&kap_clock_system) > c->deadline_ns)
        return kap_fail(err, KAP_ETIMEOUT, "no response in time");
    const CURLcode code = curl_easy_recv(c->easy, kap_buf_reserve(&c->in, READ_BYTES), READ_BYTES, &got);
    if (code == CURLE_AGAIN)
        return wait_for_socket(c, POLLIN, err);
    if (code != CURLE_OK || got == 0)
        return kap_fail(err, KAP_EIO, "%s", code ? curl_easy_strerror(code) : "the server closed the connection");
    c->in.n = got;
    return KAP_OK;
}

enum kap_status kap_channel_read(struct kap_channel *c, void *to, size_t n, struct kap_error *err)
{
    for (char *next = to; n;) {
        const size_t part = KAP_MIN(c->in.n - c->read_offset, n);
        if (part == 0) {
            KAP_TRY(refill_input(c, err));
            continue;
        }
        memcpy(next, c->in.p + c->read_offset, part);
        c->read_offset += part;
        next += part;
        n -= part;
    }
    return KAP_OK;
}

enum kap_status kap_channel_read_some(struct kap_channel *c, size_t max_bytes, struct kap_buf *out,
                                      struct kap_error *err)
{
    while (c->read_offset == c->in.n)
        KAP_TRY(refill_input(c, err));
    const size_t n = KAP_MIN(c->in.n - c->read_offset, max_bytes);
    kap_buf_addn(out, c->in.p + c->read_offset, n);
    c->read_offset += n;
    return KAP_OK;
}

/* The progress callback of libcurl. A nonzero result aborts the attempt to connect. */
static int on_progress(void *ctx, curl_off_t dltotal, curl_off_t dlnow, curl_off_t ultotal, curl_off_t ulnow)
{
    return is_cancelled(ctx);
}

/* Configures the libcurl handle to connect only. The URL's scheme just selects between TLS and plain TCP. */
static void set_curl_options(struct kap_channel *c, const struct kap_channel_options *o)
{
    KAP_AUTO_FREE char *url = kap_asprintf("%s://%s", o->uses_tls ? "https" : "http", o->address);
    CURL *e = c->easy;
    if (o->is_http) {
        kap_http_url(e, kap_str(url));
        curl_easy_setopt(e, CURLOPT_HTTPPROXYTUNNEL, 1L);
    } else {
        curl_easy_setopt(e, CURLOPT_URL, url);
        kap_http_proxy(e, "");
        curl_easy_setopt(e, CURLOPT_SSL_ENABLE_ALPN, 0L); /* ALPN would announce HTTP as the protocol. */
    }
    kap_http_set_up(e, (struct kap_http_tls){ .ca_file = o->ca_file,
                                              .cert_file = o->cert_file,
                                              .key_file = o->key_file,
                                              .skip_verify = o->skip_verify });
    curl_easy_setopt(e, CURLOPT_CONNECT_ONLY, 1L);
    curl_easy_setopt(e, CURLOPT_TIMEOUT_MS, (long)(o->timeout_ns / KAP_MS));
    curl_easy_setopt(e, CURLOPT_NOPROGRESS, 0L);
    curl_easy_setopt(e, CURLOPT_XFERINFOFUNCTION, on_progress);
    curl_easy_setopt(e, CURLOPT_XFERINFODATA, c);
}

enum kap_status kap_channel_open(const struct kap_channel_options *o, struct kap_channel **ret, struct kap_error *err)
{
    char why[CURL_ERROR_SIZE] = "";
    struct kap_channel *c = KAP_NEW(struct kap_channel);
    *c = (struct kap_channel){ .easy = curl_easy_init(),
                               .fd = CURL_SOCKET_BAD,
                               .deadline_ns = kap_clock_mono(&kap_clock_system) + o->timeout_ns,
                               .cancel = o->cancel };
    CURLcode code = CURLE_FAILED_INIT;
    long os_error = 0;
    if (c->easy) {
        set_curl_options(c, o);
        curl_easy_setopt(c->easy, CURLOPT_ERRORBUFFER, why);
        code = curl_easy_perform(c->easy);
        curl_easy_getinfo(c->easy, CURLINFO_ACTIVESOCKET, &c->fd);
        curl_easy_getinfo(c->easy, CURLINFO_OS_ERRNO, &os_error);
        curl_easy_setopt(c->easy, CURLOPT_ERRORBUFFER, NULL);
    }
    if (code == CURLE_OK) {
        *ret = c;
        return KAP_OK;
    }
    kap_channel_close(c);
    if (code == CURLE_ABORTED_BY_CALLBACK)
        return kap_fail(err, KAP_EIO, CANCELLED);
    if (code == CURLE_COULDNT_CONNECT && os_error) /* libcurl's text does not tell a refusal from a missing route. */
        return kap_fail(err, KAP_EIO, "%s (%s)", why, strerror((int)os_error));
    return kap_fail(err, KAP_EIO, "%s", *why ? why : curl_easy_strerror(code));
}

void kap_channel_disable_cancel(struct kap_channel *c)
{
    c->cancel = NULL;
}

void kap_channel_renew_deadline(struct kap_channel *c, int64_t timeout_ns)
{
    c->deadline_ns = kap_clock_mono(&kap_clock_system) + timeout_ns;
}

int kap_channel_socket(const struct kap_channel *c)
{
    return c->fd;
}

void kap_channel_close(struct kap_channel *c)
{
    if (!c)
        return;
    curl_easy_cleanup(c->easy);
    kap_buf_done(&c->in);
    kap_free(c);
}
