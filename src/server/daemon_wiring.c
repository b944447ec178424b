/* Connections between the parts of the daemon. */
#include "config/section_sso.h"
#include "server/daemon_impl.h"
#include "base/pool.h"
#include "base/thread.h"
#include "inputs/listeners/subscriptions.h"
#include "cluster/membership/cluster_api.h"
#include "net/influxdb/queues.h"
#include "net/rpc/rpc.h"
#include <semaphore.h>

/* For attempts that are under way. What is not over then is tried by the others as well. */
#define REMOVAL_DRAIN_NS (8 * INT64_C(1000000000))

static void on_definition_changed(void *ctx, const struct kap_catalog_entry *e, bool local)
{
    struct kap_daemon *d = ctx;
    kap_catalog_definitions_changed(d->catalog, e, local);
    kap_history_report_definition(d->history, e->kind == KAP_CATALOG_SILENCE, e->kind == KAP_CATALOG_HANDLER, e->id);
}

static void wake_inputs(struct kap_daemon *d)
{
    struct kap_inputs *in = atomic_load(&d->inputs);
    if (in)
        kap_inputs_wake(in);
}

void kap_daemon_config_changed(void *ctx, const struct kap_config *config)
{
    struct kap_daemon *d = ctx;
    if (d->influxdb)
        kap_daemon_influxdb_reconfigure(d->influxdb, config);
    wake_inputs(d);
}

static void on_members_changed(void *ctx, const struct kap_member_life *members, size_t n)
{
    struct kap_daemon *d = ctx;
    kap_crashes_members_changed(d->crashes); /* first, so that the others know before work moves to them */
    kap_cluster_input_set_members(d->cluster_input, members, n);
    kap_alerts_set_members(d->alerts, members, n);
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

static bool is_console_watching(void *ctx)
{
    return kap_changes_has_readers(((const struct kap_daemon *)ctx)->changes);
}

static void show_change(void *ctx, enum kap_change_kind what, struct kap_str entry)
{
    kap_changes_add(((struct kap_daemon *)ctx)->changes, what, entry);
}

/* The locator runs only while the records are open. */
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

static void on_replog_message(void *ctx, struct kap_str member, struct kap_str bytes)
{
    struct kap_daemon *d = ctx;
    kap_alerts_receive_message(d->alerts, member, bytes);
}

static void on_peer_call(void *ctx, struct kap_str member, uint64_t number, struct kap_str bytes)
{
    struct kap_daemon *d = ctx;
    kap_peers_handle_call(d->peers, member, number, bytes);
}

static void on_detached(void *ctx)
{
    struct kap_daemon *d = ctx;
    kap_alerts_detach(d->alerts);
    kap_transfer_on_removed(d->state_transfer);
}

struct draining {
    struct kap_daemon *d;
    sem_t done;
};

static void on_drained(void *ctx)
{
    sem_post(ctx);
}

/* A member that was suspended may have been removed since it was asked to leave. It could not join again if it left now. */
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

/* For the hand-over, on one of its threads. */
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

static bool await_events(void *ctx)
{
    return kap_alerts_await_logged(((struct kap_daemon *)ctx)->alerts);
}

static void on_state_sent(void *ctx, struct kap_str task)
{
    kap_standby_service_flush_task(((struct kap_daemon *)ctx)->services.standby, task);
}

/* Without an input log the winner does not get the points behind the task's output. */
static void on_state_discarded(void *ctx, struct kap_str task)
{
    const struct kap_daemon *d = ctx;
    if (d->input_log)
        kap_standby_service_retract(d->services.standby, task);
}

static void before_removal(void *ctx, struct kap_str member)
{
    struct kap_daemon *d = ctx;
    kap_transfer_request_leave(d->state_transfer, member);
}

static void disable_all_tasks(void *arg)
{
    struct kap_daemon *d = arg;
    kap_tasks_disable_all(d->tasks);
    kap_alerts_tasks_ended(d->alerts);
    kap_cluster_note_tasks_disabled(d->cluster);
}

/* Disabling writes definitions, which needs the loop: so it cannot be done on it. */
static void on_removed(void *ctx)
{
    if (!kap_run_in_background("removal", disable_all_tasks, ctx))
        kap_log(KAP_LOG_ERROR, "cluster",
                "tasks could not be disabled after the removal; none runs until the next start");
}

static bool has_admin(void *ctx)
{
    const struct kap_daemon *d = ctx;
    return d->auth && (kap_config_has_sso_admins(d->config) || kap_users_has_admin(d->users));
}

/* Nothing is announced: it would be said in the name of the other. What is under way is on disk. */
static void on_duplicate_identity(void *ctx, const char *addr)
{
    kap_log(KAP_LOG_ERROR, "run", "another process runs as this member: was its data folder copied? stopping",
            kap_kv_s("addr", addr));
    _exit(1);
}

static bool is_task_placed_here(void *ctx, struct kap_str id)
{
    const struct kap_daemon *d = ctx;
    return kap_cluster_is_placed_here(d->cluster, id);
}

static bool request_state(void *ctx, struct kap_str id, int64_t run_ns, int64_t since_ns)
{
    const struct kap_daemon *d = ctx;
    return kap_transfer_request_state(d->state_transfer, id, run_ns, since_ns);
}

static bool offer_state(void *ctx, struct kap_str id)
{
    const struct kap_daemon *d = ctx;
    return kap_transfer_can_send_state(d->state_transfer, id);
}

static void store_outputs(void *ctx)
{
    const struct kap_daemon *d = ctx;
    kap_alerts_await_stored(d->alerts);
    kap_influxdb_store_queues(d->influxdb);
}

static void on_checkpoint_saved(void *ctx, const struct kap_saved_task *task)
{
    kap_transfer_send_checkpoint(((const struct kap_daemon *)ctx)->state_transfer, task);
}

static int64_t get_input_position(void *ctx)
{
    return kap_transfer_position(((const struct kap_daemon *)ctx)->state_transfer);
}

static void on_task_deleted(void *ctx, struct kap_str id, int64_t run_ns)
{
    const struct kap_daemon *d = ctx;
    kap_alerts_forget_task(d->alerts, id, run_ns);
}

static bool has_all_input(void *ctx)
{
    return kap_transfer_has_all_input(((const struct kap_daemon *)ctx)->state_transfer);
}

static bool may_keep_checkpoint_copies(void *ctx)
{
    return kap_cluster_get_placement(((const struct kap_daemon *)ctx)->cluster).redundancy > 0;
}

static bool are_tasks_divided(void *ctx)
{
    const struct kap_placement p = kap_cluster_get_placement(((const struct kap_daemon *)ctx)->cluster);
    return p.redundancy > 0 && p.redundancy < p.n;
}

static void await_task_change(void *ctx, struct kap_str id, int64_t run_ns, int64_t next_run_ns)
{
    kap_transfer_await_change(((const struct kap_daemon *)ctx)->state_transfer, id, run_ns, next_run_ns);
}

static bool on_task_reloading(void *ctx, struct kap_str id, int64_t run_ns)
{
    const struct kap_daemon *d = ctx;
    kap_transfer_end_change(d->state_transfer);
    const bool has_others = run_ns && kap_transfer_await_run_end(d->state_transfer, id, run_ns);
    /* The next run would take the events that its topics do not have yet as lost, and leave out their recoveries. */
    if (kap_transfer_is_in_sync(d->state_transfer))
        (void)kap_alerts_await_logged(d->alerts);
    kap_alerts_await_submitted(d->alerts);
    return has_others;
}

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
