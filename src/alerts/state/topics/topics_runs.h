/* Deletes the alert states of a task's finished runs when `[alert] persist-topics` is false. With that setting, each
 * run of a task begins without the states in its anonymous topics, which are the topics of the handlers in its script.
 * The server calls this on the control loop when a task starts or stops. It is implemented in topics.c. */
#ifndef KAP_ALERTS_STATE_TOPICS_RUNS_H
#define KAP_ALERTS_STATE_TOPICS_RUNS_H

#include "alerts/state/topics/topics.h"

/* Asks the leader to delete the task's anonymous topics, because the runs of `task` that began up to `last_run_ns` are
 * over. It does so only if topics are not persisted, and the anonymous topic `topic` has states, all of them from these
 * runs. Returns whether it sent the command (kap_command_forget_task()). */
bool kap_topics_forget_runs(struct kap_topics *ts, struct kap_str topic, struct kap_str task, int64_t last_run_ns);

#endif
