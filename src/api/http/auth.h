/* Authentication and permissions: basic authentication, the parameters `u` and `p`, named tokens, JSON web tokens, tokens of
 * subscriptions (user "~subscriber"), the cookie of a session (api/http/cookie.h) and single sign-on (api/http/sso.h),
 * with the reference's messages.
 * It runs before the routes of the HTTP server.
 *
 * As long as there is no admin, one can be created without credentials from this machine, by POST /users. Requests
 * of web pages and proxies cannot do this, as they may come from elsewhere.
 * Ownership: users and secrets are borrowed, also the previous ones. Threads: all. */
#ifndef KAP_API_HTTP_AUTH_H
#define KAP_API_HTTP_AUTH_H

#include "api/http/httpd.h"
#include "base/clock.h"

struct kap_users; /* config/definitions/users.h */
struct kap_auth;
struct kap_config;

/* Owned; must outlive the server. */
struct kap_auth *kap_auth_new(struct kap_users *users, const struct kap_str *shared_secret,
                              const struct kap_clock *clock);
/* From now on tokens are signed with this secret. */
void kap_auth_set_secret(struct kap_auth *a, const struct kap_str *shared_secret);
void kap_auth_free(struct kap_auth *a); /* NULL is fine */
/* Both before the server starts. */
void kap_auth_configure_sso(struct kap_auth *a, const struct kap_config *config);
void kap_auth_install(struct kap_auth *a, struct kap_httpd *h);

#endif
