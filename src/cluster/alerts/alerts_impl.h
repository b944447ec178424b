/* Internal types and functions of the alert service (alerts.h), which carries alert events from the tasks to the
 * handlers.
 *
 * Other threads put events into an inbox. The control loop submits them to the replicated log, whose leader accepts
 * each event once. Every member applies accepted events to its alert table (alerts/state/table/table.h), which has one
 * row for each topic and event ID. The leader passes the deliveries to the dispatcher, whose outcomes return through
 * the inbox. The outbox keeps undelivered events on disk, and a dead letter is a delivery that was given up. A command
 * is a request that the leader executes on the table, such as to end an alert. To reconcile a row is to send its
 * handlers what they still lack. A drain passes this member's deliveries to the others before it stops or is removed. A
 * view is the set of members that reach each other and share one replicated log.
 *
 * Everything belongs to the control loop unless a comment names a lock or another thread. A `void *` parameter named
 * `ctx` or `alerts` is the struct kap_alerts.
 *
 * Files:
 *   alerts.c                  start and stop, and the work that follows each run of the replicated log
 *   alerts_inbox.c            events, commands and outcomes from other threads
 *   alerts_replog.c           the callbacks of the replicated log, and the outbox
 *   alerts_table.c            the callbacks of the alert table
 *   alerts_backpressure.c     blocks tasks that raise events too fast
 *   alerts_changes.c          the work of the history thread: the history and stored silences
 *   alerts_links.c            links in notifications
 *   alerts_remote_handlers.c  handlers in the scripts of tasks that do not run here
 *   alerts_api.c              pending deliveries, dead letters and statistics
 *   alerts_upgrade.c          converts what release 0.2.0 has stored */
#ifndef KAP_CLUSTER_ALERTS_ALERTS_IMPL_H
#define KAP_CLUSTER_ALERTS_ALERTS_IMPL_H

#include "alerts/notify/dispatcher/failing_events.h"
#include "cluster/alerts/alerts.h"
#include "cluster/alerts/alerts_api.h"
#include "cluster/alerts/backlog.h"
#include "cluster/alerts/dead_letters.h"
#include "protocol/replicated_log/replog.h"
#include "storage/alert_db.h"
#include "config/definitions/silences.h"
#include "base/threads/lock.h"

/* A list of events that are linked by their `next`. It holds a reference to each. */
struct events {
    struct kap_event *first, *last;
    size_t n;
};

/* An encoded command in the inbox. */
struct command {
    struct command *next;
    size_t after;    /* Number of events in the inbox that precede the command. */
    bool is_of_node; /* The command comes from an alert node, so it also follows the delayed events. */
    size_t n;
    char bytes[];
};

/* The queue from other threads to the control loop, which takes its whole content at once. */
struct inbox {
    struct events events;
    struct command *commands, *last_command;
    /* Outcomes of deliveries. Each holds a reference to its event, and owns its error text. */
    struct kap_dispatch_outcome *outcomes;
    size_t noutcomes, outcomes_cap;
    /* A call of alerts_read_inbox() is posted to the loop. */
    bool is_posted;
};

struct kap_alerts {
    struct kap_alerts_options opts;
    /* The configuration overrides for handlers. NULL until the definitions can be read. */
    const struct kap_overrides *overrides;
    struct kap_cluster *cluster;
    /* Number of members, including this one. */
    _Atomic size_t nmembers;
    /* The outbox. NULL before kap_alerts_open() and after kap_alerts_close(). */
    struct kap_alert_db *db;
    /* The topics with their handlers, and the alert table. */
    struct kap_topics *topics;
    struct kap_silences *silences;
    /* The queue to the history thread. */
    struct kap_alert_changes *changes;
    /* Guards `stored_silences`. The history thread holds it while it changes definitions. */
    kap_mutex stored_lock;
    /* The stored definitions of silences. While it is NULL, the history thread does not change them. */
    struct kap_stored_silences *stored_silences;
    /* After this member is removed from its cluster, its alerts belong to the other members.
     * - ALERTS_ACTIVE: the normal state.
     * - ALERTS_REMOVED: events are dropped until the tasks are disabled.
     * - ALERTS_IDLE: no row is reconciled until there are new alerts, or the rows were merged with those of other
     *   members. */
    enum { ALERTS_ACTIVE, ALERTS_REMOVED, ALERTS_IDLE } mode;
    /* This member leads and may act on the table. It is a copy of kap_replog_may_decide() for other threads. */
    _Atomic bool is_deciding;
    /* A wake-up for the alert table is posted to the loop, or must not be posted because the service is not running. */
    _Atomic bool is_woken;
    /* Alerts that the history thread is to acknowledge, as they have joined an acknowledged incident. Guarded by
     * `lock`. */
    struct incident_ack *incident_acks;
    /* The events whose deliveries have failed so far. */
    struct kap_failing *failing;
    /* Number of events that were muted by a silence, an acknowledgement or an inhibition. */
    uint64_t silenced;
    /* The replicated log, borrowed from its driver. */
    struct kap_replog *replog;
    struct kap_dispatch *dispatch;
    struct kap_dead_letters *dead_letters;
    /* The timer for the time limit of a drain. */
    uv_timer_t drain_timer;
    /* These are set once the outbox has been read, by kap_alerts_start(), and by kap_alerts_close(). */
    bool is_loaded, is_started, is_closed;
    /* The tasks, whose scripts may define handlers. NULL until kap_alerts_set_tasks(). */
    struct kap_tasks *tasks;
    /* The task topics that had pending events when the server started, until their handlers are loaded. May be NULL. */
    struct kap_map *pending_topics;
    /* The base URL of this member's API. */
    struct kap_buf api_url;
    /* The first configured URL of the web console, or else this member's own. */
    struct kap_str console_url;
    struct {
        /* The configured URLs of the web console for links in notifications, and the arena that holds them. */
        struct kap_arena *arena;
        struct kap_strings consoles;
        /* Bit i is set if the member that serves console i is down. */
        _Atomic unsigned down;
        /* Notifications get action links, which acknowledge or silence an alert without a login. */
        bool has_action_links;
        /* Guards `users`. Changing that field requires `stored_lock` too, so either lock suffices for reading it. */
        kap_mutex lock;
        /* The store that has the keys for signing action links. While it is NULL, no action links are made. */
        struct kap_users *users;
        /* A key was made that has not been stored yet. */
        _Atomic bool has_new_key;
        /* Monotonic time of the next attempt to store it. */
        int64_t retry_ns;
    } links;
    struct {
        /* Held while a thread of the dispatcher reads `tasks`. */
        kap_mutex lock;
        /* The tasks whose scripts notifications describe. NULL before they start, and after they end. */
        struct kap_tasks *tasks;
    } scripts;
    /* The handlers that are to get the current event. It is reused for each event. */
    struct kap_decision decision;
    /* Events that wait briefly, so that an alert that inhibits them can be submitted first. */
    struct delayed {
        struct events events;
        /* The monotonic time at which each event is due, from index `first` on. */
        int64_t *due_ns;
        size_t first, cap;
    } delayed;
    /* What release 0.2.0 has stored about contacts, until it is converted during the server's startup. May be NULL. */
    struct old_records *old_records;
    /* A scratch buffer for encoding a row. */
    struct kap_buf encoded_row;
    /* While a drain is in progress, the function to call when it ends. Otherwise NULL. */
    void (*on_drained)(void *ctx);
    void *drained_ctx;
    /* Since the drain began, internal handlers have published what they had collected. */
    bool are_topics_finished;
    /* Deliveries that are yet to be passed to the dispatcher. Each holds a reference to its event. */
    struct kap_dispatch_delivery *deliveries;
    size_t ndeliveries, deliveries_cap;
    /* For handlers that get all events in order, the places of coming deliveries in that order. They are announced to
     * the dispatcher before the deliveries. Their strings are in `names`. */
    struct kap_dispatch_position *announcements;
    size_t nannouncements, announcements_cap;
    struct kap_arena *names;
    /* Outcomes that were processed, and are yet to be confirmed to the dispatcher. */
    struct kap_dispatch_outcome *processed;
    size_t nprocessed, processed_cap;
    /* Guards `inbox`, `last_executed_command` and `blocks_tasks`. */
    kap_mutex lock;
    /* Broadcast when the inbox may have space again, when commands were executed, and when the service is closed. */
    pthread_cond_t progress;
    struct inbox inbox;
    /* The numbers of the last command that this member has sent, and of the last of its commands that the leader has
     * executed. */
    uint64_t last_sent_command, last_executed_command;
    /* The inbox accepts no events of tasks, which therefore wait. */
    bool blocks_tasks;
    /* The reasons for blocking tasks (alerts_backpressure.c). */
    struct backpressure {
        /* With `outbox_is_full`, too much waits to be written to the outbox. With `is_at_risk`, too many pending events
         * exist only in this member's memory. */
        bool outbox_is_full, is_at_risk;
        struct kap_backlog backlog;
    } backpressure;
};

/* --- alerts.c --- */
/* Schedules a run of the replicated log, which alerts_run_due_work() follows. */
void kap_alerts_schedule_work(struct kap_alerts *a);
/* Does all work that is due in the alert table at the monotonic time `now`. Returns when more is due, or INT64_MAX. */
int64_t alerts_run_due_work(void *alerts, int64_t now, bool has_log_ticked);
/* Passes the collected deliveries, announcements and confirmations to the dispatcher. */
void alerts_dispatch_all(struct kap_alerts *a);
/* Deletes a topic that another member has deleted. */
void alerts_topic_drop(void *ctx, struct kap_str topic);

/* --- alerts_inbox.c --- */
/* Processes all outcomes, events and commands in the inbox. */
void alerts_read_inbox(void *alerts);
void alerts_read_all(void *alerts); /* Calls alerts_read_inbox(), and then submits all delayed events at once. */
/* Processes only the outcomes in the inbox. */
void alerts_read_outcomes(struct kap_alerts *a);
/* Adds the outcomes of deliveries to the inbox. May be called on any thread. */
void alerts_on_outcomes(void *ctx, const struct kap_dispatch_outcome *outcomes, size_t n);
/* Queues a copy of an event for another topic, on behalf of a `publish` handler. */
void alerts_publish(void *ctx, struct kap_str topic, struct kap_event *ev);
/* Submits the delayed events that are due at `now_ns`. Returns when the next one is due, or INT64_MAX. */
int64_t alerts_submit_delayed(struct kap_alerts *a, int64_t now_ns);
/* Wakes the threads that wait for this member's commands up to that number, which the leader has executed. */
void alerts_on_executed(void *ctx, uint64_t number);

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

/* --- alerts_backpressure.c --- */
/* Blocks or releases the tasks that raise events. Returns the monotonic time at which to check again, or INT64_MAX. */
int64_t alerts_limit_tasks(struct kap_alerts *a, int64_t now_ns);

/* --- alerts_changes.c --- */
/* Creates the queue to the history thread. */
void alerts_changes_new(struct kap_alerts *a);
/* Frees the queue to the history thread, and discards the acknowledgements that are still queued. */
void alerts_changes_free(struct kap_alerts *a);
/* Queues the acknowledgement of the alert `row`, which has joined an acknowledged incident (a group of related alerts).
 * `by`, `note` and `expires_ns` are its author, comment and time of expiry. */
void alerts_queue_incident_ack(void *ctx, struct kap_row_name row, struct kap_str by, struct kap_str note,
                               struct kap_str sent_to, int64_t expires_ns);
/* Records a delivery attempt in the history. Runs on a thread of the dispatcher. */
void alerts_record_attempt(void *ctx, const struct kap_dispatch_attempt *t);
/* Appends the names of the incidents of the events. Returns true if those that are not OK belong to one incident. Runs
 * on a thread of the dispatcher. */
bool alerts_describe_incidents(void *ctx, struct kap_event *const *events, size_t n, struct kap_buf *out);
/* --- alerts_links.c --- */
/* Initializes the fields `links` and `scripts`, with the console URLs from the configuration. */
void alerts_links_new(struct kap_alerts *a);
/* Looks up what a notification says about the rule in the script of the event's task. May be called on any thread. */
void alerts_find_rule_facts(void *ctx, const struct kap_event *ev, struct kap_arena *arena, struct kap_rule_facts *ret);
/* Releases what alerts_links_new() has set up. */
void alerts_links_free(struct kap_alerts *a);
/* Updates which consoles are down, after members have failed or returned. */
void alerts_links_update_members(struct kap_alerts *a);
/* Sets the console URLs and the maker of action links for a type of handler. May be called on any thread. */
void alerts_links_fill_env(struct kap_alerts *a, const struct kap_handler_type *type, struct kap_handler_env *ret);
/* Stores new keys of action links. The caller holds `stored_lock`. Returns in how many milliseconds to try again, or 0
 * if there is no need. */
int64_t alerts_links_store(struct kap_alerts *a);

/* --- alerts_remote_handlers.c --- */
/* Remembers the topic of an encoded event from the outbox, so that kap_alerts_set_tasks() loads its handlers. */
void alerts_note_pending(struct kap_alerts *a, struct kap_str packed);
/* Loads the handlers of a task's topic from the task's script. This is for a task that does not run here. */
enum kap_status alerts_load_script_handlers(struct kap_alerts *a, struct kap_str topic, struct kap_error *err);
/* Calls alerts_load_script_handlers() for the topic of an event, if that topic lacks its handlers. */
void alerts_ensure_script_handlers(struct kap_alerts *a, const struct kap_event *ev);

/* --- alerts_upgrade.c --- */
/* Keeps a stored state for conversion if it is a record of release 0.2.0. Returns false for any other state. */
bool alerts_note_old_record(struct kap_alerts *a, struct kap_str topic, struct kap_str key, struct kap_str encoded);
/* Moves the data of release 0.2.0 into the rows. Call it when all states are loaded. */
void alerts_convert_old(struct kap_alerts *a);

/* --- alerts_replog.c --- */
/* Opens the replicated log with the callbacks for alert events. */
void alerts_replog_new(struct kap_alerts *a);
/* Loads the pending events, the rows and the dead letters from the outbox. */
enum kap_status alerts_replog_load(struct kap_alerts *a, struct kap_error *err);
/* Describes an event for the replicated log. The result takes over the caller's reference. */
struct kap_replog_event alerts_replog_make_event(struct kap_event *ev);
/* Submits an event to the replicated log. The caller keeps its reference. */
void alerts_replog_submit(struct kap_alerts *a, struct kap_event *ev);
/* Reports the outcome of a delivery attempt to the replicated log. */
void alerts_replog_report_outcome(struct kap_alerts *a, const struct kap_dispatch_outcome *o);
/* Passes the leader's lease to the dispatcher. The lease is the time until which this member may send, so that a leader
 * that is cut off stops before another one takes over. */
void alerts_update_lease(struct kap_alerts *a);

#endif
