/* The first step of compiling a lambda expression (internal.h): kap_lambda_check() builds the "checked tree", which has
 * a struct kap_lnode for each node of the syntax tree, with what is known about it without data. Each field reference
 * and constant gets a slot, which is its index in the lambda's array of values, and function names are looked up.
 * Operators whose operand types are wrong regardless of the data are rejected, as Kapacitor 1.5.7 does when a task is
 * enabled. Unknown functions and all other type errors are left to specialise.c.
 *
 * internal.h declares that function and two helpers for error messages. kap_lnode_format() appends the text of a node,
 * and kap_lnode_add_error_prefix() says in which arguments of the enclosing calls the node is. */
#include "base/containers/buf.h"
#include "base/memory/mem.h"
#include "base/numbers/number.h"
#include "base/time/duration.h"
#include "lang/lambda/internal.h"

struct checker {
    struct kap_lambda *l;
    struct kap_error *err;
    int depth;
};

static enum kap_status check_expr(struct checker *ck, const struct kap_expr *e, struct kap_lnode **ret);

/* Returns the slot of the reference `name`, and adds the reference if it is new. */
static int get_ref_slot(struct kap_lambda *l, struct kap_str name)
{
    const struct kap_sym *sym = kap_sym(name);
    for (size_t i = 0; i < l->nrefs; i++)
        if (l->refs[i].name == sym)
            return (int)i;
    KAP_GROW(l->refs, l->refs_cap, l->nrefs + 1);
    l->refs[l->nrefs] = (struct kap_ref){ .name = sym, .is_time = kap_str_is(name, "time") };
    return (int)l->nrefs++;
}

/* Adds a constant and returns its provisional slot, counted from 0. The constants belong after the references, whose
 * number is not known yet, so shift_constants() corrects the slots later. */
static int add_constant(struct kap_lambda *l, struct kap_value v)
{
    KAP_GROW(l->values, l->values_cap, l->nvalues + 1);
    l->values[l->nvalues] = v;
    return (int)l->nvalues++;
}

static enum kap_status check_literal(struct checker *ck, struct kap_lnode *n)
{
    struct kap_value v = n->e->value;
    if (v.type == KAP_REGEX) {
        struct kap_regex *re = NULL;
        if (v.re)
            re = kap_regex_ref(v.re);
        else
            KAP_TRY(kap_regex_new(n->e->regex, &re, ck->err));
        v.re = re; /* kap_lambda_free() releases this reference. */
    }
    n->slot = add_constant(ck->l, v);
    n->const_type = (int)v.type;
    return KAP_OK;
}

/* Checks an operand or argument, and links it to `parent`. `arg` is the position of an argument, counted from 1. For an
 * operand it is 0, and `what` names the operand in the error message. */
static enum kap_status check_child(struct checker *ck, const struct kap_lnode *parent, const struct kap_expr *e,
                                   struct kap_lnode **ret, const char *what, int arg)
{
    struct kap_lnode *child;
    if (check_expr(ck, e, &child) != KAP_OK)
        return arg ? kap_wrap(ck->err, "Failed to handle %d argument", arg)
                   : kap_wrap(ck->err, "Failed to handle %s", what);
    child->parent = parent;
    child->arg = arg;
    *ret = child;
    return KAP_OK;
}

static enum kap_status check_unary(struct checker *ck, struct kap_lnode *n)
{
    KAP_TRY(check_child(ck, n, n->e->left, &n->left, "node", 0));
    n->const_type = n->e->op == KAP_OP_NOT ? (int)KAP_BOOL : n->left->const_type;
    n->is_dynamic = n->const_type == KAP_TYPE_NONE && n->left->is_dynamic;
    return KAP_OK;
}

/* Checks a binary operator and infers its result type if possible. Fails if the types of both operands are independent
 * of the data and the operator does not exist for them. */
static enum kap_status check_binary(struct checker *ck, struct kap_lnode *n)
{
    const enum kap_op op = n->e->op;
    KAP_TRY(check_child(ck, n, n->e->left, &n->left, "left node", 0));
    KAP_TRY(check_child(ck, n, n->e->right, &n->right, "right node", 0));
    const struct kap_operator_rule *rule = kap_operator_rule_find(op, n->left->const_type, n->right->const_type);
    if (!kap_op_is_math(op))
        n->const_type = KAP_BOOL;
    else if (rule)
        n->const_type = (int)rule->ret;
    n->is_dynamic = n->const_type == KAP_TYPE_NONE && (n->left->is_dynamic || n->right->is_dynamic);
    if (n->left->is_dynamic || n->right->is_dynamic || rule)
        return KAP_OK;
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    kap_op_explain_mismatch(&text, op, n->left->const_type, n->right->const_type);
    return kap_fail(ck->err, KAP_EINVAL, "%s", kap_buf_str(&text).p);
}

static const struct kap_lambda_extra *find_extra_function(const struct kap_lambda_extra *extra, struct kap_str name)
{
    for (; extra && extra->name; extra++)
        if (kap_str_is(name, extra->name))
            return extra;
    return NULL;
}

/* Looks up the function, notes whether it makes the lambda impure or stateful, and checks the arguments. */
static enum kap_status check_call(struct checker *ck, struct kap_lnode *n)
{
    n->is_dynamic = true;
    /* In a call without arguments, a function that the caller supplied hides a built-in one, as duration() does in
     * match expressions. */
    n->extra = n->e->nargs == 0 ? find_extra_function(ck->l->extra, n->e->name) : NULL;
    if (n->extra)
        ck->l->pure = false;
    else
        n->fn = kap_lambda_fn_find(n->e->name);
    if (n->fn && n->fn->flags & (KAP_FN_STATE | KAP_FN_IMPURE)) {
        ck->l->pure = false;
        ck->l->stateful |= (n->fn->flags & KAP_FN_STATE) != 0;
    }
    n->nargs = n->e->nargs;
    n->args = KAP_ARENA_ARRAY(ck->l->arena, struct kap_lnode *, n->nargs);
    for (size_t i = 0; i < n->nargs; i++)
        KAP_TRY(check_child(ck, n, n->e->args[i], &n->args[i], "", (int)i + 1));
    return KAP_OK;
}

static enum kap_status check_kind(struct checker *ck, struct kap_lnode *n)
{
    switch (n->e->kind) {
    case KAP_EXPR_LITERAL: return check_literal(ck, n);
    case KAP_EXPR_REFERENCE:
        n->slot = get_ref_slot(ck->l, n->e->name);
        n->is_dynamic = true;
        return KAP_OK;
    case KAP_EXPR_UNARY: return check_unary(ck, n);
    case KAP_EXPR_BINARY: return check_binary(ck, n);
    case KAP_EXPR_CALL: return check_call(ck, n);
    case KAP_EXPR_STAR:
    case KAP_EXPR_LIST:
        return kap_fail(ck->err, KAP_EINVAL, "Given node type is not valid evaluation node: *ast.%sNode",
                        n->e->kind == KAP_EXPR_STAR ? "Star" : "List");
    case KAP_EXPR_LAMBDA:
    case KAP_EXPR_IDENTIFIER:
    case KAP_EXPR_CHAIN: break;
    }
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    kap_expr_format(&text, n->e);
    return kap_fail(ck->err, KAP_EINVAL, "%s cannot be used in a lambda expression", kap_buf_str(&text).p);
}

/* Builds the checked tree for `e` in the lambda's arena. */
static enum kap_status check_expr(struct checker *ck, const struct kap_expr *e, struct kap_lnode **ret)
{
    if (e->kind == KAP_EXPR_LAMBDA) /* This is the value of a variable that holds a lambda. */
        return check_expr(ck, e->left, ret);
    struct kap_lnode *n = KAP_ARENA_NEW(ck->l->arena, struct kap_lnode);
    n->e = e;
    n->slot = -1;
    n->const_type = KAP_TYPE_NONE;
    KAP_TRY(check_kind(ck, n));
    *ret = n;
    return KAP_OK;
}

/* Adds `by` to the slot of every constant in the tree. */
static void shift_constants(struct kap_lnode *n, int by)
{
    if (!n)
        return;
    if (n->e->kind == KAP_EXPR_LITERAL)
        n->slot += by;
    shift_constants(n->left, by);
    shift_constants(n->right, by);
    for (size_t i = 0; i < n->nargs; i++)
        shift_constants(n->args[i], by);
}

/* Builds the final array of values, with the references before the constants, and the list of referenced names other
 * than "time". */
static void lay_out_values(struct kap_lambda *l)
{
    struct kap_value *values = KAP_ARRAY(struct kap_value, l->nrefs + l->nvalues + 1);
    if (l->nvalues)
        memcpy(values + l->nrefs, l->values, l->nvalues * sizeof *values);
    kap_free(l->values);
    l->values = values;
    l->nvalues += l->nrefs;
    l->values_cap = l->nvalues;
    /* Release unused capacity, as there may be thousands of idle tasks. */
    l->refs = kap_realloc(l->refs, l->nrefs * sizeof *l->refs);
    l->refs_cap = l->nrefs;
    l->value_ptrs = KAP_ARENA_ARRAY(l->arena, const struct kap_value *, l->nvalues);
    for (size_t i = 0; i < l->nvalues; i++)
        l->value_ptrs[i] = &values[i];
    shift_constants(l->root, (int)l->nrefs);
    l->names = KAP_ARENA_ARRAY(l->arena, const struct kap_sym *, l->nrefs);
    for (size_t i = 0; i < l->nrefs; i++) {
        if (l->refs[i].is_time)
            l->pure = false;
        else
            l->names[l->nnames++] = l->refs[i].name;
    }
}

enum kap_status kap_lambda_check(struct kap_lambda *l, struct kap_error *err)
{
    struct kap_error own = { 0 };
    struct checker ck = { .l = l, .err = err ? err : &own };
    KAP_TRY(check_expr(&ck, l->expr, &l->root));
    lay_out_values(l);
    return KAP_OK;
}

/* --- Text of a node in error messages, as Kapacitor 1.5.7 prints it --- */

static void format_literal(struct kap_buf *b, const struct kap_expr *e)
{
    switch (e->value.type) {
    case KAP_FLOAT: kap_number_format(b, e->value.f, 'g', -1); return;
    case KAP_INT: kap_number_i64(b, e->value.i); return;
    case KAP_BOOL: kap_buf_adds(b, e->value.b ? "true" : "false"); return;
    case KAP_DURATION: kap_duration_format_go(b, e->value.i); return;
    case KAP_STRING: kap_buf_add(b, e->value.s); return;
    case KAP_REGEX: kap_buf_add(b, e->text.n ? e->text : e->regex); return;
    case KAP_TIME:
    case KAP_MISSING: return;
    }
}

void kap_lnode_format(struct kap_buf *b, const struct kap_lnode *n)
{
    const struct kap_expr *e = n->e;
    if (e->kind == KAP_EXPR_LITERAL) {
        format_literal(b, e);
    } else if (e->kind == KAP_EXPR_REFERENCE) {
        kap_buf_addf(b, "\"%.*s\"", KAP_STR_ARG(e->name));
    } else if (e->kind == KAP_EXPR_UNARY) {
        kap_buf_adds(b, kap_op_text(e->op));
        kap_lnode_format(b, n->left);
    } else if (e->kind == KAP_EXPR_BINARY) {
        kap_lnode_format(b, n->left);
        kap_buf_addf(b, " %s ", kap_op_text(e->op));
        kap_lnode_format(b, n->right);
    } else {
        kap_buf_addf(b, "%.*s(", KAP_STR_ARG(e->name));
        for (size_t i = 0; i < n->nargs; i++) {
            if (i > 0)
                kap_buf_adds(b, ", ");
            kap_lnode_format(b, n->args[i]);
        }
        kap_buf_addc(b, ')');
    }
}

void kap_lnode_add_error_prefix(struct kap_buf *b, const struct kap_lnode *n)
{
    int args[KAP_LAMBDA_DEPTH];
    int count = 0;
    for (; n && count < KAP_LAMBDA_DEPTH; n = n->parent)
        if (n->arg)
            args[count++] = n->arg;
    while (count > 0)
        kap_buf_addf(b, "Failed to handle %d argument: ", args[--count]);
}
