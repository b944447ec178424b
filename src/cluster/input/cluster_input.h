/* The cluster input gives the tasks of all members the same points in the same order, so that all replicas of a task
 * (its copies on several members) compute the same results.
 *
 * Each write (writes.h) becomes an entry of the replicated log (protocol/replicated_log/input.h), which a leader orders
 * for all members. On every member a thread reads the entries, leaves out copies of points that the cluster has already
 * had (dedup_window.h), and passes the other points to the engine. The points of a server without other members bypass
 * the replicated log (direct_writes.h).
 *
 * Ownership: the daemon owns the object, which borrows its options. Threads: as each function says. The control loop is
 * the event loop of the main thread. */
#ifndef KAP_CLUSTER_INPUT_CLUSTER_INPUT_H
#define KAP_CLUSTER_INPUT_CLUSTER_INPUT_H

#include "cluster/log/driver.h"
#include "cluster/input/writes.h"
#include "cluster/transfer/transfer.h"
#include "config/definitions/definitions.h"

struct kap_cluster_input;

struct kap_cluster_input_options {
    /* The ID of this member. */
    const char *self;
    struct kap_loop *loop;
    struct kap_peers *peers;
    struct kap_replog_driver *replog_driver;
    struct kap_engine *engine;
    /* The service that decides which member writes to InfluxDB. The cluster input reports to it whether this member is
     * on the majority side of a network partition. */
    struct kap_standby_service *standby;
    /* The services that the nodes of tasks use. They are needed to reload the sources of sideload nodes. */
    const struct kap_services *services;
    const char *data_dir;
    /* The input log, which keeps recent points on disk, or NULL if there is none. */
    struct kap_input_log *log;
    /* Whether to store the responses to the requests of tasks, such as those of httpPost, in the input log. After a
     * crash, tasks can then tell which requests they still have to make. Set it only with [alert] persist-topics, as
     * alerts would otherwise be sent again. */
    bool stores_responses;
    /* Number of replicas of each task, or 0 if tasks run on all members. */
    int64_t task_redundancy;
    struct kap_definitions *definitions;
    /* This member's clock, and the median of the clocks of all members. */
    const struct kap_clock *clock, *median_clock;
};

/* Creates the cluster input. `*ret` is set even on failure, and must then be closed and freed as usual. */
enum kap_status kap_cluster_input_new(const struct kap_cluster_input_options *options, struct kap_cluster_input **ret,
                                      struct kap_error *err);
/* Connects to the replicated log, and starts the thread. Call it on the control loop's thread before any input
 * arrives. */
enum kap_status kap_cluster_input_start(struct kap_cluster_input *input, struct kap_transfer *state_transfer,
                                        struct kap_error *err);
/* Waits up to a second for the commit of the writes so far, and then ends the thread. No entry reaches the engine
 * afterwards. It blocks, so call it on another thread than the control loop's, unless that loop is not running. */
void kap_cluster_input_stop(struct kap_cluster_input *input);
/* Refuses all further writes, and those that are waiting. Call it on the control loop's thread. */
void kap_cluster_input_refuse_writes(struct kap_cluster_input *input);
/* Refuses all writes, and disconnects from the replicated log. Call it on the control loop's thread. Accepts NULL. */
void kap_cluster_input_close(struct kap_cluster_input *input);
/* Frees the object at once. Call it only after the control loop has run all calls that the object has posted. Accepts
 * NULL. */
void kap_cluster_input_free(struct kap_cluster_input *input);

/* Sets the list of all members with their liveness. Call it on the control loop's thread, before the replicated log
 * gets the same list. */
void kap_cluster_input_set_members(struct kap_cluster_input *input, const struct kap_member_life *members, size_t n);

/* --- Functions for any thread --- */
/* Returns the callbacks by which the state transfer, which moves tasks between members, uses the cluster input. */
struct kap_transfer_feed kap_cluster_input_get_feed(struct kap_cluster_input *input);
/* Returns true if this member has others, and since the server started has never had all the input that they have. The
 * reason is then appended to `why`. */
bool kap_cluster_input_is_not_ready(struct kap_cluster_input *input, struct kap_buf *why);
/* Returns true if this member has all input of its view, and has not joined a view after `wall_ns`. */
bool kap_cluster_input_is_in_sync_since(const struct kap_cluster_input *input, int64_t wall_ns);
/* Returns true if this member is in a minority, and so refuses the writes to databases with forwarding. It waits for
 * the control loop. */
bool kap_cluster_input_refuses_forwarded(struct kap_cluster_input *input);
/* Writes the counters of writes, copies and missed input, under the name "kapacitor_forwarding". */
void kap_cluster_input_write_stats(struct kap_cluster_input *input, struct kap_stat_writer *w);

#endif
