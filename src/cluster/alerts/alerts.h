/* The path of alert events in this process: from alert nodes through the log of the leader, the durable outbox and the
 * topics to the dispatcher, and the results of deliveries back. Connects alert/, delivery/ and store/alert_db on the
 * control loop. Threads: as documented for each function. Ownership: owned by the daemon; options are borrowed until
 * freed. */
#ifndef KAP_CLUSTER_ALERTS_ALERTS_H
#define KAP_CLUSTER_ALERTS_ALERTS_H

#include "alerts/notify/dispatch.h"
#include "alerts/state/topics.h"
#include "alerts/silences/silences.h"
#include "base/liveness.h"
#include "config/config.h"
#include "cluster/membership/cluster.h"
#include "history/history.h"
#include "base/loop.h"
#include "config/definitions/overrides.h"

#define KAP_TASK_ALERTS_TOPIC "kapacitor" /* of the alerts about the server's own problems */

struct kap_alerts;

struct kap_alerts_options {
    struct kap_loop *loop;
    const struct kap_clock *clock;
    const struct kap_config *config;
    const struct kap_identity *identity;
    const char *data_dir;
    struct kap_str hostname;
    struct kap_history *history; /* receives all changes */
};

struct kap_alerts *kap_alerts_new(const struct kap_alerts_options *opts);
/* Opens the outbox and loads its events. Nothing is delivered before kap_alerts_start(). */
enum kap_status kap_alerts_open(struct kap_alerts *a, struct kap_error *err);
/* The state after an event, in the format of the store. */
void kap_alerts_pack_state(const struct kap_event *last, struct kap_buf *ret);
/* Between a packed row (alerts/state/table.h) and its stored state, which begins with a hash for earlier versions. */
void kap_alerts_wrap_row(struct kap_str packed, struct kap_buf *out);
struct kap_str kap_alerts_unwrap_row(struct kap_str state);
void kap_alerts_start(struct kap_alerts *a, struct kap_cluster *cluster);
/* Work has entered or left the quarantine (base/quarantine.h). The loop's thread. */
void kap_alerts_quarantine_changed(struct kap_alerts *a);
/* Hands over pending deliveries to other members, then calls done(ctx), after for_ns at most. The loop's thread. */
void kap_alerts_drain(struct kap_alerts *a, int64_t for_ns, void (*done)(void *ctx), void *ctx);
void kap_alerts_resume(struct kap_alerts *a); /* after a drain: the member stays in the cluster */
/* Waits until the log has the events that this member's tasks have raised so far. False: that takes too long. Any thread but the
 * loop's. */
bool kap_alerts_await_logged(struct kap_alerts *a);
/* The same, and then until this member's disk has those that are pending. */
void kap_alerts_await_stored(struct kap_alerts *a);
/* Before the end: kap_alerts_store() passes all pending events and states to the outbox, on the loop's thread.
 * kap_alerts_flush() waits until they are on disk. */
void kap_alerts_store(struct kap_alerts *a);
void kap_alerts_flush(struct kap_alerts *a);
void kap_alerts_close(struct kap_alerts *a); /* timers; the loop's thread */
void kap_alerts_free(struct kap_alerts *a);  /* after the loop has drained; NULL is fine */

/* The configuration overrides for handlers. To be called before handlers are defined. Borrowed. */
void kap_alerts_set_overrides(struct kap_alerts *a, const struct kap_overrides *overrides);

/* To be called before the start, when the tasks are loaded: events may be for handlers in the scripts of tasks that do
 * not run here. */
struct kap_tasks;
void kap_alerts_set_tasks(struct kap_alerts *a, struct kap_tasks *tasks);
/* The tasks whose limits messages name. Set NULL before they are freed. */
void kap_alerts_set_scripts(struct kap_alerts *a, struct kap_tasks *tasks);

struct kap_topics *kap_alerts_topics(struct kap_alerts *a);
struct kap_str kap_alerts_console_url(const struct kap_alerts *a); /* the base of links in notifications */
bool kap_alerts_is_store_failing(void *alerts); /* the store cannot be written at present; any thread, cheap */
struct kap_silences *kap_alerts_silences(struct kap_alerts *a);
struct kap_stored_silences; /* config/definitions/silences.h */
/* The store in which the leader removes silences that end with their alerts, and acknowledges alerts that join an
 * acknowledged incident. NULL: stops that, and waits for a change in progress. To be called while the loop runs. */
void kap_alerts_set_silence_store(struct kap_alerts *a, struct kap_stored_silences *stored);

/* The users beside whom the keys of links in notifications are stored. NULL: notifications get no links to answer. */
struct kap_users; /* config/definitions/users.h */
void kap_alerts_set_link_store(struct kap_alerts *a, struct kap_users *users);

/* For nodes, on any worker. Blocks while too many events are pending. */
void kap_alerts_collect(struct kap_alerts *a, struct kap_event *ev);
/* Passes a command (alerts/state/table.h) to the leader, after the events that this thread has collected. Does not block. */
void kap_alerts_send_node_command(struct kap_alerts *a, struct kap_str command);
/* While the bundle is open, events of this thread may be passed on in batches, the last one when the bundle is
 * closed. */
void kap_alerts_set_bundling(struct kap_alerts *a, bool open);

/* Returns when the events that were collected so far are submitted. Any thread. */
void kap_alerts_await_submitted(struct kap_alerts *a);
/* Has the leader delete the alert state of a deleted task, whose last run began at `last_run_ns`. If this member has a leader, it
 * waits up to five seconds for the deletion, so that a new task with the same ID does not continue that state. Any thread but the
 * loop's. */
void kap_alerts_forget_task(struct kap_alerts *a, struct kap_str task, int64_t last_run_ns);

/* For the cluster, on the loop's thread. */
void kap_alerts_detach(struct kap_alerts *a);      /* this member was removed: the others deliver pending events */
void kap_alerts_tasks_ended(struct kap_alerts *a); /* after that; any thread but the loop's */
void kap_alerts_set_members(struct kap_alerts *a, const struct kap_member_life *members, size_t n);
/* The replicated log, which also has the input of the cluster. After an input to it, kap_alerts_schedule_work() has it processed. */
struct kap_replog *kap_alerts_get_replog(struct kap_alerts *a);
void kap_alerts_schedule_work(struct kap_alerts *a);
void kap_alerts_receive_message(struct kap_alerts *a, struct kap_str member, struct kap_str bytes);

void kap_alerts_write_stats(struct kap_alerts *a,
                            struct kap_stat_writer *w); /* statistics; any thread but the loop's */

#endif
