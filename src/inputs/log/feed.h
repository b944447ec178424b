/* Connects the input log, which stores received points on disk (log.h), to the engine, which runs the tasks. The engine
 * writes its input to the log, and tasks replay it after a crash. stream/engine/recovery.h explains replays, and the
 * *positions* that order the entries of the log.
 *
 * Threads: any except workers and the control loop, because the functions read files. */
#ifndef KAP_INPUTS_LOG_FEED_H
#define KAP_INPUTS_LOG_FEED_H

#include "inputs/log/log.h"
#include "inputs/log/reader.h"
#include "stream/engine/recovery.h"

/* Makes the engine write and read this log. Must be called before any input arrives. The log must stay open until the
 * engine is freed. */
void kap_input_log_attach(struct kap_input_log *log, struct kap_engine *engine);

/* Calls `fn` with the points of each entry after `after_ns` and up to `until_ns`, until it returns false. Only about
 * the newest 96 MiB of the log are read. A cluster restores its deduplication window with this. */
void kap_input_log_read_span(struct kap_input_log *log, struct kap_engine *engine, int64_t after_ns, int64_t until_ns,
                             bool (*fn)(void *ctx, int64_t position_ns, struct kap_line_batch *points), void *ctx);

/* Returns the logged responses to the requests of tasks from the last `span_ns` before the newest entry, but at most
 * the newest `max_count`. The caller frees their array. Must be called before any input arrives. */
struct kap_logged_responses kap_input_log_read_responses(struct kap_input_log *log, int64_t span_ns, size_t max_count);

/* Returns how far a checkpoint normally lags behind the input at most. Returns 0, for no limit, if there are no
 * periodic checkpoints. */
int64_t kap_input_log_unsaved_span(int64_t checkpoint_interval_ns);

/* --- Recoveries. Both functions return a new reference, or NULL if there is no log or nothing to replay --- */

/* Returns the range of points that the checkpoints of the previous process may lack. For a single server that is
 * nothing after a clean stop, whereas a member has kept logging the entries of its cluster until it left. Must be
 * called before any input arrives. */
struct kap_recovery *kap_input_log_plan_restart(struct kap_input_log *log, int64_t checkpoint_interval_ns,
                                                bool is_single);
/* Returns the range to replay for a task that is taken over from a failed member: the points up to `until_ns`,
 * including those that no task has read here. The alerts for the last of these points were not sent. */
struct kap_recovery *kap_input_log_plan_failover(struct kap_input_log *log, int64_t checkpoint_interval_ns,
                                                 int64_t until_ns);

#endif
