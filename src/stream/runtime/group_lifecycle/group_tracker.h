/* The *group tracker* learns how regularly each group of a task reports. It is the
 * part of the life cycle of groups (group_lifecycle.h) that nodes call for their messages.
 *
 * The tracker sees the points at their *source*, the node that gives them their group. Whether they also reach an alert
 * is judged by the alert node. The tracker is a node outside the graph, so that its records are stored and saved like
 * other states of groups.
 *
 * Threads: the worker of the task. */
#ifndef KAP_STREAM_RUNTIME_GROUP_TRACKER_H
#define KAP_STREAM_RUNTIME_GROUP_TRACKER_H

#include "stream/runtime/instance.h"

/* Returns whether the task has alerts, other than those of Prometheus rules. */
bool kap_tracker_is_needed(const struct kap_graph *g);
/* Creates the tracker, and sets `is_tracked` in the sources. It is closed with the other nodes. */
void kap_tracker_open(struct kap_instance *s);
/* Records that `source` is about to emit data of the group with this timestamp. */
void kap_tracker_note(struct kap_node *source, struct kap_group *g, int64_t time_ns);
/* Records the leading rows that need no decision, and returns their number. The others must be noted one by one. */
uint32_t kap_tracker_note_rows(struct kap_node *source, const struct kap_rows *rows);
/* Records that the group's latest data were only a substitute for missing ones. */
void kap_tracker_note_substitute(struct kap_instance *s, const struct kap_group *g);
/* Records whether a query of the node has succeeded. While its queries fail, its groups have no outage. */
void kap_tracker_note_query_result(struct kap_node *query, bool has_succeeded);

/* The next four functions need a task with a tracker. Their parameter `n` is the tracker's node. */
/* Returns for how long the group may pause at its source without being silent. A past outage does not prolong that. */
int64_t kap_tracker_get_usual_pause(const struct kap_node *n, const struct kap_group *g);
/* Returns for how long windows by count may need points of the group until they emit a result. */
int64_t kap_tracker_get_counting_time(const struct kap_node *n, const struct kap_group *g);
/* Returns when this instance of the task started. */
int64_t kap_tracker_get_start(const struct kap_node *n);
/* Returns whether the alert table has an open alert of the group. Without a table, the alert nodes decide. */
bool kap_tracker_has_open_alert(const struct kap_node *n, struct kap_group *g);
/* Describes the open alerts of the group in the alert table. */
struct kap_group_alerts kap_tracker_find_alerts(const struct kap_instance *s, const struct kap_group *g);

/* Returns the group that `g` may be about to replace, or NULL. */
struct kap_group *kap_succession_get_predecessor(const struct kap_instance *s, const struct kap_group *g);
/* Returns whether `watcher`, a node that reports missing data, watches a successor in place of the group. */
bool kap_succession_has_moved_watch(const struct kap_node *watcher, const struct kap_group *g);
/* Returns whether the group has replaced another one so recently that the windows above the alert node are not full at
 * `time_ns`, while the alert that began at `began_ns` stems from the other one. */
bool kap_succession_is_warming_up(const struct kap_node *alert, const struct kap_group *g, int64_t began_ns,
                                  int64_t time_ns);

#endif
