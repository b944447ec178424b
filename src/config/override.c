/* Builds a new configuration from a base and a list of overrides, which are the changes made through the API
 * (kap_config_override() in config/config.h). The base is copied, each JSON value is converted to a TOML value and
 * recorded as given, and the changed element (one occurrence of a section) is rebuilt and validated.
 * config/definitions/overrides.h stores the overrides. */
#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "config/internal.h"

#include <jansson.h>
#include <math.h>

/* --- Converting JSON to TOML, with the conversions and error messages of Kapacitor 1.5.7 --- */

/* Returns Go's name for the type of a JSON value, for error messages. */
static const char *go_kind_name(const json_t *v)
{
    switch (json_typeof(v)) {
    case JSON_OBJECT: return "map";
    case JSON_ARRAY: return "slice";
    case JSON_STRING: return "string";
    case JSON_INTEGER:
    case JSON_REAL: return "float64";
    case JSON_TRUE:
    case JSON_FALSE: return "bool";
    case JSON_NULL: break;
    }
    return "invalid";
}

static enum kap_status fail_wrong_kind(const json_t *v, const char *want, struct kap_error *err)
{
    return kap_fail(err, KAP_EINVAL, "wrong kind %s, expected value of kind %s: false", go_kind_name(v), want);
}

static struct kap_str copy_string(const json_t *v, struct kap_arena *arena)
{
    return kap_arena_str(arena, kap_strn(json_string_value(v), json_string_length(v)));
}

static struct kap_toml *convert_any(const json_t *v, struct kap_arena *arena, int depth);

static void convert_items(struct kap_toml *t, const json_t *v, struct kap_arena *arena, int depth)
{
    t->items = KAP_ARENA_ARRAY(arena, struct kap_toml *, json_array_size(v) + 1);
    for (size_t i = 0; i < json_array_size(v); i++) {
        struct kap_toml *item = convert_any(json_array_get(v, i), arena, depth);
        if (item)
            t->items[t->nitems++] = item;
    }
}

static void convert_pairs(struct kap_toml *t, const json_t *v, struct kap_arena *arena, int depth)
{
    const char *key;
    json_t *value;
    t->pairs = KAP_ARENA_ARRAY(arena, struct kap_toml_pair, json_object_size(v) + 1);
    json_object_foreach((json_t *)(uintptr_t)v, key, value)
    {
        struct kap_toml *item = convert_any(value, arena, depth);
        if (item)
            t->pairs[t->npairs++] = (struct kap_toml_pair){ .key = kap_str(kap_arena_strdup(arena, key)),
                                                            .value = item };
    }
}

/* Converts a JSON value to a TOML value of the same type. Returns NULL for null and for values that are nested too
 * deeply, since neither has a meaning in a configuration. */
static struct kap_toml *convert_any(const json_t *v, struct kap_arena *arena, int depth)
{
    struct kap_toml *t = KAP_ARENA_NEW(arena, struct kap_toml);
    *t = (struct kap_toml){ .kind = KAP_TOML_STRING };
    if (depth > KAP_TOML_DEPTH)
        return NULL;
    switch (json_typeof(v)) {
    case JSON_OBJECT:
        t->kind = KAP_TOML_TABLE;
        convert_pairs(t, v, arena, depth + 1);
        break;
    case JSON_ARRAY:
        t->kind = KAP_TOML_ARRAY;
        convert_items(t, v, arena, depth + 1);
        break;
    case JSON_STRING: t->s = copy_string(v, arena); break;
    case JSON_INTEGER:
        t->kind = KAP_TOML_INT;
        t->i = json_integer_value(v);
        break;
    case JSON_REAL:
        t->kind = KAP_TOML_FLOAT;
        t->f = json_real_value(v);
        break;
    case JSON_TRUE:
    case JSON_FALSE:
        t->kind = KAP_TOML_BOOL;
        t->b = json_is_true(v);
        break;
    case JSON_NULL: return NULL;
    }
    return t;
}

/* Makes `t` an integer. Accepts integers, reals, which are truncated, and numeric strings. */
static enum kap_status convert_int(const json_t *v, struct kap_toml *t, struct kap_error *err)
{
    const double real = json_real_value(v);
    t->kind = KAP_TOML_INT;
    if (json_is_integer(v))
        t->i = json_integer_value(v);
    else if (json_is_real(v) && fabs(real) < 9.2e18)
        t->i = (int64_t)real;
    else if (!json_is_string(v))
        return kap_fail(err, KAP_EINVAL, "cannot convert %s into int", go_kind_name(v));
    else if (!kap_str_to_i64(kap_str(json_string_value(v)), &t->i))
        return kap_fail(err, KAP_EINVAL, "cannot convert string \"%s\" into int", json_string_value(v));
    return KAP_OK;
}

/* Makes `t` a float. Accepts numbers and numeric strings. */
static enum kap_status convert_float(const json_t *v, struct kap_toml *t, struct kap_error *err)
{
    t->kind = KAP_TOML_FLOAT;
    if (json_is_number(v))
        t->f = json_number_value(v);
    else if (!json_is_string(v))
        return kap_fail(err, KAP_EINVAL, "cannot convert %s into float64", go_kind_name(v));
    else if (!kap_str_to_f64(kap_str(json_string_value(v)), &t->f))
        return kap_fail(err, KAP_EINVAL, "cannot convert string \"%s\" into float64", json_string_value(v));
    return KAP_OK;
}

/* Converts a JSON value to the TOML type that property `p` expects, or fails. */
static enum kap_status convert_for_prop(const struct kap_prop *p, const json_t *v, struct kap_arena *arena,
                                        struct kap_toml **ret, struct kap_error *err)
{
    struct kap_toml *t = convert_any(v, arena, 0);
    if (t == NULL)
        return fail_wrong_kind(v, "value", err);
    *ret = t;
    switch (p->kind) {
    case KAP_PROP_BOOL:
    case KAP_PROP_FLAG: return json_is_boolean(v) ? KAP_OK : fail_wrong_kind(v, "bool", err);
    case KAP_PROP_STRING: return json_is_string(v) ? KAP_OK : fail_wrong_kind(v, "string", err);
    case KAP_PROP_STRINGS:
    case KAP_PROP_STRINGS_ADD: return json_is_array(v) ? KAP_OK : fail_wrong_kind(v, "slice", err);
    case KAP_PROP_INT: return convert_int(v, t, err);
    case KAP_PROP_FLOAT: return convert_float(v, t, err);
    case KAP_PROP_DURATION:
        return json_is_string(v) ? KAP_OK
                                 : kap_fail(err, KAP_EINVAL, "cannot unmarshal %s into int64", go_kind_name(v));
    case KAP_PROP_CALL: return json_is_object(v) ? KAP_OK : fail_wrong_kind(v, "map", err);
    default: return KAP_OK;
    }
}

/* --- Changing elements --- */

/* Returns the name of element `i`, which is the value of the section's `element_key`, or "" if it has no such key. */
static struct kap_str get_element_name(const struct kap_config_state *s, size_t i)
{
    const char *key = s->def->element_key;
    for (const struct kap_prop *p = s->def->props; key && p->kind != KAP_PROP_END; p++) {
        if (p->option && strcmp(p->option, key) == 0 && p->kind == KAP_PROP_STRING)
            return *(const struct kap_str *)((const char *)kap_config_element_at(s, i) + p->offset);
    }
    return KAP_STR("");
}

/* Resets element `i` to its defaults, and sets all its given values again. Setting only the changed keys would be
 * wrong, because the setters of tables add to the existing entries. */
static enum kap_status rebuild_element(struct kap_config *c, struct kap_config_state *s, size_t i,
                                       struct kap_error *err)
{
    void *element = kap_config_element_at(s, i);
    memset(element, 0, s->def->size);
    if (s->def->init)
        s->def->init(element);
    for (size_t k = 0; s->def->props[k].kind != KAP_PROP_END; k++) {
        if (s->given_values[i][k] == NULL)
            continue;
        const struct kap_prop *p = &s->def->props[k];
        if (kap_config_set(p, element, s->given_values[i][k], c->arena, err) != KAP_OK)
            return kap_wrap(err, "cannot set option %s", p->option);
    }
    return KAP_OK;
}

static int compare_strings(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static bool has_option(const struct kap_section *def, const char *name)
{
    for (const struct kap_prop *p = def->props; p->kind != KAP_PROP_END; p++)
        if (p->option && strcmp(p->option, name) == 0)
            return true;
    return false;
}

/* Fails with a sorted list of the options in `change` that the section does not have. If `def` is NULL, all of them are
 * unknown. */
static enum kap_status check_option_names(const struct kap_config_change *change, const struct kap_section *def,
                                          struct kap_error *err)
{
    const json_t *options = change->options;
    const char *key, **unknown = KAP_ARRAY(const char *, json_object_size(options) + 1);
    json_t *value;
    size_t n = 0;
    json_object_foreach((json_t *)(uintptr_t)options, key, value)
    {
        if (def == NULL || !has_option(def, key))
            unknown[n++] = key;
    }
    qsort(unknown, n, sizeof *unknown, compare_strings);
    KAP_AUTO_BUF struct kap_buf names = { 0 };
    for (size_t i = 0; i < n; i++)
        kap_buf_addf(&names, "%s%s", i ? " " : "", unknown[i]);
    kap_free(unknown);
    return n == 0 ? KAP_OK
                  : kap_fail(err, KAP_EINVAL, "unknown options [%s] in section %.*s", names.p,
                             KAP_STR_ARG(change->section));
}

/* Applies the options of `change` to element `i`. Its array of given values is copied first, because it is shared with
 * the base. */
static enum kap_status change_element(struct kap_config *c, struct kap_config_state *s, size_t i,
                                      const struct kap_config_change *change, struct kap_error *err)
{
    const size_t nprops = kap_config_count_props(s->def);
    const struct kap_toml **given = KAP_ARENA_ARRAY(c->arena, const struct kap_toml *, nprops + 1);
    memcpy(given, s->given_values[i], nprops * sizeof *given);
    s->given_values[i] = given;
    for (size_t k = 0; k < nprops; k++) {
        const struct kap_prop *p = &s->def->props[k];
        const json_t *v = p->option ? json_object_get(change->options, p->option) : NULL;
        struct kap_toml *toml = NULL;
        if (v == NULL)
            continue;
        if (!change->create && s->def->element_key && strcmp(p->option, s->def->element_key) == 0)
            return kap_fail(err, KAP_EINVAL, "cannot override element key %s", p->option);
        if (convert_for_prop(p, v, c->arena, &toml, err) != KAP_OK)
            return kap_wrap(err, "cannot set option %s", p->option);
        given[k] = toml;
    }
    KAP_TRY(check_option_names(change, s->def, err));
    return rebuild_element(c, s, i, err);
}

/* Returns whether `change` addresses element `i`. A change without an element name addresses all elements, unless it
 * creates one. */
static bool is_target_element(const struct kap_config_state *s, size_t i, const struct kap_config_change *change)
{
    return (change->element.n == 0 && !change->create) || kap_str_eq(get_element_name(s, i), change->element);
}

/* Applies one change to the elements that it addresses, or to a new one, and validates them. */
static enum kap_status apply_change(struct kap_config *c, const struct kap_config_change *change, struct kap_error *err)
{
    struct kap_config_state *s = kap_config_find_section(c, change->section);
    if (s == NULL || !s->def->is_overridable) {
        KAP_TRY(check_option_names(change, NULL, err));
        return kap_fail(err, KAP_EINVAL, "unknown section %.*s", KAP_STR_ARG(change->section));
    }
    size_t i = 0;
    while (i < s->n && !is_target_element(s, i, change))
        i++;
    if (change->create && i < s->n)
        return kap_fail(err, KAP_EINVAL, "there is an element \"%.*s\" already", KAP_STR_ARG(change->element));
    if (change->create) {
        kap_config_add_listed_element(c, s, false);
    } else if (i == s->n) {
        /* There is no such element, so every option is reported as unknown. */
        return check_option_names(change, NULL, err);
    }
    s->is_given = true;
    for (const size_t first = i; i < s->n; i++) {
        if (i != first && !is_target_element(s, i, change))
            continue;
        KAP_TRY(change_element(c, s, i, change, err));
        if (kap_config_check(s->def, kap_config_element_at(s, i), err) != KAP_OK)
            return kap_wrap(err, "failed validation");
    }
    return KAP_OK;
}

/* --- Copying and listing the configuration --- */

/* Copies the sections and elements of `base`, without its notes. Strings and TOML values are shared, so `base` must
 * outlive the copy. */
static struct kap_config *copy_config(const struct kap_config *base)
{
    struct kap_config *c = KAP_NEW(struct kap_config);
    c->arena = kap_arena_new();
    c->path = base->path;
    c->nstates = c->states_cap = base->nstates;
    c->states = KAP_ARRAY(struct kap_config_state, base->nstates);
    for (size_t k = 0; k < base->nstates; k++) {
        const struct kap_config_state *from = &base->states[k];
        struct kap_config_state *s = &c->states[k];
        *s = *from;
        s->elements = NULL;
        s->given_values = NULL;
        s->cap = from->n;
        if (from->n == 0)
            continue;
        s->elements = kap_alloc(from->n * from->def->size);
        memcpy(s->elements, from->elements, from->n * from->def->size);
        s->given_values = kap_alloc(from->n * sizeof *s->given_values);
        memcpy(s->given_values, from->given_values, from->n * sizeof *s->given_values);
    }
    return c;
}

enum kap_status kap_config_override(const struct kap_config *base, const struct kap_config_change *changes, size_t n,
                                    struct kap_config **ret, struct kap_error *err)
{
    struct kap_config *c = copy_config(base);
    for (size_t i = 0; i < n; i++) {
        if (apply_change(c, &changes[i], err) == KAP_OK)
            continue;
        kap_config_free(c);
        kap_wrap(err, "failed to override configuration %.*s/%.*s", KAP_STR_ARG(changes[i].section),
                 changes[i].create ? 0 : (int)changes[i].element.n, changes[i].element.p);
        return KAP_EINVAL;
    }
    kap_config_sort_elements(c);
    *ret = c;
    return KAP_OK;
}

const struct kap_section *kap_config_overridable_at(const struct kap_config *c, size_t i)
{
    const struct kap_section *at = NULL;
    for (size_t rank = 0; rank <= i; rank++) { /* Each round finds the smallest name above the previous one. */
        const struct kap_section *next = NULL;
        for (size_t k = 0; k < c->nstates; k++) {
            const struct kap_section *def = c->states[k].def;
            if (def->is_overridable && (at == NULL || strcmp(def->name, at->name) > 0) &&
                (next == NULL || strcmp(def->name, next->name) < 0))
                next = def;
        }
        if (next == NULL)
            return NULL;
        at = next;
    }
    return at;
}

/* Compares two indexes of elements of the section `state`. Those with the same name keep their order. */
static int compare_elements(const void *a, const void *b, void *state)
{
    const size_t x = *(const size_t *)a, y = *(const size_t *)b;
    const int order = kap_str_cmp(get_element_name(state, x), get_element_name(state, y));
    return order ? order : (x > y) - (x < y);
}

void kap_config_sort_elements(struct kap_config *c)
{
    for (struct kap_config_state *s = c->states; s < c->states + c->nstates; s++) {
        if (s->by_name || s->n == 0)
            continue;
        size_t *indexes = KAP_ARENA_ARRAY(c->arena, size_t, s->n);
        for (size_t i = 0; i < s->n; i++)
            indexes[i] = i;
        qsort_r(indexes, s->n, sizeof *indexes, compare_elements, s);
        s->by_name = indexes;
    }
}

bool kap_config_element_name(const struct kap_config *c, const char *section, size_t i, struct kap_str *ret_name,
                             size_t *ret_element)
{
    const struct kap_config_state *s = kap_config_find_section(c, kap_str(section));
    if (s == NULL || i >= s->n)
        return false;
    *ret_element = s->by_name[i];
    *ret_name = get_element_name(s, *ret_element);
    return true;
}
