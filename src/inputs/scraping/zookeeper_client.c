/* Implements zookeeper_client.h. Integers are big-endian. Each message, string and list begins with its length in 32
 * bits, which is -1 for an absent value. The session sets no watches, so the server sends nothing but responses. */
#include "inputs/scraping/zookeeper_client.h"

#include "alerts/handlers/transport/channel.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"

#include <arpa/inet.h>

enum { RESPONSE_MAX_BYTES = 16 << 20, PASSWORD_BYTES = 16, CLOSE_SESSION = -11 };
enum { ERROR_NO_NODE = -101, ERROR_NOT_AUTHENTICATED = -102 };

static void add_integer(struct kap_buf *message, int32_t value)
{
    const uint32_t encoded = htonl((uint32_t)value);
    kap_buf_addn(message, &encoded, sizeof encoded);
}

static void add_string(struct kap_buf *message, struct kap_str text)
{
    add_integer(message, (int32_t)text.n);
    kap_buf_add(message, text);
}

/* Moves the first `n` bytes of `rest` to `ret`. Returns false if there are fewer. */
static bool take_bytes(struct kap_str *rest, size_t n, struct kap_str *ret)
{
    if (rest->n < n)
        return false;
    *ret = kap_strn(rest->p, n);
    *rest = kap_strn(rest->p + n, rest->n - n);
    return true;
}

static bool take_integer(struct kap_str *rest, int32_t *ret)
{
    struct kap_str bytes;
    uint32_t encoded;
    if (!take_bytes(rest, sizeof encoded, &bytes))
        return false;
    memcpy(&encoded, bytes.p, sizeof encoded);
    *ret = (int32_t)ntohl(encoded);
    return true;
}

static enum kap_status fail_as_malformed(struct kap_error *err)
{
    return kap_fail(err, KAP_EIO, "the response does not follow ZooKeeper's protocol");
}

enum kap_status kap_zookeeper_parse_response(struct kap_str response, enum kap_zookeeper_operation operation,
                                             kap_zookeeper_item_fn *fn, void *ctx, struct kap_error *err)
{
    struct kap_str ids, item; /* The IDs of the request and of the latest transaction are not needed. */
    int32_t code, nitems = 1;
    if (!take_bytes(&response, sizeof(int32_t) + sizeof(int64_t), &ids) || !take_integer(&response, &code))
        return fail_as_malformed(err);
    if (code == ERROR_NO_NODE)
        return KAP_OK;
    if (code == ERROR_NOT_AUTHENTICATED)
        return kap_fail(err, KAP_EIO, "not authenticated");
    if (code != 0)
        return kap_fail(err, KAP_EIO, "ZooKeeper reports the error %d", code);
    if (operation == KAP_ZOOKEEPER_GET_CHILDREN && !take_integer(&response, &nitems))
        return fail_as_malformed(err);
    for (int32_t i = 0; i < nitems; i++) {
        int32_t n;
        if (!take_integer(&response, &n) || !take_bytes(&response, (size_t)KAP_MAX(n, 0), &item))
            return fail_as_malformed(err);
        fn(ctx, item);
    }
    return KAP_OK;
}

/* Sends a request, and reads its response into `s->response`. */
static enum kap_status exchange_messages(struct kap_zookeeper_session *s, const struct kap_buf *request,
                                         struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf framed = { 0 };
    uint32_t encoded_length;
    add_string(&framed, kap_buf_str(request));
    KAP_TRY(kap_channel_write(s->channel, kap_buf_str(&framed), err));
    KAP_TRY(kap_channel_read(s->channel, &encoded_length, sizeof encoded_length, err));
    const size_t n = ntohl(encoded_length);
    if (n > RESPONSE_MAX_BYTES)
        return kap_fail(err, KAP_EIO, "the response has more than %d MiB", RESPONSE_MAX_BYTES >> 20);
    kap_buf_reset(&s->response);
    KAP_TRY(kap_channel_read(s->channel, kap_buf_reserve(&s->response, n), n, err));
    s->response.n = n;
    return KAP_OK;
}

enum kap_status kap_zookeeper_open(struct kap_zookeeper_session *s, const char *address, int64_t connect_ns,
                                   struct kap_error *err)
{
    static const char zeros[PASSWORD_BYTES] = { 0 };
    const struct kap_channel_options options = { .address = address, .timeout_ns = connect_ns, .cancel = s->cancel };
    KAP_TRY(kap_channel_open(&options, &s->channel, err));
    KAP_AUTO_BUF struct kap_buf request = { 0 };
    add_integer(&request, 0);                       /* This is the version of the protocol. */
    kap_buf_addn(&request, zeros, sizeof(int64_t)); /* The client has seen no transaction. */
    add_integer(&request, (int32_t)KAP_MIN(s->timeout_ns / KAP_MS, INT32_MAX));
    kap_buf_addn(&request, zeros, sizeof(int64_t)); /* A new session has no ID and no password. */
    add_string(&request, kap_strn(zeros, PASSWORD_BYTES));
    kap_buf_addc(&request, 0); /* A read-only server is not accepted, because its data may be stale. */
    const enum kap_status status = exchange_messages(s, &request, err);
    if (status != KAP_OK)
        kap_channel_close(KAP_STEAL(s->channel));
    return status;
}

enum kap_status kap_zookeeper_read(struct kap_zookeeper_session *s, enum kap_zookeeper_operation operation,
                                   const char *path, kap_zookeeper_item_fn *fn, void *ctx, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf request = { 0 };
    add_integer(&request, ++s->request_id);
    add_integer(&request, (int32_t)operation);
    add_string(&request, kap_str(path));
    kap_buf_addc(&request, 0); /* The request sets no watch. */
    kap_channel_renew_deadline(s->channel, s->timeout_ns);
    KAP_TRY(exchange_messages(s, &request, err));
    return kap_zookeeper_parse_response(kap_buf_str(&s->response), operation, fn, ctx, err);
}

void kap_zookeeper_close(struct kap_zookeeper_session *s)
{
    if (s->channel) {
        KAP_AUTO_BUF struct kap_buf request = { 0 };
        add_integer(&request, ++s->request_id);
        add_integer(&request, CLOSE_SESSION);
        (void)exchange_messages(s, &request, NULL); /* If this fails, the session expires at the server. */
        kap_channel_close(KAP_STEAL(s->channel));
    }
    kap_buf_done(&s->response);
}
