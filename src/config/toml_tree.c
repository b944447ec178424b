/* Builds and searches the tree of parsed TOML values (config/toml.h, config/toml_reader.h). A table is an array of
 * entries in the order of the file. A large table also has a hash index with linear probing, which is kept at most half
 * full. */
#include "config/toml_reader.h"

#include "base/memory/mem.h"

const char *kap_toml_kind_name(enum kap_toml_kind kind)
{
    switch (kind) {
    case KAP_TOML_STRING: return "string";
    case KAP_TOML_INT: return "integer";
    case KAP_TOML_FLOAT: return "float";
    case KAP_TOML_BOOL: return "boolean";
    case KAP_TOML_TIME: return "date or time";
    case KAP_TOML_ARRAY: return "array";
    case KAP_TOML_TABLE: return "table";
    }
    return "value";
}

struct kap_toml *toml_new(const struct toml_reader *r, enum kap_toml_kind kind)
{
    struct kap_toml *v = KAP_ARENA_NEW(r->arena, struct kap_toml);
    v->kind = kind;
    v->line = r->line;
    v->column = toml_column(r);
    return v;
}

void toml_add_item(struct kap_arena *arena, struct kap_toml *array, struct kap_toml *item)
{
    array->items = KAP_ARENA_GROW(arena, array->items, array->nitems);
    array->items[array->nitems++] = item;
}

/* --- Tables --- */

/* Tables with up to this many entries have no hash index, and are searched linearly. */
enum { MAX_UNINDEXED_PAIRS = 16 };

/* Returns the slot of the hash index that has `key`, or the free slot where it would be inserted. */
static uint32_t *find_slot(const struct kap_toml *table, struct kap_str key)
{
    size_t i = kap_str_hash(key) & (table->nslots - 1);
    while (table->slots[i] && !kap_str_eq(table->pairs[table->slots[i] - 1].key, key))
        i = (i + 1) & (table->nslots - 1);
    return &table->slots[i];
}

struct kap_toml *kap_toml_get(const struct kap_toml *table, struct kap_str key)
{
    if (table->kind != KAP_TOML_TABLE)
        return NULL;
    if (table->slots) {
        const uint32_t slot = *find_slot(table, key);
        return slot ? table->pairs[slot - 1].value : NULL;
    }
    for (size_t i = 0; i < table->npairs; i++) {
        if (kap_str_eq(table->pairs[i].key, key))
            return table->pairs[i].value;
    }
    return NULL;
}

void toml_add_pair(struct kap_arena *arena, struct kap_toml *table, const struct toml_key *key, struct kap_toml *value)
{
    table->pairs = KAP_ARENA_GROW(arena, table->pairs, table->npairs);
    table->pairs[table->npairs++] = (struct kap_toml_pair){
        .key = key->name, .line = key->line, .column = key->column, .value = value
    };
    if (table->npairs <= MAX_UNINDEXED_PAIRS)
        return;
    const bool must_grow = table->npairs * 2 > table->nslots;
    if (must_grow) {
        table->nslots = KAP_MAX(table->nslots * 2, (size_t)4 * MAX_UNINDEXED_PAIRS);
        table->slots = KAP_ARENA_ARRAY(arena, uint32_t, table->nslots);
    }
    for (size_t i = must_grow ? 0 : table->npairs - 1; i < table->npairs; i++)
        *find_slot(table, table->pairs[i].key) = (uint32_t)i + 1;
}
