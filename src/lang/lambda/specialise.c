/* The second step of compiling a lambda expression (internal.h). kap_lambda_specialise() turns the "checked tree",
 * which check.c has made from the syntax tree, into typed code for one combination of the types of the referenced
 * fields and tags. Each node of the code gets the function for its exact types, so that the evaluation needs no type
 * checks. The suffixes _f, _i, _b, _s and _re name the result type: float; int, time or duration; bool; string; regex.
 *
 * As in Kapacitor 1.5.7, a type error within a comparison or logical operator is deferred: it becomes a node that
 * raises the error when it is reached, so that an AND or OR can skip it. Other type errors propagate upwards, and at
 * the root fail the whole expression. An AND or OR also has a result if one side fails and the other decides alone.
 *
 * internal.h declares the exported functions. Besides kap_lambda_specialise(), kap_code_value() evaluates a node of any
 * type, kap_run_fail() records the first error of an evaluation, and kap_lnode_explain_not_bool() appends the message
 * for a condition that is not boolean. */
#include "base/containers/buf.h"
#include "lang/lambda/internal.h"

/* The code for a subtree, or its type error. */
struct result {
    int type; /* The enum kap_type of the code's value, or KAP_TYPE_NONE if there is an error. */
    struct kap_code *code;
    const char *error; /* The complete message, with the prefixes for the enclosing calls. NULL if there is no error. */
};

struct spec_ctx {
    const struct kap_lambda *l;
    struct kap_spec *spec;
    /* Number of nodes so far that can fail: deferred errors, calls, and integer divisions whose divisor may be 0. */
    size_t nfallible;
};

static struct result specialise(struct spec_ctx *x, const struct kap_lnode *n);

void kap_run_fail(struct kap_run *r, const struct kap_lnode *n, enum kap_status status, const char *text)
{
    if (r->status != KAP_OK)
        return; /* Only the first error is kept. */
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    kap_lnode_add_error_prefix(&b, n);
    r->status = kap_fail(r->err, status, "%s%s", kap_buf_str(&b).p, text);
}

/* --- Errors, and the creation of nodes --- */

/* Fails the evaluation with the node's deferred error. The variants below add a placeholder result of each type. */
static void raise_error(const struct kap_code *c, struct kap_run *r)
{
    if (r->status != KAP_OK)
        return;
    r->status = kap_fail(r->err, KAP_EINVAL, "%s", c->error);
    r->has_failed_by_types = true;
}
static double raise_f(const struct kap_code *c, struct kap_run *r)
{
    raise_error(c, r);
    return 0;
}
static int64_t raise_i(const struct kap_code *c, struct kap_run *r)
{
    raise_error(c, r);
    return 0;
}
static bool raise_b(const struct kap_code *c, struct kap_run *r)
{
    raise_error(c, r);
    return false;
}
static struct kap_str raise_s(const struct kap_code *c, struct kap_run *r)
{
    raise_error(c, r);
    return KAP_STR("");
}
static const struct kap_regex *raise_re(const struct kap_code *c, struct kap_run *r)
{
    raise_error(c, r);
    return NULL;
}

static struct kap_code *new_code(struct spec_ctx *x, const struct kap_lnode *n, enum kap_type type)
{
    struct kap_code *c = KAP_ARENA_NEW(x->spec->arena, struct kap_code);
    c->node = n;
    c->slot = -1;
    c->type = type;
    return c;
}

/* Returns a node of `type` that fails with `error` when it is evaluated. */
static struct result make_raising_code(struct spec_ctx *x, const struct kap_lnode *n, enum kap_type type,
                                       const char *error)
{
    struct kap_code *c = new_code(x, n, type);
    c->error = error;
    x->nfallible++;
    switch (type) {
    case KAP_FLOAT: c->eval.f = raise_f; break;
    case KAP_BOOL: c->eval.b = raise_b; break;
    case KAP_STRING: c->eval.s = raise_s; break;
    case KAP_REGEX: c->eval.re = raise_re; break;
    case KAP_INT:
    case KAP_TIME:
    case KAP_DURATION:
    case KAP_MISSING: c->eval.i = raise_i; break;
    }
    return (struct result){ .type = (int)type, .code = c };
}

/* Returns the message in `b`, prefixed for the calls that enclose `n` and copied to the arena of the code. Empties
 * `b`. */
static const char *store_error(struct spec_ctx *x, const struct kap_lnode *n, struct kap_buf *b)
{
    KAP_AUTO_BUF struct kap_buf all = { 0 };
    kap_lnode_add_error_prefix(&all, n);
    kap_buf_add(&all, kap_buf_str(b));
    kap_buf_done(b);
    return kap_arena_str(x->spec->arena, kap_buf_str(&all)).p;
}

/* Returns the message in `b` as a type error that propagates to the parent of `n`. */
static struct result make_type_error(struct spec_ctx *x, const struct kap_lnode *n, struct kap_buf *b)
{
    return (struct result){ .type = KAP_TYPE_NONE, .error = store_error(x, n, b) };
}

/* Returns the node for a constant, or for a reference to a field or tag. Its value is read from its slot, which is its
 * index in the lambda's array of values. */
static struct result make_leaf(struct spec_ctx *x, const struct kap_lnode *n, enum kap_type type)
{
    struct kap_code *c = new_code(x, n, type);
    c->slot = n->slot;
    return (struct result){ .type = (int)type, .code = c };
}

/* --- Unary operators --- */

static double neg_f(const struct kap_code *c, struct kap_run *r)
{
    return -1 * kap_code_f(c->left, r);
}
static int64_t neg_i(const struct kap_code *c, struct kap_run *r)
{
    return (int64_t)(0 - (uint64_t)kap_code_i(c->left, r));
}
static bool not_b(const struct kap_code *c, struct kap_run *r)
{
    return !kap_code_b(c->left, r);
}

/* Appends the message of Kapacitor 1.5.7 for a value of the type `got` where `wanted` is needed. */
static void explain_wrong_type(struct kap_buf *b, int got, const char *wanted)
{
    kap_buf_addf(b, "TypeGuard: expression returned unexpected type %s, expected %s",
                 got == KAP_TYPE_NONE ? "invalid type" : kap_type_name((enum kap_type)got), wanted);
}

void kap_lnode_explain_not_bool(struct kap_buf *b, const struct kap_lnode *n, int type)
{
    if (type == KAP_MISSING && n->e->kind == KAP_EXPR_REFERENCE)
        kap_buf_addf(b, "reference \"%.*s\" is missing value", KAP_STR_ARG(n->e->name));
    else if (n->e->kind == KAP_EXPR_BINARY)
        kap_buf_addf(b, "expression returned unexpected type %s",
                     type == KAP_INT     ? "int64"
                     : type == KAP_FLOAT ? "float64"
                                         : "<nil>");
    else
        explain_wrong_type(b, type, "boolean");
}

static struct result specialise_not(struct spec_ctx *x, const struct kap_lnode *n)
{
    const struct result operand = specialise(x, n->left);
    if (operand.error)
        return make_raising_code(x, n, KAP_BOOL, operand.error);
    if (operand.type != KAP_BOOL) {
        KAP_AUTO_BUF struct kap_buf b = { 0 };
        kap_lnode_explain_not_bool(&b, n->left, operand.type);
        return make_raising_code(x, n, KAP_BOOL, store_error(x, n, &b));
    }
    struct kap_code *c = new_code(x, n, KAP_BOOL);
    c->left = operand.code;
    c->eval.b = not_b;
    return (struct result){ .type = KAP_BOOL, .code = c };
}

static struct result specialise_minus(struct spec_ctx *x, const struct kap_lnode *n)
{
    const struct result operand = specialise(x, n->left);
    if (operand.error)
        return operand;
    struct kap_code *c = new_code(x, n, (enum kap_type)operand.type);
    c->left = operand.code;
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    switch (operand.type) {
    case KAP_FLOAT: c->eval.f = neg_f; break;
    case KAP_INT:
    case KAP_DURATION: c->eval.i = neg_i; break;
    case KAP_BOOL: /* Kapacitor 1.5.7 treats a minus before a boolean as NOT. */ c->eval.b = not_b; break;
    case KAP_MISSING:
        if (n->left->e->kind == KAP_EXPR_REFERENCE)
            kap_buf_addf(&b, "reference \"%.*s\" is missing value", KAP_STR_ARG(n->left->e->name));
        else
            kap_buf_adds(&b, "value is missing");
        return make_raising_code(x, n, KAP_MISSING, store_error(x, n, &b));
    default:
        explain_wrong_type(&b, n->const_type, kap_type_name((enum kap_type)operand.type));
        return make_raising_code(x, n, (enum kap_type)operand.type, store_error(x, n, &b));
    }
    return (struct result){ .type = operand.type, .code = c };
}

/* --- Binary operators --- */

/* Appends why a comparison or logical operator does not accept these types. If an operand is missing, the message names
 * it. */
static void explain_mismatch(struct kap_buf *b, const struct kap_lnode *n, int left, int right)
{
    const struct kap_lnode *missing = left == KAP_MISSING ? n->left : right == KAP_MISSING ? n->right : NULL;
    if (!missing)
        kap_op_explain_mismatch(b, n->e->op, left, right);
    else if (missing->e->kind == KAP_EXPR_REFERENCE)
        kap_buf_addf(b, "%s reference value \"%.*s\" is missing value", missing == n->left ? "left" : "right",
                     KAP_STR_ARG(missing->e->name));
    else
        kap_buf_addf(b, "%s value is missing", missing == n->left ? "left" : "right");
}

/* Evaluates an AND or OR whose left side can fail. That failure is discarded if the right side decides alone, so that
 * "a" > 5 OR "b" > 5 is true for a point that has only a large "b". */
static bool decide_by_either_side(const struct kap_code *c, struct kap_run *r)
{
    const bool decisive = c->rule->op == KAP_OP_OR;
    if (r->status != KAP_OK) /* A failure outside of this node must not be discarded. */
        return false;
    const bool left = kap_code_b(c->left, r);
    if (r->status == KAP_OK)
        return left == decisive ? left : kap_code_b(c->right, r);
    struct kap_error ignored;
    struct kap_run second = { .values = r->values, .env = r->env, .state = r->state, .err = &ignored };
    if (kap_code_b(c->right, &second) == decisive && second.status == KAP_OK)
        r->status = KAP_OK;
    r->has_failed_by_types &= r->status != KAP_OK && (second.status == KAP_OK || second.has_failed_by_types);
    return decisive;
}

/* Returns an operand of the AND or OR `n`. One that is missing or has a type error becomes a condition that fails when
 * it is reached, so that the other operand can still decide. */
static struct result specialise_condition(struct spec_ctx *x, const struct kap_lnode *n, const struct kap_lnode *side)
{
    const struct result operand = specialise(x, side);
    if (operand.error)
        return make_raising_code(x, side, KAP_BOOL, operand.error);
    if (operand.type != KAP_MISSING)
        return operand;
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    explain_mismatch(&b, n, side == n->left ? KAP_MISSING : KAP_BOOL, KAP_MISSING);
    return make_raising_code(x, side, KAP_BOOL, store_error(x, n, &b));
}

static bool may_divide_by_zero(const struct kap_operator_rule *rule, const struct kap_expr *divisor)
{
    return (rule->op == KAP_OP_DIV || rule->op == KAP_OP_MOD) && rule->left != KAP_FLOAT && rule->right != KAP_FLOAT &&
           (divisor->kind != KAP_EXPR_LITERAL || divisor->value.i == 0);
}

/* Selects the rule for a binary operator. A type error propagates from arithmetic, and is deferred by other
 * operators. */
static struct result specialise_binary(struct spec_ctx *x, const struct kap_lnode *n)
{
    const bool math = kap_op_is_math(n->e->op), is_logical = kap_op_is_logical(n->e->op);
    const size_t nfallible = x->nfallible;
    const struct result left = is_logical ? specialise_condition(x, n, n->left) : specialise(x, n->left);
    const bool can_left_fail = x->nfallible > nfallible;
    const struct result right = is_logical ? specialise_condition(x, n, n->right) : specialise(x, n->right);
    const char *error = left.error ? left.error : right.error;
    const struct kap_operator_rule *rule = error ? NULL : kap_operator_rule_find(n->e->op, left.type, right.type);
    if (!rule && !error) {
        KAP_AUTO_BUF struct kap_buf b = { 0 };
        if (math)
            kap_op_explain_mismatch(&b, n->e->op, left.type, right.type);
        else
            explain_mismatch(&b, n, left.type, right.type);
        error = store_error(x, n, &b);
    }
    if (error || !rule)
        return math ? (struct result){ .type = KAP_TYPE_NONE, .error = error }
                    : make_raising_code(x, n, KAP_BOOL, error);
    struct kap_code *c = new_code(x, n, rule->ret);
    c->left = left.code;
    c->right = right.code;
    c->eval.any = rule->eval;
    c->rule = rule;
    if (is_logical && can_left_fail)
        c->eval.b = decide_by_either_side;
    x->nfallible += may_divide_by_zero(rule, n->right->e);
    return (struct result){ .type = (int)rule->ret, .code = c };
}

/* --- Function calls --- */

static double call_f(const struct kap_code *c, struct kap_run *r)
{
    const struct kap_value v = kap_code_call(c, r);
    return v.type == KAP_FLOAT ? v.f : 0;
}
static int64_t call_i(const struct kap_code *c, struct kap_run *r)
{
    const struct kap_value v = kap_code_call(c, r);
    return v.type == KAP_INT || v.type == KAP_TIME || v.type == KAP_DURATION ? v.i : 0;
}
static bool call_b(const struct kap_code *c, struct kap_run *r)
{
    const struct kap_value v = kap_code_call(c, r);
    return v.type == KAP_BOOL && v.b;
}
static struct kap_str call_s(const struct kap_code *c, struct kap_run *r)
{
    const struct kap_value v = kap_code_call(c, r);
    return v.type == KAP_STRING ? v.s : KAP_STR("");
}
static const struct kap_regex *call_re(const struct kap_code *c, struct kap_run *r)
{
    const struct kap_value v = kap_code_call(c, r);
    return v.type == KAP_REGEX ? v.re : NULL;
}
static double call_math(const struct kap_code *c, struct kap_run *r)
{
    return c->math(kap_code_f(c->args[0], r));
}

static double call_math2(const struct kap_code *c, struct kap_run *r)
{
    const double x = kap_code_f(c->args[0], r);
    const double y = kap_code_f(c->args[1], r);
    return c->math2(x, y);
}

/* Defines if() for one result type. Both branches are evaluated, because functions in them may keep state or fail. */
#define CHOICE(name, type, get) \
    static type name(const struct kap_code *c, struct kap_run *r) \
    { \
        const bool first = kap_code_b(c->args[0], r); \
        const type x = get(c->args[1], r); \
        const type y = get(c->args[2], r); \
        return first ? x : y; \
    }
CHOICE(choose_f, double, kap_code_f)
CHOICE(choose_i, int64_t, kap_code_i)
CHOICE(choose_b, bool, kap_code_b)
CHOICE(choose_s, struct kap_str, kap_code_s)

/* Selects the implementation of if() for the node's type. Returns false if there is none, so that the general call is
 * needed. */
static bool select_if_function(struct kap_code *c)
{
    switch (c->type) {
    case KAP_FLOAT: c->eval.f = choose_f; return true;
    case KAP_INT:
    case KAP_TIME:
    case KAP_DURATION: c->eval.i = choose_i; return true;
    case KAP_BOOL: c->eval.b = choose_b; return true;
    case KAP_STRING: c->eval.s = choose_s; return true;
    case KAP_REGEX:
    case KAP_MISSING: break;
    }
    return false;
}

/* Sets `eval` of a call node. if() and math functions have fast paths, and all others go through kap_code_call(). */
static void select_call_function(struct kap_code *c)
{
    const struct kap_lambda_fn *fn = c->node->fn;
    if (fn && fn->flags & KAP_FN_CHOICE && select_if_function(c))
        return;
    if (c->math2) {
        c->eval.f = call_math2;
        return;
    }
    switch (c->type) {
    case KAP_FLOAT: c->eval.f = c->math ? call_math : call_f; return;
    case KAP_INT:
    case KAP_TIME:
    case KAP_DURATION:
    case KAP_MISSING: c->eval.i = call_i; return;
    case KAP_BOOL: c->eval.b = call_b; return;
    case KAP_STRING: c->eval.s = call_s; return;
    case KAP_REGEX: c->eval.re = call_re; return;
    }
}

/* Appends the names of the lambda's references, except those that are missing arguments of the call `n`. */
static void add_names_in_scope(struct kap_buf *b, const struct kap_lambda *l, const struct kap_lnode *n,
                               const enum kap_type *types)
{
    bool first = true;
    for (size_t i = 0; i < l->nrefs; i++) {
        bool named = false;
        for (size_t k = 0; k < n->nargs; k++)
            named |= types[k] == KAP_MISSING && n->args[k]->slot == (int)i;
        if (named)
            continue;
        kap_buf_addf(b, "%s\"%s\"", first ? "" : ", ", l->refs[i].name->s);
        first = false;
    }
}

/* Appends the message for a call with `nmissing` arguments whose field or tag does not exist. */
static void explain_missing(struct kap_buf *b, const struct kap_lambda *l, const struct kap_lnode *n,
                            const enum kap_type *types, size_t nmissing)
{
    kap_buf_addf(b, "Cannot call function \"%s\" argument%s ", n->fn->name, nmissing > 1 ? "s" : "");
    bool first = true;
    for (size_t i = 0; i < n->nargs; i++) {
        if (types[i] != KAP_MISSING)
            continue;
        if (!first)
            kap_buf_adds(b, ", ");
        kap_lnode_format(b, n->args[i]);
        first = false;
    }
    kap_buf_addf(b, " %s missing, values in scope are [", nmissing > 1 ? "are" : "is");
    add_names_in_scope(b, l, n, types);
    kap_buf_addc(b, ']');
}

/* Appends the message for a call whose argument types match no signature. */
static void explain_signature(struct kap_buf *b, const struct kap_lnode *n, const enum kap_type *types)
{
    kap_buf_addf(b, "Cannot call function \"%s\" with args (", n->fn->name);
    for (size_t i = 0; i < n->nargs; i++) {
        if (i > 0)
            kap_buf_addc(b, ',');
        kap_lnode_format(b, n->args[i]);
        kap_buf_addf(b, ": %s", kap_type_name(types[i]));
    }
    kap_buf_adds(b, "), available signatures are ");
    kap_lambda_fn_signatures(b, n->fn);
    kap_buf_addc(b, '.');
}

static void explain_call(struct kap_buf *b, const struct kap_lambda *l, const struct kap_lnode *n,
                         const enum kap_type *types)
{
    size_t nmissing = 0;
    for (size_t i = 0; i < n->nargs; i++)
        nmissing += types[i] == KAP_MISSING;
    if (nmissing > 0)
        explain_missing(b, l, n, types, nmissing);
    else
        explain_signature(b, n, types);
}

static struct result specialise_call(struct spec_ctx *x, const struct kap_lnode *n)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    if (!n->fn && !n->extra) {
        kap_buf_addf(&b, "undefined function: \"%.*s\"", KAP_STR_ARG(n->e->name));
        return make_type_error(x, n, &b);
    }
    if (n->fn && n->nargs > KAP_LAMBDA_ARGS) {
        kap_buf_addf(&b, "too many arguments provided: \"%s\" takes at most %d", n->fn->name, KAP_LAMBDA_ARGS);
        return make_type_error(x, n, &b);
    }
    enum kap_type types[KAP_LAMBDA_ARGS] = { KAP_MISSING };
    const struct kap_code **args = KAP_ARENA_ARRAY(x->spec->arena, const struct kap_code *, n->nargs);
    for (size_t i = 0; i < n->nargs; i++) {
        const struct result arg = specialise(x, n->args[i]);
        if (arg.error)
            return arg;
        types[i] = (enum kap_type)arg.type;
        args[i] = arg.code;
    }
    const int type = n->extra ? (int)n->extra->type : kap_lambda_fn_result(n->fn, types, n->nargs);
    if (type < 0) {
        explain_call(&b, x->l, n, types);
        return make_type_error(x, n, &b);
    }
    struct kap_code *c = new_code(x, n, (enum kap_type)type);
    c->args = args;
    c->nargs = n->nargs;
    c->math = n->fn ? n->fn->math : NULL;
    c->math2 = n->fn ? n->fn->math2 : NULL;
    select_call_function(c);
    x->nfallible += n->fn && !c->math && !c->math2 && !(n->fn->flags & (KAP_FN_NEVER_FAILS | KAP_FN_CHOICE));
    return (struct result){ .type = type, .code = c };
}

/* Generates the code for the subtree `n`. */
static struct result specialise(struct spec_ctx *x, const struct kap_lnode *n)
{
    switch (n->e->kind) {
    case KAP_EXPR_LITERAL: return make_leaf(x, n, n->e->value.type);
    case KAP_EXPR_REFERENCE: return make_leaf(x, n, (enum kap_type)x->spec->types[n->slot]);
    case KAP_EXPR_UNARY: return n->e->op == KAP_OP_NOT ? specialise_not(x, n) : specialise_minus(x, n);
    case KAP_EXPR_BINARY: return specialise_binary(x, n);
    default: /* check.c accepts no other kind than a call here. */ return specialise_call(x, n);
    }
}

void kap_lambda_specialise(const struct kap_lambda *l, struct kap_spec *spec)
{
    kap_arena_reset(spec->arena);
    struct spec_ctx x = { .l = l, .spec = spec };
    const struct result root = specialise(&x, l->root);
    spec->root = root.code;
    spec->error = root.error;
    spec->type = root.error ? KAP_MISSING : (enum kap_type)root.type;
    kap_spec_analyse(spec);
}

struct kap_value kap_code_value(const struct kap_code *c, struct kap_run *r)
{
    struct kap_value v = { .type = c->type };
    if (c->slot >= 0) {
        kap_value_set(&v, r->values[c->slot]);
        return v;
    }
    switch (c->type) {
    case KAP_FLOAT: v.f = c->eval.f(c, r); break;
    case KAP_INT:
    case KAP_TIME:
    case KAP_DURATION: v.i = c->eval.i(c, r); break;
    case KAP_BOOL: v.b = c->eval.b(c, r); break;
    case KAP_STRING: v.s = c->eval.s(c, r); break;
    case KAP_REGEX: v.re = c->eval.re(c, r); break;
    /* There is no value to compute. Functions that accept a missing argument check only its type. */
    case KAP_MISSING: break;
    }
    return v;
}
