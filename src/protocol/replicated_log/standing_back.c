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

static bool has_fresh_beacon(const struct kap_replog *replog, const struct peer *p)
{
    return p->is_listed && p->standing_back.received_at && replog->now - p->standing_back.received_at < KAP_TAKEOVER_NS;
}

/* Returns whether the peer is in our view, and exchanges messages with this member in both directions. */
static bool is_with_us(const struct kap_replog *replog, const struct peer *p)
{
    return view_has(replog, p->contact.process) && replog->now - p->contact.echoed_at < KAP_LEASE_NS;
}

/* --- Sending beacons --- */

/* Updates since when this member leads, and since when all its attempts to deliver have failed. */
static void watch_own_work(struct kap_replog *replog)
{
    if (replog->view.role != ROLE_LEADER)
        replog->standing_back.leads_since_ns = INT64_MAX;
    else if (replog->standing_back.leads_from != replog->view.leads_from)
        replog->standing_back.leads_since_ns = replog->now + replog->input.ahead_ns;
    replog->standing_back.leads_from = replog->view.role == ROLE_LEADER ? replog->view.leads_from : 0;
    if (replog->stats.delivered != replog->standing_back.delivered || replog->stats.pending == 0)
        replog->standing_back.failing_since = 0;
    else if (replog->stats.failed != replog->standing_back.failed && !replog->standing_back.failing_since)
        replog->standing_back.failing_since = replog->now;
    replog->standing_back.delivered = replog->stats.delivered;
    replog->standing_back.failed = replog->stats.failed;
}

/* Returns whether other members may rely on this one's view, in which `size` members respond. The fault that has cut
 * off a minority may also keep it from its work. */
static bool is_view_working(const struct kap_replog *replog, size_t size)
{
    if (replog->view.role == ROLE_OUTSIDE || replog->view.is_leaving)
        return false;
    const bool cannot_deliver = replog->standing_back.failing_since &&
                                replog->now - replog->standing_back.failing_since > NOT_WORKING_NS;
    return 2 * size > replog->nlisted + 1 ||
           !(cannot_deliver || health_make_report(replog).impairments > KAP_IMPAIRED_DISK);
}

/* Returns the size with which our beacon ranks our view, or 0 for no rank. A rank is given only in response to the
 * beacons of a peer. If gossip works in one direction only, it soon declares that peer failed, and our beacons end. The
 * peer would stand back for some seconds, and then continue with a gap in its data. */
static size_t count_ranked_members(const struct kap_replog *replog)
{
    size_t size = 1;
    bool is_asked = false;
    for (const struct peer *p = replog->peers; p < replog->peers + replog->npeers; p++) {
        size += is_with_us(replog, p);
        is_asked |= has_fresh_beacon(replog, p) && !is_with_us(replog, p);
    }
    return is_asked && is_view_working(replog, size) ? size : 0;
}

static void update_beacon(struct kap_replog *replog)
{
    if (replog->now - replog->standing_back.updated_at < KAP_HEARTBEAT_NS)
        return;
    struct kap_buf *b = &replog->standing_back.beacon;
    bool is_needed = false;
    for (const struct peer *p = replog->peers; p < replog->peers + replog->npeers; p++)
        is_needed |= p->is_listed && p->is_gossiping && !is_with_us(replog, p);
    kap_buf_reset(b);
    if (!is_needed)
        return;
    replog->standing_back.updated_at = replog->now;
    put_number(b, (uint64_t)(replog->now / KAP_MS));
    put_number(b, count_ranked_members(replog));
    put_signed(b, replog->standing_back.leads_since_ns);
    put_number(b, replog->input.data_seconds);
    put_number(b, replog->standing_back.is_active);
}

struct kap_str kap_replog_get_beacon(const struct kap_replog *replog)
{
    return kap_buf_str(&replog->standing_back.beacon);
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

void kap_replog_receive_beacon(struct kap_replog *replog, struct kap_str member, struct kap_str bytes)
{
    struct peer *p = peer_by_id(replog, member);
    struct beacon beacon;
    if (!p || !decode_beacon(bytes, &beacon) || beacon.serial == p->standing_back.beacon.serial)
        return;
    replog_enter_with_work(replog);
    if (!has_fresh_beacon(replog, p))
        p->standing_back = (struct peer_standing_back){ .first_at = replog->now };
    const int64_t wait_ns = view_has(replog, p->contact.process) ? TRUSTED_IN_VIEW_AFTER_NS : TRUSTED_AFTER_NS;
    p->standing_back.is_trusted |= replog->now - p->standing_back.first_at >= wait_ns;
    if (beacon.size && beacon.data_seconds != p->standing_back.beacon.data_seconds)
        replog->standing_back.sole_data_since = replog->standing_back.needed_at = 0;
    p->standing_back.beacon = beacon;
    p->standing_back.received_at = replog->now;
}

bool standing_back_is_reported_by(const struct kap_replog *replog, const struct peer *p)
{
    return has_fresh_beacon(replog, p) && p->standing_back.beacon.stands_back && !is_with_us(replog, p);
}

/* --- The decision --- */

void standing_back_note_data(struct kap_replog *replog)
{
    if (!replog->standing_back.is_active)
        return;
    if (!replog->standing_back.sole_data_since)
        replog->standing_back.sole_data_since = replog->now;
    /* The other view may have got the same data just now, so its next beacons are awaited. */
    if (replog->now - replog->standing_back.sole_data_since >= SOLE_DATA_NS && !replog->standing_back.needed_at)
        replog->standing_back.needed_at = replog->now + KAP_FRESH_NS;
}

/* Returns whether the peer's view ranks above ours. The larger one does, and then the one whose leader has led for
 * longer, as that member has all acknowledged writes. */
static bool ranks_higher(const struct kap_replog *replog, const struct peer *p)
{
    const struct beacon *b = &p->standing_back.beacon;
    if (!has_fresh_beacon(replog, p) || b->size == 0 || view_has(replog, p->contact.process))
        return false;
    if (b->size != replog->view.n)
        return b->size > replog->view.n;
    if (b->leads_since_ns != replog->standing_back.leads_since_ns)
        return b->leads_since_ns < replog->standing_back.leads_since_ns;
    return strcmp(p->id, replog->self) < 0;
}

bool standing_back_knows_better_view(const struct kap_replog *replog)
{
    bool found = false;
    for (const struct peer *p = replog->peers; p < replog->peers + replog->npeers; p++)
        found |= ranks_higher(replog, p);
    return found && !(replog->standing_back.needed_at && replog->now >= replog->standing_back.needed_at);
}

/* Returns a peer whose view ranks higher and cannot be joined, as no message of the log has made the round trip to it
 * for some seconds. Returns NULL if there is none. */
static const struct peer *find_unreachable_better(const struct kap_replog *replog)
{
    for (const struct peer *p = replog->peers; p < replog->peers + replog->npeers; p++) {
        const bool has_round_trip = p->contact.status.is_known && peer_liveness(replog, p) < KAP_FAILED &&
                                    replog->now - p->contact.received_at + p->contact.last_rtt_ns < KAP_HEARD_AGAIN_NS;
        /* The last beacon of a leader that has failed must not end the view of its successor. */
        const bool is_alive = kap_liveness_of(&p->failure, p->standing_back.received_at, replog->now) == KAP_HEARD;
        if (ranks_higher(replog, p) && p->standing_back.is_trusted && is_alive && !has_round_trip)
            return p;
    }
    return NULL;
}

void standing_back_tick(struct kap_replog *replog)
{
    watch_own_work(replog);
    /* A follower leaves the decision to its leader. If that stands back, the follower takes over and decides too. */
    const bool decides = replog->view.role == ROLE_LEADER || replog->view.role == ROLE_OUTSIDE;
    const bool should_stand_back = decides && standing_back_knows_better_view(replog);
    const struct peer *better = should_stand_back && !replog->standing_back.is_active ? find_unreachable_better(replog)
                                                                                      : NULL;
    if (better) {
        replog->standing_back.is_active = true;
        replog_send_notice(replog, KAP_REPLOG_STANDS_BACK, kap_str(better->id), "");
        if (replog->view.role == ROLE_LEADER)
            view_yield(replog, "the others work without this member");
    }
    replog->standing_back.is_active &= should_stand_back && replog->view.role == ROLE_OUTSIDE;
    if (replog->view.n > replog->nlisted)
        replog->standing_back.sole_data_since = replog->standing_back.needed_at = 0;
    update_beacon(replog);
}

void standing_back_done(struct kap_replog *replog)
{
    kap_buf_done(&replog->standing_back.beacon);
}
