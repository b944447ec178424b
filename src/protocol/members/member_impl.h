/* Internal structs and functions of the state machine that keeps the member list. member.h explains how members are
 * added and removed. These files implement it:
 * - member.c: the list, and which peers are accepted.
 * - member_call.c: the RPC calls that add and remove members.
 * - member_addresses.c: checking addresses, and finding one that reaches a member.
 * - member_replacement.c: removing members whose machines have returned empty, and listing them again.
 * - member_join.c, member_seeds.c and member_joiners.c: joining by configuration. A seed is an address in [cluster]
 *   join.
 *
 * The calls are PREPARE (may I add you?), ADOPT (you are listed; take my cluster ID), REMOVED (you were removed),
 * REMOVE (remove this member for me), WHO (who are you?) and JOIN (add me).
 *
 * The catalog is the replicated store that has the list. A join token is an admin's permission to add a server
 * (join_token.h), and a proof shows that a caller has it without revealing it. */
#ifndef KAP_PROTOCOL_MEMBERS_MEMBER_IMPL_H
#define KAP_PROTOCOL_MEMBERS_MEMBER_IMPL_H

#include "base/memory/mem.h"
#include "protocol/members/member.h"
#include "net/rpc/rpc.pb-c.h"
#include "net/rpc/wire.h"

/* A member in the list. */
struct listed_member {
    /* Its strings are owned. */
    struct kap_member_info info;
    /* Sequence number of its addition, which orders the list. */
    uint64_t added;
};

/* A call of ours that waits for its response. */
struct pending_call {
    struct pending_call *next;
    /* Identifies the call in `io.call` and in its response. */
    uint64_t token;
    /* The number by which `io.finished` reports the add or remove that the call belongs to, or 0 if nobody waits for
     * the result. It is not a join token. With MEMBERS_JOINER_FLAG, the result goes to a joining server instead. */
    uint64_t operator_token;
    enum {
        CALL_PREPARE,
        CALL_ADOPT,
        CALL_REMOVED,
        CALL_REMOVE,
        /* A WHO call that tests one address of an address search. */
        CALL_SEARCH,
        /* A WHO call that learns the key of a server to be added, as the proof in PREPARE depends on it. */
        CALL_GET_KEY,
        /* A WHO call to a seed. */
        CALL_QUERY_SEED,
        CALL_JOIN
    } purpose;
    /* The member that the call is about, or "", and our cluster ID when we called. */
    kap_uuid member, cluster_id;
    /* The called address. For an add, the responder's key must have `fingerprint`, unless that is empty. */
    char *address, *fingerprint;
    /* For CALL_GET_KEY, the join token with which the add continues. */
    char *join_token;
    /* For CALL_SEARCH, the search. NULL once that has ended. */
    struct address_search *search;
    /* Index of the search's candidate, or of the seed for CALL_QUERY_SEED and CALL_JOIN. */
    size_t index;
};

/* A search for an address that reaches a certain member. All candidates are called at once. The result is the first
 * one, in their order, at which that member responds. */
struct address_search {
    struct address_search *next;
    /* The member that is searched for. Its strings are owned. */
    struct kap_member_info info;
    struct address_candidate {
        /* `why` is the reason of a failure. */
        char *address, *why;
        enum { CANDIDATE_PENDING, CANDIDATE_FOUND, CANDIDATE_FAILED } state;
    } candidates[4];
    size_t n;
    /* Receives the result, which is NULL if no candidate reaches the member. The search is freed afterwards. */
    void (*done)(struct kap_members *m, struct address_search *r, const char *address);
    /* The incoming call whose response waits for this search, if any. */
    uint64_t call;
    /* The add of ours that continues after this search, if any. Owned. */
    struct pending_call *prepare_call;
};

struct kap_members {
    struct kap_members_io io;
    struct kap_catalog *catalog;
    struct kap_random *random;
    /* The cluster generates its own gossip keys. */
    bool manages_keyring;
    /* This member. Its strings are owned. */
    struct kap_member_info self;
    kap_uuid cluster_id;
    /* All listed members. This member has index 0. */
    struct listed_member *list;
    size_t n, cap;
    /* Token of our latest call. */
    uint64_t last_token;
    struct pending_call *calls;
    struct address_search *searches;
    /* Members that we have listed, and that are not known to have adopted our cluster ID. */
    kap_uuid adopting[KAP_MEMBERS_MAX];
    size_t n_adopting;
    /* State of joining by configuration (member_join_impl.h). Never NULL. */
    struct join *join;
    /* A random number that distinguishes this process from one that runs on a copy of its data. */
    uint64_t process;
    /* This process has accepted a PREPARE call. */
    bool was_prepared;
    /* This server is giving up its ID, because another process has the same one. */
    bool is_renewing_identity;
};

/* Returns true if a peer with this ID and process number is another process with our ID. */
static inline bool members_is_copy(const struct kap_members *m, struct kap_str id, uint64_t process)
{
    return kap_str_is(id, m->self.id) && process && process != m->process;
}

/* Makes this server restart with a new identity, because the process at `address` has its ID. If the new identity
 * cannot be stored, the server is only barred from working alone. The function does nothing if the server is in a
 * cluster, was removed from one, or is stopping. This function and the next are in member_join.c. */
void members_yield_identity(struct kap_members *m, struct kap_str address);
/* Returns true if this server is alone and has not yet queried all seeds, so it does not know whether another process
 * has its ID. */
bool members_may_be_copy(const struct kap_members *m);

/* --- member.c --- */

/* Copies an entry with its strings. The previous content of `to` is not freed. */
void members_info_copy(struct kap_member_info *to, const struct kap_member_info *from);
/* Frees the strings of an entry that members_info_copy() has filled. */
void members_info_done(struct kap_member_info *i);
/* Returns true if all fields of two entries are equal. */
bool members_info_equal(const struct kap_member_info *a, const struct kap_member_info *b);
/* Returns the protobuf form of an entry, which borrows its strings. `added` is the member's sequence number, which
 * orders the list. */
Kap__Rpc__MemberInfo members_info_encode(const struct kap_member_info *i, uint64_t added);
/* Converts a protobuf message to an entry, which borrows its strings. Returns false if the message is NULL, or its ID
 * or key is invalid. */
bool members_info_decode(const Kap__Rpc__MemberInfo *m, struct kap_member_info *ret);
/* Writes a member's entry to the catalog. `added` is its sequence number. */
void members_put(struct kap_members *m, const struct kap_member_info *i, uint64_t added);
void members_load(struct kap_members *m); /* Rebuilds the list from the catalog. */
/* Returns the sequence number with which the server `id` is added. If it was removed before, the number is above the
 * stamp of its tombstone, by which the server recognizes a late report of that removal. */
uint64_t members_next_added_seq(const struct kap_members *m, struct kap_str id);
/* Returns a member's sequence number, or 0 if it is not listed. */
uint64_t members_get_added_seq(const struct kap_members *m, struct kap_str id);
/* Returns true if the public key `key` is the one in the member's entry. It is always true with a CA or plain text,
 * where keys are not checked. */
bool members_key_matches(const struct kap_members *m, const struct kap_member_info *info, struct kap_str key);
/* Returns true if the member has written its own entry, which it does once it has adopted the cluster ID. */
bool members_has_joined(const struct kap_members *m, struct kap_str id);
/* Reports a warning about a member through `io.notice`. */
void members_warn(struct kap_members *m, struct kap_str member, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

/* --- member_call.c --- */

/* The destination and arguments of a call. */
struct call_target {
    struct kap_str address;
    struct kap_str key;         /* The public key that the receiver must have. Empty accepts any. */
    struct kap_str fingerprint; /* The fingerprint that the responder's key must have. Empty accepts any. */
    struct kap_str proof;       /* Proof of a join token for PREPARE, or of the shared secret for JOIN. */
    struct kap_str outline;     /* For JOIN, the outline of our definitions (protocol/catalog/outline.h). */
    uint64_t operator_token;    /* The number by which `io.finished` reports the add or remove, or 0. */
};
/* Sends a call, and returns its record, which `m` owns. `about` is the ID of the member concerned, or "". The record's
 * `purpose` follows from `kind`. A WHO call gets CALL_SEARCH, which the caller may change. PREPARE and ADOPT without
 * `to->proof` get the proof of the shared secret, if there is one. */
struct pending_call *members_send_call(struct kap_members *m, const struct call_target *to,
                                       Kap__Rpc__MemberCall__Kind kind, const char *about);
/* Frees the record of a call, which must no longer be in `m->calls`. */
void members_pending_call_free(struct pending_call *a);
/* Returns true if we have listed this member, and do not know yet that it has adopted our cluster ID. */
bool members_is_adopting(const struct kap_members *m, const char *id);
/* Stops waiting for this member to adopt our cluster ID. */
void members_end_adopting(struct kap_members *m, const char *id);

/* Responds to an incoming call with our own entry and a status. `err` is read unless the status is KAP_OK. */
void members_reply(struct kap_members *m, uint64_t call, enum kap_status status, const struct kap_error *err);
/* Rotates the gossip keys after a member has left the list, if the cluster generates its own. */
void members_rotate_gossip_keys(struct kap_members *m);

/* --- Joining by configuration: member_join.c, member_seeds.c, member_joiners.c --- */

/* Set in the `operator_token` of an add that a joining server has requested, instead of an operator. */
#define MEMBERS_JOINER_FLAG (UINT64_C(1) << 63)

/* Creates the state of joining by configuration. Copies the seeds, and derives the token of the shared secret. */
struct join *members_join_new(const struct kap_members_join *config);
/* Frees that state. Servers that still wait to be added get no response. */
void members_join_free(struct join *j);
/* Returns the join token that is derived from the shared secret, or an empty string if there is no secret. */
struct kap_str members_join_secret(const struct kap_members *m);
/* Returns true if `from` may add this server without a join token. With a shared secret, it must prove that secret.
 * Otherwise there must be a CA, and our latest JOIN call must have gone to `from` within the last minute. */
bool members_join_permits_add(const struct kap_members *m, struct kap_str from, const struct kap_join_parties *join,
                              struct kap_str proof);
/* Describes this server's cluster for the response to a WHO call, including whether it has removed the server with the
 * ID `caller`. `ret` borrows from `m`. */
void members_join_describe_self(const struct kap_members *m, struct kap_str caller, Kap__Rpc__Standing *ret);
/* Returns the address of the seed at which the server with this ID has responded, or an empty string. */
struct kap_str members_join_find_address(const struct kap_members *m, struct kap_str id);
/* Records that this server is in a cluster, and may work again. */
void members_join_note_added(struct kap_members *m);
/* Returns true while our JOIN call waits for its response. */
bool members_join_is_requesting(const struct kap_members *m);
/* Handles the result of the WHO call `a` to a seed. `key` is the responder's public key. `ans` is NULL if no valid
 * response arrived, and `err` then says why. */
void members_join_on_seed_response(struct kap_members *m, const struct pending_call *a,
                                   const Kap__Rpc__MemberAnswer *ans, struct kap_str key, const struct kap_error *err);
/* Handles the result of our JOIN call `a`. On failure it records `err` as the reason, and repeated refusals by a
 * cluster, or one during the start, bar this server from working alone. */
void members_join_on_response(struct kap_members *m, const struct pending_call *a, enum kap_status status,
                              const struct kap_error *err);
/* Handles the JOIN call of the server with the ID `from` and the public key `key`. `call_id` identifies the call for
 * `io.reply`. The response is sent when the add has ended or is refused. */
void members_join_on_request(struct kap_members *m, const Kap__Rpc__MemberCall *call, struct kap_str from,
                             struct kap_str key, uint64_t call_id);
/* Handles the result of an add whose token has MEMBERS_JOINER_FLAG, and responds to the server that requested it. */
void members_join_on_add_finished(struct kap_members *m, uint64_t token, enum kap_status status,
                                  const struct kap_error *err);

/* --- member_replacement.c --- */

/* Removes the member `old` from the list, because it seems to have lost its data, and the server with the ID `by` has
 * its address. */
void members_drop_replaced(struct kap_members *m, const struct kap_member_info *old, const char *by);
/* Returns true if members_drop_replaced() has removed this member, and no operator has confirmed that. */
bool members_was_replaced(const struct kap_members *m, struct kap_str id);
/* Lists a replaced member again that has connected with this ID and key, and announces this RPC address. Returns false
 * if there is no such member, or if the list is full. */
bool members_relist_replaced(struct kap_members *m, struct kap_str id, struct kap_str key, struct kap_str address);
/* Removes the members that no longer run, and have the address or the configured name of the server that was just
 * listed. `added` must not point into the list. */
void members_drop_predecessors(struct kap_members *m, const struct kap_member_info *added);
/* Handles that the server with this ID and key has responded at `address`. If that is the configured address of another
 * member, which was listed by its IP address because its name did not resolve yet, it is now listed by its name. */
void members_relist_by_name(struct kap_members *m, const char *id, struct kap_str key, struct kap_str address);

/* --- member_addresses.c --- */

/* Returns true for a host such as "localhost", which means a different machine on each machine. */
bool members_is_loopback(struct kap_str host);
/* Checks that an operator's input has the form "host:port". Otherwise it returns KAP_EINVAL with advice. */
enum kap_status members_check_address(const struct kap_members *m, struct kap_str address, struct kap_error *err);
/* Extends the connection error in `err` by the address, and by advice if the port looks wrong. Returns `status`. */
enum kap_status members_explain_no_response(const struct kap_members *m, const char *address, enum kap_status status,
                                            struct kap_error *err);

/* Creates a search for an address of the member `whom`. `m` owns the search. Add its candidates, and then start it.
 * `done` receives the first address that reaches the member, or NULL. */
struct address_search *members_search_new(struct kap_members *m, const struct kap_member_info *whom,
                                          void (*done)(struct kap_members *m, struct address_search *r,
                                                       const char *address));
/* Adds a candidate, unless it is empty, a duplicate or one too many. If `port` is empty, `host` is a whole address. */
void members_search_add(struct address_search *r, struct kap_str host, struct kap_str port);
/* Sends a WHO call to all candidates. Without any, the search ends and is freed at once. */
void members_search_start(struct kap_members *m, struct address_search *r);
/* Handles the result of the call to one candidate. `info` is the member that responded, with the public key `key`. It
 * is NULL if none did, and `err` may then say why. */
void members_search_on_response(struct kap_members *m, const struct pending_call *a, const struct kap_member_info *info,
                                struct kap_str key, const struct kap_error *err);
/* Frees a search and its `prepare_call`, without calling `done`. It does not remove the search from `m->searches`. */
void members_search_free(struct address_search *r);
/* Sets a member's RPC address to one that is known to reach it. Its gossip and API addresses get the same host, if they
 * are probably wrong and the operator has not set them with `advertise-address`. `info` must own its strings. */
void members_use_address(struct kap_member_info *info, struct kap_str rpc_address);

static inline bool members_has_admin(const struct kap_members *m)
{
    return m->io.has_admin && m->io.has_admin(m->io.ctx);
}

#endif
