/* Join tokens, by which an admin permits that a server is added to a cluster. A server that is in use can be added
 * only with a join token, which its admin or owner creates there. A token is valid for an hour, and only for the first
 * cluster that uses it.
 *
 * The token itself is never sent. The adding member sends a proof, which is an HMAC of both public keys and the cluster
 * ID, with the token as its key. So a process that responds in place of the server learns nothing that it could use.
 *
 * The secret that members share ([cluster] shared-secret) is proved in the same way, by both sides of a join.
 *
 * All functions are thread-safe. */
#ifndef KAP_PROTOCOL_MEMBERS_JOIN_TOKEN_H
#define KAP_PROTOCOL_MEMBERS_JOIN_TOKEN_H

#include "base/text/str.h"
#include "base/time/clock.h"

enum { KAP_JOIN_TOKEN_LEN = 39, KAP_JOIN_PROOF_BYTES = 32 };

/* How long a token is valid. */
#define KAP_JOIN_TOKEN_NS (INT64_C(3600) * 1000000000)

/* What a proof is valid for: the cluster, and the public keys of the adder and of the server to be added. The keys are
 * empty with a CA or plain text. */
struct kap_join_parties {
    struct kap_str cluster_id, adder_key, member_key;
    /* The proof is made by the server that asks to be added, and `cluster_id` is its own. Otherwise both are the
     * adder's. */
    bool is_join_request;
};

struct kap_join_tokens;
/* Creates the set of tokens that this server has issued. It exists only in memory. The clock is borrowed. */
struct kap_join_tokens *kap_join_tokens_new(const struct kap_clock *clock);
void kap_join_tokens_free(struct kap_join_tokens *c); /* Accepts NULL. */
/* Issues a token of 128 random bits, and writes it to `ret` in the form "3f0a-..". Only the latest eight tokens stay
 * valid. */
void kap_join_tokens_create(struct kap_join_tokens *c, char ret[KAP_JOIN_TOKEN_LEN + 1]);
/* Returns true if the cluster in `join` may add this server. That is so if `proof` matches a valid token, which is then
 * used up, or if that cluster has proved a token in the last ten minutes. */
bool kap_join_tokens_redeem(struct kap_join_tokens *c, const struct kap_join_parties *join, struct kap_str proof);

/* Computes the proof of a token for these parties. Dashes, blanks and the case of letters in the token do not
 * matter. */
void kap_join_prove(struct kap_str token, const struct kap_join_parties *join, unsigned char ret[KAP_JOIN_PROOF_BYTES]);
/* Returns true if `proof` is that of `token` for these parties. An empty token never matches. */
bool kap_join_is_proved(struct kap_str token, const struct kap_join_parties *join, struct kap_str proof);

/* Length of the token that is derived from a shared secret. */
enum { KAP_JOIN_SECRET_LEN = 64 };

/* Derives a token from the shared secret of the configuration. This is deliberately slow, so that someone who has seen
 * a proof can try only few secrets. */
void kap_join_derive_token(struct kap_str secret, char ret[KAP_JOIN_SECRET_LEN + 1]);

#endif
