/* Waiting tasks: those that cannot start on this member until they have a state.
 *
 * The input of such a task is buffered, while its state is fetched from a member that runs it, the donor. If there
 * is no donor, the task starts from its checkpoint, which is a file with its saved state.
 *
 * transfer_receive.c owns the waiting tasks. transfer_missed_input.c makes tasks wait that lack some input, after a
 * restart or after this member has joined a view. */
#ifndef KAP_CLUSTER_TRANSFER_INTERNAL_WAITING_TASKS_H
#define KAP_CLUSTER_TRANSFER_INTERNAL_WAITING_TASKS_H

#include "cluster/transfer/transfer.h"
#include "inputs/log/feed.h"
#include "protocol/members/state_source.h"
#include "stream/engine/input_buffer.h"
#include "tasks/task.h"

/* The progress of receiving a state. A large state takes several rounds. */
struct incoming_state {
    /* Number of the donor's session, or 0 if no transfer is in progress. */
    uint64_t number;
    kap_uuid donor;
    /* The position at which this member had last got in sync when the transfer began. If that changes, the state is
     * useless. */
    kap_position merged_position;
    /* When to log a warning if no piece arrives. */
    int64_t warn_at_ns;
};

/* A task that cannot start on this member until it has a state. It belongs to the transfer thread once it is off the
 * list `new_tasks`. Some functions use the struct only to name a task and run in a status request. */
struct waiting_task {
    struct waiting_task *next;
    /* Number of references beyond the first. A slow start of the task holds one, as it uses `state` and `buffer`. */
    _Atomic int refs;
    char *id;
    /* The current run of the task, and the run with which it began to wait. They differ if the task was changed
     * meanwhile. */
    kap_run_id run_id, first_run_id;
    /* Wall-clock time at which the task's state began. A change of the task keeps it. */
    int64_t state_since_ns;
    /* The input after this position of the input log is buffered. */
    kap_position buffered_after;
    /* The task has started or no longer waits, and is removed from the list at the end of the round. */
    bool is_done;
    /* A copy of the task's definition. It is valid only if `has_definition` is set. */
    struct kap_task_copy definition;
    bool has_definition;
    /* The task was enabled a moment ago, and was placed on this member from the beginning. So it is not taken over from
     * another one, and has no points to replay. */
    bool is_new_run;
    /* The task has been waiting since this process started. */
    bool is_restart;
    /* The cluster knows which alerts and requests were made for the points from this position on. It is 0 if that is
     * not known for any point. */
    kap_position outputs_known_from;
    /* The buffered input. It is NULL if the definition does not evaluate, so that the task cannot start anyway. */
    struct kap_input_buffer *buffer;
    /* The logged points to replay after a restart. It is NULL if `is_restart` is not set, and also if there is no input
     * log. */
    struct kap_recovery *recovery;
    /* The logged points to replay if the task is taken over from a member that is gone, or NULL. */
    struct kap_recovery *takeover_recovery;
    /* One of the two replays above was planned, even if there is nothing to replay. */
    bool has_recovery;
    /* The member from which to fetch the state, or "" if none is known. */
    kap_uuid donor;
    /* A member that is in sync is starting the task, and can be the donor soon. */
    bool has_next_donor;
    /* The latest choice of where the task gets its state, and how long it has waited for a better source. */
    enum kap_state_source source;
    struct kap_state_wait wait;
    struct incoming_state incoming;
    /* The part of the donor's state that has arrived. */
    struct kap_buf state;
    /* The points that the donor's state has from a backfill, and that must not count again if they arrive. May be
     * NULL. */
    struct kap_point_set *backfilled_points;
};

/* Performs one round for all waiting tasks: finds their donors, fetches states, and starts the tasks that can start.
 * Runs on the transfer thread. */
void transfer_advance_waiting_tasks(struct kap_transfer *transfer);
void transfer_adopt_new_tasks(struct kap_transfer *transfer); /* Moves the tasks from `new_tasks` to `waiting_tasks`. */
/* Begins to buffer the input of the waiting tasks, and marks those that no longer wait as done. Returns the others in
 * an array that the caller frees. */
struct waiting_task **transfer_prepare_waiting_tasks(struct kap_transfer *transfer, size_t *ret_n);
/* Releases one reference, and frees the task with the last one. */
void transfer_waiting_task_free(struct waiting_task *s);

/* When the server starts, reads what the previous process has recorded about its stop, and plans the recovery of the
 * waiting tasks from the input log. */
void transfer_plan_restart(struct kap_transfer *transfer);
/* If `has_missed_input` is set, stops the tasks that also run on another member, so that they await their state from
 * there. */
void transfer_handle_missed_input(struct kap_transfer *transfer);

#endif
