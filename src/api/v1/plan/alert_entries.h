/* Finds the *entry* of a past alert into each draft site: the topics in which it would be raised there. For the alert
 * of a task, these follow from the script, whose inline handlers are added to the site. For an alert that was addressed
 * to a name, they follow from what that name means in the site.
 *
 * Threads: that of the draft sites. */
#ifndef KAP_API_V1_PLAN_ALERT_ENTRIES_H
#define KAP_API_V1_PLAN_ALERT_ENTRIES_H

#include "api/v1/plan/draft_site.h"

struct kap_rule_config; /* stream/nodes/prometheus_rule/rule.h */

struct kap_alert_entry {
    struct kap_entry_side {
        struct kap_str topics[2];
        size_t ntopics;
        /* The task that raises the alert. It differs between the sides if the task is renamed. */
        struct kap_str task;
        /* Why there are no topics, such as "the task cpu is removed", or NULL. */
        const char *absence;
        /* The Prometheus rule that gives the alert its name and labels, or NULL. */
        const struct kap_rule_config *rule;
    } sides[KAP_PLAN_SIDES];
    /* The task that evaluates the Prometheus rule of a posted alert too, or empty. */
    struct kap_str evaluator;
    /* The script or the vars of the task change, so it is unknown whether it still raises the alert. */
    bool is_edited;
    /* The changes delete or disable the task, alert node or heartbeat that raises the alert. */
    bool is_rule_gone;
};

struct kap_alert_entries;

/* Creates an empty cache of entries, which borrows the two sites. */
struct kap_alert_entries *kap_alert_entries_new(struct kap_draft_site *const sites[KAP_PLAN_SIDES], bool is_for_reader);
void kap_alert_entries_free(struct kap_alert_entries *all);
/* Returns the entry of the alert, which belongs to `all`. The event has the topic in which it was recorded. */
const struct kap_alert_entry *kap_alert_entries_find(struct kap_alert_entries *all, const struct kap_event *ev);
/* An open alert that was addressed to a name stays in its topic, even if the changes give that name another meaning. A
 * posted one keeps its labels, even if its rule gets others. Returns that entry in these cases, and otherwise NULL. */
const struct kap_alert_entry *kap_alert_entries_find_left_behind(struct kap_alert_entries *all,
                                                                 const struct kap_event *open);
/* Returns the event that the entry's task would raise on one side for the past alert `ev`. It borrows from `ev`, but
 * the caller releases its tags. */
struct kap_event kap_alert_entry_make_event(const struct kap_alert_entry *entry, enum kap_plan_side side,
                                            const struct kap_event *ev);
/* Calls `fn` for each alert node with a critical level whose task is edited, and for each Prometheus rule that gets
 * another name or other labels, or whose routes may change. It gets the node's entry, which belongs to `all`, and a
 * critical event without tags or fields that stands for all alerts of the node. The event's strings belong to `all`. */
void kap_alert_entries_each_affected(struct kap_alert_entries *all,
                                     void (*fn)(void *ctx, const struct kap_alert_entry *entry,
                                                const struct kap_event *ev),
                                     void *ctx);

#endif
