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
static void check_view(const struct kap_replog *replog)
{
    const bool is_first = replog->view.n > 0 && replog->view.members[0].process == replog->process;
    assert(!replog->standing_back.is_active || replog->view.role == ROLE_OUTSIDE);
    assert(!replog->view.handing_over_since || replog->view.role == ROLE_LEADER);
    switch (replog->view.role) {
    case ROLE_OUTSIDE: assert(replog->view.n == 0 && replog->view.leader == 0); break;
    case ROLE_FOLLOWER: assert(view_has(replog, replog->process) && replog->view.leader != replog->process); break;
    case ROLE_CANDIDATE: assert(view_has(replog, replog->process) && replog->view.leader == replog->process); break;
    case ROLE_LEADER: assert(is_first && replog->view.leader == replog->process); break;
    }
}

/* Checks that the terms (the parts of the log that each view wrote) are in order, as joins find the last common entry
 * by them. Also checks that the leader has committed nothing beyond its log. */
static void check_log(const struct kap_replog *replog)
{
    for (size_t i = 1; i < replog->log.nterms; i++)
        assert(replog->log.terms[i].first_index >= replog->log.terms[i - 1].first_index);
    if (replog->view.role == ROLE_LEADER)
        assert(replog->lead.committed_index <= replog->log.last && replog->lead.stable_index <= replog->log.last);
}

/* Checks that each pending event has a delivery that has not ended, and that the counters agree with the list. */
static void check_pending(const struct kap_replog *replog)
{
    size_t n = 0, in_progress = 0;
    for (const struct pending_event *e = replog->pending.oldest; e; e = e->next) {
        size_t remaining = 0;
        for (size_t i = 0; i < e->ndeliveries; i++) {
            remaining += e->deliveries[i].state != DELIVERY_DONE;
            in_progress += e->deliveries[i].state == DELIVERY_IN_PROGRESS;
        }
        assert(remaining > 0 && remaining == e->nremaining);
        assert(e->alert_queue->queues && e->alert_queue->queues->npending > 0);
        n++;
    }
    assert(n == replog->stats.pending && in_progress == replog->pending.nin_progress);
}
#endif

void replog_check_invariants(const struct kap_replog *replog)
{
#ifndef NDEBUG
    check_view(replog);
    check_log(replog);
    if (replog->stats.pending <= CHECKED_EVENTS_MAX)
        check_pending(replog);
#endif
}
