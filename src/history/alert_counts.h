/* Statistics of the alerts of each task: for the last seven days and in total. They are kept longer than the history
 * that they are counted from, as they are written to it regularly, in separate records.
 * Ownership: the caller's. Threads: all. */
#ifndef KAP_HISTORY_ALERT_COUNTS_H
#define KAP_HISTORY_ALERT_COUNTS_H

#include "history/entries.h"

struct kap_alert_counts;

struct kap_alert_counts *kap_alert_counts_new(void);
void kap_alert_counts_free(struct kap_alert_counts *p); /* NULL is fine */
/* The level of an alert changed. `at_ns`: wall clock; `open_ns`: how long the alert had been open. */
void kap_alert_counts_add_change(struct kap_alert_counts *p, struct kap_str task, enum kap_level level, int64_t at_ns,
                                 int64_t open_ns);
/* A notification was sent to people. One about several alerts of a task counts once. */
void kap_alert_counts_add_message(struct kap_alert_counts *p, struct kap_str task, int64_t at_ns);
/* There was an alert that was stored before the start, or came from another member. */
void kap_alert_counts_add_existing(struct kap_alert_counts *p, struct kap_str task, int64_t at_ns);

/* Whether there are enough changes for a new record. */
bool kap_alert_counts_is_save_due(struct kap_alert_counts *p, int64_t now_ns);
/* Calls fn with each part of the statistics, to be stored in this order. */
void kap_alert_counts_write(struct kap_alert_counts *p, int64_t now_ns, void (*fn)(void *ctx, struct kap_str part),
                            void *ctx);
/* At the start: reads a stored part, the latest one first, after the changes since then. False: this was the first
 * part, and no more are needed. */
bool kap_alert_counts_read(struct kap_alert_counts *p, struct kap_str part);

void kap_alert_counts_each(struct kap_alert_counts *p, void (*fn)(void *ctx, const struct kap_history_task *t),
                           void *ctx);

#endif
