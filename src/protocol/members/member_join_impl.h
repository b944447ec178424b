/* The parts of struct join, for the files that implement joining by configuration: member_join.c (the rules, and asking to
 * be added), member_seeds.c (who answers at the addresses) and member_joiners.c (adding those that ask). */
#ifndef KAP_PROTOCOL_MEMBERS_MEMBER_JOIN_IMPL_H
#define KAP_PROTOCOL_MEMBERS_MEMBER_JOIN_IMPL_H

#include "base/duration.h"
#include "protocol/members/member_impl.h"
#include "protocol/catalog/outline.h"

#define JOIN_ROUND_NS KAP_S         /* alone: between two questions to all addresses */
#define JOIN_SETTLE_NS (10 * KAP_S) /* for all to become one cluster */

/* An address of `join`, and who answered there last. */
struct join_seed {
    char *address;
    char *failure;       /* nobody answered */
    char *refusal;       /* of our request by that server, or of its request by this one; NULL: none */
    bool has_responded;  /* somebody answered */
    bool is_old_release; /* a version without this protocol */
    bool is_copy;        /* another process with the ID of this server */
    bool has_definitions, is_forming, has_removed_us;
    uint32_t nmembers;
    kap_uuid id, cluster_id;
    struct kap_buf key;
    int64_t outside_since_ns; /* since when it is not in our cluster; 0: it is, or nobody answers */
};

/* A server that asks to be added. */
struct joiner {
    struct joiner *next;
    struct kap_member_info info; /* owned; the key is the one that it has proved */
    uint64_t call;               /* waits for the answer */
    uint64_t token;              /* of the add; 0: it has not begun */
};

struct join {
    struct join_seed *seeds;
    size_t n;
    char secret[KAP_JOIN_SECRET_LEN + 1]; /* a token, see join_token.h; "": there is none */
    bool has_ca;
    int64_t now_ns, started_ns, round_at_ns;
    size_t npending;        /* addresses that have not answered in this round */
    bool must_repeat_round; /* this round began too early */
    bool is_stopped;
    bool is_requesting;    /* a request of ours is not answered yet */
    kap_uuid requested_id; /* whom we have asked last */
    int64_t requested_until_ns;
    char *exclusion;             /* see kap_members_get_exclusion() */
    bool was_removed;            /* and has not been added since */
    unsigned refusals;           /* by a cluster, in a row */
    int64_t no_cluster_since_ns; /* since when no cluster answers; 0: one does */
    uint64_t last_token;
    struct joiner *joiners;
};

/* --- member_seeds.c --- */

struct kap_outline_hasher join_get_hasher(const struct kap_members *m);
bool join_has_other_seeds(const struct kap_members *m);
bool join_is_self(const struct kap_members *m, const struct join_seed *p);
/* Another server that is not in our cluster, and was not removed from it. */
bool join_is_outsider(const struct kap_members *m, const struct join_seed *p);
bool join_is_gone(const struct kap_members *m, const struct kap_member_info *info);
/* Do others join `a` and not `b`? All servers must come to the same result. */
bool join_is_preferred(const struct join_seed *a, const struct join_seed *b);
struct join_seed join_make_own_seed(const struct kap_members *m);
struct join_seed *join_find_seed(const struct kap_members *m, struct kap_str id); /* NULL: it answers at none */
void join_set_text(char **to, const char *text);
/* Asks all addresses who is there; then join_end_round(). */
void join_begin_round(struct kap_members *m);

/* --- member_join.c --- */

void join_end_round(struct kap_members *m);
/* May this server ask others to add it, or add others, without a secret? Nobody but an admin decides who becomes admin. */
bool join_is_permitted(const struct kap_members *m);
void join_report_event(const struct kap_members *m, const char *member, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

/* --- member_joiners.c --- */

void join_joiner_free(struct joiner *w);
void join_add_joiners(struct kap_members *m); /* a round has ended since they asked, or this is a cluster */
/* Another process has the address of this member, and its data are lost. */
void join_drop_replaced(struct kap_members *m, const struct kap_member_info *old, const char *by);
void join_drop_predecessors(struct kap_members *m); /* of two members with one address, the one that has failed */

#endif
