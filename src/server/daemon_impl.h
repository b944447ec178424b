/* All parts of the server, for the files that start, connect and stop them. */
#ifndef KAP_SERVER_DAEMON_IMPL_H
#define KAP_SERVER_DAEMON_IMPL_H

#include "api/v1/api.h"
#include "server/audit/audit.h"
#include "api/http/auth.h"
#include "api/http/origin.h"
#include "inputs/batch/batch.h"
#include "cluster/alerts/alerts.h"
#include "cluster/membership/cluster.h"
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
#include "base/timer.h"
#include "cluster/membership/peers.h"
#include "api/v1/proxy_rpc.h"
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
#include "config/definitions/inhibitions.h"
#include "config/definitions/handlers.h"
#include "config/definitions/silences.h"
#include "config/definitions/users.h"
#include "stream/engine/engine.h"
#include "stream/engine/outputs.h"
#include "tasks/offline/replay/replay.h"
#include "tasks/task.h"
#include <stdatomic.h>

/* How far the stop has stored what must be durable; in this order. */
enum kap_stop_stage { KAP_STOP_BEGUN, KAP_STOP_TASKS_STORED, KAP_STOP_OUTBOX_STORED, KAP_STOP_QUEUES_CLOSE };

struct kap_daemon_stop { /* see daemon_stop.c */
    struct kap_timer steps, deadline;
    _Atomic(const char *) step; /* what it waits for */
    _Atomic(enum kap_stop_stage) stage;
    _Atomic bool is_abandoned;
    _Atomic unsigned rescuers; /* threads that are still storing */
    _Atomic unsigned next_worker;
};

/* What has to be ended: see daemon_parts.c. */
enum kap_part {
    KAP_PART_ALERTS,
    KAP_PART_AUDIT,
    KAP_PART_BATCHES,
    KAP_PART_CATALOG,
    KAP_PART_CLUSTER,
    KAP_PART_HISTORY,
    KAP_PART_CRASHES,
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
    KAP_PART_LOCATOR,
    KAP_PART_SHARED_CALLS,
    KAP_PART_ON_CALL,
    KAP_PART_OUTPUTS,
    KAP_PART_OVERRIDES,
    KAP_PART_PEERS,
    KAP_PART_PROXY,
    KAP_PART_RECORDS,
    KAP_PART_RECORD_COPIES,
    KAP_PART_REPLAYS,
    KAP_PART_SIGNALS,
    KAP_PART_SILENCES,
    KAP_PART_STANDBY,
    KAP_PART_STATS,
    KAP_PART_IMPORT,
    KAP_PART_TASKS,
    KAP_PART_MONITOR,
    KAP_PART_TRANSFERS,
    KAP_PART_TRIMMER,
    KAP_PART_UDFS,
    KAP_PART_USERS,
    KAP_PART_WATCHDOG,
    KAP_PARTS,
};

struct kap_daemon {
    const struct kap_config *config;
    kap_daemon_reload_fn reload_fn;
    void *reload_ctx;
    const struct kap_config_root *root;
    char *data_dir, *checkpoint_dir;
    struct kap_loop *loop;
    struct kap_identity identity;
    bool is_identity_open;
    bool has_lost_identity; /* see struct kap_cluster_options */
    struct kap_watchdog *watchdog;
    struct kap_crashes *crashes;
    struct kap_kills *kills;
    struct kap_import *import;
    struct kap_history *history;
    struct kap_changes *changes;
    struct kap_point_rate *point_rate;
    struct kap_alerts *alerts;
    struct kap_disk *disk;
    struct kap_catalog_definitions *catalog;
    struct kap_definitions *definitions; /* owned by `catalog` */
    struct kap_audit *audit;
    struct kap_records *records;
    struct kap_overrides *overrides;
    struct kap_cluster *cluster;
    struct kap_peers *peers;
    struct kap_shared_calls *shared_calls;
    struct kap_transfer *state_transfer;
    struct kap_cluster_input *cluster_input;
    struct kap_proxy *proxy;
    struct kap_outputs *outputs;
    struct kap_influxdb *influxdb;
    struct kap_daemon_services services;
    struct kap_engine *engine;
    struct kap_input_log *input_log; /* NULL: there is none */
    struct kap_udfs *udfs;
    struct kap_batches *batches;
    struct kap_tasks *tasks;
    struct kap_replays *replays;
    struct kap_topic_handlers *handlers;
    struct kap_stored_silences *silences;
    struct kap_stored_inhibitions inhibitions;
    struct kap_oncall *oncall;
    struct kap_users *users;
    struct kap_auth *auth;
    struct kap_timer setup_timer;
    struct kap_timer sideload_timer;
    _Atomic bool has_loaded; /* since it began to work in its cluster */
    struct kap_stats_service *stats;
    struct kap_monitor *monitor;
    struct kap_heartbeat *heartbeat;
    struct kap_trimmer *trimmer;
    _Atomic bool has_set_up;    /* it has applied its configuration once */
    _Atomic bool is_setting_up; /* it has waited for its cluster, and has not applied its configuration yet */
    _Atomic size_t load_errors;
    struct kap_certificates certificates;
    struct kap_origins *origins;
    struct kap_httpd *httpd;
    _Atomic(struct kap_inputs *) inputs;
    struct kap_api api;
    struct kap_deadman deadman;
    uv_signal_t signals[3];
    size_t nsignals;
    bool has_stuck_task; /* the start of a task is still busy at the end */
    bool is_stopping;
    int64_t stop_began_ns; /* since then */
    struct kap_daemon_stop stop;
    enum kap_part parts[KAP_PARTS]; /* in the order of their start */
    size_t nparts;
};

/* Notes that the part starts now, so that it ends before all earlier ones, also if its start fails. A part that is
 * connected to a later one begins again, which moves it behind that one. */
void kap_daemon_register_part(struct kap_daemon *d, enum kap_part part);
void kap_daemon_end_parts(struct kap_daemon *d); /* after the loop has ended, or instead of running it */
struct kap_cluster_io kap_daemon_cluster_io(struct kap_daemon *d);
void kap_daemon_wire_transfer(struct kap_daemon *d, struct kap_transfer_options *ret);
void kap_daemon_wire_tasks(struct kap_daemon *d, struct kap_tasks_options *ret);
/* For kap_overrides_options.changed and kap_api.write_more_stats. */
void kap_daemon_config_changed(void *ctx, const struct kap_config *config);
struct kap_history_listener kap_daemon_history_listener(struct kap_daemon *d);
/* For kap_crashes_connect(). */
void kap_daemon_quarantine_changed(void *ctx);
void kap_daemon_write_stats(void *ctx, struct kap_stat_writer *w);
/* daemon_setup.c; the second is for kap_cluster_io.began_work. */
void kap_daemon_start_setup(struct kap_daemon *d);
void kap_daemon_on_ready(void *ctx);
void kap_daemon_watch_signals(struct kap_daemon *d);
void kap_daemon_restart(void *daemon); /* on the loop; see kap_daemon_wants_restart() */
/* On the loop: begins the stop. The loop ends when tasks and outbox are stored, and the other members are told. */
void kap_daemon_stop_begin(struct kap_daemon *d);
void kap_daemon_stop_join(struct kap_daemon *d); /* after the loop has ended */
/* Names what the stop waits for next. Does not return when the stop was abandoned. */
void kap_daemon_note_stop_step(struct kap_daemon *d, const char *what);
void kap_daemon_stop_end(struct kap_daemon *d); /* nothing is left that could hang */

#endif
