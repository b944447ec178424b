/* The access token for logins by XOAUTH2. Each mail has its own connection, so the token is kept between them. There is one, as
 * there is one section [smtp]. Threads: all. */
#ifndef KAP_ALERTS_HANDLERS_SMTP_TOKEN_H
#define KAP_ALERTS_HANDLERS_SMTP_TOKEN_H

#include "alerts/handlers/oauth.h"

/* Appends the token to an empty buffer. *ret_is_new: it was fetched by this call. */
enum kap_status kap_smtp_get_token(const struct kap_oauth_request *request, struct kap_buf *token, bool *ret_is_new,
                                   struct kap_error *err);
void kap_smtp_forget_token(void);

#endif
