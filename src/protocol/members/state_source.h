/* Chooses where a task that is about to start on this member gets its state, that is, its windows and counters.
 *
 * All replicas of a task must have the same state. So a task copies it from a member that runs the task, the *donor*.
 * If there is no donor, exactly one of the waiting members starts the task from its own checkpoint and backfills what
 * that lacks. It then becomes the donor of the others.
 *
 * The choice is a pure function. The server (cluster/transfer) and the simulator ask the other members about their
 * replicas, and call it again with the new responses until it names a source. Any thread may call it. */
#ifndef KAP_PROTOCOL_MEMBERS_STATE_SOURCE_H
#define KAP_PROTOCOL_MEMBERS_STATE_SOURCE_H

#include "base/text/str.h"

/* What a live member has reported about its replica of the task. */
enum kap_candidate_status {
    /* The member has not responded, and is not in this member's view. */
    KAP_CANDIDATE_UNREACHABLE,
    /* The member has not responded, although it is in this member's view. */
    KAP_CANDIDATE_SILENT,
    /* The member has no replica of the task. */
    KAP_CANDIDATE_ABSENT,
    /* The member looks for a state too. */
    KAP_CANDIDATE_WAITING,
    /* The member builds a state from past points. */
    KAP_CANDIDATE_BACKFILLING,
    /* The member has a state, and will run the task in a moment. */
    KAP_CANDIDATE_STARTING,
    KAP_CANDIDATE_RUNNING,
    /* The member runs the task only until others have taken it over. */
    KAP_CANDIDATE_LEAVING,
};

/* A member that might supply the state. A position is the time that identifies an entry of the replicated log. */
struct kap_state_candidate {
    const char *id;
    enum kap_candidate_status status;
    /* The placement selects the member to run the task. */
    bool is_placed;
    /* The member comes first in that placement, so it writes the task's points to InfluxDB. */
    bool is_first_replica;
    /* The member has all input of a view that contains the asking member. */
    bool is_in_sync;
    /* The position of the member's checkpoint of the task, or 0 if it has none. */
    int64_t checkpoint_ns;
    /* While the member starts its tasks after a restart, the position up to which it had input before. Otherwise, and
     * if it had no input, this is 0. */
    int64_t restart_ns;
};

/* How long a task has waited for each reason. The times are monotonic. A new wait sets only the first one. */
struct kap_state_wait {
    /* Since this time no donor has been known. So the time spent queueing at one donor does not use up the wait for a
     * member that responds slowly, or is changing the task. */
    int64_t no_donor_since_ns;
    /* Since this time another member may have had a better state without being a donor, or 0 if none may. The caller
     * clears it while this member is not in sync. */
    int64_t deferring_since_ns;
    /* The last time at which another waiting member was to start the task before this one, or 0. */
    int64_t outranked_ns;
};

/* Everything that the choice depends on. */
struct kap_state_survey {
    /* The ID of the task. */
    struct kap_str task;
    /* This member. Its `status`, `is_first_replica` and `is_in_sync` are not used. */
    struct kap_state_candidate self;
    /* The other members that are alive. */
    const struct kap_state_candidate *others;
    size_t nothers;
    /* The value from the previous choice for this task. */
    struct kap_state_wait wait;
    /* The monotonic time. */
    int64_t now_ns;
    /* Tasks without a state are backfilled. */
    bool can_backfill;
    /* Other members continued when the previous process of this member was stopped, so they have newer states. */
    bool have_others_continued;
};

enum kap_state_source {
    /* The task keeps waiting, because another member may become a donor. */
    KAP_STATE_UNDECIDED,
    /* The task copies the state of the donor. */
    KAP_STATE_FROM_REPLICA,
    /* The task starts from this member's checkpoint and input log, and is backfilled if these lack points. */
    KAP_STATE_FROM_CHECKPOINT,
    /* The task need not start: it is not placed here, and another member has a state that is at least as good. */
    KAP_STATE_NOT_NEEDED,
};

struct kap_state_choice {
    enum kap_state_source source;
    /* The best donor among the survey's `others`, or NULL if there is none. */
    const struct kap_state_candidate *donor;
    /* A member that is in sync is starting the task, and can be a donor soon. */
    bool has_next_donor;
    /* The value for the next survey of this task. */
    struct kap_state_wait wait;
};

/* Returns where the task is to get its state. */
struct kap_state_choice kap_choose_state_source(const struct kap_state_survey *survey);

#endif
