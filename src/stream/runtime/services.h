/* What nodes may ask of the world outside the task. Implemented by the daemon, by tests and by the replayer.
 * Threads: all. Functions that wait for a response are called in jobs (stream/runtime/jobs.h), and never on a worker. */
#ifndef KAP_STREAM_RUNTIME_SERVICES_H
#define KAP_STREAM_RUNTIME_SERVICES_H

#include "alerts/state/event.h"
#include "base/data/result.h"
#include "base/shared_call.h"
#include "lang/pipeline/graph.h"

struct kap_node;

struct kap_http_request { /* all borrowed until the call returns */
    const char *method;
    struct kap_str url;
    struct kap_str body;
    const char *const *headers; /* "Name: value", NULL at the end */
    int64_t timeout_ns;         /* 0: none */
    bool skip_verify;
    const _Atomic bool *cancel; /* may be NULL */
};
struct kap_http_reply {
    int status;          /* 0: no connection could be made; error says why */
    struct kap_str body; /* at most 1 MiB are kept */
    const char *error;
    bool is_unreached; /* Without a status: the endpoint has not got the request. */
    bool is_cancelled; /* by a stop of the task or the server */
};

struct kap_httppost_endpoint; /* alerts/notify/httppost.h */
struct kap_completion;        /* base/completion.h */

/* What identifies a request among those of all replicas. */
struct kap_request_origin {
    struct kap_str task;
    struct kap_str name; /* of the node, series and time that the request is for */
    uint64_t caller;     /* see base/shared_call.h */
};

/* Points for InfluxDB, as lines. */
struct kap_influxdb_lines {
    struct kap_str task; /* whose they are */
    struct kap_str cluster, db, rp, consistency, precision, lines;
    int64_t flush_ns;                  /* other copies of the task may hand them over so much later */
    int64_t points, first_ns, last_ns; /* how many, and the range of their times */
    bool create;                       /* the database is to be there, also when it was dropped meanwhile */
    bool has_more_parts;               /* more lines of the same request follow, with the same receipt */
    bool is_only_writer;               /* no other replica of the task makes these points */
    struct kap_completion *completion; /* gets the result for the points; may be NULL */
};

/* Something of which a cluster runs copies. */
struct kap_scale_target {
    const char *service;            /* section of the configuration: "kubernetes", "swarm" or "ec2" */
    struct kap_str cluster;         /* id of one of those */
    struct kap_str namespace, kind; /* of Kubernetes */
    struct kap_str name;
};

struct kap_loop_origin { /* by which a cluster tells the equal points of one node from those of its replicas */
    uint32_t node;       /* a hash of the task's ID and the node's name */
    uint64_t instance;   /* differs each time that the node is opened */
    int64_t cause_ns;    /* No replica has made the point before this time of the cluster; 0: it is not known. */
};

struct kap_services {
    void *ctx;
    const struct kap_clock *clock;
    struct kap_str hostname, server_id, cluster_id; /* template data of alerts */
    struct kap_str console_url;                     /* for links to them */
    struct kap_str scope;                           /* in front of anonymous topics; "": "main". A replay's is its ID */
    bool influxdb_keeps_parts; /* what influxdb_write() is given in parts is safe before the request is complete */
    bool is_fast_forward; /* the clock runs as fast as data can be had: nothing is to be sent because time has passed */
    bool alerts_are_stored;  /* alert_restore() also knows the events from before a crash */
    bool publish_on_request; /* httpOut publishes when its wake() is called, for who asks; else as it changes */

    /* Alerts. The state of an event ID that a group starts with, as kap_topics_restore_group() has it. */
    bool (*alert_restore)(void *ctx, const struct kap_alert_lookup *who, struct kap_event_state *ret);
    /* An event for a topic; a reference is taken. */
    void (*alert_collect)(void *ctx, struct kap_event *ev);
    /* These three may be NULL. See kap_topics_is_inhibited(), kap_command_end_group() and kap_topics_get_end_counter().
     * `last_ns` INT64_MIN: the node knows no open alert of the group, but an earlier run may have left one. */
    bool (*alert_is_inhibited)(void *ctx, const struct kap_event *ev);
    void (*alert_end_group)(void *ctx, const struct kap_alert_lookup *who, int64_t last_ns);
    const _Atomic uint32_t *alert_end_count;
    /* See kap_topics_visit_open_alerts(). NULL: the run continues no alerts. */
    void (*alert_each_open)(void *ctx, struct kap_str task, struct kap_str name,
                            void (*fn)(void *arg, const struct kap_event *ev, bool is_own), void *arg);
    /* A worker begins and ends a message: what it collects in between may be handed over together. May be NULL. */
    void (*alert_bundle)(void *ctx, bool open);
    /* The number of handlers that the configuration adds to an alert node, and whether it limits the node to
     * changes of the level. */
    size_t (*alert_globals)(void *ctx, const struct kap_graph_node *node, bool *changes_only);
    /* Opens / closes the anonymous topic of an alert node's inline handlers. `handlers` live in the graph. */
    enum kap_status (*alert_open)(void *ctx, struct kap_str topic, const struct kap_graph_node *node,
                                  struct kap_error *err);
    void (*alert_close)(void *ctx, struct kap_str topic, const struct kap_graph_node *node);
    /* Forgets a closed topic with its states: a replay's are worth nothing. May be NULL. */
    void (*alert_forget)(void *ctx, struct kap_str topic);

    /* httpOut: the node's latest result under tasks/ID/ENDPOINT. The json is taken as a copy; ok false: it cannot be
     * shown ("json: unsupported value"). Unpublished at task stop. */
    void (*publish)(void *ctx, struct kap_str task, struct kap_str endpoint, struct kap_str json, bool ok);
    void (*unpublish)(void *ctx, struct kap_str task, struct kap_str endpoint);

    /* Writes points into the server's own input (kapacitorLoopback). Never waits. */
    enum kap_status (*loopback)(void *ctx, const struct kap_point *p, const struct kap_loop_origin *origin,
                                struct kap_error *err);

    /* One HTTP request; waits for the answer up to the timeout (10 s when 0). */
    void (*http)(void *ctx, const struct kap_http_request *req, struct kap_http_reply *ret, struct kap_arena *arena);
    /* The same for a request with an effect: the replicas of a task send it once, and all get its status. NULL: as http(). */
    void (*http_shared)(void *ctx, const struct kap_request_origin *origin, const struct kap_http_request *req,
                        struct kap_http_reply *ret, struct kap_arena *arena);
    /* Other work that one replica does for all. NULL: there are no replicas. */
    enum kap_shared_call_outcome (*run_shared_call)(void *ctx, const struct kap_shared_call_spec *work,
                                                    struct kap_shared_call_result *ret);
    /* A named [[httppost]] endpoint: false when there is none. Strings are borrowed until shutdown. */
    const struct kap_httppost_endpoint *(*httppost_endpoint)(void *ctx, struct kap_str name);

    /* influxDBOut: hands over a request; sent and repeated behind this call. */
    enum kap_status (*influxdb_write)(void *ctx, const struct kap_influxdb_lines *w, struct kap_error *err);
    enum kap_status (*influxdb_create)(void *ctx, struct kap_str cluster, struct kap_str db, struct kap_str rp,
                                       struct kap_error *err);
    /* Whether the configuration names that cluster, or has a default one for "". May be NULL. */
    enum kap_status (*influxdb_check)(void *ctx, struct kap_str cluster, struct kap_error *err);

    /* Autoscale nodes: is there such a cluster, how many copies are there, how many are there to be. They wait for the
     * answer. */
    enum kap_status (*scale_check)(void *ctx, const char *service, struct kap_str cluster, struct kap_error *err);
    enum kap_status (*scale_get)(void *ctx, const struct kap_scale_target *what, int64_t *ret, struct kap_error *err);
    enum kap_status (*scale_set)(void *ctx, const struct kap_scale_target *what, int64_t copies, struct kap_error *err);
    /* Is this member the one, of those that run the task, that does what is to be done once? NULL: it is. */
    bool (*is_responsible)(void *ctx, struct kap_str task);
};

#endif
