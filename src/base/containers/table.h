/* A compact hash table for items that contain their own keys. For keys that are not part of an item, use
 * base/containers/map.h. The table stores only 32 bits of each hash and a 32-bit reference to the item, so the caller
 * hashes the key and compares the candidates:
 *
 *     for (size_t at = 0; (x = kap_table_match(t, hash, &at));)
 *         if (is_wanted(x))
 *             return x;
 *
 * An item costs 11 bytes on average, and up to 32 in a small table whose items change often. Items from
 * base/memory/small_alloc.h cost the least, because other items also need a full pointer.
 *
 * A zeroed struct is an empty table. The table does not own its items, and keeps them in no particular order. Only one
 * thread at a time may use it. */
#ifndef KAP_BASE_TABLE_H
#define KAP_BASE_TABLE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct kap_table_slot {
    /* The low 32 bits of the item's hash. */
    uint32_t hash;
    /* The number that refers to the item (table.c explains it), or 0 if the slot is empty. */
    uint32_t item;
};

struct kap_table {
    struct kap_table_slot *slots;
    /* Pointers to the items that are not in the pages of base/memory/small_alloc.h. */
    void **others;
    /* The numbers of items, of slots with an item or a tombstone, and of all slots. */
    uint32_t n, used, nslots;
    /* The length and capacity of `others`, and the index of its first free element plus 1, or 0 if none is free. */
    uint32_t nothers, others_cap, free_other;
    /* Counts the rebuilds. A rebuild moves the items to other slots, which invalidates an iteration in progress. */
    uint32_t rebuilt;
};

/* Frees the table's memory, but not the items. The table is empty afterwards. */
void kap_table_done(struct kap_table *t);
/* Adds an item, without checking whether its key is already present. */
void kap_table_add(struct kap_table *t, uint64_t hash, void *item);
/* Returns the next item whose hash has the same low 32 bits, or NULL if there are no more. *at must be 0 for the first
 * call. */
void *kap_table_match(const struct kap_table *t, uint64_t hash, size_t *at);
/* Prefetches the slot at which a search for this hash will begin. */
void kap_table_prefetch(const struct kap_table *t, uint64_t hash);
/* Replaces `item`, which must be in the table, with the item `by`, which has the same hash. */
void kap_table_replace(struct kap_table *t, uint64_t hash, const void *item, void *by);
/* Removes an item. Does nothing if it is not in the table. */
void kap_table_remove(struct kap_table *t, uint64_t hash, const void *item);
/* Returns the next item of an iteration, or NULL at the end. *i must be 0 for the first call. Removing items during an
 * iteration is allowed, but adding is not. */
void *kap_table_next(const struct kap_table *t, size_t *i);
/* Frees unused memory after many items were removed. This may rebuild the table, so do not call it during an
 * iteration. */
void kap_table_fit(struct kap_table *t);

#endif
