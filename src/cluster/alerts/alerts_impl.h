/* What the files of cluster/alerts share. They are the server's driver of the alert table (alerts/state/table.h).
 *
 *   alerts            the loop's timer, start and stop       alerts_inbox     events, commands and outcomes from other threads
 *   alerts_delivery   src/protocol/replicated_log and the disk     alerts_table     what the table asks of the leader
 *   alerts_changes    the thread for history and silences    alerts_upgrade   what release 0.2.0 has stored */
#ifndef KAP_CLUSTER_ALERTS_ALERTS_IMPL_H
#define KAP_CLUSTER_ALERTS_ALERTS_IMPL_H

#include "alerts/notify/failing_events.h"
#include "cluster/alerts/alerts.h"
#include "cluster/alerts/alerts_api.h"
#include "cluster/alerts/backlog.h"
#include "cluster/alerts/dead_letters.h"
#include "protocol/replicated_log/replog.h"
#include "storage/alert_db.h"
#include "config/definitions/silences.h"
#include "base/lock.h"

/* Events queued for the loop, with references, linked by `next`. */
struct events {
    struct kap_event *first, *last;
    size_t n;
};

struct command {
    struct command *next;
    size_t after;    /* the number of events in the inbox that were collected before it */
    bool is_of_node; /* it also follows the events that wait for their inhibitors */
    size_t n;
    char bytes[];
};

/* Queue from other threads to the loop, which takes all entries at once. */
struct inbox {
    struct events events;
    struct command *commands, *last_command;
    struct kap_dispatch_outcome *outcomes; /* with references and copies of errors */
    size_t noutcomes, outcomes_cap;
    bool is_posted;
};

struct kap_alerts {
    struct kap_alerts_options opts;
    const struct kap_overrides *overrides; /* NULL until the definitions can be read */
    struct kap_cluster *cluster;
    _Atomic size_t nmembers; /* including this one */
    struct kap_alert_db *db;
    struct kap_topics *topics;
    struct kap_silences *silences;
    struct kap_alert_changes *changes;
    kap_mutex stored_lock;                       /* for the next two members */
    struct kap_stored_silences *stored_silences; /* NULL: silences are not removed */
    /* After its removal from a cluster, the alerts of this member are those of the others. It drops events until its
     * tasks are disabled, and reviews no row until it has new alerts, or has merged its rows with those of other members. */
    enum { ALERTS_ACTIVE, ALERTS_REMOVED, ALERTS_IDLE } mode;
    _Atomic bool is_deciding;           /* kap_replog_may_decide() */
    _Atomic bool is_woken;              /* for the table, or it cannot be any more */
    struct incident_ack *incident_acks; /* see alerts_changes.c; guarded by `lock` */
    struct kap_failing *failing;
    uint64_t silenced;
    struct kap_replog *replog;
    uint64_t shown_views; /* number of views when the cluster was last given the present one */
    struct kap_dispatch *dispatch;
    struct kap_dead_letters *dead_letters;
    uv_timer_t timer, drain_timer;
    bool is_work_scheduled, is_loaded, is_started, is_closed;
    struct kap_tasks *tasks;        /* tasks with handlers in their scripts; NULL: not set yet */
    struct kap_map *pending_topics; /* topics of events that were pending at the start; NULL: none */
    struct kap_buf api_url;
    struct kap_str console_url; /* the first one */
    struct {
        struct kap_arena *arena;
        struct kap_strings consoles;
        _Atomic unsigned down; /* bits of consoles whose member does not run */
        bool has_action_links;
        kap_mutex lock;          /* of `users`, which stored_lock guards as well */
        struct kap_users *users; /* who has the keys of links; NULL: there are none */
        _Atomic bool has_new_key;
        int64_t retry_ns; /* monotonic: when to store it */
    } links;
    struct {
        kap_mutex lock;          /* Held while a thread that sends reads `tasks`. */
        struct kap_tasks *tasks; /* NULL: before their start and after their end */
    } scripts;
    struct kap_decision decision;
    struct delayed {
        struct events events;
        int64_t *due_ns; /* monotonic: for each of them, from `first` on */
        size_t first, cap;
    } delayed;                       /* see alerts_inbox.c */
    struct old_records *old_records; /* see alerts_upgrade.c; NULL: there are none */
    struct kap_buf encoded_row;      /* the encoded event, for the call */
    void (*on_drained)(void *ctx);
    void *drained_ctx;
    bool are_topics_finished; /* what internal handlers had collected was published since the drain began */
    struct kap_dispatch_delivery *deliveries; /* for the dispatcher, with references */
    size_t ndeliveries, deliveries_cap;
    struct kap_dispatch_position *announcements; /* positions to announce to it before; names are in the arena */
    size_t nannouncements, announcements_cap;
    struct kap_arena *names;
    struct kap_dispatch_outcome *processed; /* processed outcomes that have to be confirmed */
    size_t nprocessed, processed_cap;
    kap_mutex lock; /* guards the inbox */
    pthread_cond_t progress;
    struct inbox inbox;
    uint64_t last_sent_command, last_executed_command; /* numbers of this member's commands */
    bool blocks_tasks;                                 /* the inbox takes no events of tasks */
    struct backpressure {
        bool outbox_is_full, is_at_risk;
        struct kap_backlog backlog;
    } backpressure;
};

/* alerts.c */
/* Passes the requested deliveries to the dispatcher. */
void alerts_dispatch_all(struct kap_alerts *a);
void alerts_topic_drop(void *ctx, struct kap_str topic);

/* alerts_inbox.c */
void alerts_read_inbox(void *alerts);
void alerts_read_all(void *alerts); /* also the events that wait for their inhibitors */
void alerts_read_outcomes(struct kap_alerts *a);
void alerts_on_outcomes(void *ctx, const struct kap_dispatch_outcome *outcomes, size_t n); /* any thread */
void alerts_publish(void *ctx, struct kap_str topic, struct kap_event *ev);
int64_t alerts_submit_delayed(struct kap_alerts *a, int64_t now_ns); /* returns when the next one is due */
void alerts_on_executed(void *ctx, uint64_t number);

/* alerts_table.c */
struct kap_alert_table_driver alerts_table_driver(struct kap_alerts *a);
void alerts_execute_commands(struct kap_alerts *a); /* the commands that this member has got as the leader */
int64_t alerts_reconcile(struct kap_alerts *a, int64_t now_ns); /* returns when to call it again */
void alerts_note_result(struct kap_alerts *a, const struct kap_notification_result *r);

/* alerts_backpressure.c: blocks or releases the tasks that raise events. Returns when to check again. */
int64_t alerts_limit_tasks(struct kap_alerts *a, int64_t now_ns);

/* alerts_changes.c */
void alerts_changes_new(struct kap_alerts *a);
void alerts_changes_free(struct kap_alerts *a);
void alerts_queue_incident_ack(void *ctx, struct kap_row_name row, struct kap_str by, struct kap_str note,
                               int64_t expires_ns);
void alerts_record_attempt(void *ctx, const struct kap_dispatch_attempt *t);
bool alerts_describe_incidents(void *ctx, struct kap_event *const *events, size_t n, struct kap_buf *out);
/* alerts_links.c */
void alerts_links_new(struct kap_alerts *a);
void alerts_find_rule_facts(void *ctx, const struct kap_event *ev, struct kap_arena *arena, struct kap_rule_facts *ret);
void alerts_links_free(struct kap_alerts *a);
void alerts_links_update_members(struct kap_alerts *a); /* members have failed or returned */
void alerts_links_fill_env(struct kap_alerts *a, const struct kap_handler_type *type, struct kap_handler_env *ret);
/* Stores new keys, with stored_lock held. Returns in how many milliseconds to call it again; 0: not by itself. */
int64_t alerts_links_store(struct kap_alerts *a);

/* alerts_remote_handlers.c: notes an event that was read from the outbox, in binary form. */
void alerts_note_pending(struct kap_alerts *a, struct kap_str packed);
/* Finds the handlers in the script of a task that does not run here. */
enum kap_status alerts_load_script_handlers(struct kap_alerts *a, struct kap_str topic, struct kap_error *err);
void alerts_ensure_script_handlers(struct kap_alerts *a, const struct kap_event *ev); /* if its topic lacks them */

/* alerts_upgrade.c */
bool alerts_note_old_record(struct kap_alerts *a, struct kap_str topic, struct kap_str key, struct kap_str encoded);
void alerts_convert_old(struct kap_alerts *a); /* when all states are loaded */

/* alerts_replog.c */
void alerts_replog_new(struct kap_alerts *a);
enum kap_status alerts_replog_load(struct kap_alerts *a, struct kap_error *err);
struct kap_replog_event alerts_replog_make_event(struct kap_event *ev); /* takes the reference */
/* Takes no reference. */
void alerts_replog_submit(struct kap_alerts *a, struct kap_event *ev);
void alerts_replog_report_outcome(struct kap_alerts *a, const struct kap_dispatch_outcome *o);
void alerts_update_lease(struct kap_alerts *a); /* passes the lease to the dispatcher */

#endif
