/* Whether the tasks of this member process data, for the heartbeat. Data are points of inputs and rows of queries, not what
 * timers emit. They count if they have a way through their task on which no node fails at all that it gets.
 * Ownership: `api` is borrowed. Threads: one at a time, not the loop's. */
#ifndef KAP_SERVER_MONITOR_HEARTBEAT_DATA_H
#define KAP_SERVER_MONITOR_HEARTBEAT_DATA_H

#include "api/v1/api.h"

struct kap_heartbeat_data;

struct kap_heartbeat_data *kap_heartbeat_data_new(const struct kap_api *api);
void kap_heartbeat_data_free(struct kap_heartbeat_data *d);
/* True: a task has processed data since the previous call. It waits for the workers, so one that hangs ends the heartbeat. */
bool kap_heartbeat_data_poll(struct kap_heartbeat_data *d);

#endif
