/* Records until when the latest evaluation of each task with a Prometheus rule is valid. An alert whose evaluation has
 * expired stays open, but its notifications are not repeated. So a Watchdog rule stops calling its dead man's switch
 * while the store is down, as it does in Prometheus.
 *
 * The scheduler of queries renews the evaluations, and the leader's alert table reads them. The record belongs to the
 * process. Any thread may call the functions, with any lock held. */
#ifndef KAP_ALERTS_STATE_EVALUATIONS_H
#define KAP_ALERTS_STATE_EVALUATIONS_H

#include "base/str.h"

struct kap_active_alert;
struct kap_event;

/* Records that the task has just started or been evaluated, and that this is valid for `valid_ns`. */
void kap_evaluations_renew(struct kap_str task, int64_t valid_ns);
/* Forgets a task that no longer runs on this member. Does nothing for an unknown one. */
void kap_evaluations_forget(struct kap_str task);
/* Returns whether only rules with expired evaluations keep the alert open. `ev` is an event of the alert. A rule that
 * runs only on other members counts as expired if all rules of this member are. The lock of the topics must be held. */
bool kap_evaluations_have_expired(const struct kap_active_alert *o, const struct kap_event *ev);

#endif
