/* Ends the parts (modules) of the server, which daemon_impl.h lists. They end in the reverse order of their start, so
 * each one outlives those that use it. There are three passes in that order:
 *
 * 1. stop_part() stops the threads of each part, and frees the parts that the control loop no longer needs.
 * 2. close_part() closes their libuv handles. The loop then runs until it has no handles left.
 * 3. free_part() frees the rest. This has to wait for the loop, because the last callbacks of one part may use another.
 *
 * A part whose start has failed is NULL. So is a part that daemon_stop.c has already ended because its end needs the
 * running loop. */
#include "server/daemon_impl.h"

#include "alerts/handlers/brokers/mqtt_clients.h"

void kap_daemon_register_part(struct kap_daemon *d, enum kap_part part)
{
    size_t kept = 0;
    for (size_t i = 0; i < d->nparts; i++)
        if (d->parts[i] != part)
            d->parts[kept++] = d->parts[i];
    d->parts[kept] = part;
    d->nparts = kept + 1;
}

static void stop_http(struct kap_daemon *d)
{
    /* Refuses the waiting writes first. After a failed start the loop does not run, and would never respond to them. */
    kap_cluster_input_refuse_writes(d->cluster_input);
    kap_httpd_free(d->httpd);
    kap_auth_free(d->auth);
    kap_guests_free(d->guests);
    kap_origins_free(d->origins);
}

/* Frees the tasks. If the start of one is still running, notes that the process must end with _exit(). */
static void stop_tasks(struct kap_daemon *d)
{
    kap_daemon_note_stop_step(d, "starts of tasks and batch queries");
    kap_alerts_set_scripts(d->alerts, NULL);
    d->has_stuck_task = !kap_tasks_free(d->tasks);
    if (d->has_stuck_task)
        kap_engine_abandon_opening(d->engine);
}

static void stop_engine(struct kap_daemon *d)
{
    kap_influxdb_on_capacity(d->influxdb, NULL, NULL);
    kap_daemon_note_stop_step(d, "workers and UDFs");
    kap_engine_free(d->engine);
}

/* Frees the InfluxDB client, which stores its queues. The stage is set first, so that no rescue thread (daemon_stop.c)
 * uses the client meanwhile. */
static void stop_influxdb(struct kap_daemon *d)
{
    atomic_store(&d->stop.stage, KAP_STOP_QUEUES_CLOSE);
    kap_daemon_note_stop_step(d, "the queues of InfluxDB");
    kap_influxdb_free(d->influxdb);
}

/* The first pass: stops a part's threads, and frees the part if the loop no longer needs it. */
static void stop_part(struct kap_daemon *d, enum kap_part part)
{
    switch (part) {
    case KAP_PART_INPUTS:
        d->api.subscriptions = NULL;
        kap_inputs_free(atomic_exchange(&d->inputs, NULL));
        break;
    case KAP_PART_HEARTBEAT:
        kap_shift_announcer_free(d->shift_announcer);
        kap_heartbeat_free(d->heartbeat);
        break;
    case KAP_PART_MONITOR: kap_monitor_free(d->monitor); break;
    case KAP_PART_STATS: kap_stats_service_free(d->stats); break;
    case KAP_PART_RECORD_COPIES: kap_records_stop(d->records); break;
    case KAP_PART_KILLS: kap_kills_free(d->kills); break;
    case KAP_PART_LOCATOR: kap_history_set_locator_engine(d->history, NULL); break;
    case KAP_PART_HTTP: stop_http(d); break;
    case KAP_PART_ON_CALL: kap_oncall_stop(d->oncall); break;
    case KAP_PART_USERS:
        kap_alerts_set_link_store(d->alerts, NULL);
        kap_users_free(d->users);
        break;
    case KAP_PART_SILENCES:
        kap_alerts_set_silence_store(d->alerts, NULL);
        kap_stored_silences_free(d->silences);
        kap_definitions_unregister(d->definitions, KAP_DEFINITION_INHIBITION);
        kap_definitions_unregister(d->definitions, KAP_DEFINITION_HEARTBEAT);
        break;
    case KAP_PART_HANDLERS: kap_topic_handlers_free(d->handlers); break;
    case KAP_PART_RETIREMENTS: kap_definitions_unregister(d->definitions, KAP_DEFINITION_RETIREMENT); break;
    case KAP_PART_REPLAYS: kap_replays_free(d->replays); break;
    case KAP_PART_TRANSFERS:
        kap_transfer_stop(d->state_transfer);
        kap_cluster_input_stop(d->cluster_input);
        break;
    case KAP_PART_TASKS: stop_tasks(d); break;
    case KAP_PART_STATE_TRANSFER: kap_transfer_free(d->state_transfer); break;
    case KAP_PART_BATCHES: kap_batches_free(d->batches); break;
    case KAP_PART_ENGINE: stop_engine(d); break;
    case KAP_PART_INPUT_LOG: kap_input_log_close(d->input_log); break;
    case KAP_PART_UDFS: kap_udfs_free(d->udfs); break;
    case KAP_PART_STANDBY: kap_standby_service_stop(d->services.standby); break;
    case KAP_PART_INFLUXDB: stop_influxdb(d); break;
    default: break;
    }
}

/* The second pass: closes a part's handles on the loop. */
static void close_part(struct kap_daemon *d, enum kap_part part)
{
    switch (part) {
    case KAP_PART_POINT_RATE: kap_point_rate_close(d->point_rate); break;
    case KAP_PART_DISK: kap_disk_close(d->disk); break;
    case KAP_PART_SIGNALS:
        for (size_t i = 0; i < d->nsignals; i++)
            uv_close((uv_handle_t *)&d->signals[i], NULL);
        break;
    case KAP_PART_CLUSTER_INPUT: kap_cluster_input_close(d->cluster_input); break;
    case KAP_PART_ALERTS:
        kap_replog_driver_close(d->replog_driver);
        kap_alerts_close(d->alerts);
        break;
    case KAP_PART_CRASH_REPORTS: kap_crashes_close(d->crashes); break;
    case KAP_PART_CLUSTER:
        kap_daemon_note_stop_step(d, "connections and name lookups");
        kap_cluster_close(d->cluster);
        break;
    default: break;
    }
}

/* The third pass: frees a part after the loop has run its last callbacks. */
static void free_part(struct kap_daemon *d, enum kap_part part)
{
    switch (part) {
    case KAP_PART_POINT_RATE: kap_point_rate_free(d->point_rate); break;
    case KAP_PART_DISK: kap_disk_free(d->disk); break;
    case KAP_PART_ON_CALL: kap_oncall_free(d->oncall); break;
    case KAP_PART_PROXY: kap_proxy_free(d->proxy); break;
    case KAP_PART_CLUSTER_INPUT: kap_cluster_input_free(d->cluster_input); break;
    case KAP_PART_SHARED_CALLS: kap_shared_calls_free(d->shared_calls); break;
    case KAP_PART_STANDBY: kap_standby_service_free(d->services.standby); break;
    case KAP_PART_ALERTS:
        kap_replog_driver_free(d->replog_driver);
        kap_alerts_free(d->alerts);
        kap_mqtt_close_clients();
        break;
    case KAP_PART_OVERRIDES: kap_overrides_free(d->overrides); break;
    case KAP_PART_PEERS: kap_peers_free(d->peers); break;
    case KAP_PART_CLUSTER: kap_cluster_free(d->cluster); break;
    case KAP_PART_RECORDS: kap_records_free(d->records); break;
    case KAP_PART_RETIREMENTS: kap_retirements_free(d->retirements.set); break;
    case KAP_PART_OUTPUTS: kap_outputs_free(d->outputs); break;
    case KAP_PART_AUDIT: kap_audit_free(d->audit); break;
    case KAP_PART_CATALOG: kap_catalog_definitions_free(d->catalog); break;
    case KAP_PART_HISTORY:
        kap_history_free(d->history);
        kap_changes_free(d->changes);
        break;
    case KAP_PART_IMPORT: kap_import_free(d->import); break;
    case KAP_PART_CRASHES: kap_crashes_free(d->crashes); break;
    case KAP_PART_TRIMMER: kap_trimmer_free(d->trimmer); break;
    case KAP_PART_WATCHDOG: kap_watchdog_free(d->watchdog); break;
    default: break;
    }
}

/* Calls `fn` for each registered part, the latest first. `step` names the pass in the log if it hangs. */
static void visit_parts_in_reverse(struct kap_daemon *d, const char *step,
                                   void (*fn)(struct kap_daemon *d, enum kap_part part))
{
    kap_daemon_note_stop_step(d, step);
    for (size_t i = d->nparts; i > 0; i--)
        fn(d, d->parts[i - 1]);
}

void kap_daemon_end_parts(struct kap_daemon *d)
{
    if (d->loop)
        kap_loop_refuse_calls(d->loop);
    visit_parts_in_reverse(d, "inputs and calendars", stop_part);
    visit_parts_in_reverse(d, "alert handlers", close_part);
    if (d->loop)
        kap_loop_drain(d->loop);
    visit_parts_in_reverse(d, "the catalog, the history and the audit", free_part);
}
