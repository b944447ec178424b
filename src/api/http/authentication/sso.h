/* Single sign-on: a reverse proxy authenticates the user, and passes the user's name and groups in headers. The access
 * check (auth.c) calls this module. Such users are not stored, and have only the permissions that the configuration
 * gives their groups.
 *
 * The proxy must connect from a trusted address and present a secret. The address alone is not enough, because the
 * proxy often runs on the machine of a cluster member, from which a task or an alert handler could send any header.
 * Calls between members carry no headers.
 *
 * The configuration is borrowed. All functions are thread-safe. */
#ifndef KAP_API_HTTP_SSO_H
#define KAP_API_HTTP_SSO_H

#include "api/http/httpd.h"
#include "config/definitions/tokens.h"

struct kap_config;
struct kap_sso;

/* Returns NULL if single sign-on is disabled. All other functions accept that NULL. */
struct kap_sso *kap_sso_new(const struct kap_config *config);
void kap_sso_free(struct kap_sso *s);
/* Stores in `*ret` the user whom the proxy's headers name. The name lives as long as the request. `password` comes from
 * the request's credentials, in which the proxy may send its secret instead of in a header. Returns KAP_ENOTFOUND if
 * the request names no user, and KAP_EDENIED with a reason if its headers are ignored. */
enum kap_status kap_sso_identify_user(const struct kap_sso *s, struct kap_request *rq, struct kap_str password,
                                      struct kap_user *ret, struct kap_error *err);
/* Returns whether an API token of a single sign-on user is still valid: single sign-on must be enabled, and the token
 * younger than max-token-duration. */
bool kap_sso_allows_token(const struct kap_sso *s, const struct kap_token *token, int64_t now_ns);

#endif
