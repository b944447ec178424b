/* Sends and receives the UDP datagrams of the gossip core, the state machine that detects failed members (swim.h).
 *
 * News such as "member X is suspected" is queued as a broadcast by swim_queue_broadcast(). The swim_send_*() functions
 * send messages to one address, and swim_send_piggyback() fills the space left in the datagram with queued broadcasts.
 * swim_gossip_tick() also sends them to a few random members in each gossip interval. swim_impl.h declares these
 * functions.
 *
 * kap_swim_handle_datagram() of swim.h decrypts and unpacks an incoming datagram, and dispatches each message in it to
 * its handler. Besides the messages of failure detection, there are those of Serf, HashiCorp's protocol layer on top of
 * it. */
#include "net/gossip/swim_impl.h"

/* --- Sending --- */

void swim_queue_broadcast(struct kap_swim *s, enum swim_queue queue, struct kap_str key, struct kap_str message)
{
    if (!swim_has_broadcasts(s) && s->gossip_ns <= s->now_ns) {
        /* The gossip timer does not run while the queues are empty. Skip the ticks that it missed, but keep its
         * rhythm. */
        const int64_t missed = (s->now_ns - s->gossip_ns) / s->cfg.gossip_interval_ns + 1;
        s->gossip_ns += missed * s->cfg.gossip_interval_ns;
    }
    kap_broadcasts_put(&s->queues[queue], key, message);
}

bool swim_has_broadcasts(const struct kap_swim *s)
{
    for (int i = 0; i < N_QUEUES; i++)
        if (s->queues[i].n > 0)
            return true;
    return false;
}

/* Fills the current packet with queued broadcasts. How often each is sent depends on the number of members in its
 * protocol layer: those that are probed for membership messages, and the whole table for Serf's messages. */
static void add_broadcasts(struct kap_swim *s)
{
    const unsigned members = swim_retransmit_limit(s, s->n_ring);
    const unsigned serf = swim_retransmit_limit(s, kap_map_len(s->nodes));
    for (int i = 0; i < N_QUEUES; i++)
        kap_broadcasts_fill_packet(&s->queues[i], &s->packet, i == QUEUE_MEMBERS ? members : serf);
}

/* Returns the space for messages in a datagram, after the overhead of encryption. */
static size_t get_packet_capacity(const struct kap_swim *s)
{
    return KAP_WIRE_PACKET_BYTES - kap_seal_overhead(&s->cfg.seal);
}

/* Encodes the current packet, adds a CRC if `crc` is set, encrypts it and sends it. Skips an empty packet. */
static void send_packet(struct kap_swim *s, const struct kap_swim_addr *to, bool crc)
{
    if (s->packet.n == 0 || to->n == 0)
        return;
    kap_buf_reset(&s->packet_buf);
    kap_packet_finish(&s->packet, &s->packet_buf);
    struct kap_str message = kap_buf_str(&s->packet_buf);
    KAP_AUTO_BUF struct kap_buf checked = { 0 };
    if (crc) {
        kap_wire_crc_put(&checked, message);
        message = kap_buf_str(&checked);
    }
    kap_buf_reset(&s->sealed_buf);
    kap_seal_datagram(&s->cfg.seal, message, &s->sealed_buf);
    s->stats.datagrams_out++;
    s->stats.bytes_out += s->sealed_buf.n;
    s->io.send(s->io.ctx, to, kap_buf_str(&s->sealed_buf));
}

void swim_send_piggyback(struct kap_swim *s, const struct kap_swim_addr *to, struct kap_str message)
{
    kap_packet_start(&s->packet, get_packet_capacity(s));
    kap_packet_add(&s->packet, message);
    add_broadcasts(s);
    send_packet(s, to, false);
}

void swim_send_bare(struct kap_swim *s, const struct kap_swim_addr *to, struct kap_str message, bool crc)
{
    kap_packet_start(&s->packet, get_packet_capacity(s));
    kap_packet_add(&s->packet, message);
    send_packet(s, to, crc);
}

void swim_send_pair(struct kap_swim *s, const struct kap_swim_addr *to, struct kap_str a, struct kap_str b)
{
    kap_packet_start(&s->packet, get_packet_capacity(s));
    kap_packet_add(&s->packet, a);
    kap_packet_add(&s->packet, b);
    send_packet(s, to, true);
}

/* Returns true if the member may get broadcasts: it is alive or suspected, or was declared dead so recently that it may
 * still refute that. Members that have left get none. */
static bool is_gossip_target(const struct kap_swim *s, const struct swim_node *node, const void *arg)
{
    (void)arg;
    switch (node->state) {
    case KAP_WIRE_STATE_ALIVE:
    case KAP_WIRE_STATE_SUSPECT: return true;
    case KAP_WIRE_STATE_DEAD: return s->now_ns - node->state_ns <= s->cfg.gossip_to_dead_ns;
    case KAP_WIRE_STATE_LEFT: break;
    }
    return false;
}

void swim_gossip_tick(struct kap_swim *s)
{
    if (s->now_ns < s->gossip_ns || !swim_has_broadcasts(s))
        return;
    const int64_t intervals = (s->now_ns - s->gossip_ns) / s->cfg.gossip_interval_ns + 1;
    s->gossip_ns += intervals * s->cfg.gossip_interval_ns;
    struct swim_node *to[16];
    const size_t n = swim_pick_random(s, KAP_MIN(s->cfg.gossip_nodes, KAP_COUNT(to)), to, is_gossip_target, NULL);
    s->stats.rounds += n > 0;
    for (size_t i = 0; i < n && swim_has_broadcasts(s); i++) {
        s->stats.told++;
        kap_packet_start(&s->packet, get_packet_capacity(s));
        add_broadcasts(s);
        send_packet(s, &to[i]->pub.addr, to[i]->vsn.n > 1 && to[i]->vsn.v[1] >= 5);
    }
}

/* --- Receiving --- */

/* The context in which the messages of one received datagram are dispatched. */
struct inbound {
    struct kap_swim *s;
    const struct kap_swim_addr *from;
    /* Nesting depth of compound and compressed messages. */
    int depth;
};

static void dispatch(struct inbound *in, struct kap_str message);

static void dispatch_part(void *ctx, struct kap_str part)
{
    dispatch(ctx, part);
}

static void dispatch_compressed(struct inbound *in, struct kap_str body)
{
    KAP_AUTO_BUF struct kap_buf plain = { 0 };
    if (kap_wire_compress_get(body, KAP_WIRE_INFLATED_DATAGRAM_BYTES, &plain, NULL) != KAP_OK) {
        in->s->stats.bad_datagrams++;
        return;
    }
    dispatch(in, kap_buf_str(&plain));
}

/* Decodes and applies an alive, suspect or dead message. Returns false if it cannot be decoded. */
static bool handle_membership(struct kap_swim *s, enum kap_wire_type type, struct kap_str body)
{
    struct kap_wire_accusation accusation;
    struct kap_wire_alive alive;
    if (type == KAP_WIRE_ALIVE) {
        if (!KAP_WIRE_GET(body, kap_wire_alive_desc, &alive))
            return false;
        swim_handle_alive(s, &alive);
        return true;
    }
    if (!KAP_WIRE_GET(body, kap_wire_accusation_desc, &accusation))
        return false;
    if (type == KAP_WIRE_SUSPECT)
        swim_handle_suspect(s, &accusation);
    else
        swim_handle_dead(s, &accusation);
    return true;
}

static void dispatch_type(struct inbound *in, enum kap_wire_type type, struct kap_str body)
{
    struct kap_swim *const s = in->s;
    switch (type) {
    case KAP_WIRE_PING: swim_handle_ping(s, body, in->from); return;
    case KAP_WIRE_INDIRECT_PING: swim_handle_indirect_ping(s, body, in->from); return;
    case KAP_WIRE_ACK: swim_handle_ack(s, body, in->from); return;
    case KAP_WIRE_NACK: swim_handle_nack(s, body); return;
    case KAP_WIRE_ALIVE:
    case KAP_WIRE_SUSPECT:
    case KAP_WIRE_DEAD:
        if (!handle_membership(s, type, body))
            s->stats.bad_datagrams++;
        return;
    case KAP_WIRE_COMPOUND: kap_wire_compound_get(body, dispatch_part, in); return;
    case KAP_WIRE_COMPRESS: dispatch_compressed(in, body); return;
    case KAP_WIRE_USER: swim_handle_serf_message(s, body, in->from); return;
    case KAP_WIRE_PUSH_PULL:
    case KAP_WIRE_ENCRYPT:
    case KAP_WIRE_CRC:
    case KAP_WIRE_ERR:
    case KAP_WIRE_LABEL: break; /* These types belong on TCP streams, or only in the outermost header of a datagram. */
    }
    s->stats.bad_datagrams++;
}

/* Handles one message, which begins with its type byte and may contain further messages. */
static void dispatch(struct inbound *in, struct kap_str message)
{
    /* An empty message has no type byte, and must not be read. It crashes memberlist before 0.2.4. */
    if (message.n == 0 || in->depth >= SWIM_NESTING) {
        in->s->stats.bad_datagrams++;
        return;
    }
    in->depth++;
    dispatch_type(in, (enum kap_wire_type)(uint8_t)message.p[0], kap_strn(message.p + 1, message.n - 1));
    in->depth--;
}

void kap_swim_handle_datagram(struct kap_swim *s, const struct kap_swim_addr *from, struct kap_str bytes,
                              int64_t now_ns)
{
    if (!s->is_enabled)
        return;
    s->now_ns = now_ns;
    s->stats.datagrams_in++;
    s->stats.bytes_in += bytes.n;
    struct kap_str plain;
    struct kap_error err;
    if (kap_open_datagram(&s->cfg.seal, bytes, &s->open_buf, &plain, &err) != KAP_OK) {
        s->stats.bad_datagrams++;
        swim_note_decrypt_error(s, from, err.msg);
        return;
    }
    if (!kap_wire_crc_get(plain, &plain)) {
        s->stats.bad_datagrams++;
        return;
    }
    struct inbound in = { .s = s, .from = from };
    dispatch(&in, plain);
}
