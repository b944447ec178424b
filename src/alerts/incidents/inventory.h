/* Knows the locations of hosts. A location is a tag value that the series of a host have in common, such as site=ams.
 * Alerts are grouped into incidents by location, but an alert may lack these tags: that of a deadman node has only the
 * tags that it groups by. So history/locator.c looks them up here.
 *
 * The inventory is filled by surveys, each of which visits all series. A host that no longer has series keeps its
 * locations for a week.
 *
 * Ownership: the creator frees it. Threads: one thread at a time may use it. */
#ifndef KAP_ALERTS_INCIDENTS_INVENTORY_H
#define KAP_ALERTS_INCIDENTS_INVENTORY_H

#include "base/data/tags.h"

struct kap_inventory;

/* Creates an empty inventory, whose only tag so far is "host". */
struct kap_inventory *kap_inventory_new(void);
void kap_inventory_free(struct kap_inventory *v); /* Accepts NULL. */

/* Adds a tag whose values name hosts, in addition to "host". Returns true if it was added; its hosts are then unknown
 * until the next survey. Returns false if the inventory has the tag already, or has four tags. */
bool kap_inventory_add_tag(struct kap_inventory *v, const struct kap_sym *tag);

/* A survey consists of a call of kap_inventory_begin(), one of kap_inventory_add() with the tags of each series, and
 * one of kap_inventory_end(). The tags must stay valid until the end. */
void kap_inventory_begin(struct kap_inventory *v);
void kap_inventory_add(struct kap_inventory *v, const struct kap_tags *series);
void kap_inventory_end(struct kap_inventory *v, int64_t now_ns);

/* Returns the locations of the host that has this value of `tag`, or NULL if it is unknown. Only locations with at
 * least three hosts are included. The result is borrowed until the next survey ends. */
const struct kap_tags *kap_inventory_find(const struct kap_inventory *v, const struct kap_sym *tag,
                                          struct kap_str host);

#endif
