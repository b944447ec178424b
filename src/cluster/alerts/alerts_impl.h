/* The state of the alert service (alerts.h), which carries alert events from the tasks to the handlers. An event
 * takes these steps:
 *
 * 1. A task puts it into the inbox (internal/inbox.h).
 * 2. The control loop submits it to the replicated log, whose leader accepts it once (internal/replication.h).
 * 3. Every member applies it to its alert table, and keeps it in the outbox on disk until it is delivered.
 * 4. The leader passes it to the dispatcher, which sends the notifications (internal/notifications.h).
 * 5. The outcome of each delivery returns through the inbox. A delivery that is given up becomes a dead letter.
 *
 * alerts.c owns the start and the stop. Before a member stops, it drains: it finishes its deliveries, or passes them
 * to the others.
 *
 * Everything belongs to the control loop unless a comment names a lock or another thread. A `void *` parameter named
 * `ctx` or `alerts` is the struct kap_alerts. */
#ifndef KAP_CLUSTER_ALERTS_ALERTS_IMPL_H
#define KAP_CLUSTER_ALERTS_ALERTS_IMPL_H

#include "base/threads/lock.h"
#include "cluster/alerts/alerts_api.h"
#include "cluster/alerts/backlog.h"
#include "cluster/alerts/dead_letters.h"
#include "cluster/alerts/internal/notifications.h"
#include "cluster/alerts/internal/replication.h"
#include "config/definitions/silences.h"
#include "storage/alert_db.h"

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
    /* This member leads and may act on the table. It is a copy of kap_replog_may_decide() for other threads. */
    _Atomic bool is_deciding;
    /* This member is on the larger side of any partition. It is a copy of kap_replog_get_side() for other threads. */
    _Atomic bool has_majority;
    /* A wake-up for the alert table is posted to the loop, or must not be posted because the service is not running. */
    _Atomic bool is_woken;
    /* Alerts that the history thread is to acknowledge, as they have joined an acknowledged incident. Guarded by
     * `lock`. */
    struct incident_ack *incident_acks;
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
        /* The tasks, so that a notification can describe the script that raised its alert. NULL before they start, and
         * after they end. */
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
    /* The records that alerts_upgrade.c converts during the server's startup. May be NULL. */
    struct old_records *old_records;
    /* While a drain is in progress, the function to call when it ends. Otherwise NULL. */
    void (*on_drained)(void *ctx);
    void *drained_ctx;
    /* Since the drain began, internal handlers have published what they had collected. */
    bool are_topics_finished;
    /* Deliveries that are yet to be passed to the dispatcher. Each holds a reference to its event. */
    struct kap_dispatch_delivery *deliveries;
    size_t ndeliveries, deliveries_cap;
    /* Advance notices for the dispatcher, each with the topic, handler and sequence number (`order`) of a coming
     * delivery. They let a handler that gets its events in order wait briefly for an earlier event that is not queued
     * yet. Their strings are in `names`. */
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
/* Returns whether this server was removed from its cluster, to which its alerts belong. It then drops all events and
 * commands, and sends nothing for its rows. */
bool alerts_is_removed(const struct kap_alerts *a);
/* Schedules a run of the replicated log. alerts_run_due_work() is called after it. */
void kap_alerts_schedule_work(struct kap_alerts *a);
/* Does all work that is due in the alert table at the monotonic time `now`. Returns when more is due, or INT64_MAX. */
int64_t alerts_run_due_work(void *alerts, int64_t now, bool has_log_ticked);
/* Passes the collected deliveries, announcements and confirmations to the dispatcher. */
void alerts_dispatch_all(struct kap_alerts *a);
/* Deletes a topic that another member has deleted. */
void alerts_topic_drop(void *ctx, struct kap_str topic);

#endif
