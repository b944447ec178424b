/* Hash table of things that hold their own keys: 8 bytes for each and a little room, 11 on average, and up to 32 in a small
 * table in which things come and go. Things of small.h take the least. Where the keys are texts that belong to nobody else, map.h is easier.
 *
 *     for (size_t at = 0; (x = kap_table_match(t, hash, &at));)
 *         if (is_wanted(x))
 *             return x;
 *
 * Ownership: embedded by value, zero is an empty one; the things are borrowed. Order: none. Threads: one at a time. */
#ifndef KAP_BASE_TABLE_H
#define KAP_BASE_TABLE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct kap_table_place {
    uint32_t hash;
    uint32_t thing; /* its number; 0: the place is free */
};

struct kap_table {
    struct kap_table_place *places;
    void **others; /* things that have no number in small.h */
    uint32_t n, used, nplaces;
    uint32_t nothers, others_cap, free_other;
    uint32_t rebuilt; /* how often: its things are at other places then */
};

void kap_table_done(struct kap_table *t);
void kap_table_add(struct kap_table *t, uint64_t hash, void *thing);
/* The next thing with that hash, or with one that is alike; *at is 0 at first. NULL: there is none. */
void *kap_table_match(const struct kap_table *t, uint64_t hash, size_t *at);
void kap_table_expect(const struct kap_table *t, uint64_t hash); /* prefetches where that hash is looked for */
void kap_table_replace(struct kap_table *t, uint64_t hash, const void *thing, void *by); /* thing is there */
void kap_table_remove(struct kap_table *t, uint64_t hash, const void *thing); /* nothing if it is not there */
/* Iterate: size_t i = 0; while ((x = kap_table_next(t, &i))) ...; removing is allowed, adding is not. */
void *kap_table_next(const struct kap_table *t, size_t *i);
void kap_table_fit(struct kap_table *t); /* after many have left: gives back room that is not needed */

#endif
