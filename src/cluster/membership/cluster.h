/* The cluster as this process lives it: drives the cores of cluster/ (catalog, members, membership) with the RPC and gossip
 * sockets, the catalog's database and timers on the control loop.
 * Threads: the loop's, except where it is said. Ownership: owned by the daemon; options are borrowed until freed. */
#ifndef KAP_CLUSTER_MEMBERSHIP_CLUSTER_H
#define KAP_CLUSTER_MEMBERSHIP_CLUSTER_H

#include "base/members.h"
#include "base/stats.h"
#include "protocol/catalog/catalog.h"
#include "base/liveness.h"
#include "protocol/members/placement.h"
#include "config/config.h"
#include "base/loop.h"
#include "storage/identity.h"

struct kap_cluster;

struct kap_cluster_io {
    void *ctx;
    /* A definition changed, here or at another member; it can be read. */
    void (*definition_changed)(void *ctx, const struct kap_catalog_entry *e, bool local);
    /* Members, or how they live, changed. */
    void (*members_changed)(void *ctx, const struct kap_member_life *members, size_t n);
    void (*replog_message)(void *ctx, struct kap_str member, struct kap_str bytes);
    /* A call of another member's daemon; see cluster/membership/peers.h. */
    void (*peer_call)(void *ctx, struct kap_str member, uint64_t number, struct kap_str bytes);
    /* An operator asked for the removal of a member: what is to be done before. On the operator's thread. */
    void (*before_removal)(void *ctx, struct kap_str member);
    /* This member is being removed from its cluster: what the others have is theirs. Before members_changed. */
    void (*detached)(void *ctx);
    /* This member was removed from its cluster. */
    void (*removed)(void *ctx);
    /* This server has an admin, whose consent it takes to add it to another cluster. The loop's thread. */
    bool (*has_admin)(void *ctx);
    /* Its standing has become KAP_CLUSTER_WORKS. The loop's thread. */
    void (*began_work)(void *ctx);
    /* An older process at addr has the identity of this one: this one must end at once. */
    void (*replaced)(void *ctx, const char *addr);
    /* The server is to stop and start again. The loop's thread. */
    void (*restart)(void *ctx);
};

struct kap_cluster_options {
    struct kap_loop *loop;
    const struct kap_clock *clock;
    const struct kap_config *config;
    struct kap_identity *identity; /* its cluster ID follows the cluster's */
    const char *data_dir;
    struct kap_str hostname;
    bool has_lost_identity; /* set by kap_cluster_recover() */
};

/* Before anything else opens catalog.db: repairs it if it is damaged, and reports it if it is missing. */
enum kap_status kap_cluster_repair_catalog(const char *data_dir, bool *ret_has_lost_rows, struct kap_error *err);
/* Before the identity is used, which this may change: what a member needs to return after a loss. */
enum kap_status kap_cluster_recover(struct kap_cluster_options *opts, bool has_lost_rows, struct kap_error *err);
/* After that has refused the start of a single server: its lost definitions count as deleted. */
enum kap_status kap_cluster_accept_loss(const char *data_dir, struct kap_error *err);

enum kap_cluster_readiness {
    KAP_CLUSTER_WORKS,      /* as a member, or alone */
    KAP_CLUSTER_JOINS,      /* it has [cluster] join, and waits for the others or for their definitions */
    KAP_CLUSTER_INCOMPLETE, /* it has lost definitions, and waits for them */
    KAP_CLUSTER_EXCLUDED,   /* its cluster refuses it or has removed it: it runs no tasks */
};
/* Appends the reason unless it works; `why` may be NULL. Any thread; does not wait. */
enum kap_cluster_readiness kap_cluster_readiness(struct kap_cluster *c, struct kap_buf *why);

/* Opens the catalog and binds both ports; nothing is sent before kap_cluster_start(). */
enum kap_status kap_cluster_new(const struct kap_cluster_options *opts, const struct kap_cluster_io *io,
                                struct kap_cluster **ret, struct kap_error *err);
void kap_cluster_start(struct kap_cluster *c);
/* Reads the files of [rpc] tls-ca, tls-cert and tls-key again, for new connections. A failure changes nothing. */
enum kap_status kap_cluster_renew_certificate(struct kap_cluster *c, struct kap_error *err);
/* After io.removed(): the tasks that this member had in its cluster are disabled; what is enabled from here on runs. Any
 * thread. */
void kap_cluster_note_tasks_disabled(struct kap_cluster *c);
/* This member was removed, and its tasks are not disabled yet. They still process their backlog, but its former cluster makes
 * the outputs for those points. Any thread. */
bool kap_cluster_is_disabling_tasks(const struct kap_cluster *c);
/* Announces the leave and calls done(ctx) when the others know, or after a bounded time. */
void kap_cluster_leave(struct kap_cluster *c, void (*done)(void *ctx), void *ctx);
/* Closes sockets and timers, at once; the loop then runs until their handles are closed. */
void kap_cluster_close(struct kap_cluster *c);
void kap_cluster_free(struct kap_cluster *c); /* after the loop has drained; NULL is fine */

struct kap_catalog *kap_cluster_catalog(struct kap_cluster *c);
/* Writes a copy of the catalog's database, with all definitions, to a new file. Any thread but the loop's. */
enum kap_status kap_cluster_copy_definitions(struct kap_cluster *c, const char *path, struct kap_error *err);
/* After any input to the catalog from outside: carries out what follows from it. */
void kap_cluster_notify_change(struct kap_cluster *c);
/* A change that was given this token (kap_cluster_next_token()) is durable: on_done was set by the caller. */
uint64_t kap_cluster_next_token(struct kap_cluster *c);
void kap_cluster_on_durable(struct kap_cluster *c, void (*fn)(void *ctx, uint64_t token, enum kap_status status),
                            void *ctx);
/* The members that have all alert events, the one that delivers them first; for the API. */
void kap_cluster_set_alert_members(struct kap_cluster *c, const struct kap_str *ids, size_t n);
/* About alert events; may be lost. */
bool kap_cluster_send(struct kap_cluster *c, struct kap_str member, struct kap_str bytes);

/* A member is leaving and takes no tasks any more, or stays after all; "" is this one. The loop's thread. */
void kap_cluster_set_leaving(struct kap_cluster *c, struct kap_str member, bool is_leaving);
/* Does this member run a copy of the task? By [cluster] task-redundancy and the members that live. Any thread. */
bool kap_cluster_is_placed_here(struct kap_cluster *c, struct kap_str task);
bool kap_cluster_has_join(const struct kap_cluster *c); /* [cluster] join */
bool kap_cluster_is_self(const struct kap_cluster *c, struct kap_str member);
/* Its wall time is the median of the clocks of this member and the connected ones; of two, the earlier. It is not slewed, and goes
 * back a little with a delayed message. Called at the start; any thread may read the clock. */
const struct kap_clock *kap_cluster_get_median_clock(struct kap_cluster *c);
/* Where all tasks run, as this member sees it now: kap_placement_rank() and _copies() for one. Any thread. */
struct kap_placement kap_cluster_get_placement(struct kap_cluster *c);

/* Is it the API address of a member, "host:port", or the host of one? Any thread; does not wait. */
bool kap_cluster_has_api_address(void *cluster, struct kap_str address);
/* The same, of members that do not run. */
bool kap_cluster_is_down_at(struct kap_cluster *c, struct kap_str address);

void kap_cluster_stats(struct kap_cluster *c, struct kap_stat_writer *w); /* statistics; any thread but the loop's */

#endif
