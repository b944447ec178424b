/* The parts of struct kap_cluster, for the files that implement it. */
#ifndef KAP_CLUSTER_MEMBERSHIP_CLUSTER_IMPL_H
#define KAP_CLUSTER_MEMBERSHIP_CLUSTER_IMPL_H

#include "net/gossip/net.h"
#include "cluster/membership/cluster_api.h"
#include "protocol/members/member.h"
#include "net/rpc/net.h"
#include "net/rpc/tls.h"
#include "cluster/membership/cluster.h"
#include "storage/catalog_db.h"
#include "base/lock.h"

/* What is known of the RPC link to a member. */
struct kap_cluster_link {
    unsigned hard_failures; /* resets and refusals since it was up: the process is probably gone */
    bool is_up;
    bool is_reported;      /* to gossip, since it was up */
    int64_t down_since_ns; /* since when it is not up, by the monotonic clock */
    bool is_leaving;       /* takes no tasks any more */
    kap_uuid id;
    char refusal[256]; /* the latest connection failed because of a certificate or a key; "": it did not */
};

struct kap_cluster_other { /* another member, for other threads */
    kap_uuid id;
    bool is_alive, is_linked;
    bool is_presumed_dead; /* dead, on good evidence: others do its work already */
    int64_t link_due_ns;   /* see kap_cluster_get_link_deadline() */
};

enum { KAP_CLUSTER_WARNINGS_MAX = 32, KAP_CLUSTER_OBSERVERS_MAX = 32 /* addresses of gossip-join */ };

/* A warning about a peer, so that it is not repeated all the time. */
struct kap_cluster_logged {
    uint64_t hash;
    int64_t at_ns;
};

/* An address of gossip-join, and the Kapacitor server that answers there. */
struct kap_observer_check {
    int64_t at_ns; /* it was asked; 0: never */
    kap_uuid id;   /* "": there is none */
    int rpc_port;
};

/* The definitions that this server had under its former identity. */
struct kap_cluster_former {
    struct kap_arena *arena; /* NULL: there are none */
    struct kap_catalog_entry *entries;
    size_t n, cap;
};

struct kap_cluster {
    struct kap_cluster_options opts;
    struct kap_cluster_io io;
    struct kap_catalog_db *db;
    struct kap_catalog *catalog;
    struct kap_members *members;
    struct kap_tls *tls; /* NULL: plain text */
    struct kap_join_tokens *join_tokens;
    struct kap_rpc_net *rpc;
    struct kap_gossip_net *gossip;
    uv_timer_t timer;
    struct kap_clock median_clock;
    struct kap_buf gossip_address, rpc_address, api_address;
    struct kap_cluster_link links[KAP_MEMBERS_MAX];
    size_t nlinks;
    bool
        has_synced_definitions; /* we had the same definitions as another member since we started or were added; or are alone */
    bool manages_keyring; /* the cluster makes its gossip keys; else they are configured, or none are wanted */
    bool is_leaving;      /* this member takes no tasks any more */
    bool is_joining;      /* it is alone, and is to join the servers of [cluster] join */
    bool is_incomplete, has_lost_identity; /* see cluster_recovery.c */
    struct kap_cluster_former former;
    bool was_working;
    int64_t all_agree_at_ns; /* until then it waits for the definitions of all members; INT64_MAX: of the first one */
    int64_t
        check_entry_at_ns; /* our entry in the list is looked at: another process may have written it; INT64_MAX: no */
    _Atomic bool
        is_disabling_tasks; /* it was removed and is alone: no place for tasks until those it has are disabled */
    int64_t grace_until_ns; /* from then on, a member that was not heard counts as gone */
    bool list_dirty, liveness_dirty, removed_dirty, is_update_posted, is_closed, is_started;
    uint64_t last_token;
    void (*on_durable)(void *ctx, uint64_t token, enum kap_status status);
    void *on_durable_ctx;
    struct kap_cluster_logged logged[KAP_CLUSTER_WARNINGS_MAX];
    void (*on_left)(void *ctx);
    void *on_left_ctx;
    struct kap_cluster_command *commands; /* of operators, waiting */
    kap_mutex lock;
    pthread_cond_t finished;
    /* For other threads, guarded by the lock. */
    _Atomic enum kap_cluster_readiness readiness; /* may be read without the lock */
    char why_waiting[1024];
    kap_uuid cluster_id;
    struct kap_placement placement;
    struct kap_median_bounds median_bounds;
    struct kap_cluster_other others[KAP_MEMBERS_MAX];
    size_t nothers;
    kap_uuid alert_members[KAP_MEMBERS_MAX]; /* that accept alert events; the first one delivers them */
    size_t nalert_members;
    struct kap_observer_check observer_checks[KAP_CLUSTER_OBSERVERS_MAX]; /* by their place in gossip-join */
    size_t task_redundancy;                                               /* [cluster] task-redundancy */
    struct kap_buf
        api_addresses; /* of all members, by each of their names: "+host:port ", with '-' if it does not run */
};

/* Something changed: what follows from it is done once the present callback is over. */
void kap_cluster_schedule_update(struct kap_cluster *c);
/* What gossip knows of a member; NULL: nothing since our start. */
static inline const struct kap_swim_member *kap_cluster_find_in_gossip(const struct kap_cluster *c, const char *id)
{
    return kap_swim_find(kap_gossip_core(c->gossip), kap_str(id));
}
/* May a warning about this peer be logged? Once a minute for each peer, and for at most KAP_CLUSTER_WARNINGS_MAX of them,
 * so that a flood of messages does not fill the log. */
bool kap_cluster_may_log(struct kap_cluster *c, const char *text, struct kap_str peer);
struct kap_cluster_link *kap_cluster_find_link(struct kap_cluster *c, struct kap_str id); /* NULL: not listed */
/* "alive", "suspect", "failed", "leaving", "left"; of another member. */
const char *kap_cluster_get_member_status(const struct kap_cluster *c, const struct kap_member_info *m);
/* Gossip sees the member and there is no RPC connection to it yet, as after a start or a cut: when it should be there. 0: it is
 * there, or there is no reason to expect it. */
int64_t kap_cluster_get_link_deadline(struct kap_cluster *c, const char *id);
struct kap_member_life kap_cluster_get_liveness(struct kap_cluster *c, const char *member);
/* cluster_readiness.c */
void kap_cluster_init_readiness(struct kap_cluster *c);
void kap_cluster_update_readiness(struct kap_cluster *c);
void kap_cluster_await_definitions(struct kap_cluster *c);
bool kap_cluster_has_definitions(const struct kap_cluster *c);
/* cluster_recovery.c */
enum kap_status kap_cluster_read_former(struct kap_cluster *c, struct kap_error *err);
void kap_cluster_forget_former(struct kap_cluster *c);
bool kap_cluster_renew_identity(void *cluster, struct kap_str address); /* see struct kap_members_io */
void kap_cluster_save_member_list(struct kap_cluster *c);
void kap_cluster_end_recovery(struct kap_cluster *c); /* the server works */
/* cluster_join.c */
bool kap_cluster_is_gone(void *cluster, const char *member); /* it is known not to run */
void kap_cluster_join_setup(const struct kap_cluster *c, struct kap_members_config *config, struct kap_members_io *io);
/* Do two versions of a definition differ only in their times and history? */
bool kap_cluster_is_same_definition(const struct kap_catalog_entry *a, const struct kap_catalog_entry *b);
/* Addresses of gossip-join where members of no or another cluster answer. Any thread but the loop's. */
void kap_cluster_check_observers(struct kap_cluster *c, bool is_periodic,
                                 void (*fn)(void *ctx, const char *text, bool may_pass), void *ctx);
/* cluster_catalog.c */
enum kap_status kap_cluster_open_catalog(struct kap_cluster *c, struct kap_error *err);
/* cluster_address.c: where others reach this member */
unsigned kap_cluster_fixed_addresses(const struct kap_cluster *c); /* enum kap_member_fixed */
/* Puts what the list says of us into hello and gossip. */
void kap_cluster_announce_addresses(struct kap_cluster *c);
/* For kap_cluster_has_api_address(); with the lock held. */
void kap_cluster_note_api_addresses(struct kap_cluster *c);
/* A link is up: the other side knows where it reaches us. */
void kap_cluster_learn_own_address(struct kap_cluster *c, struct kap_str member);
/* Gossip knows where a member is, also when its name does not resolve here. */
void kap_cluster_hint_address(struct kap_cluster *c, const struct kap_swim_member *seen);
/* cluster_gossip.c */
size_t kap_cluster_gossip_tags(const struct kap_cluster *c, struct kap_wire_tag ret[3]);
enum kap_status kap_cluster_open_gossip(struct kap_cluster *c, struct kap_error *err);
void kap_cluster_update_gossip(struct kap_cluster *c); /* after a change of members or keys */
/* A server that was not set up for a cluster must start although another one on this machine uses the default port:
 * it then takes any free one. A member of a cluster, and a server with a configured port, must use that port. */
bool kap_cluster_may_use_any_port(struct kap_cluster *c, const char *section, const struct kap_error *err);
/* ":PORT" of a port that is free for TCP now. */
struct kap_str kap_cluster_find_free_port(struct kap_arena *arena);

/* kap_members_io.finished, for commands of operators (cluster_api.c). */
void kap_cluster_command_finished(void *ctx, uint64_t token, enum kap_status status, struct kap_str member,
                                  const struct kap_error *err);

#endif
