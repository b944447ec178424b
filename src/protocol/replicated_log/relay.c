/* Forwards messages of the replicated log through a third member, when two members do not reach each other or their
 * connection stalls. One broken connection then does not split the cluster.
 *
 * Each header lists the members that its sender reaches directly, and the relay is chosen from these lists. A relayed
 * message is MESSAGE_RELAYED, the IDs of the recipient and the sender, and the original message. It takes one extra hop
 * at most. The direct path is used as well, and link.c drops the duplicate.
 *
 * internal/link.h describes the exported functions. relay_send() sends a message directly and, if necessary, through a
 * relay. relay_receive() reads or forwards a relayed message. relay_put_reached() and relay_get_reached() encode and
 * decode the list in a header. */
#include "protocol/replicated_log/impl.h"

/* A peer counts as directly reachable for this long after its last direct message. */
#define REACHABLE_NS (1500 * KAP_MS)
/* Messages are relayed for this long after a stall, as a connection that has lost packets will probably lose more. */
#define STALLED_NS KAP_S

static bool is_reachable(const struct kap_replog *replog, const struct peer *p)
{
    return p->contact.direct_at && replog->now - p->contact.direct_at < REACHABLE_NS;
}

static bool is_stalled(const struct kap_replog *replog, const struct peer *p)
{
    return p->relay.stalled_at && replog->now - p->relay.stalled_at < STALLED_NS;
}

static size_t peer_slot(const struct kap_replog *replog, const struct peer *p)
{
    return (size_t)(p - replog->peers);
}

/* Returns a peer that we reach directly and without delay, and that reaches `to`. Returns NULL if there is none, or the
 * direct connection works. */
static struct peer *find_relay(struct kap_replog *replog, const struct peer *to)
{
    if ((is_reachable(replog, to) && !is_stalled(replog, to)) || !has_rule(replog, KAP_REPLOG_RELAY))
        return NULL;
    for (size_t i = 0; i < replog->npeers; i++) {
        struct peer *p = &replog->peers[i];
        if (p != to && p->is_listed && is_reachable(replog, p) && link_get_delay(replog, p) < KAP_SILENCE_NS &&
            p->relay.reached_peers >> peer_slot(replog, to) & 1)
            return p;
    }
    return NULL;
}

void relay_send(struct kap_replog *replog, struct peer *to, struct kap_str bytes, bool was_sent)
{
    const struct peer *via = find_relay(replog, to);
    if (!was_sent)
        /* Send directly even if the peer seems unreachable, to find out when it can be reached again. */
        replog->io.send(replog->io.send_ctx, kap_str(to->id), bytes);
    if (!via)
        return;
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    kap_buf_addc(&b, MESSAGE_RELAYED);
    put_text(&b, kap_str(to->id));
    put_text(&b, replog->config.self);
    kap_buf_add(&b, bytes);
    replog->io.send(replog->io.send_ctx, kap_str(via->id), kap_buf_str(&b));
}

void relay_note_stall(struct kap_replog *replog, struct peer *p)
{
    p->relay.stalled_at = replog->now;
}

void relay_receive(struct kap_replog *replog, struct kap_str bytes)
{
    struct reader r = { .in = kap_strn(bytes.p + 1, bytes.n - 1) };
    const struct kap_str to = get_text(&r), from = get_text(&r);
    const bool is_ours = kap_str_eq(to, replog->config.self);
    struct peer *p = peer_by_id(replog, is_ours ? from : to);
    if (r.bad || !p || !p->is_listed)
        return;
    if (is_ours) {
        const uint64_t clock = p->contact.clock;
        link_receive(replog, p, r.in, false);
        /* If this copy arrived before the direct one, our responses use both paths too. If they did so after every
         * relayed message, the two members would keep each other relaying forever. */
        if (p->contact.clock != clock)
            relay_note_stall(replog, p);
    } else if (is_reachable(replog, p))
        replog->io.send(replog->io.send_ctx, to, bytes);
}

/* The list has hashes of member IDs, and not the random numbers that identify a member's current run. After a restart,
 * two members that do not reach each other do not know those numbers. */
void relay_put_reached(const struct kap_replog *replog, struct kap_buf *b)
{
    size_t n = 0;
    for (size_t i = 0; i < replog->npeers; i++)
        n += is_reachable(replog, &replog->peers[i]);
    put_number(b, n);
    for (size_t i = 0; i < replog->npeers; i++)
        if (is_reachable(replog, &replog->peers[i]))
            put_word(b, replog->peers[i].id_hash);
}

void relay_get_reached(struct kap_replog *replog, struct peer *p, struct reader *r)
{
    p->relay.reached_peers = 0;
    for (uint64_t n = get_number(r); n > 0 && !r->bad; n--) {
        const uint64_t id_hash = get_word(r);
        for (size_t i = 0; i < replog->npeers; i++)
            if (replog->peers[i].id_hash == id_hash)
                p->relay.reached_peers |= (unsigned __int128)1 << i;
    }
}
