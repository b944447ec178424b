/* Implements the MQTT client connection of mqtt_session.h: the packets for logging in, publishing and pinging,
 * according to http://docs.oasis-open.org/mqtt/mqtt/v3.1.1. Each exchange is synchronous, so at most one message is
 * unconfirmed at a time. */
#include "alerts/handlers/brokers/mqtt_session.h"

#include "base/containers/buf.h"
#include "base/time/clock.h"
#include "base/time/duration.h"
#include "base/memory/mem.h"
#include "alerts/handlers/transport/net.h"

#include <poll.h>
#include <sys/socket.h>

/* Time limit for the response to a ping. */
#define PING_TIMEOUT_NS (3 * KAP_S)

/* The first byte of each type of packet, including its mandatory flags. TYPE_MASK selects the type from such a byte. */
enum { CONNECT = 0x10, CONNACK = 0x20, PUBLISH = 0x30, PUBACK = 0x40, PUBREC = 0x50, PUBREL = 0x62, PUBCOMP = 0x70 };
enum { PINGREQ = 0xC0, PINGRESP = 0xD0, DISCONNECT = 0xE0, TYPE_MASK = 0xF0 };

/* The time within which a broker normally responds, and the largest packet body that is accepted from it. */
enum { USUAL_RESPONSE_MS = 250, RESPONSE_MAX_BYTES = 1024 };

/* The protocol's limits for a string and for a packet body, in bytes. */
enum { TEXT_MAX = 65535, PACKET_MAX = (1 << 28) - 1 };

/* Reads exactly `n` bytes, through the WebSocket if there is one. */
static enum kap_status receive(struct kap_mqtt_session *s, void *to, size_t n, struct kap_error *err)
{
    return s->websocket.channel ? kap_websocket_read(&s->websocket, to, n, err)
                                : kap_channel_read(s->channel, to, n, err);
}

/* Appends an MQTT string: a length of two bytes in big-endian order, and the text. */
static void add_string(struct kap_buf *b, struct kap_str s)
{
    kap_buf_addc(b, (char)(s.n >> 8));
    kap_buf_addc(b, (char)s.n);
    kap_buf_add(b, s);
}

/* Sends a packet: its first byte `head`, the body's length with seven bits in each byte, and the body. */
static enum kap_status send_packet(struct kap_mqtt_session *s, int head, struct kap_str body, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf packet = { 0 };
    size_t n = body.n;
    kap_buf_addc(&packet, (char)head);
    do {
        kap_buf_addc(&packet, (char)((n & 127) | (n > 127 ? 128 : 0)));
        n >>= 7;
    } while (n);
    kap_buf_add(&packet, body);
    return s->websocket.channel ? kap_websocket_send(&s->websocket, kap_buf_str(&packet), err)
                                : kap_channel_write(s->channel, kap_buf_str(&packet), err);
}

/* Reads packets until one of the given type arrives, and returns the first two bytes of its body in `ret`. */
static enum kap_status await_packet(struct kap_mqtt_session *s, int type, unsigned char ret[2], struct kap_error *err)
{
    unsigned char head = 0, part, body[RESPONSE_MAX_BYTES] = { 0 };
    while ((head & TYPE_MASK) != type) {
        size_t n = 0;
        int shift = 0;
        KAP_TRY(receive(s, &head, 1, err));
        do {
            KAP_TRY(receive(s, &part, 1, err));
            n |= (size_t)(part & 127) << shift;
            shift += 7;
        } while (part & 128 && shift < 28);
        if (n > sizeof body || ((head & TYPE_MASK) == type && type != PINGRESP && n < 2))
            return kap_fail(err, KAP_EIO, "the broker does not support MQTT 3.1.1");
        KAP_TRY(receive(s, body, n, err));
    }
    memcpy(ret, body, 2);
    s->last_response_ns = kap_clock_mono(&kap_clock_system);
    return KAP_OK;
}

/* Performs the WebSocket handshake if needed, sends CONNECT for a clean session, and checks the return code of
 * CONNACK. */
static enum kap_status log_in(struct kap_mqtt_session *s, const struct kap_mqtt_broker *broker, struct kap_error *err)
{
    enum { CLEAN = 0x02, HAS_PASSWORD = 0x40, HAS_USERNAME = 0x80, LEVEL = 4 };
    static const char *const refusals[] = { "it does not support MQTT 3.1.1", "it does not take the client ID",
                                            "it is not available", "wrong username or password", "not authorized" };
    KAP_AUTO_BUF struct kap_buf body = { 0 };
    unsigned char response[2];
    if (s->websocket.channel)
        KAP_TRY(kap_websocket_begin(&s->websocket, broker->channel.address, broker->path, "mqtt", err));
    add_string(&body, KAP_STR("MQTT"));
    kap_buf_addc(&body, LEVEL);
    kap_buf_addc(&body, (char)(CLEAN | (broker->username ? HAS_USERNAME : 0) |
                               (broker->username && broker->password ? HAS_PASSWORD : 0)));
    kap_buf_addc(&body, 0);
    kap_buf_addc(&body, KAP_MQTT_KEEP_ALIVE_S);
    add_string(&body, kap_str(broker->client_id));
    if (broker->username)
        add_string(&body, kap_str(broker->username));
    if (broker->username && broker->password)
        add_string(&body, kap_str(broker->password));
    KAP_TRY(send_packet(s, CONNECT, kap_buf_str(&body), err));
    KAP_TRY(await_packet(s, CONNACK, response, err));
    if (response[1] == 0)
        return KAP_OK;
    return kap_fail(err, KAP_EIO, "the broker refused: %s",
                    response[1] <= KAP_COUNT(refusals) ? refusals[response[1] - 1] : "no reason is known");
}

/* Returns whether the socket becomes readable within `wait_ms`. A closed connection counts as readable. */
static bool has_input(const struct kap_mqtt_session *s, int wait_ms)
{
    return poll(&(struct pollfd){ .fd = kap_channel_socket(s->channel), .events = POLLIN }, 1, wait_ms) > 0;
}

/* Sends PUBLISH and waits for the confirmation that its quality of service requires. If the broker does not respond
 * promptly, it first waits for TCP to deliver the packet, and gives up if another cluster member may take over the
 * delivery. */
static enum kap_status publish(struct kap_mqtt_session *s, const struct kap_mqtt_message *m,
                               const struct kap_handler_env *env, struct kap_error *err)
{
    static const int confirmations[] = { PINGRESP, PUBACK, PUBREC };
    s->packet_id = s->packet_id % UINT16_MAX + 1;
    const char id[2] = { (char)(s->packet_id >> 8), (char)s->packet_id };
    KAP_AUTO_BUF struct kap_buf body = { 0 };
    unsigned char response[2];
    add_string(&body, m->topic);
    if (m->qos)
        kap_buf_addn(&body, id, sizeof id);
    kap_buf_add(&body, m->text);
    KAP_TRY(send_packet(s, PUBLISH | m->qos << 1 | m->retained, kap_buf_str(&body), err));
    /* QoS 0 has no confirmation. But a broker reads packets in order, so its response to a ping serves as one. */
    if (m->qos == 0)
        KAP_TRY(send_packet(s, PINGREQ, KAP_STR(""), err));
    if (!has_input(s, USUAL_RESPONSE_MS) && !kap_tcp_await_ack(kap_channel_socket(s->channel), env, s->timeout_ns))
        return kap_fail(err, has_input(s, 0) ? KAP_EIO : KAP_ETIMEOUT, "the broker has not taken the message");
    KAP_TRY(await_packet(s, confirmations[m->qos], response, err));
    if (m->qos < 2)
        return KAP_OK;
    KAP_TRY(send_packet(s, PUBREL, kap_strn(id, sizeof id), err));
    return await_packet(s, PUBCOMP, response, err);
}

const char *kap_mqtt_find_flaw(const struct kap_mqtt_broker *broker, const struct kap_mqtt_message *m)
{
    if (m->topic.n == 0)
        return "the topic is empty";
    if (m->topic.n > TEXT_MAX)
        return "the topic is longer than 65535 bytes";
    if (m->text.n > PACKET_MAX - m->topic.n - 4)
        return "the message is larger than 256 MiB";
    if (kap_str(broker->client_id).n > TEXT_MAX || kap_str(broker->username).n > TEXT_MAX ||
        kap_str(broker->password).n > TEXT_MAX)
        return "the client ID, user name or password is longer than 65535 bytes";
    return NULL;
}

/* Closes the connection with a TCP reset if `status` is an error, and returns `status`. The reset discards undelivered
 * data, which could otherwise arrive after later messages. */
static enum kap_status reset_on_failure(struct kap_mqtt_session *s, enum kap_status status)
{
    const struct linger none = { .l_onoff = 1 };
    if (status != KAP_OK) {
        setsockopt(kap_channel_socket(s->channel), SOL_SOCKET, SO_LINGER, &none, sizeof none);
        kap_channel_close(KAP_STEAL(s->channel));
    }
    return status;
}

enum kap_status kap_mqtt_open_session(struct kap_mqtt_session *s, const struct kap_mqtt_broker *broker,
                                      struct kap_error *err)
{
    *s = (struct kap_mqtt_session){ .timeout_ns = broker->channel.timeout_ns };
    KAP_TRY(kap_channel_open(&broker->channel, &s->channel, err));
    s->websocket.channel = broker->channel.is_http ? s->channel : NULL;
    KAP_TRY(reset_on_failure(s, log_in(s, broker, err)));
    kap_channel_disable_cancel(s->channel);
    return KAP_OK;
}

void kap_mqtt_check_session(struct kap_mqtt_session *s, int64_t trust_ns)
{
    unsigned char response[2];
    if (!s->channel || (kap_clock_mono(&kap_clock_system) - s->last_response_ns < trust_ns && !has_input(s, 0)))
        return;
    kap_channel_renew_deadline(s->channel, PING_TIMEOUT_NS);
    const enum kap_status sent = send_packet(s, PINGREQ, KAP_STR(""), NULL);
    (void)reset_on_failure(s, sent == KAP_OK ? await_packet(s, PINGRESP, response, NULL) : sent);
}

enum kap_status kap_mqtt_publish_message(struct kap_mqtt_session *s, const struct kap_mqtt_message *m,
                                         const struct kap_handler_env *env, struct kap_error *err)
{
    kap_channel_renew_deadline(s->channel, s->timeout_ns);
    return reset_on_failure(s, publish(s, m, env, err));
}

void kap_mqtt_close_session(struct kap_mqtt_session *s)
{
    if (!s->channel)
        return;
    kap_channel_renew_deadline(s->channel, 0);
    (void)send_packet(s, DISCONNECT, KAP_STR(""), NULL);
    kap_channel_close(KAP_STEAL(s->channel));
}
