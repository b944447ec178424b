/* The orderly stop of the daemon (daemon_impl.h). It stops the input, then the tasks, which write checkpoints, and then
 * stores the outbox (undelivered alert events) and the queues of points for InfluxDB. The steps run on a background
 * timer while the control loop still runs. daemon_parts.c frees the modules afterwards.
 *
 * The process ends within 45 s, whatever other programs do. A second timer enforces two deadlines:
 *
 * 1. After CANCEL_WAITS_NS, all waits for endpoints, members and user-defined functions fail (base/daemon/stopping.h).
 *    The stop then continues in its normal order.
 * 2. After ABANDON_NS, the stop hangs in something that cannot be cancelled, such as a file system, and is abandoned.
 *    Its remaining steps are not taken, so nothing more is freed. Rescue threads store checkpoints, outbox and queues,
 *    and the process exits. */
#include "server/daemon_impl.h"

#include "base/logging/log_output.h"
#include "base/daemon/stopping.h"
#include "base/threads/pool.h"
#include "base/threads/thread.h"
#include "base/time/duration.h"
#include "stream/runtime/jobs.h"

#include <unistd.h>

#define LEAVE_NS (5 * KAP_S) /* Time for other members to take over the tasks that run here. */
/* Time for delivery attempts in progress to end, so that the other members get their results. */
#define DRAIN_NS (2 * KAP_S)
/* The deadlines, counted from the beginning of the stop. The first two are described above. An abandoned stop waits for
 * checkpoints until CHECKPOINTS_UNTIL_NS, and for everything until EXIT_NS. */
#define CANCEL_WAITS_NS (20 * KAP_S)
#define ABANDON_NS (35 * KAP_S)
#define CHECKPOINTS_UNTIL_NS (39 * KAP_S)
#define EXIT_NS (43 * KAP_S)
enum { ALARM_S = 44 }; /* SIGALRM ends the process after this time, even if logging blocks. */

static int64_t elapsed_ns(const struct kap_daemon *d)
{
    return kap_clock_mono(&kap_clock_system) - d->stop_began_ns;
}

void kap_daemon_note_stop_step(struct kap_daemon *d, const char *what)
{
    atomic_store(&d->stop.step, what);
    while (atomic_load(&d->stop.is_abandoned))
        pause();
}

/* --- the normal order --- */

/* The last step on the loop: passes pending alert events to the outbox, and ends the loop. */
static void stop_loop(void *ctx)
{
    struct kap_daemon *d = ctx;
    kap_alerts_store(d->alerts);
    kap_loop_stop(d->loop);
}

/* Announces to the other members that this one leaves, and continues with stop_loop(). */
static void leave_cluster(void *ctx)
{
    struct kap_daemon *d = ctx;
    atomic_store(&d->stop.step, "gossip");
    kap_cluster_leave(d->cluster, stop_loop, d);
}

/* Passes pending deliveries to other members, and continues with leave_cluster(). Runs on the loop. */
static void drain_deliveries(void *ctx)
{
    struct kap_daemon *d = ctx;
    kap_alerts_drain(d->alerts, DRAIN_NS, leave_cluster, d);
}

/* Lets other members take over the tasks, and then stops everything that brings points, requests or definitions. */
static void stop_input(struct kap_daemon *d)
{
    const struct kap_config_http *http = kap_config_section(d->config, "http");
    kap_daemon_note_stop_step(d, "other members to take the tasks");
    kap_transfer_leave(d->state_transfer, LEAVE_NS);
    kap_daemon_note_stop_step(d, "requests of other members");
    kap_proxy_stop(d->proxy);
    kap_daemon_note_stop_step(d, "listeners, scrapers and subscriptions");
    kap_inputs_stop(atomic_load(&d->inputs));
    kap_daemon_note_stop_step(d, "HTTP requests");
    kap_httpd_stop(d->httpd, KAP_MIN(http->shutdown_timeout_ns, KAP_MAX(CANCEL_WAITS_NS - elapsed_ns(d), 0)));
    kap_daemon_note_stop_step(d, "the [load] directory");
    kap_timer_stop(&d->setup_timer);
    kap_timer_stop(&d->sideload_timer);
    kap_daemon_note_stop_step(d, "statistics and heartbeat");
    kap_stats_service_free(KAP_STEAL(d->stats));
    kap_shift_announcer_free(KAP_STEAL(d->shift_announcer));
    kap_heartbeat_free(KAP_STEAL(d->heartbeat));
    kap_monitor_free(KAP_STEAL(d->monitor));
    kap_alerts_set_silence_store(d->alerts, NULL);
    kap_daemon_note_stop_step(d, "recordings and replays");
    kap_replays_free(KAP_STEAL(d->replays)); /* Replays are freed here, because their events need the running loop. */
    kap_daemon_note_stop_step(d, "state transfers and the input of the cluster");
    kap_transfer_stop(d->state_transfer);
    kap_cluster_input_stop(d->cluster_input);
}

/* Runs the steps of the stop, and continues on the loop with drain_deliveries(). This is a background timer, because
 * much of what it waits for needs the loop. */
static int64_t stop_in_order(void *arg)
{
    struct kap_daemon *d = arg;
    stop_input(d);
    kap_daemon_note_stop_step(d, "tasks and their checkpoints");
    kap_batches_halt(d->batches);
    if (kap_tasks_stop(d->tasks) && d->input_log)
        kap_input_log_note_stop(d->input_log);
    kap_standby_service_stop(d->services.standby);
    kap_transfer_record_stop(d->state_transfer);
    atomic_store(&d->stop.stage, KAP_STOP_TASKS_STORED);
    kap_daemon_note_stop_step(d, "changes of tasks and copies of checkpoints");
    kap_tasks_end(d->tasks);
    kap_daemon_note_stop_step(d, "requests of tasks");
    kap_jobs_await_threads();
    kap_daemon_note_stop_step(d, "the audit and calls of other members");
    kap_records_stop(d->records);
    kap_peers_stop(d->peers);
    kap_transfer_end_sending(d->state_transfer);
    kap_daemon_note_stop_step(d, "deliveries in progress");
    kap_loop_post(d->loop, drain_deliveries, d);
    return KAP_TIMER_IDLE;
}

void kap_daemon_stop_join(struct kap_daemon *d)
{
    kap_timer_stop(&d->stop.steps);
    kap_daemon_note_stop_step(d, "the outbox");
    kap_alerts_flush(d->alerts);
    atomic_store(&d->stop.stage, KAP_STOP_OUTBOX_STORED);
}

/* --- rescuing state when the stop hangs --- */

/* Writes the checkpoints of the tasks of one worker. Each call takes the next worker. */
static void rescue_checkpoints(void *arg)
{
    struct kap_daemon *d = arg;
    kap_tasks_rescue_checkpoints(d->tasks, atomic_fetch_add(&d->stop.next_worker, 1));
    atomic_fetch_sub(&d->stop.rescuers, 1);
}

static void store_outbox(void *ctx)
{
    kap_alerts_store(((struct kap_daemon *)ctx)->alerts);
}

/* Passes pending alert events to the outbox, and waits until they are on disk. */
static void rescue_outbox(void *arg)
{
    struct kap_daemon *d = arg;
    (void)kap_loop_call(d->loop, store_outbox, d);
    kap_alerts_flush(d->alerts);
    atomic_fetch_sub(&d->stop.rescuers, 1);
}

/* Stops the InfluxDB client, and waits until its queued points are sent or on disk. */
static void rescue_queues(void *arg)
{
    struct kap_daemon *d = arg;
    while (!kap_influxdb_stop(d->influxdb))
        kap_sleep(10 * KAP_MS);
    atomic_fetch_sub(&d->stop.rescuers, 1);
}

/* Runs `fn` on a rescue thread. Each job has its own thread, because it may hang for the same reason as the stop. */
static void start_rescue(struct kap_daemon *d, kap_job_fn fn)
{
    atomic_fetch_add(&d->stop.rescuers, 1);
    (void)kap_run_in_background("rescue", fn, d);
}

/* Waits for all rescue threads, at most until `until_ns` after the beginning of the stop. Returns true if they
 * ended. */
static bool await_rescuers(const struct kap_daemon *d, int64_t until_ns)
{
    while (atomic_load(&d->stop.rescuers) && elapsed_ns(d) < until_ns)
        kap_sleep(10 * KAP_MS);
    return atomic_load(&d->stop.rescuers) == 0;
}

/* Gives up a stop that hangs: stores what the completed stages have not stored yet, and exits. */
static _Noreturn void abandon_stop(struct kap_daemon *d)
{
    atomic_store(&d->stop.is_abandoned, true);
    const enum kap_stop_stage stage = atomic_load(&d->stop.stage);
    const char *step = atomic_load(&d->stop.step);
    if (stage < KAP_STOP_TASKS_STORED) {
        struct kap_engine_stats engine;
        kap_engine_stats(d->engine, &engine);
        for (unsigned i = 0; i < engine.workers; i++)
            start_rescue(d, rescue_checkpoints);
        (void)await_rescuers(d, CHECKPOINTS_UNTIL_NS);
    }
    if (stage < KAP_STOP_OUTBOX_STORED)
        start_rescue(d, rescue_outbox);
    if (stage < KAP_STOP_QUEUES_CLOSE)
        start_rescue(d, rescue_queues);
    kap_log(KAP_LOG_ERROR, "run",
            await_rescuers(d, EXIT_NS) ? "the stop hangs: exiting; checkpoints, outbox and queues are stored"
                                       : "the stop hangs: exiting; the latest state could not be stored completely",
            kap_kv_s("waits_for", step));
    kap_log_flush();
    _exit(1);
}

/* --- the deadlines --- */

/* Runs on the loop after the first deadline, and ends the waits for user-defined functions, writes and the outbox. */
static void on_overdue(void *ctx)
{
    struct kap_daemon *d = ctx;
    if (atomic_load(&d->stop.stage) >= KAP_STOP_OUTBOX_STORED) /* The loop has ended, and parts are being freed. */
        return;
    kap_udfs_shorten_timeouts(d->udfs);
    kap_cluster_input_refuse_writes(d->cluster_input);
    kap_alerts_store(d->alerts); /* This also releases tasks that wait for the outbox. */
}

/* Timer callback for both deadlines. The first call cancels all waits, and the second abandons the stop. */
static int64_t on_deadline(void *ctx)
{
    struct kap_daemon *d = ctx;
    if (kap_stop_is_overdue())
        abandon_stop(d);
    const char *step = atomic_load(&d->stop.step);
    atomic_store(&kap_stop_overdue, true);
    kap_loop_post(d->loop, on_overdue, d);
    kap_log(KAP_LOG_WARN, "run", "the stop takes long: requests to endpoints, members and functions are cancelled",
            kap_kv_s("waits_for", step));
    return ABANDON_NS - elapsed_ns(d);
}

void kap_daemon_stop_begin(struct kap_daemon *d)
{
    alarm(ALARM_S);
    atomic_store(&d->stop.step, "its threads");
    kap_timer_start(&d->stop.deadline, "stop deadline", on_deadline, d, CANCEL_WAITS_NS - elapsed_ns(d));
    kap_timer_start(&d->stop.steps, "shutdown", stop_in_order, d, 0);
}

void kap_daemon_stop_end(struct kap_daemon *d)
{
    kap_timer_stop(&d->stop.deadline);
}
