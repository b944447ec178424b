/* Applies retirements of hosts to all tasks of the engine (stream/runtime/group_lifecycle.h). */
#ifndef KAP_STREAM_ENGINE_SILENT_GROUPS_H
#define KAP_STREAM_ENGINE_SILENT_GROUPS_H

#include "stream/engine/engine.h"

/* Makes all tasks look for retired groups soon. Any thread may call it, and it does not wait. */
void kap_engine_check_retirements(struct kap_engine *e);
/* Returns when any task last got data of the host, or 0 if none has a group of it. Waits for all workers. */
int64_t kap_engine_find_host_arrival(struct kap_engine *e, struct kap_str host);

#endif
