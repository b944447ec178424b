/* Finds and deletes the groups of a task that no longer get data, such as those of hosts that were replaced. Otherwise
 * nodes would keep their state for ever, unless a barrier deletes it.
 *
 * The engine calls these functions periodically, and each call is one *step*. Each node counts, for each group, the
 * steps since the group's last message. A group is *silent* when no node of the task has had a message of it for a
 * certain number of steps.
 *
 * Threads: the worker of the task, between two messages. */
#ifndef KAP_STREAM_RUNTIME_SILENT_GROUPS_H
#define KAP_STREAM_RUNTIME_SILENT_GROUPS_H

#include "stream/runtime/instance.h"

/* The numbers of steps after which a group is silent, for kap_instance_age_groups() and for
 * kap_instance_sweep_groups(). */
enum { KAP_SILENCE_STEPS = 8, KAP_SWEEP_STEPS = 5 };

/* Counts one step for all groups. If `forget` is set, it deletes the silent groups, as barrier().delete(TRUE) would.
 * Otherwise it reports their number in kap_task_stats.silent_groups. */
void kap_instance_age_groups(struct kap_instance *s, bool forget);
/* Counts one step on a separate counter, for a task that is short of memory. Deletes the groups that were silent for
 * KAP_SWEEP_STEPS and have a value for `tag`, or are grouped by measurement if `tag` is NULL. Groups with an open alert
 * or a deadman are kept. */
void kap_instance_sweep_groups(struct kap_instance *s, const struct kap_sym *tag);

#endif
