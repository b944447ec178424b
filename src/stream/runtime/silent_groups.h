/* Groups that get no data any more, such as those of hosts that were replaced. Nodes keep their state for ever unless
 * a barrier deletes it. Each state of a group counts the steps of time since its last message. A group is silent when no node
 * of the task has had a message of it for KAP_SILENCE_STEPS. Threads: the task's worker, between two messages. */
#ifndef KAP_STREAM_RUNTIME_SILENT_GROUPS_H
#define KAP_STREAM_RUNTIME_SILENT_GROUPS_H

#include "stream/runtime/instance.h"

enum { KAP_SILENCE_STEPS = 8, KAP_SWEEP_STEPS = 5 };

/* A step has passed since the last call. `forget`: silent groups are deleted, as by barrier().delete(TRUE). Otherwise
 * they are counted in kap_task_stats.silent_groups. */
void kap_instance_age_groups(struct kap_instance *s, bool forget);
/* The same with steps of its own, for a task that is short of memory. It deletes the groups that have a value for `tag` (NULL: that
 * are by measurement) and were silent for KAP_SWEEP_STEPS, unless they have an open alert or a deadman. */
void kap_instance_sweep_groups(struct kap_instance *s, const struct kap_sym *tag);

#endif
