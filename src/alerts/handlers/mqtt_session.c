#include "alerts/handlers/mqtt_session.h"

#include "base/buf.h"
#include "base/mem.h"
#include "base/random.h"
#include "alerts/handlers/net.h"
#include "alerts/handlers/websocket.h"

#include <stdio.h>

/* http://docs.oasis-open.org/mqtt/mqtt/v3.1.1: types of packets, with the flags that they must have */
enum { CONNECT = 0x10, CONNACK = 0x20, PUBLISH = 0x30, PUBACK = 0x40, PUBREC = 0x50, PUBREL = 0x62, PUBCOMP = 0x70 };
enum { DISCONNECT = 0xE0, TYPE = 0xF0 };
enum { KEEP_ALIVE_S = 30, PACKET_ID = 1, ANSWER_MAX = 1024 };
enum { TEXT_MAX = 65535, PACKET_MAX = (1 << 28) - 1 };

struct session {
    struct kap_channel *channel;
    struct kap_websocket *websocket; /* NULL: packets are sent as they are */
};

static enum kap_status receive(struct session *s, void *to, size_t n, struct kap_error *err)
{
    return s->websocket ? kap_websocket_read(s->websocket, to, n, err) : kap_channel_read(s->channel, to, n, err);
}

static void add_text(struct kap_buf *b, struct kap_str s)
{
    kap_buf_addc(b, (char)(s.n >> 8));
    kap_buf_addc(b, (char)s.n);
    kap_buf_add(b, s);
}

static enum kap_status send_packet(struct session *s, int head, struct kap_str body, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf packet = { 0 };
    size_t n = body.n;
    kap_buf_addc(&packet, (char)head);
    do {
        kap_buf_addc(&packet, (char)((n & 127) | (n > 127 ? 128 : 0)));
        n >>= 7;
    } while (n);
    kap_buf_add(&packet, body);
    return s->websocket ? kap_websocket_send(s->websocket, kap_buf_str(&packet), err)
                        : kap_channel_write(s->channel, kap_buf_str(&packet), err);
}

/* The answer to what was sent: its two bytes. */
static enum kap_status wait_for(struct session *s, int type, unsigned char ret[2], struct kap_error *err)
{
    unsigned char head = 0, part, body[ANSWER_MAX] = { 0 };
    while ((head & TYPE) != type) {
        size_t n = 0;
        int shift = 0;
        KAP_TRY(receive(s, &head, 1, err));
        do {
            KAP_TRY(receive(s, &part, 1, err));
            n |= (size_t)(part & 127) << shift;
            shift += 7;
        } while (part & 128 && shift < 28);
        if (n > sizeof body || ((head & TYPE) == type && n < 2))
            return kap_fail(err, KAP_EIO, "the broker does not support MQTT 3.1.1");
        KAP_TRY(receive(s, body, n, err));
    }
    memcpy(ret, body, 2);
    return KAP_OK;
}

static enum kap_status log_in(struct session *s, const struct kap_mqtt_message *m, struct kap_error *err)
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
    KAP_TRY(send_packet(s, CONNECT, kap_buf_str(&body), err));
    KAP_TRY(wait_for(s, CONNACK, answer, err));
    if (answer[1] == 0)
        return KAP_OK;
    return kap_fail(err, KAP_EIO, "the broker refused: %s",
                    answer[1] <= KAP_COUNT(refusals) ? refusals[answer[1] - 1] : "no reason is known");
}

static enum kap_status publish(struct session *s, const struct kap_mqtt_message *m, struct kap_error *err)
{
    const char id[2] = { 0, PACKET_ID };
    KAP_AUTO_BUF struct kap_buf body = { 0 };
    unsigned char answer[2];
    add_text(&body, m->topic);
    if (m->qos)
        kap_buf_addn(&body, id, sizeof id);
    kap_buf_add(&body, m->text);
    KAP_TRY(send_packet(s, PUBLISH | m->qos << 1 | m->retained, kap_buf_str(&body), err));
    if (m->qos == 0)
        return KAP_OK;
    KAP_TRY(wait_for(s, m->qos == 1 ? PUBACK : PUBREC, answer, err));
    if (m->qos == 1)
        return KAP_OK;
    KAP_TRY(send_packet(s, PUBREL, kap_strn(id, sizeof id), err));
    return wait_for(s, PUBCOMP, answer, err);
}

/* Why no broker accepts the message; NULL: it fits into packets. */
static const char *flaw_of(const struct kap_mqtt_message *m)
{
    if (m->topic.n == 0)
        return "the topic is empty";
    if (m->topic.n > TEXT_MAX)
        return "the topic is longer than 65535 bytes";
    if (m->text.n > PACKET_MAX - m->topic.n - 4)
        return "the message is larger than 256 MiB";
    if (kap_str(m->client_id).n > TEXT_MAX || kap_str(m->username).n > TEXT_MAX || kap_str(m->password).n > TEXT_MAX)
        return "the client ID, user name or password is longer than 65535 bytes";
    return NULL;
}

static enum kap_status deliver(struct session *s, const struct kap_mqtt_broker *broker,
                               const struct kap_mqtt_message *m, const struct kap_handler_env *env,
                               struct kap_error *err)
{
    if (s->websocket)
        KAP_TRY(kap_websocket_begin(s->websocket, broker->channel.address, broker->path, "mqtt", err));
    KAP_TRY(log_in(s, m, err));
    if (!kap_may_leave(env))
        return kap_fail(err, KAP_ESTATE, "another member may deliver the message");
    kap_channel_commit(s->channel);
    KAP_TRY(publish(s, m, err));
    /* With QoS 0 only TCP confirms the message. A broker may reset the connection after DISCONNECT, so that comes last. */
    if (m->qos == 0 && !kap_tcp_taken(kap_channel_socket(s->channel), env, broker->channel.timeout_ns))
        return kap_fail(err, KAP_EIO, "the broker has not taken the message");
    (void)send_packet(s, DISCONNECT, KAP_STR(""), NULL);
    return KAP_OK;
}

enum kap_verdict kap_mqtt_send(const struct kap_mqtt_broker *broker, const struct kap_mqtt_message *m,
                               const struct kap_handler_env *env, struct kap_error *err)
{
    const char *flaw = flaw_of(m);
    if (flaw) {
        kap_fail(err, KAP_EINVAL, "mqtt: %s", flaw);
        return KAP_GIVE_UP;
    }
    struct kap_channel *channel = NULL;
    enum kap_status st = kap_channel_open(&broker->channel, &channel, err);
    if (st == KAP_OK) {
        struct kap_websocket websocket = { .channel = channel };
        struct session s = { channel, broker->channel.is_http ? &websocket : NULL };
        st = deliver(&s, broker, m, env, err);
    }
    kap_channel_close(channel);
    if (st == KAP_OK)
        return KAP_SENT;
    kap_wrap(err, "mqtt: %s", broker->channel.address);
    return KAP_RETRY;
}
