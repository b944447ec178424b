/* Discovers scrape targets in Joyent's Triton, and defines the [[triton]] section of the configuration (see discovery.h
 * for the interface). The targets are the containers that its Container Monitor (CMON) lists.
 * https://github.com/joyent/rfd/blob/master/rfd/0027/README.md */
#include "inputs/scraping/discovery.h"

#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "config/http_client.h"

/* One [[triton]] section. `props` describes its options. */
struct discovery {
    struct kap_discovery head;
    struct kap_str account, dns_suffix, endpoint;
    int64_t port, version;
    struct kap_input_tls tls;
};

/* Fetches the list of containers, and adds each as the host UUID.DNS-SUFFIX. */
static enum kap_status find_targets(const void *config, const _Atomic bool *cancel, struct kap_found *ret,
                                    struct kap_error *err)
{
    const struct discovery *d = config;
    struct kap_input_request r;
    json_t *response, *container;
    size_t i;
    KAP_AUTO_FREE char *url = kap_asprintf("https://%.*s:%lld/v%lld/discover", KAP_STR_ARG(d->endpoint),
                                           (long long)d->port, (long long)d->version);
    if (!kap_input_request_begin(&r, url, &d->tls))
        return kap_fail(err, KAP_EINTERNAL, "the HTTP client could not be set up");
    KAP_TRY(kap_input_request_send_json(&r, 10 * KAP_S, cancel, &response, err));
    json_array_foreach(json_object_get(response, "containers"), i, container)
    {
        const char *id = json_string_value(json_object_get(container, "vm_uuid"));
        KAP_AUTO_FREE char *host = kap_asprintf("%s.%.*s", id ? id : "", KAP_STR_ARG(d->dns_suffix));
        if (id)
            kap_found_add_port(ret, kap_str(host), d->port);
    }
    json_decref(response);
    return KAP_OK;
}

static void set_defaults(void *config)
{
    const struct kap_str none = KAP_STR("");
    struct discovery *d = config;
    *d = (struct discovery){ .head = { .id = none, .refresh_ns = KAP_MINUTE },
                             .account = none,
                             .dns_suffix = none,
                             .endpoint = none,
                             .port = 9163,
                             .version = 1 };
    kap_input_tls_init(&d->tls);
}

static enum kap_status check_section(const void *config, struct kap_error *err)
{
    return kap_discovery_check_id("triton discovery", config, err);
}

static const struct kap_prop props[] = {
    KAP_DISCOVERY_PROPS(struct discovery),
    KAP_PROP_AT(STRING, struct discovery, account, NULL, "account", "Accepted without effect."),
    KAP_PROP_AT(STRING, struct discovery, dns_suffix, NULL, "dns-suffix",
                "Domain that is appended to a container's ID to form its host name."),
    KAP_PROP_AT(STRING, struct discovery, endpoint, NULL, "endpoint", "Host that has the list of containers."),
    KAP_PROP_AT(INT, struct discovery, port, NULL, "port", "Port of that host and of the targets."),
    KAP_PROP_AT(INT, struct discovery, version, NULL, "version", "Version of its API."),
    KAP_REFRESH_PROP(struct discovery),
    KAP_INPUT_TLS_PROPS(struct discovery),
    { .kind = KAP_PROP_END },
};

const struct kap_discoverer kap_discoverer_triton = { .section = { .name = "triton",
                                                                   .doc = "Targets of scrapers: containers of Triton.",
                                                                   .size = sizeof(struct discovery),
                                                                   .init = set_defaults,
                                                                   .props = props,
                                                                   .is_repeatable = true,
                                                                   .element_key = "id",
                                                                   .is_overridable = true,
                                                                   .check = check_section },
                                                      .find_targets = find_targets };
