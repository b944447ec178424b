/* Implements the compact hash table of base/containers/table.h, with open addressing and linear probing. A slot refers
 * to its item by a 32-bit number. That is the item's kap_small_number() if it has one, and otherwise IS_OTHER plus an
 * index into the pointer array `others`.
 *
 * A removed item leaves a tombstone. Tables are normally dense, to save memory. A small table with many removals is
 * kept sparse instead, so that tombstones do not lengthen its searches. */
#include "base/containers/table.h"

#include "base/memory/prefetch.h"
#include "base/memory/mem.h"
#include "base/memory/small_alloc.h"

enum {
    MIN_SLOTS = 8,
    EMPTY_SLOTS_MAX = 4096, /* A table that becomes empty frees its memory if it has more slots than this. */
    SPARSE_MAX = 16384,     /* A table with more items than this always stays dense, to save memory. */
};

/* The number in a tombstone. A search continues past it, and so finds the items behind it. */
#define TOMBSTONE UINT32_MAX
#define IS_OTHER (UINT32_C(1) << 31) /* Flag in an item's number: the other bits are an index into `others`. */
#define MIX UINT32_C(0x9e3779b1)     /* Multiplier that spreads the hashes, which may be small numbers. */

void kap_table_done(struct kap_table *t)
{
    kap_free(t->slots);
    kap_free((void *)t->others);
    *t = (struct kap_table){ 0 };
}

/* --- Item numbers --- */

/* Returns the number for an item that is being added, and stores its pointer in `others` if necessary. The free
 * elements of `others` form a list, in which each holds the index of the next one plus 1. */
static uint32_t assign_number(struct kap_table *t, void *item)
{
    const uint32_t number = kap_small_number(item);
    if (number)
        return number;
    uint32_t index = t->free_other;
    if (index) {
        t->free_other = (uint32_t)(uintptr_t)t->others[--index];
    } else {
        KAP_GROW(t->others, t->others_cap, t->nothers + 1);
        index = t->nothers++;
    }
    t->others[index] = item;
    return IS_OTHER | index;
}

/* Returns the item that a number refers to. */
static void *item_of(const struct kap_table *t, uint32_t number)
{
    return number & IS_OTHER ? t->others[number & ~IS_OTHER] : kap_small_at(number);
}

/* Frees the element of `others` that a number uses, if any. */
static void release_number(struct kap_table *t, uint32_t number)
{
    if (!(number & IS_OTHER))
        return;
    const uint32_t index = number & ~IS_OTHER;
    t->others[index] = (void *)(uintptr_t)t->free_other;
    t->free_other = index + 1;
}

/* --- Slots --- */

/* Returns the index of the slot that is `step` slots after the first one for this hash, wrapping around at the end.
 *
 * The first slot also depends on the table's size in a way that changes the order of the items. Otherwise the first
 * items of a large table would all collide in a smaller one, and copying a table in its order would take quadratic
 * time. */
static size_t slot_index(const struct kap_table *t, uint64_t hash, size_t step)
{
    const size_t home = (uint64_t)(((uint32_t)hash ^ t->nslots * MIX) * MIX) * t->nslots >> 32, index = home + step;
    return index < t->nslots ? index : index - t->nslots;
}

/* Stores a hash and an item number in the first empty slot for the hash. */
static void insert_slot(struct kap_table *t, struct kap_table_slot added)
{
    size_t step = 0, index;
    while (t->slots[index = slot_index(t, added.hash, step)].item)
        step++;
    t->slots[index] = added;
    t->used++;
}

/* Returns whether the table should be sparse, because it is small and has many tombstones. Tombstones lengthen searches
 * until the next rebuild. */
static bool should_be_sparse(const struct kap_table *t)
{
    return t->n <= SPARSE_MAX && t->used - t->n > t->n / 4;
}

/* Moves the items into a new array without tombstones. The load factor is then 3/5, or 1/4 for a sparse table. */
static void rebuild(struct kap_table *t, bool is_sparse)
{
    const struct kap_table old = *t;
    t->nslots = KAP_MAX(is_sparse ? 4 * t->n : t->n + t->n / 3 * 2 + 2, (uint32_t)MIN_SLOTS);
    t->slots = KAP_ARRAY(struct kap_table_slot, t->nslots);
    t->used = 0;
    t->rebuilt++;
    for (size_t i = 0; i < old.nslots; i++)
        if (old.slots[i].item && old.slots[i].item != TOMBSTONE)
            insert_slot(t, old.slots[i]);
    kap_free(old.slots);
}

void kap_table_fit(struct kap_table *t)
{
    if (t->nslots > MIN_SLOTS && t->n < t->nslots / 4)
        rebuild(t, false);
    if (t->n == 0) {
        kap_free((void *)KAP_STEAL(t->others));
        t->nothers = t->others_cap = t->free_other = 0;
    }
}

void kap_table_add(struct kap_table *t, uint64_t hash, void *item)
{
    const bool is_sparse = should_be_sparse(t);
    if (8 * ((uint64_t)t->used + 1) > (is_sparse ? 4 : 7) * (uint64_t)t->nslots)
        rebuild(t, is_sparse);
    insert_slot(t, (struct kap_table_slot){ (uint32_t)hash, assign_number(t, item) });
    t->n++;
}

void *kap_table_match(const struct kap_table *t, uint64_t hash, size_t *at)
{
    const size_t n = t->nslots;
    for (size_t step = *at, index = slot_index(t, hash, step); step++ < n; index = index + 1 < n ? index + 1 : 0) {
        const struct kap_table_slot p = t->slots[index];
        if (!p.item)
            break;
        if (p.hash == (uint32_t)hash && p.item != TOMBSTONE) {
            *at = step;
            return item_of(t, p.item);
        }
    }
    return NULL;
}

void kap_table_prefetch(const struct kap_table *t, uint64_t hash)
{
    if (t->slots)
        kap_prefetch(&t->slots[slot_index(t, hash, 0)]);
}

/* Returns the slot of an item, or NULL if the item is not in the table. */
static struct kap_table_slot *find_slot(const struct kap_table *t, uint64_t hash, const void *item)
{
    const void *found;
    for (size_t at = 0; (found = kap_table_match(t, hash, &at));)
        if (found == item)
            return &t->slots[slot_index(t, hash, at - 1)];
    return NULL;
}

void kap_table_replace(struct kap_table *t, uint64_t hash, const void *item, void *by)
{
    struct kap_table_slot *p = find_slot(t, hash, item);
    release_number(t, p->item);
    p->item = assign_number(t, by);
}

void kap_table_remove(struct kap_table *t, uint64_t hash, const void *item)
{
    struct kap_table_slot *p = find_slot(t, hash, item);
    if (!p)
        return;
    release_number(t, p->item);
    p->item = TOMBSTONE;
    if (--t->n == 0 && t->nslots > EMPTY_SLOTS_MAX) {
        const uint32_t rebuilt = t->rebuilt;
        kap_table_done(t);
        t->rebuilt = rebuilt + 1;
        return;
    }
    /* A tombstone before an empty slot is not needed by any search. Clear such tombstones, going backwards. */
    for (size_t i = (size_t)(p - t->slots); t->slots[i].item == TOMBSTONE; i = (i ? i : t->nslots) - 1) {
        if (t->slots[i + 1 < t->nslots ? i + 1 : 0].item)
            break;
        t->slots[i].item = 0;
        t->used--;
    }
}

/* The items of successive slots are scattered in memory, so each would cost a miss of the processor's caches. */
static void prefetch_later_item(const struct kap_table *t, size_t i)
{
    enum { SLOTS_AHEAD = 16, LINE_BYTES = 64, LINES = 3 };
    const uint32_t number = i + SLOTS_AHEAD < t->nslots ? t->slots[i + SLOTS_AHEAD].item : 0;
    for (size_t line = 0; number && number != TOMBSTONE && line < LINES; line++)
        kap_prefetch((const void *)((uintptr_t)item_of(t, number) + line * LINE_BYTES));
}

void *kap_table_next(const struct kap_table *t, size_t *i)
{
    while (*i < t->nslots) {
        prefetch_later_item(t, *i);
        const uint32_t number = t->slots[(*i)++].item;
        if (number && number != TOMBSTONE)
            return item_of(t, number);
    }
    return NULL;
}
