/* [sso]: single sign-on by a proxy (api/http/sso.h). */
#ifndef KAP_CONFIG_SECTION_SSO_H
#define KAP_CONFIG_SECTION_SSO_H

#include "config/config.h"

#define KAP_SSO_SECRET_HEADER "X-Kapacitor-Proxy-Secret"

struct kap_config_sso {
    bool enabled;
    struct kap_str secret, groups_header;
    struct kap_strings admin, api, respond, read, config, write, exec, file; /* the groups that have each permission */
    int64_t max_token_ns;
};

extern const struct kap_section kap_sso_section;

/* A server with a group of admins is protected like one with a stored admin. */
bool kap_config_has_sso_admins(const struct kap_config *config);

#endif
