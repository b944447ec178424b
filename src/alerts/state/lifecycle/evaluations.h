/* Records until when the latest evaluation of each task with a Prometheus rule is valid. An alert whose evaluation has
 * expired stays open, but its notifications are not repeated. So a Watchdog rule stops calling its dead man's switch
 * while the store is down, as it does in Prometheus.
 *
 * The scheduler of queries renews the evaluations, and the leader's alert table reads them. The record belongs to the
 * process. The leader may not run the task, so the members also report their expired evaluations to it with a command.
 * They repeat that while it is true, and a report lapses by itself. So a new leader needs no state of the former one.
 *
 * Threads: any thread may call the first two functions, with any lock held. The others are for the alert table. */
#ifndef KAP_ALERTS_STATE_EVALUATIONS_H
#define KAP_ALERTS_STATE_EVALUATIONS_H

#include "base/text/str.h"

struct kap_active_alert;
struct kap_buf;
struct kap_event;
struct kap_topics;

/* Records that the task has just started or been evaluated, and that this is valid for `valid_ns`. */
void kap_evaluations_renew(struct kap_str task, int64_t valid_ns);
/* Forgets a task that no longer runs on this member. Does nothing for an unknown one. */
void kap_evaluations_forget(struct kap_str task);

/* Tells the leader which of the tasks with alerts have an expired evaluation on this member, if any has. Call it once a
 * second, without the lock of the topics. */
void kap_evaluations_report_expired(struct kap_topics *ts);
/* Adds a task to the command of that report, and begins the command if `out` is empty. */
void kap_command_add_unevaluated(struct kap_str task, struct kap_buf *out);
/* Records on the leader that a member has reported the task. The lock of the topics must be held. */
void kap_evaluations_note_report(struct kap_topics *ts, struct kap_str task);
/* Returns whether only rules with expired evaluations keep the alert open. `ev` is an event of the alert. Reports count
 * only for rules that do not run on this member. The lock of the topics must be held. */
bool kap_evaluations_have_expired(const struct kap_topics *ts, const struct kap_active_alert *o,
                                  const struct kap_event *ev);

#endif
