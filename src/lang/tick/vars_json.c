/* Reads and writes the variables of a task or template as JSON, for the API and for stored definitions (tick.h). The
 * form is {"NAME": {"type": "int", "value": 7, "description": ".."}, ..}.
 *
 * Errors have two statuses, so that the API can respond like Kapacitor 1.5.7. KAP_EINVAL is for input that it rejects
 * while it decodes a request. KAP_ESTATE is for a value that it decodes at first, and only later finds not to fit its
 * type.
 *
 * tick.h declares the exported functions. kap_tick_vars_from_json() and kap_tick_vars_parse() read a set of variables
 * from a JSON value or text, and sort it by name. kap_tick_vars_json() writes a set. */
#include "lang/tick/vars.h"

#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"

#define MAX_LIST_DEPTH 16 /* Maximum nesting of lists. */

static struct kap_str copy_json_string(struct kap_arena *arena, const json_t *j)
{
    return kap_arena_str(arena, kap_strn(json_string_value(j), json_string_length(j)));
}

/* Fails with KAP_EINVAL for an int, float, duration or list whose value has the wrong JSON type. */
static enum kap_status fail_undecodable(const struct kap_tick_var *v, struct kap_error *err)
{
    static const char *const wants[] = {
        [KAP_VAR_INT] = "an int",
        [KAP_VAR_FLOAT] = "a number",
        [KAP_VAR_DURATION] = "an int or a string",
        [KAP_VAR_LIST] = "a list of vars",
    };
    return kap_fail(err, KAP_EINVAL, "type %s expects %s as value", kap_tick_type_keyword(v->type), wants[v->type]);
}

/* Fails with KAP_ESTATE for a value that is missing, has the wrong JSON type for a bool or a textual type, or is a
 * number in a list. */
static enum kap_status fail_unsuitable_value(const struct kap_tick_var *v, const json_t *value, struct kap_error *err)
{
    const char *type = kap_tick_type_keyword(v->type);
    if (v->type == KAP_VAR_LIST) /* A list gets here only if its value is missing or null. */
        return kap_fail(err, KAP_ESTATE, "var has list type but value is not list, got <nil>");
    if (!value || json_is_null(value))
        return kap_fail(err, KAP_ESTATE, "\"value\" is missing or null");
    if (json_is_string(value))
        return kap_fail(err, KAP_ESTATE, "unexpected var type %s, value is a string", type);
    if (json_is_boolean(value))
        return kap_fail(err, KAP_ESTATE, "mismatched type and value: bool %s", type);
    if (v->type == KAP_VAR_INT || v->type == KAP_VAR_FLOAT || v->type == KAP_VAR_DURATION)
        return kap_fail(err, KAP_ESTATE, "a list cannot hold a var of type %s", type);
    return kap_fail(err, KAP_ESTATE, "type %s expects %s as value, not %s", type,
                    v->type == KAP_VAR_BOOL ? "true or false" : "a text in quotes",
                    json_is_number(value)  ? "a number"
                    : json_is_array(value) ? "a list"
                                           : "an object");
}

static enum kap_status duration_from_json(const json_t *value, struct kap_tick_var *v, struct kap_error *err)
{
    if (json_is_integer(value)) {
        v->i = json_integer_value(value);
        return KAP_OK;
    }
    if (!json_is_string(value))
        return fail_undecodable(v, err);
    return kap_duration_parse_influx(kap_strn(json_string_value(value), json_string_length(value)), &v->i, err);
}

static enum kap_status var_from_json(struct kap_arena *arena, const json_t *json, int depth, struct kap_tick_var *ret,
                                     struct kap_error *err);

static enum kap_status list_from_json(struct kap_arena *arena, const json_t *value, int depth, struct kap_tick_var *v,
                                      struct kap_error *err)
{
    if (!json_is_array(value))
        return fail_undecodable(v, err);
    if (depth >= MAX_LIST_DEPTH)
        return kap_fail(err, KAP_ELIMIT, "lists are nested more than %d deep", MAX_LIST_DEPTH);
    v->list.n = json_array_size(value);
    v->list.v = KAP_ARENA_ARRAY(arena, struct kap_tick_var, v->list.n + 1);
    for (size_t i = 0; i < v->list.n; i++) {
        const json_t *item = json_array_get(value, i);
        KAP_TRY(var_from_json(arena, item, depth + 1, &v->list.v[i], err));
        const enum kap_var_type type = v->list.v[i].type;
        /* Lists cannot contain numbers or durations. */
        if (type == KAP_VAR_INT || type == KAP_VAR_FLOAT || type == KAP_VAR_DURATION)
            return fail_unsuitable_value(&v->list.v[i], json_object_get(item, "value"), err);
    }
    return KAP_OK;
}

/* Reads the "value" of `v`, whose type is already set. `depth` is the number of enclosing lists. */
static enum kap_status value_from_json(struct kap_arena *arena, const json_t *value, int depth, struct kap_tick_var *v,
                                       struct kap_error *err)
{
    switch (v->type) {
    case KAP_VAR_BOOL:
        if (!json_is_boolean(value))
            return fail_unsuitable_value(v, value, err);
        v->b = json_is_true(value);
        return KAP_OK;
    case KAP_VAR_INT:
        if (!json_is_integer(value))
            return fail_undecodable(v, err);
        v->i = json_integer_value(value);
        return KAP_OK;
    case KAP_VAR_FLOAT:
        if (!json_is_number(value))
            return fail_undecodable(v, err);
        v->f = json_number_value(value);
        return KAP_OK;
    case KAP_VAR_DURATION: return duration_from_json(value, v, err);
    case KAP_VAR_LIST: return list_from_json(arena, value, depth, v, err);
    case KAP_VAR_STAR: return KAP_OK;
    default:
        if (!json_is_string(value))
            return fail_unsuitable_value(v, value, err);
        v->s = copy_json_string(arena, value);
        return KAP_OK;
    }
}

/* Reads one object with "type", "value" and "description". The caller sets the name. */
static enum kap_status var_from_json(struct kap_arena *arena, const json_t *json, int depth, struct kap_tick_var *ret,
                                     struct kap_error *err)
{
    const json_t *type = json_object_get(json, "type"), *value = json_object_get(json, "value");
    const json_t *description = json_object_get(json, "description");
    struct kap_tick_var v = { 0 };
    if (!json_is_string(type))
        return kap_fail(err, KAP_EINVAL, "a type is missing");
    const struct kap_str name = kap_strn(json_string_value(type), json_string_length(type));
    if (!kap_tick_type_find(name, &v.type))
        return kap_fail(err, KAP_EINVAL, "unknown VarType %.*s", KAP_STR_ARG(name));
    if (description && !json_is_string(description))
        return kap_fail(err, KAP_EINVAL, "the description is not a string");
    if (description)
        v.description = copy_json_string(arena, description);
    v.has_value = v.type == KAP_VAR_STAR || (value && !json_is_null(value));
    if (!v.has_value)
        return fail_unsuitable_value(&v, value, err);
    KAP_TRY(value_from_json(arena, value, depth, &v, err));
    *ret = v;
    return KAP_OK;
}

enum kap_status kap_tick_vars_from_json(const json_t *json, struct kap_tick_vars *ret, struct kap_error *err)
{
    struct kap_tick_vars vars = { 0 };
    if (!json || json_is_null(json)) {
        *ret = vars;
        return KAP_OK;
    }
    if (!json_is_object(json))
        return kap_fail(err, KAP_EINVAL, "vars are not an object");
    vars.arena = kap_arena_new();
    /* The loop continues after KAP_ESTATE, because another error in a later variable takes precedence. */
    enum kap_status status = KAP_OK;
    for (void *i = json_object_iter((json_t *)(uintptr_t)json); i;
         i = json_object_iter_next((json_t *)(uintptr_t)json, i)) {
        struct kap_tick_var v = { 0 };
        const char *name = json_object_iter_key(i);
        struct kap_error why;
        const enum kap_status st = var_from_json(vars.arena, json_object_iter_value(i), 0, &v, &why);
        if (st != KAP_OK && (status == KAP_OK || st != KAP_ESTATE)) {
            status = kap_fail(err, st, "invalid var %s: %s", name, why.msg);
            if (st != KAP_ESTATE)
                break;
        }
        v.name = kap_arena_str(vars.arena, kap_strn(name, json_object_iter_key_len(i)));
        kap_tick_vars_append(&vars, &v); /* The keys of a JSON object are unique, so there are no duplicates. */
    }
    if (status != KAP_OK) {
        kap_tick_vars_done(&vars);
        return status;
    }
    if (vars.n > 1)
        qsort(vars.v, vars.n, sizeof *vars.v, kap_tick_vars_compare_names);
    *ret = vars;
    return KAP_OK;
}

enum kap_status kap_tick_vars_parse(struct kap_str json, struct kap_tick_vars *ret, struct kap_error *err)
{
    json_error_t why;
    json_auto_t *j = json_loadb(json.p, json.n, JSON_REJECT_DUPLICATES | JSON_DECODE_ANY | JSON_ALLOW_NUL, &why);
    if (!j)
        return kap_fail(err, KAP_EINVAL, "line %d char %d: %s", why.line, why.column, why.text);
    return kap_tick_vars_from_json(j, ret, err);
}

static void write_var(struct kap_json *j, const struct kap_tick_var *v, bool declared);

/* Writes the value of a variable. `declared` selects the form that a star has in the declarations of a template. */
static void write_value(struct kap_json *j, const struct kap_tick_var *v, bool declared)
{
    switch (v->type) {
    case KAP_VAR_BOOL: kap_json_bool(j, v->b); break;
    case KAP_VAR_INT:
    case KAP_VAR_DURATION: kap_json_i64(j, v->i); break;
    case KAP_VAR_FLOAT: kap_json_f64(j, v->f); break;
    case KAP_VAR_LIST:
        kap_json_array(j);
        for (size_t i = 0; i < v->list.n; i++)
            write_var(j, &v->list.v[i], declared);
        kap_json_array_end(j);
        break;
    case KAP_VAR_STAR:
        if (!declared) {
            kap_json_null(j);
            break;
        }
        kap_json_object(j);
        kap_json_member_cstr(j, "typeOf", "star");
        kap_json_object_end(j);
        break;
    default: kap_json_str(j, v->s);
    }
}

static void write_var(struct kap_json *j, const struct kap_tick_var *v, bool declared)
{
    kap_json_object(j);
    kap_json_member_cstr(j, "type", kap_tick_type_keyword(v->type));
    kap_json_key(j, "value");
    if (v->has_value)
        write_value(j, v, declared);
    else
        kap_json_null(j);
    kap_json_member_str(j, "description", v->description);
    kap_json_object_end(j);
}

void kap_tick_vars_json(struct kap_json *j, const struct kap_tick_vars *v, bool declared)
{
    kap_json_object(j);
    for (size_t i = 0; i < v->n; i++) {
        kap_json_keyn(j, v->v[i].name);
        write_var(j, &v->v[i], declared);
    }
    kap_json_object_end(j);
}
