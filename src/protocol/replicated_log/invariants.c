/* Checks after each tick that the state of the replicated log (impl.h) is consistent. Only builds with assertions do
 * this. The functions that change a role, write an entry or start a delivery have cheap checks of their own, which the
 * release keeps (base/logging/invariant.h).
 *
 * No message of another member may violate a check. So there is none about the values that messages carry, such as the
 * indexes and output IDs of events.
 *
 * impl.h declares replog_check_invariants(), which runs all these checks. A *view* is the list of members that reach
 * each other, with the leader first. A *pending* event is in the log, and has not been delivered to all its handlers
 * yet. A *proposal* is an event that the leader has not accepted yet. */
#include "protocol/replicated_log/impl.h"

#ifndef NDEBUG
/* Longer lists are not checked to their end, as that would slow down long tests. */
enum { CHECKED_ITEMS_MAX = 500 };

/* --- Roles --- */

/* Checks that this member's role agrees with the members and the leader of its view. */
static void check_view(const struct kap_replog *replog)
{
    const bool is_first = replog->view.n > 0 && replog->view.members[0].process == replog->process;
    switch (replog->view.role) {
    case ROLE_OUTSIDE: assert(replog->view.n == 0 && replog->view.leader == 0); break;
    case ROLE_FOLLOWER: assert(view_has(replog, replog->process) && replog->view.leader != replog->process); break;
    case ROLE_CANDIDATE: assert(view_has(replog, replog->process) && replog->view.leader == replog->process); break;
    case ROLE_LEADER: assert(is_first && replog->view.leader == replog->process); break;
    }
}

/* A leader writes the latest term of its log, and commits only entries that it has. It keeps no event waiting for
 * another member, and withdraws none. */
static void check_leader(const struct kap_replog *replog)
{
    assert(replog->log.nterms > 0);
    const struct term *term = &replog->log.terms[replog->log.nterms - 1];
    assert(term->leader == replog->process && term->number == replog->view.number);
    assert(term->first_index <= replog->log.last);
    assert(replog->view.confirmed_leader == replog->process);
    assert(replog->lead.stable_index <= replog->lead.committed_index);
    assert(replog->lead.committed_index <= replog->log.last);
    assert(!replog->proposals.first);
    assert(!replog->retraction.is_active);
}

/* A member that has lost the lead has given up all work of a leader. Otherwise two members would send or append. */
static void check_other_role(const struct kap_replog *replog)
{
    assert(!replog->view.handing_over_since);
    assert(!lead_has_checks(replog));
    assert(replog->view.role != ROLE_OUTSIDE || replog->pending.nin_progress == 0);
    for (const struct peer *p = replog->peers; p < replog->peers + replog->npeers; p++) {
        assert(!p->input.first);
        assert(p->sync.step == SYNC_NONE || (!p->sync.is_from_leader && replog->view.role == ROLE_OUTSIDE));
    }
}

/* A member that stands back is in no view, and only such a member waits for the confirmation of refused series. */
static void check_standing_back(const struct kap_replog *replog)
{
    const struct standing_back *s = &replog->standing_back;
    assert(!s->is_active || replog->view.role == ROLE_OUTSIDE);
    assert(s->is_active == (s->confirmed != NULL));
    assert(s->is_active || s->nrefused == 0);
}

/* --- The log and the links --- */

/* Checks that the terms (the parts of the log that each view wrote) are in order, as joins find the last common entry
 * by them. The entries in memory end with the log or before it. */
static void check_log(const struct kap_replog *replog)
{
    for (size_t i = 1; i < replog->log.nterms; i++)
        assert(replog->log.terms[i].first_index >= replog->log.terms[i - 1].first_index);
    assert((replog->log.oldest == NULL) == (replog->log.newest == NULL));
    assert(!replog->log.newest || (!replog->log.newest->next && replog->log.newest->last <= replog->log.last));
}

/* Checks that the counts of bytes agree with the queue of packets. A count that is too high would stop the link for
 * good. */
static void check_link(const struct link *l)
{
    assert(*l->last == NULL);
    assert((l->first == NULL) == (l->unacked_bytes == 0));
    assert((l->first == l->unsent) == (l->in_flight_bytes == 0));
    assert((l->unsent == NULL) == (l->in_flight_bytes == l->unacked_bytes));
    assert(!l->first || l->first->number <= l->number);
}

static void check_peers(const struct kap_replog *replog)
{
    size_t nlisted = 0;
    for (const struct peer *p = replog->peers; p < replog->peers + replog->npeers; p++) {
        nlisted += p->is_listed;
        check_link(&p->link);
    }
    assert(nlisted == replog->nlisted);
    const struct presence *count = &replog->presence;
    assert(count->with_us + count->outside + KAP_MAX(count->absent, count->recently_absent) <= nlisted + 1);
}

/* --- Writes and events --- */

/* The queue of writes begins with those that the log has, in the order of their entries. A write with a wrong index
 * would be acknowledged before the members have it. */
static void check_writes(const struct kap_replog *replog)
{
    assert(replog->input.committed_index <= replog->log.last);
    assert(replog->input.first ? !replog->input.last->next : !replog->input.last);
    assert(!replog->input.unsent || replog->input.unsent->index == 0);
    uint64_t previous_index = 1;
    bool is_logged = true;
    size_t n = 0;
    for (const struct kap_replog_write *w = replog->input.first; w && n < CHECKED_ITEMS_MAX; w = w->next, n++) {
        is_logged &= w != replog->input.unlogged;
        assert(is_logged ? w->index >= previous_index && w->index <= replog->log.last : w->index == 0);
        previous_index = w->index;
    }
}

/* Each proposal is known to its source, and those from `unsent` on have not been offered to the current leader. */
static void check_proposals(const struct kap_replog *replog)
{
    const struct proposal *older = NULL;
    bool is_unsent = false;
    size_t n = 0;
    for (const struct proposal *p = replog->proposals.first; p; older = p, p = p->newer, n++) {
        is_unsent |= p == replog->proposals.unsent;
        assert(!is_unsent || p->serial == 0);
        assert(p->older == older);
        assert(p->source->first && (p->next || p->source->first->last == p));
    }
    assert(is_unsent == (replog->proposals.unsent != NULL));
    assert(older == replog->proposals.last && n == replog->stats.proposals);
}

/* Checks that an unfinished delivery is in the queue of its alert and handler. Otherwise it would never start. */
static void check_delivery(const struct pending_delivery *delivery)
{
    const struct delivery_queues *all = delivery->event->alert_queue->queues;
    assert(all && all->npending > 0);
    const struct delivery_queue *queue = all->v;
    while (queue < all->v + all->n && queue->handler != delivery->handler)
        queue++;
    assert(queue < all->v + all->n && queue->first);
    const struct pending_delivery *next = delivery->next;
    assert(next || queue->last == &delivery->next);
    assert(!next || (next->handler == delivery->handler && next->state != DELIVERY_DONE));
}

/* Checks that a pending event has a delivery that has not ended. Returns the number of its deliveries in progress. */
static size_t check_deliveries(const struct pending_event *e)
{
    size_t nremaining = 0, nin_progress = 0;
    for (const struct pending_delivery *delivery = e->deliveries; delivery < e->deliveries + e->ndeliveries;
         delivery++) {
        if (delivery->state == DELIVERY_DONE)
            continue;
        check_delivery(delivery);
        nremaining++;
        nin_progress += delivery->state == DELIVERY_IN_PROGRESS;
    }
    assert(nremaining > 0 && nremaining == e->nremaining);
    return nin_progress;
}

/* Checks that the counters and the table agree with the list of pending events. All events before `unstored` are on
 * disk, because after a restart an earlier event that is not there counts as delivered. */
static void check_pending(const struct kap_replog *replog)
{
    const struct pending_events *pending = &replog->pending;
    const struct pending_event *previous = NULL;
    size_t n = 0, nin_progress = 0, nunstored = 0, ndecoded = 0;
    bool must_be_stored = true;
    for (const struct pending_event *e = pending->oldest; e; previous = e, e = e->next, n++) {
        must_be_stored &= e != pending->unstored;
        assert(e->is_stored || !must_be_stored);
        assert(e->prev == previous);
        nin_progress += check_deliveries(e);
        nunstored += !e->is_stored;
        ndecoded += e->ev.decoded != NULL;
    }
    assert(previous == pending->newest && must_be_stored == (pending->unstored == NULL));
    assert(n == replog->stats.pending && n == pending->by_key.n);
    assert(nin_progress == pending->nin_progress && nunstored == pending->nunstored && ndecoded == pending->ndecoded);
}

/* A changed state is always due to be written. */
static void check_storing(const struct kap_replog *replog)
{
    assert(replog->pending.ndirty == 0 || replog->pending.save_at != INT64_MAX);
}
#endif

void replog_check_invariants(const struct kap_replog *replog)
{
#ifndef NDEBUG
    check_view(replog);
    if (replog->view.role == ROLE_LEADER)
        check_leader(replog);
    else
        check_other_role(replog);
    check_standing_back(replog);
    check_log(replog);
    check_peers(replog);
    check_writes(replog);
    check_storing(replog);
    if (replog->stats.proposals <= CHECKED_ITEMS_MAX)
        check_proposals(replog);
    if (replog->stats.pending <= CHECKED_ITEMS_MAX)
        check_pending(replog);
#endif
}
