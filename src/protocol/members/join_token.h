/* Consent to be added to a cluster. A server that has an admin can be added only with a join token, which the admin
 * creates on that server. It is valid for one cluster and for an hour.
 *
 * The token itself is not sent: the adding member proves that it knows the token, for this pair of keys and this
 * cluster. A process that answers in place of the server learns nothing that it could use.
 *
 * The secret that members share ([cluster] shared-secret) is proved in the same way, by both sides of a join.
 *
 * Ownership: the caller's. Threads: all. */
#ifndef KAP_PROTOCOL_MEMBERS_JOIN_TOKEN_H
#define KAP_PROTOCOL_MEMBERS_JOIN_TOKEN_H

#include "base/clock.h"
#include "base/str.h"

enum { KAP_JOIN_TOKEN_LEN = 39, KAP_JOIN_PROOF_BYTES = 32 };
#define KAP_JOIN_TOKEN_NS (INT64_C(3600) * 1000000000)

/* Who wants to add whom. Keys are empty where they mean nothing: see protocol/members/member.h. */
struct kap_join_parties {
    struct kap_str cluster_id, adder_key, member_key;
    bool is_join_request; /* the member proves it, which asks to be added; cluster_id is its own */
};

struct kap_join_tokens;
struct kap_join_tokens *kap_join_tokens_new(const struct kap_clock *clock);
void kap_join_tokens_free(struct kap_join_tokens *c); /* NULL is fine */
/* A new token: "3f0a-.." of 128 random bits. The oldest one goes when there are many. */
void kap_join_tokens_create(struct kap_join_tokens *c, char ret[KAP_JOIN_TOKEN_LEN + 1]);
/* Is it agreed that this cluster adds us? `proof`: of a token, which is used up; without one, that was given before counts. */
bool kap_join_tokens_redeem(struct kap_join_tokens *c, const struct kap_join_parties *join, struct kap_str proof);

/* Dashes, blanks and the case of letters in the token do not matter. */
void kap_join_prove(struct kap_str token, const struct kap_join_parties *join, unsigned char ret[KAP_JOIN_PROOF_BYTES]);
bool kap_join_is_proved(struct kap_str token, const struct kap_join_parties *join, struct kap_str proof);

/* The token that the shared secret of the configuration stands for. It takes a while to compute, so that few secrets
 * can be tried by whoever has a proof. */
enum { KAP_JOIN_SECRET_LEN = 64 };
void kap_join_derive_token(struct kap_str secret, char ret[KAP_JOIN_SECRET_LEN + 1]);

#endif
