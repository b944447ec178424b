/* Finds the links that cannot carry the log, so that their members work as in a partition instead of delaying each
 * other. Heartbeats do not show this: they still pass a link that lacks bandwidth or loses large packets.
 *
 * A link is *congested* when data have waited too long for it for several seconds. Its members then leave each other's
 * view (view.c). That relieves the link, so it would seem to have recovered at once. Each leader therefore keeps
 * sending its entries over it as *probes*, which the receiver ignores. The congestion ends when these arrive promptly.
 *
 * internal/link.h describes the exported functions. */
#include "protocol/replicated_log/impl.h"

/* Data that have waited this long for a link are late. A link whose data are late for as long again, or until the
 * follower takes over, is congested. */
#define LATE_NS KAP_FRESH_NS
/* Time without late data makes up for this fraction of it, so a congested link needs 10 s to recover. That spans the
 * pause between two writes of a common agent. */
enum { RECOVERY_DIVISOR = 5 };
/* If fewer bytes than this are late, the cause is the length of the link, and the backlog does not grow. */
enum { BACKLOG_BYTES = 32 << 10 };

static bool is_stuck(const struct kap_replog *replog, const struct peer *p)
{
    return link_get_delay(replog, p) > KAP_TAKEOVER_NS;
}

static bool is_unusable(const struct kap_replog *replog, const struct peer *p)
{
    return p->congestion.is_congested || is_stuck(replog, p);
}

/* The link to the leader of another view stands for the links to its followers, which are idle and therefore untested.
 * These followers would otherwise leave a working view for ours. */
bool congestion_is_found_here(const struct kap_replog *replog, const struct peer *p)
{
    const uint64_t its_leader = p->contact.status.leader;
    if (p->contact.status.role == ROLE_FOLLOWER && its_leader != replog->view.leader &&
        !view_has(replog, p->contact.process))
        for (const struct peer *q = replog->peers; q < replog->peers + replog->npeers; q++)
            if (q->contact.process == its_leader && is_unusable(replog, q))
                return true;
    return is_unusable(replog, p);
}

bool congestion_blocks_link(const struct kap_replog *replog, const struct peer *p)
{
    return congestion_is_found_here(replog, p) || p->contact.status.finds_link_unusable;
}

/* Probes count as late after half of LATE_NS, and pause a little later. So they stay late on a link that is too narrow,
 * but do not pile up. */
bool congestion_wants_probes(const struct kap_replog *replog, const struct peer *p)
{
    return p->is_listed && congestion_blocks_link(replog, p) && link_get_delay(replog, p) < LATE_NS * 3 / 4;
}

static bool has_late_data(const struct kap_replog *replog, const struct peer *p)
{
    const int64_t delay_ns = link_get_delay(replog, p);
    if (congestion_blocks_link(replog, p))
        return delay_ns > LATE_NS / 2;
    /* A member that lacks processor time is the business of health.c, unless its link gets stuck. */
    const bool are_prompt = !((health_make_report(replog).risks | p->contact.status.health.risks) & KAP_IMPAIRED_SPEED);
    return are_prompt && p->link.unacked_bytes >= BACKLOG_BYTES &&
           KAP_MAX(delay_ns, input_get_link_wait(replog, p)) > LATE_NS;
}

/* Returns whether data stay late although the peer responds and nothing was lost recently. After a cut or a suspension
 * they are late too, but then arrive all at once. Such a link must not count as congested, so that its members meet
 * without delay. */
static bool stays_late(const struct peer *p, int64_t until)
{
    return p->congestion.responds_since && until - p->congestion.responds_since > KAP_SILENCE_NS &&
           until - p->link.lost_at > KAP_TAKEOVER_NS;
}

bool congestion_excludes_peer(const struct kap_replog *replog, const struct peer *p)
{
    return p->congestion.is_congested || (is_stuck(replog, p) && stays_late(p, p->contact.received_at));
}

/* Returns whether data have been late for long enough to make the link congested. Heartbeats wait behind them, so a
 * follower may take over a moment before that time has passed. Its former leader must not join it over the same link,
 * as it would give up its tasks for a join that cannot complete. */
static bool is_late_for_too_long(const struct kap_replog *replog, const struct peer *p)
{
    const bool has_taken_over = replog->view.role == ROLE_LEADER && p->contact.status.role == ROLE_LEADER &&
                                view_has(replog, p->contact.process);
    return p->congestion.late_ns >= LATE_NS || has_taken_over;
}

void congestion_note_acknowledgement(struct kap_replog *replog, struct peer *p)
{
    if (p->congestion.is_congested || !is_late_for_too_long(replog, p) || !stays_late(p, replog->now))
        return;
    p->congestion.is_congested = true;
    p->congestion.late_ns = LATE_NS;
    replog_send_notice(replog, KAP_REPLOG_CONGESTED, kap_str(p->id), "");
}

void congestion_tick(struct kap_replog *replog)
{
    /* The time of a suspension says nothing about the links. */
    const int64_t passed_ns = KAP_MIN(replog->now - replog->ticked_at, KAP_HEARTBEAT_NS);
    for (struct peer *p = replog->peers; p < replog->peers + replog->npeers; p++) {
        if (has_late_data(replog, p)) {
            p->congestion.late_ns = KAP_MIN(p->congestion.late_ns + passed_ns, LATE_NS);
            if (!p->congestion.responds_since && p->contact.received_at > replog->ticked_at)
                p->congestion.responds_since = replog->now;
        } else {
            /* Refused points that reach no other member are in no probe, so the link is not really tested. */
            if (standing_back_get_unconfirmed_age(replog) < KAP_FRESH_NS)
                p->congestion.late_ns = KAP_MAX(p->congestion.late_ns - passed_ns / RECOVERY_DIVISOR, 0);
            p->congestion.responds_since = 0;
            p->congestion.is_congested &= p->congestion.late_ns > 0;
        }
    }
}
