/* Passes open alerts from one group to another in the alert table (table.h), as when a host moves to another team or a
 * task is renamed. The row stays open, and keeps its acknowledgement, its escalations and its notification log. Only
 * its source changes, so that the new group's recovery ends it. Alert nodes decide on a succession
 * (stream/nodes/alert/alert_succession.c), and the leader carries it out. */
#ifndef KAP_ALERTS_STATE_SUCCESSION_H
#define KAP_ALERTS_STATE_SUCCESSION_H

#include "alerts/state/events/event.h"

struct kap_active_alert;
struct kap_effects;
struct kap_topics;

/* Begins the note that is appended to the message of an alert that was taken over. */
#define KAP_TAKEOVER_NOTE " (taken over by "

/* The group whose alerts are taken over. */
struct kap_former_group {
    struct kap_str task, group;
    /* Alerts with a later event than this data time stay with the group. */
    int64_t last_ns;
};

/* Returns whether the row is in the anonymous topic that the node of `who` has in another task, as before a rename. */
bool kap_row_is_in_renamed_topic(const struct kap_active_alert *o, const struct kap_alert_lookup *who);
/* Appends the command by which `who` takes over the alerts of `former`. An empty event ID in `who` stands for all. */
void kap_command_take_over(const struct kap_alert_lookup *who, struct kap_former_group former, struct kap_buf *out);
/* Executes that command on the leader, which holds the lock of the topics. */
void kap_sources_take_over(struct kap_topics *ts, const struct kap_alert_lookup *who, struct kap_former_group former,
                           struct kap_effects *effects);
/* Calls `fn`, without the lock, with the latest event of each open alert that the node of `who` may take over. Any
 * thread may call it.
 * - With an event ID, these are alerts with that ID of other groups, from before the task's selection was edited.
 * - Without one, they are the alerts that an equal deadman raised before this run, in this task or a deleted one.
 * - Without a rule, they are all alerts of earlier runs of the task, except those of a deadman. */
void kap_topics_each_inheritable(struct kap_topics *ts, const struct kap_alert_lookup *who,
                                 void (*fn)(void *ctx, const struct kap_event *ev), void *ctx);
/* Returns whether the task's anonymous topics have open alerts that a renamed deadman may take over. The caller must
 * not hold the lock. */
bool kap_topics_has_inheritable(struct kap_topics *ts, struct kap_str task);

#endif
