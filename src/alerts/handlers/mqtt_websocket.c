#include "alerts/handlers/mqtt_websocket.h"

#include "base/buf.h"
#include "base/mem.h"
#include "base/random.h"
#include "alerts/handlers/net.h"

#include <stdio.h>

/* http://docs.oasis-open.org/mqtt/mqtt/v3.1.1: types of packets, with the flags that they must have */
enum { CONNECT = 0x10, CONNACK = 0x20, PUBLISH = 0x30, PUBACK = 0x40, PUBREC = 0x50, PUBREL = 0x62, PUBCOMP = 0x70 };
enum { DISCONNECT = 0xE0, TYPE = 0xF0 };
enum { KEEP_ALIVE_S = 30, PACKET_ID = 1, ANSWER_MAX = 1024 };

static void add_text(struct kap_buf *b, struct kap_str s)
{
    kap_buf_addc(b, (char)(s.n >> 8));
    kap_buf_addc(b, (char)s.n);
    kap_buf_add(b, s);
}

static enum kap_status send_packet(struct kap_websocket *ws, int head, struct kap_str body, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf packet = { 0 };
    size_t n = body.n;
    kap_buf_addc(&packet, (char)head);
    do {
        kap_buf_addc(&packet, (char)((n & 127) | (n > 127 ? 128 : 0)));
        n >>= 7;
    } while (n);
    kap_buf_add(&packet, body);
    return kap_websocket_send(ws, kap_buf_str(&packet), err);
}

/* The answer to what was sent: its two bytes. */
static enum kap_status wait_for(struct kap_websocket *ws, int type, unsigned char ret[2], struct kap_error *err)
{
    unsigned char head = 0, part, body[ANSWER_MAX] = { 0 };
    while ((head & TYPE) != type) {
        size_t n = 0;
        int shift = 0;
        KAP_TRY(kap_websocket_read(ws, &head, 1, err));
        do {
            KAP_TRY(kap_websocket_read(ws, &part, 1, err));
            n |= (size_t)(part & 127) << shift;
            shift += 7;
        } while (part & 128 && shift < 28);
        if (n > sizeof body || ((head & TYPE) == type && n < 2))
            return kap_fail(err, KAP_EIO, "the broker does not support MQTT 3.1.1");
        KAP_TRY(kap_websocket_read(ws, body, n, err));
    }
    memcpy(ret, body, 2);
    return KAP_OK;
}

static enum kap_status connect(struct kap_websocket *ws, const struct kap_mqtt_message *m, struct kap_error *err)
{
    enum { CLEAN = 0x02, HAS_PASSWORD = 0x40, HAS_USERNAME = 0x80, LEVEL = 4 };
    static const char *const refusals[] = { "it does not support MQTT 3.1.1", "it does not take the client ID",
                                            "it is not available", "wrong username or password", "not authorized" };
    KAP_AUTO_BUF struct kap_buf body = { 0 };
    unsigned char answer[2];
    uint64_t random;
    char id[24];
    kap_random_system(&random, sizeof random);
    snprintf(id, sizeof id, "kap%016llx", (unsigned long long)random);
    add_text(&body, KAP_STR("MQTT"));
    kap_buf_addc(&body, LEVEL);
    kap_buf_addc(&body,
                 (char)(CLEAN | (m->username ? HAS_USERNAME : 0) | (m->username && m->password ? HAS_PASSWORD : 0)));
    kap_buf_addc(&body, 0);
    kap_buf_addc(&body, KEEP_ALIVE_S);
    add_text(&body, kap_str(m->client_id ? m->client_id : id));
    if (m->username)
        add_text(&body, kap_str(m->username));
    if (m->username && m->password)
        add_text(&body, kap_str(m->password));
    KAP_TRY(send_packet(ws, CONNECT, kap_buf_str(&body), err));
    KAP_TRY(wait_for(ws, CONNACK, answer, err));
    if (answer[1] == 0)
        return KAP_OK;
    return kap_fail(err, KAP_EIO, "the broker refused: %s",
                    answer[1] <= KAP_COUNT(refusals) ? refusals[answer[1] - 1] : "no reason is known");
}

static enum kap_status publish(struct kap_websocket *ws, const struct kap_mqtt_message *m, struct kap_error *err)
{
    const char id[2] = { 0, PACKET_ID };
    KAP_AUTO_BUF struct kap_buf body = { 0 };
    unsigned char answer[2];
    add_text(&body, m->topic);
    if (m->qos)
        kap_buf_addn(&body, id, sizeof id);
    kap_buf_add(&body, m->text);
    KAP_TRY(send_packet(ws, PUBLISH | m->qos << 1 | m->retained, kap_buf_str(&body), err));
    if (m->qos == 0)
        return KAP_OK;
    KAP_TRY(wait_for(ws, m->qos == 1 ? PUBACK : PUBREC, answer, err));
    if (m->qos == 1)
        return KAP_OK;
    KAP_TRY(send_packet(ws, PUBREL, kap_strn(id, sizeof id), err));
    return wait_for(ws, PUBCOMP, answer, err);
}

enum kap_verdict kap_mqtt_send_by_websocket(const struct kap_websocket_options *broker,
                                            const struct kap_mqtt_message *m, const struct kap_handler_env *env,
                                            struct kap_error *err)
{
    struct kap_websocket *ws = NULL;
    enum kap_status st = kap_websocket_open(broker, &ws, err);
    if (st == KAP_OK)
        st = connect(ws, m, err);
    const bool leaves = st == KAP_OK && kap_may_leave(env);
    if (leaves)
        st = publish(ws, m, err);
    if (leaves && st == KAP_OK) {
        (void)send_packet(ws, DISCONNECT, KAP_STR(""), NULL);
        if (!kap_tcp_taken(kap_websocket_socket(ws), env, broker->timeout_ns))
            st = kap_fail(err, KAP_EIO, "the broker has not taken the message");
    }
    kap_websocket_close(ws);
    if (st != KAP_OK)
        kap_wrap(err, "mqtt");
    return leaves && st == KAP_OK ? KAP_SENT : KAP_RETRY;
}
