/* Single sign-on: a proxy has signed a user in, and names the user and their groups in headers. These users are not stored,
 * and have only the permissions of their groups.
 *
 * The proxy is known by its address and by a secret. The address is not enough: the proxy often runs on the machine of a member,
 * from which a task or a handler can send any header. Calls between members have no headers.
 * Ownership: the configuration is borrowed. Threads: all. */
#ifndef KAP_API_HTTP_SSO_H
#define KAP_API_HTTP_SSO_H

#include "api/http/httpd.h"
#include "config/definitions/tokens.h"

struct kap_config;
struct kap_sso;

/* NULL: it is not enabled. All functions accept that. */
struct kap_sso *kap_sso_new(const struct kap_config *config);
void kap_sso_free(struct kap_sso *s);
/* `password`: that of the request's credentials. KAP_ENOTFOUND: the request names no user. KAP_EDENIED says why its headers are
 * ignored. The name lives as long as the request. */
enum kap_status kap_sso_identify_user(const struct kap_sso *s, struct kap_request *rq, struct kap_str password,
                                      struct kap_user *ret, struct kap_error *err);
/* Whether the present configuration still allows a token of such a user. */
bool kap_sso_allows_token(const struct kap_sso *s, const struct kap_token *token, int64_t now_ns);

#endif
