/* Interns the tags and the ID of groups (base/data/group.h). Dozens of tasks may group by host, and their groups then
 * share one copy for each host. Private to base/data. All functions are thread-safe. */
#ifndef KAP_BASE_DATA_GROUP_TAGS_H
#define KAP_BASE_DATA_GROUP_TAGS_H

#include "base/data/tags.h"

/* Returns the set for a group with this ID and these `n` tags, and creates it if necessary. The values in `v` must
 * point into `id`, and may be changed. Equal groups must have the same `hash`. */
const struct kap_tags *kap_group_tags_acquire(uint64_t hash, struct kap_str id, struct kap_tag *v, size_t n);
/* Returns the ID that is stored with such a set, in the same allocation. */
struct kap_str kap_group_tags_get_id(const struct kap_tags *tags);
/* Undoes one kap_group_tags_acquire(). References from kap_tags_ref() stay valid. */
void kap_group_tags_release(const struct kap_tags *tags);

#endif
