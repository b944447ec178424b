/* The context of the HTTP API: the parts of the server that its routes (the functions that serve requests) can use.
 *
 * Most resources of the API (/tasks, /config, ..) have one file in this folder, which exports a table of routes. The
 * daemon fills one struct kap_api and registers all tables with it before the HTTP server starts. Routes run on the
 * threads of the HTTP server. Everything in the struct is borrowed, and stays valid until that server has stopped. */
#ifndef KAP_API_V1_API_H
#define KAP_API_V1_API_H

#include "api/http/httpd.h"
#include "base/daemon/members.h"
#include "base/daemon/stats.h"
#include "base/numbers/uuid.h"
#include "base/time/clock.h"
#include "history/entries.h"

struct kap_json;            /* base/encoding/json.h */
struct kap_tasks;           /* tasks/task.h */
struct kap_engine;          /* stream/engine/engine.h */
struct kap_outputs;         /* stream/engine/outputs.h */
struct kap_replays;         /* tasks/offline/replay/replay.h */
struct kap_topics;          /* alerts/state/topics/topics.h */
struct kap_changes;         /* api/console/changes.h */
struct kap_incidents;       /* alerts/incidents/incidents.h */
struct kap_config;          /* config/config.h */
struct kap_definitions;     /* config/definitions/definitions.h */
struct kap_overrides;       /* config/definitions/overrides.h */
struct kap_handler_type;    /* lang/pipeline/handler.h */
struct kap_influxdb;        /* net/influxdb/influxdb.h */
struct kap_topic_handlers;  /* config/definitions/handlers.h */
struct kap_guests;          /* api/http/authentication/guests.h */
struct kap_users;           /* config/definitions/users.h */
struct kap_audit;           /* server/audit/audit.h */
struct kap_records;         /* cluster/records/records.h */
struct kap_stored_silences; /* config/definitions/silences.h */

struct kap_api {
    /* The definitions of tasks and templates, and their lifecycle. */
    struct kap_tasks *tasks;
    /* Takes written points and runs the tasks on them. */
    struct kap_engine *engine;
    /* The latest results of httpOut nodes. */
    struct kap_outputs *outputs;
    /* Recordings of data, and their replays through tasks. */
    struct kap_replays *replays;
    /* The alert table: topics, the states of their alerts, and their running handlers. */
    struct kap_topics *topics;
    /* The stored definitions of topic handlers. */
    struct kap_definitions *definitions;
    struct kap_topic_handlers *handlers;
    struct kap_stored_silences *silences;
    struct kap_stored_inhibitions *inhibitions;
    struct kap_stored_heartbeats *heartbeats;
    struct kap_stored_retirements *retirements;
    /* Streams changes to the web console (GET /changes). May be NULL. */
    struct kap_changes *changes;
    /* Groups related alerts into incidents. May be NULL. */
    struct kap_incidents *incidents;
    /* People and their on-call schedules. */
    struct kap_oncall *oncall;
    /* Past alerts and deliveries. */
    struct kap_history *history;
    /* The points per second of the last hour. */
    struct kap_point_rate *point_rate;
    struct kap_users *users;
    /* The callers without credentials. May be NULL. */
    struct kap_guests *guests;
    /* Records who changed what. May be NULL. */
    struct kap_audit *audit;
    /* The known crashes of the members (the servers of the cluster). */
    struct kap_crashes *crashes;
    /* Copies the audit and the history between members. May be NULL. */
    struct kap_records *records;
    /* Carries alert events to their handlers, and has the pending and the failed deliveries. */
    struct kap_alerts *alerts;
    /* Watches whether `data_dir` can be written to. */
    struct kap_disk *disk;
    const char *data_dir;
    /* The recent input points on the local disk. NULL if the server keeps no input log. */
    struct kap_input_log *input_log;
    /* The server had to wait for its cluster at its start, and has not applied its configuration yet. */
    const _Atomic bool *is_setting_up;
    /* The expiry times of this server's TLS certificates. */
    const struct kap_certificates *certificates;
    /* The membership of the cluster. */
    struct kap_cluster *cluster;
    /* The subscriptions through which InfluxDB sends its writes here. NULL while the inputs are not running. */
    _Atomic(struct kap_subscriptions *) subscriptions;
    /* Passes writes through the cluster's replicated log to the engine. If it is NULL, points go straight to the
     * engine. */
    struct kap_cluster_input *cluster_input;
    /* Makes RPC calls to other members. */
    struct kap_peers *peers;
    /* Forwards HTTP requests to other members. If it is NULL, every request is served locally. */
    struct kap_proxy *proxy;
    /* Writes the statistics of the other parts of the server, such as its inputs and its heartbeat. May be NULL. */
    void (*write_more_stats)(void *ctx, struct kap_stat_writer *w);
    void *more_stats_ctx;
    /* The configuration that the server was started with. */
    const struct kap_config *config;
    /* The changes made through /config, and the configuration that results from them. */
    struct kap_overrides *overrides;
    /* All kinds of handlers (Slack, SMTP, ..). The array ends with NULL. */
    const struct kap_handler_type *const *handler_types;
    /* The client for the configured InfluxDB servers. */
    struct kap_influxdb *influxdb;
    /* This server's host name, and the retention policy for writes that name none. */
    struct kap_str hostname, default_rp;
    const struct kap_clock *clock;
    /* When the server started, by the wall clock. */
    int64_t started_ns;
};

/* Returns true if this server is not ready, for example because it is still joining its cluster, and appends the reason
 * to `why`. With `for_data`, it only reports reasons to refuse written points. Does not block. */
bool kap_api_is_waiting(const struct kap_api *api, bool for_data, struct kap_buf *why);

#endif
