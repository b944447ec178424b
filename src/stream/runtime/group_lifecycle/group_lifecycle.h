/* The life cycle of a task's groups. A group begins with its first point. A removed thing and a broken thing both stop
 * sending, so only a user's word makes a group *gone*, which deletes its state and ends its alerts. That is so if it
 * is:
 * - *retired* (alerts/state/lifecycle/retirements.h), and has had no data since;
 * - *forgotten*, because it has had no data for [task] forget-groups-after;
 * - left over from an earlier version of the script (former_alerts.c, stream/nodes/deadman/stats_edits.h).
 *
 * A task with alerts has these rules too:
 * - A group that misses three reports is *silent* (group_tracker.c). So is an alert whose node gets no usable point
 *   (stream/nodes/alert/alert_silence.c). A silent alert stays open, and shows "no data since".
 * - A gap of an hour and three intervals in the timestamps is an *outage*. A bad state after it is a new problem.
 * - A silent group without an alert or a deadman *expires* after eight days, or when the task no longer looks back to
 * it.
 * - A series that changes a tag takes its alerts to its new group (group_succession.c).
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

/* The groups of a task that have certain tags. */
struct kap_found_groups {
    size_t count;
    /* When data of any of them last arrived, or 0. */
    int64_t arrival_ns;
};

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
/* Finds the groups that have all these tags. */
struct kap_found_groups kap_lifecycle_find_groups(struct kap_instance *s, const struct kap_tags *tags);
/* Returns whether any alert node has an open alert of the group. */
bool kap_lifecycle_has_open_alert(const struct kap_instance *s, struct kap_group *g);
/* Returns whether the node gets its input from a `stats` node, as the alert node of a deadman does. */
bool kap_lifecycle_is_below_stats(const struct kap_graph_node *node);
/* Returns whether a retirement covers all data of the group so far. Such a group must raise no alert. */
bool kap_lifecycle_is_retired(const struct kap_instance *s, const struct kap_group *g);
/* Lets a batch that enters at `query` count as data from before its group's retirement, unless it must be newer. */
void kap_lifecycle_backdate_old_rows(struct kap_node *query, const struct kap_batch *b);
/* Returns the longest interval or lookback among the nodes that emit at intervals, such as windows and queries. */
int64_t kap_lifecycle_find_longest_period(const struct kap_graph *g);

/* Deletes a group that is gone in the node and below it. Its alerts end with the reason. */
void kap_lifecycle_end_below(struct kap_node *n, struct kap_group *g, const char *reason);

/* Records that the node has created a state for the group. */
void kap_lifecycle_note_new_state(struct kap_node *n, const struct kap_group *g);
/* Schedules a check of all groups if one may be needed. Call it when the task starts, or a host is retired. */
void kap_lifecycle_schedule_check(struct kap_instance *s);
/* Applies the rules for silence to the group at the first full minute after this delay, or earlier. */
void kap_lifecycle_check_group_in(struct kap_instance *s, const struct kap_group *g, int64_t delay_ns);
/* Deletes the groups that are retired, forgotten or expired, marks the silent ones, and schedules the next check. */
void kap_lifecycle_check(struct kap_instance *s, int64_t now_ns);
/* Notes that the task could receive no data since this time. After a long pause, hosts get some time to report before
 * their groups count as silent. */
void kap_lifecycle_note_pause(struct kap_instance *s, int64_t since_ns);

/* Updates kap_task_stats.silent_groups from the groups that have had no data since this time, and will not expire. */
void kap_lifecycle_count_silent(struct kap_instance *s, int64_t since_ns);
/* Frees memory by deleting the groups that have had no data since this time and have a value for `tag`, or are grouped
 * by measurement if `tag` is NULL. Groups with an open alert or a deadman are kept. */
void kap_lifecycle_sweep(struct kap_instance *s, const struct kap_sym *tag, int64_t since_ns);

#endif
