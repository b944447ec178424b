/* Looks up template functions by name, and implements Go's built-in functions len, index, slice and call. KAP_T_FN
 * (functions.h) defines a function with the call context `c`, the `n` arguments `a` and the result `ret`. Functions
 * that take `c` return false after recording an error in it.
 *
 * kap_tfn_find() (internal.h) searches the tables of all files. It returns NULL if the name is unknown, or if the
 * template's flags do not enable that function. */
#include "lang/template/functions.h"

#include "base/memory/mem.h"

/* `len X` returns the number of bytes of a string, or of elements of a map or list. */
static KAP_T_FN(fn_len)
{
    int64_t len;
    switch (a[0].kind) {
    case KAP_T_STRING:
    case KAP_T_JS: len = (int64_t)a[0].s.n; break;
    case KAP_T_MAP: len = (int64_t)a[0].map->n; break;
    case KAP_T_LIST: len = (int64_t)a[0].list->n; break;
    case KAP_T_NIL:
    case KAP_T_NONE: return kap_t_fail(c, "len of nil pointer");
    default: return kap_t_fail(c, "len of type %s", kap_t_type_name(a[0]));
    }
    *ret = (struct kap_tvalue){ .kind = KAP_T_INT, .i = len };
    return true;
}

/* Converts `key` to an index below `n`. Fails if it is not an integer or is out of range. */
static bool read_index(struct kap_tcall *c, struct kap_tvalue key, size_t n, size_t *ret)
{
    if (kap_t_basic(key) != KAP_T_BASIC_INT)
        return kap_t_fail(c, "cannot index slice/array with type %s", kap_t_type_name(key));
    if (key.i < 0 || (uint64_t)key.i >= n)
        return kap_t_fail(c, "index out of range: %lld", (long long)key.i);
    *ret = (size_t)key.i;
    return true;
}

/* Sets `*ret` to the map's value for `key`. A missing key gives "" in a map of strings, and nil in other maps. */
static bool look_up_key(struct kap_tcall *c, const struct kap_tmap *m, struct kap_tvalue key, struct kap_tvalue *ret)
{
    if (key.kind != KAP_T_STRING)
        return kap_t_fail(c, "value has type %s; should be string", kap_t_type_name(key));
    *ret = m->has_string_values ? kap_t_str(KAP_STR("")) : (struct kap_tvalue){ .kind = KAP_T_NIL };
    for (size_t i = 0; i < m->n; i++)
        if (kap_str_eq(m->v[i].key, key.s))
            *ret = m->v[i].v;
    return true;
}

/* `index X 1 "a"` returns X[1]["a"]. Indexing a string gives one byte as an integer. */
static KAP_T_FN(fn_index)
{
    struct kap_tvalue v = a[0];
    if (kap_t_is_nil(v))
        return kap_t_fail(c, "index of untyped nil");
    for (size_t i = 1; i < n; i++) {
        size_t k = 0;
        if (v.kind == KAP_T_MAP) {
            if (!look_up_key(c, v.map, a[i], &v))
                return false;
        } else if (v.kind == KAP_T_LIST) {
            if (!read_index(c, a[i], v.list->n, &k))
                return false;
            v = v.list->v[k];
        } else if (v.kind == KAP_T_STRING) {
            if (!read_index(c, a[i], v.s.n, &k))
                return false;
            v = (struct kap_tvalue){ .kind = KAP_T_INT, .i = (unsigned char)v.s.p[k] };
        } else if (kap_t_is_nil(v)) {
            return kap_t_fail(c, "index of nil pointer");
        } else {
            return kap_t_fail(c, "can't index item of type %s", kap_t_type_name(v));
        }
    }
    *ret = v;
    return true;
}

/* Converts `v` to a bound of a slice, from 0 to `len` inclusive. Fails if it is not an integer or is out of range. */
static bool read_slice_bound(struct kap_tcall *c, struct kap_tvalue v, size_t len, int64_t *ret)
{
    if (kap_t_is_nil(v))
        return kap_t_fail(c, "cannot index slice/array with nil");
    if (kap_t_basic(v) != KAP_T_BASIC_INT)
        return kap_t_fail(c, "cannot index slice/array with type %s", kap_t_type_name(v));
    if (v.i < 0 || (uint64_t)v.i > len)
        return kap_t_fail(c, "index out of range: %lld", (long long)v.i);
    *ret = v.i;
    return true;
}

/* `slice X 1 3` returns X[1:3] of a string or list. The bounds are optional, and a list accepts Go's third bound
 * too. */
static KAP_T_FN(fn_slice)
{
    const bool is_list = a[0].kind == KAP_T_LIST;
    if (kap_t_is_nil(a[0]))
        return kap_t_fail(c, "slice of untyped nil");
    if (n > 4)
        return kap_t_fail(c, "too many slice indexes: %zu", n - 1);
    if (!is_list && kap_t_basic(a[0]) != KAP_T_BASIC_STRING)
        return kap_t_fail(c, "can't slice item of type %s", kap_t_type_name(a[0]));
    if (!is_list && n == 4)
        return kap_t_fail(c, "cannot 3-index slice a string");
    const size_t len = is_list ? a[0].list->n : a[0].s.n;
    int64_t bounds[3] = { 0, (int64_t)len, (int64_t)len };
    for (size_t i = 1; i < n; i++)
        if (!read_slice_bound(c, a[i], len, &bounds[i - 1]))
            return false;
    if (bounds[0] > bounds[1] || bounds[1] > bounds[2])
        return kap_t_fail(c, "invalid slice index: %lld > %lld", (long long)bounds[bounds[0] > bounds[1] ? 0 : 1],
                          (long long)bounds[bounds[0] > bounds[1] ? 1 : 2]);
    const size_t size = (size_t)(bounds[1] - bounds[0]);
    *ret = a[0];
    if (is_list)
        *ret = kap_t_list(c->arena, a[0].list->type, a[0].list->v + bounds[0], size);
    else
        ret->s = kap_strn(a[0].s.p + bounds[0], size);
    return true;
}

/* `call F ..` always fails, because no template value is a function. */
static KAP_T_FN(fn_call)
{
    return kap_t_is_nil(a[0]) ? kap_t_fail(c, "call of nil")
                              : kap_t_fail(c, "non-function %s of type %s", "value", kap_t_type_name(a[0]));
}

/* The columns are: name, minimum and maximum number of arguments (-1 for any), implementation, and required template
 * flag. */
static const struct kap_tfn functions[] = {
    { "and", 1, -1, kap_fn_and, 0 },
    { "call", 1, -1, fn_call, 0 },
    { "eq", 1, -1, kap_fn_eq, 0 },
    { "ge", 2, 2, kap_fn_ge, 0 },
    { "gt", 2, 2, kap_fn_gt, 0 },
    { "html", 0, -1, kap_fn_html, 0 },
    { "index", 1, -1, fn_index, 0 },
    { "js", 0, -1, kap_fn_js, 0 },
    { "le", 2, 2, kap_fn_le, 0 },
    { "len", 1, 1, fn_len, 0 },
    { "lt", 2, 2, kap_fn_lt, 0 },
    { "ne", 2, 2, kap_fn_ne, 0 },
    { "not", 1, 1, kap_fn_not, 0 },
    { "or", 1, -1, kap_fn_or, 0 },
    { "print", 0, -1, kap_fn_print, 0 },
    { "printf", 1, -1, kap_fn_printf, 0 },
    { "println", 0, -1, kap_fn_println, 0 },
    { "slice", 1, -1, fn_slice, 0 },
    { "urlquery", 0, -1, kap_fn_urlquery, 0 },
    { "json", 1, 1, kap_fn_json, KAP_TEMPLATE_JSON },
    { "jsonCompact", 1, 1, kap_fn_json_compact, KAP_TEMPLATE_JSON },
    { 0 },
};

const struct kap_tfn *kap_tfn_find(struct kap_str name, unsigned flags)
{
    static const struct kap_tfn *const tables[] = { functions, kap_t_string_functions, kap_t_humanize_functions,
                                                    kap_t_prometheus_functions, kap_t_alertmanager_functions };
    for (size_t i = 0; i < KAP_COUNT(tables); i++)
        for (const struct kap_tfn *fn = tables[i]; fn->name; fn++)
            if (kap_str_is(name, fn->name) && (!fn->required_flags || (flags & fn->required_flags)))
                return fn;
    return NULL;
}
