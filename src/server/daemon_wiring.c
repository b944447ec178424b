/* The callbacks that connect the modules of the daemon (daemon_impl.h). A module may call only lower layers directly,
 * so it reports to others through callbacks, most of which just forward the call. `ctx` is the struct kap_daemon.
 *
 * The functions at the end of the file install the callbacks for the cluster, the state transfer and the tasks. The
 * structs that they fill in document when each one is called, and on which thread. A replica is a task on one member,
 * and a run is one start of a task, identified by its time `run_ns`. */
#include "config/section_sso.h"
#include "server/daemon_impl.h"
#include "base/logging/log_output.h"
#include "base/network/blocked_addresses.h"
#include "base/threads/pool.h"
#include "base/threads/thread.h"
#include "inputs/listeners/subscriptions/subscriptions.h"
#include "cluster/membership/cluster_api.h"
#include "net/influxdb/write_queue/queues.h"
#include "net/rpc/rpc.h"
#include <semaphore.h>
#include <unistd.h>

/* Time that a member which is being removed gives its delivery attempts in progress. The other members repeat those
 * that have not ended by then. */
#define REMOVAL_DRAIN_NS (8 * INT64_C(1000000000))

/* Applies a definition that was changed on this or another member, and reports it to the history. */
static void on_definition_changed(void *ctx, const struct kap_catalog_entry *e, bool local)
{
    struct kap_daemon *d = ctx;
    kap_catalog_definitions_changed(d->catalog, e, local);
    if (e->kind == KAP_CATALOG_SILENCE && !e->deleted)
        kap_history_add_response(d->history, e->blob);
    kap_history_report_definition(d->history, e->kind == KAP_CATALOG_SILENCE, e->kind == KAP_CATALOG_HANDLER, e->id);
}

/* Has subscriptions and scrapers check their configuration again, if the inputs have started. */
static void wake_inputs(struct kap_daemon *d)
{
    struct kap_inputs *in = atomic_load(&d->inputs);
    if (in)
        kap_inputs_wake(in);
}

void kap_daemon_allow_configured_urls(const struct kap_config *config)
{
    KAP_AUTO_BUF struct kap_buf toml = { 0 };
    kap_config_print(config, &toml);
    kap_blocked_set_configured_urls(kap_buf_str(&toml));
}

void kap_daemon_config_changed(void *ctx, const struct kap_config *config)
{
    struct kap_daemon *d = ctx;
    kap_daemon_allow_configured_urls(config);
    if (d->influxdb)
        kap_daemon_influxdb_reconfigure(d->influxdb, config);
    kap_daemon_note_service_settings(d->alerts, config);
    wake_inputs(d);
}

/* Notifies all modules that depend on the list of members, or on which of them are alive. */
static void on_members_changed(void *ctx, const struct kap_member_life *members, size_t n)
{
    struct kap_daemon *d = ctx;
    /* Crashes are sent first, so that other members know what is quarantined before work moves to them. */
    kap_crashes_members_changed(d->crashes);
    kap_cluster_input_set_members(d->cluster_input, members, n);
    kap_alerts_note_members_changed(d->alerts, n);
    kap_replog_driver_set_members(d->replog_driver, members, n);
    kap_tasks_update_placement(d->tasks);
    kap_transfer_members_changed(d->state_transfer);
    struct kap_inputs *in = atomic_load(&d->inputs);
    if (in)
        kap_subscriptions_sync_soon(kap_inputs_subscriptions(in));
    kap_standby_service_members_changed(d->services.standby);
    kap_proxy_members_changed(d->proxy);
    kap_records_wake(d->records);
    kap_changes_add(d->changes, KAP_CHANGE_MEMBERS, KAP_STR(""));
}

/* Returns true if a page of the web console is following the stream of changes. */
static bool is_console_watching(void *ctx)
{
    return kap_changes_has_readers(((const struct kap_daemon *)ctx)->changes);
}

/* Passes a change from the history to the open pages of the web console. */
static void show_change(void *ctx, enum kap_change_kind what, struct kap_str entry)
{
    kap_changes_add(((struct kap_daemon *)ctx)->changes, what, entry);
}

/* Has new history records sent to the other members at once, after the location of an alert was recorded. `records` is
 * valid here, because the search for locations runs only while that module exists. */
static void send_records(void *ctx)
{
    kap_records_wake(((struct kap_daemon *)ctx)->records);
}

struct kap_history_listener kap_daemon_history_listener(struct kap_daemon *d)
{
    return (struct kap_history_listener){ d, is_console_watching, show_change, send_records };
}

void kap_daemon_quarantine_changed(void *ctx)
{
    struct kap_daemon *d = ctx;
    kap_catalog_definitions_release(d->catalog);
    kap_tasks_update_placement(d->tasks);
    kap_alerts_quarantine_changed(d->alerts);
}

/* Passes another member's message for the replicated log to the alerts module, which drives that log. */
static void on_replog_message(void *ctx, struct kap_str member, struct kap_str bytes)
{
    struct kap_daemon *d = ctx;
    kap_replog_driver_receive_message(d->replog_driver, member, bytes);
}

/* Passes another member's RPC call to the module that serves it. */
static void on_peer_call(void *ctx, struct kap_str member, uint64_t number, struct kap_str bytes)
{
    struct kap_daemon *d = ctx;
    kap_peers_handle_call(d->peers, member, number, bytes);
}

/* Called when this member is being removed from its cluster. The other members deliver the pending events. */
static void on_detached(void *ctx)
{
    struct kap_daemon *d = ctx;
    kap_alerts_detach(d->alerts);
}

static void on_reused(void *ctx)
{
    kap_alerts_forget_all(((struct kap_daemon *)ctx)->alerts);
}

/* A request to the control loop to drain deliveries. `done` is posted when that has finished. */
struct draining {
    struct kap_daemon *d;
    sem_t done;
};

static void on_drained(void *ctx)
{
    sem_post(ctx);
}

/* Begins to pass pending deliveries to the other members. Does nothing if this member is alone: a member that was
 * suspended may have been removed since it was asked to leave, and if it left the replicated log now, it could not join
 * again. */
static void drain_on_loop(void *arg)
{
    struct draining *w = arg;
    struct kap_peer other;
    if (kap_peers_list(w->d->peers, &other, 1) == 0)
        on_drained(&w->done);
    else
        kap_alerts_drain(w->d->alerts, REMOVAL_DRAIN_NS, on_drained, &w->done);
}

static void resume_deliveries_on_loop(void *arg)
{
    struct kap_daemon *d = arg;
    kap_alerts_resume(d->alerts);
}

/* If `is_leaving` is true, passes this member's deliveries to the others and waits for that. Otherwise lets deliveries
 * continue here. Runs on a thread of the state transfer. */
static void drain_alerts(void *ctx, bool is_leaving)
{
    struct draining w = { .d = ctx };
    if (!is_leaving) {
        kap_loop_post(w.d->loop, resume_deliveries_on_loop, w.d);
        return;
    }
    sem_init(&w.done, 0, 0);
    if (kap_loop_call(w.d->loop, drain_on_loop, &w))
        kap_sem_wait(&w.done);
    sem_destroy(&w.done);
}

/* Waits until the replicated log has the events that were raised here so far. Returns false if that takes too long. */
static bool await_events(void *ctx)
{
    return kap_alerts_await_logged(((struct kap_daemon *)ctx)->alerts);
}

/* After a task's state was sent to another member, writes the points for InfluxDB that this member has kept back for
 * that task. The state does not contain them. */
static void on_state_sent(void *ctx, struct kap_str task)
{
    kap_standby_service_flush_task(((struct kap_daemon *)ctx)->services.standby, task);
}

/* Called when a task has stopped to take its state from the winning side of a network partition. Drops the points for
 * InfluxDB that it has kept back, because the winner computes them itself. Without an input log the winner does not get
 * the input from which they were computed, so then they are not dropped. */
static void on_state_discarded(void *ctx, struct kap_str task)
{
    const struct kap_daemon *d = ctx;
    if (d->input_log)
        kap_standby_service_retract(d->services.standby, task);
}

/* Asks a member that an operator is about to remove to pass its tasks to the others first. */
static void before_removal(void *ctx, struct kap_str member)
{
    struct kap_daemon *d = ctx;
    kap_transfer_request_leave(d->state_transfer, member);
}

/* Disables all tasks after this member's removal, so that they do not run both here and in its former cluster. */
static void disable_all_tasks(void *arg)
{
    struct kap_daemon *d = arg;
    kap_tasks_disable_all(d->tasks);
    kap_alerts_await_submitted(d->alerts); /* This drops their last events. */
    kap_cluster_note_tasks_disabled(d->cluster);
}

/* Called on the loop when this member has been removed. The tasks are disabled in the background, because writing
 * definitions waits for the loop. */
static void on_removed(void *ctx)
{
    if (!kap_run_in_background("removal", disable_all_tasks, ctx))
        kap_log(KAP_LOG_ERROR, "cluster",
                "tasks could not be disabled after the removal; none runs until the next start");
}

/* Returns true if the site has an admin. Adding this server to a cluster then needs a join token. */
static bool has_admin(void *ctx)
{
    const struct kap_daemon *d = ctx;
    return kap_config_has_sso_admins(d->config) || (d->users && kap_users_has_admin(d->users));
}

/* Exits at once, because an older process at `addr` has this member's identity. No leave is announced, since the
 * cluster would attribute it to the other process. Work in progress is already on disk. */
static void on_duplicate_identity(void *ctx, const char *addr)
{
    kap_log(KAP_LOG_ERROR, "run", "another process runs as this member: was its data folder copied? stopping",
            kap_kv_s("addr", addr));
    kap_log_flush();
    _exit(1);
}

/* Returns true if this member should run a replica of the task. */
static bool is_task_placed_here(void *ctx, struct kap_str id)
{
    const struct kap_daemon *d = ctx;
    return kap_cluster_is_placed_here(d->cluster, id);
}

/* Returns true if a task that is about to start has to wait for its state, which is then requested from other
 * members. */
static bool request_state(void *ctx, struct kap_str id, int64_t run_ns, int64_t since_ns, bool has_arrived)
{
    const struct kap_daemon *d = ctx;
    return kap_transfer_request_state(d->state_transfer, id, run_ns, since_ns, has_arrived);
}

/* Returns true if a task that is no longer placed here has to keep running until other members have received its
 * state. */
static bool offer_state(void *ctx, struct kap_str id)
{
    const struct kap_daemon *d = ctx;
    return kap_transfer_can_send_state(d->state_transfer, id);
}

/* Waits briefly until the alert events and the points for InfluxDB so far are delivered or on disk. */
static void store_outputs(void *ctx)
{
    const struct kap_daemon *d = ctx;
    kap_alerts_await_stored(d->alerts);
    kap_influxdb_store_queues(d->influxdb);
}

/* Passes a new checkpoint to the state transfer, which may copy it to other members. */
static void on_checkpoint_saved(void *ctx, const struct kap_saved_task *task)
{
    kap_transfer_send_checkpoint(((const struct kap_daemon *)ctx)->state_transfer, task);
}

/* Returns the position in the replicated log of the latest entry that the engine has received. */
static int64_t get_input_position(void *ctx)
{
    return kap_transfer_position(((const struct kap_daemon *)ctx)->state_transfer);
}

/* Deletes the alert state of a deleted task. */
static void on_task_deleted(void *ctx, struct kap_str id, int64_t run_ns)
{
    const struct kap_daemon *d = ctx;
    kap_alerts_forget_task(d->alerts, id, run_ns);
}

static bool has_all_input(void *ctx)
{
    return kap_transfer_has_all_input(((const struct kap_daemon *)ctx)->state_transfer);
}

/* Returns true if [cluster] task-redundancy is set, so that members may keep checkpoints of tasks that they do not
 * run. */
static bool may_keep_checkpoint_copies(void *ctx)
{
    return kap_cluster_get_placement(((const struct kap_daemon *)ctx)->cluster).redundancy > 0;
}

/* Returns true if each task runs on only some of the members. */
static bool are_tasks_divided(void *ctx)
{
    const struct kap_placement p = kap_cluster_get_placement(((const struct kap_daemon *)ctx)->cluster);
    return p.redundancy > 0 && p.redundancy < p.n;
}

/* Before a task is restarted as `next_run_ns`, waits for the log entry at which all its replicas do so. Input then
 * pauses until on_task_reloading() is called. */
static void await_task_change(void *ctx, struct kap_str id, int64_t run_ns, int64_t next_run_ns)
{
    kap_transfer_await_change(((const struct kap_daemon *)ctx)->state_transfer, id, run_ns, next_run_ns);
}

/* Called between the stop and the new start of a changed task. Resumes the input, and waits until the topics have the
 * last events of the previous run. Unless `run_ns` is 0, this includes the events from other members, and the result is
 * true if there are other members. */
static bool on_task_reloading(void *ctx, struct kap_str id, int64_t run_ns)
{
    const struct kap_daemon *d = ctx;
    kap_transfer_end_change(d->state_transfer);
    const bool has_others = run_ns && kap_transfer_await_run_end(d->state_transfer, id, run_ns);
    /* The next run would regard events that have not reached their topics yet as lost, and would omit their
     * recoveries. */
    if (kap_transfer_is_in_sync(d->state_transfer))
        (void)kap_alerts_await_logged(d->alerts);
    kap_alerts_await_submitted(d->alerts);
    return has_others;
}

/* Starts the scheduled queries of a batch task. Does nothing for a stream task. */
static enum kap_status start_batch_queries(void *ctx, const struct kap_task_copy *task, struct kap_str id,
                                           int64_t run_ns, const struct kap_task_start_params *from,
                                           struct kap_error *err)
{
    const struct kap_daemon *d = ctx;
    return kap_batches_start(
        d->batches, id, task->graph, task->dbrps, task->ndbrps, run_ns,
        (struct kap_batch_past){ from->queried_ns, from->is_restart, from->enabled_ns, from->is_spread }, err);
}

static void stop_batch_queries(void *ctx, struct kap_str id)
{
    const struct kap_daemon *d = ctx;
    kap_batches_stop(d->batches, id);
}

struct kap_cluster_io kap_daemon_cluster_io(struct kap_daemon *d)
{
    return (struct kap_cluster_io){ .ctx = d,
                                    .definition_changed = on_definition_changed,
                                    .members_changed = on_members_changed,
                                    .replog_message = on_replog_message,
                                    .peer_call = on_peer_call,
                                    .before_removal = before_removal,
                                    .detached = on_detached,
                                    .removed = on_removed,
                                    .reused = on_reused,
                                    .has_admin = has_admin,
                                    .began_work = kap_daemon_on_ready,
                                    .replaced = on_duplicate_identity,
                                    .restart = kap_daemon_restart };
}

void kap_daemon_wire_transfer(struct kap_daemon *d, struct kap_transfer_options *ret)
{
    ret->drain = drain_alerts;
    ret->await_events = await_events;
    ret->on_state_sent = on_state_sent;
    ret->on_state_discarded = on_state_discarded;
    ret->ctx = d;
}

void kap_daemon_wire_tasks(struct kap_daemon *d, struct kap_tasks_options *ret)
{
    ret->is_placed = is_task_placed_here;
    ret->request_state = request_state;
    ret->begin_leaving = offer_state;
    ret->store_outputs = store_outputs;
    ret->keeps_copies = may_keep_checkpoint_copies;
    ret->on_saved = on_checkpoint_saved;
    ret->get_position = get_input_position;
    ret->on_deleted = on_task_deleted;
    ret->is_in_sync = has_all_input;
    ret->are_tasks_divided = are_tasks_divided;
    ret->before_reload_stop = await_task_change;
    ret->after_reload_stop = on_task_reloading;
    ret->cluster_ctx = d;
    ret->source_start = start_batch_queries;
    ret->source_stop = stop_batch_queries;
    ret->source_ctx = d;
}
