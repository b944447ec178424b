/* Named tokens, with which programs act for a user. Only the SHA-256 digest of a token is stored, beside the users.
 *
 * The entry of a token is written once and never changed, so no write of another member can be later than its deletion:
 * a revoked token stays revoked. That is why the time of its last use is not stored.
 * Ownership: results are copies in the caller's arena. Threads: all; changes wait for the store. */
#ifndef KAP_CONFIG_DEFINITIONS_TOKENS_H
#define KAP_CONFIG_DEFINITIONS_TOKENS_H

#include "config/definitions/users.h"

#define KAP_TOKEN_PREFIX "kap_"
enum { KAP_TOKENS_PER_USER = 100, KAP_TOKEN_NAME_BYTES = 64 };

struct kap_token {
    struct kap_str name;
    struct kap_user user; /* whose it is, with the most that the token may do */
    bool is_sso;          /* The user is one of single sign-on, and not the stored user of that name. */
    int64_t created_ns, expires_ns;
};

/* Empty strings match all. */
struct kap_token_filter {
    struct kap_str user, name;
    const bool *is_sso; /* NULL: both kinds of users */
};

/* Appends the secret to `ret`, and deletes the user's expired tokens. KAP_EINVAL, KAP_EEXIST, KAP_ELIMIT. */
enum kap_status kap_tokens_create(struct kap_users *u, const struct kap_token *token, struct kap_buf *ret,
                                  struct kap_error *err);
/* `ret` has only those of its permissions that a stored user still has. KAP_EDENIED says why the secret is not valid. */
enum kap_status kap_tokens_verify(struct kap_users *u, struct kap_str secret, int64_t now_ns, struct kap_arena *arena,
                                  struct kap_token *ret, struct kap_error *err);
/* By user, then name. Returns their number. */
size_t kap_tokens_list(struct kap_users *u, const struct kap_token_filter *filter, struct kap_arena *arena,
                       struct kap_token **ret);
/* KAP_ENOTFOUND: none matches. */
enum kap_status kap_tokens_revoke(struct kap_users *u, const struct kap_token_filter *filter, struct kap_error *err);
/* Reads a stored definition of the kind KAP_DEFINITION_USER. False: it is no named token. */
bool kap_token_decode(struct kap_str json, struct kap_arena *arena, struct kap_token *ret);

#endif
