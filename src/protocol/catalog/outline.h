/* The definitions of a server in brief: 16 bytes for each, the hash of its name and that of its contents. With the
 * outline of another server, a server finds the definitions that both have with different contents, of which one
 * would be lost if the two became members of one cluster.
 *
 * Members and gossip keys are no definitions here. Threads: one at a time, as the catalog. */
#ifndef KAP_PROTOCOL_CATALOG_OUTLINE_H
#define KAP_PROTOCOL_CATALOG_OUTLINE_H

#include "protocol/catalog/catalog.h"

/* More do not fit into a message of a server that is no member. */
enum { KAP_OUTLINE_MAX = 50000 };

struct kap_outline_hasher {
    /* A hash of what the definition says, without times and states. 0: it does not count. NULL: of the whole blob. */
    uint64_t (*hash_contents)(void *ctx, const struct kap_catalog_entry *e);
    void *ctx;
};

bool kap_outline_is_empty(struct kap_catalog *c, const struct kap_outline_hasher *hasher);
/* KAP_ELIMIT: there are more than KAP_OUTLINE_MAX. */
enum kap_status kap_outline_write(struct kap_catalog *c, const struct kap_outline_hasher *hasher, struct kap_buf *out,
                                  struct kap_error *err);
/* Of how many definitions here the other outline has different contents. Appends the first few to `names`:
 * "task cpu, template disk". */
size_t kap_outline_compare(struct kap_catalog *c, const struct kap_outline_hasher *hasher, struct kap_str other,
                           struct kap_buf *names);

#endif
