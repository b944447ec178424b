/* Implements the hash map of base/containers/map.h with two arrays. `entries` has the keys and values in order of
 * insertion, which is the order of iteration. `slots` is an open-addressing index into it, with linear probing. */
#include "base/containers/map.h"
#include "base/memory/mem.h"

/* A key and its value. A deleted entry has a NULL `key.p`, and stays in the array until the next rebuild. */
struct entry {
    struct kap_str key;
    uint64_t hash;
    void *value;
};

struct kap_map {
    struct entry *entries;
    /* Numbers of live entries, of entries including deleted ones, and of allocated entries. */
    size_t n, used, cap;
    /* Each slot is 0 if it is empty, TOMBSTONE, or the index of an entry plus 1. */
    uint32_t *slots;
    /* Number of slots: a power of two, or 0. */
    size_t nslots;
};

/* Marks the slot of a deleted entry. A search continues past it. */
#define TOMBSTONE UINT32_MAX
/* A map that becomes empty frees its arrays if they have space for more entries than this. */
enum { EMPTY_CAPACITY_MAX = 1024 };

struct kap_map *kap_map_new(void)
{
    return KAP_NEW(struct kap_map);
}

void kap_map_free(struct kap_map *m)
{
    if (!m)
        return;
    for (size_t i = 0; i < m->used; i++)
        kap_free((void *)(uintptr_t)m->entries[i].key.p);
    kap_free(m->entries);
    kap_free(m->slots);
    kap_free(m);
}

/* Returns the index of the slot that refers to the key, or SIZE_MAX if the key is absent. */
static size_t find_slot(const struct kap_map *m, struct kap_str key, uint64_t hash)
{
    if (!m->nslots)
        return SIZE_MAX;
    for (size_t i = hash & (m->nslots - 1);; i = (i + 1) & (m->nslots - 1)) {
        const uint32_t slot = m->slots[i];
        if (slot == 0)
            return SIZE_MAX;
        if (slot == TOMBSTONE)
            continue;
        const struct entry *e = &m->entries[slot - 1];
        if (e->hash == hash && kap_str_eq(e->key, key))
            return i;
    }
}

/* Makes the first empty slot for the hash refer to the entry with the index `entry`. */
static void insert_slot(struct kap_map *m, uint64_t hash, size_t entry)
{
    size_t i = hash & (m->nslots - 1);
    while (m->slots[i] != 0)
        i = (i + 1) & (m->nslots - 1);
    m->slots[i] = (uint32_t)entry + 1;
}

/* Removes the deleted entries, and builds a new index that is at most half full. */
static void rebuild(struct kap_map *m)
{
    size_t live = 0;
    for (size_t i = 0; i < m->used; i++)
        if (m->entries[i].key.p)
            m->entries[live++] = m->entries[i];
    /* If keys are being deleted too, leave space for many more insertions before the next rebuild. */
    const size_t expected = live < m->used ? 2 * live + 64 : live + 1;
    m->used = live;
    size_t want = 8;
    while (want < expected * 2)
        want *= 2;
    kap_free(m->slots);
    m->slots = KAP_ARRAY(uint32_t, want);
    m->nslots = want;
    for (size_t i = 0; i < live; i++)
        insert_slot(m, m->entries[i].hash, i);
}

void *kap_map_get(const struct kap_map *m, struct kap_str key)
{
    const size_t slot = find_slot(m, key, kap_str_hash(key));
    return slot == SIZE_MAX ? NULL : m->entries[m->slots[slot] - 1].value;
}

void *kap_map_put(struct kap_map *m, struct kap_str key, void *value)
{
    const uint64_t hash = kap_str_hash(key);
    const size_t slot = find_slot(m, key, hash);
    if (slot != SIZE_MAX) {
        struct entry *e = &m->entries[m->slots[slot] - 1];
        void *old = e->value;
        e->value = value;
        return old;
    }
    if ((m->used + 1) * 2 > m->nslots)
        rebuild(m);
    KAP_GROW(m->entries, m->cap, m->used + 1);
    m->entries[m->used] = (struct entry){ { kap_strndup(key.p, key.n), key.n }, hash, value };
    insert_slot(m, hash, m->used++);
    m->n++;
    return NULL;
}

void *kap_map_del(struct kap_map *m, struct kap_str key)
{
    const size_t slot = find_slot(m, key, kap_str_hash(key));
    if (slot == SIZE_MAX)
        return NULL;
    struct entry *e = &m->entries[m->slots[slot] - 1];
    void *value = e->value;
    m->slots[slot] = TOMBSTONE;
    kap_free((void *)(uintptr_t)e->key.p);
    *e = (struct entry){ 0 };
    if (--m->n == 0 && m->cap > EMPTY_CAPACITY_MAX) {
        kap_free(m->entries);
        kap_free(m->slots);
        *m = (struct kap_map){ 0 };
    }
    return value;
}

size_t kap_map_len(const struct kap_map *m)
{
    return m->n;
}

bool kap_map_next(const struct kap_map *m, size_t *i, struct kap_str *key, void **value)
{
    while (*i < m->used && !m->entries[*i].key.p)
        (*i)++;
    if (*i >= m->used)
        return false;
    if (key)
        *key = m->entries[*i].key;
    if (value)
        *value = m->entries[*i].value;
    (*i)++;
    return true;
}
