/* The *host tracker* of a task compares the groups of each host, for the option [task] follow-hosts. It finds two kinds
 * of groups that are gone (group_lifecycle.h):
 * - A group is *replaced* if it fell silent when another one with the same host and event IDs began, as when the host
 *   moves to another team. That one is its *successor*, and takes over its alerts. Groups may also share an event ID
 *   and report side by side, so the succession is *pending* until the predecessor has missed three reports.
 * - A group has *vanished* if it has been silent for an hour and for ten of its intervals while its host reports, as
 *   when a volume is unmounted. A group that a deadman watches does not vanish, because its silence is the alert.
 *
 * The tracker sees the points where they get their groups, so nodes that drop points or fail do not make a group look
 * silent. It compares only the timestamps of one host, and decides only when a point of that host arrives. So all
 * replicas and backtests agree, and nothing happens to a host that is entirely silent.
 *
 * The tracker is a node outside the graph, so that its records are stored and saved like other states of groups.
 *
 * Threads: the worker of the task. */
#ifndef KAP_STREAM_RUNTIME_HOST_TRACKER_H
#define KAP_STREAM_RUNTIME_HOST_TRACKER_H

#include "stream/runtime/instance.h"

/* Returns whether the option is on, and the task has alerts and may have several groups for a host. */
bool kap_host_tracker_is_needed(const struct kap_graph *g);
/* Creates the tracker, and sets `is_tracked` in the nodes that report to it. It is closed with the other nodes. */
void kap_host_tracker_open(struct kap_instance *s);
/* Records that `source` has data of the group with this timestamp, and ends the host's groups that are gone. */
void kap_host_tracker_note(struct kap_node *source, struct kap_group *g, int64_t time_ns);
/* Records the leading rows that need no decision, and returns their number. The others must be noted one by one. */
uint32_t kap_host_tracker_note_rows(struct kap_node *source, const struct kap_rows *r);
/* Returns the group that `g` may be about to replace, or NULL. */
struct kap_group *kap_host_tracker_get_predecessor(const struct kap_instance *s, const struct kap_group *g);
/* Returns whether another group may be about to replace `g`. */
bool kap_host_tracker_has_successor(const struct kap_instance *s, const struct kap_group *g);

#endif
