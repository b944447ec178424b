#include "alerts/handlers/websocket.h"

#include "base/clock.h"
#include "base/escape.h"
#include "base/http.h"
#include "base/mem.h"
#include "base/random.h"

#include <openssl/evp.h>
#include <poll.h>
#include <strings.h>

enum { HEAD_MAX = 16384, MASK = 4, PAYLOAD_MAX = 125 /* of control frames, and of the shortest form */ };
enum { CONTINUATION = 0, BINARY = 2, CLOSE = 8, PING = 9, FINAL = 0x80, MASKED = 0x80 };

struct kap_websocket {
    CURL *easy;
    curl_socket_t fd;
    int64_t until_ns;
    struct kap_buf in; /* what came and was not read */
    size_t at;
    uint64_t left; /* of the message's frame */
};

/* --- bytes --- */

static enum kap_status wait_for(const struct kap_websocket *ws, short events, struct kap_error *err)
{
    const int64_t left_ms = (ws->until_ns - kap_clock_mono(&kap_clock_system)) / 1000000;
    struct pollfd p = { .fd = ws->fd, .events = events };
    if (left_ms <= 0)
        return kap_fail(err, KAP_ETIMEOUT, "no answer in time");
    (void)poll(&p, 1, (int)KAP_MIN(left_ms, 1000)); /* the next call says what is wrong */
    return KAP_OK;
}

static enum kap_status write_raw(struct kap_websocket *ws, struct kap_str data, struct kap_error *err)
{
    while (data.n) {
        size_t n = 0;
        const CURLcode code = curl_easy_send(ws->easy, data.p, data.n, &n);
        if (code == CURLE_AGAIN)
            KAP_TRY(wait_for(ws, POLLOUT, err));
        else if (code != CURLE_OK)
            return kap_fail(err, KAP_EIO, "%s", curl_easy_strerror(code));
        data = kap_strn(data.p + n, data.n - n);
    }
    return KAP_OK;
}

static enum kap_status read_raw(struct kap_websocket *ws, char *to, size_t n, struct kap_error *err)
{
    while (n) {
        size_t got = KAP_MIN(ws->in.n - ws->at, n);
        if (got) {
            memcpy(to, ws->in.p + ws->at, got);
            ws->at += got;
            to += got;
            n -= got;
            continue;
        }
        kap_buf_reset(&ws->in);
        ws->at = 0;
        char *room = kap_buf_reserve(&ws->in, 4096);
        const CURLcode code = curl_easy_recv(ws->easy, room, 4096, &got);
        if (code == CURLE_AGAIN)
            KAP_TRY(wait_for(ws, POLLIN, err));
        else if (code != CURLE_OK || got == 0)
            return kap_fail(err, KAP_EIO, "%s", code ? curl_easy_strerror(code) : "the server closed the connection");
        ws->in.n += got;
    }
    return KAP_OK;
}

/* --- frames --- */

static enum kap_status send_frame(struct kap_websocket *ws, int kind, struct kap_str data, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf frame = { 0 };
    unsigned char mask[MASK];
    kap_buf_addc(&frame, (char)(FINAL | kind));
    const int bytes = data.n <= PAYLOAD_MAX ? 0 : data.n <= UINT16_MAX ? 2 : 8;
    kap_buf_addc(&frame, (char)(MASKED | (bytes == 0 ? (int)data.n : bytes == 2 ? 126 : 127)));
    for (int i = bytes - 1; i >= 0; i--)
        kap_buf_addc(&frame, (char)((uint64_t)data.n >> 8 * i));
    kap_random_system(mask, sizeof mask);
    kap_buf_addn(&frame, mask, sizeof mask);
    for (size_t i = 0; i < data.n; i++)
        kap_buf_addc(&frame, (char)((unsigned char)data.p[i] ^ mask[i % MASK]));
    return write_raw(ws, kap_buf_str(&frame), err);
}

enum kap_status kap_websocket_send(struct kap_websocket *ws, struct kap_str data, struct kap_error *err)
{
    return send_frame(ws, BINARY, data, err);
}

static enum kap_status read_length(struct kap_websocket *ws, unsigned char first, uint64_t *ret, struct kap_error *err)
{
    unsigned char more[8];
    const size_t n = first == 127 ? 8 : first == 126 ? 2 : 0;
    KAP_TRY(read_raw(ws, (char *)more, n, err));
    *ret = n ? 0 : first;
    for (size_t i = 0; i < n; i++)
        *ret = *ret << 8 | more[i];
    return KAP_OK;
}

/* Up to the next one with data. */
static enum kap_status next_frame(struct kap_websocket *ws, struct kap_error *err)
{
    unsigned char head[2];
    char payload[PAYLOAD_MAX];
    while (ws->left == 0) {
        uint64_t n;
        KAP_TRY(read_raw(ws, (char *)head, sizeof head, err));
        const int kind = head[0] & 15;
        KAP_TRY(read_length(ws, head[1] & 127, &n, err));
        if (kind == CLOSE)
            return kap_fail(err, KAP_EIO, "the server closed the connection");
        if (head[1] & MASKED || (kind > BINARY && n > PAYLOAD_MAX))
            return kap_fail(err, KAP_EIO, "the server does not support WebSocket");
        if (kind <= BINARY) {
            ws->left = n;
            continue;
        }
        KAP_TRY(read_raw(ws, payload, n, err));
        if (kind == PING)
            KAP_TRY(send_frame(ws, PING + 1, kap_strn(payload, n), err));
    }
    return KAP_OK;
}

enum kap_status kap_websocket_read(struct kap_websocket *ws, void *to, size_t n, struct kap_error *err)
{
    for (char *at = to; n;) {
        KAP_TRY(next_frame(ws, err));
        const size_t part = KAP_MIN(n, ws->left);
        KAP_TRY(read_raw(ws, at, part, err));
        ws->left -= part;
        at += part;
        n -= part;
    }
    return KAP_OK;
}

/* --- the beginning: an HTTP request that becomes one --- */

static enum kap_status read_head(struct kap_websocket *ws, struct kap_buf *head, struct kap_error *err)
{
    while (!kap_str_has_suffix(kap_buf_str(head), KAP_STR("\r\n\r\n"))) {
        char c;
        if (head->n >= HEAD_MAX)
            return kap_fail(err, KAP_EIO, "the server does not support WebSocket");
        KAP_TRY(read_raw(ws, &c, 1, err));
        kap_buf_addc(head, c);
    }
    return KAP_OK;
}

/* The server has understood what was asked: it answers with a hash of the key. */
static bool accepts(struct kap_str head, struct kap_str key)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 }, want = { 0 };
    unsigned char hash[EVP_MAX_MD_SIZE];
    unsigned n = 0;
    kap_buf_addf(&text, "%.*s258EAFA5-E914-47DA-95CA-C5AB0DC85B11", KAP_STR_ARG(key));
    if (EVP_Digest(text.p, text.n, hash, &n, EVP_sha1(), NULL) != 1)
        return false;
    kap_buf_adds(&want, "\r\nSec-WebSocket-Accept: ");
    kap_base64(&want, kap_strn((char *)hash, n));
    kap_buf_adds(&want, "\r\n");
    const char *at = strcasestr(head.p, "\r\nSec-WebSocket-Accept:"); /* its value counts in the right case */
    return at && strstr(at, strchr(want.p, ' ') + 1);
}

static enum kap_status shake_hands(struct kap_websocket *ws, const char *url, const char *protocol,
                                   struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf ask = { 0 }, key = { 0 }, head = { 0 };
    char nonce[16];
    const char *host = strstr(url, "://") + 3;
    const int nhost = (int)strcspn(host, "/?");
    const char *path = host + nhost;
    kap_random_system(nonce, sizeof nonce);
    kap_base64(&key, kap_strn(nonce, sizeof nonce));
    kap_buf_addf(&ask,
                 "GET %s%s HTTP/1.1\r\nHost: %.*s\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
                 "Sec-WebSocket-Key: %s\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Protocol: %s\r\n\r\n",
                 *path == '/' ? "" : "/", path, nhost, host, key.p, protocol);
    KAP_TRY(write_raw(ws, kap_buf_str(&ask), err));
    KAP_TRY(read_head(ws, &head, err));
    if (accepts(kap_buf_str(&head), kap_buf_str(&key)))
        return KAP_OK;
    return kap_fail(err, KAP_EIO, "the server does not accept WebSocket: %.*s", (int)strcspn(head.p, "\r\n"), head.p);
}

static void set_up(CURL *e, const struct kap_websocket_options *o, const char *url)
{
    kap_http_url(e, kap_str(url));
    kap_http_trust(e, o->ca_file);
    curl_easy_setopt(e, CURLOPT_CONNECT_ONLY, 1L);
    curl_easy_setopt(e, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    curl_easy_setopt(e, CURLOPT_HTTPPROXYTUNNEL, 1L);
    curl_easy_setopt(e, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(e, CURLOPT_TIMEOUT_MS, (long)(o->timeout_ns / 1000000));
    curl_easy_setopt(e, CURLOPT_SSL_VERIFYPEER, o->skip_verify ? 0L : 1L);
    curl_easy_setopt(e, CURLOPT_SSL_VERIFYHOST, o->skip_verify ? 0L : 2L);
    curl_easy_setopt(e, CURLOPT_SSLCERT, o->cert_file);
    curl_easy_setopt(e, CURLOPT_SSLKEY, o->key_file);
}

enum kap_status kap_websocket_open(const struct kap_websocket_options *o, struct kap_websocket **ret,
                                   struct kap_error *err)
{
    KAP_AUTO_FREE char *url = kap_asprintf("http%.*s", (int)o->url.n - 2, o->url.p + 2); /* ws: http, wss: https */
    char why[CURL_ERROR_SIZE] = "";
    struct kap_websocket *ws = KAP_NEW(struct kap_websocket);
    *ws = (struct kap_websocket){ .easy = curl_easy_init(),
                                  .fd = CURL_SOCKET_BAD,
                                  .until_ns = kap_clock_mono(&kap_clock_system) + o->timeout_ns };
    CURLcode code = CURLE_FAILED_INIT;
    if (ws->easy) {
        set_up(ws->easy, o, url);
        curl_easy_setopt(ws->easy, CURLOPT_ERRORBUFFER, why);
        code = curl_easy_perform(ws->easy);
        curl_easy_getinfo(ws->easy, CURLINFO_ACTIVESOCKET, &ws->fd);
        curl_easy_setopt(ws->easy, CURLOPT_ERRORBUFFER, NULL);
    }
    enum kap_status st = code == CURLE_OK ? KAP_OK
                                          : kap_fail(err, KAP_EIO, "%s", *why ? why : curl_easy_strerror(code));
    if (st == KAP_OK)
        st = shake_hands(ws, url, o->protocol, err);
    if (st != KAP_OK) {
        kap_websocket_close(ws);
        return st;
    }
    *ret = ws;
    return KAP_OK;
}

int kap_websocket_socket(const struct kap_websocket *ws)
{
    return ws->fd;
}

void kap_websocket_close(struct kap_websocket *ws)
{
    if (!ws)
        return;
    curl_easy_cleanup(ws->easy);
    kap_buf_done(&ws->in);
    kap_free(ws);
}
