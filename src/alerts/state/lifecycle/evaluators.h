/* Support for an alert with labels that has several *evaluators*: a Prometheus server that posts the alert, and tasks
 * that evaluate the same alerting rule. Equal labels give the same event ID, so each evaluator is one source of the
 * same row in the alert table (active_alert.h). Handlers are notified when the first evaluator fires, and when the last
 * one recovers.
 *
 * Threads: the first two functions take the lock of the topics. The others are for the files of the alert table, which
 * hold it. */
#ifndef KAP_ALERTS_STATE_EVALUATORS_H
#define KAP_ALERTS_STATE_EVALUATORS_H

#include "alerts/state/events/event.h"

struct kap_active_alert;
struct kap_alert_source;
struct kap_map;
struct kap_topics;

/* Calls `fn` for each open alert with labels whose `alertname` is `name`. `is_own` tells whether `task` is one of its
 * evaluators. A rule uses this when it starts. Any thread may call it, and `fn` runs without the lock. */
void kap_topics_visit_open_alerts(struct kap_topics *ts, struct kap_str task, struct kap_str name,
                                  void (*fn)(void *ctx, const struct kap_event *ev, bool is_own), void *ctx);

/* Adds to the set `tasks` the ID of each task that has an open alert which is also posted. Any thread may call it. */
void kap_topics_list_tasks_with_posts(struct kap_topics *ts, struct kap_map *tasks);

/* --- With the lock of the topics held --- */

/* Returns whether the source is a known group of a task, and not a posted firing. */
bool kap_alert_source_is_of_task(const struct kap_alert_source *s);
/* Returns whether kap_alert_source_is_of_task() is true for any source of the row. */
bool kap_row_has_task_source(const struct kap_active_alert *o);
/* Drops the sources that no event of their own will remove. Call it before an event with labels is applied to the
 * sources. */
void kap_evaluators_drop_stale(struct kap_topics *ts, struct kap_active_alert *o, const struct kap_event *ev,
                               int64_t wall_ns);
/* Replaces the row's latest event by that of a remaining evaluator, after a recovery has left the row open. `o->state`
 * may move to another address. */
void kap_evaluators_show_remaining(struct kap_topics *ts, struct kap_active_alert *o, int64_t now_ns);

#endif
