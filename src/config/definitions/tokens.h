/* Named API tokens, with which programs log in without a password. A token's secret is returned once, when it is
 * created. Only its SHA-256 is stored, as an entry of struct kap_users, which every member has.
 *
 * A token that can only write points or post alerts is a *token of the site*: it depends on no user, so that a sender
 * is not locked out when a person leaves. Any other token acts on behalf of its user, and ends with that user.
 *
 * The entry is written once and never modified. In the cluster's store the last write wins, so an update by another
 * member could otherwise bring back a revoked token. For this reason each later change is an entry of its own, and each
 * member keeps the time of a token's last use only in memory.
 *
 * Results are copied into the caller's arena. All functions are thread-safe, and changes block until they are
 * stored. */
#ifndef KAP_CONFIG_DEFINITIONS_TOKENS_H
#define KAP_CONFIG_DEFINITIONS_TOKENS_H

#include "base/time/duration.h"
#include "config/definitions/users.h"

/* Every secret of a named token begins with this text, and has this length with it. */
#define KAP_TOKEN_PREFIX "kap_"
enum { KAP_TOKEN_SECRET_BYTES = 68 };
/* Limits of the unexpired tokens of one user and of the site, and of the length of a token's name. */
enum { KAP_TOKENS_PER_USER = 100, KAP_TOKENS_OF_SITE = 10000, KAP_TOKEN_NAME_BYTES = 64 };
/* The user of the site's tokens. No user can have this name. */
#define KAP_TOKEN_SITE "(site)"
/* The expiry of a token that does not expire. Members of 0.7.0 take it for a time in the year 2262. */
#define KAP_TOKEN_NEVER_NS (INT64_MAX / KAP_S * KAP_S)
/* The default lifetime of a user's token. */
#define KAP_TOKEN_DEFAULT_LIFETIME_NS (90 * 24 * KAP_HOUR)

struct kap_token {
    struct kap_str name;
    /* The token's user, or KAP_TOKEN_SITE, with the permissions that the token grants at most. */
    struct kap_user user;
    /* The token's user or maker logs in by single sign-on, and is distinct from a stored user of the same name. */
    bool is_sso;
    /* Wall-clock times of the token's creation and expiry. `expires_ns` may be KAP_TOKEN_NEVER_NS, but not 0. */
    int64_t created_ns, expires_ns;
    /* For a token of the site, the user who has created it. It is empty if that caller had no name. */
    struct kap_str maker;
    /* The time at which kap_tokens_rotate() has replaced this secret, or 0. `expires_ns` is then the overlap's end. */
    int64_t replaced_ns;
    /* The time of the latest request with the token that this member has received since its start, or 0. */
    int64_t last_used_ns;
    /* The arrival time of the request that has made this secret, or 0. A repetition of the request has the same time.
     * It revokes this secret, whose response has not reached anybody. */
    int64_t requested_ns;
};

/* Returns whether a token with these rights is one of the site. */
bool kap_token_only_sends(const struct kap_user *rights);
/* Turns the token of a user into one of the site, with that user as its maker. It stores nothing. */
void kap_token_assign_to_site(struct kap_token *t);
bool kap_token_is_of_site(const struct kap_token *t);
/* Returns when the lifetime of the secret has begun. That of a replaced secret is its overlap. */
int64_t kap_token_get_start_ns(const struct kap_token *t);
/* Returns whether the token was used within a tenth of its lifetime. For the default of 90 days, that includes the
 * token of a weekly job. */
bool kap_token_is_in_use(const struct kap_token *t, int64_t now_ns);

/* Selects tokens. An empty `user` or `name` matches all. `user` also matches the maker of a token of the site. */
struct kap_token_filter {
    struct kap_str user, name;
    const bool *is_sso; /* If not NULL, only tokens with this value of `is_sso` match. */
};

/* Creates a token, and appends its secret to `ret`. Also deletes the expired tokens of its user or maker, for which it
 * takes `token->created_ns` as the current time. Returns KAP_EINVAL for an invalid name, KAP_EEXIST if the user, the
 * maker or the site has a token of that name, and KAP_ELIMIT if there are too many. */
enum kap_status kap_tokens_create(struct kap_users *u, const struct kap_token *token, struct kap_buf *ret,
                                  struct kap_error *err);
/* Looks up the token of a secret. For a stored user, *ret gets only those of its permissions that the user still has.
 * Returns KAP_EDENIED with the reason if the token is unknown or expired, or if its user was deleted.
 * `is_sso` is false for a token of the site, because the limits of its maker do not apply. */
enum kap_status kap_tokens_verify(struct kap_users *u, struct kap_str secret, int64_t now_ns, struct kap_arena *arena,
                                  struct kap_token *ret, struct kap_error *err);
/* Sets *ret to the matching tokens, sorted by user and then by name, and returns their number. A token
 * is followed by its replaced secrets. */
size_t kap_tokens_list(struct kap_users *u, const struct kap_token_filter *filter, struct kap_arena *arena,
                       struct kap_token **ret);
/* Moves the expiry of a listed token to `token->expires_ns`, in whole seconds, even if it has expired. Its secret stays
 * the same. Returns KAP_ENOTFOUND if the token has been revoked. */
enum kap_status kap_tokens_extend(struct kap_users *u, const struct kap_token *token, struct kap_error *err);
/* Gives a listed token a new secret with `token->requested_ns`, and appends it to `ret`. Its earlier secrets end after
 * `overlap_ns` at the latest. Returns KAP_ENOTFOUND if the token has been revoked. */
enum kap_status kap_tokens_rotate(struct kap_users *u, const struct kap_token *token, int64_t now_ns,
                                  int64_t overlap_ns, struct kap_buf *ret, struct kap_error *err);
/* Deletes a listed token with all its secrets. Returns KAP_ENOTFOUND if it has been revoked. */
enum kap_status kap_tokens_revoke(struct kap_users *u, const struct kap_token *token, struct kap_error *err);
/* Moves to the site the senders' tokens that releases up to 0.7.0 have created for users, and ends their default
 * expiry. Tokens that are refused at `now_ns` stay so. `sso_lifetime_ns` is [sso] max-token-duration, or 0 without
 * single sign-on. */
enum kap_status kap_tokens_convert_senders(struct kap_users *u, int64_t now_ns, int64_t sso_lifetime_ns,
                                           struct kap_error *err);
/* Decodes the JSON of a stored definition of the kind KAP_DEFINITION_USER. Returns false if it is not a named token. */
bool kap_token_decode(struct kap_str json, struct kap_arena *arena, struct kap_token *ret);

#endif
