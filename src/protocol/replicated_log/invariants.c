/* Checks after each tick that the state of the replicated log (impl.h) is consistent: the member's role, its log and
 * its undelivered events. Only builds with assertions do this.
 *
 * impl.h declares replog_check_invariants(), which runs all these checks. A *view* is the list of members that reach
 * each other, with the leader first. A *pending* event is in the log, and has not been delivered to all its handlers
 * yet. */
#include "protocol/replicated_log/impl.h"

#include <assert.h>

#ifndef NDEBUG
/* With more pending events than this they are not checked, as that would slow down long tests. */
enum { CHECKED_EVENTS_MAX = 500 };

/* Checks that this member's role agrees with the members and the leader of its view. */
static void check_view(const struct kap_replog *d)
{
    const bool is_first = d->view.n > 0 && d->view.members[0].process == d->process;
    assert(!d->standing_back.is_active || d->view.role == ROLE_OUTSIDE);
    assert(!d->view.handing_over_since || d->view.role == ROLE_LEADER);
    switch (d->view.role) {
    case ROLE_OUTSIDE: assert(d->view.n == 0 && d->view.leader == 0); break;
    case ROLE_FOLLOWER: assert(view_has(d, d->process) && d->view.leader != d->process); break;
    case ROLE_CANDIDATE: assert(view_has(d, d->process) && d->view.leader == d->process); break;
    case ROLE_LEADER: assert(is_first && d->view.leader == d->process); break;
    }
}

/* Checks that the terms (the parts of the log that each view wrote) are in order, as joins find the last common entry
 * by them. Also checks that the leader has committed nothing beyond its log. */
static void check_log(const struct kap_replog *d)
{
    for (size_t i = 1; i < d->log.nterms; i++)
        assert(d->log.terms[i].first_index >= d->log.terms[i - 1].first_index);
    if (d->view.role == ROLE_LEADER)
        assert(d->lead.committed_index <= d->log.last && d->lead.stable_index <= d->log.last);
}

/* Checks that each pending event has a delivery that has not ended, and that the counters agree with the list. */
static void check_pending(const struct kap_replog *d)
{
    size_t n = 0, in_progress = 0;
    for (const struct pending_event *e = d->pending.oldest; e; e = e->next) {
        size_t remaining = 0;
        for (size_t i = 0; i < e->ndeliveries; i++) {
            remaining += e->deliveries[i].state != DELIVERY_DONE;
            in_progress += e->deliveries[i].state == DELIVERY_IN_PROGRESS;
        }
        assert(remaining > 0 && remaining == e->nremaining);
        assert(e->alert_queue->queues && e->alert_queue->queues->npending > 0);
        n++;
    }
    assert(n == d->stats.pending && in_progress == d->pending.nin_progress);
}
#endif

void replog_check_invariants(const struct kap_replog *d)
{
#ifndef NDEBUG
    check_view(d);
    check_log(d);
    if (d->stats.pending <= CHECKED_EVENTS_MAX)
        check_pending(d);
#endif
}
