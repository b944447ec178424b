/* The alert service carries alert events through this process. Alert nodes pass it their events. It submits them to the
 * replicated log, whose leader accepts each event once for the whole cluster. Accepted events update the alert table,
 * which has one row for each topic and event ID, and the leader passes them to the dispatcher, which notifies the
 * handlers. The outbox keeps undelivered (pending) events and the rows on disk. A dead letter is a delivery that was
 * given up.
 *
 * The service is a client of the replicated log (cluster/log). It owns the other parts, and connects them on the
 * control loop, which is the event loop of the main thread.
 *
 * Ownership: the daemon owns the service, which borrows its options. Threads: as each function says. */
#ifndef KAP_CLUSTER_ALERTS_ALERTS_H
#define KAP_CLUSTER_ALERTS_ALERTS_H

#include "alerts/notify/dispatcher/dispatch.h"
#include "alerts/state/lifecycle/posted.h"
#include "alerts/state/topics/topics.h"
#include "alerts/silences/silences.h"
#include "base/daemon/liveness.h"
#include "config/config.h"
#include "cluster/log/driver.h"
#include "cluster/membership/cluster.h"
#include "history/history.h"
#include "base/threads/loop.h"
#include "config/definitions/overrides.h"

struct kap_alerts;

struct kap_alerts_options {
    struct kap_loop *loop;
    const struct kap_clock *clock;
    const struct kap_config *config;
    const struct kap_identity *identity;
    const char *data_dir;
    struct kap_str hostname;
    struct kap_history *history; /* Receives all changes of alerts. */
    struct kap_replog_driver *replog_driver;
};

/* Creates the service. Call kap_alerts_open() and then kap_alerts_start() before it can deliver. */
struct kap_alerts *kap_alerts_new(const struct kap_alerts_options *opts);
/* Opens the outbox, and loads its events. Nothing is delivered before kap_alerts_start(). */
enum kap_status kap_alerts_open(struct kap_alerts *a, struct kap_error *err);
/* Appends the state of an event ID whose latest event is `last`, in the format of the outbox. */
void kap_alerts_pack_state(const struct kap_event *last, struct kap_buf *ret);
/* These two convert between an encoded row of the alert table (alerts/state/table/table.h) and its stored state, which
 * begins with a hash of the row. The result of kap_alerts_unwrap_row() points into `state`. */
void kap_alerts_wrap_row(struct kap_str packed, struct kap_buf *out);
struct kap_str kap_alerts_unwrap_row(struct kap_str state);
/* Begins to deliver. Call it on the control loop's thread, before the driver of the replicated log starts. */
void kap_alerts_start(struct kap_alerts *a, struct kap_cluster *cluster);
/* Reports that work has entered or left the quarantine, which blocks work that has crashed the server
 * (base/daemon/quarantine.h). Replays the dead letters that it no longer blocks. Call it on the control loop. */
void kap_alerts_quarantine_changed(struct kap_alerts *a);
/* Begins a drain: passes the pending deliveries to other members, because this one stops or is removed. Calls done(ctx)
 * afterwards, or after `for_ns` at the latest. Call it on the control loop. */
void kap_alerts_drain(struct kap_alerts *a, int64_t for_ns, void (*done)(void *ctx), void *ctx);
/* Lets this member deliver again after a drain, as it stays in the cluster. Call it on the control loop. */
void kap_alerts_resume(struct kap_alerts *a);
/* Waits until the replicated log has the events that this member's tasks have raised so far. Returns false after five
 * seconds without that. Any thread but the control loop. */
bool kap_alerts_await_logged(struct kap_alerts *a);
/* Calls kap_alerts_await_logged(), and then waits until the pending events are on this member's disk. It does not wait
 * for a failing disk, and reports no failure. */
void kap_alerts_await_stored(struct kap_alerts *a);
/* These two are called when the server stops. kap_alerts_store() passes all pending events and states to the outbox, on
 * the control loop's thread. kap_alerts_flush() waits until they are on disk. */
void kap_alerts_store(struct kap_alerts *a);
void kap_alerts_flush(struct kap_alerts *a);
/* Stops the timers and the dispatcher, and closes the outbox. Call it on the control loop's thread. */
void kap_alerts_close(struct kap_alerts *a);
/* Frees the service at once. Call it only after the control loop has run all calls that the service has posted. Accepts
 * NULL. */
void kap_alerts_free(struct kap_alerts *a);

/* Sets the configuration overrides for handlers, which are borrowed. Call it before handlers are defined. */
void kap_alerts_set_overrides(struct kap_alerts *a, const struct kap_overrides *overrides);

struct kap_tasks;
/* Sets the tasks, and loads the handlers that pending events need from the scripts of tasks, which may not run here.
 * Call it when the tasks are loaded, before kap_alerts_start(). */
void kap_alerts_set_tasks(struct kap_alerts *a, struct kap_tasks *tasks);
/* Sets the tasks from whose scripts notifications quote thresholds. Set NULL before the tasks are freed. */
void kap_alerts_set_scripts(struct kap_alerts *a, struct kap_tasks *tasks);

/* Returns the topics with their handlers and the alert table, which the service owns. */
struct kap_topics *kap_alerts_topics(struct kap_alerts *a);
struct kap_str kap_alerts_console_url(const struct kap_alerts *a); /* Returns the base URL of links in notifications. */
/* Returns true if the outbox cannot be written at present. `alerts` is a struct kap_alerts. It is cheap, and may be
 * called on any thread. */
bool kap_alerts_is_store_failing(void *alerts);
/* Returns the silences that the service applies to events, borrowed. */
struct kap_silences *kap_alerts_silences(struct kap_alerts *a);
struct kap_stored_silences; /* Defined in config/definitions/silences.h. */
/* Sets the store of silences. There the leader removes silences that end with their alerts, and acknowledges alerts
 * that join an acknowledged incident. NULL ends that, and waits for a change in progress, so the control loop must be
 * running. */
void kap_alerts_set_silence_store(struct kap_alerts *a, struct kap_stored_silences *stored);

struct kap_users; /* Defined in config/definitions/users.h. */
/* Sets the store of users, which also holds the keys that sign action links. With NULL, notifications get no such links
 * for acknowledging or silencing an alert. */
void kap_alerts_set_link_store(struct kap_alerts *a, struct kap_users *users);

/* Queues an event of an alert node, and takes its own reference. Blocks while too many events are pending. Any worker
 * thread. */
void kap_alerts_collect(struct kap_alerts *a, struct kap_event *ev);
/* Passes a command of an alert node, which is an encoded request to change the alert table
 * (alerts/state/table/table.h), to the leader, after the events that this thread has collected. Does not block. */
void kap_alerts_send_node_command(struct kap_alerts *a, struct kap_str command);
/* Turns the batching of the calling thread's events on or off. While `open` is true, kap_alerts_collect() may keep them
 * back to pass several to the control loop at once. Turning it off passes on the rest, and may block like
 * kap_alerts_collect(). */
void kap_alerts_set_bundling(struct kap_alerts *a, bool open);

/* Returns when the events that were collected so far are submitted to the replicated log. Any thread. */
void kap_alerts_await_submitted(struct kap_alerts *a);
/* Makes the leader delete the alert state of a deleted task, which was last enabled or changed at `last_run_ns`. If
 * this member follows a leader, it waits up to five seconds for the deletion, so that a new task with the same ID does
 * not continue that state. Any thread but the control loop. */
void kap_alerts_forget_task(struct kap_alerts *a, struct kap_str task, int64_t last_run_ns);

/* --- For the cluster, on the control loop unless noted --- */
/* Reports that this member was removed from its cluster. The other members deliver its pending events, and new ones are
 * dropped. */
void kap_alerts_detach(struct kap_alerts *a);
/* Deletes all alerts and pings without a notification, because they belong to this server's former cluster. */
void kap_alerts_forget_all(struct kap_alerts *a);
/* Reports that the list of members or their liveness has changed. `nmembers` includes this member. */
void kap_alerts_note_members_changed(struct kap_alerts *a, size_t nmembers);

/* Writes the statistics. Any thread but the control loop. */
void kap_alerts_write_stats(struct kap_alerts *a, struct kap_stat_writer *w);

#endif
