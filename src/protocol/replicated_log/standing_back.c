/* Makes a member stand back while a majority works in a view that it cannot join (health.h). For example, a firewall
 * blocks its RPC port, but gossip and the clients still reach it. In a view of its own it would send alerts from its
 * share of the data. So it refuses writes instead, and its clients turn to the majority.
 *
 * A member sends *beacons* while gossip reaches a peer that the log does not. They say whether the sender is in a
 * majority. Standing back must not cost an alert, so it ends in two cases:
 * - No new beacon of a majority has arrived for KAP_TAKEOVER_NS.
 * - A client knows no other member. To find that out, this member's beacons list some series whose points it has
 *   refused, and the beacons of the majority confirm those that it receives too.
 *
 * internal/health.h describes the structs and the standing_back_*() functions, and health.h the kap_replog_*()
 * functions. */
#include "protocol/replicated_log/impl.h"

/* Beacons must have arrived for this long before they count. After a partition, gossip may recover some seconds before
 * the connections do, and the views must then be compared by their data (view.c). */
#define TRUSTED_AFTER_NS (5 * KAP_S)
/* A member resumes its work if the majority has not confirmed a refused series within this time. An agent commonly
 * repeats a write after 10 s, and that attempt should succeed. */
#define CONFIRMED_WITHIN_NS (7 * KAP_S)

static bool has_fresh_beacon(const struct kap_replog *replog, const struct peer *p)
{
    return p->is_listed && p->standing_back.received_at && replog->now - p->standing_back.received_at < KAP_TAKEOVER_NS;
}

/* Returns whether the peer is in our view, and exchanges messages with this member in both directions. */
static bool is_with_us(const struct kap_replog *replog, const struct peer *p)
{
    return view_has(replog, p->contact.process) && replog->now - p->contact.echoed_at < KAP_LEASE_NS;
}

static bool is_majority(const struct kap_replog *replog, uint64_t members)
{
    return members > (replog->nlisted + 1) / 2;
}

/* --- Refused series --- */

static struct kap_str series_as_str(const uint32_t *series)
{
    return kap_strn((const char *)series, sizeof *series);
}

void kap_replog_note_refused_series(struct kap_replog *replog, uint32_t series)
{
    struct standing_back *s = &replog->standing_back;
    if (!s->is_active || s->nrefused == BEACON_SERIES_MAX || kap_map_get(s->confirmed, series_as_str(&series)))
        return;
    for (size_t i = 0; i < s->nrefused; i++)
        if (s->refused[i].series == series)
            return;
    s->refused[s->nrefused++] = (struct refused_series){ series, replog->now };
}

int64_t standing_back_get_unconfirmed_age(const struct kap_replog *replog)
{
    return replog->standing_back.nrefused ? replog->now - replog->standing_back.refused[0].refused_at : 0;
}

/* Notes that the majority receives a series, so that this member may go on refusing it. */
static void confirm_series(struct standing_back *s, uint32_t series)
{
    size_t n = 0;
    for (size_t i = 0; i < s->nrefused; i++)
        if (s->refused[i].series != series)
            s->refused[n++] = s->refused[i];
    if (n < s->nrefused)
        kap_map_put(s->confirmed, series_as_str(&series), s);
    s->nrefused = n;
}

/* Appends to a beacon the series that other members have refused, and that our view receives. */
static void put_confirmations(const struct kap_replog *replog, struct kap_buf *b)
{
    const struct kap_replog_reader *reader = &replog->input.reader;
    size_t n = 0;
    for (const struct peer *p = replog->peers; p < replog->peers + replog->npeers; p++) {
        if (!reader->receives_series || !standing_back_is_reported_by(replog, p))
            continue;
        const struct beacon *theirs = &p->standing_back.beacon;
        for (size_t i = 0; i < theirs->nseries; i++)
            if (reader->receives_series(reader->ctx, theirs->series[i]) && n++ < BEACON_SERIES_MAX)
                put_number(b, theirs->series[i]);
    }
}

/* --- Sending beacons --- */

/* Returns the size of our view if other members should stand back for it, and otherwise 0. A size is given only in
 * response to the beacons of a peer. If gossip works in one direction only, it soon declares that peer failed, and our
 * beacons end. The peer would stand back for some seconds, and then continue with a gap in its data. */
static size_t count_majority(const struct kap_replog *replog)
{
    size_t size = 1;
    bool is_asked = false;
    for (const struct peer *p = replog->peers; p < replog->peers + replog->npeers; p++) {
        size += is_with_us(replog, p);
        is_asked |= has_fresh_beacon(replog, p) && !is_with_us(replog, p);
    }
    return is_asked && !replog->view.is_leaving && is_majority(replog, size) ? size : 0;
}

static void update_beacon(struct kap_replog *replog)
{
    struct standing_back *s = &replog->standing_back;
    if (replog->now - s->updated_at < KAP_HEARTBEAT_NS)
        return;
    bool is_wanted = false;
    for (const struct peer *p = replog->peers; p < replog->peers + replog->npeers; p++)
        is_wanted |= p->is_listed && p->is_gossiping && !is_with_us(replog, p);
    kap_buf_reset(&s->beacon);
    if (!is_wanted)
        return;
    s->updated_at = replog->now;
    put_number(&s->beacon, (uint64_t)(replog->now / KAP_MS));
    put_number(&s->beacon, count_majority(replog));
    /* The next two numbers are padding, which Kapacitor 0.7.0 expects. */
    put_signed(&s->beacon, 0);
    put_number(&s->beacon, 0);
    put_number(&s->beacon, s->is_active);
    for (size_t i = 0; i < s->nrefused; i++)
        put_number(&s->beacon, s->refused[i].series);
    if (!s->is_active)
        put_confirmations(replog, &s->beacon);
}

struct kap_str kap_replog_get_beacon(const struct kap_replog *replog)
{
    return kap_buf_str(&replog->standing_back.beacon);
}

/* --- Receiving beacons --- */

static bool decode_beacon(struct kap_str bytes, struct beacon *ret)
{
    struct reader r = { .in = bytes };
    *ret = (struct beacon){ .serial = get_number(&r) };
    ret->size = get_number(&r);
    get_signed(&r); /* Skip the two numbers of padding. */
    get_number(&r);
    ret->stands_back = get_number(&r) != 0;
    while (r.in.n && !r.bad && ret->nseries < BEACON_SERIES_MAX)
        ret->series[ret->nseries++] = (uint32_t)get_number(&r);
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
    /* If the peer was in our view a moment ago, there was no partition whose data would have to be compared. Waiting
     * would let this member acknowledge writes that the majority lacks. */
    const bool was_in_view = p->view.confirmed_at > p->listed_at &&
                             replog->now - p->view.confirmed_at < KAP_SLOW_LEASE_NS;
    p->standing_back.is_trusted |= was_in_view || replog->now - p->standing_back.first_at >= TRUSTED_AFTER_NS;
    for (size_t i = 0; i < beacon.nseries && is_majority(replog, beacon.size); i++)
        confirm_series(&replog->standing_back, beacon.series[i]);
    p->standing_back.beacon = beacon;
    p->standing_back.received_at = replog->now;
}

void standing_back_forget_beacons(struct peer *p)
{
    p->standing_back = (struct peer_standing_back){ 0 };
}

bool standing_back_is_reported_by(const struct kap_replog *replog, const struct peer *p)
{
    return has_fresh_beacon(replog, p) && p->standing_back.beacon.stands_back && !is_with_us(replog, p);
}

/* --- The decision --- */

bool kap_replog_stands_back(const struct kap_replog *replog)
{
    return replog->standing_back.is_active;
}

bool standing_back_is_separated_from(const struct kap_replog *replog, const struct peer *p)
{
    const bool has_round_trip = p->contact.status.is_known && peer_liveness(replog, p) < KAP_FAILED &&
                                replog->now - p->contact.received_at + p->contact.last_rtt_ns < KAP_HEARD_AGAIN_NS;
    /* The last beacon of a leader that has failed must not end the view of its successor. */
    const bool is_alive = kap_liveness_of(&p->failure, p->standing_back.received_at, replog->now) == KAP_HEARD;
    return p->is_listed && p->standing_back.is_trusted && is_alive && !view_has(replog, p->contact.process) &&
           (!has_round_trip || congestion_blocks_link(replog, p));
}

static bool is_in_other_majority(const struct kap_replog *replog, const struct peer *p)
{
    return has_fresh_beacon(replog, p) && is_majority(replog, p->standing_back.beacon.size) &&
           !view_has(replog, p->contact.process);
}

bool standing_back_defers_to_majority(const struct kap_replog *replog)
{
    bool found = false;
    for (const struct peer *p = replog->peers; p < replog->peers + replog->npeers; p++)
        found |= is_in_other_majority(replog, p);
    return found && !is_majority(replog, replog->view.n) && !replog->standing_back.is_needed;
}

/* Returns whether this member has acknowledged writes that the majority may lack, and has yet to send their events. */
static bool has_own_events(const struct kap_replog *replog)
{
    return replog->input.has_minority_commit && replog->pending.oldest;
}

/* Begins to stand back if the log does not reach some member of the majority. */
static void begin_if_separated(struct kap_replog *replog)
{
    for (const struct peer *p = replog->peers; p < replog->peers + replog->npeers; p++) {
        if (!is_in_other_majority(replog, p) || !standing_back_is_separated_from(replog, p))
            continue;
        replog->standing_back.is_active = true;
        replog_send_notice(replog, KAP_REPLOG_STANDS_BACK, kap_str(p->id), "");
        if (replog->view.role == ROLE_LEADER)
            view_yield(replog, "the others work without this member");
        return;
    }
}

static void end_standing_back(struct standing_back *s)
{
    s->is_active = false;
    s->nrefused = 0;
    kap_map_free(KAP_STEAL(s->confirmed));
}

void standing_back_tick(struct kap_replog *replog)
{
    struct standing_back *s = &replog->standing_back;
    s->is_needed |= standing_back_get_unconfirmed_age(replog) >= CONFIRMED_WITHIN_NS;
    s->is_needed &= !is_majority(replog, replog->view.n);
    /* A follower leaves the decision to its leader. If that stands back, the follower takes over and decides too. */
    const bool decides = replog->view.role == ROLE_LEADER || replog->view.role == ROLE_OUTSIDE;
    const bool defers = decides && standing_back_defers_to_majority(replog);
    /* After a suspension of this member, its round trips briefly look as long as on a broken link. */
    if (replog->now - replog->ticked_at >= KAP_SILENCE_NS)
        s->waits_until = replog->now + KAP_FRESH_NS;
    if (defers && !s->is_active && replog->now >= s->waits_until && !has_own_events(replog))
        begin_if_separated(replog);
    if (s->is_active && (!defers || replog->view.role != ROLE_OUTSIDE))
        end_standing_back(s);
    if (s->is_active && (!s->confirmed || replog->now - s->confirmed_since > KAP_REPLOG_SERIES_MEMORY_NS)) {
        kap_map_free(s->confirmed);
        s->confirmed = kap_map_new();
        s->confirmed_since = replog->now;
    }
    update_beacon(replog);
}

void standing_back_done(struct kap_replog *replog)
{
    end_standing_back(&replog->standing_back);
    kap_buf_done(&replog->standing_back.beacon);
}
