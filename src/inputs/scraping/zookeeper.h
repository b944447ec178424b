/* The shared part of the [[nerve]] and [[serverset]] discovery of scrape targets (see discovery.h). With both, each
 * instance of a service registers itself in ZooKeeper, as a node with a JSON object below a configured path. The
 * functions are thread-safe. */
#ifndef KAP_INPUTS_SCRAPING_ZOOKEEPER_H
#define KAP_INPUTS_SCRAPING_ZOOKEEPER_H

#include "inputs/scraping/discovery.h"

/* One [[nerve]] or [[serverset]] section of the configuration. kap_zookeeper_props describes its options. */
struct kap_zookeeper {
    struct kap_discovery head;
    struct kap_strings servers, paths;
    int64_t timeout_ns;
};

/* Connects to ZooKeeper, reads the configured paths and the nodes below them, and calls `add` for each node that
 * contains a JSON object. Missing paths are skipped, and children beyond a total of 100,000 paths are ignored. Blocks
 * until it is done or `cancel` is set. After a cancellation it may return KAP_OK with only some of the targets. */
enum kap_status kap_zookeeper_find_targets(const struct kap_zookeeper *z, const _Atomic bool *cancel,
                                           void (*add)(const json_t *member, struct kap_found *ret),
                                           struct kap_found *ret, struct kap_error *err);

/* Sets the defaults of a struct kap_zookeeper. */
void kap_zookeeper_init(void *config);
/* Validates a section. `kind` names it in error messages. */
enum kap_status kap_zookeeper_check(const struct kap_zookeeper *z, const char *kind, struct kap_error *err);
extern const struct kap_prop kap_zookeeper_props[];

#endif
