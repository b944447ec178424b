/* The life cycle of a task on this member. A task is in exactly one of the states below, and only lifecycle.c changes
 * it. docs/internals/tasks.md has a diagram of the transitions.
 *
 * The table lock of the tasks module protects the state. All transitions also happen under its change lock, except the
 * one to KAP_LIFECYCLE_FAILED: a worker of the engine can report a failure at any time. */
#ifndef KAP_TASKS_LIFECYCLE_H
#define KAP_TASKS_LIFECYCLE_H

#include "base/text/str.h"

struct kap_tasks;
struct kap_task_entry;

enum kap_task_lifecycle_state {
    /* The task is disabled, or is placed on other members. */
    KAP_LIFECYCLE_STOPPED,
    /* The state transfer looks for the task's windows and counters on the other members, or receives them. */
    KAP_LIFECYCLE_AWAITING_STATE,
    /* Past points are read to build the task's windows and counters. */
    KAP_LIFECYCLE_BACKFILLING,
    /* The script is evaluated and the nodes are opened, while the change lock is held. */
    KAP_LIFECYCLE_STARTING,
    /* The start takes long, and continues without the change lock. */
    KAP_LIFECYCLE_STARTING_IN_BACKGROUND,
    /* The engine executes the task. It may still be catching up with buffered or logged points. */
    KAP_LIFECYCLE_RUNNING,
    /* The task is no longer placed here, and runs only until other members have taken it over. */
    KAP_LIFECYCLE_LEAVING,
    /* The start or a node has failed. The task is started again after a pause. */
    KAP_LIFECYCLE_FAILED,
    /* The task has crashed the server, and is barred from running (base/daemon/quarantine.h). */
    KAP_LIFECYCLE_QUARANTINED,
    /* Number of states. */
    KAP_LIFECYCLE_STATES
};

/* Returns whether a task may change from the first state to the second. */
bool kap_task_lifecycle_allows(enum kap_task_lifecycle_state from, enum kap_task_lifecycle_state to);

/* Returns whether a task in this state is a waiting task, which kap_tasks_start_waiting() starts. */
static inline bool kap_task_lifecycle_is_waiting(enum kap_task_lifecycle_state state)
{
    return state == KAP_LIFECYCLE_AWAITING_STATE || state == KAP_LIFECYCLE_BACKFILLING;
}

/* Returns whether a task in this state was started successfully, and has not ended since. */
static inline bool kap_task_lifecycle_is_running(enum kap_task_lifecycle_state state)
{
    return state == KAP_LIFECYCLE_RUNNING || state == KAP_LIFECYCLE_LEAVING;
}

/* Changes the state of a task, and asserts that the transition is allowed. The caller holds the table lock. */
void kap_task_lifecycle_change(struct kap_task_entry *e, enum kap_task_lifecycle_state to);

/* The following functions take the table lock, and do nothing if the task does not exist. */

/* Calls kap_task_lifecycle_change() for the task `id`. */
void kap_task_lifecycle_enter(struct kap_tasks *t, struct kap_str id, enum kap_task_lifecycle_state to);
/* Changes the state, and gives the task a new, empty replica (struct kap_running_task) of the run `run_ns`. That is 0
 * for KAP_LIFECYCLE_STOPPED. */
void kap_task_lifecycle_reset_replica(struct kap_tasks *t, struct kap_str id, enum kap_task_lifecycle_state to,
                                      int64_t run_ns);
/* Records that the engine has started the task with this fingerprint. The task is running afterwards, unless its first
 * points have already made it fail. */
void kap_task_lifecycle_finish_start(struct kap_tasks *t, struct kap_str id, uint64_t fingerprint);
/* Changes a running task to a leaving one, or back. A task that has just failed keeps its state. */
void kap_task_lifecycle_set_leaving(struct kap_tasks *t, struct kap_str id, bool is_leaving);

#endif
