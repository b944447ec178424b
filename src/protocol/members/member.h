/* The member list of a cluster, and the protocol that adds and removes members. This module is a state machine without
 * I/O, driven by cluster/membership/cluster.c. It keeps the list in the catalog (protocol/catalog/catalog.h), which
 * replicates it. The list says who belongs to the cluster, not who is running.
 *
 * Adding. A server that is alone has a cluster ID of its own. To add it, a member first sends it a PREPARE call, which
 * it refuses if it belongs to another cluster with several members. The adder then lists it and sends ADOPT, on which
 * it takes over the cluster ID. If it misses that call, the call is repeated at its next hello, the first message on an
 * RPC connection.
 *
 * Removing. The member's entry becomes a permanent tombstone. The removed member learns this at once or when it
 * returns, and becomes a cluster of one with a new cluster ID. The last member keeps the cluster ID. A member that no
 * operator has removed, but a new server has replaced, is listed again when it returns (member_replacement.c).
 *
 * Keys. Each entry contains the member's public key, as the adder's connection saw it, so members that were added by
 * different ones trust each other. A listed ID with another key is refused. An unknown key may only add a server that
 * is alone (trust on first use; both sides show fingerprints, and the operator may require one). A server with an admin
 * can be added only with a join token (join_token.h). If members use certificates of a CA or plain text, keys are empty
 * and not checked.
 *
 * Addresses. A member cannot know under which name or address others reach it: its name may be "localhost" or resolve
 * to 127.0.1.1, and it may have several interfaces. So during an add, each side calls the other at the address that it
 * announces. If that fails, the address that the operator typed, or the source address of the call, is listed instead,
 * and the member adopts it. That address stays until the member's configuration changes or it is added again.
 *
 * Joining by configuration. Servers with equal address lists in [cluster] join form one cluster by themselves. Each
 * server that is alone queries these addresses, and asks the preferred server to add it, as an operator would.
 * member_join.c has the rules.
 *
 * Gossip keys. If the cluster generates its own keys, the first add creates its key ring (keyring.h), every add passes
 * it on, and every removal rotates it.
 *
 * The inputs are the operator's commands (add, remove), the kap_members_handle_ functions and kap_members_tick(). The
 * outputs are calls of struct kap_members_io.
 *
 * Ownership: arguments are copied. Results of look-ups are borrowed until the next input.
 *
 * Threads: not thread-safe. The server uses it on the control loop. */
#ifndef KAP_PROTOCOL_MEMBERS_MEMBER_H
#define KAP_PROTOCOL_MEMBERS_MEMBER_H

#include "protocol/catalog/catalog.h"
#include "protocol/members/join_token.h"
#include "net/rpc/rpc.h"
#include "base/daemon/members.h"

struct kap_members;

/* A member's entry in the list. */
struct kap_member_info {
    kap_uuid id;
    /* Each is "host:port", such as "serverA:9090". */
    struct kap_str gossip_address, rpc_address, api_address;
    /* Always "worker" at present. */
    struct kap_str roles;
    /* The `hostname` of its configuration. */
    struct kap_str hostname;
    /* Its public key (net/rpc/tls.h). Empty with a CA or plain text. */
    struct kap_str key;
    /* The host name of its operating system, by which others may reach it. */
    struct kap_str machine;
    /* Bits of enum kap_member_fixed. */
    unsigned fixed;
    /* The three addresses that its configuration gave when those above were determined. If they change, the determined
     * ones no longer apply. */
    struct kap_str configured_addresses;
};

/* The addresses that the operator has set with `advertise-address`, instead of leaving them to be determined. */
enum kap_member_fixed { KAP_FIXED_GOSSIP = 1, KAP_FIXED_RPC = 2, KAP_FIXED_API = 4 };

/* The outputs of the state machine, which its driver implements. */
struct kap_members_io {
    /* Sends an RPC call on the channel KAP_RPC_MEMBER to an address. The driver passes the result and `token` to
     * kap_members_handle_response(). Unless `key` is empty, only the owner of that public key may receive the call. */
    void (*call)(void *ctx, struct kap_str address, struct kap_str key, struct kap_str bytes, uint64_t token);
    /* Sends the response to the call that was passed to kap_members_handle_call() with the number `call`, during that
     * function or later. */
    void (*reply)(void *ctx, uint64_t call, struct kap_str bytes);
    /* Returns the IP address from which a call came, or "" if it is unknown. May be NULL. */
    struct kap_str (*get_caller_ip)(void *ctx, uint64_t call);
    /* Reports the result of the operator's add or remove with this token. `err` is set on failure. It is also set with
     * KAP_OK if a removed member could not be informed yet. `member` is the ID of the member concerned, or empty if
     * that is unknown. */
    void (*finished)(void *ctx, uint64_t token, enum kap_status status, struct kap_str member,
                     const struct kap_error *err);
    /* This member has a new cluster ID. The driver must store it (in cluster.id) before it sends anything else. */
    void (*set_cluster_id)(void *ctx, struct kap_str cluster_id);
    /* The member list has changed, or this member has entered or left a cluster. The driver updates gossip, connections
     * and placement. */
    void (*list_changed)(void *ctx);
    /* This member was removed from its cluster, so its tasks must be disabled. `by` is the member that reported the
     * removal. */
    void (*removed)(void *ctx, struct kap_str by);
    /* Reports a warning about a member, for the server's log. */
    void (*notice)(void *ctx, const char *text, struct kap_str member);
    void *ctx;
    /* Returns true if this server permits the caller of `call` to add it to its cluster. `proof` is the caller's proof
     * of a join token, and may be empty. If the function is NULL, every add is permitted unless there is a shared
     * secret. */
    bool (*permits_add)(void *ctx, const struct kap_join_parties *join, struct kap_str proof, uint64_t call);
    /* Returns true if this server has an admin. An address in [cluster] join is then no proof. May be NULL. */
    bool (*has_admin)(void *ctx);
    /* Returns true if the member is known not to run. May be NULL. */
    bool (*is_gone)(void *ctx, const char *member);
    /* Reports a normal event, for the server's log. May be NULL. */
    void (*event)(void *ctx, const char *text, struct kap_str member);
    /* Hashes the contents of a definition, to find conflicts with a joining server (protocol/catalog/outline.h). If it
     * is NULL, the whole blob is hashed. */
    uint64_t (*hash_contents)(void *ctx, const struct kap_catalog_entry *e);
    /* Restarts this server with a new identity, because it is alone and a process at `address` has its ID. Returns
     * false if that is not possible. */
    bool (*renew_identity)(void *ctx, struct kap_str address);
};

/* The settings for joining by configuration. */
struct kap_members_join {
    const struct kap_str *addresses; /* The RPC addresses in [cluster] join. Our own may be among them. */
    size_t n;
    struct kap_str secret; /* [cluster] shared-secret, which all members have. May be empty. */
    bool has_ca;           /* Certificates of the operator's CA prove who belongs to the cluster. */
};

struct kap_members_config {
    struct kap_member_info self;
    struct kap_str cluster_id;
    struct kap_catalog *catalog; /* Borrowed. It must be loaded already. */
    struct kap_random *random;   /* Source of new cluster IDs and gossip keys. NULL selects the system's. */
    bool manages_keyring;        /* The cluster generates its own gossip keys (keyring.h). */
    struct kap_members_join join;
};

/* Creates the state machine, and reads the member list from the catalog. */
struct kap_members *kap_members_new(const struct kap_members_config *config, const struct kap_members_io *io);
/* Frees the state machine, without reporting unfinished adds and removes. The catalog is not freed. Accepts NULL. */
void kap_members_free(struct kap_members *m);
/* Writes our own entry if it is missing or outdated, and calls `io.list_changed`. Call it at the start, and to
 * replace the entry of a clone. */
void kap_members_start(struct kap_members *m);
/* Returns true if another process with our ID has overwritten our own entry. */
bool kap_members_is_own_entry_from_clone(const struct kap_members *m);
/* Rewrites our own entry if another member wrote it, which shows the others that we have joined. Call it after each
 * change of the list. */
void kap_members_claim_own_entry(struct kap_members *m);

/* Returns the ID of this member's cluster. A server that is alone has one of its own. */
const char *kap_members_cluster_id(const struct kap_members *m);
/* Returns the ID of this member. */
const char *kap_members_self(const struct kap_members *m);
bool kap_members_is_initialized(const struct kap_members *m); /* Returns true if more than one member is listed. */
/* Returns the number of listed members, including this one. */
size_t kap_members_count(const struct kap_members *m);
/* Returns the member at index `i` of the list, or NULL past its end. Index 0 is this member, and the others follow in
 * the order in which they were added. */
const struct kap_member_info *kap_members_at(const struct kap_members *m, size_t i);
/* Returns the member with this ID, or NULL if it is not listed. */
const struct kap_member_info *kap_members_find(const struct kap_members *m, struct kap_str id);
/* Writes the indices of all members, including this one, in the order in which they were added. That order is the same
 * on all members. */
void kap_members_get_order(const struct kap_members *m, size_t ret[KAP_MEMBERS_MAX]);

/* Begins to add the server at `rpc_address`. `token` is a number of the caller's choice with a clear highest bit.
 * Unless it is 0, `io.finished` reports the result with it, also for errors that are found at once. The server's key
 * must have `fingerprint`; if that is empty, the first key that responds is trusted. */
void kap_members_add(struct kap_members *m, struct kap_str rpc_address, struct kap_str fingerprint, uint64_t token);
/* Like kap_members_add(), for a server that needs consent. `join_token` was created on that server (join_token.h), and
 * may be empty. */
void kap_members_add_with_token(struct kap_members *m, struct kap_str rpc_address, struct kap_str fingerprint,
                                struct kap_str join_token, uint64_t token);
/* Removes a member, which may be this one. `io.finished` reports the result with `token`. The last member cannot be
 * removed. */
void kap_members_remove(struct kap_members *m, struct kap_str id, uint64_t token);
/* Puts a new IP address of this machine into our entry, unless the operator has set the RPC address with
 * `advertise-address`. */
void kap_members_set_own_ip(struct kap_members *m, struct kap_str ip);

/* Handles a call on the channel KAP_RPC_MEMBER, which gets its response through `io.reply`. `call` is the driver's
 * number for it. `from` is the member ID that the caller claimed in its hello, and `key` is its public key as the
 * connection proved it. */
void kap_members_handle_call(struct kap_members *m, struct kap_str from, struct kap_str key, uint64_t call,
                             struct kap_str bytes);
/* Handles the result of the `io.call` with this token. With KAP_OK, `bytes` is the response and `key` is the
 * responder's public key. Otherwise `err` says what failed. */
void kap_members_handle_response(struct kap_members *m, uint64_t token, enum kap_status status, struct kap_str key,
                                 struct kap_str bytes, const struct kap_error *err);
/* --- Joining by configuration --- */

/* Updates the current time, and queries the addresses of [cluster] join if that is due. All times are monotonic. */
void kap_members_tick(struct kap_members *m, int64_t now_ns);
/* Returns when kap_members_tick() is due, or INT64_MAX if it is not. */
int64_t kap_members_deadline(const struct kap_members *m);
/* Stops querying and accepting servers, because this process is ending. */
void kap_members_stop_joining(struct kap_members *m);
/* Returns true if this server is alone, has started less than 10 s ago, and [cluster] join names other servers. It will
 * then probably join them. */
bool kap_members_is_joining(const struct kap_members *m, int64_t now_ns);
/* Returns why this server must not work alone, for example because a cluster of [cluster] join refuses it.
 * Returns NULL if it may work. */
const char *kap_members_get_exclusion(const struct kap_members *m);
/* Returns true if this server is alone, and a server of [cluster] join reports that its cluster has removed it. */
bool kap_members_is_reported_removed(const struct kap_members *m);
/* Calls `fn` with each reason why the servers of [cluster] join are not one cluster. `may_pass` is true if the problem
 * may soon end by itself. */
void kap_members_each_join_problem(const struct kap_members *m, int64_t now_ns,
                                   void (*fn)(void *ctx, const char *text, bool may_pass), void *ctx);

/* Reloads the list. Call it when the catalog reports a change of the kind KAP_CATALOG_MEMBER. */
void kap_members_handle_change(struct kap_members *m, const struct kap_catalog_entry *e);

/* Returns how to treat a new connection, from the identity in the peer's hello and the public key that the connection
 * has proved. If the peer has missed its ADOPT call or its removal, that call is repeated. */
enum kap_rpc_welcome kap_members_handle_hello(struct kap_members *m, struct kap_str id, struct kap_str cluster_id,
                                              struct kap_str rpc_address, struct kap_str key);

#endif
