/* Implements service_settings.h. Values are compared in the form in which print.c writes them. */
#include "config/service_settings.h"

#include "base/containers/buf.h"
#include "base/memory/mem.h"
#include "config/internal.h"

/* Returns the address of a key's field in an element, or NULL if the section has no such key. `key` may be NULL. */
static const void *find_field(const struct kap_config_state *s, size_t element, const char *key)
{
    const struct kap_prop *p = key ? kap_config_find_prop(s->def, kap_str(key)) : NULL;
    return p ? (const char *)kap_config_element_at(s, element) + p->offset : NULL;
}

static int compare_pairs(const void *a, const void *b)
{
    return kap_str_cmp(((const struct kap_toml_pair *)a)->key, ((const struct kap_toml_pair *)b)->key);
}

/* Returns a copy of a table with its entries sorted, or NULL if it is empty. Other values are returned unchanged. */
static const struct kap_toml *sort_table(const struct kap_toml *given, struct kap_arena *arena)
{
    if (!given || given->kind != KAP_TOML_TABLE)
        return given;
    if (given->npairs == 0)
        return NULL;
    struct kap_toml *sorted = KAP_ARENA_NEW(arena, struct kap_toml);
    *sorted = *given;
    sorted->pairs = KAP_ARENA_ARRAY(arena, struct kap_toml_pair, given->npairs);
    memcpy(sorted->pairs, given->pairs, given->npairs * sizeof *given->pairs);
    qsort(sorted->pairs, sorted->npairs, sizeof *sorted->pairs, compare_pairs);
    return sorted;
}

static const char *make_service_name(const struct kap_config_state *s, size_t element, struct kap_arena *arena)
{
    const struct kap_str *name = find_field(s, element, s->def->element_key);
    if (name && name->n)
        return kap_arena_printf(arena, "[[%s]] \"%.*s\"", s->def->name, KAP_STR_ARG(*name));
    return kap_arena_printf(arena, s->def->is_repeatable ? "[[%s]]" : "[%s]", s->def->name);
}

void kap_config_each_service_setting(const struct kap_config *c, const char *section,
                                     void (*fn)(void *ctx, const struct kap_service_setting *s), void *ctx)
{
    const struct kap_config_state *s = section ? kap_config_find_section(c, kap_str(section)) : NULL;
    for (size_t i = 0; s && i < s->n; i++) {
        const bool *is_enabled = find_field(s, i, "enabled");
        if (!(is_enabled ? *is_enabled : s->is_given))
            continue;
        KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
        const char *service = make_service_name(s, i, arena);
        for (const struct kap_prop *p = s->def->props; p->kind != KAP_PROP_END; p++) {
            KAP_AUTO_BUF struct kap_buf value = { 0 };
            kap_config_print_key(&value, p, kap_config_element_at(s, i),
                                 sort_table(s->given_values[i][p - s->def->props], arena));
            if (p->option)
                fn(ctx, &(struct kap_service_setting){ service, p, kap_buf_str(&value) });
        }
    }
}

/* Adds a setting to a sum of hashes, which does not depend on the order of the elements. */
static void add_hash(void *sum, const struct kap_service_setting *s)
{
    *(uint64_t *)sum += (kap_str_hash(kap_str(s->service)) | 1) * kap_str_hash(s->value);
}

uint32_t kap_config_hash_service(const struct kap_config *c, const char *section)
{
    uint64_t sum = 0;
    kap_config_each_service_setting(c, section, add_hash, &sum);
    return (uint32_t)(sum >> 32);
}
