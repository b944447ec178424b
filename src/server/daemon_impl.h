/* Internal header of the daemon (daemon.h). struct kap_daemon owns every module of the running server. A module that
 * has to be stopped or freed at the end is called a part. The main thread creates the parts, runs the control loop (the
 * libuv loop that handles the cluster and the alerts), and frees them. Functions run on that thread unless their
 * comment says otherwise.
 *
 *   daemon.c          creates the parts in order, and runs the loop
 *   daemon_wiring.c   callbacks through which lower layers call higher ones
 *   daemon_setup.c    creates the first admin, and loads the definitions of the [load] directory
 *   daemon_reload.c   reads the configuration and the certificates again, on request or when their files change
 *   daemon_signals.c  SIGHUP, SIGTERM and SIGINT
 *   daemon_stats.c    statistics of the parts
 *   daemon_stop.c     the orderly stop while the loop still runs, and its deadlines
 *   daemon_parts.c    stops and frees the parts after the loop has ended */
#ifndef KAP_SERVER_DAEMON_IMPL_H
#define KAP_SERVER_DAEMON_IMPL_H

#include "api/v1/api.h"
#include "server/audit/audit.h"
#include "api/http/authentication/auth.h"
#include "api/http/authentication/guests.h"
#include "api/http/origin.h"
#include "inputs/batch/batch.h"
#include "cluster/alerts/alerts.h"
#include "cluster/membership/cluster.h"
#include "cluster/membership/cluster_clock.h"
#include "api/console/changes.h"
#include "history/history.h"
#include "cluster/records/records.h"
#include "history/point_rate.h"
#include "server/crash/crashes.h"
#include "server/crash/kills.h"
#include "server/crash/watchdog.h"
#include "config/certificates.h"
#include "server/daemon.h"
#include "cluster/membership/definitions.h"
#include "storage/disk.h"
#include "cluster/input/cluster_input.h"
#include "cluster/transfer/transfer.h"
#include "server/input_log.h"
#include "server/inputs.h"
#include "base/threads/timer.h"
#include "cluster/membership/peers.h"
#include "api/v1/forwarding/proxy_rpc.h"
#include "server/services.h"
#include "cluster/side_effects/shared_calls.h"
#include "cluster/side_effects/standby.h"
#include "server/stats.h"
#include "server/monitor/heartbeat.h"
#include "server/monitor/monitor.h"
#include "server/import/import.h"
#include "stream/engine/trimmer.h"
#include "server/udf.h"
#include "oncall/oncall.h"
#include "api/console/shift_notices.h"
#include "config/definitions/heartbeats.h"
#include "config/definitions/inhibitions.h"
#include "config/definitions/retirements.h"
#include "config/definitions/handlers.h"
#include "config/definitions/silences.h"
#include "config/definitions/users.h"
#include "stream/engine/engine.h"
#include "stream/engine/outputs.h"
#include "tasks/offline/replay/replay.h"
#include "tasks/task.h"
#include <stdatomic.h>

#define DATA_DIR_DEFAULT "/var/lib/kapacitor"

/* The stages of a stop, in order. They show what is still to be stored if the stop hangs: first the checkpoints of the
 * tasks, then the outbox (undelivered alert events), and last the queues of points for InfluxDB. */
enum kap_stop_stage { KAP_STOP_BEGUN, KAP_STOP_TASKS_STORED, KAP_STOP_OUTBOX_STORED, KAP_STOP_QUEUES_CLOSE };

/* The state of a stop in progress (daemon_stop.c). */
struct kap_daemon_stop {
    /* `steps` runs the steps of the stop in the background. `deadline` fires when they take too long. */
    struct kap_timer steps, deadline;
    /* Describes what the stop is waiting for, for the log. */
    _Atomic(const char *) step;
    /* How much of the state has been stored. */
    _Atomic(enum kap_stop_stage) stage;
    /* The stop hangs and has been given up. Rescue threads store what they can, and the process exits. */
    _Atomic bool is_abandoned;
    /* Number of rescue threads that are still storing. */
    _Atomic unsigned rescuers;
    /* Index of the next worker of the engine whose checkpoints a rescue thread will write. */
    _Atomic unsigned next_worker;
};

/* A set of files whose changes the server notices. The stamps are those of base/system/file_stamp.h. */
struct kap_watched_files {
    /* The stamp that the files had when they were last read, with or without success. */
    _Atomic uint64_t read_stamp;
    /* The stamp at the latest check. Only the setup timer uses it. */
    uint64_t seen_stamp;
};

/* The subject of the problem LoadFails for files of the load directory that cannot be loaded. */
#define KAP_LOAD_DIRECTORY "load directory"

/* The state of reloading (daemon_reload.c, daemon_setup.c). */
struct kap_daemon_reload {
    /* The latest valid configuration, without overrides. It lives as long as the overrides do. */
    _Atomic(const struct kap_config *) config;
    struct kap_watched_files certificates, secrets, config_file, load_directory;
    /* The paths of the secrets that the files of the load directory refer to, as keys. Only the setup timer uses it. */
    json_t *load_secrets;
    /* The monotonic time of the next check of the files. Only the setup timer uses it. */
    int64_t next_check_ns;
    /* The number of requests for the setup so far. */
    _Atomic uint64_t setup_requests;
    /* How many of them the setup timer has served. It is changed under the lock "server/setup". */
    _Atomic uint64_t served_requests;
};

/* The parts of the server. Most are named after their field in struct kap_daemon. The order here has no meaning;
 * daemon_parts.c says how each one is ended. */
enum kap_part {
    KAP_PART_ALERTS,
    KAP_PART_AUDIT,
    KAP_PART_BATCHES,
    KAP_PART_CATALOG,
    KAP_PART_CLUSTER,
    KAP_PART_HISTORY,
    KAP_PART_CRASHES,
    /* CRASH_REPORTS is the exchange of the crash list with other members. */
    KAP_PART_CRASH_REPORTS,
    KAP_PART_KILLS,
    KAP_PART_POINT_RATE,
    KAP_PART_DISK,
    KAP_PART_ENGINE,
    KAP_PART_CLUSTER_INPUT,
    KAP_PART_HANDLERS,
    KAP_PART_STATE_TRANSFER,
    KAP_PART_HEARTBEAT,
    KAP_PART_HTTP,
    KAP_PART_INFLUXDB,
    KAP_PART_INPUTS,
    KAP_PART_INPUT_LOG,
    /* LOCATOR is the history's search for the locations of alerts in the engine's data. */
    KAP_PART_LOCATOR,
    KAP_PART_SHARED_CALLS,
    KAP_PART_ON_CALL,
    KAP_PART_OUTPUTS,
    KAP_PART_OVERRIDES,
    KAP_PART_PEERS,
    KAP_PART_PROXY,
    KAP_PART_RECORDS,
    /* RECORD_COPIES is the copying of audit and history records to other members. */
    KAP_PART_RECORD_COPIES,
    KAP_PART_REPLAYS,
    KAP_PART_RETIREMENTS,
    KAP_PART_SIGNALS,
    KAP_PART_SILENCES,
    KAP_PART_STANDBY,
    KAP_PART_STATS,
    KAP_PART_IMPORT,
    KAP_PART_TASKS,
    KAP_PART_MONITOR,
    /* TRANSFERS is the activity of the state transfer and the cluster input, which must end before the tasks are
     * freed. */
    KAP_PART_TRANSFERS,
    KAP_PART_TRIMMER,
    KAP_PART_UDFS,
    KAP_PART_USERS,
    KAP_PART_WATCHDOG,
    KAP_PARTS,
};

/* The running server. A pointer to a part is NULL until that part has been created. */
struct kap_daemon {
    /* The configuration as it was at the start. Borrowed. */
    const struct kap_config *config;
    /* Reads the configuration again. */
    kap_daemon_reload_fn reload_fn;
    void *reload_ctx;
    struct kap_daemon_reload reload;
    /* The top-level keys of `config`. */
    const struct kap_config_root *root;
    /* Paths of the data directory, and of the directory with the checkpoints of tasks. */
    char *data_dir, *checkpoint_dir;
    struct kap_loop *loop;
    /* The IDs of this server and its cluster. While the identity is open, the data directory is locked. */
    struct kap_identity identity;
    bool is_identity_open;
    /* The data directory was in use before this start. */
    bool has_existed;
    /* The server has lost the key or ID by which the other members know it. Set by kap_cluster_recover(). */
    bool has_lost_identity;
    /* kap_open_site_convert() could not store the user `anonymous`. */
    bool is_anonymous_unstored;
    /* Ends the process if a thread hangs. */
    struct kap_watchdog *watchdog;
    /* The list of crashes, and the work that is quarantined because of them. */
    struct kap_crashes *crashes;
    /* Detects that the previous process was killed, for example for lack of memory. */
    struct kap_kills *kills;
    /* An unfinished import of Kapacitor 1.x data, or NULL. */
    struct kap_import *import;
    /* The history of alerts and deliveries. */
    struct kap_history *history;
    /* The stream of changes for open pages of the web console. */
    struct kap_changes *changes;
    /* The points per second of the last hour. */
    struct kap_point_rate *point_rate;
    /* Runs the replicated log. It is closed and freed together with `alerts`. */
    struct kap_replog_driver *replog_driver;
    /* Carries alert events from the tasks to the handlers. */
    struct kap_alerts *alerts;
    /* Reports when the data directory cannot be written. */
    struct kap_disk *disk;
    /* Keeps the definitions (tasks, handlers, users and so on) in the catalog that all members share. */
    struct kap_catalog_definitions *catalog;
    /* The interface through which modules read and write definitions. Owned by `catalog`. */
    struct kap_definitions *definitions;
    /* Records who changed what. */
    struct kap_audit *audit;
    /* Copies the records of the audit and the history between members. */
    struct kap_records *records;
    /* Changes to the configuration that were made through the API. */
    struct kap_overrides *overrides;
    /* Membership: gossip, RPC connections and the catalog. */
    struct kap_cluster *cluster;
    /* The time that the members agree on. */
    struct kap_cluster_clock time;
    /* Calls to and from other members. */
    struct kap_peers *peers;
    /* Lets one member make a query or request whose response all replicas of a task use. */
    struct kap_shared_calls *shared_calls;
    /* Copies the states of tasks between members. */
    struct kap_transfer *state_transfer;
    /* Passes written points through the replicated log to the engine. */
    struct kap_cluster_input *cluster_input;
    /* Forwards API requests to the member that has the data. */
    struct kap_proxy *proxy;
    /* The latest results of `httpOut` nodes. */
    struct kap_outputs *outputs;
    /* The client for the configured InfluxDB clusters. */
    struct kap_influxdb *influxdb;
    /* The functions through which the nodes of tasks reach the outside. */
    struct kap_daemon_services services;
    /* Runs the tasks on its worker threads. */
    struct kap_engine *engine;
    /* Recent points on the local disk, or NULL if there is no input log. */
    struct kap_input_log *input_log;
    /* The user-defined functions. */
    struct kap_udfs *udfs;
    /* Schedules the queries of batch tasks. */
    struct kap_batches *batches;
    /* The definitions of tasks and their lifecycle. */
    struct kap_tasks *tasks;
    /* Recordings and replays. */
    struct kap_replays *replays;
    /* This field and the next four manage one kind of definition each. */
    struct kap_topic_handlers *handlers;
    struct kap_stored_silences *silences;
    struct kap_stored_inhibitions inhibitions;
    /* The heartbeats that others ping, as opposed to the one that this server sends. */
    struct kap_stored_heartbeats declared_heartbeats;
    struct kap_stored_retirements retirements;
    struct kap_oncall *oncall;
    struct kap_users *users;
    /* These decide who may call the HTTP API, with and without credentials. */
    struct kap_auth *auth;
    struct kap_guests *guests;
    /* Runs the setup, which creates the first admin and reads the [load] directory, and checks for changed files. */
    struct kap_timer setup_timer;
    /* Reloads the sources of `sideload` nodes after SIGHUP. */
    struct kap_timer sideload_timer;
    /* The setup has begun at least once since the server last became ready in its cluster. */
    _Atomic bool has_loaded;
    /* Writes the server's statistics as points. NULL if [stats] is disabled. */
    struct kap_stats_service *stats;
    /* Raises alerts about the server's own problems. */
    struct kap_monitor *monitor;
    /* Calls an external URL while the cluster works. NULL if none is configured. */
    struct kap_heartbeat *heartbeat;
    struct kap_shift_announcer *shift_announcer;
    /* Returns free memory to the system. */
    struct kap_trimmer *trimmer;
    /* The setup has completed at least once. */
    _Atomic bool has_set_up;
    /* At its start the server had to wait for its cluster, or lacked its first admin or the definitions of its files,
     * and has not completed the setup yet. */
    _Atomic bool is_setting_up;
    /* Number of files in the [load] directory that failed at the latest reading. */
    _Atomic size_t load_errors;
    /* Tracks when the TLS certificates in use expire. */
    struct kap_certificates certificates;
    /* The origins from which browsers may call the API. */
    struct kap_origins *origins;
    /* The HTTP server. */
    struct kap_httpd *httpd;
    /* The inputs other than HTTP. Atomic, because other threads already run when it is set. */
    _Atomic(struct kap_inputs *) inputs;
    /* The context of the HTTP routes. */
    struct kap_api api;
    /* The settings of [deadman]. */
    struct kap_deadman deadman;
    /* Handles for SIGTERM, SIGINT and SIGHUP, of which `nsignals` are initialised. */
    uv_signal_t signals[3];
    size_t nsignals;
    /* The start of a task was still running when the tasks were freed, so the process must end with _exit(). */
    bool has_stuck_task;
    /* The stop has begun. */
    bool is_stopping;
    /* Monotonic time at which the stop began. */
    int64_t stop_began_ns;
    struct kap_daemon_stop stop;
    /* The parts that have been registered, in the order of their start. */
    enum kap_part parts[KAP_PARTS];
    size_t nparts;
};

/* Registers a part that is about to be started, so that it ends before all earlier ones, even if its start fails.
 * Registering a part again moves it to the end of the list, which is needed once it has been connected to a later
 * part. */
void kap_daemon_register_part(struct kap_daemon *d, enum kap_part part);
/* Stops and frees all registered parts in reverse order. Called after the loop has ended, or after a failed start. */
void kap_daemon_end_parts(struct kap_daemon *d);
/* Returns the callbacks for the cluster module. */
struct kap_cluster_io kap_daemon_cluster_io(struct kap_daemon *d);
/* Sets the callbacks in the options of the state transfer. */
void kap_daemon_wire_transfer(struct kap_daemon *d, struct kap_transfer_options *ret);
/* Sets the callbacks in the options of the tasks module. */
void kap_daemon_wire_tasks(struct kap_daemon *d, struct kap_tasks_options *ret);
/* Callback of the overrides: passes a changed configuration to the InfluxDB client and the inputs. Here and below,
 * `ctx` is the struct kap_daemon. May be called on other threads. */
void kap_daemon_config_changed(void *ctx, const struct kap_config *config);
/* Lets requests reach those link-local addresses that URLs of the configuration name, and no others. */
void kap_daemon_allow_configured_urls(const struct kap_config *config);
/* Returns the callbacks for the history. */
struct kap_history_listener kap_daemon_history_listener(struct kap_daemon *d);
/* Callback for kap_crashes_connect(): updates definitions, tasks and alerts after work has entered or left the
 * quarantine. */
void kap_daemon_quarantine_changed(void *ctx);
/* Callback of the API: writes the statistics of the parts. Any thread but the loop's. */
void kap_daemon_write_stats(void *ctx, struct kap_stat_writer *w);
/* Starts `setup_timer` and `sideload_timer`. The setup runs as soon as the server is ready in its cluster. */
void kap_daemon_start_setup(struct kap_daemon *d);
/* Callback of the cluster: the server has become ready, so the setup runs again as at a start. */
void kap_daemon_on_ready(void *ctx);
/* Makes the setup run soon. */
void kap_daemon_request_setup(struct kap_daemon *d);
/* Waits until the setups that were requested so far have run. Returns false if that takes too long, or if the server is
 * not ready for them. Any thread but the loop's. */
bool kap_daemon_await_setup(struct kap_daemon *d);
/* Records the stamps of the certificates and secrets with which the server starts. */
void kap_daemon_stamp_files(struct kap_daemon *d);
/* Reads all files again, as SIGHUP requests. The load directory and the sources of `sideload` follow on their timers.
 */
void kap_daemon_reload(struct kap_daemon *d);
/* Reads the certificates or the configuration again if their files have changed. Returns false if there are no such
 * files to check. Called on the setup timer. */
bool kap_daemon_check_files(struct kap_daemon *d);
/* Records the stamp that a check has found. Returns true if the previous check has found the same, and the files had
 * another one when they were read. Called on the setup timer. */
bool kap_watched_files_need_reading(struct kap_watched_files *w, uint64_t stamp);
/* Handles SIGTERM, SIGINT and SIGHUP on the loop, and ignores SIGPIPE. */
void kap_daemon_watch_signals(struct kap_daemon *d);
/* Callback of the cluster: begins a stop after which kap_daemon_wants_restart() returns true. */
void kap_daemon_restart(void *daemon);
/* Begins the stop, and returns at once. The loop ends when the tasks are saved, pending alert events have been passed
 * to the outbox, and the other members have been notified. */
void kap_daemon_stop_begin(struct kap_daemon *d);
/* Called after the loop has ended. Waits for the steps of the stop, and until the outbox is on disk. */
void kap_daemon_stop_join(struct kap_daemon *d);
/* Names what the stop waits for next. If the stop has been abandoned, this never returns, so that nothing is freed
 * while rescue threads use it. Also called on the timer that runs the steps. */
void kap_daemon_note_stop_step(struct kap_daemon *d, const char *what);
/* Cancels the deadline of the stop, once nothing is left that could hang. */
void kap_daemon_stop_end(struct kap_daemon *d);

#endif
