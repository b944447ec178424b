/* Records in the alert table (table.h) which open alerts have no data, and keeps them from hiding new problems.
 *
 * An alert node reports when its open alert falls silent, and when it has data again
 * (stream/nodes/alert/alert_silence.c). The alert stays open. It is *renewed* if the node begins it anew after an
 * outage, if another group fails while only silent ones have kept the row open, or if a further task fails under a
 * default ID. A renewal ends the acknowledgement, and sends the alert again without a recovery. A silent group also
 * stops inhibiting other alerts an hour after its last data.
 *
 * Threads: the caller holds the lock of the topics, except where noted. */
#ifndef KAP_ALERTS_STATE_NO_DATA_H
#define KAP_ALERTS_STATE_NO_DATA_H

#include "alerts/state/events/event.h"

struct kap_active_alert;
struct kap_alert_source;
struct kap_effects;
struct kap_reconcile;
struct kap_topics;

/* Is appended to the message of a recovery that rests on the default count 0 of an absent series. */
#define KAP_NO_ROWS_NOTE " (the query found no rows)"

/* Says whether a source has data, and gives `status_s` its meaning. The numbers are stored. */
enum kap_source_status {
    KAP_SOURCE_REPORTS,
    /* The source failed at `status_s`, when others already kept the row open. */
    KAP_SOURCE_JOINED,
    /* The source has had no data since `status_s`. */
    KAP_SOURCE_SILENT,
    /* The source was silent since `status_s`. It has data again, which its alert node has not evaluated yet. Only
     * stored rows have this status. */
    KAP_SOURCE_RETURNED,
};

/* The open alerts of one group of a task. */
struct kap_group_alerts {
    /* The data time of their latest event, or INT64_MIN if none is open. */
    int64_t last_ns;
    /* Whether any of them is marked as silent, and whether any is not. */
    bool has_silent, has_reporting;
};

/* Describes the open alerts of a group. Any thread may call it, without the lock. */
struct kap_group_alerts kap_topics_find_group_alerts(struct kap_topics *ts, struct kap_str task, struct kap_str group);
/* Appends the command which says that the group has had no data since the second `since_s`. It does not affect alerts
 * with a later event than `last_ns`. An empty event ID in `who` stands for all. Needs no lock. */
void kap_command_no_data(const struct kap_alert_lookup *who, int64_t last_ns, uint32_t since_s, struct kap_buf *out);
/* Appends the command which says that the group's alerts had data at the second `data_s`, and continue. It does not
 * affect a silence that began at that second or later. Needs no lock. */
void kap_command_has_data(const struct kap_alert_lookup *who, uint32_t data_s, struct kap_buf *out);
/* Executes the second command on the leader. */
void kap_no_data_unmark(struct kap_topics *ts, const struct kap_alert_lookup *who, uint32_t data_s,
                        struct kap_effects *effects);
/* Executes the first one. */
void kap_no_data_mark(struct kap_topics *ts, const struct kap_alert_lookup *who, int64_t last_ns, uint32_t since_s,
                      struct kap_effects *effects);
/* Ends the row's acknowledgement, and makes the alert due again wherever it is open. The caller logs the change. */
void kap_row_renew(struct kap_topics *ts, struct kap_active_alert *o, int64_t wall_ns);
/* Renews the row if the event, which was just applied to its sources, reports a new problem. */
void kap_no_data_note_event(struct kap_topics *ts, struct kap_active_alert *o, const struct kap_event *ev,
                            bool is_new_source, int64_t wall_ns);
/* Sets the row's timer for the time at which its silent sources stop inhibiting. When that has come, it makes the
 * leader check the inhibited alerts. */
void kap_no_data_reconcile(struct kap_reconcile *v);
/* Returns since when all sources of the row have had no data, or 0. It is 0 for a deadman, which still evaluates its
 * silent groups. */
int64_t kap_no_data_get_start(const struct kap_active_alert *o);
/* Does the same for one source. */
int64_t kap_no_data_get_source_start(const struct kap_alert_source *s);
/* Returns whether an alert that has had no data since `since_ns` still inhibits others. It does if `since_ns` is 0. */
bool kap_no_data_may_inhibit(const struct kap_topics *ts, int64_t since_ns);
/* Returns whether the row has data, and began or was renewed after the row `earlier` had lost its data or had long
 * ended. A page for that row then does not stand for this one. */
bool kap_no_data_is_new_problem(const struct kap_active_alert *o, const struct kap_active_alert *earlier);

#endif
