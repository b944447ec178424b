/* This server's membership in a cluster. struct kap_cluster owns the RPC and gossip sockets, the catalog's database and
 * a timer. With them it drives the state machines of the catalog (protocol/catalog) and of the member list
 * (protocol/members). The catalog is replicated to all members, and holds the definitions: tasks, handlers, silences,
 * users and so on. From gossip and the RPC connections the cluster derives which members are alive, and from that the
 * placement, which says on which members each task runs. Every server has one; a single server is a cluster of one.
 *
 * The RPC connections also carry the messages of the replicated log (protocol/replicated_log). That log is separate
 * from the catalog: its leader, one of the members, puts writes and alert events in one order for all members.
 *
 * The daemon (server/daemon.c) creates and owns the cluster, and receives its events through struct kap_cluster_io.
 * cluster_api.h has the functions for the HTTP API.
 *
 * Threads: functions and callbacks run on the control loop, unless their comment says otherwise. Ownership: what the
 * options point to must outlive the cluster. */
#ifndef KAP_CLUSTER_MEMBERSHIP_CLUSTER_H
#define KAP_CLUSTER_MEMBERSHIP_CLUSTER_H

#include "base/daemon/members.h"
#include "base/daemon/stats.h"
#include "protocol/catalog/catalog.h"
#include "base/daemon/liveness.h"
#include "protocol/members/placement.h"
#include "config/config.h"
#include "base/threads/loop.h"
#include "storage/identity.h"

struct kap_cluster;
struct kap_cluster_clock;

/* The callbacks by which the cluster informs the rest of the server. */
struct kap_cluster_io {
    void *ctx;
    /* A definition has changed, and can be read already. `local` is true if this member made the change. */
    void (*definition_changed)(void *ctx, const struct kap_catalog_entry *e, bool local);
    /* The member list or the liveness of a member has changed. `members[0]` is this member. */
    void (*members_changed)(void *ctx, const struct kap_member_life *members, size_t n);
    /* A message of the replicated log has arrived from another member. */
    void (*replog_message)(void *ctx, struct kap_str member, struct kap_str bytes);
    /* A call from another member has arrived, for cluster/membership/peers.h. `number` identifies it in the
     * response. */
    void (*peer_call)(void *ctx, struct kap_str member, uint64_t number, struct kap_str bytes);
    /* An operator has asked to remove a member, which should first transfer its tasks. Runs on the thread of the
     * operator's request. */
    void (*before_removal)(void *ctx, struct kap_str member);
    /* This member has just been removed, and must leave the pending work of its former cluster to the others. Called
     * before `members_changed` and `removed`. */
    void (*detached)(void *ctx);
    /* This member was removed from its cluster. The server must disable its tasks, and then call
     * kap_cluster_note_tasks_disabled(). */
    void (*removed)(void *ctx);
    /* An operator has put this removed server to work. It must forget the alerts of its former cluster. Called before
     * `definition_changed`. */
    void (*reused)(void *ctx);
    /* Returns true if this server has an admin. Another cluster then needs a join token, the admin's permission, to add
     * it. */
    bool (*has_admin)(void *ctx);
    /* The readiness has become KAP_CLUSTER_WORKS. */
    void (*began_work)(void *ctx);
    /* An older process at `addr` has the same identity as this process. This process must exit at once. */
    void (*replaced)(void *ctx, const char *addr);
    /* The server must stop and start again. */
    void (*restart)(void *ctx);
};

struct kap_cluster_options {
    struct kap_loop *loop;
    const struct kap_clock *clock;
    const struct kap_config *config;
    /* The cluster updates the cluster ID in it. */
    struct kap_identity *identity;
    const char *data_dir;
    struct kap_str hostname;
    /* The server has lost its ID or key, so the other members refuse it. Set by kap_cluster_recover(). */
    bool has_lost_identity;
    /* The cluster keeps this clock (cluster_clock.h) up to date. May be NULL. */
    struct kap_cluster_clock *cluster_clock;
};

/* Repairs catalog.db if it is damaged. A missing file is not an error, but is reported as damage, except at the
 * server's first start or after a change of identity. `ret_has_lost_rows` is set if definitions may be lost. Call it
 * before anything else opens that file. */
enum kap_status kap_cluster_repair_catalog(const char *data_dir, bool *ret_has_lost_rows, struct kap_error *err);
/* Prepares the data folder so that a member can return after it has lost its catalog, key or ID (cluster_recovery.c).
 * `has_lost_rows` is the result of kap_cluster_repair_catalog(). This may change `opts->identity`, so call it before
 * the identity is used. Returns KAP_ESTATE if a single server has lost definitions. */
enum kap_status kap_cluster_recover(struct kap_cluster_options *opts, bool has_lost_rows, struct kap_error *err);
/* Lets a single server start again after kap_cluster_recover() has refused it. Its lost definitions then count as
 * deleted. Implements `kapacitord accept-loss`. */
enum kap_status kap_cluster_accept_loss(const char *data_dir, struct kap_error *err);

/* Whether this server may accept data and run tasks. */
enum kap_cluster_readiness {
    KAP_CLUSTER_WORKS,      /* The server works, as a member or alone. */
    KAP_CLUSTER_JOINS,      /* The server has [cluster] join, and waits for the others or for their definitions. */
    KAP_CLUSTER_INCOMPLETE, /* The server has lost definitions, and waits for them from the other members. */
    /* The server must not work alone, and runs no tasks: it was removed, or the cluster of [cluster] join refuses it,
     * or it has lost its key or ID, or its ID is a copy of another server's, or it is empty and a cluster calls it as
     * its member. */
    KAP_CLUSTER_EXCLUDED,
};
/* Returns the readiness. Unless that is KAP_CLUSTER_WORKS, it appends the reason to `why`, which may be NULL. Any
 * thread; does not wait for the loop. */
enum kap_cluster_readiness kap_cluster_readiness(struct kap_cluster *c, struct kap_buf *why);

/* Opens the catalog, and binds the RPC and gossip ports. Nothing is sent before kap_cluster_start(). `*ret` is set even
 * on failure, and the caller must close and free it. */
enum kap_status kap_cluster_new(const struct kap_cluster_options *opts, const struct kap_cluster_io *io,
                                struct kap_cluster **ret, struct kap_error *err);
/* Begins to contact the other members, and to report changes through the callbacks. */
void kap_cluster_start(struct kap_cluster *c);
/* Reads the files of [rpc] tls-ca, tls-cert and tls-key again, for new connections. A failure changes nothing. Does
 * nothing if tls-ca is not set. */
enum kap_status kap_cluster_renew_certificate(struct kap_cluster *c, struct kap_error *err);
/* Returns true if this server was removed from its cluster, and has neither joined one nor been put to work since
 * (cluster_removal.c). It must send nothing then. Any thread. */
bool kap_cluster_is_removed(const struct kap_cluster *c);
/* Reports that this member shares a view with another one, and so has the alerts of its cluster. That ends the state
 * "removed". */
void kap_cluster_note_joined(struct kap_cluster *c);
/* Reports after `io.removed` that the tasks from the former cluster are disabled. Tasks that are enabled from then on
 * run again. Any thread. */
void kap_cluster_note_tasks_disabled(struct kap_cluster *c);
/* Returns true if this member was removed, and its tasks are not disabled yet. They still process their backlog, but
 * the former cluster sends the alerts and writes that result from those points. Any thread. */
bool kap_cluster_is_disabling_tasks(const struct kap_cluster *c);
/* Announces by gossip that this member is shutting down; it stays in the member list. Calls `done` when the others
 * know, or after a bounded time. */
void kap_cluster_leave(struct kap_cluster *c, void (*done)(void *ctx), void *ctx);
/* Closes the sockets and the timer. The loop must then run until their handles are closed. */
void kap_cluster_close(struct kap_cluster *c);
/* Call it after kap_cluster_close(), when the loop has drained. Accepts NULL. */
void kap_cluster_free(struct kap_cluster *c);

/* Returns the catalog, borrowed. Call kap_cluster_notify_change() after changing it. */
struct kap_catalog *kap_cluster_catalog(struct kap_cluster *c);
/* Writes a copy of the catalog's database, with all definitions, to a new file. Any thread but the loop's. */
enum kap_status kap_cluster_copy_definitions(struct kap_cluster *c, const char *path, struct kap_error *err);
/* Schedules the work that follows from a change of the catalog by another module, such as restarting the timer. */
void kap_cluster_notify_change(struct kap_cluster *c);
/* Returns a new token, a number that identifies one call of kap_catalog_put() or kap_catalog_drop() in its result. */
uint64_t kap_cluster_next_token(struct kap_cluster *c);
/* Sets the one function that receives the result of each change with a token, once the change is durable or refused. */
void kap_cluster_on_durable(struct kap_cluster *c, void (*fn)(void *ctx, uint64_t token, enum kap_status status),
                            void *ctx);
/* Stores which members have all alert events, for the API's threads to read. The first one in the list is the leader of
 * the replicated log, which delivers the events. */
void kap_cluster_set_alert_members(struct kap_cluster *c, const struct kap_str *ids, size_t n);
/* Sends a message of the replicated log to a member. Returns false if it could not be sent. Even a message that was
 * sent may be lost. */
bool kap_cluster_send(struct kap_cluster *c, struct kap_str member, struct kap_str bytes);

/* Announces the beacon of the replicated log (protocol/replicated_log/health.h) by gossip, if it has changed. */
void kap_cluster_set_beacon(struct kap_cluster *c, struct kap_str bytes);
/* Sets the one function that receives the beacons of the members. It must not call the cluster. */
void kap_cluster_on_beacon(struct kap_cluster *c, void (*fn)(void *ctx, struct kap_str member, struct kap_str bytes),
                           void *ctx);
/* Sets the conditions that the replicated log has found. All members that are not in the list are well. */
void kap_cluster_set_unwell_members(struct kap_cluster *c, const struct kap_unwell_member *unwell, size_t n);
/* Returns the condition of this member. It is ready only if it is well. Any thread. */
enum kap_member_condition kap_cluster_get_condition(const struct kap_cluster *c);
/* Returns whether other members are known to send alerts without this one. Any thread. */
bool kap_cluster_is_separated(const struct kap_cluster *c);

/* Marks a member as leaving, so that placement gives it no tasks unless all running members are leaving, or revokes
 * that mark. An empty `member` means this one. */
void kap_cluster_set_leaving(struct kap_cluster *c, struct kap_str member, bool is_leaving);
/* Returns true if this member is one of those that are to run the task, according to [cluster] task-redundancy and the
 * running members. Any thread. */
bool kap_cluster_is_placed_here(struct kap_cluster *c, struct kap_str task);
bool kap_cluster_has_join(const struct kap_cluster *c); /* Returns true if [cluster] join lists any address. */
/* Returns true if `member` is the ID of this server. */
bool kap_cluster_is_self(const struct kap_cluster *c, struct kap_str member);
/* Returns a clock whose wall time is the median of the clocks of this member and the connected ones; of two, the
 * earlier. It is not slewed, and goes back a little when a message is delayed. The first call initializes the clock, so
 * make it before other threads use the cluster. Any thread may then read the clock. */
const struct kap_clock *kap_cluster_get_median_clock(struct kap_cluster *c);
/* Returns a copy of the current placement, which says where each task runs. Any thread. */
struct kap_placement kap_cluster_get_placement(struct kap_cluster *c);

/* Returns true if `address` is the API address of a member, as "host:port" or just the host. The hosts of the member's
 * RPC and gossip addresses count too. `cluster` is a struct kap_cluster. Any thread; does not wait for the loop. */
bool kap_cluster_has_api_address(void *cluster, struct kap_str address);
/* Like kap_cluster_has_api_address(), but true only if no member with that address is running. */
bool kap_cluster_is_down_at(struct kap_cluster *c, struct kap_str address);

/* Writes the statistics of members, catalog, RPC and gossip. Any thread but the loop's. */
void kap_cluster_stats(struct kap_cluster *c, struct kap_stat_writer *w);

#endif
