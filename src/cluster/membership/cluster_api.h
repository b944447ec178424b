/* Shows and changes the members of the cluster (cluster_api.c), and reports their state (cluster_status.c).
 * Threads: any but the loop's. Ownership: what a callback gets is borrowed for the call. */
#ifndef KAP_CLUSTER_MEMBERSHIP_CLUSTER_API_H
#define KAP_CLUSTER_MEMBERSHIP_CLUSTER_API_H

#include "base/error.h"
#include "base/str.h"
#include "base/uuid.h"

struct kap_buf;
struct kap_cluster;
struct kap_json; /* base/json.h */

struct kap_listed_member {
    struct kap_str id, gossip_address, rpc_address, api_address, roles, status; /* roles: "worker"; status: "alive" */
    struct kap_str fingerprint; /* of its public key; empty: keys mean nothing here */
};

struct kap_listed_observer {
    struct kap_str name, gossip_address, status; /* status: "alive" */
};

enum { KAP_JOIN_TOKEN_SIZE = 40 };

/* Calls fn for each member, in the order in which they were added: the same everywhere. */
void kap_cluster_each_member(struct kap_cluster *c, void (*fn)(void *ctx, const struct kap_listed_member *m),
                             void *ctx);
bool kap_cluster_is_initialized(struct kap_cluster *c);
void kap_cluster_get_ids(struct kap_cluster *c, kap_uuid cluster_id, kap_uuid server_id);
/* May wait for the other side. `fingerprint` of the key that must answer, empty: any; `join_token` of a member that has an
 * admin, else empty; ret_id: the member's. KAP_EINVAL 400, KAP_ENOTFOUND 404, KAP_ESTATE 409, others 500. */
enum kap_status kap_cluster_add_member(struct kap_cluster *c, struct kap_str rpc_address, struct kap_str fingerprint,
                                       struct kap_str join_token, kap_uuid ret_id, struct kap_error *err);
/* KAP_OK with a text in err: the member is removed, but was not informed yet; the text says why. */
enum kap_status kap_cluster_remove_member(struct kap_cluster *c, struct kap_str member_id, struct kap_error *err);
/* What gossips with the cluster and is no member. */
void kap_cluster_each_observer(struct kap_cluster *c, void (*fn)(void *ctx, const struct kap_listed_observer *o),
                               void *ctx);
/* Both return the number of IDs in `ret`. The members that accept the events of a topic, the one that delivers them
 * first; and those that run a task. */
size_t kap_cluster_list_topic_members(struct kap_cluster *c, struct kap_str topic, kap_uuid *ret, size_t max);
size_t kap_cluster_list_task_members(struct kap_cluster *c, struct kap_str task, kap_uuid *ret, size_t max);
/* How this member finds the others: members of the object that is open. */
void kap_cluster_write_status(struct kap_cluster *c, struct kap_json *j);
struct kap_cluster_check {
    bool may_be_transient;   /* one of the problems may occur for a moment without a fault */
    int64_t clock_spread_ns; /* the clocks of two members differ by so much at most */
};
/* Raises the problems (base/problems.h) of members and of joining. A periodic check rarely calls the observers. */
struct kap_cluster_check kap_cluster_raise_problems(struct kap_cluster *c, bool is_periodic);
int kap_cluster_get_rpc_port(struct kap_cluster *c); /* of this member; any thread */
/* What is to be known where definitions are changed: a clock that is off. False: nothing. */
bool kap_cluster_get_clock_warning(struct kap_cluster *c, char *ret, size_t size);
/* The keys of gossip, in the clear: members of the object that is open. */
void kap_cluster_write_gossip_keys(struct kap_cluster *c, struct kap_json *j);
/* Begins a rotation; gossip_keys shows its progress. KAP_ESTATE: this cluster's keys are not its own. */
enum kap_status kap_cluster_rotate_gossip_key(struct kap_cluster *c, struct kap_error *err);
bool kap_cluster_has_removed(struct kap_cluster *c, struct kap_str member_id); /* from this cluster */
/* A new token with which another cluster may add this server. */
void kap_cluster_make_join_token(struct kap_cluster *c, char ret[KAP_JOIN_TOKEN_SIZE]);

#endif
