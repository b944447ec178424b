/* The functions by which the HTTP API shows and changes the members of the cluster (cluster_api.c), and reports its
 * state (cluster_status.c). cluster.h explains the cluster itself.
 *
 * Threads: any but the control loop's, as most of these functions run their work on that loop and wait for it.
 * Ownership: the arguments of a callback are valid only during the call. */
#ifndef KAP_CLUSTER_MEMBERSHIP_CLUSTER_API_H
#define KAP_CLUSTER_MEMBERSHIP_CLUSTER_API_H

#include "base/error.h"
#include "base/numbers/uuid.h"
#include "base/text/str.h"

struct kap_buf;
struct kap_cluster;
struct kap_json; /* Defined in base/encoding/json.h. */

/* A member as the API shows it. */
struct kap_listed_member {
    /* `roles` is "worker". `status` is "alive", "suspect", "failed", "leaving" or "left". */
    struct kap_str id, gossip_address, rpc_address, api_address, roles, status;
    /* Fingerprint of its public key. Empty with a CA or plain text. */
    struct kap_str fingerprint;
};

/* An observer: a process, such as a Serf agent, that takes part in gossip without being a member. */
struct kap_listed_observer {
    struct kap_str name, gossip_address, status; /* `status` has the same values as for a member. */
};

/* Size of a join token, including the terminating NUL. */
enum { KAP_JOIN_TOKEN_SIZE = 40 };

/* Calls `fn` for each member, in the order in which they were added. That order is the same on all members. */
void kap_cluster_each_member(struct kap_cluster *c, void (*fn)(void *ctx, const struct kap_listed_member *m),
                             void *ctx);
/* Returns true if the cluster has more than one member. */
bool kap_cluster_is_initialized(struct kap_cluster *c);
/* Writes the ID of the cluster to `cluster_id`, and that of this server to `server_id`. Any thread. */
void kap_cluster_get_ids(struct kap_cluster *c, kap_uuid cluster_id, kap_uuid server_id);
/* Adds the server at `rpc_address`, waits for the result, and writes the server's member ID to `ret_id`. Its key must
 * have `fingerprint`, unless that is empty. `join_token` comes from kap_cluster_make_join_token() on that server. It is
 * needed if the server has an admin or a shared secret, and is empty otherwise. The API turns KAP_EINVAL into status
 * 400, KAP_ENOTFOUND into 404, KAP_ESTATE into 409, and other errors into 500. */
enum kap_status kap_cluster_add_member(struct kap_cluster *c, struct kap_str rpc_address, struct kap_str fingerprint,
                                       struct kap_str join_token, kap_uuid ret_id, struct kap_error *err);
/* Lets a member transfer its tasks, removes it, and waits for the result. `err` must not be NULL: KAP_OK with a text in
 * it means that the member is removed but could not be informed yet, and the text says why. */
enum kap_status kap_cluster_remove_member(struct kap_cluster *c, struct kap_str member_id, struct kap_error *err);
/* Calls `fn` for each observer. `fn` runs on the control loop. */
void kap_cluster_each_observer(struct kap_cluster *c, void (*fn)(void *ctx, const struct kap_listed_observer *o),
                               void *ctx);
/* Writes the IDs of at most `max` members that accept the events of a topic, and returns their number. The first one in
 * the list delivers the events. The result is the same for all topics. */
size_t kap_cluster_list_topic_members(struct kap_cluster *c, struct kap_str topic, kap_uuid *ret, size_t max);
/* Writes the IDs of at most `max` members that run a task, and returns their number. Members that are presumed dead are
 * left out. */
size_t kap_cluster_list_task_members(struct kap_cluster *c, struct kap_str task, kap_uuid *ret, size_t max);
/* Writes the state of the cluster as this member sees it, as fields of the JSON object that is open in `j`. */
void kap_cluster_write_status(struct kap_cluster *c, struct kap_json *j);
/* Further results of kap_cluster_raise_problems(). */
struct kap_cluster_check {
    bool may_be_transient;   /* One of the problems may also occur briefly without a fault. */
    int64_t clock_spread_ns; /* The largest difference between the clocks of two members. */
};
/* Checks the members, their clocks and [cluster] join, and raises a problem (base/daemon/problems.h) for each fault.
 * With `is_periodic`, the observers are contacted only rarely. */
struct kap_cluster_check kap_cluster_raise_problems(struct kap_cluster *c, bool is_periodic);
int kap_cluster_get_rpc_port(struct kap_cluster *c); /* Returns the RPC port of this member. Any thread. */
/* Writes a warning for users who change definitions, if this member's clock is wrong or differs from that of the only
 * other member. Returns false if there is no warning. */
bool kap_cluster_get_clock_warning(struct kap_cluster *c, char *ret, size_t size);
/* Writes the gossip keys in the clear, as fields of the JSON object that is open in `j`. */
void kap_cluster_write_gossip_keys(struct kap_cluster *c, struct kap_json *j);
/* Begins a rotation of the gossip key, whose progress kap_cluster_write_gossip_keys() shows. Returns KAP_ESTATE if this
 * member is alone, or the cluster does not generate its own keys. */
enum kap_status kap_cluster_rotate_gossip_key(struct kap_cluster *c, struct kap_error *err);
/* Returns true if this member ID was removed from the cluster. */
bool kap_cluster_has_removed(struct kap_cluster *c, struct kap_str member_id);
/* Creates a join token, and writes it to `ret`. The token is an admin's permission for another cluster to add this
 * server. */
void kap_cluster_make_join_token(struct kap_cluster *c, char ret[KAP_JOIN_TOKEN_SIZE]);

#endif
