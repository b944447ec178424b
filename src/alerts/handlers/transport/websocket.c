/* Implements the WebSocket client of websocket.h: the frames of RFC 6455, and the opening handshake over HTTP. */
#include "alerts/handlers/transport/websocket.h"

#include "base/containers/buf.h"
#include "base/encoding/base64.h"
#include "base/memory/mem.h"
#include "base/network/http.h"
#include "base/numbers/random.h"

#include <openssl/evp.h>
#include <strings.h>

/* Sizes in bytes: the largest HTTP header that is accepted, a frame's masking key, and the largest payload of a control
 * frame or of a frame without an extended length. */
enum { HEADER_MAX_BYTES = 16384, MASK_BYTES = 4, SHORT_PAYLOAD_MAX = 125 };

/* The opcodes of frames (PING + 1 is a pong), and the flags in a frame's first and second byte. */
enum { CONTINUATION = 0, BINARY = 2, CLOSE = 8, PING = 9, FINAL = 0x80, MASKED = 0x80 };

/* --- Frames --- */

/* Sends `data` as one final frame, masked with a random key as the protocol requires of clients. */
static enum kap_status send_frame(struct kap_websocket *ws, int opcode, struct kap_str data, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf frame = { 0 };
    unsigned char mask[MASK_BYTES];
    kap_buf_addc(&frame, (char)(FINAL | opcode));
    const int length_bytes = data.n <= SHORT_PAYLOAD_MAX ? 0 : data.n <= UINT16_MAX ? 2 : 8;
    kap_buf_addc(&frame, (char)(MASKED | (length_bytes == 0 ? (int)data.n : length_bytes == 2 ? 126 : 127)));
    for (int i = length_bytes - 1; i >= 0; i--)
        kap_buf_addc(&frame, (char)((uint64_t)data.n >> 8 * i));
    kap_random_system(mask, sizeof mask);
    kap_buf_addn(&frame, mask, sizeof mask);
    for (size_t i = 0; i < data.n; i++)
        kap_buf_addc(&frame, (char)((unsigned char)data.p[i] ^ mask[i % MASK_BYTES]));
    return kap_channel_write(ws->channel, kap_buf_str(&frame), err);
}

enum kap_status kap_websocket_send(struct kap_websocket *ws, struct kap_str data, struct kap_error *err)
{
    return send_frame(ws, BINARY, data, err);
}

/* Determines a frame's payload length from its 7-bit field `first`. The values 126 and 127 mean that the length follows
 * in 2 or 8 bytes. */
static enum kap_status read_length(struct kap_websocket *ws, unsigned char first, uint64_t *ret, struct kap_error *err)
{
    unsigned char more[8];
    const size_t n = first == 127 ? 8 : first == 126 ? 2 : 0;
    KAP_TRY(kap_channel_read(ws->channel, more, n, err));
    *ret = n ? 0 : first;
    for (size_t i = 0; i < n; i++)
        *ret = *ret << 8 | more[i];
    return KAP_OK;
}

/* Reads frame headers until the current frame has unread data. Responds to a ping, skips a pong, and fails at a close
 * frame. */
static enum kap_status await_data_frame(struct kap_websocket *ws, struct kap_error *err)
{
    unsigned char head[2];
    char payload[SHORT_PAYLOAD_MAX];
    while (ws->frame_bytes_left == 0) {
        uint64_t n;
        KAP_TRY(kap_channel_read(ws->channel, head, sizeof head, err));
        const int opcode = head[0] & 15;
        KAP_TRY(read_length(ws, head[1] & 127, &n, err));
        if (opcode == CLOSE)
            return kap_fail(err, KAP_EIO, "the server closed the connection");
        if (head[1] & MASKED || (opcode > BINARY && n > SHORT_PAYLOAD_MAX))
            return kap_fail(err, KAP_EIO, "the server does not support WebSocket");
        if (opcode <= BINARY) {
            ws->frame_bytes_left = n;
            continue;
        }
        KAP_TRY(kap_channel_read(ws->channel, payload, n, err));
        if (opcode == PING)
            KAP_TRY(send_frame(ws, PING + 1, kap_strn(payload, n), err));
    }
    return KAP_OK;
}

enum kap_status kap_websocket_read(struct kap_websocket *ws, void *to, size_t n, struct kap_error *err)
{
    for (char *at = to; n;) {
        KAP_TRY(await_data_frame(ws, err));
        const size_t part = KAP_MIN(n, ws->frame_bytes_left);
        KAP_TRY(kap_channel_read(ws->channel, at, part, err));
        ws->frame_bytes_left -= part;
        at += part;
        n -= part;
    }
    return KAP_OK;
}

/* --- Opening handshake --- */

/* Reads the header of the HTTP response. It reads byte by byte, so that no frame after the header is consumed. */
static enum kap_status read_http_header(struct kap_websocket *ws, struct kap_buf *head, struct kap_error *err)
{
    while (!kap_str_has_suffix(kap_buf_str(head), KAP_STR("\r\n\r\n"))) {
        char c;
        if (head->n >= HEADER_MAX_BYTES)
            return kap_fail(err, KAP_EIO, "the server does not support WebSocket");
        KAP_TRY(kap_channel_read(ws->channel, &c, 1, err));
        kap_buf_addc(head, c);
    }
    return KAP_OK;
}

/* Returns whether the response has the header Sec-WebSocket-Accept with the hash of our `key`. That proves that the
 * server has understood the upgrade request. */
static bool is_upgrade_accepted(struct kap_str head, struct kap_str key)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 }, expected = { 0 };
    unsigned char hash[EVP_MAX_MD_SIZE];
    unsigned n = 0;
    kap_buf_addf(&text, "%.*s258EAFA5-E914-47DA-95CA-C5AB0DC85B11", KAP_STR_ARG(key));
    if (EVP_Digest(text.p, text.n, hash, &n, EVP_sha1(), NULL) != 1)
        return false;
    kap_buf_adds(&expected, "\r\nSec-WebSocket-Accept: ");
    kap_base64(&expected, kap_strn((char *)hash, n));
    kap_buf_adds(&expected, "\r\n");
    /* The header's name is case-insensitive, but its value is not. */
    const char *at = strcasestr(head.p, "\r\nSec-WebSocket-Accept:");
    return at && strstr(at, strchr(expected.p, ' ') + 1);
}

enum kap_status kap_websocket_begin(struct kap_websocket *ws, const char *host, struct kap_str path,
                                    const char *protocol, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf request = { 0 }, key = { 0 }, head = { 0 };
    char nonce[16];
    kap_random_system(nonce, sizeof nonce);
    kap_base64(&key, kap_strn(nonce, sizeof nonce));
    kap_buf_addf(&request,
                 "GET %.*s HTTP/1.1\r\nHost: %s\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
                 "User-Agent: " KAP_USER_AGENT "\r\n"
                 "Sec-WebSocket-Key: %s\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Protocol: %s\r\n\r\n",
                 KAP_STR_ARG(path), host, key.p, protocol);
    KAP_TRY(kap_channel_write(ws->channel, kap_buf_str(&request), err));
    KAP_TRY(read_http_header(ws, &head, err));
    if (is_upgrade_accepted(kap_buf_str(&head), kap_buf_str(&key)))
        return KAP_OK;
    return kap_fail(err, KAP_EIO, "the server does not accept WebSocket: %.*s", (int)strcspn(head.p, "\r\n"), head.p);
}
