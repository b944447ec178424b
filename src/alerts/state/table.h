/* The alert table: one row for each topic and event ID, with its latest event and with what each destination was sent. The
 * registry of topics (topics.h) owns it, and has the handlers.
 *
 * Only entries of the log change a row. The leader applies each event, decides who is sent it, and logs the decision.
 * Followers apply the event and that decision, without definitions and without a clock. The leader also *reviews* a row when
 * its timer is due or a definition has changed: it compares the row with what each destination was sent, and sends the
 * difference (due_notifications.c). Every catch-up, repetition, step of an escalation and late end comes from there.
 * docs/internals/alerts.md lists what a member removes without an entry.
 *
 * The table does no I/O. The server, the backtest and the tests are drivers of it, each with its own clock.
 * Threads: what changes rows, on one thread, the driver's; functions that say so, on any. The driver is called without the lock. */
#ifndef KAP_ALERTS_STATE_TABLE_H
#define KAP_ALERTS_STATE_TABLE_H

#include "alerts/notify/escalation_steps.h"
#include "alerts/state/list.h"

struct kap_topics;

/* The handlers that are sent an event. It can be reused for the next call. */
struct kap_decision {
    struct kap_str *ids; /* interned */
    size_t n, cap;
    struct kap_str *in_order; /* those of them that get the events of all IDs in order */
    size_t nin_order, in_order_cap;
    bool is_muted; /* by a silence, an acknowledgement or an inhibition */
    struct kap_buf
        *note; /* set by the caller: gets the argument of kap_topics_apply_as_follower(); NULL: nobody follows */
};
void kap_decision_done(struct kap_decision *d);

struct kap_row_name {
    struct kap_str topic, id;
};

struct kap_task_facts {
    enum kap_task_status { KAP_TASK_RUNS, KAP_TASK_IS_DISABLED, KAP_TASK_IS_DELETED } status;
    int64_t run_ns; /* if it runs */
};

struct kap_storm {   /* the alerts of one task in the incident of a location */
    uint32_t key;    /* 0: the alert belongs to none */
    bool has_others; /* that are open; only set for an alert that has ended */
};

/* Each function may be NULL. A table without notify() is never reviewed. */
struct kap_alert_table_driver {
    void *ctx;
    /* Each of these three is one entry of the log. notify(): the state of the ID goes to one handler, or, if `handler` is
     * empty, an internal one has got it. changed(): the row has changed or is gone. raise(): an event that the table has
     * made, for kap_topics_apply() before the function returns. */
    void (*notify)(void *ctx, struct kap_event *ev, struct kap_str handler, struct kap_str note);
    void (*changed)(void *ctx, struct kap_row_name row, int64_t time_ns);
    void (*raise)(void *ctx, struct kap_event *ev);
    /* Has the leader execute the command, after the events that this member has raised. Any member may call it. */
    void (*command)(void *ctx, struct kap_str command);
    bool (*has_followers)(void *ctx);
    bool (*has_pending)(void *ctx, struct kap_row_name row); /* deliveries; with the lock held */
    void (*wake)(void *ctx);                                 /* kap_topics_run() has work; any thread */
    /* The topic lacks the handlers in the script of a task that does not run here: see kap_topics_load_inlines(). */
    void (*load_inlines)(void *ctx, struct kap_str topic);
    bool (*get_task)(void *ctx, struct kap_str id, struct kap_task_facts *ret); /* false: tasks are not known yet */
    struct kap_graph *(*get_graph)(void *ctx, struct kap_str task);             /* a reference; NULL: there is none */
    /* The first open alerts of the same incident that began earlier, at most `most`. Strings are in the arena. */
    size_t (*find_earlier_alerts)(void *ctx, const struct kap_listed_alert *a, struct kap_arena *arena,
                                  struct kap_row_name *ret, size_t most);
    struct kap_storm (*find_storm)(void *ctx, const struct kap_listed_alert *a);
    /* The alert has joined an incident that is acknowledged, and is to be acknowledged in the same way. */
    void (*copy_acknowledgement)(void *ctx, struct kap_row_name row, struct kap_str by, struct kap_str note,
                                 int64_t expires_ns);
};

/* ---- events ---- */

/* As the leader: makes the event the state of its ID, sets ev->previous and ev->before, runs the internal handlers that
 * are to get it, and returns the external ones in the order of their IDs (inline ones: of the script). An event of a replay
 * changes nothing if its data are older than the state. ev must not be shared with other threads before. `now_ns` is the
 * clock of kap_topics_tick(). */
void kap_topics_apply(struct kap_topics *ts, struct kap_event *ev, int64_t now_ns, struct kap_decision *ret);
/* As the leader: handlers may have received an older event after this one, which is the state of its ID. */
void kap_topics_repeat(struct kap_topics *ts, struct kap_event *ev, struct kap_decision *ret);
/* As a follower: applies an entry with the leader's note. `is_new`: it is of kap_topics_apply(). */
void kap_topics_apply_as_follower(struct kap_topics *ts, struct kap_event *ev, struct kap_str note, bool is_new,
                                  int64_t now_ns);

/* Identifies a notification among those of its row and handler. `time_ns`: of the latest event of the row at that time. */
uint32_t kap_notification_tag(int64_t time_ns, enum kap_level level, uint32_t nth);
struct kap_notification_result {
    struct kap_row_name row;
    struct kap_str handler;
    uint32_t tag;
    enum kap_level level;
    enum kap_send_result result; /* none: it was dropped */
    int64_t wall_ns;
    uint64_t group; /* the address of the group whose message it was; 0: none, or not known */
};
/* On every member when a delivery has ended; on the leader also after a failed attempt, which the driver then logs as a
 * change of the row if this function returns true. True: lists show another result now. */
bool kap_topics_record_result(struct kap_topics *ts, const struct kap_notification_result *r);
/* Whether the latest notification that has arrived at the handler was a problem. */
bool kap_topics_is_open_at_handler(struct kap_topics *ts, struct kap_row_name row, struct kap_str handler);
/* For handlers with `alert_per_level`: the bits (1 << level) of the other levels that the delivery of this event has to end. They
 * follow from the results of earlier deliveries. If these are not known, or `ts` is NULL, all levels count. Any thread. */
unsigned kap_topics_find_levels_to_end(struct kap_topics *ts, const struct kap_event *ev, struct kap_str handler);

/* ---- reviews and commands ---- */

/* Reviews some of the rows that are due, if this member `decides`. Returns in how many nanoseconds to call it again;
 * INT64_MAX: after kap_alert_table_driver.wake() or the next input. */
int64_t kap_topics_run(struct kap_topics *ts, bool decides);
void kap_topics_stop_leading(struct kap_topics *ts); /* another member leads, or none does */

/* Commands, for kap_topics_execute() on the leader. Each is idempotent. Any thread. */
/* The group of an alert node has got its first message in this run. The leader continues, moves or ends its rows. */
void kap_command_continue(const struct kap_alert_lookup *who, struct kap_buf *out);
/* A node has deleted the group, whose last event had that time of the data. */
void kap_command_end_group(const struct kap_alert_lookup *who, int64_t last_ns, struct kap_buf *out);
/* Ends the occurrence that had begun by `seen_ns` (struct kap_alert_timestamps). */
void kap_command_end(struct kap_row_name row, int64_t seen_ns, struct kap_str by, struct kap_buf *out);
void kap_command_escalate(struct kap_str id, const struct kap_listed_escalation *from, struct kap_buf *out);
/* Another program has posted the alert, which fires until `ends_ns` unless it is repeated. */
void kap_command_post(const struct kap_event *ev, int64_t starts_ns, int64_t ends_ns, struct kap_buf *out);
/* A dead letter was replayed, and its endpoint has accepted it. */
void kap_command_replayed(const struct kap_event *ev, struct kap_str handler, struct kap_buf *out);
/* An endpoint has accepted a notification that this member had begun to send when it still led. */
void kap_command_arrived_late(const struct kap_event *ev, struct kap_str handler, struct kap_buf *out);
void kap_command_delete_topic(struct kap_str topic, struct kap_buf *out);
/* Deletes the anonymous topics of a deleted task, unless their handlers are owed a recovery. Topics that have events of a run that
 * began after `last_run_ns` belong to a new task with the same ID, and are kept. */
void kap_command_forget_task(struct kap_str task, int64_t last_run_ns, struct kap_buf *out);
void kap_topics_execute(struct kap_topics *ts, struct kap_str command);

/* ---- rows in binary form ---- */

bool kap_topics_pack_row(struct kap_topics *ts, struct kap_row_name row,
                         struct kap_buf *out); /* false: there is none */
/* A row that has nothing but its event. Its handlers are taken to know that event. */
void kap_event_pack_row(const struct kap_event *ev, struct kap_buf *out);
bool kap_packed_row_get_event(struct kap_str packed, struct kap_str *ret); /* borrowed from it */
struct kap_row_times {
    int64_t event_ns;   /* the data time of its event */
    int64_t changed_ns; /* wall clock: the latest change of its level; event_ns if the row does not have that */
};
bool kap_packed_row_read_times(struct kap_str packed, struct kap_row_times *ret);
/* Calls fn for each row that is not OK, with the lock held. */
void kap_topics_pack_open_rows(struct kap_topics *ts,
                               void (*fn)(void *ctx, struct kap_row_name row, struct kap_str packed), void *ctx);
/* Replaces the row; an empty one deletes it. `from_disk`: at the start. */
void kap_topics_load_row(struct kap_topics *ts, struct kap_row_name row, struct kap_str packed, bool from_disk);
struct kap_row_merge {
    bool is_newer;      /* the row of the other side has the later event */
    bool both_changed;  /* this side has changed it too */
    bool has_delivered; /* the other side has sent a notification of it during the partition */
};
/* Combines the row with that of the other side of a partition. False: it was equal. */
bool kap_topics_merge_row(struct kap_topics *ts, struct kap_row_name row, struct kap_str packed,
                          struct kap_row_merge how);
/* At the start: the event was stored, but not the row that it led to. */
void kap_topics_load_event(struct kap_topics *ts, struct kap_str topic, struct kap_event *last);
/* For what release 0.2.0 has stored beside its states. False: the row is not such a one. */
bool kap_topics_convert_contact(struct kap_topics *ts, struct kap_row_name row, struct kap_str contact,
                                enum kap_level level, int64_t wall_ns);
bool kap_topics_convert_expiry(struct kap_topics *ts, struct kap_row_name row, int64_t ends_ns);

/* ---- queries; any thread ---- */

/* The state with which the group of an alert node begins: that of the same group of the task in the node's anonymous topic,
 * else in the named one, else in that of another node of an earlier run, as the numbers of nodes may have changed. *ret has
 * no strings. *ret_continues: the leader needs kap_command_continue(). */
bool kap_topics_restore_group(struct kap_topics *ts, const struct kap_alert_lookup *who, struct kap_event_state *ret,
                              bool *ret_continues);
/* The time of the latest event of the group's alerts that are open since an earlier run, and that the node has not
 * continued yet. INT64_MIN: there are none. */
int64_t kap_topics_get_earlier_run_time(struct kap_topics *ts, const struct kap_alert_lookup *who);
/* Counts the alerts that the table has ended, and not their nodes. A node then compares its levels with the table. */
const _Atomic uint32_t *kap_topics_get_end_counter(const struct kap_topics *ts);
bool kap_topics_is_inhibited(struct kap_topics *ts, const struct kap_event *ev);
enum kap_level kap_topics_get_row_level(struct kap_topics *ts, struct kap_row_name row);
/* Calls fn with each open alert of the topic that was sent to the handler with these options. fn must not call the registry. */
void kap_topics_each_sent(struct kap_topics *ts, struct kap_str topic, const void *options,
                          void (*fn)(void *ctx, const struct kap_event *ev), void *ctx);
bool kap_topics_get_timestamps(struct kap_topics *ts, struct kap_row_name row,
                               struct kap_alert_timestamps *ret); /* false: it has none */
/* Whether the silence lasted until its alerts are OK, and the table shows that all of them have been. */
bool kap_topics_is_silence_over(struct kap_topics *ts, const struct kap_silence *s);

struct kap_next_step {
    uint32_t step; /* from 0 */
    int64_t time_ns;
    const struct kap_step_people *people;
};
/* Calls fn with each step that is still to come in this round. fn must not call the registry. */
void kap_topics_each_next_step(struct kap_topics *ts, const struct kap_listed_escalation *e,
                               void (*fn)(void *ctx, const struct kap_next_step *s), void *ctx);

struct kap_unreached_alerts { /* open alerts that did not get where they should */
    enum { KAP_UNREACHED_REFUSED, KAP_UNREACHED_PEOPLE, KAP_UNREACHED_NO_SCHEDULE, KAP_UNREACHED_UNMATCHED } why;
    struct kap_str topic, name; /* of the handler or the schedule */
    struct kap_str id;          /* one of the alerts */
    size_t n;
};
void kap_unreached_write_text(const struct kap_unreached_alerts *u,
                              struct kap_buf *out); /* one sentence for an operator */
void kap_topics_each_unreached(struct kap_topics *ts, void (*fn)(void *ctx, const struct kap_unreached_alerts *u),
                               void *ctx);

#endif
