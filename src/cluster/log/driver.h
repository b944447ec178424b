/* The driver of the replicated log. That log (protocol/replicated_log/replog.h) is a state machine without I/O. The
 * driver owns it, exchanges its messages with the other members, and runs it when its timer is due.
 *
 * The log has three clients, each of which gives it callbacks of its own:
 * - cluster/input appends writes, and passes them to the tasks in the order of the log.
 * - cluster/side_effects appends the responses to the external calls of tasks.
 * - cluster/alerts appends alert events and the results of their deliveries. It also stores the part of the log that
 *   must survive a restart, so it is the client that opens the log.
 *
 * Ownership: the daemon owns the driver, which borrows its options. Threads: only the control loop, which is the event
 * loop of the main thread. */
#ifndef KAP_CLUSTER_LOG_DRIVER_H
#define KAP_CLUSTER_LOG_DRIVER_H

#include "base/daemon/liveness.h"
#include "base/threads/loop.h"
#include "cluster/membership/cluster.h"
#include "config/config.h"

struct kap_replog;
struct kap_replog_io;
struct kap_replog_driver;

struct kap_replog_driver_options {
    struct kap_loop *loop;
    const struct kap_clock *clock;
    const struct kap_config *config;
    const struct kap_identity *identity;
    /* Returns whether this member is known to be able to read the inputs that only the leader reads. May be NULL. */
    bool (*can_read_inputs)(void *ctx);
    void *ctx;
};

/* The work of a client that has to stay in order with the work of the log. */
struct kap_replog_hooks {
    /* Is called before each message of another member, so that the client can submit what it has queued. */
    void (*before_message)(void *ctx);
    /* Is called in each run of the driver, after the log. `has_ticked` says whether work of the log was due. Returns
     * the monotonic time at which the client needs the next run, or INT64_MAX. */
    int64_t (*after_run)(void *ctx, int64_t now_ns, bool has_ticked);
    void *ctx;
};

/* Creates a driver that has no log yet. */
struct kap_replog_driver *kap_replog_driver_new(const struct kap_replog_driver_options *opts);
/* Creates the log with the callbacks for alert events in `io`, and returns it. The driver adds the callbacks `send` and
 * `notice`, and keeps the ownership. Call it once, before the functions below. */
struct kap_replog *kap_replog_driver_open(struct kap_replog_driver *d, const struct kap_replog_io *io,
                                          const struct kap_replog_hooks *hooks);
/* Begins to run the log, and to send its messages to the members of `cluster`. */
void kap_replog_driver_start(struct kap_replog_driver *d, struct kap_cluster *cluster);

/* Returns the log, borrowed. Call kap_replog_driver_schedule_run() after passing it anything. */
struct kap_replog *kap_replog_driver_get_log(struct kap_replog_driver *d);
/* Schedules a run of the log and of the hook `after_run`. Several calls before that run cause only one. */
void kap_replog_driver_schedule_run(struct kap_replog_driver *d);
/* Passes the list of all members with their liveness to the log. */
void kap_replog_driver_set_members(struct kap_replog_driver *d, const struct kap_member_life *members, size_t n);
/* Passes a message of another member to the log. */
void kap_replog_driver_receive_message(struct kap_replog_driver *d, struct kap_str member, struct kap_str bytes);
/* Returns whether this member follows an impaired leader, and so may have to take over. Any thread may call this. */
bool kap_replog_driver_is_leader_impaired(const struct kap_replog_driver *d);

/* Stops running the log. Its clients can still read and save it. */
void kap_replog_driver_close(struct kap_replog_driver *d);
/* Frees the driver and the log. Call it after the control loop has run its last callbacks, and before the client
 * that has opened the log is freed. Accepts NULL. */
void kap_replog_driver_free(struct kap_replog_driver *d);

#endif
