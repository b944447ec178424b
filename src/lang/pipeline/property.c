/* Finds a property of a node, handler or configuration section by name, checks the arguments of a call, and stores them
 * in the object's config struct. That struct holds its settings, and descriptor.h explains the tables of properties
 * that describe it.
 *
 * bind.h declares kap_bind_find(), which finds a property, and kap_bind_set(), which sets it. It also declares the
 * comparisons of method names and of file keys, and kap_prop_arguments(), which returns a parameter list for
 * documentation. property.h declares the two steps of kap_bind_set(): checking the number of arguments, and storing
 * them. */
#include "lang/pipeline/property.h"

#include "base/containers/buf.h"
#include "base/memory/mem.h"
#include "base/numbers/number.h"
#include "base/time/duration.h"

#include <ctype.h>

/* Converts an ASCII letter to upper case. toupper() would look up the locale for each of the many names that a search
 * compares. */
static int ascii_upper(char c)
{
    return c >= 'a' && c <= 'z' ? c - 'a' + 'A' : c;
}

bool kap_bind_name_is(struct kap_str name, const char *method)
{
    if (name.n == 0 || ascii_upper(name.p[0]) != ascii_upper(method[0]))
        return false;
    return name.n == strlen(method) && memcmp(name.p + 1, method + 1, name.n - 1) == 0;
}

bool kap_bind_key_is(struct kap_str key, const char *option)
{
    size_t i = 0;
    for (;; i++, option++) {
        while (i < key.n && (key.p[i] == '-' || key.p[i] == '_'))
            i++;
        while (*option == '-' || *option == '_')
            option++;
        if (i == key.n || !*option)
            return i == key.n && !*option;
        if (tolower((unsigned char)key.p[i]) != tolower((unsigned char)*option))
            return false;
    }
}

const struct kap_prop *kap_bind_find(const struct kap_prop *props, struct kap_str name)
{
    for (const struct kap_prop *p = props; p && p->kind != KAP_PROP_END; p++) {
        if (p->name && kap_bind_name_is(name, p->name))
            return p;
    }
    return NULL;
}

/* --- Setting a property --- */

/* Returns the kind of argument that a property expects, as a phrase for error messages. */
static const char *describe_expected(enum kap_prop_kind kind)
{
    switch (kind) {
    case KAP_PROP_INT: return "an int";
    case KAP_PROP_FLOAT: return "a float";
    case KAP_PROP_BOOL: return "a boolean, TRUE or FALSE";
    case KAP_PROP_DURATION: return "a duration";
    case KAP_PROP_LAMBDA: return "a lambda expression";
    default: return "a string";
    }
}

/* Appends a description of an argument for error messages, such as "int 5". */
static void describe_arg(struct kap_buf *b, const struct kap_arg *a)
{
    switch (a->kind) {
    case KAP_ARG_LAMBDA: kap_buf_adds(b, "a lambda expression"); return;
    case KAP_ARG_NODE: kap_buf_addf(b, "node %s", a->node->name); return;
    case KAP_ARG_STAR: kap_buf_adds(b, "*"); return;
    case KAP_ARG_LIST: kap_buf_adds(b, "a list"); return;
    case KAP_ARG_FIELD: kap_buf_adds(b, "a field reference"); return;
    case KAP_ARG_TIME: kap_buf_adds(b, "time(..)"); return;
    case KAP_ARG_VALUE: break;
    }
    switch (a->value.type) {
    case KAP_INT: kap_buf_addf(b, "int %lld", (long long)a->value.i); break;
    case KAP_FLOAT:
        kap_buf_adds(b, "float ");
        kap_number_format(b, a->value.f, 'g', -1);
        break;
    case KAP_STRING: kap_buf_addf(b, "string '%.*s'", KAP_STR_ARG(a->value.s)); break;
    case KAP_BOOL: kap_buf_addf(b, "boolean %s", a->value.b ? "TRUE" : "FALSE"); break;
    case KAP_DURATION:
        kap_buf_adds(b, "duration ");
        kap_duration_format_influx(b, a->value.i);
        break;
    default: kap_buf_adds(b, kap_type_name(a->value.type)); break;
    }
}

static enum kap_status fail_wrong_type(const struct kap_prop *p, const struct kap_arg *a, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf b = { .max = 512 };
    describe_arg(&b, a);
    return kap_fail(err, KAP_EINVAL, "cannot use %.*s, it wants %s", KAP_STR_ARG(kap_buf_str(&b)),
                    describe_expected(p->kind));
}

/* Replaces a list of strings by the arguments, or appends them for KAP_PROP_STRINGS_ADD. */
static enum kap_status set_strings(struct kap_strings *s, struct kap_arena *arena, const struct kap_prop *p,
                                   const struct kap_arg *args, size_t nargs, struct kap_error *err)
{
    if (p->signature && nargs != 1)
        return kap_fail(err, KAP_EINVAL, "%s expects one string", p->name);
    for (size_t i = 0; i < nargs; i++) {
        if (args[i].kind != KAP_ARG_VALUE || args[i].value.type != KAP_STRING)
            return fail_wrong_type(p, &args[i], err);
    }
    if (p->kind != KAP_PROP_STRINGS_ADD)
        *s = (struct kap_strings){ 0 };
    for (size_t i = 0; i < nargs; i++) {
        s->v = KAP_ARENA_GROW(arena, s->v, s->n);
        s->v[s->n++] = kap_arena_str(arena, args[i].value.s);
    }
    return KAP_OK;
}

/* Checks the type of a property's only argument, and stores it in `member`. */
static enum kap_status assign_one(void *member, struct kap_arena *arena, const struct kap_prop *p,
                                  const struct kap_arg *a, struct kap_error *err)
{
    if (p->kind == KAP_PROP_LAMBDA) {
        if (a->kind != KAP_ARG_LAMBDA)
            return fail_wrong_type(p, a, err);
        *(const struct kap_expr **)member = a->lambda;
        return KAP_OK;
    }
    static const enum kap_type types[] = {
        [KAP_PROP_INT] = KAP_INT,   [KAP_PROP_FLOAT] = KAP_FLOAT,       [KAP_PROP_STRING] = KAP_STRING,
        [KAP_PROP_BOOL] = KAP_BOOL, [KAP_PROP_DURATION] = KAP_DURATION,
    };
    if (a->kind != KAP_ARG_VALUE || a->value.type != types[p->kind])
        return fail_wrong_type(p, a, err);
    switch (p->kind) {
    case KAP_PROP_INT:
    case KAP_PROP_DURATION: *(int64_t *)member = a->value.i; break;
    case KAP_PROP_FLOAT: *(double *)member = a->value.f; break;
    case KAP_PROP_BOOL: *(bool *)member = a->value.b; break;
    default: *(struct kap_str *)member = kap_arena_str(arena, a->value.s); break;
    }
    return KAP_OK;
}

static bool takes_one_arg(enum kap_prop_kind kind)
{
    return kind == KAP_PROP_INT || kind == KAP_PROP_FLOAT || kind == KAP_PROP_STRING || kind == KAP_PROP_BOOL ||
           kind == KAP_PROP_DURATION || kind == KAP_PROP_LAMBDA;
}

enum kap_status kap_property_check_count(const struct kap_prop *p, const char *shown, size_t nargs,
                                         struct kap_error *err)
{
    if (!takes_one_arg(p->kind) || nargs == 1)
        return KAP_OK;
    if (nargs == 0)
        return kap_fail(err, KAP_EINVAL, "missing argument to set property %c%s on %s, it wants %s",
                        toupper((unsigned char)p->name[0]), p->name + 1, shown, describe_expected(p->kind));
    return kap_fail(err, KAP_EINVAL, "too many arguments to set property %c%s on %s",
                    toupper((unsigned char)p->name[0]), p->name + 1, shown);
}

/* Returns the name of a type in the protocol for user-defined functions (UDFs). */
static const char *udf_type_name(enum kap_type t)
{
    switch (t) {
    case KAP_BOOL: return "BOOL";
    case KAP_INT: return "INT";
    case KAP_FLOAT: return "DOUBLE";
    case KAP_STRING: return "STRING";
    case KAP_DURATION: return "DURATION";
    default: return "unknown";
    }
}

/* Checks the number and types of the arguments for an option of a UDF. */
static enum kap_status check_udf_args(const struct kap_prop *p, const struct kap_arg *args, size_t nargs,
                                      struct kap_error *err)
{
    if (nargs != p->ntypes)
        return kap_fail(err, KAP_EINVAL, "unexpected number of args to %s, got %zu expected %zu", p->name, nargs,
                        p->ntypes);
    for (size_t i = 0; i < nargs; i++) {
        const enum kap_type got = args[i].kind == KAP_ARG_VALUE ? args[i].value.type : KAP_MISSING;
        if (got != p->types[i])
            return kap_fail(err, KAP_EINVAL, "unexpected arg to %s, got %s expected %s", p->name, udf_type_name(got),
                            udf_type_name(p->types[i]));
    }
    return KAP_OK;
}

enum kap_status kap_property_assign(void *config, struct kap_arena *arena, const struct kap_prop *p,
                                    const struct kap_arg *args, size_t nargs, struct kap_error *err)
{
    if (p->kind == KAP_PROP_VALUES)
        return check_udf_args(p, args, nargs, err);
    void *member = (char *)config + p->offset;
    if (p->kind == KAP_PROP_CALL)
        return p->set(member, arena, args, nargs, err);
    if (p->kind == KAP_PROP_STRINGS || p->kind == KAP_PROP_STRINGS_ADD)
        return set_strings(member, arena, p, args, nargs, err);
    if (p->kind == KAP_PROP_FLAG) {
        if (nargs > 0)
            return kap_fail(err, KAP_EINVAL, "too many arguments, it takes none");
        *(bool *)member = true;
        return KAP_OK;
    }
    return assign_one(member, arena, p, args, err);
}

enum kap_status kap_bind_set(void *config, struct kap_arena *arena, const struct kap_prop *prop, const char *shown,
                             const struct kap_arg *args, size_t nargs, struct kap_error *err)
{
    KAP_TRY(kap_property_check_count(prop, shown, nargs, err));
    return kap_property_assign(config, arena, prop, args, nargs, err);
}

const char *kap_prop_arguments(const struct kap_prop *p)
{
    switch (p->kind) {
    case KAP_PROP_INT: return "(value int)";
    case KAP_PROP_FLOAT: return "(value float)";
    case KAP_PROP_STRING: return "(value string)";
    case KAP_PROP_BOOL: return "(value bool)";
    case KAP_PROP_DURATION: return "(value duration)";
    case KAP_PROP_LAMBDA: return "(expression lambda)";
    case KAP_PROP_STRINGS: return "(values ...string)";
    case KAP_PROP_STRINGS_ADD: return p->signature ? p->signature : "(values ...string)";
    case KAP_PROP_CALL: return p->signature ? p->signature : "()";
    case KAP_PROP_FLAG:
    case KAP_PROP_VALUES:
    case KAP_PROP_END: break;
    }
    return "()";
}
