/* Defines the [[static-discovery]] section of the configuration, which lists the addresses of scrape targets directly.
 * It is the simplest implementation of the interface in discovery.h. */
#include "inputs/scraping/discovery.h"

#include "base/memory/mem.h"

/* One [[static-discovery]] section. `props` describes its options. */
struct discovery {
    struct kap_discovery head;
    struct kap_strings targets;
    struct kap_config_pairs labels;
};

/* Adds each configured address with the configured labels. */
static enum kap_status find_targets(const void *config, const _Atomic bool *cancel, struct kap_found *ret,
                                    struct kap_error *err)
{
    const struct discovery *d = config;
    struct kap_reading_tag *labels = KAP_ARRAY(struct kap_reading_tag, d->labels.n + 1);
    for (size_t i = 0; i < d->labels.n; i++)
        labels[i] = (struct kap_reading_tag){ d->labels.v[i].key, d->labels.v[i].value };
    for (size_t i = 0; i < d->targets.n; i++)
        kap_found_add(ret, d->targets.v[i], labels, d->labels.n);
    kap_free(labels);
    return KAP_OK;
}

static void set_defaults(void *config)
{
    *(struct discovery *)config = (struct discovery){ .head.id = KAP_STR("") };
}

static enum kap_status check_section(const void *config, struct kap_error *err)
{
    return kap_discovery_check_id("static-discovery", config, err);
}

static enum kap_status set_labels(void *config, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                                  struct kap_error *err)
{
    return kap_config_add_pair(&((struct discovery *)config)->labels, arena, args, nargs, false, err);
}

static const struct kap_prop props[] = {
    KAP_DISCOVERY_PROPS(struct discovery),
    KAP_PROP_AT(STRINGS, struct discovery, targets, NULL, "targets", "Addresses, \"host:port\"."),
    { .kind = KAP_PROP_CALL,
      .option = "labels",
      .set = set_labels,
      .doc = "Tags that the points of these targets get." },
    { .kind = KAP_PROP_END },
};

const struct kap_discoverer kap_discoverer_static = { .section = { .name = "static-discovery",
                                                                   .doc = "Targets of scrapers, by address.",
                                                                   .size = sizeof(struct discovery),
                                                                   .init = set_defaults,
                                                                   .props = props,
                                                                   .is_repeatable = true,
                                                                   .element_key = "id",
                                                                   .is_overridable = true,
                                                                   .check = check_section },
                                                      .find_targets = find_targets };
