/* Infers which types a lambda expression can have before any data are seen, so that mistakes can be reported when it is
 * defined (kap_lambda_types() in lambda.h). A reference to a field may have any field type, and each operator and
 * function narrows the possibilities. An expression for which no type remains cannot work with any data. A set of types
 * is an unsigned with the bits 1 << kap_type. kap_lambda_types() returns the set for the result, and passes each
 * mistake to a callback. kap_lambda_types_text() prints a set. */
#include "base/containers/buf.h"
#include "base/memory/mem.h"
#include "lang/lambda/internal.h"

#define SET(type) (1u << (type))
/* The types that a field or tag can have. */
#define FIELD_TYPES (SET(KAP_FLOAT) | SET(KAP_INT) | SET(KAP_STRING) | SET(KAP_BOOL))
#define ALL_TYPES (FIELD_TYPES | SET(KAP_TIME) | SET(KAP_DURATION) | SET(KAP_REGEX))

/* The caller's additional functions, and its callback for errors. */
struct inference {
    const struct kap_lambda_extra *extra;
    void (*found)(void *ctx, const struct kap_expr *at, const char *message, const char *hint);
    void *ctx;
};

static unsigned infer_types(const struct inference *t, const struct kap_expr *e);

/* Appends a set of types as text, such as "float or int". */
static void format_type_set(struct kap_buf *b, unsigned set)
{
    bool first = true;
    for (int type = KAP_MISSING + 1; type < KAP_TYPES; type++) {
        if (!(set & SET(type)))
            continue;
        kap_buf_addf(b, "%s%s", first ? "" : " or ", kap_type_name((enum kap_type)type));
        first = false;
    }
}

/* Passes an error to the callback. Returns the set of all types, so that the enclosing expressions do not report the
 * error again. */
static unsigned report_error(const struct inference *t, const struct kap_expr *at, const struct kap_buf *message,
                             const char *hint)
{
    t->found(t->ctx, at, kap_buf_str(message).p, hint);
    return ALL_TYPES;
}

static unsigned infer_unary(const struct inference *t, const struct kap_expr *e)
{
    const unsigned wanted = e->op == KAP_OP_NOT ? SET(KAP_BOOL) : ALL_TYPES & ~(SET(KAP_STRING) | SET(KAP_REGEX));
    const unsigned operand = infer_types(t, e->left);
    const unsigned possible = operand & wanted;
    if (possible)
        return possible;
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    kap_buf_addf(&b, "invalid unary operator %s for type ", kap_op_text(e->op));
    format_type_set(&b, operand);
    return report_error(t, e, &b, NULL);
}

/* Returns true if some rule for the operator accepts a type of `set` as its right operand or, if `right` is false, as
 * its left one. */
static bool is_valid_operand(enum kap_op op, unsigned set, bool right)
{
    size_t n;
    const struct kap_operator_rule *rules = kap_operator_rules(&n);
    for (size_t i = 0; i < n; i++)
        if (rules[i].op == op && (set & SET(right ? rules[i].right : rules[i].left)))
            return true;
    return false;
}

/* Reports that a binary operator accepts no combination of these operand types. */
static unsigned report_no_operator(const struct inference *t, const struct kap_expr *e, unsigned left, unsigned right)
{
    const char *kind = kap_op_is_math(e->op) ? "math" : kap_op_is_logical(e->op) ? "logical" : "comparison";
    const bool left_fits = is_valid_operand(e->op, left, false), right_fits = is_valid_operand(e->op, right, true);
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    if (!left_fits || !right_fits) {
        kap_buf_addf(&b, "invalid %s operator %s for type ", kind, kap_op_text(e->op));
        format_type_set(&b, left_fits ? right : left);
        return report_error(t, e, &b, NULL);
    }
    kap_buf_adds(&b, "mismatched type to binary operator. got ");
    format_type_set(&b, left);
    kap_buf_addf(&b, " %s ", kap_op_text(e->op));
    format_type_set(&b, right);
    kap_buf_adds(&b, ". see bool(), int(), float(), string(), duration()");
    return report_error(t, e, &b, NULL);
}

static unsigned infer_binary(const struct inference *t, const struct kap_expr *e)
{
    const unsigned left = infer_types(t, e->left), right = infer_types(t, e->right);
    size_t n;
    const struct kap_operator_rule *rules = kap_operator_rules(&n);
    unsigned ret = 0;
    for (size_t i = 0; i < n; i++)
        if (rules[i].op == e->op && (left & SET(rules[i].left)) && (right & SET(rules[i].right)))
            ret |= SET(rules[i].ret);
    return ret ? ret : report_no_operator(t, e, left, right);
}

/* Reports an unknown function, and suggests the most similar name. */
static unsigned report_unknown_function(const struct inference *t, const struct kap_expr *e)
{
    const char *known[128], *hint = NULL;
    size_t n = 0;
    KAP_AUTO_BUF struct kap_buf b = { 0 }, suggestion = { 0 };
    for (const struct kap_lambda_fn *fn = kap_lambda_fns; fn->name && n < KAP_COUNT(known); fn++)
        known[n++] = fn->name;
    for (const struct kap_lambda_extra *x = t->extra; x && x->name && n < KAP_COUNT(known); x++)
        known[n++] = x->name;
    KAP_AUTO_FREE char *name = kap_strndup(e->name.p, e->name.n);
    const int closest = kap_closest(name, known, n);
    if (closest >= 0) {
        kap_buf_addf(&suggestion, "did you mean %s(..)?", known[closest]);
        hint = suggestion.p;
    }
    kap_buf_addf(&b, "undefined function: \"%s\"", name);
    return report_error(t, e, &b, hint);
}

/* Reports that no signature of `fn` matches the possible types of the arguments. */
static unsigned report_no_signature(const struct inference *t, const struct kap_expr *e, const struct kap_lambda_fn *fn,
                                    const unsigned *args)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    kap_buf_addf(&b, "Cannot call function \"%s\" with args (", fn->name);
    for (size_t i = 0; i < e->nargs; i++) {
        kap_buf_adds(&b, i ? "," : "");
        format_type_set(&b, args[i]);
    }
    kap_buf_adds(&b, "), available signatures are ");
    kap_lambda_fn_signatures(&b, fn);
    return report_error(t, e, &b, NULL);
}

static unsigned infer_call(const struct inference *t, const struct kap_expr *e)
{
    unsigned args[KAP_LAMBDA_ARGS] = { 0 };
    for (size_t i = 0; i < e->nargs; i++) {
        const unsigned arg = infer_types(t, e->args[i]);
        if (i < KAP_COUNT(args))
            args[i] = arg;
    }
    for (const struct kap_lambda_extra *x = t->extra; x && x->name && e->nargs == 0; x++)
        if (kap_str_is(e->name, x->name))
            return SET(x->type);
    const struct kap_lambda_fn *fn = kap_lambda_fn_find(e->name);
    if (!fn)
        return report_unknown_function(t, e);
    if (e->nargs > KAP_LAMBDA_ARGS) {
        KAP_AUTO_BUF struct kap_buf b = { 0 };
        kap_buf_addf(&b, "too many arguments provided: \"%s\" takes at most %d", fn->name, KAP_LAMBDA_ARGS);
        return report_error(t, e, &b, NULL);
    }
    const unsigned ret = kap_lambda_fn_results(fn, args, e->nargs);
    return ret ? ret : report_no_signature(t, e, fn, args);
}

/* Returns the set of types that `e` can have, and reports the errors in it. */
static unsigned infer_types(const struct inference *t, const struct kap_expr *e)
{
    switch (e->kind) {
    case KAP_EXPR_LITERAL: return SET(e->value.type);
    case KAP_EXPR_REFERENCE: return kap_str_is(e->name, "time") ? SET(KAP_TIME) : FIELD_TYPES;
    case KAP_EXPR_UNARY: return infer_unary(t, e);
    case KAP_EXPR_BINARY: return infer_binary(t, e);
    case KAP_EXPR_CALL: return infer_call(t, e);
    case KAP_EXPR_LAMBDA: return infer_types(t, e->left);
    case KAP_EXPR_IDENTIFIER:
    case KAP_EXPR_STAR:
    case KAP_EXPR_LIST:
    case KAP_EXPR_CHAIN: break;
    }
    return ALL_TYPES;
}

unsigned kap_lambda_types(const struct kap_expr *e, const struct kap_lambda_extra *extra,
                          void (*found)(void *ctx, const struct kap_expr *at, const char *message, const char *hint),
                          void *ctx)
{
    return infer_types(&(struct inference){ .extra = extra, .found = found, .ctx = ctx }, e);
}

void kap_lambda_types_text(struct kap_buf *b, unsigned types)
{
    format_type_set(b, types);
}
