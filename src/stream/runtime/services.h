/* The interface through which the nodes of a task reach the outside world: the clock, alert topics, HTTP endpoints,
 * InfluxDB and autoscaling.
 *
 * The server implements it for live tasks (server/services.c). Tests, replays and backfills supply their own versions,
 * so the same nodes can run without side effects. In a cluster several members run a *replica* of each task. A *shared
 * call* is a request that only one replica makes, and whose response all of them use (base/daemon/shared_call.h).
 *
 * Threads: the functions may be called on any thread. Nodes call those that wait for a response from a background job
 * (jobs.h), and never on the task's worker. */
#ifndef KAP_STREAM_RUNTIME_SERVICES_H
#define KAP_STREAM_RUNTIME_SERVICES_H

#include "alerts/state/lifecycle/no_data.h"
#include "alerts/state/events/event.h"
#include "base/daemon/shared_call.h"
#include "base/data/result.h"
#include "lang/pipeline/graph.h"

struct kap_sideload_source; /* stream/nodes/sideload/sideload_source.h */
struct kap_node;
struct kap_retirements; /* alerts/state/lifecycle/retirements.h */

/* An HTTP request of a node. All pointers are borrowed until the call returns. */
struct kap_http_request {
    const char *method;
    struct kap_str url;
    struct kap_str body;
    /* Headers as "Name: value", terminated by NULL. */
    const char *const *headers;
    /* How long to wait for the response. A value of 0 selects the default of kap_services.http. */
    int64_t timeout_ns;
    /* The TLS certificate of the endpoint is not verified. */
    bool skip_verify;
    /* The request is cancelled when this flag becomes true. May be NULL. */
    const _Atomic bool *cancel;
};

/* The response to a kap_http_request, or the reason why there is none. */
struct kap_http_reply {
    int status;          /* The HTTP status, or 0 if there is no response, in which case `error` says why. */
    struct kap_str body; /* At most the first 1 MiB of the body. */
    const char *error;
    bool is_unreached; /* There is no status, and the request has not reached the endpoint. */
    bool is_cancelled; /* A stop of the task or the server has cancelled the request. */
};

struct kap_httppost_endpoint; /* alerts/notify/httppost.h */
struct kap_completion;        /* base/threads/completion.h */

/* Identifies a request, so that the replicas of a task recognize it as the same shared call. */
struct kap_request_origin {
    struct kap_str task;
    /* Names the node, the series and the time that the request is for. */
    struct kap_str name;
    /* Identifies one run of the node. Equal requests of one caller are each sent, while a later caller gets the earlier
     * responses. */
    uint64_t caller;
};

/* Points that an influxDBOut node writes to InfluxDB. A request may be passed in several parts. */
struct kap_influxdb_lines {
    /* The ID of the task that has produced the points. */
    struct kap_str task;
    /* The configured InfluxDB cluster, the parameters of the write, and the points in line protocol. */
    struct kap_str cluster, db, rp, consistency, precision, lines;
    /* The node's flush interval. Other replicas may pass the same points this much later. */
    int64_t flush_ns;
    /* The number of points, and the range of their times. */
    int64_t points, first_ns, last_ns;
    /* The database is to be created if it is missing, even if it was dropped after the task started. */
    bool create;
    /* More parts of the same request follow, with the same `completion`. */
    bool has_more_parts;
    /* No other replica of the task produces these points. */
    bool is_only_writer;
    /* Receives the result of the write. May be NULL. */
    struct kap_completion *completion;
};

/* A resource whose number of copies an autoscale node controls, such as a Kubernetes deployment. */
struct kap_scale_target {
    const char *service;            /* The section of the configuration: "kubernetes", "swarm" or "ec2". */
    struct kap_str cluster;         /* The ID of a cluster in that section. */
    struct kap_str namespace, kind; /* Used only for Kubernetes. */
    struct kap_str name;
};

/* The origin of a point that kapacitorLoopback writes. It lets a cluster distinguish equal points from one node, which
 * all count, from the copies that the node's replicas write. */
struct kap_loop_origin {
    uint32_t node;     /* A hash of the task's ID and the node's name. */
    uint64_t instance; /* A random number that differs each time the node is opened. */
    int64_t cause_ns;  /* No replica has produced the point before this time of the cluster. Is 0 if that is unknown. */
};

/* The environment of a running task. Each callback gets `ctx` as its first argument. */
struct kap_services {
    void *ctx;
    /* The clock that nodes read in place of the system's. */
    const struct kap_clock *clock;
    /* Values for the templates of alert messages. */
    struct kap_str hostname, server_id, cluster_id;
    /* The base URL for links from an alert to the web console. */
    struct kap_str console_url;
    /* The prefix of anonymous topics, which hold the handlers written in a script. It is "main" if this is empty. A
     * replay uses its ID. */
    struct kap_str scope;
    /* influxdb_write() keeps each part of a request safe at once, before the request is complete. */
    bool influxdb_keeps_parts;
    /* The clock runs as fast as data can be read, as in a backtest. Nodes must not send anything just because time has
     * passed. */
    bool is_fast_forward;
    /* alert_restore() also knows the events from before a crash. */
    bool alerts_are_stored;
    /* httpOut publishes its result only when it is woken for a client's request. Otherwise it publishes as the result
     * changes. */
    bool publish_on_request;

    /* Looks up the alert state with which a group of an alert node starts (kap_topics_restore_group()). Returns false
     * if there is none. */
    bool (*alert_restore)(void *ctx, const struct kap_alert_lookup *who, struct kap_event_state *ret);
    /* Passes an event to its topic. The service takes its own reference to `ev`. */
    void (*alert_collect)(void *ctx, struct kap_event *ev);
    /* Returns whether another alert inhibits the event. May be NULL. */
    bool (*alert_is_inhibited)(void *ctx, const struct kap_event *ev);
    /* Ends the alerts of a group that an alert node has deleted. `last_ns` is the time of the group's last event. It is
     * INT64_MIN if the node knows no open alert of the group, although an earlier run may have left one. `reason` is
     * the message of the recovery, or NULL for the default. The callback may be NULL. */
    void (*alert_end_group)(void *ctx, const struct kap_alert_lookup *who, int64_t last_ns, const char *reason);
    /* Passes a command to the alert table (alerts/state/table/table.h), after the events so far. May be NULL. */
    void (*alert_command)(void *ctx, struct kap_str command);
    /* Calls kap_topics_find_group_alerts() (alerts/state/lifecycle/no_data.h). May be NULL. */
    struct kap_group_alerts (*alert_find_group)(void *ctx, struct kap_str task, struct kap_str group);
    /* Calls kap_topics_each_inheritable() (alerts/state/lifecycle/succession.h). May be NULL. */
    void (*alert_each_inheritable)(void *ctx, const struct kap_alert_lookup *who,
                                   void (*fn)(void *arg, const struct kap_event *ev), void *arg);
    /* The hosts that users have retired. May be NULL. */
    struct kap_retirements *retirements;
    /* Counts the alerts that the alert table has ended without their nodes. When it changes, alert nodes compare their
     * levels with the table. May be NULL. */
    const _Atomic uint32_t *alert_end_count;
    /* Calls `fn` for each open alert that has labels and this name. `is_own` says whether the task is one of its
     * sources. Is NULL if this run of the task does not continue earlier alerts. */
    void (*alert_each_open)(void *ctx, struct kap_str task, struct kap_str name,
                            void (*fn)(void *arg, const struct kap_event *ev, bool is_own), void *arg);
    /* A worker calls this with `open` true before it processes a message, and with false afterwards. The events that
     * are collected in between may be passed on together. May be NULL. */
    void (*alert_bundle)(void *ctx, bool open);
    /* Returns the number of global handlers that the configuration adds to an alert node. Sets `*changes_only` if the
     * configuration limits the node to changes of the level. May be NULL. */
    size_t (*alert_globals)(void *ctx, const struct kap_graph_node *node, bool *changes_only);
    /* These two open and close the anonymous topic of an alert node. Its handlers are defined in `node`, and owned by
     * the graph. */
    enum kap_status (*alert_open)(void *ctx, struct kap_str topic, const struct kap_graph_node *node,
                                  struct kap_error *err);
    void (*alert_close)(void *ctx, struct kap_str topic, const struct kap_graph_node *node);
    /* Deletes a closed topic with its alert states, which are useless after a replay. May be NULL. */
    void (*alert_forget)(void *ctx, struct kap_str topic);

    /* Publishes a copy of the latest result of an httpOut node under tasks/ID/ENDPOINT. `ok` is false if the result
     * cannot be encoded ("json: unsupported value"). */
    void (*publish)(void *ctx, struct kap_str task, struct kap_str endpoint, struct kap_str json, bool ok);
    /* Removes that result when the task stops. */
    void (*unpublish)(void *ctx, struct kap_str task, struct kap_str endpoint);

    /* Writes a point into the server's own input, for kapacitorLoopback. Never waits. */
    enum kap_status (*loopback)(void *ctx, const struct kap_point *p, const struct kap_loop_origin *origin,
                                struct kap_error *err);

    /* Makes an HTTP request, and waits for the response up to the request's timeout, or 10 s if that is 0. Memory for
     * the response comes from `arena`. */
    void (*http)(void *ctx, const struct kap_http_request *req, struct kap_http_reply *ret, struct kap_arena *arena);
    /* Like http(), for a request with a side effect. It is a shared call: one replica sends it, and all get its status.
     * If this is NULL, nodes use http(). */
    void (*http_shared)(void *ctx, const struct kap_request_origin *origin, const struct kap_http_request *req,
                        struct kap_http_reply *ret, struct kap_arena *arena);
    /* Runs any other work as a shared call. Is NULL if there are no replicas. */
    enum kap_shared_call_outcome (*run_shared_call)(void *ctx, const struct kap_shared_call_spec *work,
                                                    struct kap_shared_call_result *ret);
    /* Returns the [[httppost]] endpoint with that name, or NULL if there is none. The result is valid until
     * shutdown. */
    const struct kap_httppost_endpoint *(*httppost_endpoint)(void *ctx, struct kap_str name);
    /* Replaces `*source`, which a starting sideload node has read from the folder `location`, if the cluster uses other
     * values. `*source` is NULL if the folder cannot be read. It blocks. Is NULL if there are no replicas. */
    void (*choose_sideload)(void *ctx, struct kap_str task, struct kap_str location,
                            struct kap_sideload_source **source);

    /* Queues points of influxDBOut. They are sent, and retried if necessary, in the background. */
    enum kap_status (*influxdb_write)(void *ctx, const struct kap_influxdb_lines *w, struct kap_error *err);
    /* Creates the database and retention policy of an influxDBOut node. */
    enum kap_status (*influxdb_create)(void *ctx, struct kap_str cluster, struct kap_str db, struct kap_str rp,
                                       struct kap_error *err);
    /* Fails unless the configuration has that InfluxDB cluster, or a default one if `cluster` is empty. May be NULL. */
    enum kap_status (*influxdb_check)(void *ctx, struct kap_str cluster, struct kap_error *err);

    /* These three serve the autoscale nodes. They check that a cluster is configured, read the current number of copies
     * of a target, and set that number. They wait for the response. */
    enum kap_status (*scale_check)(void *ctx, const char *service, struct kap_str cluster, struct kap_error *err);
    enum kap_status (*scale_get)(void *ctx, const struct kap_scale_target *what, int64_t *ret, struct kap_error *err);
    enum kap_status (*scale_set)(void *ctx, const struct kap_scale_target *what, int64_t copies, struct kap_error *err);
    /* Returns whether this member is the one, among those that run the task, that performs actions which must happen
     * only once. If this is NULL, it is. */
    bool (*is_responsible)(void *ctx, struct kap_str task);
};

#endif
