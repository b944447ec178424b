/* The input log in the server: its configuration, its route and its statistics. Each function accepts NULL for a server
 * without a log. */
#ifndef KAP_SERVER_INPUT_LOG_H
#define KAP_SERVER_INPUT_LOG_H

#include "api/v1/api.h"
#include "inputs/batch/batch.h"
#include "inputs/log/feed.h"

/* NULL: the configuration asks for none, or it cannot be opened, which is logged. */
struct kap_input_log *kap_daemon_open_input_log(const struct kap_config *config, const char *data_dir,
                                                struct kap_engine *engine);
void kap_daemon_write_input_log_stats(struct kap_input_log *log, struct kap_stat_writer *w);
/* Lets batch tasks continue with the queries that the previous process has not made. */
void kap_daemon_wire_batch_progress(struct kap_input_log *log, struct kap_batches_options *ret);

extern const struct kap_route kap_routes_input[]; /* their context is a struct kap_api */

#endif
