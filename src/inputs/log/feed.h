/* The input log and the engine: the engine writes its input to the log, and tasks get it back after a restart
 * (stream/engine/recovery.h). Threads: any but workers and the control loop. */
#ifndef KAP_INPUTS_LOG_FEED_H
#define KAP_INPUTS_LOG_FEED_H

#include "inputs/log/log.h"
#include "inputs/log/reader.h"
#include "stream/engine/recovery.h"

/* Before any input arrives. The log is closed after the engine is freed. */
void kap_input_log_attach(struct kap_input_log *log, struct kap_engine *engine);

/* Calls fn with the points of each entry between two positions, or of the newest ones if there are many. False ends it. */
void kap_input_log_read_span(struct kap_input_log *log, struct kap_engine *engine, int64_t after_ns, int64_t until_ns,
                             bool (*fn)(void *ctx, int64_t position_ns, struct kap_line_batch *points), void *ctx);

/* Before any input arrives: the responses of this time before the newest entry, `most` at most. */
struct kap_logged_responses kap_input_log_read_responses(struct kap_input_log *log, int64_t span_ns, size_t max_count);

/* The time whose points a checkpoint usually lacks at most. 0: any, as there are no periodic checkpoints. */
int64_t kap_input_log_unsaved_span(int64_t checkpoint_interval_ns);

/* The next two return NULL if there is nothing to replay, or no log. */

/* Before any input arrives: the points that the checkpoints of the previous process may lack. A single server has none after a clean
 * stop, whereas a member has logged the entries of its cluster until it left. */
struct kap_recovery *kap_input_log_plan_restart(struct kap_input_log *log, int64_t checkpoint_interval_ns,
                                                bool is_single);
/* For a task of a member that was killed: the points up to that position, also those that no task has read here. The
 * alerts of the last ones were not sent. */
struct kap_recovery *kap_input_log_plan_failover(struct kap_input_log *log, int64_t checkpoint_interval_ns,
                                                 int64_t until_ns);

#endif
