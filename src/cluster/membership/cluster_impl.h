/* The fields of struct kap_cluster, and the functions that the files of cluster/membership share. cluster.h explains
 * the module, which connects the catalog (the replicated definitions) and the member list to the network and the disk.
 * A link is the RPC connection to another member. The placement says where each task runs, and the readiness whether
 * this server may accept data and run tasks. An observer takes part in gossip without being a member. Times are
 * monotonic, and everything belongs to the control loop unless a comment says otherwise. */
#ifndef KAP_CLUSTER_MEMBERSHIP_CLUSTER_IMPL_H
#define KAP_CLUSTER_MEMBERSHIP_CLUSTER_IMPL_H

#include "net/gossip/net.h"
#include "cluster/membership/cluster_api.h"
#include "protocol/members/member.h"
#include "net/rpc/net.h"
#include "net/rpc/tls.h"
#include "cluster/membership/cluster.h"
#include "storage/catalog_db.h"
#include "base/time/duration.h"
#include "base/threads/lock.h"

/* A link that times out sooner than this after it came up is short-lived. */
#define KAP_CLUSTER_STABLE_LINK_NS (15 * KAP_S)
/* The tag of gossip that carries the beacon of the replicated log, and the most tags of a member. */
#define KAP_CLUSTER_BEACON_TAG "log"
enum { KAP_CLUSTER_TAGS_MAX = 4 };

/* The state of the link to another listed member. */
struct kap_cluster_link {
    /* Resets and refusals since the link was last up. They suggest that the process has ended. */
    unsigned hard_failures;
    bool is_up;
    /* Gossip was notified that the member is unreachable, since the link was last up. */
    bool is_reported;
    /* Time since which the link has been down. */
    int64_t down_since_ns;
    /* Time at which the link last came up, and the number of short-lived links in a row before that. */
    int64_t up_since_ns;
    unsigned short_lives;
    /* When the link last timed out, the other members had stopped responding too. So the fault was at this member. */
    bool was_fault_here;
    /* What the replicated log has found out about the member. */
    enum kap_member_condition condition;
    /* The member is leaving, and gets no tasks. */
    bool is_leaving;
    /* Time at which the latest view of the replicated log with both members ended here, or 0. */
    int64_t left_view_ns;
    kap_uuid id;
    /* The address at which gossip has last seen the member alive, also before a restart. Its port is 0, and so is its
     * `n` if the address is unknown. */
    struct kap_swim_addr last_ip;
    /* The error of the latest connection if a certificate or key was refused, or else "". */
    char refusal[256];
};

/* The state of another member, as published for other threads. */
struct kap_cluster_other {
    kap_uuid id;
    /* Whether the member counts as running for placement, and whether its link is up. */
    bool is_alive, is_linked;
    /* The member is presumed dead, although gossip has not declared that yet. Others already do its work. */
    bool is_presumed_dead;
    /* Time by which its missing link is expected, or 0. */
    int64_t link_due_ns;
};

/* The most warnings that are logged in a minute, and the most addresses of [cluster] gossip-join that are used. */
enum { KAP_CLUSTER_WARNINGS_MAX = 32, KAP_CLUSTER_OBSERVERS_MAX = 32 };

/* A recently logged warning, which is remembered to limit repetitions. */
struct kap_cluster_logged {
    /* Hash of its text and of the peer. */
    uint64_t hash;
    int64_t at_ns;
};

/* The cached result of checking whether a Kapacitor server responds at an address of [cluster] gossip-join. */
struct kap_observer_check {
    int64_t at_ns; /* Time of the check, or 0 if there was none. */
    kap_uuid id;   /* The server's member ID, or "" if no Kapacitor server responded. */
    int rpc_port;
};

/* The stored state of a server after its removal, and the file in the data folder that has it (cluster_removal.c). */
#define KAP_REMOVAL_FILE "removed"
enum kap_cluster_removal { KAP_REMOVAL_NONE, KAP_REMOVAL_REMOVED, KAP_REMOVAL_REUSED };

/* The definitions that this server had before it took a new identity (cluster_recovery.c). */
struct kap_cluster_former {
    struct kap_arena *arena; /* Owns the strings of `entries`. NULL if there is no former catalog. */
    struct kap_catalog_entry *entries;
    size_t n, cap;
};

struct kap_cluster {
    struct kap_cluster_options opts;
    struct kap_cluster_io io;
    struct kap_catalog_db *db;
    struct kap_catalog *catalog;
    struct kap_members *members;
    /* NULL if RPC uses plain text. */
    struct kap_tls *tls;
    struct kap_join_tokens *join_tokens;
    struct kap_rpc_net *rpc;
    struct kap_gossip_net *gossip;
    /* Fires at the earliest deadline of the state machines and of the times below. */
    uv_timer_t timer;
    struct kap_clock median_clock;
    /* The addresses that this member announces. */
    struct kap_buf gossip_address, rpc_address, api_address;
    struct kap_cluster_link links[KAP_MEMBERS_MAX];
    size_t nlinks;
    /* This member is alone, or has had the same definitions as another member since it started or was added. */
    bool has_synced_definitions;
    /* The cluster generates its gossip keys. Otherwise they are configured, or gossip is not encrypted. */
    bool manages_keyring;
    /* This member is leaving, and gets no tasks. */
    bool is_leaving;
    /* This server is alone, and waits to join the servers of [cluster] join. */
    bool is_joining;
    /* Whether this member has lost definitions, and whether it has lost its key or ID (cluster_recovery.c). */
    bool is_incomplete, has_lost_identity;
    struct kap_cluster_former former;
    /* When this server started, by the monotonic clock. */
    int64_t created_ns;
    /* The readiness was KAP_CLUSTER_WORKS at the previous update. */
    bool was_working;
    /* Until this time, readiness waits for the definitions of all members. INT64_MAX until one member has been found to
     * have the same catalog as this one. */
    int64_t all_agree_at_ns;
    /* A cluster has called this empty server as its member, from `expected_by`. The call counts until
     * `expected_until_ns`, which is INT64_MAX if there was none. */
    char expected_by[KAP_IP_BYTES];
    int64_t expected_until_ns;
    /* Time at which our entry in the member list is written again, because a clone has overwritten it. INT64_MAX if
     * that is not due. */
    int64_t check_entry_at_ns;
    /* Whether this server was removed from its cluster, and whether an operator has put it to work since
     * (cluster_removal.c). Any thread may read it. */
    _Atomic enum kap_cluster_removal removal;
    /* This member was removed, and gets no tasks until those that it has are disabled. Any thread may read it. */
    _Atomic bool is_disabling_tasks;
    /* End of the grace period after this server's start. From then on, a member that has not been seen counts as gone.
     * INT64_MIN once that is handled. */
    int64_t grace_until_ns;
    /* The dirty flags are work for the next update: the member list or the gossip keys have changed, liveness has
     * changed, and `io.removed` is due. `is_update_posted` is set while that update waits in the loop's queue. */
    bool list_dirty, liveness_dirty, removed_dirty, is_update_posted, is_closed, is_started;
    /* Whether the links have been given the IP addresses in the file `members`, and whether that file is outdated. */
    bool has_loaded_ips, member_file_dirty;
    /* The most recent token that was given to a change of the catalog or to an operator's command. */
    uint64_t last_token;
    /* The function that kap_cluster_on_durable() has set. */
    void (*on_durable)(void *ctx, uint64_t token, enum kap_status status);
    void *on_durable_ctx;
    /* Number of the catalog's stores whose result has not arrived. */
    size_t running_stores;
    /* The value of our tag KAP_CLUSTER_BEACON_TAG, or empty if there is no such tag. */
    struct kap_buf beacon;
    /* The function that kap_cluster_on_beacon() has set. */
    void (*on_beacon)(void *ctx, struct kap_str member, struct kap_str bytes);
    void *on_beacon_ctx;
    /* The results of kap_cluster_get_condition() and kap_cluster_is_separated(). Any thread may read them. */
    _Atomic enum kap_member_condition condition;
    _Atomic bool is_separated;
    /* Gossip has been told to leave. New tags would announce this member as alive again. */
    bool has_begun_leave;
    struct kap_cluster_logged logged[KAP_CLUSTER_WARNINGS_MAX];
    /* The callback of kap_cluster_leave(), while the leave is in progress. */
    void (*on_left)(void *ctx);
    void *on_left_ctx;
    /* The operators' add and remove commands that are in progress. */
    struct kap_cluster_command *commands;
    kap_mutex lock;
    /* Signalled when a command has finished. Used with `lock`. */
    pthread_cond_t finished;
    /* --- Published for other threads, and guarded by `lock` --- */
    /* May be read without the lock. */
    _Atomic enum kap_cluster_readiness readiness;
    /* The reason why the readiness is not KAP_CLUSTER_WORKS, or "". */
    char why_waiting[1024];
    kap_uuid cluster_id;
    struct kap_placement placement;
    struct kap_median_bounds median_bounds;
    struct kap_cluster_other others[KAP_MEMBERS_MAX];
    size_t nothers;
    /* The members that have all alert events. The first one in the list delivers them. */
    kap_uuid alert_members[KAP_MEMBERS_MAX];
    size_t nalert_members;
    /* Indexed like the addresses in [cluster] gossip-join. */
    struct kap_observer_check observer_checks[KAP_CLUSTER_OBSERVERS_MAX];
    /* The value of [cluster] task-redundancy. */
    size_t task_redundancy;
    /* The API addresses of all members, under each of their host names. Each item is "+host:port ", with '-' instead of
     * '+' if the member does not run. */
    struct kap_buf api_addresses;
};

/* Posts an update to the loop, which runs due timers and handles the dirty flags after the current callback has
 * returned. Call it after any change. */
void kap_cluster_schedule_update(struct kap_cluster *c);
/* Returns what gossip knows of a member, or NULL if it has not seen the member since this server started. */
static inline const struct kap_swim_member *kap_cluster_find_in_gossip(const struct kap_cluster *c, const char *id)
{
    return kap_swim_find(kap_gossip_core(c->gossip), kap_str(id));
}
/* Returns true if this warning about a peer may be logged. That is allowed once a minute, for at most
 * KAP_CLUSTER_WARNINGS_MAX different warnings, so that a flood of messages does not fill the server's log. */
bool kap_cluster_may_log(struct kap_cluster *c, const char *text, struct kap_str peer);
/* Returns the link to a member, or NULL if it is this member or is not listed. */
struct kap_cluster_link *kap_cluster_find_link(struct kap_cluster *c, struct kap_str id);
/* Returns the status of another member: "alive", "suspect", "failed", "leaving" or "left". */
const char *kap_cluster_get_member_status(const struct kap_cluster *c, const struct kap_member_info *m);
/* If gossip sees a member to which there is no link yet, as after a server's start or a partition, returns the time by
 * which the link should be up. Returns 0 if it is up, or is not expected. */
int64_t kap_cluster_get_link_deadline(struct kap_cluster *c, const char *id);
/* Evaluates the liveness of another member from gossip and its link (base/daemon/liveness.h). */
struct kap_member_life kap_cluster_get_liveness(struct kap_cluster *c, const char *member);
/* --- cluster_readiness.c --- */
/* Sets the initial readiness. */
void kap_cluster_init_readiness(struct kap_cluster *c);
/* Advances joining by configuration, and evaluates the readiness again. Calls `io.began_work` when the server begins to
 * work. */
void kap_cluster_update_readiness(struct kap_cluster *c);
/* Makes a server with [cluster] join wait for its cluster's definitions, after its cluster ID has changed. */
void kap_cluster_await_definitions(struct kap_cluster *c);
/* Implements kap_rpc_net_io.mistaken_for_member. An empty server is not ready while such calls arrive. */
void kap_cluster_note_expected_as_member(void *cluster, const char *caller_ip);
/* Returns true if the catalog has anything besides members and gossip keys. */
bool kap_cluster_has_definitions(const struct kap_cluster *c);

/* --- cluster_consent.c --- */
/* Implements `permits_add` of struct kap_members_io. */
bool kap_cluster_permits_add(void *cluster, const struct kap_join_parties *join, struct kap_str proof, uint64_t call);
/* Records the other members as former ones. Call it when the cluster ID changes, before the member list does. */
void kap_cluster_remember_members(const struct kap_cluster *c);
/* --- cluster_removal.c --- */
/* Loads the stored state. Call it once the member list is loaded. */
void kap_cluster_load_removal(struct kap_cluster *c);
/* Enters and stores the state "removed". */
void kap_cluster_begin_removal(struct kap_cluster *c);
/* Does the same if a server of [cluster] join reports a removal of which this server has no record. */
void kap_cluster_adopt_reported_removal(struct kap_cluster *c);
/* Ends the state if this change, which was made on this server, puts it to work. */
void kap_cluster_note_own_definition(struct kap_cluster *c, const struct kap_catalog_entry *e);
/* --- cluster_recovery.c --- */
/* Loads `former` from catalog.db.former, if that file exists. */
enum kap_status kap_cluster_read_former(struct kap_cluster *c, struct kap_error *err);
/* Frees `former`. */
void kap_cluster_forget_former(struct kap_cluster *c);
/* Restarts the server with a new identity, because the process at `address` has its ID. Returns false if that decision
 * cannot be stored. */
bool kap_cluster_renew_identity(void *cluster, struct kap_str address);
/* Ends the recovery from a loss once the server works. It uses its former definitions if it has received no others. */
void kap_cluster_end_recovery(struct kap_cluster *c);
/* --- cluster_join.c --- */
bool kap_cluster_is_gone(void *cluster, const char *member); /* Returns true if a listed member is known not to run. */
/* Fills in the settings and callbacks for joining by configuration. */
void kap_cluster_join_setup(const struct kap_cluster *c, struct kap_members_config *config, struct kap_members_io *io);
/* Returns true if two versions of a definition differ only in their times and history. */
bool kap_cluster_is_same_definition(const struct kap_catalog_entry *a, const struct kap_catalog_entry *b);
/* Calls `fn` with a message for each address of [cluster] gossip-join at which a Kapacitor server outside this cluster
 * responds. `may_pass` would mark a transient fault, and is always false. It makes HTTP requests, less often with
 * `is_periodic`. Any thread but the loop's. */
void kap_cluster_check_observers(struct kap_cluster *c, bool is_periodic,
                                 void (*fn)(void *ctx, const char *text, bool may_pass), void *ctx);
/* --- cluster_catalog.c --- */
/* Opens catalog.db, and loads the catalog from it. */
enum kap_status kap_cluster_open_catalog(struct kap_cluster *c, struct kap_error *err);
/* Returns true if the JSON definition of a task has the status "enabled". */
bool kap_cluster_is_task_enabled(struct kap_str task);
/* --- cluster_address.c --- */
/* Returns which addresses the operator has set, as bits of enum kap_member_fixed. */
unsigned kap_cluster_fixed_addresses(const struct kap_cluster *c);
/* Copies our addresses from the member list into the RPC hello and the gossip tags. */
void kap_cluster_announce_addresses(struct kap_cluster *c);
/* Rebuilds `api_addresses`. The caller holds the lock. */
void kap_cluster_note_api_addresses(struct kap_cluster *c);
/* Learns from a new link at which IP address `member` reaches us, and corrects our entry if it has an IP address that
 * this machine no longer has. */
void kap_cluster_learn_own_address(struct kap_cluster *c, struct kap_str member);
/* Remembers the IP address at which gossip sees a member, and passes it to RPC. */
void kap_cluster_note_member_ip(struct kap_cluster *c, const struct kap_swim_member *seen);
/* Gives gossip the addresses of all members and observers, and gives gossip and RPC the members' last IP addresses.
 * Those work even if a name is outdated or does not resolve. Call it after the links have been rebuilt. */
void kap_cluster_pass_addresses(struct kap_cluster *c);
/* Writes the membership and the members' last IP addresses to the file `members`. */
void kap_cluster_save_member_file(struct kap_cluster *c);
/* --- cluster_conditions.c --- */
/* Passes the beacon in a member's tags to the replicated log. Returns false if the member has none. */
bool kap_cluster_read_beacon(struct kap_cluster *c, const struct kap_swim_member *from);
/* --- cluster_gossip.c --- */
/* Announces this member's tags, which have its addresses and its beacon, after one of them has changed. */
void kap_cluster_announce_tags(struct kap_cluster *c);
/* Reads the gossip settings, and binds the gossip port. */
enum kap_status kap_cluster_open_gossip(struct kap_cluster *c, struct kap_error *err);
/* Passes the current keys to gossip, and enables or disables it. Call it after a change of members or keys. */
void kap_cluster_update_gossip(struct kap_cluster *c);
/* Returns true, and logs a warning, if the server may use any free port after the default port of `section` has failed
 * with `err`. A server that was not set up for a cluster must start although another one on this machine uses that
 * port. A member of a cluster, and a server that has this section in its configuration, must not change its port. */
bool kap_cluster_may_use_any_port(struct kap_cluster *c, const char *section, const struct kap_error *err);
/* Returns ":PORT" for a TCP port that is free at the moment, allocated in `arena`. */
struct kap_str kap_cluster_find_free_port(struct kap_arena *arena);

/* Passes the result of an operator's command to the thread that waits for it. It implements kap_members_io.finished, in
 * cluster_api.c. */
void kap_cluster_command_finished(void *ctx, uint64_t token, enum kap_status status, struct kap_str member,
                                  const struct kap_error *err);

#endif
