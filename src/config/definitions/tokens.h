/* Named API tokens, with which programs act on behalf of a user without the user's password. A token's secret is
 * returned once, when it is created. Only its SHA-256 is stored, as an entry of struct kap_users, which every member
 * has.
 *
 * The entry is written once and never modified. In the cluster's store the last write wins, so an update by another
 * member could otherwise bring back a revoked token. For this reason a later expiry and a new owner are entries of
 * their own, and each member keeps the time of a token's last use only in memory.
 *
 * Results are copied into the caller's arena. All functions are thread-safe, and changes block until they are
 * stored. */
#ifndef KAP_CONFIG_DEFINITIONS_TOKENS_H
#define KAP_CONFIG_DEFINITIONS_TOKENS_H

#include "config/definitions/users.h"

/* Every secret of a named token begins with this text, and has this length with it. */
#define KAP_TOKEN_PREFIX "kap_"
enum { KAP_TOKEN_SECRET_BYTES = 68 };
/* Limits of the unexpired tokens of one user, and of the length of a token's name. */
enum { KAP_TOKENS_PER_USER = 100, KAP_TOKEN_NAME_BYTES = 64 };

struct kap_token {
    struct kap_str name;
    /* The token's owner, with the permissions that the token grants at most. */
    struct kap_user user;
    /* The owner logs in by single sign-on, and is distinct from a stored user of the same name. */
    bool is_sso;
    /* Wall-clock times of the token's creation and expiry. `expires_ns` is required; 0 does not mean never. */
    int64_t created_ns, expires_ns;
    /* The time of the latest request with the token that this member has received since its start, or 0. */
    int64_t last_used_ns;
};

/* Returns whether the token was used within a tenth of its lifetime. For the default of 90 days, that includes the
 * token of a weekly job. */
bool kap_token_is_in_use(const struct kap_token *t, int64_t now_ns);

/* Selects tokens. An empty `user` or `name` matches all. */
struct kap_token_filter {
    struct kap_str user, name;
    const bool *is_sso; /* If not NULL, only tokens with this value of `is_sso` match. */
};

/* Creates a token, and appends its secret to `ret`. Also deletes the user's expired tokens, for which it takes
 * `token->created_ns` as the current time. Returns KAP_EINVAL for an invalid name, KAP_EEXIST if the user has a token
 * of that name, and KAP_ELIMIT if the user has too many. */
enum kap_status kap_tokens_create(struct kap_users *u, const struct kap_token *token, struct kap_buf *ret,
                                  struct kap_error *err);
/* Looks up the token of a secret. For a stored user, *ret gets only those of its permissions that the user still has.
 * Returns KAP_EDENIED with the reason if the token is unknown or expired, or if its user was deleted. */
enum kap_status kap_tokens_verify(struct kap_users *u, struct kap_str secret, int64_t now_ns, struct kap_arena *arena,
                                  struct kap_token *ret, struct kap_error *err);
/* Sets *ret to the matching tokens, sorted by user and then by name, and returns their number. */
size_t kap_tokens_list(struct kap_users *u, const struct kap_token_filter *filter, struct kap_arena *arena,
                       struct kap_token **ret);
/* Moves the expiry of a listed token to `token->expires_ns`, in whole seconds, even if it has expired. Its secret stays
 * the same. Returns KAP_ENOTFOUND if the token has been revoked. */
enum kap_status kap_tokens_extend(struct kap_users *u, const struct kap_token *token, struct kap_error *err);
/* Gives a listed token to the stored user `owner`. Its secret and its limits stay the same. Returns KAP_ENOTFOUND if
 * the token has been revoked or the user does not exist, KAP_EEXIST if that user has a token of this name, and
 * KAP_ELIMIT if that user has too many. */
enum kap_status kap_tokens_give(struct kap_users *u, const struct kap_token *token, struct kap_str owner,
                                int64_t now_ns, struct kap_error *err);
/* Deletes the matching tokens. Returns KAP_ENOTFOUND if there are none. */
enum kap_status kap_tokens_revoke(struct kap_users *u, const struct kap_token_filter *filter, struct kap_error *err);
/* Decodes the JSON of a stored definition of the kind KAP_DEFINITION_USER. Returns false if it is not a named token. */
bool kap_token_decode(struct kap_str json, struct kap_arena *arena, struct kap_token *ret);

#endif
