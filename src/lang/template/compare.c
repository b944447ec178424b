/* Implements the template functions and, or, not, eq, ne, lt, le, gt and ge, with Go's rules and error messages.
 * KAP_T_FN (functions.h) defines a function with the call context `c`, the `n` arguments `a` and the result `ret`.
 * Functions that take `c` return false after recording an error in it. functions.h declares them as kap_fn_and() and so
 * on, for the table in functions.c. */
#include "lang/template/functions.h"

/* Returns the first argument that is false, or else the last one. */
KAP_T_FN(kap_fn_and)
{
    size_t i = 0;
    while (i + 1 < n && kap_t_is_true(a[i]))
        i++;
    *ret = a[i];
    return true;
}

/* Returns the first argument that is true, or else the last one. */
KAP_T_FN(kap_fn_or)
{
    size_t i = 0;
    while (i + 1 < n && !kap_t_is_true(a[i]))
        i++;
    *ret = a[i];
    return true;
}

KAP_T_FN(kap_fn_not)
{
    *ret = kap_t_bool(!kap_t_is_true(a[0]));
    return true;
}

/* Returns `v` as a float if it is an integer and `other` is a float, so that the two compare as they do in TICKscript's
 * lambda expressions. Go refuses such a comparison, and so do templates that are written for Prometheus or Alertmanager
 * (KAP_T_DIALECTS). */
static struct kap_tvalue widen_integer(const struct kap_tcall *c, struct kap_tvalue v, struct kap_tvalue other)
{
    if (kap_t_basic(v) == KAP_T_BASIC_INT && other.kind == KAP_T_FLOAT && !(c->flags & KAP_T_DIALECTS))
        return (struct kap_tvalue){ .kind = KAP_T_FLOAT, .f = (double)v.i };
    return v;
}

/* Fails unless both values have the same basic type: boolean, integer, float or string. */
static bool check_comparable(struct kap_tcall *c, struct kap_tvalue x, struct kap_tvalue y)
{
    if (kap_t_basic(x) == KAP_T_BASIC_NONE || kap_t_basic(y) == KAP_T_BASIC_NONE)
        return kap_t_fail(c, "invalid type for comparison");
    if (kap_t_basic(x) != kap_t_basic(y))
        return kap_t_fail(c, "incompatible types for comparison");
    return true;
}

/* Returns true if two values of the same basic type are equal. */
static bool are_basics_equal(struct kap_tvalue x, struct kap_tvalue y)
{
    switch (kap_t_basic(x)) {
    case KAP_T_BASIC_BOOL: return x.b == y.b;
    case KAP_T_BASIC_INT: return x.i == y.i;
    case KAP_T_BASIC_FLOAT: return x.f == y.f;
    case KAP_T_BASIC_STRING: return kap_str_eq(x.s, y.s);
    case KAP_T_BASIC_NONE: break;
    }
    return false;
}

static bool test_equal(struct kap_tcall *c, struct kap_tvalue x, struct kap_tvalue y, bool *ret);

/* Sets `*ret` to whether two times or structs are equal, as with Go's ==. Fails for maps and lists, which cannot be
 * compared. */
static bool test_compounds_equal(struct kap_tcall *c, struct kap_tvalue x, struct kap_tvalue y, bool *ret)
{
    if (x.kind == KAP_T_MAP || x.kind == KAP_T_LIST || y.kind == KAP_T_MAP || y.kind == KAP_T_LIST)
        return kap_t_fail(c, "uncomparable type %s",
                          kap_t_type_name(x.kind == KAP_T_MAP || x.kind == KAP_T_LIST ? x : y));
    *ret = x.kind == y.kind && strcmp(kap_t_type_name(x), kap_t_type_name(y)) == 0;
    if (!*ret || x.kind == KAP_T_TIME) {
        *ret = *ret && x.i == y.i;
        return true;
    }
    for (size_t i = 0; i < x.st->n; i++) {
        bool is_field_equal;
        if (!test_equal(c, x.st->v[i].v, y.st->v[i].v, &is_field_equal))
            return false;
        *ret &= is_field_equal;
    }
    return true;
}

/* Sets `*ret` to whether two values of any kind are equal. A nil or missing value equals only another such value. Fails
 * if the types cannot be compared. */
static bool test_equal(struct kap_tcall *c, struct kap_tvalue x, struct kap_tvalue y, bool *ret)
{
    *ret = kap_t_is_nil(x) && kap_t_is_nil(y);
    if (kap_t_is_nil(x) || kap_t_is_nil(y))
        return true;
    if (kap_t_basic(x) == KAP_T_BASIC_NONE && kap_t_basic(y) == KAP_T_BASIC_NONE)
        return test_compounds_equal(c, x, y, ret);
    x = widen_integer(c, x, y);
    y = widen_integer(c, y, x);
    if (!check_comparable(c, x, y))
        return false;
    *ret = are_basics_equal(x, y);
    return true;
}

/* Tests whether the first argument equals any of the others. */
KAP_T_FN(kap_fn_eq)
{
    bool any = false;
    if (n < 2)
        return kap_t_fail(c, "missing argument for comparison");
    for (size_t i = 1; i < n && !any; i++) {
        if (!test_equal(c, a[0], a[i], &any))
            return false;
    }
    *ret = kap_t_bool(any);
    return true;
}

KAP_T_FN(kap_fn_ne)
{
    bool equals;
    if (!test_equal(c, a[0], a[1], &equals))
        return false;
    *ret = kap_t_bool(!equals);
    return true;
}

/* Sets `*ret` to whether x < y. Fails unless both are integers, both floats or both strings. */
static bool test_less(struct kap_tcall *c, struct kap_tvalue x, struct kap_tvalue y, bool *ret)
{
    if (!check_comparable(c, x, y))
        return false;
    switch (kap_t_basic(x)) {
    case KAP_T_BASIC_INT: *ret = x.i < y.i; return true;
    case KAP_T_BASIC_FLOAT: *ret = x.f < y.f; return true;
    case KAP_T_BASIC_STRING: *ret = kap_str_cmp(x.s, y.s) < 0; return true;
    default: return kap_t_fail(c, "invalid type for comparison");
    }
}

/* Sets `*ret` to the boolean value of x < y, or of x <= y if `or_equal` is set. As in Go, gt and ge are the negations
 * of le and lt, so both are true if an argument is NaN. */
static bool test_order(struct kap_tcall *c, struct kap_tvalue x, struct kap_tvalue y, bool or_equal,
                       struct kap_tvalue *ret)
{
    bool b = false;
    x = widen_integer(c, x, y);
    y = widen_integer(c, y, x);
    if (!test_less(c, x, y, &b))
        return false;
    *ret = kap_t_bool(b || (or_equal && are_basics_equal(x, y)));
    return true;
}

KAP_T_FN(kap_fn_lt)
{
    return test_order(c, a[0], a[1], false, ret);
}
KAP_T_FN(kap_fn_le)
{
    return test_order(c, a[0], a[1], true, ret);
}

/* Inverts the boolean value `v` if the comparison that set it has succeeded. Returns `ok`. */
static bool negate_result(bool ok, struct kap_tvalue *v)
{
    if (ok)
        v->b = !v->b;
    return ok;
}

KAP_T_FN(kap_fn_gt)
{
    return negate_result(test_order(c, a[0], a[1], true, ret), ret);
}
KAP_T_FN(kap_fn_ge)
{
    return negate_result(test_order(c, a[0], a[1], false, ret), ret);
}
