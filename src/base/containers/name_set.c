/* Implements the sets of names and of HTTP headers of base/containers/name_set.h. A small set is searched linearly. A
 * larger one gets a hash table with linear probing. */
#include "base/containers/name_set.h"

#include <ctype.h>

/* Number of names from which a set has a hash table. */
#define HASH_TABLE_MIN_NAMES 8

/* Returns the slot that refers to the name, or else the empty slot where it belongs. */
static uint32_t *find_slot(const struct kap_names *names, struct kap_str name)
{
    size_t at = kap_str_hash(name);
    for (;; at++) {
        uint32_t *slot = &names->slots[at & (names->nslots - 1)];
        if (*slot == 0 || kap_str_eq(names->v[*slot - 1], name))
            return slot;
    }
}

/* Builds a new hash table with four slots for each name. It is rebuilt when it is half full. */
static void rebuild_slots(struct kap_names *names, struct kap_arena *arena)
{
    names->nslots = 4 * names->n;
    names->slots = KAP_ARENA_ARRAY(arena, uint32_t, names->nslots);
    for (size_t i = 0; i < names->n; i++)
        *find_slot(names, names->v[i]) = (uint32_t)i + 1;
}

/* Returns the index of the name, or `names->n` if it is absent. */
static size_t find_index(const struct kap_names *names, struct kap_str name)
{
    if (names->slots) {
        const uint32_t number = *find_slot(names, name);
        return number ? number - 1 : names->n;
    }
    size_t i = 0;
    while (i < names->n && !kap_str_eq(names->v[i], name))
        i++;
    return i;
}

size_t kap_names_add(struct kap_names *names, struct kap_arena *arena, struct kap_str name)
{
    const size_t at = find_index(names, name);
    if (at < names->n)
        return at;
    names->v = KAP_ARENA_GROW(arena, names->v, names->n);
    names->v[names->n++] = kap_arena_str(arena, name);
    if (names->n >= HASH_TABLE_MIN_NAMES && 2 * names->n >= names->nslots)
        rebuild_slots(names, arena);
    else if (names->slots)
        *find_slot(names, name) = (uint32_t)names->n;
    return at;
}

void kap_headers_set(struct kap_headers *headers, struct kap_arena *arena, struct kap_str name, struct kap_str value)
{
    char *canonical = kap_arena_raw(arena, name.n + 1);
    for (size_t i = 0; i < name.n; i++)
        canonical[i] = (char)(i == 0 || name.p[i - 1] == '-' ? toupper((unsigned char)name.p[i])
                                                             : tolower((unsigned char)name.p[i]));
    const size_t n = headers->names.n, at = kap_names_add(&headers->names, arena, kap_strn(canonical, name.n));
    if (at == n)
        headers->values = KAP_ARENA_GROW(arena, headers->values, n);
    headers->values[at] = kap_arena_str(arena, value);
}

const char **kap_headers_lines(const struct kap_headers *headers, struct kap_arena *arena)
{
    const char **lines = KAP_ARENA_ARRAY(arena, const char *, headers->names.n + 1);
    for (size_t i = 0; i < headers->names.n; i++)
        lines[i] = kap_arena_printf(arena, "%.*s: %.*s", KAP_STR_ARG(headers->names.v[i]),
                                    KAP_STR_ARG(headers->values[i]));
    return lines;
}
