/* Builds a tag set (base/data/tags.h) at the start of a larger allocation. Series and groups use this to share one
 * allocation with their tags, which saves memory when there are millions of them. Private to base/data. */
#ifndef KAP_BASE_DATA_TAGS_PRIVATE_H
#define KAP_BASE_DATA_TAGS_PRIVATE_H

#include "base/data/tags.h"

/* Initializes a tag set with one reference at the start of `piece`, which must come from kap_small_alloc(). The whole
 * allocation is freed with the set's last reference. `v` must be sorted by key and have no duplicate keys. The text of
 * the values is not copied, and must lie in the same allocation, after the set. Returns the set. */
const struct kap_tags *kap_tags_init_in_place(void *piece, const struct kap_tag *v, size_t n);
/* Returns whether the set has exactly these tags, in this order. */
bool kap_tags_are(const struct kap_tags *t, const struct kap_tag *v, size_t n);
/* Returns the size of a set of `n` tags, without the text of the values. */
static inline size_t kap_tags_base_bytes(size_t n)
{
    return sizeof(struct kap_tags) + n * sizeof(struct kap_tag);
}

#endif
