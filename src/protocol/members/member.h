/* The members of the cluster: the identity of this one, adding and removing members. A sans-I/O state machine over
 * the catalog, which contains the list of members (kind MEMBER) and sends every change to all.
 *
 * State. Alone, a member is uninitialized, with a cluster ID of its own. `add` first asks the other side, which
 * refuses if it belongs to another cluster with other members. Then it lists the member and has it adopt the
 * cluster ID. A listed member that missed this is informed at its next hello. `remove` turns the entry into a
 * permanent tombstone. The removed member learns this at once or when it returns, and becomes a cluster of one with
 * a new cluster ID. The last member keeps the cluster ID.
 *
 * Keys. Each entry contains the member's public key, as the adding member's connection saw it, so members that were
 * added by different ones trust each other. A listed ID with another key is refused. An unknown key may do one
 * thing: add a member that is alone (trust on first use; both sides show fingerprints, and the operator may require
 * one). A server with an admin can be added only with a join token. Without own keys (certificates of a CA, or
 * plain text) keys are not checked.
 *
 * Addresses. A member does not know under which name or address others reach it ("localhost", a name that is
 * 127.0.1.1 on its own machine, one of several interfaces). So when a member is added, each side calls the other
 * one under the address that it announces. If that fails, the address that the operator typed, or the source
 * address of the call, is listed instead, and the member adopts it. It stays until the member's configuration
 * changes, and is determined again when the member is added again.
 *
 * Joining by configuration ([cluster] join). Equal lists of addresses on all servers make one cluster of them. Each
 * server that is alone asks the addresses who is there, and asks the one that leads to add it, as an operator would.
 * member_join.c has the rules.
 *
 * Gossip keys. The first add creates the cluster's key ring, every add passes it on, every removal rotates it.
 *
 * Inputs: kap_members_add/remove (an operator), _request (a call of a peer), _answer (to ours), _hello, _changed
 * (the catalog's). Outputs through struct kap_members_io. Ownership: arguments are copied, results of look-ups are
 * borrowed until the next input. Threads: one at a time. */
#ifndef KAP_PROTOCOL_MEMBERS_MEMBER_H
#define KAP_PROTOCOL_MEMBERS_MEMBER_H

#include "protocol/catalog/catalog.h"
#include "protocol/members/join_token.h"
#include "net/rpc/rpc.h"
#include "base/members.h"

struct kap_members;

struct kap_member_info {
    kap_uuid id;
    struct kap_str gossip_address, rpc_address, api_address; /* "serverA:9090" */
    struct kap_str roles;                                    /* "worker" */
    struct kap_str hostname;
    struct kap_str key;     /* public, see net/rpc/tls.h; empty: keys mean nothing here */
    struct kap_str machine; /* what its machine calls itself; others may know it by that */
    unsigned fixed;         /* enum kap_member_fixed: the operator advertises these addresses */
    struct kap_str
        configured_addresses; /* what the addresses were in its configuration when they were found out; see below */
};
enum kap_member_fixed { KAP_FIXED_GOSSIP = 1, KAP_FIXED_RPC = 2, KAP_FIXED_API = 4 };

struct kap_members_io {
    /* Calls the RPC service (channel KAP_RPC_MEMBER) at an address; the answer is passed to kap_members_handle_response().
     * Only the owner of this public key may get it; empty: anyone. */
    void (*call)(void *ctx, struct kap_str address, struct kap_str key, struct kap_str bytes, uint64_t token);
    /* Answers kap_members_handle_call(), then or later. */
    void (*reply)(void *ctx, uint64_t call, struct kap_str bytes);
    /* The IP address that a call came from, "" when it is not known; may be NULL. */
    struct kap_str (*get_caller_ip)(void *ctx, uint64_t call);
    /* The operator's add or remove with this token is complete; err is set if it failed. With KAP_OK it says why a
     * removed member was not informed yet. `member`: the member concerned, empty if not known. */
    void (*finished)(void *ctx, uint64_t token, enum kap_status status, struct kap_str member,
                     const struct kap_error *err);
    /* This member has a new cluster ID: store it (cluster.id) before anything else is sent. */
    void (*set_cluster_id)(void *ctx, struct kap_str cluster_id);
    /* The list of members, or whether there is a cluster, changed: gossip, links and placement follow.
     */
    void (*list_changed)(void *ctx);
    /* This member was removed from its cluster: tasks are to be disabled. `by`: who said so. */
    void (*removed)(void *ctx, struct kap_str by);
    void (*notice)(void *ctx, const char *text, struct kap_str member);
    void *ctx;
    /* Does this server let itself be added to another cluster? `proof`: what the caller has of its consent. NULL:
     * always, unless there is a shared secret. */
    bool (*permits_add)(void *ctx, const struct kap_join_parties *join, struct kap_str proof);
    /* Is it known that this member does not run any more? NULL: never. */
    bool (*is_gone)(void *ctx, const char *member);
    /* What is no fault; may be NULL. */
    void (*event)(void *ctx, const char *text, struct kap_str member);
    /* See protocol/catalog/outline.h; NULL: all of the blob counts. */
    uint64_t (*hash_contents)(void *ctx, const struct kap_catalog_entry *e);
    /* This server is alone, and a process at that address has its ID: it is to start again with a new identity. False: it cannot. */
    bool (*renew_identity)(void *ctx, struct kap_str address);
};

/* [cluster] join */
struct kap_members_join {
    const struct kap_str *addresses; /* RPC addresses; our own may be among them */
    size_t n;
    struct kap_str secret; /* that all members have; empty: none */
    bool has_ca;           /* certificates prove who belongs to the cluster */
};

struct kap_members_config {
    struct kap_member_info self;
    struct kap_str cluster_id;
    struct kap_catalog *catalog; /* borrowed; loaded already */
    struct kap_random *random;   /* for fresh cluster IDs and gossip keys; NULL: the system's */
    bool manages_keyring;        /* the cluster makes its own gossip keys, see protocol/members/keyring.h */
    struct kap_members_join join;
};

struct kap_members *kap_members_new(const struct kap_members_config *config, const struct kap_members_io *io);
void kap_members_free(struct kap_members *m);
/* At start, after new, and whenever our own entry may say something else: writes it if so, and announces the list. */
void kap_members_start(struct kap_members *m);
/* After a change of the list: an entry about us that another member wrote becomes our own, which shows that we have joined. */
void kap_members_claim_own_entry(struct kap_members *m);

const char *kap_members_cluster_id(const struct kap_members *m);
const char *kap_members_self(const struct kap_members *m);
bool kap_members_is_initialized(const struct kap_members *m); /* more than one member is listed */
/* Listed members: ourselves first, then by the time at which they were added. */
size_t kap_members_count(const struct kap_members *m);
const struct kap_member_info *kap_members_at(const struct kap_members *m, size_t i);
const struct kap_member_info *kap_members_find(const struct kap_members *m, struct kap_str id); /* NULL */
/* Their places in the order in which all members show them: that of the adds. */
void kap_members_get_order(const struct kap_members *m, size_t ret[KAP_MEMBERS_MAX]);

/* `token` comes back in io.finished, also for errors found at once. `fingerprint`: that the key of the member
 * must have; empty: the first key that answers is trusted. */
void kap_members_add(struct kap_members *m, struct kap_str rpc_address, struct kap_str fingerprint, uint64_t token);
/* The same for a member whose admin has to consent: with a join token of it (protocol/members/join_token.h). */
void kap_members_add_with_token(struct kap_members *m, struct kap_str rpc_address, struct kap_str fingerprint,
                                struct kap_str join_token, uint64_t token);
void kap_members_remove(struct kap_members *m, struct kap_str id, uint64_t token);
/* This machine has a new IP address: it replaces the old one in the entries that others have. */
void kap_members_set_own_ip(struct kap_members *m, struct kap_str ip);

/* A call on channel KAP_RPC_MEMBER; `from` is the caller's member ID as its hello gave it, `key` its public
 * key as the connection proved it. */
void kap_members_handle_call(struct kap_members *m, struct kap_str from, struct kap_str key, uint64_t call,
                             struct kap_str bytes);
/* status KAP_OK: `bytes` is the answer and `key` that of who gave it; else err says what happened. */
void kap_members_handle_response(struct kap_members *m, uint64_t token, enum kap_status status, struct kap_str key,
                                 struct kap_str bytes, const struct kap_error *err);
/* ---- joining by configuration ---- */

/* To be called when it is due: at kap_members_deadline(), INT64_MAX for never. Times are those of a monotonic clock. */
void kap_members_tick(struct kap_members *m, int64_t now_ns);
int64_t kap_members_deadline(const struct kap_members *m);
void kap_members_stop_joining(struct kap_members *m); /* this process ends: no more calls */
/* This server is alone, was started just now, and will probably join others. */
bool kap_members_is_joining(const struct kap_members *m, int64_t now_ns);
/* Why this server must not work alone: a cluster of `join` refuses it, or has removed it. NULL: it may. */
const char *kap_members_get_exclusion(const struct kap_members *m);
/* Why the servers that `join` names are not one cluster. `may_pass`: it may be so by itself, soon. */
void kap_members_each_join_problem(const struct kap_members *m, int64_t now_ns,
                                   void (*fn)(void *ctx, const char *text, bool may_pass), void *ctx);

/* Forward io.changed of the catalog for kind MEMBER. */
void kap_members_handle_change(struct kap_members *m, const struct kap_catalog_entry *e);

/* A peer's identity from its hello, and its public key as proved by the connection. Repeats the message about its
 * adoption or removal if necessary. */
enum kap_rpc_welcome kap_members_handle_hello(struct kap_members *m, struct kap_str id, struct kap_str cluster_id,
                                              struct kap_str rpc_address, struct kap_str key);

#endif
