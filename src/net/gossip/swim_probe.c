/* The failure detector of the gossip core, the state machine that finds out which members are alive (swim.h).
 *
 * In each probe interval this member pings the next member of the ring, a shuffled list of the members. If no ack
 * arrives in time, it asks a few other members (helpers) to ping the target, and also pings it over TCP. If that fails
 * too, the target is suspected. A helper that gets no ack sends a negative ack (nack). Missing nacks suggest that this
 * member is the slow one, so they raise its health score, which gives targets more time (the Lifeguard extension).
 *
 * swim_impl.h declares the exported functions. swim_probe_tick() advances the probes. The swim_handle_*() functions
 * respond to pings, act as a helper for others, and process acks and nacks. swim_heal_tick() pings suspected and failed
 * members to heal partitions, and swim_pings_tick() expires the pings that are not probes. */
#include "net/gossip/swim_impl.h"

void swim_adjust_health(struct kap_swim *s, int delta)
{
    const int top = (int)s->cfg.health_max - 1;
    int health = (int)s->health + delta;
    if (s->cfg.faults.no_lifeguard)
        health = 0;
    s->health = (unsigned)(health < 0 ? 0 : health > top ? top : health);
}

/* --- Sending pings --- */

/* Appends a ping for the member named `node`, which asks for the ack to be sent to our advertised address. */
static void put_ping(struct kap_swim *s, struct kap_buf *b, struct kap_str node, uint32_t seq)
{
    const struct kap_wire_ping ping = {
        .node = node,
        .seq = seq,
        .source_addr = swim_addr_ip(&s->self->pub.addr),
        .source_node = swim_name(s->self),
        .source_port = s->self->pub.addr.port,
    };
    kap_wire_put(b, KAP_WIRE_PING, &kap_wire_ping_desc, &ping);
}

/* Sends `ping` to a suspected member together with the suspicion, so that it can refute at once (Lifeguard's buddy
 * system). */
static void ping_suspect(struct kap_swim *s, const struct swim_node *target, struct kap_str ping)
{
    KAP_AUTO_BUF struct kap_buf suspect = { 0 };
    const struct kap_wire_accusation a = { .from = swim_name(s->self),
                                           .node = swim_name(target),
                                           .incarnation = target->pub.incarnation };
    kap_wire_put(&suspect, KAP_WIRE_SUSPECT, &kap_wire_accusation_desc, &a);
    swim_send_pair(s, &target->pub.addr, ping, kap_buf_str(&suspect));
}

static void start_probe(struct kap_swim *s, struct swim_node *target)
{
    s->stats.probes++;
    s->probe = (struct swim_probe){
        .is_running = true,
        .target = target,
        .seq = ++s->seq,
        .indirect_ns = s->now_ns + s->cfg.probe_timeout_ns,
        .end_ns = s->now_ns + s->cfg.probe_interval_ns * (int64_t)(s->health + 1),
    };
    KAP_AUTO_BUF struct kap_buf ping = { 0 };
    put_ping(s, &ping, swim_name(target), s->probe.seq);
    if (target->state == KAP_WIRE_STATE_SUSPECT)
        ping_suspect(s, target, kap_buf_str(&ping));
    else
        swim_send_piggyback(s, &target->pub.addr, kap_buf_str(&ping));
}

static bool can_be_helper(const struct kap_swim *s, const struct swim_node *node, const void *target)
{
    (void)s;
    return node->state == KAP_WIRE_STATE_ALIVE && node != target;
}

/* Returns true if the highest memberlist protocol version of the member is at least `protocol`. */
static bool supports_protocol(const struct swim_node *node, uint8_t protocol)
{
    return node->vsn.n > 1 && node->vsn.v[1] >= protocol;
}

/* Begins the second phase of a probe whose ping got no ack: asks helpers to ping the target, and pings it over TCP.
 * Nacks need protocol 4, and TCP pings protocol 3. */
static void probe_indirectly(struct kap_swim *s)
{
    struct swim_probe *const probe = &s->probe;
    struct swim_node *helpers[8];
    const size_t max_helpers = s->cfg.faults.no_indirect ? 0 : KAP_MIN(s->cfg.indirect_probes, KAP_COUNT(helpers));
    const size_t n = swim_pick_random(s, max_helpers, helpers, can_be_helper, probe->target);
    probe->is_indirect = true;
    for (size_t i = 0; i < n; i++) {
        const bool nack = supports_protocol(helpers[i], 4);
        const struct kap_wire_indirect_ping request = {
            .nack = nack,
            .node = swim_name(probe->target),
            .target = swim_addr_ip(&probe->target->pub.addr),
            .port = probe->target->pub.addr.port,
            .seq = probe->seq,
            .source_addr = swim_addr_ip(&s->self->pub.addr),
            .source_node = swim_name(s->self),
            .source_port = s->self->pub.addr.port,
        };
        KAP_AUTO_BUF struct kap_buf b = { 0 };
        kap_wire_put(&b, KAP_WIRE_INDIRECT_PING, &kap_wire_indirect_ping_desc, &request);
        s->stats.indirect_probes++;
        probe->nacks_expected += nack;
        swim_send_piggyback(s, &helpers[i]->pub.addr, kap_buf_str(&b));
    }
    if (!s->cfg.faults.no_indirect && supports_protocol(probe->target, 3))
        probe->tcp_stream = swim_start_tcp_ping(s, probe->target, probe->seq, probe->end_ns);
}

/* --- Ending and scheduling probes --- */

/* Suspects the target of the current probe. Our health score rises by one for each missing nack, or by one if no nacks
 * were expected. */
static void fail_probe(struct kap_swim *s)
{
    struct swim_probe *const probe = &s->probe;
    struct swim_node *const target = probe->target;
    s->stats.probes_failed++;
    if (probe->nacks_expected > 0)
        swim_adjust_health(s, (int)probe->nacks_expected - (int)KAP_MIN(probe->nacks, probe->nacks_expected));
    else
        swim_adjust_health(s, 1);
    const struct kap_wire_accusation a = { .from = swim_name(s->self),
                                           .node = swim_name(target),
                                           .incarnation = target->pub.incarnation };
    *probe = (struct swim_probe){ 0 };
    s->stats.suspicions++;
    swim_handle_suspect(s, &a);
}

/* Ends a probe that got no ack over UDP. It fails unless the TCP ping succeeded. */
static void end_probe(struct kap_swim *s)
{
    if (!s->probe.has_tcp_ack) {
        fail_probe(s);
        return;
    }
    /* The target responded over TCP, so it is alive and only UDP seems to be blocked. */
    s->stats.tcp_probes_answered++;
    s->probe.target->pub.indirect_acks++;
    s->probe = (struct swim_probe){ 0 };
    swim_adjust_health(s, -1);
}

void swim_finish_tcp_ping(struct kap_swim *s, uint64_t stream, bool answered)
{
    if (s->probe.is_running && s->probe.tcp_stream == stream)
        s->probe.has_tcp_ack = answered;
}

/* Starts a new pass through the ring: removes members that have been dead or left for a while, and shuffles the
 * rest. */
static void start_round(struct kap_swim *s)
{
    for (size_t i = s->n_ring; i-- > 0;) {
        struct swim_node *const node = s->ring[i];
        const bool gone = node->state == KAP_WIRE_STATE_DEAD || node->state == KAP_WIRE_STATE_LEFT;
        if (gone && node != s->self && s->now_ns - node->state_ns > s->cfg.gossip_to_dead_ns)
            swim_remove_from_ring(s, node);
    }
    for (size_t i = s->n_ring; i > 1; i--) {
        const size_t j = (size_t)kap_random_below(&s->random, i);
        struct swim_node *const other = s->ring[j];
        s->ring[j] = s->ring[i - 1];
        s->ring[i - 1] = other;
    }
    for (size_t i = 0; i < s->n_ring; i++)
        s->ring[i]->ring_index = i;
    s->ring_next = 0;
}

/* Returns the next other member of the ring that is alive or suspected, or NULL if there is none. */
static struct swim_node *pick_next_target(struct kap_swim *s)
{
    const size_t n = s->n_ring;
    for (size_t seen = 0; seen <= n; seen++) {
        if (s->ring_next >= s->n_ring)
            start_round(s);
        if (s->n_ring == 0)
            return NULL;
        struct swim_node *const node = s->ring[s->ring_next++];
        if (node != s->self && (node->state == KAP_WIRE_STATE_ALIVE || node->state == KAP_WIRE_STATE_SUSPECT))
            return node;
    }
    return NULL;
}

void swim_probe_tick(struct kap_swim *s)
{
    if (s->probe.is_running && !s->probe.is_indirect && s->now_ns >= s->probe.indirect_ns)
        probe_indirectly(s);
    if (s->probe.is_running && s->now_ns >= s->probe.end_ns)
        end_probe(s);
    if (s->now_ns < s->probe_ns)
        return;
    const int64_t intervals = (s->now_ns - s->probe_ns) / s->cfg.probe_interval_ns + 1;
    s->probe_ns += intervals * s->cfg.probe_interval_ns;
    struct swim_node *target = s->probe.is_running ? NULL : pick_next_target(s);
    if (target)
        start_probe(s, target);
}

/* --- Handling pings and acks --- */

/* Returns where to send a response: to the source address in the message, or else to the sender of the datagram. */
static struct kap_swim_addr get_response_addr(struct kap_str ip, uint16_t port, const struct kap_swim_addr *from)
{
    struct kap_swim_addr addr;
    if (port && swim_make_addr(ip, port, &addr))
        return addr;
    return *from;
}

static void send_ack(struct kap_swim *s, const struct kap_swim_addr *to, uint32_t seq)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    const struct kap_wire_ack ack = { .seq = seq };
    kap_wire_put(&b, KAP_WIRE_ACK, &kap_wire_ack_desc, &ack);
    swim_send_piggyback(s, to, kap_buf_str(&b));
}

/* Starts an exchange of member tables (push/pull) with the sender of a ping, if our table does not agree with it. This
 * is our extension, and happens at most once a second.
 *
 * If the sender is unknown, failed or left in our table, we have missed a broadcast (gossip reaches about 98 of 100
 * members) or declared it dead wrongly. If it has another address there, it has moved, or two processes have one name.
 * The exchange resolves that at once, instead of at the next regular push/pull. */
static void sync_with_stranger(struct kap_swim *s, const struct kap_wire_ping *ping, const struct kap_swim_addr *addr)
{
    const struct swim_node *const node = swim_find(s, ping->source_node);
    const bool stranger = !node || node->serf == SERF_FAILED || node->serf == SERF_LEFT ||
                          (node->pub.role == KAP_SWIM_MEMBER && !kap_swim_addr_eq(addr, &node->pub.addr));
    if (ping->source_node.n == 0 || !stranger || s->now_ns < s->stranger_sync_ns || s->leave != LEAVE_NO)
        return;
    s->stranger_sync_ns = s->now_ns + KAP_S;
    swim_start_push_pull(s, addr, false, false);
}

void swim_handle_ping(struct kap_swim *s, struct kap_str body, const struct kap_swim_addr *from)
{
    struct kap_wire_ping ping;
    if (!KAP_WIRE_GET(body, kap_wire_ping_desc, &ping)) {
        s->stats.bad_datagrams++;
        return;
    }
    if (ping.node.n && !kap_str_eq(ping.node, swim_name(s->self)))
        return;
    /* A refused process gets no ack, so that it drops us from its table too. */
    if (ping.source_node.n && swim_is_refused(s, ping.source_node))
        return;
    const struct kap_swim_addr to = get_response_addr(ping.source_addr, ping.source_port, from);
    send_ack(s, &to, ping.seq);
    sync_with_stranger(s, &ping, &to);
}

/* Registers an outstanding ping that is not a probe. Returns NULL if there are too many. */
static struct swim_ping *new_ping(struct kap_swim *s)
{
    if (s->n_pings == SWIM_PINGS)
        return NULL;
    struct swim_ping *const ping = &s->pings[s->n_pings++];
    *ping = (struct swim_ping){ .seq = ++s->seq, .deadline_ns = s->now_ns + s->cfg.probe_timeout_ns };
    return ping;
}

void swim_handle_indirect_ping(struct kap_swim *s, struct kap_str body, const struct kap_swim_addr *from)
{
    struct kap_wire_indirect_ping request;
    struct kap_swim_addr target;
    if (!KAP_WIRE_GET(body, kap_wire_indirect_ping_desc, &request) ||
        !swim_make_addr(request.target, request.port, &target)) {
        s->stats.bad_datagrams++;
        return;
    }
    struct swim_ping *const relay = new_ping(s);
    if (!relay)
        return;
    s->stats.relays++;
    relay->kind = SWIM_PING_RELAY;
    relay->requester_seq = request.seq;
    relay->needs_nack = request.nack;
    relay->addr = get_response_addr(request.source_addr, request.source_port, from);
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    put_ping(s, &b, request.node, relay->seq);
    swim_send_piggyback(s, &target, kap_buf_str(&b));
}

void swim_handle_ack(struct kap_swim *s, struct kap_str body, const struct kap_swim_addr *from)
{
    struct kap_wire_ack ack;
    if (!KAP_WIRE_GET(body, kap_wire_ack_desc, &ack)) {
        s->stats.bad_datagrams++;
        return;
    }
    if (s->probe.is_running && s->probe.seq == ack.seq) {
        struct kap_swim_member *const target = &s->probe.target->pub;
        const bool direct = !s->probe.is_indirect || memcmp(from->ip, target->addr.ip, sizeof from->ip) == 0;
        target->indirect_acks = direct ? 0 : target->indirect_acks + 1;
        s->probe = (struct swim_probe){ 0 };
        swim_adjust_health(s, -1);
        return;
    }
    for (size_t i = 0; i < s->n_pings; i++) {
        if (s->pings[i].seq != ack.seq)
            continue;
        const struct swim_ping ping = s->pings[i];
        s->pings[i] = s->pings[--s->n_pings];
        if (ping.kind == SWIM_PING_RELAY)
            send_ack(s, &ping.addr, ping.requester_seq);
        else
            swim_start_push_pull(s, &ping.addr, true, false);
        return;
    }
}

void swim_handle_nack(struct kap_swim *s, struct kap_str body)
{
    struct kap_wire_nack nack;
    if (!KAP_WIRE_GET(body, kap_wire_nack_desc, &nack))
        s->stats.bad_datagrams++;
    else if (s->probe.is_running && s->probe.seq == nack.seq)
        s->probe.nacks++;
}

void swim_pings_tick(struct kap_swim *s)
{
    for (size_t i = s->n_pings; i-- > 0;) {
        if (s->pings[i].deadline_ns > s->now_ns)
            continue;
        const struct swim_ping ping = s->pings[i];
        s->pings[i] = s->pings[--s->n_pings];
        if (ping.kind != SWIM_PING_RELAY || !ping.needs_nack)
            continue;
        KAP_AUTO_BUF struct kap_buf b = { 0 };
        const struct kap_wire_nack nack = { .seq = ping.requester_seq };
        kap_wire_put(&b, KAP_WIRE_NACK, &kap_wire_nack_desc, &nack);
        swim_send_piggyback(s, &ping.addr, kap_buf_str(&b));
    }
}

/* Pings one random failed member, which swim_handle_ack() joins if it responds. If it is still down, that costs only
 * one datagram. */
static void ping_failed_member(struct kap_swim *s)
{
    const size_t failed = swim_count(s, swim_has_failed);
    if (failed == 0)
        return;
    size_t skip = (size_t)kap_random_below(&s->random, failed), i = 0;
    struct kap_str key;
    void *value;
    while (kap_map_next(s->nodes, &i, &key, &value)) {
        const struct swim_node *const node = value;
        if (!swim_has_failed(node) || skip-- > 0)
            continue;
        struct swim_ping *const ping = new_ping(s);
        if (!ping)
            return;
        ping->kind = SWIM_PING_HEAL;
        ping->addr = node->pub.addr;
        KAP_AUTO_BUF struct kap_buf b = { 0 };
        put_ping(s, &b, key, ping->seq);
        swim_send_bare(s, &ping->addr, kap_buf_str(&b), false);
        return;
    }
}

static bool is_suspect(const struct kap_swim *s, const struct swim_node *node, const void *arg)
{
    (void)s;
    (void)arg;
    return node->state == KAP_WIRE_STATE_SUSPECT;
}

/* Notifies a few suspected members of the suspicion, without waiting for their turn to be probed. */
static void ping_suspects(struct kap_swim *s)
{
    struct swim_node *suspects[SWIM_HEAL_SUSPECTS];
    const size_t n = swim_pick_random(s, KAP_COUNT(suspects), suspects, is_suspect, NULL);
    for (size_t i = 0; i < n; i++) {
        KAP_AUTO_BUF struct kap_buf b = { 0 };
        put_ping(s, &b, swim_name(suspects[i]), ++s->seq);
        ping_suspect(s, suspects[i], kap_buf_str(&b));
    }
}

/* This is our extension. With these extra pings, the sides of a partition become one cluster again about two seconds
 * after the network recovers, instead of half a minute. */
void swim_heal_tick(struct kap_swim *s)
{
    if (s->now_ns < s->heal_ns)
        return;
    const int64_t intervals = (s->now_ns - s->heal_ns) / s->cfg.heal_interval_ns + 1;
    s->heal_ns += intervals * s->cfg.heal_interval_ns;
    if (s->leave != LEAVE_NO)
        return;
    ping_suspects(s);
    ping_failed_member(s);
}
