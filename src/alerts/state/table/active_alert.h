/* The active alert: what the alert table knows about an alert in addition to its latest event.
 *
 * The alert node of a task raises events for each group of series, such as each host. The alert table (table.h) has one
 * *row* for each topic and event ID. A row has an active alert while it is *open* (its level is not OK), while a
 * notification is *due* (still has to be sent), and for an hour after its end. The active alert has three main parts:
 * - The *sources* are the groups, or the external senders, that keep the row open.
 * - The *notification log* (nflog) records what each destination was last sent. The leader of the cluster *reconciles*
 *   a row by comparing it with this log and sending the difference. Every member of the cluster has the log, so a new
 *   leader continues where the old one stopped. nflog_entry.h has the states of its entries.
 * - The *escalations* record how far the row has advanced through each on-call schedule.
 *
 * Further terms:
 * - A *destination* is the address that a handler sends to, or a *contact* of a person on call. It is *pinned* if it
 *   must get the *recovery* (the OK event) even after its handler was changed or removed, as PagerDuty must.
 * - An *episode* lasts from the event that opens a row to its recovery.
 * - A row is *muted* while a silence, an acknowledgement or an inhibition by another alert applies to it.
 * - A *data time* comes from the points that caused an event, unlike a wall-clock time.
 * - A *handover* passes an alert to another person, who is then notified. It is no acknowledgement.
 * - An *incident* is a group of related alerts, which can be acknowledged together.
 *
 * This header has only the data structure and its basic operations. due_notifications.h and escalation.c decide what is
 * sent.
 *
 * Ownership: an active alert owns its arrays, and its symbols are interned. Threads: an active alert that is in the
 * table is protected by the lock of the topics (kap_topics.lock). */
#ifndef KAP_ALERTS_STATE_ACTIVE_ALERT_H
#define KAP_ALERTS_STATE_ACTIVE_ALERT_H

#include "alerts/notify/escalation_steps.h"
#include "alerts/silences/silences.h"
#include "alerts/state/lifecycle/no_data.h"
#include "alerts/state/listing/list.h"
#include "alerts/state/table/nflog_entry.h"
#include "base/data/binary.h"

enum {
    /* Maximum number of sources of a row. A further source replaces the oldest one. */
    KAP_SOURCES_MAX = 1000,
    /* Maximum number of sources of a row that keep a copy of their latest event. */
    KAP_SOURCE_EVENTS_MAX = 8,
    /* Maximum number of notification log entries of a row. A further entry replaces the oldest one. */
    KAP_NFLOG_MAX = 1024,
    /* Maximum number of on-call schedules that a row is escalated to. */
    KAP_ESCALATIONS_MAX = 8,
};

/* One reason why a row is open. A source is either a group of an alert node that is not OK, or a *firing*: an alert
 * that another program, such as Prometheus, has posted with a certain start time. A row usually has one source, and has
 * several if they share the event ID. A firing that its sender has resolved stays for a while with the level OK. */
struct kap_alert_source {
    /* Identifies the alert node and the run of its task (rule.h). */
    const struct kap_sym *rule;
    /* Hash of the task and the group; for a firing, a hash of its sender. It is 0 if task and group are unknown, and an
     * event of any group then replaces the source. */
    uint64_t key;
    /* Data time of the source's latest event; for a firing, its start time. */
    int64_t time_ns;
    /* Wall-clock time at which a firing expires. It is 0 if the source is a group. */
    int64_t expires_ns;
    /* Present level of the source. */
    enum kap_level level;
    /* The row's latest event came from this source. */
    bool has_latest_event;
    /* This member counts the source as an open inhibitor (inhibitors.c). */
    bool is_inhibiting;
    /* Whether the source has data, and the wall-clock second that belongs to this status (no_data.h). */
    enum kap_source_status status : 2;
    uint32_t status_s;
    /* Size of `event`, and number of elements in `inhibit_hashes`. */
    uint32_t event_bytes, ninhibits;
    /* Encoded copy of the source's latest event, made when another source replaces the row's latest event. It is NULL
     * if there is no copy. */
    char *event;
    /* What the source inhibits: for each inhibit() of its alert node, a hash of the category and the tag values. */
    uint64_t *inhibit_hashes;
};

/* The progress of an open row through the steps of one on-call schedule (escalation.c). Each step notifies some people,
 * and a *round* is one pass through the steps. All times are wall-clock times. */
struct kap_escalation {
    /* Name of the schedule. */
    const struct kap_sym *schedule;
    /* Start of the present round. */
    int64_t round_ns;
    /* Start of each step, in milliseconds after `round_ns`. Element 0 is unused, as the schedule defines when the first
     * step starts. */
    uint32_t steps_ms[KAP_SCHEDULE_STEPS];
    /* Time of the latest change of the people on call, or 0 if there was none. */
    int64_t shift_ns;
    /* Time at which the leader first saw the present acknowledgement or handover, or 0 if there is none. */
    int64_t acknowledged_ns;
    /* Creation time of the latest acknowledgement or handover, by which one that replaces it is recognized. */
    int64_t ack_created_ns;
    /* Time at which the acknowledgement of the alert's incident was copied to it, or 0. */
    int64_t ack_copied_ns;
    /* For each step, a hash of the people on call, which detects a change of shift. It is 0 for a step that does not
     * name the people on call. */
    uint16_t people_hashes[KAP_SCHEDULE_STEPS];
    /* Bits (1 << step) of the steps whose people changed at `shift_ns`. */
    uint16_t shifted_steps;
    /* Number of the present round, from 1. It is 0 before the first round. */
    uint32_t round;
    /* Index of the present step, from 0. */
    uint8_t step;
    /* The first step that a user has asked for since the present acknowledgement, or 0 if there is none. */
    uint8_t help_step;
    /* Highest level of the row in this round. */
    enum kap_level level : 2;
    /* The escalation has not begun, or was interrupted because the row was muted or the handler was outside its hours.
     * It resumes with a new round. */
    bool is_paused : 1;
    /* No response can be expected to the steps so far or to a handover, or the schedule does not exist. */
    bool reached_nobody : 1;
    /* Nothing but an acknowledgement or a handover pauses the escalation, so a user may still ask for the next step. */
    bool is_only_acknowledged : 1;
    /* Every contact of every step has had its turn in this round. */
    bool is_complete : 1;
    /* The alert has come back after a brief recovery. If it does so again, the round continues. */
    bool has_returned : 1;
    /* The people of the last step have had their time to answer, and nobody will be notified again. */
    bool is_exhausted : 1;
};

/* The acknowledgement that an alert had when it ended, for the list of recent alerts and the history. */
struct kap_past_acknowledgement {
    /* Author and comment of the acknowledgement. Both point into `text`. */
    struct kap_str by, note;
    /* Wall-clock time at which the acknowledgement was created. */
    int64_t since_ns;
    char text[];
};

/* The extra state of a row that is open, has notifications due, or ended within the last hour. */
struct kap_active_alert {
    /* --- Derived from the events, equally on every member --- */
    /* Identifies the alert node that raised the latest event (rule.h). */
    const struct kap_sym *rule;
    /* Topic from which the alert was moved or copied when its task changed, or NULL. Silences that name this topic
     * still apply. */
    const struct kap_sym *former_topic;
    /* Data times at which the episode began, reached the present level, and ended. `ended_ns` is 0 while the row is
     * open. */
    int64_t open_ns, level_ns, ended_ns;
    /* Times of the changes of level by the leader's wall clock. They decide whether an acknowledgement still
     * applies. */
    struct kap_alert_timestamps timestamps;
    /* The sources, `nsources` in all. */
    struct kap_alert_source *sources;
    uint32_t nsources : 28;
    /* Level of the row, which is the highest level of its sources. */
    enum kap_level level : 2;
    /* Level before the latest change, and highest level of the episode. */
    enum kap_level previous : 2, worst : 2;
    /* Whether the latest event was published from another topic, and whether it has a category by which it can be
     * inhibited. */
    bool is_published : 1, has_category : 1;

    /* --- Decided by the leader, and copied to the followers through the replicated log --- */
    /* The row has no notification log yet, for example because only its event was stored. Until the leader creates the
     * log, every handler is assumed to have been sent `assumed_level`. */
    bool is_nflog_assumed : 1;
    enum kap_level assumed_level : 2;
    uint8_t nescalations;
    uint16_t nflog_count;
    /* Notification log, with `nflog_count` entries. */
    struct kap_nflog_entry *nflog;
    /* One escalation for each schedule, `nescalations` in all. */
    struct kap_escalation *escalations;
    /* Acknowledgement that the alert had when it ended, or NULL. */
    struct kap_past_acknowledgement *past_ack;
    /* Key of the storm whose single page was sent for this row, or 0. A storm is the alerts of one task at one location
     * (storms.c). */
    uint32_t storm_key;

    /* --- Local to this member: links, indexes and timer --- */
    /* Key under which the row is in the index kap_alert_table.by_storm, or 0 if it is not there. */
    uint32_t indexed_storm_key;
    /* Topic of the row, or NULL if the active alert is not in the table. */
    struct kap_topic *topic;
    /* The row itself, with its event ID and latest event. */
    struct kap_state *state;
    /* Hash of task and event ID, which is the key in the index kap_alert_table.by_alert. */
    uint64_t alert_hash;
    /* An open alert is linked with those of the same name (kap_alert_table.by_name). An ended one is in the table's
     * list of ended alerts, which is ordered from oldest to newest. */
    union {
        struct kap_active_alert *next_of_name, *next_ended;
    };
    union {
        struct kap_active_alert *prev_of_name, *prev_ended;
    };
    /* Wall-clock time at which the leader reconciles the row next, if it has a timer. */
    int64_t wake_ns;
    /* Position in the heap of timers plus 1, or 0 if the row has no timer. */
    uint32_t timer_slot;
    /* `is_ended` means that the row is OK with nothing due, and so is in the list of ended alerts. `has_pinned` means
     * that it is in the index of rows with pinned destinations. */
    bool is_ended, has_pinned;
    /* The incident of the storm `indexed_storm_key` is acknowledged. */
    bool is_storm_acknowledged;
    /* The result of another row has changed an entry, which has to be logged and stored when the row is reconciled. */
    bool has_unlogged_change : 1;
};

/* Returns an empty active alert with the level OK. The caller owns it. */
struct kap_active_alert *kap_active_alert_new(void);
/* Frees an active alert that is not in the table. Accepts NULL. */
void kap_active_alert_free(struct kap_active_alert *alert);
/* Returns whether a destination may still have to be sent something, such as a recovery. It is called for a row that is
 * OK, which must keep its active alert as long as this is true. */
bool kap_active_alert_has_due(const struct kap_active_alert *alert);
/* Records a change of the row's level, after the caller has updated the sources. `time_ns` is the data time of the
 * change, and `wall_ns` the leader's clock. Leaving OK begins a new episode, and returning to OK ends or
 * interrupts the escalations. The caller sets `open_ns`. */
void kap_active_alert_set_level(struct kap_active_alert *alert, enum kap_level level, int64_t time_ns, int64_t wall_ns);
/* Stores a copy of the acknowledgement that the alert has at its end in `past_ack`. */
void kap_active_alert_set_past_ack(struct kap_active_alert *alert, struct kap_str by, struct kap_str note,
                                   int64_t since_ns);

/* --- Elements of the arrays; adding or removing one invalidates pointers to the others --- */
/* Appends a zeroed source and returns it. The caller enforces KAP_SOURCES_MAX. */
struct kap_alert_source *kap_alert_source_add(struct kap_active_alert *alert);
/* Removes the source and frees what it owns. It does not update the table's indexes. */
void kap_alert_source_remove(struct kap_active_alert *alert, struct kap_alert_source *source);
/* Appends and returns an entry for a destination that was sent nothing yet. */
struct kap_nflog_entry *kap_nflog_add(struct kap_active_alert *alert, const struct kap_sym *handler,
                                      struct kap_destination to);
/* Removes the entry from the notification log. */
void kap_nflog_remove(struct kap_active_alert *alert, struct kap_nflog_entry *entry);
/* Appends and returns a paused escalation. Returns NULL if the row already has KAP_ESCALATIONS_MAX. */
struct kap_escalation *kap_escalation_add(struct kap_active_alert *alert, const struct kap_sym *schedule);

/* Returns the entry of the handler for this destination address, or NULL. */
struct kap_nflog_entry *kap_nflog_find(const struct kap_active_alert *alert, const struct kap_sym *handler,
                                       uint64_t address);
/* Returns the row's escalation for this schedule, or NULL. */
struct kap_escalation *kap_escalation_find(const struct kap_active_alert *alert, struct kap_str schedule);

/* --- Binary form for the replicated log, the disk and joining members (active_alert_codec.c) --- */
/* Appends the fields that the leader decides, such as the notification log and the escalations. */
void kap_decisions_encode(const struct kap_active_alert *alert, struct kap_buf *out);
/* Replaces the fields that the leader decides by those from the reader. If the reader fails, the active alert is valid
 * but incomplete. */
void kap_decisions_decode(struct kap_active_alert *alert, struct kap_reader *r);
/* Appends all fields except those that are local to this member. */
void kap_active_alert_encode(const struct kap_active_alert *alert, struct kap_buf *out);
/* Returns the decoded active alert, which the caller owns, or NULL if the data is damaged. */
struct kap_active_alert *kap_active_alert_decode(struct kap_str encoded);

/* The facts about one side of a partition that a merge needs. */
struct kap_merged_side {
    /* The side's version of the row, or NULL if that has no active alert. */
    const struct kap_active_alert *alert;
    /* The side has sent a notification for the row since both versions were equal. */
    bool has_sent;
    /* The side has the leader, and so still sends what it has queued. */
    bool leads;
};

/* Merges the notification log, the timestamps and the escalations of two versions of a row that have both changed
 * (merge.c). `alert` is the version with the later event, and `has_sent` belongs to it. */
void kap_active_alert_merge(struct kap_active_alert *alert, bool has_sent, struct kap_merged_side other);
/* Takes the notification log and the escalations of `other`, which is the only version that has changed. */
void kap_active_alert_follow(struct kap_active_alert *alert, const struct kap_active_alert *other);

#endif
