/* Replication: how the alert service keeps the same alerts on all members, and on disk.
 *
 * alerts_replog.c owns the callbacks of the replicated log, and the outbox, which keeps undelivered events on disk.
 * alerts_table.c owns the callbacks of the alert table, which has one row for each topic and event ID.
 * alerts_upgrade.c converts rows of an earlier format. */
#ifndef KAP_CLUSTER_ALERTS_INTERNAL_REPLICATION_H
#define KAP_CLUSTER_ALERTS_INTERNAL_REPLICATION_H

#include "cluster/alerts/internal/inbox.h"
#include "protocol/replicated_log/replog.h"

/* --- alerts_replog.c --- */
/* Opens the replicated log with the callbacks for alert events. */
void alerts_replog_new(struct kap_alerts *a);
/* Loads the pending events, the rows and the dead letters from the outbox. */
enum kap_status alerts_replog_load(struct kap_alerts *a, struct kap_error *err);
/* Describes an event for the replicated log. The result takes over the caller's reference. */
struct kap_replog_event alerts_replog_make_event(struct kap_event *ev);
/* Returns a new reference to the latest event of an event ID, or NULL if there is none. Any thread may call it. */
struct kap_event *alerts_load_latest_event(const struct kap_alerts *a, struct kap_str topic, struct kap_str id);
/* Submits an event to the replicated log. The caller keeps its reference. */
void alerts_replog_submit(struct kap_alerts *a, struct kap_event *ev);
/* Reports the outcome of a delivery attempt to the replicated log. */
void alerts_replog_report_outcome(struct kap_alerts *a, const struct kap_dispatch_outcome *o);
/* Passes the leader's lease to the dispatcher. The lease is the time until which this member may send, so that a leader
 * that is cut off stops before another one takes over. */
void alerts_update_lease(struct kap_alerts *a);

/* --- alerts_table.c --- */
/* Returns the callbacks for the alert table. */
struct kap_alert_table_driver alerts_table_driver(struct kap_alerts *a);
/* Executes the commands that this member has received as the leader. */
void alerts_execute_commands(struct kap_alerts *a);
/* Executes commands, and on the leader sends what is due for the rows of the table. Returns the monotonic time at which
 * to call it again, or INT64_MAX. */
int64_t alerts_reconcile(struct kap_alerts *a, int64_t now_ns);
/* Records the result of a notification in its row. */
void alerts_note_result(struct kap_alerts *a, const struct kap_notification_result *r);
/* Has the leader store the thread of a chat message, if it has one. Call it before the outcome is reported, which lets
 * the next message about the alert start. */
void alerts_note_thread(struct kap_alerts *a, const struct kap_dispatch_outcome *o);
/* Has the leader record what a failed attempt may have changed at its endpoint. Call it before the outcome is reported,
 * which may end the delivery. */
void alerts_note_possible_arrival(struct kap_alerts *a, const struct kap_dispatch_outcome *o);
/* Implements the callback `note_running_attempt` of the replicated log. */
void alerts_note_running_attempt(void *alerts, const struct kap_replog_event *e, struct kap_str handler);

/* --- alerts_upgrade.c --- */
/* Keeps a stored state for conversion if it is a record of the earlier format. Returns false for any other state. */
bool alerts_note_old_record(struct kap_alerts *a, struct kap_str topic, struct kap_str key, struct kap_str encoded);
/* Moves the data of that format into the rows. Call it when all states are loaded. */
void alerts_convert_old(struct kap_alerts *a);

#endif
