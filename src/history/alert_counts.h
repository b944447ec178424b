/* Counts the alerts of each task, for each of the last seven days and in total. history.c updates the counts, and the
 * API shows them.
 *
 * The counts outlive the changes from which they were computed, because history.c regularly saves them as records of
 * their own in the history's journal. At startup it restores them from the latest saved counts and the changes since
 * then.
 *
 * Ownership: the caller owns the object. Threads: thread-safe. */
#ifndef KAP_HISTORY_ALERT_COUNTS_H
#define KAP_HISTORY_ALERT_COUNTS_H

#include "history/entries.h"

struct kap_alert_counts;

struct kap_alert_counts *kap_alert_counts_new(void);
void kap_alert_counts_free(struct kap_alert_counts *p); /* Accepts NULL. */
/* Counts a change of an alert of `task` to `level`. `at_ns` is the wall-clock time of the change, and `open_ns` how
 * long the alert had been open. */
void kap_alert_counts_add_change(struct kap_alert_counts *p, struct kap_str task, enum kap_level level, int64_t at_ns,
                                 int64_t open_ns);
/* Counts a notification that was sent to people. Call it once for each task, even if the notification covers several of
 * its alerts. */
void kap_alert_counts_add_message(struct kap_alert_counts *p, struct kap_str task, int64_t at_ns);
/* Notes that the task has an alert that was loaded from storage or came from another member. It may have been counted
 * already, so this only raises the total to at least 1 and updates the time of the latest alert. */
void kap_alert_counts_add_existing(struct kap_alert_counts *p, struct kap_str task, int64_t at_ns);

/* Returns true if the counts should be saved, because there have been many changes or a day has passed since the last
 * time. */
bool kap_alert_counts_is_save_due(struct kap_alert_counts *p, int64_t now_ns);
/* Serializes the counts in one or more parts, and calls `fn` with each. Store them in this order. `fn` is called with
 * the module's lock held. */
void kap_alert_counts_write(struct kap_alert_counts *p, int64_t now_ns, void (*fn)(void *ctx, struct kap_str part),
                            void *ctx);
/* Adds a stored part to the counts at startup. Pass the parts newest first, after counting the changes that were
 * recorded since. Returns false if this was the first part of its save, so that no older records are needed. */
bool kap_alert_counts_read(struct kap_alert_counts *p, struct kap_str part);

/* Calls `fn` with the counts of each task, with the module's lock held. */
void kap_alert_counts_each(struct kap_alert_counts *p, void (*fn)(void *ctx, const struct kap_history_task *t),
                           void *ctx);

#endif
