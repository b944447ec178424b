/* Counts which members are with this one, and which are absent. An *absent* member may be working in another *view*
 * (list of members that share one leader and log), so this member may have only a part of the data.
 *
 * Two decisions use the count. input.c delays or refuses writes while most members have recently become absent. And the
 * driver withholds the results of its tasks while this side of a partition is the smaller one.
 *
 * internal/view.h describes struct presence and the presence_*() functions, and replog.h kap_replog_get_side(). */
#include "protocol/replicated_log/impl.h"

/* Where a peer is, as far as this member knows. */
enum whereabouts {
    PEER_WITH_US, /* The peer is in our view, and responds. */
    PEER_OUTSIDE, /* The peer responds, and is in no view. */
    PEER_STOPPED, /* The peer is down or leaving. */
    PEER_ABSENT,
};

/* Returns whether a follower may have moved on to another leader: it has a later view, has missed our messages for
 * longer than any lease, or has not responded since we became isolated. After a cut, its messages may arrive here long
 * before ours reach it, and before those of the next leader arrive. If they ended our isolation, our tasks would run
 * ahead without the writes of the others. */
static bool may_have_left(const struct kap_replog *replog, const struct peer *p)
{
    const struct status *s = &p->contact.status;
    const bool has_later_view = s->role != ROLE_OUTSIDE && s->leader != replog->process &&
                                s->view_number > replog->view.leads_from;
    const int64_t expected_echo_at = KAP_MAX(replog->input.isolated_since, replog->now - KAP_SLOW_LEASE_NS);
    return replog->view.role == ROLE_LEADER && (has_later_view || p->contact.echoed_at < expected_echo_at);
}

static enum whereabouts locate_peer(const struct kap_replog *replog, const struct peer *p)
{
    const struct status *s = &p->contact.status;
    const bool is_live = p->contact.process && replog->now - p->contact.received_at < KAP_SILENCE_NS;
    if (is_live && view_has(replog, p->contact.process) && !may_have_left(replog, p))
        return PEER_WITH_US;
    if (peer_liveness(replog, p) == KAP_DOWN || s->is_ready_to_leave)
        return PEER_STOPPED;
    /* A peer that has not stated its role yet has just started. But if we are isolated, it may lead another view. */
    const bool is_outside = s->is_known ? s->role == ROLE_OUTSIDE : !replog->input.isolated_since;
    return is_live && is_outside ? PEER_OUTSIDE : PEER_ABSENT;
}

/* Returns whether a peer has been absent for so short a time that this member may have lost its own network. */
static bool is_recently_absent(const struct kap_replog *replog, const struct peer *p, enum whereabouts where)
{
    return p->is_listed && where == PEER_ABSENT && replog->now - p->presence.accounted_for_at < KAP_CUT_OFF_NS;
}

void presence_count(struct kap_replog *replog)
{
    struct presence count = { .with_us = 1 };
    for (struct peer *p = replog->peers; p < replog->peers + replog->npeers; p++) {
        const enum whereabouts where = locate_peer(replog, p);
        if (where != PEER_ABSENT)
            p->presence.accounted_for_at = replog->now;
        if (!p->is_listed)
            continue;
        count.with_us += where == PEER_WITH_US;
        count.outside += where == PEER_OUTSIDE;
        count.absent += where == PEER_ABSENT && p->contact.process;
        count.recently_absent += is_recently_absent(replog, p, where);
    }
    replog->presence = count;
}

void presence_note_listed(const struct kap_replog *replog, struct peer *p)
{
    p->presence.accounted_for_at = replog->now;
}

/* --- Passing the count to a joining member ---
 *
 * A process that has just started cannot know for how long the members that it has not heard have been absent. If it
 * counted from its own start, a rolling restart would make members that are long gone count again, and all running
 * members would refuse writes. So it takes these times from its leader. */

void presence_put_absences(const struct kap_replog *replog, struct kap_buf *b)
{
    for (const struct peer *p = replog->peers; p < replog->peers + replog->npeers; p++) {
        const bool counts = is_recently_absent(replog, p, locate_peer(replog, p));
        put_word(b, p->id_hash);
        put_number(b, (uint64_t)(counts ? replog->now - p->presence.accounted_for_at : KAP_CUT_OFF_NS));
    }
}

void presence_take_absences(struct kap_replog *replog, struct reader *r)
{
    while (r->in.n && !r->bad) {
        const uint64_t id_hash = get_word(r), absent_ns = get_number(r);
        for (struct peer *p = replog->peers; p < replog->peers + replog->npeers && !r->bad; p++)
            if (p->id_hash == id_hash && !p->contact.process)
                p->presence.accounted_for_at = replog->now - (int64_t)KAP_MIN(absent_ns, (uint64_t)KAP_CUT_OFF_NS);
    }
}

/* --- The side of a partition --- */

enum kap_replog_side kap_replog_get_side(const struct kap_replog *replog)
{
    if (replog->view.role == ROLE_OUTSIDE)
        return replog->input.was_partitioned || replog->standing_back.is_active ? KAP_REPLOG_MINORITY
                                                                                : KAP_REPLOG_MAJORITY;
    if (replog->view.role == ROLE_FOLLOWER && replog->retraction.is_active)
        return KAP_REPLOG_LOSING;
    const size_t present = replog->presence.with_us + replog->presence.outside;
    if (replog->view.stronger_since || replog->presence.absent > present)
        return KAP_REPLOG_MINORITY;
    return replog->presence.absent == present ? KAP_REPLOG_HALF : KAP_REPLOG_MAJORITY;
}
