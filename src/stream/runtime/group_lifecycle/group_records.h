/* The records of the group tracker (group_tracker.h), which the files of the life cycle of groups share. Times are
 * timestamps of the data unless a comment names the task's clock. The parameter `n` is the tracker's node. */
#ifndef KAP_STREAM_RUNTIME_GROUP_RECORDS_H
#define KAP_STREAM_RUNTIME_GROUP_RECORDS_H

#include "base/containers/table.h"
#include "base/memory/mem.h"
#include "stream/runtime/group_lifecycle/group_lifecycle.h"
#include "stream/runtime/group_lifecycle/group_tracker.h"
#include "stream/runtime/group_lifecycle/time_limits.h"

/* A silent group keeps its state for at least this time, which covers weekly jobs. */
#define KEPT_NS (KAP_HOUR * 24 * 8)
/* Reports may be this much early or late. */
#define JITTER_NS (2 * KAP_S)

enum {
    /* A group with this many similar gaps in a row reports regularly, whatever it did before. */
    REGULAR_STREAK = 10,
    /* The size of the index of a node in a record. */
    SOURCE_BITS = 22,
    SOURCE_MASK = (1 << SOURCE_BITS) - 1,
};

/* The tracker's state for one group. */
struct record {
    /* The time of the newest report, and its distance from the one before, or 0 if there was none. */
    int64_t last_ns, gap_ns;
    /* The longest recent time between two reports, or 0 if it is unknown. */
    int64_t interval_ns;
    /* The tracker's `elapsed_ns` at the group's latest point. */
    int64_t seen_ns;
    /* The time of the first point, or of the return with which the group became a successor. */
    int64_t first_ns;
    /* The key in `by_identity`, or 0 if the record is not there. */
    uint32_t identity;
    /* The index of the node that first emitted the group. It is 0 while the record is being created or `is_former`. */
    uint32_t source : SOURCE_BITS;
    /* The number of similar gaps in a row, up to REGULAR_STREAK. */
    uint32_t streak : 4;
    bool is_silent : 1;
    /* The record stems from a source that an edit has changed, and the group has had no point since. */
    bool is_former : 1;
    /* The latest gap of an hour or more was an outage, so `interval_ns` may be far longer than the real interval. */
    bool is_after_outage : 1;
    /* The latest wait was as long as an outage, but the timestamp after it showed none. The outage may still show, as
     * below a window, which first emits what it had before. */
    bool is_after_long_wait : 1;
    /* The succession with which the group began is confirmed. */
    bool is_confirmed : 1;
    /* The tracker's `links` have an entry for the group. */
    bool has_links : 1;
};

/* References to the other groups of a group's pending successions, or NULL. Few groups have any. */
struct links {
    struct kap_group *predecessor, *successor;
};

/* References to groups of a task. */
struct group_list {
    struct kap_group **v;
    size_t n;
};

/* The times of the groups' next checks (due_groups.c). */
struct due_groups {
    /* The minute at which each group is due, by its index, or 0 if it is not scheduled. */
    uint32_t *minutes, nminutes;
    /* The buckets, earliest first, and by their minute. The map may be NULL. */
    struct kap_heap buckets;
    struct kap_map *by_minute;
};

/* The progress of the decisions about the alerts of earlier runs (former_alerts.c). */
struct review {
    /* The groups have had their time to report, and the alerts of the others were ended or marked. */
    bool is_done;
    /* A group has reached an alert node for the first time since the latest review. */
    bool has_new_groups;
    /* No alert is left that a new group could end. */
    bool has_no_edited_alerts;
};

/* The latest time during which the queries of a node have failed, by the task's clock. */
struct query_failure {
    /* Both are 0 if none has failed. The end is INT64_MAX while they fail. */
    int64_t begin_ns, end_ns;
};

/* The node-wide state. */
struct tracker {
    /* The time that has passed according to all groups together. A jump of one sender's clock does not advance it. */
    int64_t elapsed_ns;
    /* The longest period of the task's windows, queries and deadmen. Cron schedules do not count. */
    int64_t period_ns;
    /* How far the task looks back. It is INT64_MAX if it never forgets a point. */
    int64_t lookback_ns;
    /* How long a replaced group may go on beside its successor, because queries still find its past points. */
    int64_t overlap_ns;
    /* The script says that its data are rare, so no group is replaced. */
    bool has_rare_data;
    /* The records by a hash of their source and of the event IDs that their tags give. */
    struct kap_table by_identity;
    /* The struct links of the records that have some, by the index of their group. The map may be NULL. */
    struct kap_map *links;
    /* When this instance of the task started, by the task's clock. */
    int64_t opened_ns;
    struct due_groups due;
    struct review review;
    /* Has an element for each node. It is NULL until a query fails. */
    struct query_failure *failures;
    struct kap_node_run run;
};

static inline int64_t round_up_to_minute(int64_t ns)
{
    return (ns + KAP_MINUTE - 1) / KAP_MINUTE * KAP_MINUTE;
}

static inline bool are_gaps_similar(int64_t a_ns, int64_t b_ns)
{
    return KAP_MAX(a_ns, b_ns) <= MISSED_REPORTS * KAP_MIN(a_ns, b_ns) + JITTER_NS;
}

/* Returns whether the group has left out a report before this time. */
static inline bool has_skipped_report(const struct record *r, int64_t time_ns)
{
    return r->gap_ns && time_ns - r->last_ns > r->gap_ns * 3 / 2;
}

/* Returns the group whose state the record is. */
static inline struct kap_group *get_group(const struct record *r)
{
    const char *state = (const char *)r - offsetof(struct kap_group_state, data);
    return ((const struct kap_group_state *)(const void *)state)->group;
}

/* Returns when the group's latest point arrived, by the task's clock. */
static inline int64_t get_arrival(const struct kap_node *n, const struct record *r)
{
    return n->arrivals_s[get_group(r)->index] * KAP_S;
}

/* Returns the record of the group, or NULL. Both arguments may be NULL. */
static inline struct record *find_record(const struct kap_node *n, const struct kap_group *g)
{
    return n && g ? kap_node_find_state(n, g) : NULL;
}

/* Returns whether the task has just resumed after a pause, which explains why no data arrived since `arrival_ns`. */
static inline bool is_gap_of_pause(const struct kap_instance *s, int64_t arrival_ns)
{
    return arrival_ns + KAP_MINUTE <= s->resumed_ns && llabs(s->arrival_s * KAP_S - s->resumed_ns) < SILENCE_MIN_NS;
}

/* --- group_facts.c --- */
/* Lists each group that has state in the task once, in an order that is the same on all replicas. */
struct group_list kap_lifecycle_list_groups(struct kap_instance *s);
void kap_lifecycle_free_list(struct kap_instance *s, struct group_list list);
/* Returns whether the group has had no data since this time, and no node exists to report that, as a deadman or a
 * barrier without delete() does. With `includes_watched`, a deadman keeps only a group without tags. */
bool kap_lifecycle_is_abandoned(const struct kap_instance *s, const struct kap_group *g, int64_t since_ns,
                                bool includes_watched);

/* --- group_deletion.c --- */
/* Returns whether the node serves only alerts. Others keep the state of a group that is gone, as they may have data to
 * write. */
bool kap_lifecycle_may_drop_state(const struct kap_node *n);
/* Deletes the group in all nodes that serve only alerts. Its alerts end with the reason. */
void kap_lifecycle_end_group(struct kap_instance *s, struct kap_group *g, const char *reason);
/* The next two functions delete the group as kap_lifecycle_end_group() and kap_lifecycle_end_below() do, but leave its
 * alerts open. */
void kap_lifecycle_drop_group(struct kap_instance *s, struct kap_group *g);
void kap_lifecycle_drop_below(struct kap_node *n, struct kap_group *g);
/* Deletes a silent group in all nodes, and ends its alerts. */
void kap_lifecycle_forget_group(struct kap_instance *s, struct kap_group *g);

/* --- group_retirement.c --- */
/* Deletes the group and ends its alerts if a retirement that has started covers all its data. */
void kap_lifecycle_end_if_retired(struct kap_instance *s, struct kap_group *g, int64_t now_ns);

/* --- due_groups.c, whose times are full minutes of the task's clock --- */
void kap_due_groups_init(struct due_groups *due);
void kap_due_groups_done(struct due_groups *due);
/* Makes the group due at this time, unless it is due earlier. */
void kap_due_groups_add(struct due_groups *due, const struct kap_group *g, int64_t at_ns);
/* Returns when the next group may be due, or INT64_MAX. */
int64_t kap_due_groups_get_next_time(const struct due_groups *due);
/* Removes and returns the groups that are due. The caller frees the list with kap_lifecycle_free_list(). */
struct group_list kap_due_groups_take(struct due_groups *due, const struct kap_instance *s, int64_t now_ns);

/* --- former_alerts.c --- */
/* Returns when the groups have had their time to report in this run, or INT64_MAX if no such review is needed. */
int64_t kap_former_alerts_get_review_time(const struct kap_instance *s);
/* Ends or marks alerts of earlier runs, if that time has come or some of the `due` groups are new. */
void kap_former_alerts_review(struct kap_instance *s, struct group_list due, int64_t now_ns);

/* --- group_tracker.c --- */
/* Lets the alert nodes check the group's silence at `now_ns`, by the task's clock. Returns when to call it again. */
int64_t kap_tracker_check_silence(struct kap_node *n, struct kap_group *g, int64_t now_ns);
/* Returns for how long the group keeps its state without data. */
int64_t kap_tracker_get_retention(const struct kap_node *n, const struct kap_group *g);

/* --- group_succession.c --- */
/* Returns the record's links, which it still owns. */
struct links kap_succession_get_links(const struct kap_node *n, const struct record *r);
/* Replaces the record's links. It neither takes nor releases a reference. */
void kap_succession_put_links(struct kap_node *n, struct record *r, struct links links);
/* These two add a record to the candidates for successions, and remove it from them and from its successions. */
void kap_succession_add(struct kap_node *n, struct record *r);
void kap_succession_remove(struct kap_node *n, struct record *r);
/* Looks for the group that a new or returning one replaces with its point at `time_ns`. */
void kap_succession_propose(struct kap_node *n, struct record *r, int64_t time_ns);
/* Cancels the replacement of a group whose point at `time_ns` shows that it goes on. */
void kap_succession_cancel_if_alive(struct kap_node *n, struct record *r, int64_t time_ns);
/* Confirms, carries out or cancels the succession of a group that has a predecessor, after a point was recorded. */
void kap_succession_advance(struct kap_node *n, struct record *r);
/* Stops waiting for a succession that makes no progress. `now_ns` is the task's clock. */
void kap_succession_expire(struct kap_node *n, struct record *r, int64_t now_ns);

#endif
