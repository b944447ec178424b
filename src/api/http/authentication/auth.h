/* The access check of the HTTP server, which authenticates each request and checks its permissions before the route's
 * handler runs. It accepts basic authentication, the parameters `u` and `p`, named tokens, JSON web tokens, tokens of
 * InfluxDB subscriptions (user "~subscriber"), session cookies (api/http/authentication/cookie.h) and single sign-on
 * (api/http/authentication/sso.h). Its error messages match Kapacitor 1.5.7.
 *
 * A caller without credentials has the rights of a guest (api/http/authentication/guests.h).
 *
 * All functions are thread-safe. The users, the guests and the shared secret are borrowed. */
#ifndef KAP_API_HTTP_AUTH_H
#define KAP_API_HTTP_AUTH_H

#include "api/http/httpd.h"
#include "base/time/clock.h"

struct kap_users; /* Defined in config/definitions/users.h. */
struct kap_auth;
struct kap_config;
struct kap_guests;

/* Creates the access check. `shared_secret` verifies JSON web tokens. The caller frees the result, after the HTTP
 * server. */
struct kap_auth *kap_auth_new(struct kap_users *users, struct kap_guests *guests, const struct kap_str *shared_secret,
                              const struct kap_clock *clock);
/* Replaces the secret that verifies JSON web tokens. Previous secrets must stay valid, because other threads may still
 * be using them. */
void kap_auth_set_secret(struct kap_auth *a, const struct kap_str *shared_secret);
void kap_auth_free(struct kap_auth *a); /* Accepts NULL. */
/* Enables single sign-on if the configuration has it. Unless that provides admins, the last stored admin is
 * protected from removal. Call it before the server starts. */
void kap_auth_configure_sso(struct kap_auth *a, const struct kap_config *config);
/* Makes `a` the access check of the server. Call it before the server starts. */
void kap_auth_install(struct kap_auth *a, struct kap_httpd *h);

#endif
