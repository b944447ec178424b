/* The survey: asking the other members which tasks they run, to find the best source of a task's state.
 *
 * transfer_survey.c asks, and transfer_send.c responds. A replica is a task on one member. It is backfilling while
 * it reads past points, because no member has a state for it. */
#ifndef KAP_CLUSTER_TRANSFER_INTERNAL_SURVEY_H
#define KAP_CLUSTER_TRANSFER_INTERNAL_SURVEY_H

#include "cluster/transfer/transfer.h"
#include "tasks/task.h"

struct waiting_task;

/* Timeout for the status request to a possible donor. It is short, as tasks wait meanwhile. */
#define TRANSFER_STATUS_NS KAP_FRESH_NS

/* What another member reports about its replica of a task. */
struct replica_report {
    enum kap_replica_status status;
    /* With `is_backfilling`, the replica awaits a state that is being backfilled. With `is_starting`, it has its state
     * and will run in a moment. */
    bool is_backfilling, is_starting;
    /* Position of that member's checkpoint, or 0 if it has none. It is set only if the replica is absent or awaits its
     * state. */
    kap_position saved_position;
    /* That member's `restart_position` in struct kap_transfer: the position up to which it had input before a restart.
     */
    kap_position restart_position;
    /* That member has all input of a view that contains this one. */
    bool is_in_sync;
    /* Position of the first entry that the process of that member has received. */
    kap_position first_position;
};

/* Returns what to report about the local replica `here` to a member that asks for the run `run_id` and the fingerprint
 * `graph` (a hash of the task's script, variables and graph). For both, 0 matches any value. A replica that awaits its
 * state is reported for any run. Any other replica that does not match is reported as absent, with `is_starting` set if
 * it has the state of another run. */
struct replica_report transfer_report_replica(struct kap_task_replica here, kap_run_id run_id, uint64_t graph);

/* Asks a member about its replicas of `n` tasks, and sets reports[i] for tasks[i]. Returns false if it does not
 * respond. */
bool transfer_request_status(struct kap_transfer *transfer, const char *member, struct waiting_task *const *tasks,
                             size_t n, int64_t timeout_ns, struct replica_report *reports);
/* Finds another member that runs this run of the task. Returns false if none responds that it does. */
bool transfer_find_replica(struct kap_transfer *transfer, struct kap_str task, kap_run_id run_id, int64_t timeout_ns,
                           kap_uuid ret_member);

/* Asks all live members about the tasks, and updates each task's `source`, `donor`, `has_next_donor` and `wait`.
 * Returns false if a member of the view has not been asked, or has not responded. */
bool transfer_choose_sources(struct kap_transfer *transfer, struct waiting_task *const *tasks, size_t n);

#endif
