/* Copies the values of the parsed TOML file into the structs of the sections (kap_config_read() in config/internal.h).
 * Each table of the file becomes one element, that is one instance of a section's struct. Unknown keys and sections are
 * reported as notes (unknown_keys.c), while invalid values are errors. */
#include "base/memory/mem.h"
#include "config/internal.h"

/* Returns whether the value is an empty array. Kapacitor 1.5.7 prints a section without elements that way: `httppost =
 * []`. */
static bool is_empty_array(const struct kap_toml *v)
{
    return v->kind == KAP_TOML_ARRAY && !v->is_table_array && v->nitems == 0;
}

/* Returns whether an entry at the top level of the file is a section, as opposed to a plain key such as `hostname`. */
static bool is_section(const struct kap_config *c, const struct kap_toml_pair *pair)
{
    return pair->value->kind == KAP_TOML_TABLE || pair->value->is_table_array ||
           (is_empty_array(pair->value) && pair->key.n && kap_config_find_section(c, pair->key));
}

/* Sets the keys of element `i` from a TOML table. A key such as "password-file" sets "password" to the content of that
 * file. */
static enum kap_status read_element(struct kap_config *c, struct kap_config_state *s, size_t i,
                                    const struct kap_toml *table, struct kap_error *err)
{
    for (size_t k = 0; k < table->npairs; k++) {
        const struct kap_toml_pair *pair = &table->pairs[k];
        if (s->def->name[0] == '\0' && is_section(c, pair))
            continue;
        const struct kap_prop *p = kap_config_find_prop(s->def, pair->key);
        const struct kap_prop *secret = p ? NULL : kap_config_find_file_prop(s->def, pair->key);
        struct kap_toml *value = pair->value;
        if (p == NULL && secret == NULL) {
            kap_config_note_unknown_key(c, s->def, pair, kap_config_is_table_disabled(table));
            continue;
        }
        enum kap_status st = secret ? kap_config_read_secret(c, secret, pair->value, &value, err) : KAP_OK;
        p = secret ? secret : p;
        if (st == KAP_OK)
            st = kap_config_set(p, kap_config_element_at(s, i), value, c->arena, err);
        if (st != KAP_OK) {
            kap_wrap(err, "%s:%d:%d: %s", c->path, pair->value->line, pair->value->column,
                     kap_config_describe_key(c, s->def, pair->key));
            return KAP_EINVAL;
        }
        const struct kap_toml **given = &s->given_values[i][p - s->def->props];
        *given = kap_config_merge_tables(c->arena, *given, value);
    }
    return KAP_OK;
}

/* Replaces the default of a boolean or string key of the newest element by false or "". The value is also recorded as
 * given, so that it survives when an override rebuilds the element. Does nothing if the section has no such key. */
static void clear_default(struct kap_config_state *s, const char *option)
{
    static const struct kap_toml no = { .kind = KAP_TOML_BOOL }, none = { .kind = KAP_TOML_STRING, .s = { "", 0 } };
    const struct kap_prop *p = kap_config_find_prop(s->def, kap_str(option));
    if (p == NULL || (p->kind != KAP_PROP_BOOL && p->kind != KAP_PROP_STRING))
        return;
    void *at = (char *)kap_config_element_at(s, s->n - 1) + p->offset;
    if (p->kind == KAP_PROP_BOOL)
        *(bool *)at = false;
    else
        *(struct kap_str *)at = none.s;
    s->given_values[s->n - 1][p - s->def->props] = p->kind == KAP_PROP_BOOL ? &no : &none;
}

/* The defaults of a section with `has_default` describe the single element that exists when the file lists none. They
 * do not all suit listed elements: each must have its own URL, say whether it is the default one, and be enabled
 * explicitly if there are several. */
void kap_config_add_listed_element(struct kap_config *c, struct kap_config_state *s, bool is_only_one)
{
    kap_config_add_element(c, s);
    if (!s->def->has_default)
        return;
    clear_default(s, "default");
    clear_default(s, "url");
    if (!is_only_one)
        clear_default(s, "enabled");
}

/* Reads [name] as one element, or [[name]] as one element for each occurrence. */
static enum kap_status read_section(struct kap_config *c, struct kap_config_state *s, const struct kap_toml_pair *pair,
                                    struct kap_error *err)
{
    const struct kap_toml *v = pair->value;
    s->is_given = true;
    if (v->kind == KAP_TOML_TABLE) {
        kap_config_add_listed_element(c, s, true);
        return read_element(c, s, s->n - 1, v, err);
    }
    if (!s->def->is_repeatable && v->nitems > 1)
        return kap_fail(err, KAP_EINVAL, "%s:%d:%d: section [%s] may be given only once", c->path, v->items[1]->line,
                        v->items[1]->column, s->def->name);
    if (v->nitems > KAP_CONFIG_MAX_ELEMENTS)
        return kap_fail(err, KAP_ELIMIT, "%s: section [[%s]] is given more than %d times", c->path, s->def->name,
                        KAP_CONFIG_MAX_ELEMENTS);
    for (size_t i = 0; i < v->nitems; i++) {
        kap_config_add_listed_element(c, s, v->nitems == 1);
        KAP_TRY(read_element(c, s, s->n - 1, v->items[i], err));
    }
    return KAP_OK;
}

/* Returns whether `name` is the parent table of the keyed section `def`. For "udf.functions" the parent is "udf", and
 * *ret_rest is set to "functions". */
static bool is_parent_table(const struct kap_section *def, struct kap_str name, struct kap_str *ret_rest)
{
    const struct kap_str full = kap_str(def->name);
    if (!def->is_keyed || full.n <= name.n || !kap_str_has_prefix(full, name) || full.p[name.n] != '.')
        return false;
    *ret_rest = kap_strn(full.p + name.n + 1, full.n - name.n - 1);
    return true;
}

/* Reads a keyed section, whose elements are named subtables such as [udf.functions.NAME]. */
static enum kap_status read_keyed_section(struct kap_config *c, struct kap_config_state *s,
                                          const struct kap_toml *tables, struct kap_error *err)
{
    for (size_t i = 0; i < tables->npairs; i++) {
        const struct kap_toml_pair *pair = &tables->pairs[i];
        if (pair->value->kind != KAP_TOML_TABLE)
            return kap_fail(err, KAP_EINVAL, "%s:%d:%d: [%s] holds tables only: [%s.%.*s]", c->path, pair->line,
                            pair->column, s->def->name, s->def->name, KAP_STR_ARG(pair->key));
        kap_config_add_element(c, s);
        *kap_config_subtable_name(s, s->n - 1) = kap_arena_str(c->arena, pair->key);
        KAP_TRY(read_element(c, s, s->n - 1, pair->value, err));
    }
    s->is_given = true;
    return KAP_OK;
}

/* Reads the keyed sections below a top-level table such as [udf]. Sets *ret_found to true if it is the parent of any
 * keyed section. */
static enum kap_status read_parent_table(struct kap_config *c, const struct kap_toml_pair *pair, bool *ret_found,
                                         struct kap_error *err)
{
    for (size_t i = 0; i < c->nstates; i++) {
        struct kap_str rest;
        if (pair->value->kind != KAP_TOML_TABLE || !is_parent_table(c->states[i].def, pair->key, &rest))
            continue;
        *ret_found = true;
        const struct kap_toml *tables = kap_toml_get(pair->value, rest);
        if (tables && tables->kind == KAP_TOML_TABLE)
            KAP_TRY(read_keyed_section(c, &c->states[i], tables, err));
    }
    return KAP_OK;
}

enum kap_status kap_config_read(struct kap_config *c, const struct kap_toml *root, struct kap_error *err)
{
    KAP_TRY(read_element(c, kap_config_find_section(c, KAP_STR("")), 0, root, err));
    for (size_t i = 0; i < root->npairs; i++) {
        const struct kap_toml_pair *pair = &root->pairs[i];
        if (!is_section(c, pair) || is_empty_array(pair->value))
            continue;
        struct kap_config_state *s = pair->key.n ? kap_config_find_section(c, pair->key) : NULL;
        bool is_parent = false;
        if (s)
            KAP_TRY(read_section(c, s, pair, err));
        else
            KAP_TRY(read_parent_table(c, pair, &is_parent, err));
        if (!s && !is_parent)
            kap_config_note_unknown_section(c, pair);
    }
    for (size_t i = 0; i < c->nstates; i++) {
        if (c->states[i].n == 0 && (!c->states[i].def->is_repeatable || c->states[i].def->has_default))
            kap_config_add_element(c, &c->states[i]);
    }
    return KAP_OK;
}
