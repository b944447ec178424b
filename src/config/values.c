/* Stores a TOML value in the field of a configuration section's struct, after checking it against the type of the key's
 * property (struct kap_prop). Values from the file, the environment and the API all pass through kap_config_set(),
 * which is declared in config/internal.h. */
#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "config/internal.h"
#include "lang/pipeline/bind.h"

static enum kap_status fail_wrong_type(const struct kap_toml *v, const char *want, struct kap_error *err)
{
    return kap_fail(err, KAP_EINVAL, "must be %s, got %s", want, kap_toml_kind_name(v->kind));
}

static enum kap_status set_strings(const struct kap_prop *p, struct kap_strings *list, const struct kap_toml *v,
                                   struct kap_arena *arena, struct kap_error *err)
{
    /* A single string counts as a list of one item. "" counts as an empty list, because the sample file of Kapacitor
     * 1.7 uses it that way. */
    if (v->kind == KAP_TOML_STRING) {
        struct kap_str *one = KAP_ARENA_ARRAY(arena, struct kap_str, 1);
        *one = kap_prop_text(p, v->s, arena);
        *list = (struct kap_strings){ one, one->n > 0 };
        return KAP_OK;
    }
    if (v->kind != KAP_TOML_ARRAY)
        return fail_wrong_type(v, "a list of strings", err);
    struct kap_str *strings = KAP_ARENA_ARRAY(arena, struct kap_str, v->nitems + 1);
    for (size_t i = 0; i < v->nitems; i++) {
        if (v->items[i]->kind != KAP_TOML_STRING)
            return kap_fail(err, KAP_EINVAL, "must be a list of strings, element %zu is %s", i + 1,
                            kap_toml_kind_name(v->items[i]->kind));
        strings[i] = kap_prop_text(p, v->items[i]->s, arena);
    }
    *list = (struct kap_strings){ strings, v->nitems };
    return KAP_OK;
}

/* Accepts a string such as "10s", or the integer 0. An empty string leaves *ret unchanged. */
static enum kap_status set_duration(int64_t *ret, const struct kap_toml *v, struct kap_error *err)
{
    if (v->kind == KAP_TOML_INT && v->i == 0) {
        *ret = 0;
        return KAP_OK;
    }
    if (v->kind != KAP_TOML_STRING)
        return fail_wrong_type(v, "a duration like \"10s\"", err);
    if (v->s.n == 0)
        return KAP_OK;
    if (kap_duration_parse_go(v->s, ret, NULL) != KAP_OK)
        return kap_fail(err, KAP_EINVAL, "must be a duration like \"10s\" or \"1h30m\", got \"%.*s\"",
                        KAP_STR_ARG(v->s));
    return KAP_OK;
}

/* Converts a TOML value to an argument for the set() function of a property. Arrays must consist of strings, and tables
 * are rejected. */
static enum kap_status convert_to_arg(const struct kap_prop *p, const struct kap_toml *v, struct kap_arena *arena,
                                      struct kap_arg *ret, struct kap_error *err)
{
    *ret = (struct kap_arg){ .kind = KAP_ARG_VALUE };
    switch (v->kind) {
    case KAP_TOML_STRING:
    case KAP_TOML_TIME: ret->value = kap_value_s(kap_prop_text(p, v->s, arena)); return KAP_OK;
    case KAP_TOML_INT: ret->value = kap_value_i(v->i); return KAP_OK;
    case KAP_TOML_FLOAT: ret->value = kap_value_f(v->f); return KAP_OK;
    case KAP_TOML_BOOL: ret->value = kap_value_b(v->b); return KAP_OK;
    case KAP_TOML_TABLE: return kap_fail(err, KAP_EINVAL, "must not hold a table in a table");
    case KAP_TOML_ARRAY: break;
    }
    struct kap_strings strings;
    KAP_TRY(set_strings(p, &strings, v, arena, err));
    struct kap_arg *list = KAP_ARENA_ARRAY(arena, struct kap_arg, strings.n + 1);
    for (size_t i = 0; i < strings.n; i++)
        list[i] = (struct kap_arg){ .kind = KAP_ARG_VALUE, .value = kap_value_s(strings.v[i]) };
    *ret = (struct kap_arg){ .kind = KAP_ARG_LIST, .list = list, .nlist = strings.n };
    return KAP_OK;
}

/* Calls the set() function of a property: with the key and value of each entry if `v` is a table, and otherwise once
 * with `v`. */
static enum kap_status call_setter(const struct kap_prop *p, void *at, const struct kap_toml *v,
                                   struct kap_arena *arena, struct kap_error *err)
{
    struct kap_arg args[2];
    if (v->kind != KAP_TOML_TABLE) {
        KAP_TRY(convert_to_arg(p, v, arena, &args[0], err));
        return p->set(at, arena, args, 1, err);
    }
    for (size_t i = 0; i < v->npairs; i++) {
        args[0] = (struct kap_arg){ .kind = KAP_ARG_VALUE, .value = kap_value_s(v->pairs[i].key) };
        KAP_TRY(convert_to_arg(p, v->pairs[i].value, arena, &args[1], err));
        KAP_TRY(p->set(at, arena, args, 2, err));
    }
    return KAP_OK;
}

enum kap_status kap_config_set(const struct kap_prop *p, void *element, const struct kap_toml *v,
                               struct kap_arena *arena, struct kap_error *err)
{
    void *at = (char *)element + p->offset;
    switch (p->kind) {
    case KAP_PROP_INT:
        if (v->kind != KAP_TOML_INT)
            return fail_wrong_type(v, "an integer", err);
        *(int64_t *)at = v->i;
        return KAP_OK;
    case KAP_PROP_FLOAT:
        if (v->kind != KAP_TOML_FLOAT && v->kind != KAP_TOML_INT)
            return fail_wrong_type(v, "a number", err);
        *(double *)at = v->kind == KAP_TOML_INT ? (double)v->i : v->f;
        return KAP_OK;
    case KAP_PROP_STRING:
        if (v->kind == KAP_TOML_INT || v->kind == KAP_TOML_FLOAT)
            return kap_fail(err, KAP_EINVAL, "must be a string, got %s: put the value in quotes",
                            kap_toml_kind_name(v->kind));
        if (v->kind != KAP_TOML_STRING)
            return fail_wrong_type(v, "a string", err);
        *(struct kap_str *)at = kap_prop_text(p, v->s, arena);
        return KAP_OK;
    case KAP_PROP_BOOL:
    case KAP_PROP_FLAG:
        if (v->kind != KAP_TOML_BOOL)
            return fail_wrong_type(v, "true or false", err);
        *(bool *)at = v->b;
        return KAP_OK;
    case KAP_PROP_DURATION: return set_duration(at, v, err);
    case KAP_PROP_STRINGS:
    case KAP_PROP_STRINGS_ADD: return set_strings(p, at, v, arena, err);
    case KAP_PROP_CALL: return call_setter(p, at, v, arena, err);
    case KAP_PROP_LAMBDA:
    case KAP_PROP_VALUES:
    case KAP_PROP_END: break;
    }
    return kap_fail(err, KAP_EINTERNAL, "cannot be set in a file");
}
