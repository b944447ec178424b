/* Internal structs and functions for joining by configuration, by which the servers in [cluster] join form a cluster
 * without an operator. These files implement it:
 * - member_join.c: the rules, and the side of a server that asks to be added.
 * - member_seeds.c: finding out which server responds at each address.
 * - member_join_status.c: telling operators why servers have not joined.
 * - member_joiners.c: the side of a server that adds others.
 *
 * A seed is an address in [cluster] join. In a round, this server sends a WHO call (who are you?) to the seeds and
 * collects the responses. A joiner is a server that has asked this one to add it, with a JOIN call. All times are
 * monotonic. */
#ifndef KAP_PROTOCOL_MEMBERS_MEMBER_JOIN_IMPL_H
#define KAP_PROTOCOL_MEMBERS_MEMBER_JOIN_IMPL_H

#include "base/time/duration.h"
#include "protocol/members/member_impl.h"
#include "protocol/catalog/outline.h"

#define JOIN_ROUND_NS KAP_S         /* Interval between rounds while this server is alone and has just started. */
#define JOIN_SETTLE_NS (10 * KAP_S) /* Time within which all servers are expected to become one cluster. */

/* A seed, and what the server there said in its latest response. */
struct join_seed {
    char *address;
    /* Why no server responded, or NULL. */
    char *failure;
    /* Why that server refused our JOIN call, or we refused its call. May be NULL. */
    char *refusal;
    /* A server responded in the latest round, so the fields below are current. */
    bool has_responded;
    /* The server is another process with our ID. */
    bool is_copy;
    /* Whether the server has definitions, is about to form a new cluster, and has removed us from its cluster. */
    bool has_definitions, is_forming, has_removed_us;
    /* Number of members in its cluster, including itself. */
    uint32_t nmembers;
    kap_uuid id, cluster_id;
    /* Its public key, as the connection proved it. */
    struct kap_buf key;
    /* Time since which it has been seen outside our cluster. 0 if it is in our cluster, or does not respond. */
    int64_t outside_since_ns;
};

/* A server that has asked to be added, and waits for the response. */
struct joiner {
    struct joiner *next;
    struct kap_member_info info; /* Its strings are owned. The key is the one that its connection has proved. */
    uint64_t call;               /* Its JOIN call. */
    uint64_t token;              /* Token of the add, or 0 if that has not begun. */
};

/* The state of joining by configuration. */
struct join {
    struct join_seed *seeds;
    size_t n;
    /* The join token derived from the shared secret (join_token.h), or "" if there is no secret. */
    char secret[KAP_JOIN_SECRET_LEN + 1];
    /* Certificates of the operator's CA prove who belongs to the cluster. */
    bool has_ca;
    /* Times of the latest tick, the first tick, and the next round. The last is 0 until a round has ended. */
    int64_t now_ns, started_ns, round_at_ns;
    /* Number of seeds whose response this round still awaits. */
    size_t npending;
    /* A joiner arrived after this round began, so another round must follow at once. */
    bool must_repeat_round;
    /* The process is ending or restarting, and takes no further part in joining. */
    bool is_stopped;
    /* Our JOIN call waits for its response. */
    bool is_requesting;
    /* ID of the server to which we sent our latest JOIN call. */
    kap_uuid requested_id;
    /* With a CA, that server may add us until this time. */
    int64_t requested_until_ns;
    /* Why this server must not work alone, or NULL if it may. */
    char *exclusion;
    /* Number of consecutive times that a cluster has refused us. */
    unsigned refusals;
    /* Time since which no cluster has responded at a seed, or 0 if one does. */
    int64_t no_cluster_since_ns;
    /* Counter for the tokens of the joiners' adds. */
    uint64_t last_token;
    struct joiner *joiners;
};

/* --- member_seeds.c --- */

/* Returns how definitions are hashed for comparison with those of another server. */
struct kap_outline_hasher join_get_hasher(const struct kap_members *m);
/* Returns true if at least one seed is not known to be this server itself. */
bool join_has_other_seeds(const struct kap_members *m);
/* Returns true if a seed has our RPC address, or this very process has responded there. */
bool join_is_self(const struct kap_members *m, const struct join_seed *p);
/* Returns true if a server has responded at the seed, and it is not in our cluster, was not removed from it, and is no
 * copy of this server. */
bool join_is_outsider(const struct kap_members *m, const struct join_seed *p);
/* Returns true if a listed member is known not to run. */
bool join_is_gone(const struct kap_members *m, const struct kap_member_info *info);
/* Returns true if servers must join `a` rather than `b`. The criteria are, in this order: the larger cluster, the lower
 * cluster ID among clusters of several members, having definitions, and the lower member ID. All servers come to the
 * same result. */
bool join_is_preferred(const struct join_seed *a, const struct join_seed *b);
/* Describes this server as a seed, for join_is_preferred(). */
struct join_seed join_make_own_seed(const struct kap_members *m);
/* Returns the seed at which the server with this ID has responded, or NULL. */
struct join_seed *join_find_seed(const struct kap_members *m, struct kap_str id);
/* Replaces the owned string `*to` by a copy of `text`, which may be NULL. */
void join_set_text(char **to, const char *text);
/* Sends a WHO call to each seed except our own address and those of running members. join_end_round() follows when all
 * calls have ended. */
void join_begin_round(struct kap_members *m);

/* --- member_join.c --- */

/* Acts on the responses of a round, for example by asking a server to add us, and schedules the next round. */
void join_end_round(struct kap_members *m);
/* Returns true if this server may join others, or add them, without an operator. A server with an admin needs a shared
 * secret or a CA for that, because joining merges the users, and only an admin may decide who becomes admin. */
bool join_is_permitted(const struct kap_members *m);
/* Reports a normal event about a member through `io.event`. */
void join_report_event(const struct kap_members *m, const char *member, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

/* --- member_joiners.c --- */

/* Frees a joiner, without responding to its call or removing it from `joiners`. */
void join_joiner_free(struct joiner *w);
/* Begins to add all waiting joiners, or refuses them if no cluster may be formed. If this server is alone, a whole
 * round must have passed since they asked. */
void join_add_joiners(struct kap_members *m);
/* Removes each member that no longer runs, if a member that was added later has its address. */
void join_drop_duplicate_addresses(struct kap_members *m);

#endif
