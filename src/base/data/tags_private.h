/* Tag sets that are made in place, as the head of a larger piece of memory. Private to the data room. */
#ifndef KAP_BASE_DATA_TAGS_PRIVATE_H
#define KAP_BASE_DATA_TAGS_PRIVATE_H

#include "base/data/tags.h"

/* Begins a set at `piece`, which is of kap_small_alloc() and goes away with the last reference, with all that stands behind the
 * set: there the values have to be. `v`: sorted by key, each once. */
void kap_tags_init_in_place(void *piece, const struct kap_tag *v, size_t n);
static inline size_t kap_tags_base_bytes(size_t n)
{
    return sizeof(struct kap_tags) + n * sizeof(struct kap_tag);
}

#endif
