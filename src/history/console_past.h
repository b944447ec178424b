/* Statistics of the alerts of each task: for the last seven days and in total. They are kept longer than the history
 * that they are counted from, as they are written to it regularly, in separate records.
 * Ownership: the caller's. Threads: all. */
#ifndef KAP_HISTORY_CONSOLE_PAST_H
#define KAP_HISTORY_CONSOLE_PAST_H

#include "alerts/notify/history.h"

struct kap_console_past;

struct kap_console_past *kap_console_past_new(void);
void kap_console_past_free(struct kap_console_past *p); /* NULL is fine */
/* The level of an alert changed. `at_ns`: wall clock; `open_ns`: how long the alert had been open. */
void kap_console_past_changed(struct kap_console_past *p, struct kap_str task, enum kap_level level, int64_t at_ns,
                              int64_t open_ns);
/* A notification was sent to people. One about several alerts of a task counts once. */
void kap_console_past_notified(struct kap_console_past *p, struct kap_str task, int64_t at_ns);
/* There was an alert that was stored before the start, or came from another member. */
void kap_console_past_known(struct kap_console_past *p, struct kap_str task, int64_t at_ns);

/* Whether there are enough changes for a new record. */
bool kap_console_past_is_due(struct kap_console_past *p, int64_t now_ns);
/* Calls fn with each part of the statistics, to be stored in this order. */
void kap_console_past_write(struct kap_console_past *p, int64_t now_ns, void (*fn)(void *ctx, struct kap_str part),
                            void *ctx);
/* At the start: reads a stored part, the latest one first, after the changes since then. False: this was the first
 * part, and no more are needed. */
bool kap_console_past_read(struct kap_console_past *p, struct kap_str part);

void kap_console_past_each(struct kap_console_past *p, void (*fn)(void *ctx, const struct kap_history_task *t),
                           void *ctx);

#endif
