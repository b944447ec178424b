/* The alert table, which decides who is notified of each alert. It has one *row* for each topic and event ID, with the
 * latest event and a *notification log* of what each handler was sent. The table is part of the registry of topics
 * (topics.h), which also has the handlers.
 *
 * Only entries of the replicated log change a row, so all members have the same rows. (docs/internals/alerts.md lists
 * what a member removes without an entry.) The leader applies each event, decides which handlers get it, and logs that
 * decision as a *note* with the event. Followers apply the event and the note, without consulting definitions or a
 * clock.
 *
 * The leader also *reconciles* a row when the row's timer fires or a definition changes: it compares the row with the
 * notification log, and sends the difference (due_notifications.h). This causes every repetition and escalation step,
 * and every notification that was missed while the row was *muted* by a silence, an acknowledgement or an inhibition.
 *
 * The table does no I/O. Its *driver* supplies the clock, the replicated log and facts about tasks. The server, the
 * backtest and the tests each have a driver.
 *
 * Threads: functions that change rows run on the driver's thread. Those that say so may be called on any thread. The
 * driver is called without the table's lock, except where noted. */
#ifndef KAP_ALERTS_STATE_TABLE_H
#define KAP_ALERTS_STATE_TABLE_H

#include "alerts/notify/escalation_steps.h"
#include "alerts/state/listing/list.h"

struct kap_topics;

/* The leader's decision about an event: the external handlers that get it. The struct can be reused for the next
 * event. */
struct kap_decision {
    /* IDs of the handlers. The strings are interned. */
    struct kap_str *ids;
    size_t n, cap;
    /* The subset of `ids` that must get the events of all event IDs in order. */
    struct kap_str *in_order;
    size_t nin_order, in_order_cap;
    /* A silence, an acknowledgement or an inhibition applies to the event. */
    bool is_muted;
    /* Buffer that receives the note for kap_topics_apply_as_follower(). The caller sets it, to NULL if there are no
     * followers. */
    struct kap_buf *note;
};
void kap_decision_done(struct kap_decision *d);

/* Identifies a row by its topic and event ID. */
struct kap_row_name {
    struct kap_str topic, id;
};

/* The present status of a task, as the driver reports it. */
struct kap_task_facts {
    enum kap_task_status { KAP_TASK_RUNS, KAP_TASK_IS_DISABLED, KAP_TASK_IS_DELETED } status;
    /* Start time of the task's present run, which identifies the run. It is valid only if the task runs. */
    int64_t run_ns;
};

/* A *storm* is the alerts of one task in the incident of one location. People get a single page for it (storms.c). */
struct kap_storm {
    uint32_t key;    /* Identifies the storm. It is 0 if the alert belongs to none. */
    bool has_others; /* Other alerts of the storm are still open. This is set only for an ended holder of its page. */
};

/* The callbacks through which the table reaches the rest of the program. Each may be NULL. A table without notify()
 * never reconciles its rows. */
struct kap_alert_table_driver {
    void *ctx;
    /* Each of the next three callbacks appends one entry to the replicated log.
     * - notify() sends the row's state to one handler. If `handler` is empty, an internal handler gets it, which the
     *   table runs itself.
     * - changed() reports that the row has changed or was deleted.
     * - raise() submits an event that the table has created, and must pass it to kap_topics_apply() before it
     *   returns. */
    void (*notify)(void *ctx, struct kap_event *ev, struct kap_str handler, struct kap_str note);
    void (*changed)(void *ctx, struct kap_row_name row, int64_t time_ns);
    void (*raise)(void *ctx, struct kap_event *ev);
    /* Passes a command to the leader, which executes it after the events that this member has raised. Any member may
     * call it. */
    void (*command)(void *ctx, struct kap_str command);
    /* Returns whether other members read the replicated log, and so need notes. It is called with the lock held. */
    bool (*has_followers)(void *ctx);
    /* Returns whether the cluster has other members, whether or not they run. It is called with the lock held. */
    bool (*has_peers)(void *ctx);
    /* Returns whether the row has deliveries that are not finished. It is called with the lock held. */
    bool (*has_pending)(void *ctx, struct kap_row_name row);
    /* Asks the driver to call kap_topics_run() soon. It is called on any thread. */
    void (*wake)(void *ctx);
    /* Asks the driver to call kap_topics_load_inlines(), because the topic lacks the handlers in the script of a task
     * that does not run on this member. */
    void (*load_inlines)(void *ctx, struct kap_str topic);
    /* Gets the status of a task. Returns false if the tasks are not loaded yet. */
    bool (*get_task)(void *ctx, struct kap_str id, struct kap_task_facts *ret);
    /* Returns a new reference to the task's graph, or NULL if there is none. */
    struct kap_graph *(*get_graph)(void *ctx, struct kap_str task);
    /* Stores in `ret` the oldest open alerts that began before `a` in the same incident, at most `most`, and returns
     * their number. The strings are allocated in the arena. */
    size_t (*find_earlier_alerts)(void *ctx, const struct kap_listed_alert *a, struct kap_arena *arena,
                                  struct kap_row_name *ret, size_t most);
    /* Returns the storm that the alert belongs to. Its `has_others` takes a search through the incident, so it is set
     * only if the alert `holds_page` of the storm. */
    struct kap_storm (*find_storm)(void *ctx, const struct kap_listed_alert *a, bool holds_page);
    /* Asks the driver to acknowledge the alert with this author, note and expiry, because it has joined an incident
     * that is acknowledged. `sent_to` and `filter` are as in struct kap_silence_alert. */
    void (*copy_acknowledgement)(void *ctx, struct kap_row_name row, struct kap_str by, struct kap_str note,
                                 struct kap_str sent_to, struct kap_str filter, int64_t expires_ns);
};

/* --- Events and the results of their deliveries --- */

/* Applies a new event on the leader. Makes it the state of its ID, sets its `previous` and `level_before`, and runs the
 * internal handlers (`publish`, `aggregate`) that get it. Stores the external handlers that get it in `ret`: inline
 * ones in the order of the script, defined ones in the order of their IDs.
 *
 * An event of a replay changes nothing if its data is older than the state. `ev` must not have been shared with other
 * threads yet. `now_ns` is on the clock of kap_topics_tick(). */
void kap_topics_apply(struct kap_topics *ts, struct kap_event *ev, int64_t now_ns, struct kap_decision *ret);
/* Decides on the leader which handlers get `ev` again. `ev` is the present state of its ID, and handlers may have
 * received an older event after it. */
void kap_topics_repeat(struct kap_topics *ts, struct kap_event *ev, struct kap_decision *ret);
/* Applies an entry of the replicated log on a follower, as the leader's note prescribes. `is_new` is true if the note
 * was made by kap_topics_apply(), and false for a repetition or another notification of the existing state. */
void kap_topics_apply_as_follower(struct kap_topics *ts, struct kap_event *ev, struct kap_str note, bool is_new,
                                  int64_t now_ns);

/* Returns a hash that identifies a notification among those of its row and handler. `time_ns` is the time of the row's
 * latest event when the notification was queued. */
uint32_t kap_notification_tag(int64_t time_ns, enum kap_level level, uint32_t nth);
enum { KAP_TAG_ACKNOWLEDGEMENT = 1 }; /* The tag of all notifications that pass an acknowledgement on. */
/* The result of a delivery, or of one failed attempt, for one row. */
struct kap_notification_result {
    struct kap_row_name row;
    struct kap_str handler;
    /* Identifies the notification (kap_notification_tag()). */
    uint32_t tag;
    enum kap_level level;
    /* KAP_RESULT_NONE means that the delivery was dropped. */
    enum kap_send_result result;
    int64_t wall_ns;
    /* If the alert was part of a grouped message, the address of that group (groups.c). It is 0 otherwise, or if it is
     * unknown. */
    uint64_t group;
    /* Another delivery of the row to this handler has yet to end. */
    bool has_successor;
};
/* Records a result in the row's notification log. Every member calls it when a delivery has ended, and the leader also
 * after a failed attempt. Returns true if the list of alerts shows another result now. For a failed attempt the driver
 * must then log a change of the row. */
bool kap_topics_record_result(struct kap_topics *ts, const struct kap_notification_result *r);
/* Returns false if the results show that no attempt has opened the alert at the endpoint of a handler that has a
 * pending notification of it. An empty `handler` stands for all destinations. */
bool kap_topics_may_be_open_at_handler(struct kap_topics *ts, struct kap_row_name row, struct kap_str handler);
/* Returns whether the event was queued for a former address of the handler, and reconciling has queued it again for the
 * present one. A waiting delivery goes to the address that its handler has at the attempt, so the caller drops this
 * one, or both would arrive there. Any thread may call it. */
bool kap_topics_is_queued_again(struct kap_topics *ts, const struct kap_event *ev, struct kap_str handler);
/* Returns the bits (1 << level) of the other levels that the delivery of this event has to end. This is for handlers
 * with `alert_per_level`, whose service keeps a separate alert for each level. The levels follow from the results of
 * earlier deliveries. If those are unknown or `ts` is NULL, all other levels count, unless the event's previous level
 * is OK. Any thread may call it. */
unsigned kap_topics_find_levels_to_end(struct kap_topics *ts, const struct kap_event *ev, struct kap_str handler);
/* Returns whether the handler's service is not known to have the open alert of this event yet. Returns false for a
 * recovery, and if `ts` is NULL. Any thread may call it. */
bool kap_topics_opens_incident(struct kap_topics *ts, const struct kap_event *ev, struct kap_str handler);
/* Returns whether this event has to page people, but the handler's service would merge it into an incident that
 * notifies nobody again. Returns false if `ts` is NULL. Any thread may call it. */
bool kap_topics_needs_new_incident(struct kap_topics *ts, const struct kap_event *ev, struct kap_str handler);

/* --- Reconciling and commands --- */

/* Does the table's timed work. If `decides` is true, this member is the leader and reconciles a limited number of the
 * rows whose timers have fired. Returns the nanoseconds until the next call. INT64_MAX means that no call is needed
 * before the driver's wake() callback or the next input. */
int64_t kap_topics_run(struct kap_topics *ts, bool decides);
/* Cancels the leader's timers, because another member leads or none does. */
void kap_topics_stop_leading(struct kap_topics *ts);
/* Reports that the configuration of a service has changed, so that the alerts which it has refused are sent again. */
void kap_topics_note_service_change(struct kap_topics *ts);

/* Each kap_command_*() function appends a *command* to `out`: a request that any member can pass to the leader, which
 * runs it with kap_topics_execute(). Commands are idempotent, and may be built on any thread. */
/* Reports that a group of an alert node has received its first message in this run of its task. The leader then
 * continues, moves or ends the group's rows from earlier runs. */
void kap_command_continue(const struct kap_alert_lookup *who, struct kap_buf *out);
/* Ends the alerts of a group that its node has deleted. `last_ns` is the data time of the group's last event. `reason`
 * is the message of the recovery, or NULL for the default. */
void kap_command_end_group(const struct kap_alert_lookup *who, int64_t last_ns, const char *reason,
                           struct kap_buf *out);
/* Ends an alert for the user `by`. It applies only if the alert had begun by `seen_ns` (struct kap_alert_timestamps),
 * so it does not end a later alert with the same ID. */
void kap_command_end(struct kap_row_name row, int64_t seen_ns, struct kap_str by, struct kap_buf *out);
/* Advances an escalation to its next step, if it is still at the round and step of `from`. */
void kap_command_escalate(struct kap_str id, const struct kap_listed_escalation *from, struct kap_buf *out);
/* Submits an alert that another program has posted. It fires until `ends_ns`, unless it is posted again. */
void kap_command_post(const struct kap_event *ev, int64_t starts_ns, int64_t ends_ns, struct kap_buf *out);
/* Reports that a dead letter was replayed, and that its endpoint accepted it. */
void kap_command_replayed(const struct kap_event *ev, struct kap_str handler, struct kap_buf *out);
/* Reports that an endpoint accepted a notification that this member began to send while it was still the leader. */
void kap_command_arrived_late(const struct kap_event *ev, struct kap_str handler, struct kap_buf *out);
/* Reports that a failed attempt at this event may have left these levels at the endpoint, as bits (1 << level). For a
 * grouped message, the bit of the event's level stands for the level of each of its alerts. */
void kap_command_may_have_arrived(const struct kap_event *ev, struct kap_str handler, unsigned levels,
                                  struct kap_buf *out);
/* Reports that a notification has not reached its person although the handler's service accepted it, as when nobody
 * answers a call. The command does nothing if the handler was notified again after `sent_ns`. */
void kap_command_unanswered(struct kap_row_name row, struct kap_str handler, int64_t sent_ns, enum kap_miss miss,
                            struct kap_buf *out);
/* Deletes a topic with all its rows. */
void kap_command_delete_topic(struct kap_str topic, struct kap_buf *out);
/* Deletes the anonymous topics of a deleted task, which are those of the handlers in its script, unless a recovery is
 * still due to these handlers. Topics with events of a run that began after `last_run_ns` belong to a new task with the
 * same ID, and are kept. */
void kap_command_forget_task(struct kap_str task, int64_t last_run_ns, struct kap_buf *out);
/* Executes a command on the leader. A command that cannot be read is ignored. */
void kap_topics_execute(struct kap_topics *ts, struct kap_str command);

/* --- Packed rows: the binary form for the disk, backups and other members --- */

/* Appends the packed row to `out`. Returns false if the row does not exist. */
bool kap_topics_pack_row(struct kap_topics *ts, struct kap_row_name row, struct kap_buf *out);
/* Appends a packed row that consists of only the event. When it is loaded, the handlers are assumed to have been sent
 * that event. */
void kap_event_pack_row(const struct kap_event *ev, struct kap_buf *out);
/* Sets `ret` to the encoded event inside the packed row. Returns false if the row is damaged. */
bool kap_packed_row_get_event(struct kap_str packed, struct kap_str *ret);
struct kap_row_times {
    /* Data time of the row's event. */
    int64_t event_ns;
    /* Wall-clock time of the latest change of level. It equals `event_ns` if the row does not record that. */
    int64_t changed_ns;
};

/* Reads the times of a packed row. Returns false if the row is damaged. */
bool kap_packed_row_read_times(struct kap_str packed, struct kap_row_times *ret);
/* Calls `fn` with each packed row whose alert is open or whose latest event is not OK. The lock is held during the
 * calls. */
void kap_topics_pack_open_rows(struct kap_topics *ts,
                               void (*fn)(void *ctx, struct kap_row_name row, struct kap_str packed), void *ctx);
/* Replaces the row by the packed one, or deletes it if `packed` is empty. `from_disk` is true while the server loads
 * its rows at the start. */
void kap_topics_load_row(struct kap_topics *ts, struct kap_row_name row, struct kap_str packed, bool from_disk);
/* How a row from the other side of a partition relates to this side's row. */
struct kap_row_merge {
    bool is_newer;     /* The other side's row has the later event. */
    bool both_changed; /* This side has changed the row too. */
    /* Whether the other side, and whether this side, may have sent a notification for the row in the partition. */
    bool have_they_sent, have_we_sent;
};
/* Merges the packed row from the other side of a partition into the table. Returns false if the other side needs no
 * update, as when both rows are equal. */
bool kap_topics_merge_row(struct kap_topics *ts, struct kap_row_name row, struct kap_str packed,
                          struct kap_row_merge how);
/* Updates a row from its last event at the start, for the case that the event was stored but the resulting row was
 * not. */
void kap_topics_load_event(struct kap_topics *ts, struct kap_str topic, struct kap_event *last);

/* --- Queries, for any thread --- */

/* Gets the state with which a group of an alert node begins, and returns false if there is none. It looks for the same
 * group of the task in the node's anonymous topic, then in its named topic, and then under another node of an earlier
 * run, because editing a script may renumber its nodes. `*ret` gets no message or details. `*ret_continues` tells
 * whether the caller must send kap_command_continue() to the leader. */
bool kap_topics_restore_group(struct kap_topics *ts, const struct kap_alert_lookup *who, struct kap_event_state *ret,
                              bool *ret_continues);
/* Returns the time of the latest event among the group's alerts that are open since an earlier run of the task, and
 * that the node has not continued yet. Returns INT64_MIN if there are none. */
int64_t kap_topics_get_earlier_run_time(struct kap_topics *ts, const struct kap_alert_lookup *who);
/* Returns the counter of the alerts that the table has ended without an event of their node. When it changes, an alert
 * node compares its levels with the table. */
const _Atomic uint32_t *kap_topics_get_end_counter(const struct kap_topics *ts);
/* Returns whether an open alert inhibits the event, by its category or by its labels. */
bool kap_topics_is_inhibited(struct kap_topics *ts, const struct kap_event *ev);
/* Returns the level of the row, or OK if it does not exist. */
enum kap_level kap_topics_get_row_level(struct kap_topics *ts, struct kap_row_name row);
/* Returns whether the row's level differs from that of its latest event that was not muted. */
bool kap_topics_is_level_held_back(struct kap_topics *ts, struct kap_row_name row);
/* Calls `fn` with each open alert of the topic that was sent to the handler with this `options` pointer. `fn` must not
 * call the registry. */
void kap_topics_each_sent(struct kap_topics *ts, struct kap_str topic, const void *options,
                          void (*fn)(void *ctx, const struct kap_event *ev), void *ctx);
/* Gets the times of the row's changes of level. Returns false and zeroes `*ret` if the row is neither open nor
 * recent. */
bool kap_topics_get_timestamps(struct kap_topics *ts, struct kap_row_name row, struct kap_alert_timestamps *ret);
/* Returns whether the silence lasts only until its alerts are OK, and the table shows that each of them has recovered
 * since. */
bool kap_topics_is_silence_over(struct kap_topics *ts, const struct kap_silence *s);

/* A future step of an escalation, with its wall-clock time and the people that it will notify. */
struct kap_next_step {
    uint32_t step; /* Index of the step, from 0. */
    int64_t time_ns;
    const struct kap_step_people *people;
};
/* Calls `fn` with each step that is still to come in the escalation's present round. `fn` must not call the
 * registry. */
void kap_topics_each_next_step(struct kap_topics *ts, const struct kap_listed_escalation *e,
                               void (*fn)(void *ctx, const struct kap_next_step *s), void *ctx);
/* Returns whether the escalation has a further step that a user can ask for. */
bool kap_topics_can_escalate(struct kap_topics *ts, const struct kap_listed_escalation *e);

/* The reasons why an open alert has reached nobody. */
enum kap_unreached_reason {
    KAP_UNREACHED_REFUSED,     /* The endpoint has refused the alert. */
    KAP_UNREACHED_PEOPLE,      /* No person of the schedule was reached. */
    KAP_UNREACHED_HANDOVER,    /* The handover of the alert or a request for help has reached nobody. */
    KAP_UNREACHED_NO_SCHEDULE, /* The schedule does not exist. */
    KAP_UNREACHED_UNMATCHED,   /* A `match` cannot be evaluated, or a handler that matches has missed the alert. */
    KAP_UNREACHED_FILTERED,    /* Every `match` is false for the alert, which is the user's choice. */
    KAP_UNREACHED_EXHAUSTED,   /* Nobody has acknowledged the critical alert, and its escalation has no more steps. */
    KAP_UNREACHED_TOO_MANY,    /* The schedule has no escalation, because the alert has as many as it can have. */
};

/* The open alerts of one topic that have reached nobody for the same reason. */
struct kap_unreached_alerts {
    enum kap_unreached_reason why;
    /* `name` is that of the handler or the schedule. */
    struct kap_str topic, name;
    /* Event ID of one of the alerts, as an example. */
    struct kap_str id;
    /* Number of alerts. */
    size_t n;
    /* With KAP_UNREACHED_REFUSED: no other destination has accepted one of them either. */
    bool has_reached_nobody;
};

/* Appends a sentence that describes the alerts and the reason to an operator. */
void kap_unreached_write_text(const struct kap_unreached_alerts *u, struct kap_buf *out);
/* Calls `fn`, without the lock, with each set of open alerts that have reached nobody. */
void kap_topics_each_unreached(struct kap_topics *ts, void (*fn)(void *ctx, const struct kap_unreached_alerts *u),
                               void *ctx);

#endif
