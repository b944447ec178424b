/* Counts the *weight* of a view (the members that share one leader and log): the points that its log has got since the
 * view last had all members of the cluster. When the two sides of a partition meet, the view with clearly more points
 * continues (view.c), as its tasks have seen more of the data. The leader counts, and its followers copy the result
 * from its messages.
 *
 * The latest seconds do not count yet, and wait in a small ring. A member whose network returns gets the backlog of its
 * clients before it reaches the other members, but its tasks have run without these points.
 *
 * internal/view.h describes the structs and both exported functions. weight_add() counts points on the leader.
 * weight_tick() moves the older seconds into the weight, copies it on a follower, and resets it while the view has all
 * members. */
#include "protocol/replicated_log/impl.h"

/* Returns whether all other members of the cluster are in our view, and have recently confirmed that. */
static bool has_all_members(const struct kap_replog *replog)
{
    size_t confirmed = 0;
    for (const struct peer *p = replog->peers; p < replog->peers + replog->npeers; p++)
        confirmed += p->is_listed && view_has(replog, p->contact.process) &&
                     replog->now - p->view.confirmed_at < KAP_SILENCE_NS;
    return confirmed == replog->nlisted;
}

/* Returns whether a member was added to the cluster since the count began. The count restarts then: a server that was
 * alone has no regular ticks, so its count may be old. */
static bool has_new_member(const struct kap_replog *replog)
{
    for (const struct peer *p = replog->peers; p < replog->peers + replog->npeers; p++)
        if (p->is_listed && p->listed_at > replog->weight.complete_at)
            return true;
    return false;
}

/* Returns the slot of the ring for a second of the monotonic clock. */
static int64_t *find_recent(struct kap_replog *replog, int64_t second)
{
    return &replog->weight.recent[(uint64_t)second % KAP_COUNT(replog->weight.recent)];
}

void weight_add(struct kap_replog *replog, uint32_t points, int64_t arrived_at)
{
    const int64_t second = KAP_MIN(arrived_at / KAP_S, replog->weight.second);
    if (replog->view.role != ROLE_LEADER || replog->view.rival_since)
        return;
    if (replog->weight.second - second < (int64_t)KAP_COUNT(replog->weight.recent))
        *find_recent(replog, second) += points;
    else
        replog->weight.reported.points += points;
}

void weight_tick(struct kap_replog *replog)
{
    const struct peer *leader = view_leader(replog);
    const int64_t second = replog->now / KAP_S;
    if (has_all_members(replog) || has_new_member(replog) || replog->view.role == ROLE_OUTSIDE) {
        replog->weight = (struct weight_count){ .reported.is_known = true,
                                                .complete_at = replog->now,
                                                .second = second };
    } else if (leader && leader->contact.status.role == ROLE_LEADER) {
        replog->weight.reported = leader->contact.status.weight;
    } else if (replog->view.role == ROLE_LEADER && !replog->view.rival_since) {
        /* The weight stands still while the messages of another view arrive, so that both sides compare the same
         * numbers. */
        for (size_t i = 0; i < KAP_COUNT(replog->weight.recent) && replog->weight.second < second; i++) {
            int64_t *oldest = find_recent(replog, ++replog->weight.second);
            replog->weight.reported.points += (uint64_t)*oldest;
            *oldest = 0;
        }
        replog->weight.reported.is_known = true;
        replog->weight.reported.is_long = second - replog->weight.complete_at / KAP_S >= SIGNIFICANT_SECONDS;
    }
    replog->weight.second = second;
}
