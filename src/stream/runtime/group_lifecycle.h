/* The life cycle of a task's groups. A group begins with its first point, and lasts until it is *gone*. Its state is
 * then deleted, and its alerts end with the reason as their message. A group is gone if it is:
 * - *retired*: a user has retired its host (alerts/state/lifecycle/retirements.h), and it has had no data since;
 * - *forgotten*: it has had no data for [task] forget-groups-after, or the task needs its memory;
 * - *replaced* by another group of its host, or has *vanished* while its host reports (host_tracker.h);
 * - left over from an earlier version of the script (stream/nodes/deadman/stats_edits.h).
 *
 * Each node records for each group when data last arrived, by the task's clock, and snapshots keep these times. The
 * checks run on a timer of the task. So replicas delete a group between the same two points, and backtests do too.
 *
 * Threads: the worker of the task. */
#ifndef KAP_STREAM_RUNTIME_GROUP_LIFECYCLE_H
#define KAP_STREAM_RUNTIME_GROUP_LIFECYCLE_H

#include "base/time/duration.h"
#include "stream/runtime/instance.h"

/* The ID of the root node's timer that calls kap_lifecycle_check(). */
#define KAP_LIFECYCLE_TIMER UINT64_MAX

/* Converts a time to the seconds in which arrivals are stored. The result is never 0, which stands for "never". */
static inline uint32_t kap_lifecycle_to_seconds(int64_t time_ns)
{
    const int64_t seconds = time_ns / KAP_S;
    return seconds < 1 ? 1 : seconds > UINT32_MAX ? UINT32_MAX : (uint32_t)seconds;
}

/* Returns the group's tag "host", or an empty string if it has none. */
struct kap_str kap_lifecycle_get_host(const struct kap_group *g);
/* Returns when data of the group last arrived at any node, rounded down to a second, or 0 if none ever has. */
int64_t kap_lifecycle_get_arrival(const struct kap_instance *s, const struct kap_group *g);
/* Returns the same for all groups of a host. */
int64_t kap_lifecycle_find_host_arrival(struct kap_instance *s, struct kap_str host);
/* Returns whether any alert node has an open alert of the group. */
bool kap_lifecycle_has_open_alert(const struct kap_instance *s, struct kap_group *g);
/* Returns whether a `stats` node counts the group, so that a deadman may report its silence. */
bool kap_lifecycle_is_watched(const struct kap_instance *s, const struct kap_group *g);
/* Returns whether a retirement covers all data of the group so far. Such a group must raise no alert. */
bool kap_lifecycle_is_retired(const struct kap_instance *s, const struct kap_group *g);
/* Returns the longest interval or lookback among the nodes that emit at intervals, such as windows and queries. */
int64_t kap_lifecycle_find_longest_period(const struct kap_graph *g);

/* Deletes a group that is gone in the node and below it. Its alerts end with the reason. */
void kap_lifecycle_end_below(struct kap_node *n, struct kap_group *g, const char *reason);
/* Does so in all nodes that serve only alerts. Others keep their state, as they may have data to write. */
void kap_lifecycle_end_group(struct kap_instance *s, struct kap_group *g, const char *reason);
/* Does the same with the reason that the group has had no data since this time. */
void kap_lifecycle_end_silent_group(struct kap_instance *s, struct kap_group *g, int64_t since_ns);

/* Schedules a check if one may be needed. Call it when a node gets its first group, or a host is retired. */
void kap_lifecycle_schedule_check(struct kap_instance *s);
/* Deletes the groups that are retired or forgotten, and schedules the next check. */
void kap_lifecycle_check(struct kap_instance *s, int64_t now_ns);
/* Notes that the task could receive no data since this time. After a long pause, hosts get some time to report before
 * their groups are forgotten. */
void kap_lifecycle_note_pause(struct kap_instance *s, int64_t since_ns);

/* Updates kap_task_stats.silent_groups from the groups that have had no data since this time. */
void kap_lifecycle_count_silent(struct kap_instance *s, int64_t since_ns);
/* Frees memory by deleting the groups that have had no data since this time and have a value for `tag`, or are grouped
 * by measurement if `tag` is NULL. Groups with an open alert or a deadman are kept. */
void kap_lifecycle_sweep(struct kap_instance *s, const struct kap_sym *tag, int64_t since_ns);

#endif
