/* Connects the input log to the server: opens it from the configuration, and provides its statistics and its HTTP
 * route. The input log (inputs/log/log.h) keeps recent points on the local disk, so that tasks can catch up after a
 * restart.
 *
 * Each function accepts NULL as `log`, for a server without an input log. The daemon calls them during its start,
 * except for the statistics, which any thread may write. */
#ifndef KAP_SERVER_INPUT_LOG_H
#define KAP_SERVER_INPUT_LOG_H

#include "api/v1/api.h"
#include "inputs/batch/batch.h"
#include "inputs/log/feed.h"

/* Opens the log in DATA_DIR/input, and attaches it to the engine. The caller closes it. Returns NULL if the configured
 * size is 0, or if the log cannot be opened, which is reported in the server's log. */
struct kap_input_log *kap_daemon_open_input_log(const struct kap_config *config, const char *data_dir,
                                                struct kap_engine *engine);
void kap_daemon_write_input_log_stats(struct kap_input_log *log, struct kap_stat_writer *w);
/* Sets the options through which the scheduler of batch queries stores its progress in the log. After a restart, batch
 * tasks thus continue with the queries that the previous process has not made. */
void kap_daemon_wire_batch_progress(struct kap_input_log *log, struct kap_batches_options *ret);

/* The route GET /input/schema, which describes the data in the log. Its context is a struct kap_api. */
extern const struct kap_route kap_routes_input[];

#endif
