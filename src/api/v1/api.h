/* The resources of the HTTP API, one file each, over the services they show. The daemon fills struct kap_api,
 * and registers all routes before the server starts. Ownership: everything is borrowed until the server has
 * stopped. Threads: the functions are called from the server's threads. */
#ifndef KAP_API_V1_API_H
#define KAP_API_V1_API_H

#include "api/http/httpd.h"
#include "base/clock.h"
#include "base/members.h"
#include "base/stats.h"
#include "base/uuid.h"
#include "history/entries.h"

struct kap_json;            /* base/json.h */
struct kap_tasks;           /* tasks/task.h */
struct kap_engine;          /* stream/engine/engine.h */
struct kap_outputs;         /* stream/engine/outputs.h */
struct kap_replays;         /* tasks/offline/replay/replay.h */
struct kap_topics;          /* alerts/state/topics.h */
struct kap_changes;         /* api/console/changes.h */
struct kap_incidents;       /* alerts/incidents/incidents.h */
struct kap_config;          /* config/config.h */
struct kap_overrides;       /* config/definitions/overrides.h */
struct kap_handler_type;    /* lang/pipeline/handler.h */
struct kap_influxdb;        /* net/influxdb/influxdb.h */
struct kap_topic_handlers;  /* config/definitions/handlers.h */
struct kap_users;           /* config/definitions/users.h */
struct kap_audit;           /* server/audit/audit.h */
struct kap_records;         /* cluster/records/records.h */
struct kap_stored_silences; /* config/definitions/silences.h */

struct kap_api {
    struct kap_tasks *tasks;
    struct kap_engine *engine;
    struct kap_outputs *outputs;
    struct kap_replays *replays;
    struct kap_topics *topics;
    struct kap_topic_handlers *handlers;
    struct kap_stored_silences *silences;
    struct kap_stored_inhibitions *inhibitions;
    struct kap_changes *changes;     /* NULL: there is no stream of changes */
    struct kap_incidents *incidents; /* NULL: there are none */
    struct kap_oncall *oncall;
    struct kap_history *history;
    struct kap_point_rate *point_rate;
    struct kap_users *users;
    struct kap_audit *audit; /* NULL: there is none */
    struct kap_crashes *crashes;
    struct kap_records *records; /* NULL: there are none */
    struct kap_alerts *alerts;
    struct kap_disk *disk;
    const char *data_dir;
    struct kap_input_log *input_log;   /* NULL: there is none */
    const _Atomic bool *is_setting_up; /* the server has waited for its cluster, and not applied its configuration */
    const struct kap_certificates *certificates;
    struct kap_cluster *cluster;
    _Atomic(struct kap_subscriptions *) subscriptions; /* NULL while the inputs do not run */
    struct kap_cluster_input *cluster_input;           /* NULL: points go straight to the engine */
    struct kap_peers *peers;
    struct kap_proxy *proxy; /* NULL: no request is passed on */
    /* Writes the statistics of the other parts of the server, such as its inputs and its heartbeat. May be NULL. */
    void (*write_more_stats)(void *ctx, struct kap_stat_writer *w);
    void *more_stats_ctx;
    const struct kap_config *config;
    struct kap_overrides *overrides;
    const struct kap_handler_type *const *handler_types; /* ends with NULL */
    struct kap_influxdb *influxdb;
    struct kap_str hostname, default_rp;
    const struct kap_clock *clock;
    int64_t started_ns; /* wall clock */
};

/* Appends why this server is not ready, as it is not part of its cluster, or with `for_data` why it refuses data.
 * False: there is no such reason. Does not block. */
bool kap_api_is_waiting(const struct kap_api *api, bool for_data, struct kap_buf *why);

#endif
