/* The section [sso] of kapacitor.conf, for single sign-on: a trusted proxy authenticates users, and passes their names
 * and groups in headers. The section maps these groups to permissions. api/http/authentication/sso.h applies it to
 * requests. */
#ifndef KAP_CONFIG_SECTION_SSO_H
#define KAP_CONFIG_SECTION_SSO_H

#include "config/config.h"

/* The header in which the proxy sends `secret`. */
#define KAP_SSO_SECRET_HEADER "X-Kapacitor-Proxy-Secret"

struct kap_config_sso {
    bool enabled;
    /* `secret` proves that a request comes from the proxy. `groups_header` names the header with the user's groups. */
    struct kap_str secret, groups_header;
    /* The header is a list with this separator, or a JSON web token with this claim if that is not empty. */
    struct kap_str groups_separator, groups_claim;
    /* For each permission, the groups that have it. "*" stands for all users. */
    struct kap_strings admin, api, respond, read, config, write, exec, file;
    /* Longest validity of the API tokens of these users. With 0 they cannot have tokens. */
    int64_t max_token_ns;
};

extern const struct kap_section kap_sso_section;

/* Returns whether single sign-on is enabled and has admin groups. Such a server is protected in the same way as one
 * with a stored admin user. */
bool kap_config_has_sso_admins(const struct kap_config *config);

#endif
