/* The *group tracker* learns how regularly each group of a task reports, for the option [task] follow-hosts. It is the
 * part of the life cycle of groups (group_lifecycle.h) that nodes call for their messages.
 *
 * The tracker sees the points at their *source*, the node that gives them their group. So nodes that drop points or
 * fail do not make a group look silent. It is a node outside the graph, so that its records are stored and saved like
 * other states of groups.
 *
 * Threads: the worker of the task. */
#ifndef KAP_STREAM_RUNTIME_GROUP_TRACKER_H
#define KAP_STREAM_RUNTIME_GROUP_TRACKER_H

#include "stream/runtime/instance.h"

/* Returns whether the option is on, and the task has alerts. */
bool kap_tracker_is_needed(const struct kap_graph *g);
/* Creates the tracker, and sets `is_tracked` in the sources. It is closed with the other nodes. */
void kap_tracker_open(struct kap_instance *s);
/* Records that `source` is about to emit data of the group with this timestamp. */
void kap_tracker_note(struct kap_node *source, struct kap_group *g, int64_t time_ns);
/* Records the leading rows that need no decision, and returns their number. The others must be noted one by one. */
uint32_t kap_tracker_note_rows(struct kap_node *source, const struct kap_rows *rows);
/* Records that the group's latest data were only a substitute for missing ones. */
void kap_tracker_note_substitute(struct kap_instance *s, const struct kap_group *g);

/* Returns the group that `g` may be about to replace, or NULL. */
struct kap_group *kap_succession_get_predecessor(const struct kap_instance *s, const struct kap_group *g);
/* Returns whether `watcher`, a node that reports missing data, watches a successor in place of the group. */
bool kap_succession_has_moved_watch(const struct kap_node *watcher, const struct kap_group *g);
/* Returns whether the group has replaced another one so recently that the windows above the alert node are not full at
 * `time_ns`, while the alert that began at `began_ns` stems from the other one. */
bool kap_succession_is_warming_up(const struct kap_node *alert, const struct kap_group *g, int64_t began_ns,
                                  int64_t time_ns);

#endif
