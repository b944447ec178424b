/* Applies retirements of hosts to all tasks of the engine (stream/runtime/group_lifecycle/group_lifecycle.h). */
#ifndef KAP_STREAM_ENGINE_SILENT_GROUPS_H
#define KAP_STREAM_ENGINE_SILENT_GROUPS_H

#include "stream/engine/engine.h"
#include "stream/runtime/group_lifecycle/group_lifecycle.h"

/* Makes all tasks look for retired groups soon. Any thread may call it, and it does not wait. */
void kap_engine_check_retirements(struct kap_engine *e);
/* Finds the groups of all tasks that have all these tags, and waits for all workers. Unless `on_task` is NULL, it is
 * called with `ctx` for each task that has such groups, by one worker at a time. */
struct kap_found_groups kap_engine_find_groups(struct kap_engine *e, const struct kap_tags *tags,
                                               void (*on_task)(void *ctx, struct kap_str task), void *ctx);
/* Calls `fn` with the tags of each group of each task, on one worker at a time, and waits for all workers. It may be
 * called several times for a group. */
void kap_engine_each_group(struct kap_engine *e, void (*fn)(void *ctx, const struct kap_tags *tags), void *ctx);

#endif
