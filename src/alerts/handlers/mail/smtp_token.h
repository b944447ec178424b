/* Caches the OAuth access token with which the `smtp` handler logs in to the mail server (XOAUTH2). Each mail has its
 * own connection, and would otherwise need a new token. The cache has a single token, because there is only one [smtp]
 * section. The functions are thread-safe. */
#ifndef KAP_ALERTS_HANDLERS_SMTP_TOKEN_H
#define KAP_ALERTS_HANDLERS_SMTP_TOKEN_H

#include "alerts/handlers/transport/oauth.h"

/* Puts a valid token into the empty buffer `token`. If none is cached for this request, it fetches one, which blocks.
 * `ret_is_new` is set to whether the token was fetched by this call. */
enum kap_status kap_smtp_get_token(const struct kap_oauth_request *request, struct kap_buf *token, bool *ret_is_new,
                                   struct kap_error *err);
/* Empties the cache. Call it when the mail server has rejected the token. */
void kap_smtp_forget_token(void);

#endif
