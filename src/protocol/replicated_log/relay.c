#include "protocol/replicated_log/impl.h"

#define REACHABLE_NS (1500 * KAP_MS) /* since the last message that came directly */
#define STALLED_NS KAP_S             /* a connection that lost packets will probably lose more */

static bool is_reachable(const struct kap_replog *d, const struct peer *p)
{
    return p->contact.direct_at && d->now - p->contact.direct_at < REACHABLE_NS;
}

static bool is_stalled(const struct kap_replog *d, const struct peer *p)
{
    return p->relay.stalled_at && d->now - p->relay.stalled_at < STALLED_NS;
}

static size_t peer_slot(const struct kap_replog *d, const struct peer *p)
{
    return (size_t)(p - d->peers);
}

/* A member that both sides hear; NULL: there is none, or none is needed. */
static struct peer *find_relay(struct kap_replog *d, const struct peer *to)
{
    if ((is_reachable(d, to) && !is_stalled(d, to)) || !has_rule(d, KAP_REPLOG_RELAY))
        return NULL;
    for (size_t i = 0; i < d->npeers; i++) {
        struct peer *p = &d->peers[i];
        if (p != to && p->is_listed && is_reachable(d, p) && p->relay.reached_peers >> peer_slot(d, to) & 1)
            return p;
    }
    return NULL;
}

void relay_send(struct kap_replog *d, struct peer *to, struct kap_str bytes, bool was_sent)
{
    const struct peer *via = find_relay(d, to);
    if (!was_sent)
        /* also if it was not heard, to find out whether it can be reached */
        d->io.send(d->io.ctx, kap_str(to->id), bytes);
    if (!via)
        return;
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    kap_buf_addc(&b, MESSAGE_RELAYED);
    put_text(&b, kap_str(to->id));
    put_text(&b, d->config.self);
    kap_buf_add(&b, bytes);
    d->io.send(d->io.ctx, kap_str(via->id), kap_buf_str(&b));
}

void relay_note_stall(struct kap_replog *d, struct peer *p)
{
    p->relay.stalled_at = d->now;
}

void relay_receive(struct kap_replog *d, struct kap_str bytes)
{
    struct reader r = { .in = kap_strn(bytes.p + 1, bytes.n - 1) };
    const struct kap_str to = get_text(&r), from = get_text(&r);
    const bool is_ours = kap_str_eq(to, d->config.self);
    struct peer *p = peer_by_id(d, is_ours ? from : to);
    if (r.bad || !p || !p->is_listed)
        return;
    if (is_ours) {
        const uint64_t clock = p->contact.clock;
        link_receive(d, p, r.in, false);
        /* The answer uses both paths too if this one was the faster. Otherwise both members would go on doing so forever. */
        if (p->contact.clock != clock)
            relay_note_stall(d, p);
    } else if (is_reachable(d, p))
        d->io.send(d->io.ctx, to, bytes);
}

/* It names members and not their processes: after a restart, two members that do not reach each other do not know these. */
void relay_put_reached(const struct kap_replog *d, struct kap_buf *b)
{
    size_t n = 0;
    for (size_t i = 0; i < d->npeers; i++)
        n += is_reachable(d, &d->peers[i]);
    put_number(b, n);
    for (size_t i = 0; i < d->npeers; i++)
        if (is_reachable(d, &d->peers[i]))
            put_word(b, d->peers[i].id_hash);
}

void relay_get_reached(struct kap_replog *d, struct peer *p, struct reader *r)
{
    p->relay.reached_peers = 0;
    for (uint64_t n = get_number(r); n > 0 && !r->bad; n--) {
        const uint64_t id_hash = get_word(r);
        for (size_t i = 0; i < d->npeers; i++)
            if (d->peers[i].id_hash == id_hash)
                p->relay.reached_peers |= (unsigned __int128)1 << i;
    }
}
