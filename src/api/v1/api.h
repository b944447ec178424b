/* The resources of the HTTP API, one file each, over the services they show. The daemon fills struct kap_api,
 * and registers all routes before the server starts. Ownership: everything is borrowed until the server has
 * stopped. Threads: the functions are called from the server's threads. */
#ifndef KAP_API_V1_API_H
#define KAP_API_V1_API_H

#include "alerts/notify/services.h"
#include "api/http/httpd.h"
#include "base/clock.h"
#include "base/cluster_service.h"
#include "base/forwarding_service.h"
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
struct kap_records;         /* server/history/records.h */
struct kap_stored_silences; /* config/definitions/silences.h */

/* A certificate that this server uses. Borrowed for the call. */
struct kap_api_certificate {
    const char *key, *file; /* "rpc.tls-cert", and its value */
    int64_t expires_s;      /* since 1970 */
};

/* The subscriptions at InfluxDB. */
struct kap_api_subscriptions {
    void *ctx;
    size_t (*count)(void *ctx);
    enum kap_status (*link)(void *ctx, struct kap_error *err); /* looks for new databases; waits */
};

/* What another member answered. */
struct kap_api_answer {
    int status;
    char content_type[128];
    struct kap_buf body; /* owned */
    bool streams;        /* instead of a body: */
    struct kap_stream stream;
};

struct kap_peer_call;      /* api/v1/peer_call.h */
struct kap_member_answers; /* api/v1/ask.h */

/* Other members, to have them answer for what they run or hold. The functions wait. */
struct kap_api_peers {
    void *ctx;
    /* Another member on which an enabled task runs. */
    bool (*runs)(void *ctx, struct kap_str task, kap_uuid ret_member);
    /* The IDs of enabled tasks that do not run here and run elsewhere, in byte order. */
    size_t (*elsewhere)(void *ctx, struct kap_arena *arena, struct kap_str **ret);
    /* Those that can be asked; at most `max`. */
    size_t (*others)(void *ctx, kap_uuid *ret, size_t max);
    /* Has a member answer a request. */
    enum kap_status (*call)(void *ctx, const char *member, struct kap_request *rq, struct kap_api_answer *ret,
                            struct kap_error *err);
    /* The same for another path and query; POST with a body, else GET. */
    enum kap_status (*ask)(void *ctx, const char *member, struct kap_str target, struct kap_str body,
                           struct kap_api_answer *ret, struct kap_error *err);
    void (*ask_all)(void *ctx, const struct kap_peer_call *call, struct kap_member_answers *ret);
};

struct kap_api_input_log { /* zeroed: the server has none */
    void *ctx;
    const char *(*flush)(void *ctx);                 /* writes the points that wait, and returns its folder */
    bool (*warning)(void *ctx, struct kap_buf *ret); /* appends why it leaves out points; false: it does not */
};

struct kap_api {
    struct kap_tasks *tasks;
    struct kap_engine *engine;
    struct kap_outputs *outputs;
    struct kap_replays *replays;
    struct kap_topics *topics;
    struct kap_topic_handlers *handlers;
    struct kap_stored_silences *silences;
    struct kap_changes *changes;     /* NULL: there is no stream of changes */
    struct kap_incidents *incidents; /* NULL: there are none */
    struct kap_oncall *oncall;
    struct kap_history *history;
    struct kap_point_rate *point_rate;
    struct kap_users *users;
    struct kap_audit *audit; /* NULL: there is none */
    struct kap_crashes *crashes;
    struct kap_records *records; /* NULL: there are none */
    const struct kap_dead_letter_service *dead_letters;
    struct kap_outbox_service outbox; /* stuck NULL: there is none */
    /* Appends why nothing can be written to data_dir at present; false: it can. May be NULL. */
    bool (*disk_problem)(void *ctx, struct kap_buf *ret);
    void *disk_ctx;
    struct kap_api_input_log input_log;
    /* One sentence for each damaged file that was found. May be NULL. */
    void (*damage)(void (*fn)(void *ctx, const char *text), void *ctx);
    /* Appends why this server is not ready, as it is not part of its cluster, or with `for_data` why it refuses data.
     * False: there is no such reason. Does not wait. May be NULL. */
    bool (*waits)(void *ctx, bool for_data, struct kap_buf *why);
    void *waits_ctx;
    void (*certificates)(void *ctx, void (*fn)(void *fn_ctx, const struct kap_api_certificate *c), void *fn_ctx);
    void *certificates_ctx; /* the function may be NULL */
    struct kap_command_service commands;
    const struct kap_cluster_service *cluster;
    const struct kap_api_subscriptions *subscriptions; /* NULL: none are made */
    const struct kap_forwarding_service *forwarding;
    const struct kap_api_peers *peers; /* NULL: there are none */
    /* Further statistics, of what the API does not know (delivery, cluster, store); may be NULL. */
    void (*more_stats)(void *ctx, struct kap_stat_writer *w);
    void *more_stats_ctx;
    /* A copy of all definitions: an open file, the caller's, and its size. */
    enum kap_status (*backup)(void *ctx, int *ret_fd, uint64_t *ret_bytes, struct kap_error *err);
    void *backup_ctx;
    void (*reload_sideload)(void); /* have all sideload nodes read their sources again */
    /* Looks once for the targets of scrapers, by the section and its ID. KAP_ENOTFOUND: there is no such section. */
    enum kap_status (*try_discovery)(const struct kap_config *config, struct kap_str section, struct kap_str id,
                                     struct kap_error *err);
    const struct kap_config *config;
    struct kap_overrides *overrides;
    const struct kap_handler_type *const *handler_types; /* ends with NULL */
    struct kap_influxdb *influxdb;
    struct kap_str hostname, default_rp;
    const struct kap_clock *clock;
    int64_t started_ns; /* wall clock */
};

#define KAP_TASK_ALERTS_TOPIC "kapacitor" /* alerts about tasks that fail */

#endif
