/* Discovers scrape targets that ServerSet (https://github.com/twitter/commons) has registered in ZooKeeper, and defines
 * the [[serverset]] section of the configuration. discovery.h has the interface, and zookeeper.h reads the
 * registrations. */
#include "inputs/scraping/zookeeper.h"

/* Adds the target of one registration, which has the form {"serviceEndpoint": {"host": .., "port": ..}}. */
static void add_registration(const json_t *registration, struct kap_found *ret)
{
    const json_t *endpoint = json_object_get(registration, "serviceEndpoint");
    const char *host = json_string_value(json_object_get(endpoint, "host"));
    if (host)
        kap_found_add_port(ret, kap_str(host), json_integer_value(json_object_get(endpoint, "port")));
}

static enum kap_status find_targets(const void *config, const _Atomic bool *cancel, struct kap_found *ret,
                                    struct kap_error *err)
{
    return kap_zookeeper_find_targets(config, cancel, add_registration, ret, err);
}

static enum kap_status check_section(const void *config, struct kap_error *err)
{
    return kap_zookeeper_check(config, "serverset discovery", err);
}

const struct kap_discoverer kap_discoverer_serverset = {
    .section = { .name = "serverset",
                 .doc = "Targets of scrapers: what ServerSet has registered.",
                 .size = sizeof(struct kap_zookeeper),
                 .init = kap_zookeeper_init,
                 .props = kap_zookeeper_props,
                 .is_repeatable = true,
                 .element_key = "id",
                 .is_overridable = true,
                 .check = check_section },
    .find_targets = find_targets
};
