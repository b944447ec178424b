/* Hash table of items that contain their own keys. It takes 11 bytes for each on average, and up to 32 in a small table
 * whose items change often. Items that small_alloc.h has allocated take the least. For keys that belong to no item, use map.h.
 *
 *
 *     for (size_t at = 0; (x = kap_table_match(t, hash, &at));)
 *         if (is_wanted(x))
 *             return x;
 *
 * Ownership: embedded by value, zero is an empty one; the items are borrowed. Order: none. Threads: one at a time. */
#ifndef KAP_BASE_TABLE_H
#define KAP_BASE_TABLE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct kap_table_slot {
    uint32_t hash;
    uint32_t item; /* its number; 0: the place is free */
};

struct kap_table {
    struct kap_table_slot *slots;
    void **others; /* items that have no number in small_alloc.h */
    uint32_t n, used, nslots;
    uint32_t nothers, others_cap, free_other;
    uint32_t rebuilt; /* how often: its items are at other places then */
};

void kap_table_done(struct kap_table *t);
void kap_table_add(struct kap_table *t, uint64_t hash, void *item);
/* The next item with that hash, or with one that is alike; *at is 0 at first. NULL: there is none. */
void *kap_table_match(const struct kap_table *t, uint64_t hash, size_t *at);
void kap_table_prefetch(const struct kap_table *t, uint64_t hash); /* prefetches where that hash is looked for */
void kap_table_replace(struct kap_table *t, uint64_t hash, const void *item, void *by); /* item is there */
void kap_table_remove(struct kap_table *t, uint64_t hash, const void *item);            /* nothing if it is not there */
/* Iterate: size_t i = 0; while ((x = kap_table_next(t, &i))) ...; removing is allowed, adding is not. */
void *kap_table_next(const struct kap_table *t, size_t *i);
void kap_table_fit(struct kap_table *t); /* frees unused memory after many items were removed */

#endif
