/* With persist-topics = false, each run of a task begins without the states of its anonymous topics. Threads: the driver's. */
#ifndef KAP_ALERTS_STATE_TOPICS_RUNS_H
#define KAP_ALERTS_STATE_TOPICS_RUNS_H

#include "alerts/state/topics.h"

/* The runs of `task` that began up to `last_run_ns` are over. If topics are not persisted, and the task's anonymous topic `topic`
 * has rows of these runs only, this passes kap_command_forget_task() to the driver and returns true. */
bool kap_topics_forget_runs(struct kap_topics *ts, struct kap_str topic, struct kap_str task, int64_t last_run_ns);

#endif
