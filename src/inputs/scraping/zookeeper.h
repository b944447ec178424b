/* [[nerve]] and [[serverset]]: what members have written about themselves below some paths of a ZooKeeper.
 * Threads: all; waits for answers. */
#ifndef KAP_INPUTS_SCRAPING_ZOOKEEPER_H
#define KAP_INPUTS_SCRAPING_ZOOKEEPER_H

#include "inputs/scraping/discovery.h"

struct kap_zookeeper {
    struct kap_discovery head;
    struct kap_strings servers, paths;
    int64_t timeout_ns;
};

/* Each path, and all below it: `add` gets what is JSON there. */
enum kap_status kap_zookeeper_find_targets(const struct kap_zookeeper *z, const _Atomic bool *cancel,
                                           void (*add)(const json_t *member, struct kap_found *ret),
                                           struct kap_found *ret, struct kap_error *err);

void kap_zookeeper_init(void *config);
/* `kind`: as messages call it. */
enum kap_status kap_zookeeper_check(const struct kap_zookeeper *z, const char *kind, struct kap_error *err);
extern const struct kap_prop kap_zookeeper_props[];

#endif
