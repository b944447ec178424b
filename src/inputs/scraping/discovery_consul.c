/* Discovers scrape targets in the service catalog of Consul, and defines the [[consul]] section of the configuration
 * (see discovery.h for the interface). Each instance of a selected service is a target.
 * https://developer.hashicorp.com/consul/api-docs/catalog */
#include "inputs/scraping/discovery.h"

#include "base/encoding/json_member.h"
#include "base/encoding/percent.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "config/http_client.h"

/* One [[consul]] section. `props` describes its options. */
struct discovery {
    struct kap_discovery head;
    struct kap_str address, scheme, token, datacenter, tag_separator, username, password;
    struct kap_strings services;
    struct kap_input_tls tls;
};

/* Sends GET /v1/catalog/PATH. The caller owns the JSON response in `*ret`. */
static enum kap_status query_catalog(const struct discovery *d, const char *path, const _Atomic bool *cancel,
                                     json_t **ret, struct kap_error *err)
{
    struct kap_input_request r;
    KAP_AUTO_BUF struct kap_buf url = { 0 };
    kap_buf_addf(&url, "%.*s://%.*s/v1/catalog/%s", KAP_STR_ARG(d->scheme), KAP_STR_ARG(d->address), path);
    if (d->datacenter.n)
        kap_buf_addf(&url, "?dc=%.*s", KAP_STR_ARG(d->datacenter));
    if (!kap_input_request_begin(&r, url.p, &d->tls))
        return kap_fail(err, KAP_EINTERNAL, "the HTTP client could not be set up");
    kap_input_request_add_header(&r, "X-Consul-Token", d->token);
    kap_input_request_set_login(&r, d->username, d->password);
    return kap_input_request_send_json(&r, 10 * KAP_S, cancel, ret, err);
}

/* Adds each instance of a service at its own address or, if it has none, at the address of its Consul node. */
static void add_instances(const json_t *instances, struct kap_found *ret)
{
    for (size_t i = 0; i < json_array_size(instances); i++) {
        const json_t *v = json_array_get(instances, i);
        const struct kap_str own = kap_json_get_str(v, "ServiceAddress");
        kap_found_add_port(ret, own.n ? own : kap_json_get_str(v, "Address"), kap_json_get_int(v, "ServicePort"));
    }
}

static enum kap_status add_service(const struct discovery *d, const char *name, const _Atomic bool *cancel,
                                   struct kap_found *ret, struct kap_error *err)
{
    json_t *instances;
    KAP_AUTO_BUF struct kap_buf path = { 0 };
    kap_buf_adds(&path, "service/");
    kap_url_escape_part(&path, kap_str(name));
    KAP_TRY(query_catalog(d, path.p, cancel, &instances, err));
    add_instances(instances, ret);
    json_decref(instances);
    return KAP_OK;
}

/* Returns whether the configuration selects the service. An empty list selects all. */
static bool is_wanted(const struct discovery *d, const char *name)
{
    for (size_t i = 0; i < d->services.n; i++)
        if (kap_str_is(d->services.v[i], name))
            return true;
    return d->services.n == 0;
}

static enum kap_status find_targets(const void *config, const _Atomic bool *cancel, struct kap_found *ret,
                                    struct kap_error *err)
{
    const struct discovery *d = config;
    json_t *services, *tags;
    const char *name;
    enum kap_status st = KAP_OK;
    KAP_TRY(query_catalog(d, "services", cancel, &services, err));
    json_object_foreach(services, name, tags)
    {
        if (st == KAP_OK && is_wanted(d, name))
            st = add_service(d, name, cancel, ret, err);
    }
    json_decref(services);
    return st;
}

static void set_defaults(void *config)
{
    const struct kap_str none = KAP_STR("");
    struct discovery *d = config;
    *d = (struct discovery){ .head = { .id = none, .refresh_ns = 30 * KAP_S },
                             .address = KAP_STR("127.0.0.1:8500"),
                             .scheme = KAP_STR("http"),
                             .token = none,
                             .datacenter = none,
                             .tag_separator = KAP_STR(","),
                             .username = none,
                             .password = none };
    kap_input_tls_init(&d->tls);
}

static enum kap_status check_section(const void *config, struct kap_error *err)
{
    const struct discovery *d = config;
    if (d->head.enabled && d->address.n == 0)
        return kap_fail(err, KAP_EINVAL, "consul discovery requires a server address");
    return kap_discovery_check_id("consul discovery", &d->head, err);
}

#define SECRET(member, opt, text) \
    { \
        .kind = KAP_PROP_STRING, .secret = true, .option = (opt), .offset = offsetof(struct discovery, member), \
        .doc = (text) \
    }
static const struct kap_prop props[] = {
    KAP_DISCOVERY_PROPS(struct discovery),
    KAP_PROP_AT(STRING, struct discovery, address, NULL, "address", "Address of Consul."),
    KAP_PROP_AT(STRING, struct discovery, scheme, NULL, "scheme", "http or https."),
    SECRET(token, "token", "Access token."),
    KAP_PROP_AT(STRING, struct discovery, datacenter, NULL, "datacenter", "Datacenter. Default: that of the server."),
    KAP_PROP_AT(STRING, struct discovery, tag_separator, NULL, "tag-separator", "Accepted without effect."),
    KAP_PROP_AT(STRING, struct discovery, username, NULL, "username", "User for basic authentication."),
    SECRET(password, "password", "Password."),
    KAP_PROP_AT(STRINGS, struct discovery, services, NULL, "services", "Names of services. Default: all."),
    KAP_REFRESH_PROP(struct discovery),
    KAP_INPUT_TLS_PROPS(struct discovery),
    { .kind = KAP_PROP_END },
};

const struct kap_discoverer kap_discoverer_consul = { .section = { .name = "consul",
                                                                   .doc = "Targets of scrapers: services that Consul "
                                                                          "knows.",
                                                                   .size = sizeof(struct discovery),
                                                                   .init = set_defaults,
                                                                   .props = props,
                                                                   .is_repeatable = true,
                                                                   .element_key = "id",
                                                                   .is_overridable = true,
                                                                   .check = check_section },
                                                      .find_targets = find_targets };
