/* An outline is a compact summary of a server's definitions (tasks, handlers and so on). It has 16 bytes for each: a
 * hash of its kind and ID, and a hash of its contents.
 *
 * A server that asks to join a cluster sends its outline (protocol/members/member_join.c). The receiver looks for
 * definitions that both have with different contents, and refuses the request if there are any, because one version
 * would be lost. The catalog's member list and gossip keys do not count as definitions. A provisional definition is one
 * that a server can create again from its configuration.
 *
 * Threads: that of the catalog. */
#ifndef KAP_PROTOCOL_CATALOG_OUTLINE_H
#define KAP_PROTOCOL_CATALOG_OUTLINE_H

#include "protocol/catalog/catalog.h"

/* The most definitions in an outline. More do not fit into a message from a server that is not a member yet. */
enum { KAP_OUTLINE_MAX = 50000 };

/* Says how the contents of definitions are hashed. */
struct kap_outline_hasher {
    /* Returns a hash of a definition without its times and status, or 0 if the definition is to be ignored. If the
     * function is NULL, the whole blob is hashed. */
    uint64_t (*hash_contents)(void *ctx, const struct kap_catalog_entry *e);
    void *ctx;
};

/* Returns true if the catalog has no definitions, other than ignored ones. */
bool kap_outline_is_empty(struct kap_catalog *c, const struct kap_outline_hasher *hasher);
/* Appends the outline of the catalog to `out`. Provisional entries are left out. Returns KAP_ELIMIT if there are more
 * than KAP_OUTLINE_MAX definitions. */
enum kap_status kap_outline_write(struct kap_catalog *c, const struct kap_outline_hasher *hasher, struct kap_buf *out,
                                  struct kap_error *err);
/* Returns the number of our definitions that have different contents in the outline `other`, and appends the first few
 * to `names`, as in "task cpu, template disk". Returns 0 if all our definitions are provisional. */
size_t kap_outline_compare(struct kap_catalog *c, const struct kap_outline_hasher *hasher, struct kap_str other,
                           struct kap_buf *names);

#endif
