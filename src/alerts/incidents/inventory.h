/* Where the hosts are: the tags that the series of a host have in common, such as site=ams. An alert of a deadman node
 * has no tag but that of its groups, so its place is looked up here.
 *
 * The inventory is filled by surveys of all series. A host that has no series any more keeps its tags for a week.
 * Ownership: the caller's. Threads: one at a time. */
#ifndef KAP_ALERTS_INCIDENTS_INVENTORY_H
#define KAP_ALERTS_INCIDENTS_INVENTORY_H

#include "base/data/tags.h"

struct kap_inventory;

struct kap_inventory *kap_inventory_new(void);
void kap_inventory_free(struct kap_inventory *v); /* NULL is fine */

/* Hosts are named by this tag, too. True: its hosts are not known before the next survey. */
bool kap_inventory_add_tag(struct kap_inventory *v, const struct kap_sym *tag);

/* A survey. The tags of the series must stay valid until its end. */
void kap_inventory_begin(struct kap_inventory *v);
void kap_inventory_add(struct kap_inventory *v, const struct kap_tags *series);
void kap_inventory_end(struct kap_inventory *v, int64_t now_ns);

/* The values that at least three hosts share. NULL: the host is not known. Borrowed until the next survey ends. */
const struct kap_tags *kap_inventory_find(const struct kap_inventory *v, const struct kap_sym *tag,
                                          struct kap_str host);

#endif
