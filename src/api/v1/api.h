/* The resources of the HTTP API, one file each, over the services they show. The daemon fills struct kap_api,
 * and registers all routes before the server starts. Ownership: everything is borrowed until the server has
 * stopped. Threads: the functions are called from the server's threads. */
#ifndef KAP_API_V1_API_H
#define KAP_API_V1_API_H

#include "alerts/state/list.h"
#include "api/http/httpd.h"
#include "base/clock.h"
#include "base/members.h"
#include "base/uuid.h"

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
struct kap_records;         /* cluster/history/records.h */
struct kap_stored_silences; /* config/definitions/silences.h */

struct kap_api_member {
    struct kap_str id, gossip_address, rpc_address, api_address, roles, status; /* roles: "worker"; status: "alive" */
    struct kap_str fingerprint; /* of its public key; empty: keys mean nothing here */
};

struct kap_api_observer {
    struct kap_str name, gossip_address, status; /* status: "alive" */
};

/* The cluster, as the API shows and changes it. */
enum { KAP_API_JOIN_TOKEN = 40 };
struct kap_api_cluster {
    void *ctx;
    /* Calls fn for each member, in the order in which they were added: the same everywhere. */
    void (*members)(void *ctx, void (*fn)(void *fn_ctx, const struct kap_api_member *m), void *fn_ctx);
    bool (*initialized)(void *ctx);
    void (*ids)(void *ctx, kap_uuid cluster_id, kap_uuid server_id);
    /* May wait for the other side. `fingerprint` of the key that must answer, empty: any; `join_token` of a member that has an
     * admin, else empty; ret_id: the member's. KAP_EINVAL 400, KAP_ENOTFOUND 404, KAP_ESTATE 409, others 500. */
    enum kap_status (*add)(void *ctx, struct kap_str rpc_address, struct kap_str fingerprint, struct kap_str join_token,
                           kap_uuid ret_id, struct kap_error *err);
    /* KAP_OK with a text in err: the member is removed, but was not informed yet; the text says why. */
    enum kap_status (*remove)(void *ctx, struct kap_str member_id, struct kap_error *err);
    /* What gossips with the cluster and is no member. */
    void (*observers)(void *ctx, void (*fn)(void *fn_ctx, const struct kap_api_observer *o), void *fn_ctx);
    /* Both return the number of IDs in `ret`. The members that accept the events of a topic, the one that delivers them
     * first; and those that run a task. */
    size_t (*topic_members)(void *ctx, struct kap_str topic, kap_uuid *ret, size_t max);
    size_t (*task_members)(void *ctx, struct kap_str task, kap_uuid *ret, size_t max);
    /* How this member finds the others: members of the object that is open. */
    void (*status)(void *ctx, struct kap_json *j);
    /* Problems that an operator should check, a sentence each: `own`, those of this member, else those that it sees
     * at the others. `may_pass`: it may occur for a moment without a fault. */
    void (*problems)(void *ctx, bool own, void (*fn)(void *fn_ctx, const char *text, bool may_pass), void *fn_ctx);
    int (*rpc_port)(void *ctx); /* of this member; any thread */
    /* What is to be known where definitions are changed: a clock that is off. False: nothing. */
    bool (*clock_warning)(void *ctx, char *ret, size_t size);
    /* The keys of gossip, in the clear: members of the object that is open. */
    void (*gossip_keys)(void *ctx, struct kap_json *j);
    /* Begins a rotation; gossip_keys shows its progress. KAP_ESTATE: this cluster's keys are not its own. */
    enum kap_status (*rotate_gossip_key)(void *ctx, struct kap_error *err);
    bool (*was_removed)(void *ctx, struct kap_str member_id); /* from this cluster */
    /* A new token with which another cluster may add this server. */
    void (*join_token)(void *ctx, char ret[KAP_API_JOIN_TOKEN]);
};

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

struct kap_write; /* stream/engine/engine.h */
struct kap_api_history_query;

/* Databases whose writes go to all members that need them. */
struct kap_api_forwarding {
    void *ctx;
    bool (*wants)(void *ctx, struct kap_str database);
    bool (*away)(void *ctx);  /* this process was suspended, and its tasks do not hold back yet what it missed */
    bool (*ready)(void *ctx); /* false: this member cannot promise that the others get what it takes in */
    /* Sends it to the others; done() is called on any thread, with `taken` once each has it or is not waited for. `w` is
     * borrowed until then, its now_ns set. */
    void (*send)(void *ctx, const struct kap_write *w, void (*done)(void *done_ctx, bool taken), void *done_ctx);
    void (*list)(void *ctx, void (*fn)(void *fn_ctx, struct kap_str database), void *fn_ctx); /* in byte order */
    enum kap_status (*set)(void *ctx, struct kap_str database, bool on, struct kap_error *err);
};

/* Commands for the leader's alert table: see alerts/state/table.h. */
struct kap_api_commands {
    void *ctx;
    void (*send)(void *ctx, struct kap_str command);
    /* Waits until the leader has executed those that were sent. False: it has not within five seconds, and will do so later. */
    bool (*await)(void *ctx);
};

/* A handler that has deliveries to make and makes none. Borrowed for the call. */
struct kap_api_stuck {
    struct kap_str topic, handler;
    size_t waiting;
    int64_t for_ns;
    const char *error; /* of the latest attempt; "" */
};

/* Where alert events are kept until they are delivered. */
struct kap_api_outbox {
    void *ctx;
    /* Handlers of this member that have something to deliver, however short. */
    void (*stuck)(void *ctx, void (*fn)(void *fn_ctx, const struct kap_api_stuck *s), void *fn_ctx);
};

/* Deliveries of this member; those of the others come by the proxy. */
struct kap_api_dead_letters {
    void *ctx;
    /* A list of objects: what is not delivered yet, the first `most` that fit. Returns how many do. */
    size_t (*under_way)(void *ctx, const struct kap_api_history_query *q, size_t most, struct kap_json *j);
    void (*list)(void *ctx, struct kap_json *j); /* a list of objects, oldest first: what was given up */
    size_t (*count)(void *ctx);                  /* of these; may be NULL */
    /* KAP_ENOTFOUND 404, KAP_ESTATE 409. */
    enum kap_status (*replay)(void *ctx, uint64_t id, struct kap_error *err);
    enum kap_status (*drop)(void *ctx, uint64_t id, struct kap_error *err);
};

/* A change of an alert's level, as it was then; the board's texts are borrowed for the call. */
struct kap_api_change {
    struct kap_listed_alert alert;
    int64_t at_ns; /* wall clock */
    bool silenced; /* no notification was sent */
};

/* How an attempt at a handler ended. */
struct kap_api_last {
    int64_t at_ns, took_ns;
    int status; /* of HTTP; 0: none */
    struct kap_str answer, error;
};

/* A delivery that ended. */
struct kap_api_delivery {
    struct kap_str topic, event, handler, kind, message;
    enum kap_level level;
    int64_t time_ns, since_ns; /* of the event's data; when it came, by the wall clock */
    uint64_t attempts;
    bool sent; /* false: it was given up */
    struct kap_api_last last;
    struct kap_str member; /* that has made it; "": this one */
};

/* What a notification said, without secrets. */
struct kap_api_sent {
    struct kap_str topic, event, handler;
    int64_t ended_ns, time_ns; /* as the delivery has them */
    struct kap_str to, text;   /* "POST https://..." or ""; its beginning */
    size_t bytes;              /* of all of it */
};

enum { KAP_API_DAYS = 7 };
struct kap_api_past { /* what a task has alerted */
    struct kap_str task;
    uint64_t alerts; /* changes to another level than OK, since ever */
    int64_t last_ns;
    struct kap_api_day {
        int64_t number; /* since the epoch; 0: nothing */
        uint32_t alerts, ended, brief;
        uint32_t messages; /* notifications that this member sent to people */
    } days[KAP_API_DAYS];  /* in no order; the latest that had any */
};

enum { KAP_API_CURVE = 120, KAP_API_CURVE_S = 30 }; /* an hour of points a second */
enum { KAP_API_HOURS = 24 };
struct kap_api_fare { /* how a handler does */
    struct kap_str topic, handler;
    struct kap_api_last last;
    int64_t failing_ns; /* since when; 0: it does not */
    struct kap_api_hour {
        uint32_t sent, given_up;
    } hours[KAP_API_HOURS]; /* the last ones, the present hour at the end */
};

struct kap_api_note { /* a line of the log about the cluster */
    int64_t at_ns;
    struct kap_str level, text, fields; /* "info"; the last an object in JSON */
};

struct kap_api_history_query {
    int64_t from_ns, to_ns;
    struct kap_str event, topic, task, handler; /* "": any; a change has a task, a delivery a handler */
    /* Deliveries are this member's own. With `with_absent` also those of all members that are not in `present`. */
    bool with_absent;
    kap_uuid *present;
    size_t npresent;
};

/* What this member has seen. */
struct kap_api_history {
    void *ctx;
    /* Calls one of these with each record, the newest first, until it returns false; either may be NULL. */
    void (*read)(void *ctx, const struct kap_api_history_query *q, void *fn_ctx,
                 bool (*change)(void *fn_ctx, const struct kap_api_change *c),
                 bool (*delivery)(void *fn_ctx, const struct kap_api_delivery *d));
    int64_t (*known_since)(void *ctx); /* 0: nothing is known */
    void (*handlers)(void *ctx, void (*fn)(void *fn_ctx, const struct kap_api_fare *f), void *fn_ctx);
    void (*log)(void *ctx, bool (*fn)(void *fn_ctx, const struct kap_api_note *n), void *fn_ctx); /* likewise */
    /* likewise */
    void (*sent)(void *ctx, const struct kap_api_history_query *q,
                 bool (*fn)(void *fn_ctx, const struct kap_api_sent *t), void *fn_ctx);
    void (*past)(void *ctx, void (*fn)(void *fn_ctx, const struct kap_api_past *t), void *fn_ctx);
};

/* Writing one statistic of /debug/vars: begin, any number of values, end. `tags` are names and values in
 * turn, NULL at the end; host and IDs are added. */
struct kap_api_stats;
void kap_api_stat_begin(struct kap_api_stats *w, const char *name, const char *const *tags);
/* A counter only grows while the server runs; a gauge may go down. */
enum kap_stat_type { KAP_STAT_COUNTER, KAP_STAT_GAUGE };
void kap_api_stat(struct kap_api_stats *w, enum kap_stat_type type, const char *name, int64_t v);
void kap_api_stat_real(struct kap_api_stats *w, const char *name, double v); /* a gauge */
void kap_api_stat_end(struct kap_api_stats *w);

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
    struct kap_api_history history; /* read NULL: there is none */
    /* Points a second in each half minute, the oldest first; the last is not over. Returns how many; may be NULL. */
    size_t (*curve)(void *ctx, double ret[KAP_API_CURVE]);
    void *curve_ctx;
    struct kap_users *users;
    struct kap_audit *audit; /* NULL: there is none */
    struct kap_crashes *crashes;
    struct kap_records *records; /* NULL: there are none */
    const struct kap_api_dead_letters *dead_letters;
    struct kap_api_outbox outbox; /* stuck NULL: there is none */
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
    struct kap_api_commands commands;
    const struct kap_api_cluster *cluster;
    const struct kap_api_subscriptions *subscriptions; /* NULL: none are made */
    const struct kap_api_forwarding *forwarding;
    const struct kap_api_peers *peers; /* NULL: there are none */
    /* Further statistics, of what the API does not know (delivery, cluster, store); may be NULL. */
    void (*more_stats)(void *ctx, struct kap_api_stats *w);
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
