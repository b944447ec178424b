/* Defines the section [sso] of kapacitor.conf (single sign-on by a proxy): its defaults, validation and keys.
 * config/section_sso.h explains it. */
#include "config/section_sso.h"

#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "config/section.h"

enum { MIN_SECRET_BYTES = 16 };

static void set_defaults(void *config)
{
    *(struct kap_config_sso *)config = (struct kap_config_sso){ .secret = KAP_STR(""),
                                                                .groups_header = KAP_STR(""),
                                                                .groups_separator = KAP_STR(","),
                                                                .groups_claim = KAP_STR(""),
                                                                .max_token_ns = 7 * 24 * KAP_HOUR };
}

/* Checks that at least one group has a permission, and that each listed group can appear in the proxy's header. */
static enum kap_status check_groups(const struct kap_config_sso *c, struct kap_error *err)
{
    const struct kap_strings lists[] = { c->admin, c->api, c->respond, c->read, c->config, c->write, c->exec, c->file };
    size_t n = 0;
    for (size_t i = 0; i < KAP_COUNT(lists); i++) {
        for (size_t k = 0; k < lists[i].n; k++, n++) {
            const struct kap_str group = kap_str_trim(lists[i].v[k]);
            const char separator = c->groups_separator.p[0];
            if (group.n == 0 || (!c->groups_claim.n && memchr(group.p, separator, group.n)))
                return kap_fail(err, KAP_EINVAL,
                                "the group \"%.*s\" is empty or has %s, which separates groups in the header",
                                KAP_STR_ARG(group), separator == ',' ? "a comma" : "the groups-separator");
            if (!c->groups_header.n && !kap_str_is(group, "*"))
                return kap_fail(err, KAP_EINVAL, "the group \"%.*s\" needs groups-header", KAP_STR_ARG(group));
        }
    }
    return n ? KAP_OK : kap_fail(err, KAP_EINVAL, "no group has a permission: set read-groups = [\"*\"], for example");
}

static enum kap_status check_section(const void *config, struct kap_error *err)
{
    const struct kap_config_sso *c = config;
    if (!c->enabled)
        return KAP_OK;
    if (kap_str_trim(c->secret).n < MIN_SECRET_BYTES)
        return kap_fail(err, KAP_EINVAL, "secret needs %d characters or more: openssl rand -hex 32", MIN_SECRET_BYTES);
    if (c->max_token_ns < 0)
        return kap_fail(err, KAP_EINVAL, "max-token-duration must not be negative");
    if (c->groups_separator.n != 1)
        return kap_fail(err, KAP_EINVAL, "groups-separator must be one ASCII character, such as \",\" or \"|\"");
    if (c->groups_claim.n && !c->groups_header.n)
        return kap_fail(err, KAP_EINVAL, "groups-claim needs groups-header");
    return check_groups(c, err);
}

bool kap_config_has_sso_admins(const struct kap_config *config)
{
    const struct kap_config_sso *c = kap_config_section(config, "sso");
    return c->enabled && c->admin.n;
}

static const struct kap_prop props[] = {
    KEY(BOOL, struct kap_config_sso, enabled, "enabled",
        "Sign in the user that a proxy names. Needs user-header and trusted-proxies in [http]."),
    SECRET(STRING, struct kap_config_sso, secret, "secret",
           "The proxy sends it in " KAP_SSO_SECRET_HEADER ", or as the password of basic authentication."),
    KEY(STRING, struct kap_config_sso, groups_header, "groups-header",
        "Header with the user's groups, such as \"X-Forwarded-Groups\"."),
    KEY(STRING, struct kap_config_sso, groups_separator, "groups-separator",
        "Character between the groups in that header. authentik uses a vertical bar."),
    KEY(STRING, struct kap_config_sso, groups_claim, "groups-claim",
        "If set, that header has the user's ID token, and this claim of it lists the groups. Their names may then have "
        "any character."),
    KEY(STRINGS, struct kap_config_sso, admin, "admin-groups",
        "Groups of admins. In each list, \"*\" stands for all users."),
    KEY(STRINGS, struct kap_config_sso, api, "api-groups", "Groups with the permission api."),
    KEY(STRINGS, struct kap_config_sso, respond, "respond-groups", "Groups with the permission respond_api."),
    KEY(STRINGS, struct kap_config_sso, read, "read-groups", "Groups with the permission read_api."),
    KEY(STRINGS, struct kap_config_sso, config, "config-groups", "Groups with the permission config_api."),
    KEY(STRINGS, struct kap_config_sso, write, "write-groups", "Groups with the permission write_points."),
    KEY(STRINGS, struct kap_config_sso, exec, "exec-groups", "Groups with the permission exec_api."),
    KEY(STRINGS, struct kap_config_sso, file, "file-groups", "Groups with the permission file_api."),
    KEY(DURATION, struct kap_config_sso, max_token_ns, "max-token-duration",
        "How long the tokens of these users are valid at most. 0: they have none."),
    END,
};

const struct kap_section kap_sso_section = {
    .name = "sso",
    .doc = "Single sign-on by a proxy.",
    .page = "operation/sso.md",
    .size = sizeof(struct kap_config_sso),
    .init = set_defaults,
    .props = props,
    .check = check_section,
};
