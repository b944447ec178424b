/* Makes a member stand back while a working view exists that it cannot join (health.h). For example, a firewall blocks
 * its RPC port, but gossip and the clients still reach it. In a view of its own it would send alerts from its share of
 * the data.
 *
 * A member sends *beacons* while gossip reaches a peer that the log does not. A beacon has the *rank* of the sender's
 * view. A leader gives up its view for one of a higher rank, and a member outside of a view begins none.
 *
 * Three rules make sure that some member always sends:
 * - Ranks have a total order, so the highest view continues.
 * - Only new beacons count. If their sender fails or stands back itself, the others continue after KAP_TAKEOVER_NS.
 * - A view must work. It has no rank if it is no majority, and is slow or cannot read or deliver. It is also ignored if
 * data keep arriving only at the member that stands back, whose clients then know no other member.
 *
 * internal/health.h describes the structs and the standing_back_*() functions, and health.h the kap_replog_*()
 * functions. */
#include "protocol/replicated_log/impl.h"

/* Beacons must have arrived for this long before they count. After a partition, gossip may recover some seconds before
 * the connections do, and the views must then be compared by their data (view.c). */
#define TRUSTED_AFTER_NS (5 * KAP_S)
/* Replaces TRUSTED_AFTER_NS while the sender is still in our view. This member then stands back at the moment when it
 * would continue alone, so it acknowledges no write that the others lack. */
#define TRUSTED_IN_VIEW_AFTER_NS KAP_S
/* A view does not work if it has delivered nothing for this long despite its attempts. */
#define NOT_WORKING_NS (15 * KAP_S)

static bool has_fresh_beacon(const struct kap_replog *d, const struct peer *p)
{
    return p->is_listed && p->standing_back.received_at && d->now - p->standing_back.received_at < KAP_TAKEOVER_NS;
}

/* Returns whether the peer is in our view, and exchanges messages with this member in both directions. */
static bool is_with_us(const struct kap_replog *d, const struct peer *p)
{
    return view_has(d, p->contact.process) && d->now - p->contact.echoed_at < KAP_LEASE_NS;
}

/* --- Sending beacons --- */

/* Updates since when this member leads, and since when all its attempts to deliver have failed. */
static void watch_own_work(struct kap_replog *d)
{
    if (d->view.role != ROLE_LEADER)
        d->standing_back.leads_since_ns = INT64_MAX;
    else if (d->standing_back.leads_from != d->view.leads_from)
        d->standing_back.leads_since_ns = d->now + d->input.ahead_ns;
    d->standing_back.leads_from = d->view.role == ROLE_LEADER ? d->view.leads_from : 0;
    if (d->stats.delivered != d->standing_back.delivered || d->stats.pending == 0)
        d->standing_back.failing_since = 0;
    else if (d->stats.failed != d->standing_back.failed && !d->standing_back.failing_since)
        d->standing_back.failing_since = d->now;
    d->standing_back.delivered = d->stats.delivered;
    d->standing_back.failed = d->stats.failed;
}

/* Returns whether other members may rely on this one's view, in which `size` members respond. The fault that has cut
 * off a minority may also keep it from its work. */
static bool is_view_working(const struct kap_replog *d, size_t size)
{
    if (d->view.role == ROLE_OUTSIDE || d->view.is_leaving)
        return false;
    const bool cannot_deliver = d->standing_back.failing_since &&
                                d->now - d->standing_back.failing_since > NOT_WORKING_NS;
    return 2 * size > d->nlisted + 1 || !(cannot_deliver || health_make_report(d).impairments > KAP_IMPAIRED_DISK);
}

/* Returns the size with which our beacon ranks our view, or 0 for no rank. A rank is given only in response to the
 * beacons of a peer. If gossip works in one direction only, it soon declares that peer failed, and our beacons end. The
 * peer would stand back for some seconds, and then continue with a gap in its data. */
static size_t count_ranked_members(const struct kap_replog *d)
{
    size_t size = 1;
    bool is_asked = false;
    for (const struct peer *p = d->peers; p < d->peers + d->npeers; p++) {
        size += is_with_us(d, p);
        is_asked |= has_fresh_beacon(d, p) && !is_with_us(d, p);
    }
    return is_asked && is_view_working(d, size) ? size : 0;
}

static void update_beacon(struct kap_replog *d)
{
    if (d->now - d->standing_back.updated_at < KAP_HEARTBEAT_NS)
        return;
    struct kap_buf *b = &d->standing_back.beacon;
    bool is_needed = false;
    for (const struct peer *p = d->peers; p < d->peers + d->npeers; p++)
        is_needed |= p->is_listed && p->is_gossiping && !is_with_us(d, p);
    kap_buf_reset(b);
    if (!is_needed)
        return;
    d->standing_back.updated_at = d->now;
    put_number(b, (uint64_t)(d->now / KAP_MS));
    put_number(b, count_ranked_members(d));
    put_signed(b, d->standing_back.leads_since_ns);
    put_number(b, d->input.data_seconds);
    put_number(b, d->standing_back.is_active);
}

struct kap_str kap_replog_get_beacon(const struct kap_replog *d)
{
    return kap_buf_str(&d->standing_back.beacon);
}

/* --- Receiving beacons --- */

static bool decode_beacon(struct kap_str bytes, struct beacon *ret)
{
    struct reader r = { .in = bytes };
    ret->serial = get_number(&r);
    ret->size = get_number(&r);
    ret->leads_since_ns = get_signed(&r);
    ret->data_seconds = get_number(&r);
    ret->stands_back = get_number(&r) != 0;
    return !r.bad;
}

void kap_replog_receive_beacon(struct kap_replog *d, struct kap_str member, struct kap_str bytes)
{
    struct peer *p = peer_by_id(d, member);
    struct beacon beacon;
    if (!p || !decode_beacon(bytes, &beacon) || beacon.serial == p->standing_back.beacon.serial)
        return;
    replog_enter_with_work(d);
    if (!has_fresh_beacon(d, p))
        p->standing_back = (struct peer_standing_back){ .first_at = d->now };
    const int64_t wait_ns = view_has(d, p->contact.process) ? TRUSTED_IN_VIEW_AFTER_NS : TRUSTED_AFTER_NS;
    p->standing_back.is_trusted |= d->now - p->standing_back.first_at >= wait_ns;
    if (beacon.size && beacon.data_seconds != p->standing_back.beacon.data_seconds)
        d->standing_back.sole_data_since = d->standing_back.needed_at = 0;
    p->standing_back.beacon = beacon;
    p->standing_back.received_at = d->now;
}

bool standing_back_is_reported_by(const struct kap_replog *d, const struct peer *p)
{
    return has_fresh_beacon(d, p) && p->standing_back.beacon.stands_back && !is_with_us(d, p);
}

/* --- The decision --- */

void standing_back_note_data(struct kap_replog *d)
{
    if (!d->standing_back.is_active)
        return;
    if (!d->standing_back.sole_data_since)
        d->standing_back.sole_data_since = d->now;
    /* The other view may have got the same data just now, so its next beacons are awaited. */
    if (d->now - d->standing_back.sole_data_since >= SOLE_DATA_NS && !d->standing_back.needed_at)
        d->standing_back.needed_at = d->now + KAP_FRESH_NS;
}

/* Returns whether the peer's view ranks above ours. The larger one does, and then the one whose leader has led for
 * longer, as that member has all acknowledged writes. */
static bool ranks_higher(const struct kap_replog *d, const struct peer *p)
{
    const struct beacon *b = &p->standing_back.beacon;
    if (!has_fresh_beacon(d, p) || b->size == 0 || view_has(d, p->contact.process))
        return false;
    if (b->size != d->view.n)
        return b->size > d->view.n;
    if (b->leads_since_ns != d->standing_back.leads_since_ns)
        return b->leads_since_ns < d->standing_back.leads_since_ns;
    return strcmp(p->id, d->self) < 0;
}

bool standing_back_knows_better_view(const struct kap_replog *d)
{
    bool found = false;
    for (const struct peer *p = d->peers; p < d->peers + d->npeers; p++)
        found |= ranks_higher(d, p);
    return found && !(d->standing_back.needed_at && d->now >= d->standing_back.needed_at);
}

/* Returns a peer whose view ranks higher and cannot be joined, as no message of the log has made the round trip to it
 * for some seconds. Returns NULL if there is none. */
static const struct peer *find_unreachable_better(const struct kap_replog *d)
{
    for (const struct peer *p = d->peers; p < d->peers + d->npeers; p++) {
        const bool has_round_trip = p->contact.status.is_known && peer_liveness(d, p) < KAP_FAILED &&
                                    d->now - p->contact.received_at + p->contact.last_rtt_ns < KAP_HEARD_AGAIN_NS;
        /* The last beacon of a leader that has failed must not end the view of its successor. */
        const bool is_alive = kap_liveness_of(&p->failure, p->standing_back.received_at, d->now) == KAP_HEARD;
        if (ranks_higher(d, p) && p->standing_back.is_trusted && is_alive && !has_round_trip)
            return p;
    }
    return NULL;
}

void standing_back_tick(struct kap_replog *d)
{
    watch_own_work(d);
    /* A follower leaves the decision to its leader. If that stands back, the follower takes over and decides too. */
    const bool decides = d->view.role == ROLE_LEADER || d->view.role == ROLE_OUTSIDE;
    const bool should_stand_back = decides && standing_back_knows_better_view(d);
    const struct peer *better = should_stand_back && !d->standing_back.is_active ? find_unreachable_better(d) : NULL;
    if (better) {
        d->standing_back.is_active = true;
        replog_send_notice(d, KAP_REPLOG_STANDS_BACK, kap_str(better->id), "");
        if (d->view.role == ROLE_LEADER)
            view_yield(d, "the others work without this member");
    }
    d->standing_back.is_active &= should_stand_back && d->view.role == ROLE_OUTSIDE;
    if (d->view.n > d->nlisted)
        d->standing_back.sole_data_since = d->standing_back.needed_at = 0;
    update_beacon(d);
}

void standing_back_done(struct kap_replog *d)
{
    kap_buf_done(&d->standing_back.beacon);
}
