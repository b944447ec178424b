/* Alerts with labels that have several evaluators: a Prometheus that posts the alert, and tasks with the same rule. Each one is a
 * source of one row. Handlers are notified when the first one fires, and when the last one ends. */
#ifndef KAP_ALERTS_STATE_EVALUATORS_H
#define KAP_ALERTS_STATE_EVALUATORS_H

#include "alerts/state/event.h"

struct kap_active_alert;
struct kap_alert_source;
struct kap_topics;

/* Calls fn without the lock for each open alert with labels and this name. `is_own`: the task is one of its sources. Any thread. */
void kap_topics_visit_open_alerts(struct kap_topics *ts, struct kap_str task, struct kap_str name,
                                  void (*fn)(void *ctx, const struct kap_event *ev, bool is_own), void *ctx);

/* --- with the lock of the topics held --- */

bool kap_alert_source_is_of_task(const struct kap_alert_source *s);
bool kap_row_has_task_source(const struct kap_active_alert *o);
/* Before the sources get an event with labels: drops those that no event of their own will end. */
void kap_evaluators_drop_stale(struct kap_topics *ts, struct kap_active_alert *o, const struct kap_event *ev,
                               int64_t wall_ns);
/* After an end that has left the row open: its state becomes that of another evaluator. o->state may move. */
void kap_evaluators_show_remaining(struct kap_topics *ts, struct kap_active_alert *o, int64_t now_ns);

#endif
