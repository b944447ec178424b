/* Detects whether the tasks of this member process data. The heartbeat (heartbeat.h) uses this, so that it stops when
 * input stops or all tasks fail.
 *
 * Data means points from inputs and rows from queries, not what timers emit. It counts only if its task has a path from
 * a source to a last node on which no node fails for everything that it receives. Tasks that read only the server's own
 * statistics are ignored.
 *
 * Only one thread at a time may use an object, and not the control loop's. */
#ifndef KAP_SERVER_MONITOR_HEARTBEAT_DATA_H
#define KAP_SERVER_MONITOR_HEARTBEAT_DATA_H

#include "api/v1/api.h"

struct kap_heartbeat_data;

/* `api` is borrowed until the object is freed. */
struct kap_heartbeat_data *kap_heartbeat_data_new(const struct kap_api *api);
void kap_heartbeat_data_free(struct kap_heartbeat_data *d);
/* Returns true if a task has processed data since the previous call. It waits for the worker thread of each task, so a
 * worker that hangs stops the heartbeat too. */
bool kap_heartbeat_data_poll(struct kap_heartbeat_data *d);

#endif
