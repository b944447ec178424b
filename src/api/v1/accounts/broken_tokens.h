/* Warns an admin when the change or deletion of a user takes permissions from tokens that programs use. Each member
 * knows only its own requests, so all members are asked. The functions block, and need a route with KAP_ROUTE_WAITS. */
#ifndef KAP_API_V1_BROKEN_TOKENS_H
#define KAP_API_V1_BROKEN_TOKENS_H

#include "api/v1/api.h"
#include "config/definitions/tokens.h"

/* A stored user and that user's tokens before a change. The tokens are in the request's arena. */
struct kap_user_tokens {
    struct kap_user user;
    /* `last_used_ns` is the latest use at any member. */
    struct kap_token *v;
    size_t n;
};

/* Returns the user with this name and the tokens. There are none if the user does not exist. */
struct kap_user_tokens kap_api_collect_tokens(const struct kap_api *api, struct kap_request *rq, struct kap_str name);
/* Adds a warning to the response if tokens lose permissions because the user has become `after`, or has been deleted if
 * that is NULL. It names those in use, and counts the others. After a deletion it also names the tokens that the user
 * has created for the site. */
void kap_reply_broken_tokens(const struct kap_api *api, struct kap_request *rq, const struct kap_user_tokens *before,
                             const struct kap_user *after);

#endif
