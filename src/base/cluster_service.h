/* The cluster, for the layers that stand before it: the API and the inputs show and change it through these functions.
 * cluster/membership implements them. Ownership: what a callback gets is borrowed for the call. */
#ifndef KAP_BASE_CLUSTER_SERVICE_H
#define KAP_BASE_CLUSTER_SERVICE_H

#include "base/error.h"
#include "base/str.h"
#include "base/uuid.h"

struct kap_json; /* base/json.h */

struct kap_listed_member {
    struct kap_str id, gossip_address, rpc_address, api_address, roles, status; /* roles: "worker"; status: "alive" */
    struct kap_str fingerprint; /* of its public key; empty: keys mean nothing here */
};

struct kap_listed_observer {
    struct kap_str name, gossip_address, status; /* status: "alive" */
};

enum { KAP_JOIN_TOKEN_SIZE = 40 };
struct kap_cluster_service {
    void *ctx;
    /* Calls fn for each member, in the order in which they were added: the same everywhere. */
    void (*members)(void *ctx, void (*fn)(void *fn_ctx, const struct kap_listed_member *m), void *fn_ctx);
    bool (*initialized)(void *ctx);
    void (*ids)(void *ctx, kap_uuid cluster_id, kap_uuid server_id);
    /* May wait for the other side. `fingerprint` of the key that must answer, empty: any; `join_token` of a member that has an
     * admin, else empty; ret_id: the member's. KAP_EINVAL 400, KAP_ENOTFOUND 404, KAP_ESTATE 409, others 500. */
    enum kap_status (*add)(void *ctx, struct kap_str rpc_address, struct kap_str fingerprint, struct kap_str join_token,
                           kap_uuid ret_id, struct kap_error *err);
    /* KAP_OK with a text in err: the member is removed, but was not informed yet; the text says why. */
    enum kap_status (*remove)(void *ctx, struct kap_str member_id, struct kap_error *err);
    /* What gossips with the cluster and is no member. */
    void (*observers)(void *ctx, void (*fn)(void *fn_ctx, const struct kap_listed_observer *o), void *fn_ctx);
    /* Both return the number of IDs in `ret`. The members that accept the events of a topic, the one that delivers them
     * first; and those that run a task. */
    size_t (*topic_members)(void *ctx, struct kap_str topic, kap_uuid *ret, size_t max);
    size_t (*task_members)(void *ctx, struct kap_str task, kap_uuid *ret, size_t max);
    /* How this member finds the others: members of the object that is open. */
    void (*status)(void *ctx, struct kap_json *j);
    /* Problems that an operator should check, a sentence each: `own`, those of this member, else those that it sees
     * at the others. `may_pass`: it may occur for a moment without a fault. */
    void (*problems)(void *ctx, bool own, void (*fn)(void *fn_ctx, const char *text, bool may_pass), void *fn_ctx);
    int (*rpc_port)(void *ctx); /* of this member; any thread */
    /* What is to be known where definitions are changed: a clock that is off. False: nothing. */
    bool (*clock_warning)(void *ctx, char *ret, size_t size);
    /* The keys of gossip, in the clear: members of the object that is open. */
    void (*gossip_keys)(void *ctx, struct kap_json *j);
    /* Begins a rotation; gossip_keys shows its progress. KAP_ESTATE: this cluster's keys are not its own. */
    enum kap_status (*rotate_gossip_key)(void *ctx, struct kap_error *err);
    bool (*was_removed)(void *ctx, struct kap_str member_id); /* from this cluster */
    /* A new token with which another cluster may add this server. */
    void (*join_token)(void *ctx, char ret[KAP_JOIN_TOKEN_SIZE]);
};

#endif
