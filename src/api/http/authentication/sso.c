/* Implements single sign-on (sso.h). It verifies that a request comes from a trusted proxy, reads the user and groups
 * from its headers, and maps the groups to permissions. */
#include "api/http/authentication/sso.h"

#include "api/http/authentication/jwt.h"
#include "api/http/request.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/network/cidr.h"
#include "config/section_sso.h"

#include <openssl/crypto.h>
#include <strings.h>

enum { NAME_BYTES = 128 };

struct kap_sso {
    const struct kap_config_sso *config;
    const char *user_header;
    struct kap_cidrs proxies;
};

struct kap_sso *kap_sso_new(const struct kap_config *config)
{
    const struct kap_config_sso *sso = kap_config_section(config, "sso");
    const struct kap_config_http *http = kap_config_section(config, "http");
    if (!sso->enabled)
        return NULL;
    struct kap_sso *s = KAP_NEW(struct kap_sso);
    s->config = sso;
    s->user_header = http->user_header.p;
    for (size_t i = 0; i < http->trusted_proxies.n; i++)
        /* The values were validated when the configuration was loaded. */
        (void)kap_cidrs_add(&s->proxies, http->trusted_proxies.v[i], NULL);
    return s;
}

void kap_sso_free(struct kap_sso *s)
{
    if (s)
        kap_cidrs_done(&s->proxies);
    kap_free(s);
}

bool kap_sso_allows_token(const struct kap_sso *s, const struct kap_token *token, int64_t now_ns)
{
    return s && KAP_MAX(now_ns - token->created_ns, 0) < s->config->max_token_ns;
}

/* The result of searching for a header: its last value, and how often it occurs. */
struct header {
    const char *name;
    struct kap_str value;
    size_t count;
};

static enum MHD_Result note_header(void *ctx, enum MHD_ValueKind kind, const char *name, const char *value)
{
    struct header *h = ctx;
    if (*h->name && value && strcasecmp(name, h->name) == 0) {
        h->value = kap_str_trim(kap_str(value));
        h->count++;
    }
    return MHD_YES;
}

static struct header find_header(const struct kap_request *rq, const char *name)
{
    struct header h = { name, KAP_STR(""), 0 };
    MHD_get_connection_values(rq->conn, MHD_HEADER_KIND, note_header, &h);
    return h;
}

/* Returns whether `given` is the proxy's secret. The bytes are compared in constant time. */
static bool is_secret(const struct kap_sso *s, struct kap_str given)
{
    const struct kap_str secret = kap_str_trim(s->config->secret);
    return given.n == secret.n && CRYPTO_memcmp(given.p, secret.p, secret.n) == 0;
}

/* Returns whether the name is valid UTF-8 of limited length, without ASCII control characters. This is more lenient
 * than for stored users, because identity providers have names such as ann+ops@example.org. */
static bool is_valid_name(struct kap_str name)
{
    uint32_t rune;
    for (size_t i = 0, n; i < name.n; i += n) {
        n = kap_utf8_decode(name.p + i, name.n - i, &rune);
        if (n == 0 || rune < ' ' || (n == 1 && rune > '~'))
            return false;
    }
    return name.n <= NAME_BYTES;
}

static void add_group(struct kap_strings *groups, struct kap_str name, struct kap_arena *arena)
{
    groups->v = KAP_ARENA_GROW(arena, groups->v, groups->n);
    groups->v[groups->n++] = kap_arena_str(arena, name);
}

static void split_groups(struct kap_str list, char separator, struct kap_arena *arena, struct kap_strings *ret)
{
    for (size_t begin = 0, end = 0; begin < list.n; begin = ++end) {
        while (end < list.n && list.p[end] != separator)
            end++;
        add_group(ret, kap_str_trim(kap_strn(list.p + begin, end - begin)), arena);
    }
}

/* Reads the groups from the value of their header. Proxies do not escape the separator, so in a list the one group
 * "x,admins" looks like two. An ID token has the exact names. The proxy has verified its signature. */
static enum kap_status read_groups(const struct kap_config_sso *c, struct kap_str value, struct kap_arena *arena,
                                   struct kap_strings *ret, struct kap_error *err)
{
    *ret = (struct kap_strings){ 0 };
    if (c->groups_claim.n == 0) {
        split_groups(value, c->groups_separator.p[0], arena, ret);
        return KAP_OK;
    }
    json_auto_t *claims = kap_jwt_read_unverified(value);
    if (!claims)
        return kap_fail(err, KAP_EDENIED, "%s has no ID token, which [sso] groups-claim needs", c->groups_header.p);
    const json_t *claim = json_object_get(claims, c->groups_claim.p);
    if (json_is_string(claim)) /* Some providers omit the list around a single group. */
        add_group(ret, kap_json_text(claim), arena);
    for (size_t i = 0; i < json_array_size(claim); i++)
        add_group(ret, kap_json_text(json_array_get(claim, i)), arena);
    return KAP_OK;
}

/* Returns whether `groups` include one of `wanted`, in which "*" matches every user. */
static bool has_group(struct kap_strings groups, struct kap_strings wanted)
{
    for (size_t i = 0; i < wanted.n; i++) {
        const struct kap_str group = kap_str_trim(wanted.v[i]);
        if (kap_str_is(group, "*"))
            return true;
        for (size_t k = 0; k < groups.n; k++)
            if (kap_str_eq(groups.v[k], group))
                return true;
    }
    return false;
}

static unsigned find_permissions(const struct kap_config_sso *c, struct kap_strings groups)
{
    const struct {
        struct kap_strings groups;
        unsigned permission;
    } all[] = { { c->api, KAP_PERMIT_API },       { c->respond, KAP_PERMIT_RESPOND }, { c->read, KAP_PERMIT_READ },
                { c->config, KAP_PERMIT_CONFIG }, { c->write, KAP_PERMIT_WRITE },     { c->exec, KAP_PERMIT_EXEC },
                { c->file, KAP_PERMIT_FILES } };
    unsigned bits = KAP_PERMIT_NONE;
    for (size_t i = 0; i < KAP_COUNT(all); i++)
        if (has_group(groups, all[i].groups))
            bits |= all[i].permission;
    return kap_permissions_reduce(bits);
}

enum kap_status kap_sso_identify_user(const struct kap_sso *s, struct kap_request *rq, struct kap_str password,
                                      struct kap_user *ret, struct kap_error *err)
{
    char address[INET6_ADDRSTRLEN];
    if (!s)
        return KAP_ENOTFOUND;
    const struct header user = find_header(rq, s->user_header);
    if (user.value.n == 0)
        return KAP_ENOTFOUND;
    if (!kap_request_comes_from(rq, &s->proxies))
        return kap_fail(err, KAP_EDENIED, "%s is ignored: %s is not in [http] trusted-proxies", user.name,
                        kap_request_peer(rq, address));
    if (!is_secret(s, find_header(rq, KAP_SSO_SECRET_HEADER).value) && !is_secret(s, password))
        return kap_fail(err, KAP_EDENIED, "%s is ignored: " KAP_SSO_SECRET_HEADER " is not the secret of [sso]",
                        user.name);
    const struct header groups = find_header(rq, s->config->groups_header.p);
    if (user.count > 1 || groups.count > 1)
        return kap_fail(err, KAP_EDENIED, "%s occurs more than once: the proxy must replace the client's header",
                        user.count > 1 ? user.name : groups.name);
    if (!is_valid_name(user.value))
        return kap_fail(err, KAP_EDENIED, "%s must have at most %d bytes of UTF-8, without control characters",
                        user.name, NAME_BYTES);
    struct kap_strings names;
    KAP_TRY(read_groups(s->config, groups.value, rq->arena, &names, err));
    *ret = (struct kap_user){ .name = kap_arena_str(rq->arena, user.value),
                              .admin = has_group(names, s->config->admin),
                              .permissions = find_permissions(s->config, names) };
    return KAP_OK;
}
