/* Starts and runs the server (daemon.h). start_server() shows the whole sequence. Each module is registered with
 * kap_daemon_register_part() just before it is created, so that daemon_parts.c can end the modules in reverse order,
 * also after a failed start. daemon_impl.h describes the modules, and lists the other files of the daemon. */
#include "server/daemon_impl.h"
#include "alerts/state/events/identity.h"
#include "api/console/page/console.h"
#include "base/threads/activity.h"
#include "base/network/blocked_addresses.h"
#include "base/network/socket_owner.h"
#include "base/logging/log_output.h"
#include "base/memory/mem.h"
#include "base/system/memory_size.h"
#include "base/daemon/shadow.h"
#include "cluster/input/dedup_window.h"
#include "cluster/membership/cluster_api.h"
#include "config/section_sso.h"
#include "config/tls.h"
#include "net/rpc/rpc.h"
#include "server/backup/backup.h"
#include "server/backup/restore_access.h"
#include "server/kafka/kafka_inputs.h"
#include "server/systemd_notify.h"
#include "server/routes.h"
#include "server/configured_users.h"
#include "server/mentions_conversion.h"
#include "server/open_site_conversion.h"
#include "alerts/handlers/handlers.h"
#include "alerts/handlers/mail/smtp_session.h"
#include "server/import/shadow.h"
#include "storage/damage.h"
#include "storage/restore.h"
#include "stream/engine/ordered_input.h"
#include "tasks/checkpoints/checkpoint.h"
#include "stream/engine/silent_groups.h"
#include <malloc.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <unistd.h>

/* Number of file descriptors that are reserved for everything except HTTP connections, but at most half of all. */
#define RESERVED_FILES 512
/* However small the memory is, it does not lower the default of [http] max-connections below this. */
#define MIN_DEFAULT_CONNECTIONS 16384

static struct kap_cluster_options make_cluster_options(struct kap_daemon *d)
{
    return (struct kap_cluster_options){ .loop = d->loop,
                                         .clock = &kap_clock_system,
                                         .config = d->config,
                                         .identity = &d->identity,
                                         .data_dir = d->data_dir,
                                         .hostname = d->root->hostname,
                                         .has_lost_identity = d->has_lost_identity,
                                         .cluster_clock = &d->time };
}

/* Locks the data directory and prepares its files: repairs, a restored backup, an import. Then creates the control loop
 * and the modules that need no cluster, such as the history and the audit. */
static enum kap_status open_stores(struct kap_daemon *d, struct kap_error *err)
{
    d->root = kap_config_section(d->config, "");
    d->data_dir = kap_strdup(d->root->data_dir.n ? d->root->data_dir.p : DATA_DIR_DEFAULT);
    kap_socket_probe_accounts();
    kap_damage_begin(d->data_dir);
    KAP_AUTO_FREE char *id_path = kap_asprintf("%s/server.id", d->data_dir);
    d->has_existed = access(id_path, F_OK) == 0;
    KAP_TRY(kap_identity_open(d->data_dir, &d->identity, err));
    d->is_identity_open = true;
    kap_checkpoint_sweep(d->data_dir, NULL, NULL);
    kap_daemon_register_part(d, KAP_PART_CRASHES);
    d->crashes = kap_crashes_new(d->data_dir, d->identity.server_id, d->root->hostname);
    KAP_TRY(kap_shadow_check_folder(d->data_dir, &d->identity, err));
    if (kap_restore_finish(d->data_dir))
        kap_log(KAP_LOG_WARN, "store",
                "catalog.db was replaced by a backup; the log of the old one, which would undo that, is now "
                "catalog.db-wal.old");
    bool has_lost_rows;
    KAP_TRY(kap_cluster_repair_catalog(d->data_dir, &has_lost_rows, err));
    const struct kap_config_alert *alert = kap_config_section(d->config, "alert");
    kap_identity_set_subject_tags(alert->subject_tags);
    const struct kap_backup_restore_options restored = { d->data_dir, d->identity.server_id, alert->persist_topics,
                                                         d->config };
    KAP_TRY(kap_backup_finish_restore(&restored, err));
    KAP_TRY(kap_shadow_forget_members(d->data_dir, &d->identity, err));
    d->loop = kap_loop_new();
    struct kap_cluster_options cluster = make_cluster_options(d);
    KAP_TRY(kap_cluster_recover(&cluster, has_lost_rows, err));
    d->has_lost_identity = cluster.has_lost_identity;
    kap_daemon_register_part(d, KAP_PART_HISTORY);
    d->changes = kap_changes_new();
    const struct kap_history_listener listener = kap_daemon_history_listener(d);
    d->history = kap_history_new(d->config, &d->time.clock, d->data_dir, d->identity.server_id, &listener);
    KAP_TRY(kap_mentions_convert(d->data_dir, d->identity.server_id, err));
    kap_daemon_register_part(d, KAP_PART_IMPORT);
    KAP_TRY(kap_import_run(d->config, &d->identity, d->data_dir, &d->import, err));
    KAP_TRY(kap_open_site_convert(d->config, d->data_dir, d->identity.server_id, &d->is_anonymous_unstored, err));
    kap_daemon_register_part(d, KAP_PART_CATALOG);
    d->catalog = kap_catalog_definitions_new(d->loop);
    d->definitions = kap_catalog_definitions_registry(d->catalog);
    kap_daemon_register_part(d, KAP_PART_AUDIT);
    d->audit = kap_audit_new(&(struct kap_audit_options){ .data_dir = d->data_dir,
                                                          .server_id = d->identity.server_id,
                                                          .config = d->config,
                                                          .clock = &d->time.clock,
                                                          .definitions = d->definitions });
    kap_daemon_register_part(d, KAP_PART_OUTPUTS);
    d->outputs = kap_outputs_new();
    return KAP_OK;
}

static bool can_read_inputs(void *daemon)
{
    const struct kap_inputs *in = atomic_load(&((struct kap_daemon *)daemon)->inputs);
    return in && kap_inputs_can_lead(in);
}

/* Creates the alert path, the cluster membership and the configuration overrides. Nothing is sent to other members
 * yet. */
static enum kap_status open_cluster(struct kap_daemon *d, struct kap_error *err)
{
    d->replog_driver = kap_replog_driver_new(&(struct kap_replog_driver_options){ .loop = d->loop,
                                                                                  .clock = &d->time.clock,
                                                                                  .config = d->config,
                                                                                  .identity = &d->identity,
                                                                                  .can_read_inputs = can_read_inputs,
                                                                                  .ctx = d });
    const struct kap_alerts_options options = { .loop = d->loop,
                                                .replog_driver = d->replog_driver,
                                                .history = d->history,
                                                .clock = &d->time.clock,
                                                .config = d->config,
                                                .identity = &d->identity,
                                                .data_dir = d->data_dir,
                                                .hostname = d->root->hostname };
    kap_daemon_register_part(d, KAP_PART_ALERTS);
    d->alerts = kap_alerts_new(&options);
    KAP_TRY(kap_alerts_open(d->alerts, err));
    const struct kap_cluster_options cluster = make_cluster_options(d);
    const struct kap_cluster_io io = kap_daemon_cluster_io(d);
    kap_daemon_register_part(d, KAP_PART_CLUSTER);
    KAP_TRY(kap_cluster_new(&cluster, &io, &d->cluster, err));
    d->is_setting_up = kap_cluster_readiness(d->cluster, NULL) != KAP_CLUSTER_WORKS;
    kap_daemon_register_part(d, KAP_PART_PEERS);
    d->peers = kap_peers_new(d->loop, d->cluster);
    kap_daemon_register_part(d, KAP_PART_CRASH_REPORTS);
    kap_crashes_connect(d->crashes, d->loop, d->peers, kap_daemon_quarantine_changed, d);
    kap_catalog_definitions_connect(d->catalog, d->cluster);
    const struct kap_config_override *override = kap_config_section(d->config, "config-override");
    const struct kap_overrides_options overrides = {
        .base = d->config,
        .definitions = d->definitions,
        .skip = d->root->skip_config_overrides || !override->enabled,
        .changed = kap_daemon_config_changed,
        .changed_ctx = d,
    };
    kap_daemon_register_part(d, KAP_PART_OVERRIDES);
    KAP_TRY(kap_overrides_new(&overrides, &d->overrides, err));
    kap_daemon_allow_configured_urls(kap_overrides_config(d->overrides));
    kap_alerts_set_overrides(d->alerts, d->overrides);
    kap_daemon_note_service_settings(d->alerts, kap_overrides_config(d->overrides));
    /* The alerts use the cluster and the overrides from here on, so they must end first. */
    kap_daemon_register_part(d, KAP_PART_ALERTS);
    return KAP_OK;
}

/* Lets the engine accept points again after the queues for InfluxDB have shrunk. */
static void on_influxdb_has_space(void *ctx)
{
    kap_engine_wake_writers(ctx);
}

/* Lets a batch task make its query as a shared call: one replica queries, and all use the response. */
static struct kap_shared_call *begin_shared_call(void *shared_calls, const struct kap_shared_call_spec *spec,
                                                 void (*is_ready)(void *arg), void *arg)
{
    return kap_shared_call_begin(shared_calls, spec, is_ready, arg);
}

/* Waits until the alert events so far are delivered or on disk. */
static void await_events_stored(void *daemon)
{
    kap_alerts_await_stored(((struct kap_daemon *)daemon)->alerts);
}

/* Requests an early checkpoint of a batch task. */
static void request_checkpoint(void *daemon, struct kap_str task)
{
    kap_tasks_save_soon(((struct kap_daemon *)daemon)->tasks, task);
}

/* Creates the cluster input, which gives all members the same points in the same order, and the shared calls. */
static enum kap_status open_cluster_input(struct kap_daemon *d, struct kap_error *err)
{
    const struct kap_config_cluster *cluster = kap_config_section(d->config, "cluster");
    const struct kap_cluster_input_options options = { .self = d->identity.server_id,
                                                       .loop = d->loop,
                                                       .peers = d->peers,
                                                       .replog_driver = d->replog_driver,
                                                       .engine = d->engine,
                                                       .data_dir = d->data_dir,
                                                       .services = &d->services.api,
                                                       .log = d->input_log,
                                                       .standby = d->services.standby,
                                                       .median_clock = kap_cluster_get_median_clock(d->cluster),
                                                       .stores_responses = d->services.api.alerts_are_stored,
                                                       .task_redundancy = cluster->task_redundancy,
                                                       .definitions = d->definitions,
                                                       .clock = &kap_clock_system };
    kap_daemon_register_part(d, KAP_PART_CLUSTER_INPUT);
    KAP_TRY(kap_cluster_input_new(&options, &d->cluster_input, err));
    d->services.cluster_input = d->cluster_input;
    kap_daemon_register_part(d, KAP_PART_SHARED_CALLS);
    d->shared_calls = kap_shared_calls_new(&(struct kap_shared_calls_options){ .self = d->identity.server_id,
                                                                               .loop = d->loop,
                                                                               .cluster = d->cluster,
                                                                               .peers = d->peers,
                                                                               .replog_driver = d->replog_driver });
    d->services.shared_calls = d->shared_calls;
    return KAP_OK;
}

/* Creates the engine that runs tasks, and the modules around it: the InfluxDB client, the services for nodes, the
 * user-defined functions, the input log, the cluster input, and the scheduler of batch queries. */
static enum kap_status open_engine(struct kap_daemon *d, struct kap_error *err)
{
    d->services.alerts = d->alerts;
    d->services.outputs = d->outputs;
    d->services.cluster = d->cluster;
    d->services.overrides = d->overrides;
    d->services.sideload_timer = &d->sideload_timer;
    kap_daemon_register_part(d, KAP_PART_INFLUXDB);
    d->services.influxdb = d->influxdb = kap_daemon_influxdb_new(kap_overrides_config(d->overrides));
    kap_daemon_influxdb_persist(d->influxdb, d->config, d->data_dir);
    kap_daemon_services_init(&d->services, &kap_clock_system, d->root->hostname, &d->identity);
    d->services.api.console_url = kap_alerts_console_url(d->alerts);
    const struct kap_config_alert *alert = kap_config_section(d->config, "alert");
    d->services.api.alerts_are_stored = alert->persist_topics;
    const struct kap_standby_service_options standby = { .cluster = d->cluster,
                                                         .peers = d->peers,
                                                         .influxdb = d->influxdb,
                                                         .clock = &kap_clock_system,
                                                         .doubt_ns = KAP_DEDUP_WINDOW_NS };
    kap_daemon_register_part(d, KAP_PART_STANDBY);
    d->services.standby = kap_standby_service_new(&standby);
    kap_daemon_register_part(d, KAP_PART_UDFS);
    KAP_TRY(kap_udfs_new(d->config, d->data_dir, &d->udfs, err));
    const struct kap_config_task *limits = kap_config_section(d->config, "task");
    const struct kap_engine_options engine = { .clock = &kap_clock_system,
                                               .services = &d->services.api,
                                               .limits = { .task_bytes = (size_t)KAP_MAX(limits->memory_budget, 0),
                                                           .process_bytes = kap_read_memory_limit() } };
    kap_daemon_register_part(d, KAP_PART_ENGINE);
    KAP_TRY(kap_engine_new(&engine, &d->engine, err));
    kap_daemon_register_part(d, KAP_PART_INPUT_LOG);
    d->input_log = kap_daemon_open_input_log(d->config, d->data_dir, d->engine);
    /* The engine writes to the input log from here on, so it must end first. */
    kap_daemon_register_part(d, KAP_PART_ENGINE);
    kap_engine_set_backpressure(d->engine, kap_influxdb_backpressure(d->influxdb));
    kap_influxdb_on_capacity(d->influxdb, on_influxdb_has_space, d->engine);
    d->services.engine = d->engine;
    d->services.api.clock = kap_engine_clock(d->engine);
    KAP_TRY(open_cluster_input(d, err));
    struct kap_batches_options batches = { .engine = d->engine,
                                           .influxdb = d->influxdb,
                                           .config = d->config,
                                           .clock = kap_cluster_get_median_clock(d->cluster),
                                           .zone = &kap_tz_local,
                                           .begin_shared_call = begin_shared_call,
                                           .finish_shared_call = kap_shared_call_finish,
                                           .shared_call_ctx = d->shared_calls,
                                           .store_events = await_events_stored,
                                           .store_state = request_checkpoint,
                                           .store_ctx = d };
    kap_daemon_wire_batch_progress(d->input_log, &batches);
    kap_daemon_register_part(d, KAP_PART_BATCHES);
    d->batches = kap_batches_new(&batches);
    return KAP_OK;
}

/* Creates the modules that copy task states between members and forward API requests to them. */
static enum kap_status open_transfers(struct kap_daemon *d, struct kap_error *err)
{
    const struct kap_config_task *task = kap_config_section(d->config, "task");
    struct kap_transfer_options state_transfer = { .self = d->identity.server_id,
                                                   .loop = d->loop,
                                                   .cluster = d->cluster,
                                                   .peers = d->peers,
                                                   .engine = d->engine,
                                                   .clock = &kap_clock_system,
                                                   .data_dir = d->data_dir,
                                                   .log = d->input_log,
                                                   .checkpoint_interval_ns = task->snapshot_interval_ns,
                                                   .feed = kap_cluster_input_get_feed(d->cluster_input) };
    kap_daemon_wire_transfer(d, &state_transfer);
    kap_daemon_register_part(d, KAP_PART_STATE_TRANSFER);
    d->state_transfer = kap_transfer_new(&state_transfer);
    kap_daemon_register_part(d, KAP_PART_PROXY);
    d->proxy = kap_proxy_new(d->peers, d->state_transfer);
    return KAP_OK;
}

/* Returns the memory budget for backfilling, which runs past points through a task before it starts. Backfilling does
 * not refuse new groups at this budget, but fails at twice the budget. */
static int64_t choose_backfill_budget(const struct kap_config_task *task)
{
    return task->memory_budget > 0 ? task->memory_budget : (int64_t)(kap_read_memory_limit() / 4);
}

/* Loads the definitions of tasks without starting them, and opens recordings and replays. This completes an import. */
static enum kap_status open_tasks(struct kap_daemon *d, struct kap_error *err)
{
    const struct kap_config_task *task = kap_config_section(d->config, "task");
    const struct kap_config_deadman *deadman = kap_config_section(d->config, "deadman");
    d->deadman = (struct kap_deadman){ .interval_ns = deadman->interval_ns,
                                       .threshold = deadman->threshold,
                                       .id = deadman->id,
                                       .message = deadman->message,
                                       .global = deadman->global };
    d->checkpoint_dir = kap_asprintf("%s/checkpoints", d->data_dir);
    struct kap_tasks_options tasks = { .definitions = d->definitions,
                                       .engine = d->engine,
                                       .registry = kap_udfs_registry(d->udfs),
                                       .deadman = &d->deadman,
                                       .clock = &kap_clock_system,
                                       .checkpoint_dir = d->checkpoint_dir,
                                       .data_dir = d->data_dir,
                                       .checkpoint_interval_ns = task->snapshot_interval_ns,
                                       .backfill = { .influxdb = task->fill ? d->influxdb : NULL,
                                                     .log = d->input_log,
                                                     .services = &d->services.api,
                                                     .budget_bytes = choose_backfill_budget(task) } };
    kap_daemon_wire_tasks(d, &tasks);
    kap_daemon_register_part(d, KAP_PART_TASKS);
    KAP_TRY(kap_tasks_new(&tasks, &d->tasks, err));
    kap_daemon_register_part(d, KAP_PART_TRANSFERS);
    kap_transfer_attach(d->state_transfer, d->tasks);
    const struct kap_config_replay *replay = kap_config_section(d->config, "replay");
    KAP_AUTO_FREE char *recordings = replay->dir.n ? kap_strndup(replay->dir.p, replay->dir.n)
                                                   : kap_asprintf("%s/replay", d->data_dir);
    const struct kap_replays_options replays = { .engine = d->engine,
                                                 .tasks = d->tasks,
                                                 .influxdb = d->influxdb,
                                                 .services = &d->services.api,
                                                 .clock = &kap_clock_system,
                                                 .zone = &kap_tz_local,
                                                 .dir = recordings,
                                                 .data_dir = d->data_dir };
    kap_daemon_register_part(d, KAP_PART_REPLAYS);
    KAP_TRY(kap_replays_new(&replays, &d->replays, err));
    if (d->import)
        kap_import_replays(d->import, d->replays);
    kap_import_free(KAP_STEAL(d->import));
    return KAP_OK;
}

static void on_host_retired(void *engine)
{
    kap_engine_check_retirements(engine);
}

/* Loads the retirements of hosts, which tasks need from their start. */
static enum kap_status open_retirements(struct kap_daemon *d, struct kap_error *err)
{
    kap_daemon_register_part(d, KAP_PART_RETIREMENTS);
    d->retirements = (struct kap_stored_retirements){ d->definitions, kap_retirements_new(), on_host_retired,
                                                      d->engine };
    d->services.api.retirements = d->retirements.set;
    return kap_stored_retirements_register(&d->retirements, err);
}

/* Loads the other kinds of definitions: handlers, silences, inhibitions, heartbeats, users and on-call schedules. */
static enum kap_status open_definitions(struct kap_daemon *d, struct kap_error *err)
{
    kap_daemon_register_part(d, KAP_PART_HANDLERS);
    KAP_TRY(kap_topic_handlers_new(d->definitions, kap_alerts_topics(d->alerts), &d->handlers, err));
    kap_daemon_register_part(d, KAP_PART_SILENCES);
    KAP_TRY(kap_stored_silences_new(d->definitions, kap_alerts_silences(d->alerts), &d->silences, err));
    kap_alerts_set_silence_store(d->alerts, d->silences);
    d->inhibitions = (struct kap_stored_inhibitions){ d->definitions, kap_alerts_topics(d->alerts) };
    KAP_TRY(kap_stored_inhibitions_register(&d->inhibitions, err));
    d->declared_heartbeats = (struct kap_stored_heartbeats){ d->definitions, kap_alerts_topics(d->alerts) };
    KAP_TRY(kap_stored_heartbeats_register(&d->declared_heartbeats, err));
    const struct kap_config_auth *auth = kap_config_section(d->config, "auth");
    kap_daemon_register_part(d, KAP_PART_USERS);
    KAP_TRY(kap_users_new(d->definitions, (int)auth->bcrypt_cost, &d->users, err));
    if (d->is_anonymous_unstored)
        kap_users_assume_anonymous(d->users, KAP_PERMIT_SEND);
    /* A script that has waited for /ready logs in next, so the setup has to create these users before that. */
    if (kap_configured_users_announce(d->config, d->users))
        d->is_setting_up = true;
    /* Until a new server has read its files, an alert would reach nobody, and a ping would find no heartbeat. */
    const struct kap_config_load *load = kap_config_section(d->config, "load");
    if (load->enabled && !d->has_existed)
        d->is_setting_up = true;
    kap_alerts_set_link_store(d->alerts, d->users);
    kap_daemon_register_part(d, KAP_PART_ON_CALL);
    return kap_oncall_new(&(struct kap_oncall_options){ .clock = &d->time.clock,
                                                        .definitions = d->definitions,
                                                        .topics = kap_alerts_topics(d->alerts),
                                                        .data_dir = d->data_dir },
                          &d->oncall, err);
}

/* Raises the limit of open files to the maximum, and returns the limit of HTTP connections. Descriptors are left for
 * databases, other members and handlers. Without `max-connections`, the buffers of the connections may take half of the
 * memory, because the limit of open files is often a million or more. */
static unsigned limit_connections(const struct kap_config_http *http)
{
    const int64_t affordable = (int64_t)(kap_read_memory_limit() / 2) / http->max_header_bytes;
    const int64_t wanted = http->max_connections ? http->max_connections : KAP_MAX(affordable, MIN_DEFAULT_CONNECTIONS);
    struct rlimit files;
    if (getrlimit(RLIMIT_NOFILE, &files) != 0)
        return (unsigned)KAP_MIN(wanted, INT32_MAX);
    files.rlim_cur = files.rlim_max;
    (void)setrlimit(RLIMIT_NOFILE, &files);
    const int64_t open_files = (int64_t)KAP_MIN(files.rlim_max, (rlim_t)INT32_MAX);
    const int64_t most = open_files - KAP_MIN(open_files / 2, RESERVED_FILES);
    if (http->max_connections > most)
        kap_log(KAP_LOG_INFO, "http",
                "fewer connections than [http] max-connections: the limit of open files is too low",
                kap_kv_i("connections", most), kap_kv_i("open_files", open_files));
    return (unsigned)KAP_MIN(wanted, most);
}

/* Creates the module that copies the audit and the history between members. */
static struct kap_records *open_records(struct kap_daemon *d)
{
    struct kap_records_options options = { d->identity.server_id, &d->time.clock };
    struct kap_journal *audit = kap_audit_journal(d->audit);
    options.sets[KAP_RECORDS_AUDIT] = (struct kap_record_set){ .own = audit, .copies = audit };
    kap_history_get_record_sets(d->history, options.sets);
    return kap_records_new(&options);
}

/* Creates the HTTP server with its authentication and all routes, and fills in their context. It does not listen
 * yet. */
static enum kap_status open_http(struct kap_daemon *d, struct kap_error *err)
{
    const struct kap_config_http *http = kap_config_section(d->config, "http");
    KAP_AUTO_BUF struct kap_buf priorities = { 0 };
    if (http->https_enabled)
        KAP_TRY(kap_config_tls_priorities(kap_config_section(d->config, "tls"), &priorities, err));
    kap_daemon_register_part(d, KAP_PART_HTTP);
    const struct kap_httpd_options options = {
        .tls_priorities = priorities.p,
        .bind_address = http->bind_address,
        .https = http->https_enabled,
        .certificate_file = http->https_certificate.p,
        .private_key_file = http->https_private_key.p,
        .log_requests = http->log_enabled,
        .omits_accepted_writes = !http->log_accepted_writes,
        .max_connections = limit_connections(http),
        /* A proxy for single sign-on sends large cookies and tokens. */
        .max_header_bytes = (size_t)KAP_MAX(http->max_header_bytes, http->user_header.n ? 32768 : 0),
        .max_large_bytes = (size_t)http->max_write_bytes,
        .origins = d->origins = kap_origins_new(&(struct kap_origins_options){ .allowed = &http->allowed_origins,
                                                                               .console_url = http->console_url,
                                                                               .hostname = d->root->hostname,
                                                                               .is_member = kap_cluster_has_api_address,
                                                                               .ctx = d->cluster }),
    };
    d->httpd = kap_httpd_new(&options);
    d->certificates.config = d->config;
    for (int use = 0; use < KAP_CERTIFICATE_USES; use++)
        kap_certificates_record(&d->certificates, (enum kap_certificate_use)use);
    d->guests = kap_guests_new(d->users, kap_config_has_sso_admins(d->config));
    d->auth = kap_auth_new(d->users, d->guests, &http->shared_secret, &d->time.clock);
    kap_auth_configure_sso(d->auth, d->config);
    kap_auth_install(d->auth, d->httpd);
    const struct kap_disk_options disk = { .loop = d->loop,
                                           .clock = &kap_clock_system,
                                           .data_dir = d->data_dir,
                                           .is_store_failing = kap_alerts_is_store_failing,
                                           .ctx = d->alerts };
    kap_daemon_register_part(d, KAP_PART_DISK);
    d->disk = kap_disk_new(&disk);
    kap_daemon_register_part(d, KAP_PART_POINT_RATE);
    d->point_rate = kap_point_rate_new(d->loop, d->engine);
    d->api = (struct kap_api){
        .tasks = d->tasks,
        .engine = d->engine,
        .outputs = d->outputs,
        .replays = d->replays,
        .topics = kap_alerts_topics(d->alerts),
        .handlers = d->handlers,
        .silences = d->silences,
        .inhibitions = &d->inhibitions,
        .heartbeats = &d->declared_heartbeats,
        .retirements = &d->retirements,
        .oncall = d->oncall,
        .changes = d->changes,
        .history = d->history,
        .incidents = kap_history_incidents(d->history),
        .point_rate = d->point_rate,
        .users = d->users,
        .guests = d->guests,
        .audit = d->audit,
        .records = d->records,
        .alerts = d->alerts,
        .crashes = d->crashes,
        .disk = d->disk,
        .data_dir = d->data_dir,
        .input_log = d->input_log,
        .definitions = d->definitions,
        .is_setting_up = &d->is_setting_up,
        .certificates = &d->certificates,
        .cluster = d->cluster,
        .cluster_input = d->cluster_input,
        .peers = d->peers,
        .proxy = d->proxy,
        .config = d->config,
        .overrides = d->overrides,
        .handler_types = kap_handler_types,
        .influxdb = d->influxdb,
        .hostname = d->root->hostname,
        .default_rp = d->root->default_retention_policy,
        .clock = &d->time.clock,
        .started_ns = kap_clock_wall(&kap_clock_system),
        .write_more_stats = kap_daemon_write_stats,
        .more_stats_ctx = d,
    };
    kap_audit_connect(d->audit, d->records, d->httpd);
    kap_api_add_routes(d->httpd, &d->api);
    kap_console_add_routes(d->httpd, &d->api);
    kap_proxy_attach(d->proxy, d->httpd, d->tasks);
    return KAP_OK;
}

static enum kap_status start_stats(struct kap_daemon *d, struct kap_error *err)
{
    const struct kap_config_stats *stats = kap_config_section(d->config, "stats");
    return stats->enabled ? kap_stats_service_new(stats, &d->api, d->httpd, &d->stats, err) : KAP_OK;
}

/* Sets fixed thresholds at which malloc maps memory and returns it to the system. By default malloc raises them to the
 * size of the largest batch of input so far, and the memory of a burst would then stay with the process.
 *
 * It also turns off the "fast bins", in which freed chunks wait to be merged. The next large allocation, which each
 * write has, would merge them after they have left the processor's caches. */
static void set_malloc_thresholds(void)
{
    mallopt(M_MMAP_THRESHOLD, 128 << 10);
    mallopt(M_TRIM_THRESHOLD, 256 << 10);
    mallopt(M_MXFAST, 0);
}

/* Where transparent huge pages are always on, the kernel would fill the pages that the server leaves unused or has
 * returned, such as most of each connection's buffer. */
static void disable_huge_pages(void)
{
    (void)prctl(PR_SET_THP_DISABLE, 1UL, 0UL, 0UL, 0UL);
}

/* Starts the inputs other than HTTP, such as UDP, scrapers and Kafka. */
static enum kap_status start_inputs(struct kap_daemon *d, struct kap_error *err)
{
    const struct kap_inputs_options options = { .config = d->config,
                                                .overrides = d->overrides,
                                                .engine = d->engine,
                                                .cluster_input = d->cluster_input,
                                                .shared_calls = d->shared_calls,
                                                .cluster = d->cluster,
                                                .users = d->users,
                                                .hostname = d->root->hostname,
                                                .default_rp = d->root->default_retention_policy,
                                                .log = d->input_log,
                                                .api = &d->api,
                                                .has_set_up = &d->has_set_up,
                                                .replog_driver = d->replog_driver,
                                                .http_port = kap_httpd_port(d->httpd) };
    struct kap_inputs *in;
    KAP_TRY(kap_inputs_new(&options, &in, err));
    atomic_store(&d->inputs, in);
    d->api.subscriptions = kap_inputs_subscriptions(in);
    return KAP_OK;
}

/* Has the SMTP handler keep mails that its mail server defers in DATA_DIR/mail, so that they survive a restart. The
 * mail server of an existing site is recorded, so that an upgrade loses no mail if it offers no TLS. */
static void set_mail_directory(const struct kap_daemon *d)
{
    KAP_WORK_ON(work, KAP_WORK_FILE, { KAP_STR("mail") });
    KAP_AUTO_FREE char *folder = kap_asprintf("%s/mail", d->data_dir);
    struct kap_handler_env env;
    kap_topics_get_env(kap_alerts_topics(d->alerts), &kap_handler_smtp, &env);
    kap_smtp_record_host(d->data_dir, d->has_existed, &env);
    kap_mail_open_spool(folder, &env);
}

/* Starts the enabled tasks. On a single server they first get the points of the input log that their checkpoints lack.
 * In a cluster they get these points later, when they request their state (cluster/transfer/transfer.h). */
static void start_tasks(struct kap_daemon *d)
{
    const struct kap_config_task *task = kap_config_section(d->config, "task");
    struct kap_peer other;
    const bool is_alone = kap_peers_list(d->peers, &other, 1) == 0;
    kap_daemon_register_part(d, KAP_PART_KILLS);
    d->kills = kap_kills_new(&(struct kap_kills_options){ d->data_dir, d->checkpoint_dir, d->engine, d->tasks,
                                                          d->input_log,
                                                          kap_crashes_ended_previous_process(d->crashes) });
    const int64_t until_ns = kap_clock_mono(&kap_clock_system) + 2 * KAP_S;
    struct kap_recovery *unsaved = is_alone ? kap_input_log_plan_restart(d->input_log, task->snapshot_interval_ns, true)
                                            : NULL;
    kap_tasks_start_with_recovery(d->tasks, unsaved);
    kap_recovery_unref(unsaved);
    kap_kills_note_started(d->kills);
    /* A longer catch-up continues while the server accepts writes. So does any if the starts alone took that long. */
    (void)kap_engine_await_tasks(d->engine, KAP_MAX(until_ns - kap_clock_mono(&kap_clock_system), 0));
}

/* Creates and starts all modules. After a failure the caller must still call close_all(). */
static enum kap_status start_server(struct kap_daemon *d, struct kap_error *err)
{
    set_malloc_thresholds();
    disable_huge_pages();
    kap_daemon_stamp_files(d);
    kap_cluster_clock_init(&d->time, &kap_clock_system);
    kap_daemon_register_part(d, KAP_PART_WATCHDOG);
    KAP_TRY(kap_watchdog_new(&d->watchdog, err));
    kap_daemon_register_part(d, KAP_PART_TRIMMER);
    d->trimmer = kap_trimmer_new();
    KAP_TRY(open_stores(d, err));
    kap_daemon_register_part(d, KAP_PART_RECORDS);
    d->records = open_records(d);
    KAP_TRY(open_cluster(d, err));
    KAP_TRY(open_engine(d, err));
    KAP_TRY(open_retirements(d, err));
    KAP_TRY(kap_kafka_inputs_prepare(d->config, d->engine, d->input_log, err));
    KAP_TRY(open_transfers(d, err));
    KAP_TRY(open_tasks(d, err));
    KAP_TRY(open_definitions(d, err));
    kap_daemon_register_part(d, KAP_PART_SIGNALS);
    /* A client that gets a response may send a signal at once. The loop handles it when the start is complete. */
    kap_daemon_watch_signals(d);
    KAP_TRY(open_http(d, err));
    kap_alerts_set_tasks(d->alerts, d->tasks);
    kap_alerts_set_scripts(d->alerts, d->tasks);
    if (!kap_is_shadow())
        set_mail_directory(d);
    kap_daemon_register_part(d, KAP_PART_LOCATOR);
    kap_history_set_locator_engine(d->history, d->engine);
    kap_engine_delay_timers(d->engine, true);
    start_tasks(d); /* Tasks start before the HTTP server, so that they get every point that it accepts. */
    kap_transfer_buffer_input(d->state_transfer);
    KAP_TRY(kap_cluster_input_start(d->cluster_input, d->state_transfer, err));
    if (kap_httpd_start(d->httpd, err) != KAP_OK)
        return kap_wrap(err, "[http] bind-address");
    kap_cluster_start(d->cluster);
    kap_alerts_start(d->alerts, d->cluster);
    kap_replog_driver_start(d->replog_driver, d->cluster);
    kap_daemon_register_part(d, KAP_PART_RECORD_COPIES);
    kap_records_start(d->records, d->peers);
    kap_daemon_register_part(d, KAP_PART_STATS);
    KAP_TRY(start_stats(d, err));
    kap_daemon_register_part(d, KAP_PART_MONITOR);
    d->monitor = kap_monitor_new(&d->api);
    kap_monitor_start(d->monitor);
    kap_daemon_register_part(d, KAP_PART_HEARTBEAT);
    KAP_TRY(kap_heartbeat_new(&d->api, d->shared_calls, &d->heartbeat, err));
    d->shift_announcer = kap_shift_announcer_new(&d->api, d->shared_calls);
    KAP_TRY(kap_transfer_start(d->state_transfer, err));
    kap_daemon_register_part(d, KAP_PART_INPUTS);
    KAP_TRY(start_inputs(d, err));
    kap_engine_delay_timers(d->engine, false);
    const bool is_reported_by_setup = d->is_setting_up;
    kap_daemon_start_setup(d);
    kap_log(KAP_LOG_INFO, "run", "started", kap_kv_s("cluster_id", d->identity.cluster_id),
            kap_kv_s("server_id", d->identity.server_id), kap_kv_i("http_port", kap_httpd_port(d->httpd)));
    if (!is_reported_by_setup)
        kap_systemd_notify("READY=1");
    return KAP_OK;
}

static void close_all(struct kap_daemon *d)
{
    kap_daemon_end_parts(d);
    kap_daemon_stop_end(d);
    kap_loop_free(d->loop);
    if (d->is_identity_open)
        kap_identity_close(&d->identity);
    json_decref(d->reload.load_secrets);
    kap_free(d->checkpoint_dir);
    kap_free(d->data_dir);
}

/* Locks the data directory by opening the server's identity, and returns its path. The lock lasts until the identity is
 * closed. */
static enum kap_status lock_data_dir(const struct kap_config *config, const char **ret_dir, struct kap_identity *ret,
                                     struct kap_error *err)
{
    const struct kap_config_root *root = kap_config_section(config, "");
    *ret_dir = root->data_dir.n ? root->data_dir.p : DATA_DIR_DEFAULT;
    return kap_identity_open(*ret_dir, ret, err);
}

enum kap_status kap_daemon_restore(const struct kap_config *config, struct kap_restore_run *run, struct kap_error *err)
{
    struct kap_identity identity;
    const char *data_dir;
    KAP_TRY(lock_data_dir(config, &data_dir, &identity, err));
    const enum kap_status st = kap_backup_restore(data_dir, identity.server_id, run, err);
    kap_identity_close(&identity);
    return st;
}

enum kap_status kap_daemon_import(const struct kap_config *config, const char *file, struct kap_error *err)
{
    struct kap_identity identity;
    const char *data_dir;
    KAP_TRY(lock_data_dir(config, &data_dir, &identity, err));
    const enum kap_status st = kap_import_request(config, data_dir, file, err);
    kap_identity_close(&identity);
    return st;
}

enum kap_status kap_daemon_accept_loss(const struct kap_config *config, struct kap_error *err)
{
    struct kap_identity identity;
    const char *data_dir;
    KAP_TRY(lock_data_dir(config, &data_dir, &identity, err));
    const enum kap_status st = kap_cluster_accept_loss(data_dir, err);
    kap_identity_close(&identity);
    return st;
}

/* Applies the restrictions that hold whatever users define: blocked address ranges, and shadow mode, in which nothing
 * is sent. Also checks that `disable-handlers` names only existing kinds of handlers. */
static enum kap_status apply_restrictions(const struct kap_config *config, struct kap_error *err)
{
    const struct kap_config_root *root = kap_config_section(config, "");
    for (size_t i = 0; i < root->disable_handlers.n; i++) {
        const struct kap_handler_type *const *t = kap_handler_types;
        while (*t && !kap_str_is(root->disable_handlers.v[i], (*t)->kind))
            t++;
        if (!*t)
            return kap_fail(err, KAP_EINVAL, "disable-handlers: there is no kind of handler \"%.*s\"",
                            KAP_STR_ARG(root->disable_handlers.v[i]));
    }
    if (kap_blocked_set(root->blacklist_cidrs.v, root->blacklist_cidrs.n, err) != KAP_OK)
        return kap_wrap(err, "blacklist-cidrs");
    kap_daemon_allow_configured_urls(config);
    if (root->shadow)
        kap_shadow_begin();
    return KAP_OK;
}

enum kap_status kap_daemon_run(const struct kap_config *config, kap_daemon_reload_fn reload_fn, void *ctx,
                               struct kap_error *err)
{
    struct kap_daemon d = { .config = config, .reload_fn = reload_fn, .reload_ctx = ctx };
    KAP_TRY(apply_restrictions(config, err));
    const enum kap_status status = start_server(&d, err);
    if (status == KAP_OK) {
        kap_watchdog_run_loop(d.watchdog, d.loop);
        kap_daemon_stop_join(&d);
    }
    close_all(&d);
    if (status == KAP_OK)
        kap_log(KAP_LOG_INFO, "run", "server shutdown completed");
    kap_log_flush();
    if (d.has_stuck_task) /* The start of a task is still running, and uses data that exit() would free. */
        _exit(status == KAP_OK ? 0 : 1);
    return status;
}
