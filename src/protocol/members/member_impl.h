/* The parts of struct kap_members, for the files that implement it: member.c (the list, accepted peers),
 * member_call.c (adding and removing: calls, requests, answers), member_addresses.c (addresses) and member_join.c
 * (joining by configuration). */
#ifndef KAP_PROTOCOL_MEMBERS_MEMBER_IMPL_H
#define KAP_PROTOCOL_MEMBERS_MEMBER_IMPL_H

#include "base/mem.h"
#include "protocol/members/member.h"
#include "net/rpc/rpc.pb-c.h"
#include "net/rpc/wire.h"

struct listed_member {
    struct kap_member_info info; /* strings owned */
    uint64_t added;
};

/* A call of ours that waits for its answer. */
struct pending_call {
    struct pending_call *next;
    uint64_t token; /* of the call */
    uint64_t operator_token;
    enum {
        CALL_PREPARE,
        CALL_ADOPT,
        CALL_REMOVED,
        CALL_REMOVE,
        CALL_SEARCH,
        CALL_GET_KEY,
        CALL_QUERY_SEED,
        CALL_JOIN
    } purpose;
    kap_uuid member, cluster_id;   /* cluster_id: ours when we called */
    char *address, *fingerprint;   /* PREPARE: that the answer's key must have; empty: any */
    char *join_token;              /* KEY: what the member is to be added with, once its key is known */
    struct address_search *search; /* WHO: on its behalf; NULL: it is decided */
    size_t index;                  /* WHO: which of its addresses; PLACE, JOIN: which of `join` */
};

/* A member is called under several addresses at once. The first in their order that is its own counts. */
struct address_search {
    struct address_search *next;
    struct kap_member_info info; /* owned: whom we look for */
    struct address_candidate {
        char *address, *why; /* why: it failed */
        enum { CANDIDATE_PENDING, CANDIDATE_FOUND, CANDIDATE_FAILED } state;
    } candidates[4];
    size_t n;
    /* address NULL: none of them. It ends with this. */
    void (*done)(struct kap_members *m, struct address_search *r, const char *address);
    uint64_t call;                     /* a request that waits for the answer */
    struct pending_call *prepare_call; /* an add of ours that continues then; owned */
};

struct kap_members {
    struct kap_members_io io;
    struct kap_catalog *catalog;
    struct kap_random *random;
    bool manages_keyring;
    struct kap_member_info self; /* strings owned */
    kap_uuid cluster_id;
    struct listed_member *list; /* ourselves first */
    size_t n, cap;
    uint64_t last_token;
    struct pending_call *calls;
    struct address_search *searches;
    kap_uuid adopting[KAP_MEMBERS_MAX]; /* listed by us, and not seen in our cluster yet */
    size_t n_adopting;
    struct join *join;
    uint64_t process;          /* tells this server from a copy of its data */
    bool was_prepared;         /* This process has agreed to be added. */
    bool is_renewing_identity; /* see kap_members_io.renew_identity */
};

static inline bool members_is_copy(const struct kap_members *m, struct kap_str id, uint64_t process)
{
    return kap_str_is(id, m->self.id) && process && process != m->process;
}

/* member_join.c: another process has this server's ID. */
void members_yield_identity(struct kap_members *m, struct kap_str address);
bool members_may_be_copy(const struct kap_members *m); /* It is alone, and has not yet asked all addresses of `join`. */

/* --- member.c --- */

void members_info_copy(struct kap_member_info *to, const struct kap_member_info *from);
void members_info_done(struct kap_member_info *i);
bool members_info_equal(const struct kap_member_info *a, const struct kap_member_info *b);
Kap__Rpc__MemberInfo members_info_encode(const struct kap_member_info *i, uint64_t added);
/* Borrows from m. False: it has no proper ID. */
bool members_info_decode(const Kap__Rpc__MemberInfo *m, struct kap_member_info *ret);
void members_put(struct kap_members *m, const struct kap_member_info *i, uint64_t added);
void members_load(struct kap_members *m); /* the list, from the catalog */
uint64_t members_next_added_seq(const struct kap_members *m);
uint64_t members_get_added_seq(const struct kap_members *m, struct kap_str id); /* 0: not listed */
/* Is it the key that was vouched for? Where we have no key of our own, keys mean nothing. */
bool members_key_matches(const struct kap_members *m, const struct kap_member_info *info, struct kap_str key);
/* Has it written its own entry, which it does once it belongs to the cluster? */
bool members_has_joined(const struct kap_members *m, struct kap_str id);
void members_warn(struct kap_members *m, struct kap_str member, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

/* --- member_call.c --- */

/* Where a call goes, and on whose behalf. */
struct call_target {
    struct kap_str address;
    struct kap_str key;         /* that must be there; empty: any */
    struct kap_str fingerprint; /* of the key that must answer; empty: any */
    struct kap_str proof;       /* PREPARE: proof of a join token; JOIN: of the shared secret */
    struct kap_str outline;     /* JOIN */
    uint64_t operator_token;    /* 0: no operator waits */
};
/* Returns what waits for the answer. */
struct pending_call *members_send_call(struct kap_members *m, const struct call_target *to,
                                       Kap__Rpc__MemberCall__Kind kind, const char *about);
void members_pending_call_free(struct pending_call *a);
bool members_is_adopting(const struct kap_members *m, const char *id);
void members_end_adopting(struct kap_members *m, const char *id);

void members_reply(struct kap_members *m, uint64_t call, enum kap_status status, const struct kap_error *err);
/* Takes a member off the list, for good. */
void members_drop(struct kap_members *m, const char *id);

/* --- member_join.c --- */

/* Tokens of adds that no operator waits for. */
#define MEMBERS_JOINER_FLAG (UINT64_C(1) << 63)

struct join *members_join_new(const struct kap_members_join *config);
void members_join_free(struct join *j);
/* The token that the shared secret stands for; empty: there is none. */
struct kap_str members_join_secret(const struct kap_members *m);
/* Does this server let itself be added by `from`, because it has the shared secret, or was asked to? */
bool members_join_permits_add(const struct kap_members *m, struct kap_str from, const struct kap_join_parties *join,
                              struct kap_str proof);
/* The answer to a WHO call; `proto` must live until the answer is sent. */
void members_join_describe_self(const struct kap_members *m, struct kap_str caller, Kap__Rpc__Standing *ret);
/* Where `join` has this server; empty: nowhere. */
struct kap_str members_join_find_address(const struct kap_members *m, struct kap_str id);
/* This server was removed from its cluster, or added to one. */
void members_join_note_removed(struct kap_members *m);
void members_join_note_added(struct kap_members *m);
bool members_join_is_requesting(const struct kap_members *m); /* to be added, and has no answer yet */
/* An answer, or a failure, of an address of `join`. */
void members_join_on_seed_response(struct kap_members *m, const struct pending_call *a,
                                   const Kap__Rpc__MemberAnswer *ans, struct kap_str key, const struct kap_error *err);
/* The answer to our request to be added. */
void members_join_on_response(struct kap_members *m, const struct pending_call *a, enum kap_status status,
                              const struct kap_error *err);
/* Another server asks to be added. */
void members_join_on_request(struct kap_members *m, const Kap__Rpc__MemberCall *call, struct kap_str from,
                             struct kap_str key, uint64_t call_id);
void members_join_on_add_finished(struct kap_members *m, uint64_t token, enum kap_status status,
                                  const struct kap_error *err);

/* --- member_addresses.c --- */

bool members_is_loopback(struct kap_str host); /* a name that means another machine on each machine */
/* Is this the RPC address of a member, as far as one can see? */
enum kap_status members_check_address(const struct kap_members *m, struct kap_str address, struct kap_error *err);
/* Why no member answered there, and what to do; err->msg is the connection's error. */
enum kap_status members_explain_no_response(const struct kap_members *m, const char *address, enum kap_status status,
                                            struct kap_error *err);

struct address_search *members_search_new(struct kap_members *m, const struct kap_member_info *whom,
                                          void (*done)(struct kap_members *m, struct address_search *r,
                                                       const char *address));
void members_search_add(struct address_search *r, struct kap_str host,
                        struct kap_str port); /* port empty: host is all of it */
void members_search_start(struct kap_members *m, struct address_search *r);
/* An answer, or a failure, of one of them. `info`: the member that answered; NULL: none. */
void members_search_on_response(struct kap_members *m, const struct pending_call *a, const struct kap_member_info *info,
                                struct kap_str key, const struct kap_error *err);
void members_search_free(struct address_search *r);
/* The member's addresses once its RPC address is known. */
void members_use_address(struct kap_member_info *info, struct kap_str rpc_address);

#endif
