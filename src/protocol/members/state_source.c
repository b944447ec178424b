/* Implements the choice of state_source.h in two steps. The first compares this member with each other one, and
 * collects the reasons not to start from the local checkpoint. The second applies the time limit of each reason, so
 * that a member that never becomes a donor cannot keep the task from running. */
#include "protocol/members/state_source.h"

#include "base/daemon/timeouts.h"
#include "protocol/members/rendezvous.h"

#include <assert.h>

/* After this time it is known whether another member backfills a new task. */
#define BACKFILL_KNOWN_NS (500 * KAP_MS)
/* A task that has stopped waiting on another member runs there within this time. */
#define START_WAIT_NS (2 * KAP_S)

/* The reasons not to start the task from the local checkpoint. */
struct objections {
    /* Some member has not responded. */
    bool lacks_response;
    /* Some member may have a better state, which it cannot send yet. */
    bool should_defer;
    /* Some member that has no state either is to start the task before this one. */
    bool is_outranked;
    /* Some member backfills the task. */
    bool is_backfilled_elsewhere;
    /* The task is not placed here, and some member has a state that is at least as good. */
    bool is_unneeded;
};

/* Returns true if `one` leaves the task to `other`. A member on which the task is not placed gives way to a newer
 * checkpoint, and to an equal one on a member where it is placed. */
static bool gives_way(const struct kap_state_candidate *one, const struct kap_state_candidate *other)
{
    return !one->is_placed && (other->checkpoint_ns > one->checkpoint_ns ||
                               (other->checkpoint_ns == one->checkpoint_ns && other->is_placed));
}

/* Returns true if `one` is to start the task before `other`, when both wait for it. That is the member with the newer
 * state, or else the first in the task's rendezvous order. Both must find the same order, or each would wait for the
 * other. So it depends only on what both know, and not on which members they believe to be alive.
 *
 * After a restart, the position of the input decides, so that one member starts all tasks and they share one reading of
 * the past. Otherwise the checkpoints decide. */
static bool starts_before(struct kap_str task, const struct kap_state_candidate *one,
                          const struct kap_state_candidate *other)
{
    const int64_t one_ns = one->restart_ns ? one->restart_ns : one->checkpoint_ns;
    const int64_t other_ns = other->restart_ns ? other->restart_ns : other->checkpoint_ns;
    if (one_ns != other_ns)
        return one_ns > other_ns;
    return kap_rendezvous_ranks_before(one->restart_ns && other->restart_ns ? KAP_STR("") : task, kap_str(one->id),
                                       kap_str(other->id));
}

/* Adds the objections that follow from the report of one other member. */
static void collect_objections(const struct kap_state_survey *survey, const struct kap_state_candidate *other,
                               struct objections *ret)
{
    const struct kap_state_candidate *self = &survey->self;
    switch (other->status) {
    case KAP_CANDIDATE_UNREACHABLE: ret->lacks_response = true; break;
    case KAP_CANDIDATE_SILENT:
        /* That member may run the task. If it stays in the view, no merge follows, and a replica that started here
         * would differ from it permanently. It soon responds or leaves the view. */
        ret->lacks_response = ret->should_defer = true;
        break;
    case KAP_CANDIDATE_ABSENT:
        /* Members notice a failure at different times, so that one may not know yet that the task is placed on it. */
        ret->should_defer |= other->is_placed && other->checkpoint_ns > self->checkpoint_ns;
        break;
    case KAP_CANDIDATE_WAITING:
        assert(!gives_way(self, other) || !gives_way(other, self));
        ret->is_unneeded |= gives_way(self, other);
        ret->is_outranked |= !gives_way(other, self) && starts_before(survey->task, other, self);
        break;
    case KAP_CANDIDATE_BACKFILLING:
        ret->is_unneeded |= !self->is_placed;
        ret->is_outranked = ret->is_backfilled_elsewhere = true;
        break;
    case KAP_CANDIDATE_STARTING:
    case KAP_CANDIDATE_RUNNING:
    case KAP_CANDIDATE_LEAVING:
        ret->is_unneeded |= !self->is_placed;
        ret->should_defer = true;
        break;
    }
}

/* Rates a member as a donor. Higher is better, and 0 means that it cannot be one. The first replica is the best donor,
 * as it writes the task's points to InfluxDB: any other donor would write its buffered points a second time. */
static int rate_donor(const struct kap_state_candidate *member)
{
    if (!member || !member->is_in_sync)
        return 0;
    if (member->status == KAP_CANDIDATE_RUNNING)
        return member->is_first_replica ? 3 : 2;
    return member->status == KAP_CANDIDATE_LEAVING ? 1 : 0;
}

/* Returns the times of the survey's wait, updated for the present objections. */
static struct kap_state_wait update_wait(const struct kap_state_survey *survey, const struct objections *objections,
                                         bool has_donor)
{
    struct kap_state_wait wait = survey->wait;
    if (has_donor || objections->is_backfilled_elsewhere)
        wait.no_donor_since_ns = survey->now_ns;
    if (!objections->should_defer)
        wait.deferring_since_ns = 0;
    else if (has_donor || !wait.deferring_since_ns)
        wait.deferring_since_ns = survey->now_ns;
    if (objections->is_outranked)
        wait.outranked_ns = survey->now_ns;
    return wait;
}

/* Returns true while the time limit of some objection has not passed. The wait for a member that is to start first has
 * no limit here, because that member limits its own waits and its backfill. */
static bool must_wait(const struct kap_state_survey *survey, const struct objections *objections,
                      const struct kap_state_wait *wait)
{
    const int64_t now_ns = survey->now_ns, waited_ns = now_ns - wait->no_donor_since_ns;
    const int64_t response_wait_ns = survey->have_others_continued ? KAP_START_ABSENT_NS : KAP_START_NS;
    return (objections->should_defer && now_ns - wait->deferring_since_ns < KAP_START_ABSENT_NS) ||
           (wait->outranked_ns && now_ns - wait->outranked_ns < START_WAIT_NS) ||
           (survey->can_backfill && waited_ns < BACKFILL_KNOWN_NS) ||
           (objections->lacks_response && waited_ns <= response_wait_ns);
}

struct kap_state_choice kap_choose_state_source(const struct kap_state_survey *survey)
{
    struct kap_state_choice choice = { .source = KAP_STATE_UNDECIDED };
    struct objections objections = { 0 };
    for (size_t i = 0; i < survey->nothers; i++) {
        const struct kap_state_candidate *other = &survey->others[i];
        collect_objections(survey, other, &objections);
        choice.has_next_donor |= other->status == KAP_CANDIDATE_STARTING && other->is_in_sync;
        if (rate_donor(other) > rate_donor(choice.donor))
            choice.donor = other;
    }
    choice.wait = update_wait(survey, &objections, choice.donor != NULL);
    if (objections.is_unneeded)
        choice.source = KAP_STATE_NOT_NEEDED;
    else if (choice.donor)
        choice.source = KAP_STATE_FROM_REPLICA;
    else if (!must_wait(survey, &objections, &choice.wait))
        choice.source = KAP_STATE_FROM_CHECKPOINT;
    return choice;
}
