/* The input log and the engine: the engine writes its input to the log, and tasks get it back after a restart
 * (stream/engine/recovery.h). Threads: any but workers and the control loop. */
#ifndef KAP_INPUTS_LOG_FEED_H
#define KAP_INPUTS_LOG_FEED_H

#include "inputs/log/log.h"
#include "stream/engine/recovery.h"

/* Before any input arrives. The log is closed after the engine is freed. */
void kap_input_log_attach(struct kap_input_log *log, struct kap_engine *engine);

/* The next four return NULL if there are no such points, or no log. */

/* Before any input arrives at a single server: the points that the checkpoints of a process that has crashed may lack. */
struct kap_recovery *kap_input_log_read_unsaved(struct kap_input_log *log, struct kap_engine *engine,
                                                int64_t checkpoint_interval_ns);
/* The same at a member, also after a clean stop: it may take the state of another member, which lacks some of them. */
struct kap_recovery *kap_input_log_read_last(struct kap_input_log *log, struct kap_engine *engine,
                                             int64_t checkpoint_interval_ns);
/* At any time: the points that other members may not have received yet. */
struct kap_recovery *kap_input_log_read_unshared(struct kap_input_log *log, struct kap_engine *engine);
/* For a task of a member that was killed: the points up to that time of arrival, also those that no task has read here. The
 * alerts of the last ones were not sent. */
struct kap_recovery *kap_input_log_read_before(struct kap_input_log *log, struct kap_engine *engine,
                                               int64_t checkpoint_interval_ns, int64_t until_ns);

#endif
