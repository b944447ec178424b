/* Reliable, ordered messages between the replicated logs of two members, over a transport that may lose messages.
 *
 * The other files queue *parts* (enum part). These are batched into numbered *packets*, which are kept and
 * resent until the peer acknowledges them. A message is a header and at most one packet. The header carries the
 * acknowledgement and the sender's status, so a bare header is the heartbeat. It also carries the sender's clock and
 * *echoes* the receiver's, which yields round-trip times and the leader's lease.
 *
 * A link connects two *processes*: random numbers that each identify one run of a member. When the peer restarts, the
 * link is reset and begins a new *stream* of packet numbers.
 *
 * The *lease* is the time until which the leader may send events. A *view* is the list of members that share one
 * leader, and its *weight* is a count of its points (weight.c). A *relay* is a third member that forwards messages
 * (relay.c).
 *
 * internal/link.h describes the exported functions. link_add_part() queues a part, link_flush() sends, link_tick()
 * relays and schedules heartbeats, and link_receive() processes a message. The peer_by_*() functions look up other
 * members. */
#include "protocol/replicated_log/impl.h"

enum {
    /* The flags of a header, which mirror fields of struct status in internal/link.h. The lowest bit is unused. */
    IS_READY_TO_LEAVE = 2,
    IS_INCOMPLETE = 4,
    AWAITS_COMMIT = 8,
    IS_FULL = 16,
    IS_RESUBMITTING = 32,
    HAS_WEIGHT = 64,
    WEIGHT_IS_LONG = 128,
    HAS_HEALTH = 256,
    /* The positions of the two sets of struct health_report in the flags. */
    IMPAIRMENTS_SHIFT = 9,
    RISKS_SHIFT = 12,
    IMPAIRMENTS_MASK = 7,
    FINDS_LINK_UNUSABLE = 1 << 15,
    /* The bits of the flags from this one up contain the points of the view's weight. */
    WEIGHT_SHIFT = 16,
    /* Most bytes that are sent and not acknowledged. More would keep the receiver busy for longer than milliseconds. */
    WINDOW_BYTES = 512 << 10
};
#define RESEND_NS (20 * KAP_MS) /* Shortest time between two resends. A longer round trip extends it. */
/* A connection counts as stalled when an acknowledgement is this much later than two round trips. */
#define STALL_NS (250 * KAP_MS)

struct peer *peer_by_id(struct kap_replog *replog, struct kap_str id)
{
    for (size_t i = 0; i < replog->npeers; i++)
        if (kap_str_is(id, replog->peers[i].id))
            return &replog->peers[i];
    return NULL;
}

struct peer *peer_by_process(struct kap_replog *replog, uint64_t process)
{
    for (size_t i = 0; i < replog->npeers && process; i++)
        if (replog->peers[i].contact.process == process)
            return &replog->peers[i];
    return NULL;
}

/* Turns the collected parts into the next packet, and queues it. */
static void seal_packet(struct link *l)
{
    struct packet *packet = kap_alloc(sizeof *packet + l->out.n);
    *packet = (struct packet){ .number = ++l->number, .queued_at = l->ticked_at, .n = l->out.n };
    memcpy(packet->bytes, l->out.p, l->out.n);
    *l->last = packet;
    l->last = &packet->next;
    l->unacked_bytes += packet->n;
    if (!l->unsent)
        l->unsent = packet;
    kap_buf_reset(&l->out);
}

void link_add_part(struct peer *p, enum part part, struct kap_str bytes)
{
    kap_buf_addc(&p->link.out, (char)part);
    put_text(&p->link.out, bytes);
    if (p->link.out.n >= PACKET_BYTES)
        seal_packet(&p->link);
}

/* Frees the oldest packet. */
static void drop_packet(struct link *l)
{
    struct packet *packet = l->first;
    if (l->unsent == packet)
        l->unsent = packet->next;
    else
        l->in_flight_bytes -= packet->n;
    l->unacked_bytes -= packet->n;
    l->first = packet->next;
    if (!l->first)
        l->last = &l->first;
    kap_free(packet);
}

void link_reset(struct link *l)
{
    while (l->first)
        drop_packet(l);
    kap_buf_reset(&l->out);
    l->last = &l->first;
    l->stream++;
    l->number = 0;
}

void link_free(struct link *l)
{
    link_reset(l);
    kap_buf_done(&l->out);
}

/* --- Sending --- */

static uint64_t pack_weight(struct weight w)
{
    return (w.is_known ? HAS_WEIGHT : 0) | (w.is_long ? WEIGHT_IS_LONG : 0) | w.points << WEIGHT_SHIFT;
}

static uint64_t pack_health(struct health_report h)
{
    return HAS_HEALTH | h.impairments << IMPAIRMENTS_SHIFT | h.risks << RISKS_SHIFT;
}

/* Encodes the header for a peer. `number` is that of the packet which follows, or 0. get_header() is the
 * counterpart. */
static void put_header(const struct kap_replog *replog, const struct peer *p, uint64_t number, struct kap_buf *b)
{
    kap_buf_addc(b, MESSAGE_DIRECT);
    put_word(b, replog->process);
    put_word(b, p->contact.process);
    put_number(b, p->link.stream);
    put_number(b, number);
    put_number(b, p->link.in_stream);
    put_number(b, p->link.in_number);
    put_number(b, (view_is_ready_to_leave(replog) ? IS_READY_TO_LEAVE : 0) |
                      (replog->log.is_incomplete ? IS_INCOMPLETE : 0) | (replog->input.first ? AWAITS_COMMIT : 0) |
                      (replog->input.full_since ? IS_FULL : 0) | (input_is_resubmitting(replog) ? IS_RESUBMITTING : 0) |
                      (congestion_is_found_here(replog, p) ? FINDS_LINK_UNUSABLE : 0) |
                      pack_weight(replog->weight.reported) | pack_health(health_make_report(replog)));
    put_number(b, replog->view.role);
    put_number(b, replog->view.number);
    put_word(b, replog->view.leader);
    put_number(b, replog->log.last);
    put_number(b, replog->lead.stable_index);
    put_number(b, replog->input.committed_index);
    put_number(b, replog->input.data_seconds);
    put_signed(b, replog->view.role == ROLE_OUTSIDE ? replog->input.points_position : 0);
    put_number(b, view_size(replog));
    put_number(b, (uint64_t)replog->now);
    put_number(b, p->contact.clock);
    relay_put_reached(replog, b);
}

/* Sends one message, which is only a header if `packet` is NULL. With `was_sent` it goes only through a relay. */
static void transmit_message(struct kap_replog *replog, struct peer *p, const struct packet *packet, bool was_sent)
{
    kap_buf_reset(&replog->message_scratch);
    put_header(replog, p, packet ? packet->number : 0, &replog->message_scratch);
    if (packet)
        kap_buf_addn(&replog->message_scratch, packet->bytes, packet->n);
    p->link.sent_at = replog->now;
    if (packet)
        p->link.packet_sent_at = replog->now;
    p->link.is_header_due = false;
    relay_send(replog, p, kap_buf_str(&replog->message_scratch), was_sent);
}

static void transmit(struct kap_replog *replog, struct peer *p, const struct packet *packet)
{
    transmit_message(replog, p, packet, false);
}

/* Returns when the connection counts as stalled if no acknowledgement arrives, or INT64_MAX if none is awaited. A
 * packet that is still missing after some copies gets no more, as they would fill a slow link. */
static int64_t stalls_at(const struct peer *p)
{
    return p->link.in_flight_bytes && p->relay.stalled_at - p->link.first->queued_at < KAP_FRESH_NS
               ? KAP_MAX(p->link.resent_at + 2 * p->contact.min_rtt_ns + STALL_NS, p->relay.stalled_at + KAP_SILENCE_NS)
               : INT64_MAX;
}

/* Sends the oldest unacknowledged packets through a third member. A TCP connection that loses data stalls until the
 * system has sent them again. */
static void resend_by_relay(struct kap_replog *replog, struct peer *p)
{
    size_t bytes = 0;
    relay_note_stall(replog, p);
    for (const struct packet *packet = p->link.first; packet != p->link.unsent && bytes < PACKET_BYTES;
         packet = packet->next) {
        transmit_message(replog, p, packet, true);
        bytes += packet->n;
    }
}

/* Sends all packets again that were sent and are not acknowledged. */
static void resend_packets(struct kap_replog *replog, struct peer *p)
{
    p->link.resent_at = p->link.lost_at = replog->now;
    const struct packet *first = has_rule(replog, KAP_REPLOG_RESEND) ? p->link.first : p->link.unsent;
    for (const struct packet *packet = first; packet != p->link.unsent; packet = packet->next)
        transmit(replog, p, packet);
}

/* Sends a peer the new packets that fit into the window, or a bare header if one is due. Packets wait until the peer's
 * process is known. */
static void flush_peer(struct kap_replog *replog, struct peer *p)
{
    struct link *l = &p->link;
    if (l->out.n && p->contact.process)
        seal_packet(l);
    if (!l->in_flight_bytes)
        l->resent_at = replog->now;
    while (l->unsent && p->contact.process && l->in_flight_bytes < WINDOW_BYTES) {
        const struct packet *packet = l->unsent;
        l->unsent = packet->next;
        l->in_flight_bytes += packet->n;
        transmit(replog, p, packet);
    }
    if (l->is_header_due)
        transmit(replog, p, NULL);
}

void link_schedule_header(struct peer *p)
{
    p->link.is_header_due = true;
}

void link_flush(struct kap_replog *replog)
{
    for (size_t i = 0; i < replog->npeers; i++)
        if (replog->peers[i].is_listed)
            flush_peer(replog, &replog->peers[i]);
}

/* Returns the longest time between two messages to a peer. It is shorter while this member is in no view, misses the
 * peer, or may be cut off. It will soon continue alone then, so a restored connection must not have to wait for a
 * normal heartbeat. */
static int64_t heartbeat_interval(const struct kap_replog *replog, const struct peer *p)
{
    const bool may_continue_alone = replog->input.isolated_since && view_has(replog, p->contact.process);
    return replog->view.role == ROLE_OUTSIDE || view_is_peer_missing(replog, p) || may_continue_alone
               ? KAP_FAST_HEARTBEAT_NS
               : KAP_HEARTBEAT_NS;
}

void link_tick(struct kap_replog *replog)
{
    for (size_t i = 0; i < replog->npeers; i++) {
        struct peer *p = &replog->peers[i];
        p->link.ticked_at = replog->now;
        if (replog->now >= stalls_at(p))
            resend_by_relay(replog, p);
        if (replog->now - p->link.sent_at >= heartbeat_interval(replog, p))
            p->link.is_header_due = true;
    }
}

static bool has_to_send(const struct peer *p)
{
    return p->link.is_header_due ||
           (p->contact.process && (p->link.out.n || (p->link.unsent && p->link.in_flight_bytes < WINDOW_BYTES)));
}

int64_t link_get_delay(const struct kap_replog *replog, const struct peer *p)
{
    return p->link.first ? replog->now - p->link.first->queued_at : 0;
}

bool link_has_capacity(const struct peer *p)
{
    return p->link.unacked_bytes < WINDOW_BYTES;
}

bool link_is_busy(const struct kap_replog *replog)
{
    for (size_t i = 0; i < replog->npeers; i++) {
        const struct peer *p = &replog->peers[i];
        if (p->is_listed && p->contact.process && replog->now - p->contact.received_at < KAP_S &&
            (p->link.first || p->link.out.n))
            return true;
    }
    return false;
}

int64_t link_deadline(const struct kap_replog *replog)
{
    int64_t at = INT64_MAX;
    for (size_t i = 0; i < replog->npeers; i++) {
        const struct peer *p = &replog->peers[i];
        if (p->is_listed)
            at = KAP_MIN(at, has_to_send(p) ? replog->now
                                            : KAP_MIN(p->link.sent_at + heartbeat_interval(replog, p), stalls_at(p)));
    }
    return at;
}

/* --- Receiving --- */

/* A decoded header. */
struct header {
    /* `from` and `to` are processes. `stream` and `number` identify the packet, where the number 0 means that there is
     * none. `in_stream` and `in_number` acknowledge our packets. */
    uint64_t from, to, stream, number, in_stream, in_number, flags;
    struct status status;
    /* The log entry that all members have, and the one up to which writes are committed. Then the sender's clock, and
     * the latest value of our clock that it has received. */
    uint64_t stable, committed, clock, echo;
};

/* Decodes a header, except for the list that relay.c reads. Returns false if it is invalid. */
static bool get_header(struct reader *r, struct header *h)
{
    get_number(r); /* Skip the type of the message. */
    h->from = get_word(r);
    h->to = get_word(r);
    h->stream = get_number(r);
    h->number = get_number(r);
    h->in_stream = get_number(r);
    h->in_number = get_number(r);
    h->flags = get_number(r);
    const uint64_t role = get_number(r);
    h->status.role = role <= ROLE_LEADER ? (enum role)role : ROLE_OUTSIDE;
    h->status.view_number = get_number(r);
    h->status.leader = get_word(r);
    h->status.is_known = true;
    h->status.last_index = get_number(r);
    h->stable = get_number(r);
    h->committed = get_number(r);
    h->status.data_seconds = get_number(r);
    h->status.points_position = get_signed(r);
    h->status.weight = (struct weight){ h->flags >> WEIGHT_SHIFT, h->flags & HAS_WEIGHT, h->flags & WEIGHT_IS_LONG };
    h->status.health = (struct health_report){ h->flags & HAS_HEALTH, h->flags >> IMPAIRMENTS_SHIFT & IMPAIRMENTS_MASK,
                                               h->flags >> RISKS_SHIFT & IMPAIRMENTS_MASK };
    h->status.awaits_commit = h->flags & AWAITS_COMMIT;
    h->status.finds_link_unusable = h->flags & FINDS_LINK_UNUSABLE;
    h->status.is_full = h->flags & IS_FULL;
    h->status.is_resubmitting = h->flags & IS_RESUBMITTING;
    h->status.view_size = (size_t)get_number(r);
    h->status.is_ready_to_leave = h->flags & IS_READY_TO_LEAVE;
    h->status.is_incomplete = h->flags & IS_INCOMPLETE;
    h->clock = get_number(r);
    h->echo = get_number(r);
    return !r->bad && h->from;
}

/* Moves the unacknowledged packets to a new stream, whose numbers begin at 1. */
static void restart_stream(struct link *l)
{
    l->stream++;
    l->number = 0;
    for (struct packet *packet = l->first; packet; packet = packet->next)
        packet->number = ++l->number;
}

/* Drops the packets that a header acknowledges, and resends the others if it shows that some were lost. */
static void apply_acknowledgement(struct kap_replog *replog, struct peer *p, const struct header *h)
{
    struct link *l = &p->link;
    const uint64_t acknowledged = h->in_stream == l->stream ? h->in_number : 0;
    const bool has_progress = l->first != l->unsent && l->first->number <= acknowledged;
    while (l->first != l->unsent && l->first->number <= acknowledged)
        drop_packet(l);
    if (has_progress) {
        l->resent_at = l->acknowledged_at = replog->now;
        congestion_note_acknowledgement(replog, p);
    }
    /* The peer has forgotten packets that it had acknowledged, because it has talked to a clone of this member. */
    if (l->first && acknowledged + 1 < l->first->number && (int64_t)h->echo > l->acknowledged_at)
        restart_stream(l);
    /* The peer has received a header that we sent after the oldest packet, so that was lost, as when a connection is
     * replaced. Only this evidence causes a resend. A timeout would fill a slow link with copies. */
    if (l->in_flight_bytes && (int64_t)h->echo > KAP_MIN(l->packet_sent_at, l->resent_at) + RESEND_NS)
        resend_packets(replog, p);
}

/* Returns whether the message has the next packet of the peer's stream, and counts it as received if so. Schedules an
 * acknowledgement in any case. */
static bool accept_packet(struct link *l, const struct header *h)
{
    if (h->stream > l->in_stream) {
        l->in_stream = h->stream;
        l->in_number = 0;
    }
    l->is_header_due = true;
    if (h->stream != l->in_stream || h->number != l->in_number + 1)
        return false;
    l->in_number++;
    return true;
}

static void read_parts(struct kap_replog *replog, struct peer *p, struct reader *r)
{
    const uint64_t process = p->contact.process;
    while (r->in.n && !r->bad && p->contact.process == process) {
        const struct kap_str part = get_bytes(r, 1);
        const struct kap_str bytes = get_text(r);
        if (!r->bad)
            replog_dispatch_part(replog, p, (enum part)part.p[0], bytes);
    }
    if (r->bad)
        replog_send_notice(replog, KAP_REPLOG_BAD_MESSAGE, kap_str(p->id), "a message ends too early");
}

/* Resets the link and all state about a peer when it has restarted, or is in contact for the first time. */
static void reset_for_process(struct peer *p, uint64_t process)
{
    join_forget(p);
    p->contact.has_left_cleanly = p->contact.status.is_ready_to_leave;
    p->contact.former_process = p->contact.process;
    p->contact.process = process;
    p->contact.status = (struct status){ 0 };
    p->contact.clock = 0;
    p->contact.echoed_at = 0;
    view_forget(p);
    input_forget(p);
    link_reset(&p->link);
    p->link.in_stream = p->link.in_number = 0;
    p->link.is_header_due = true;
}

static void note_received(struct kap_replog *replog, struct peer *p, const struct header *h, bool direct)
{
    /* Respond at once after a silence. The peer may be about to continue alone, and must not have to wait for a
     * heartbeat. */
    p->link.is_header_due |= replog->now - p->contact.received_at >= KAP_SILENCE_NS;
    p->contact.received_at = replog->now;
    if (direct)
        p->contact.direct_at = replog->now;
    p->contact.clock = KAP_MAX(p->contact.clock, h->clock);
}

/* Applies the status, the echo and the acknowledgement in a header that is addressed to our current process. */
static void note_status(struct kap_replog *replog, struct peer *p, const struct header *h)
{
    p->contact.status = h->status;
    if (h->echo && (int64_t)h->echo <= replog->now) {
        p->contact.last_rtt_ns = replog->now - (int64_t)h->echo;
        p->contact.min_rtt_ns = p->contact.min_rtt_ns ? KAP_MIN(p->contact.min_rtt_ns, p->contact.last_rtt_ns)
                                                      : p->contact.last_rtt_ns;
    }
    p->contact.has_left_cleanly &= h->status.role == ROLE_OUTSIDE;
    const bool is_with_us = h->status.leader == replog->view.leader && h->status.role != ROLE_OUTSIDE;
    /* An echo extends the lease only if the peer follows our leader or is joining us. A joining member goes nowhere
     * else as long as it receives our messages. */
    if (is_with_us || p->join.admission_index || sync_receives_log(p))
        p->contact.echoed_at = KAP_MAX(p->contact.echoed_at, KAP_MIN((int64_t)h->echo, replog->now));
    if (is_with_us && h->status.view_number == replog->view.number)
        view_confirm(replog, p);
    const bool was_unusable = congestion_is_found_here(replog, p);
    apply_acknowledgement(replog, p, h);
    /* The peer and its followers wait for the end of that report before they join. */
    if (was_unusable && !congestion_is_found_here(replog, p))
        for (size_t i = 0; i < replog->npeers; i++)
            link_schedule_header(&replog->peers[i]);
    if (replog->view.role == ROLE_FOLLOWER && replog->view.leader == h->from &&
        h->status.view_number == replog->view.number)
        log_trim(replog, h->stable);
}

void link_receive(struct kap_replog *replog, struct peer *p, struct kap_str bytes, bool direct)
{
    struct reader r = { .in = bytes };
    struct header h = { 0 };
    if (!get_header(&r, &h)) {
        replog_send_notice(replog, KAP_REPLOG_BAD_MESSAGE, kap_str(p->id), "a message cannot be read");
        return;
    }
    /* Ignore a late message from before the peer's restart. But if the newer process has fallen silent, it may have
     * been a clone, and the former one is still running. */
    if (h.from == p->contact.former_process && replog->now - p->contact.received_at < KAP_TAKEOVER_NS)
        return;
    if (h.from != p->contact.process)
        reset_for_process(p, h.from);
    note_received(replog, p, &h, direct);
    relay_get_reached(replog, p, &r);
    if (h.to != replog->process) {
        /* The peer knows an earlier process of this member, or none. Our header gives it the current one. */
        p->link.is_header_due = true;
        return;
    }
    note_status(replog, p, &h);
    if (h.number && accept_packet(&p->link, &h))
        read_parts(replog, p, &r);
    input_note_status(replog, p, h.committed);
}
