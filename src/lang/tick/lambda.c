/* Expressions for nodes: copies of the script's, with the values of vars put in. */
#include "base/buf.h"
#include "base/mem.h"
#include "lang/lambda/lambda.h"
#include "lang/lambda/regex.h"
#include "lang/tick/eval.h"

/* Larger lambdas are made by programs, or by vars of vars: what is wrong in them shows when the task is enabled. */
enum { MAX_PRECHECKED_NODES = 20000 };
enum { MAX_TEXT_BYTES = 16 << 20 }; /* of all texts that are computed, or put into expressions */

static enum kap_status fail_not_literal(struct eval *x, const struct kap_arg *a)
{
    KAP_AUTO_BUF struct kap_buf shown = { 0 };
    if (a->kind == KAP_ARG_NODE)
        kap_graph_add_type_name(&shown, a->node->type);
    else
        kap_buf_adds(&shown, "function");
    return kap_fail(x->err, KAP_EINVAL, "unsupported literal type %s", shown.p);
}

static enum kap_status fail_too_big(struct eval *x)
{
    return kap_fail(x->err, KAP_ELIMIT, "lambda expression has more than %d parts with all its vars put in",
                    KAP_TICK_LAMBDA_NODES);
}

enum kap_status kap_eval_count_text(struct eval *x, struct kap_str text)
{
    x->text_bytes += text.n;
    return x->text_bytes <= MAX_TEXT_BYTES
               ? KAP_OK
               : kap_fail(x->err, KAP_ELIMIT, "the script makes more than %d bytes of text", MAX_TEXT_BYTES);
}

static enum kap_status substitute_var(struct eval *x, struct kap_arena *to, const struct kap_expr *at, size_t *nodes,
                                      struct kap_expr **ret)
{
    struct value v = { 0 };
    KAP_TRY(kap_eval_look_up(x, at->name, at, &v));
    struct kap_expr *e;
    if (v.arg.kind == KAP_ARG_VALUE) {
        if (v.arg.value.type == KAP_STRING)
            KAP_TRY(kap_eval_count_text(x, v.arg.value.s));
        e = kap_expr_literal(to, v.arg.value);
    } else if (v.arg.kind == KAP_ARG_LAMBDA) {
        e = KAP_ARENA_NEW(to, struct kap_expr);
        *e = *v.arg.lambda;
        e->parens = e->kind == KAP_EXPR_BINARY;
        *nodes += v.nnodes;
    } else if (v.arg.kind == KAP_ARG_STAR || v.arg.kind == KAP_ARG_LIST) { /* refused where it is compiled */
        e = KAP_ARENA_NEW(to, struct kap_expr);
        e->kind = v.arg.kind == KAP_ARG_STAR ? KAP_EXPR_STAR : KAP_EXPR_LIST;
    } else {
        return fail_not_literal(x, &v.arg);
    }
    e->line = at->line;
    e->character = at->character;
    e->depth = KAP_MAX(e->depth, 1);
    *ret = e;
    return KAP_OK;
}

static struct kap_str copy_str(struct kap_arena *to, struct kap_str s)
{
    return s.n ? kap_arena_str(to, s) : s;
}

static void unref_regex(void *re)
{
    kap_regex_unref(re);
}

/* The graph outlives the script. */
void kap_eval_own_regex(struct eval *x, struct kap_value v)
{
    if (v.type == KAP_REGEX && v.re)
        kap_graph_own(x->graph, kap_regex_ref(v.re), unref_regex);
}

static void detach_from_script(struct eval *x, struct kap_arena *to, struct kap_expr *e)
{
    if (e->kind == KAP_EXPR_LITERAL) {
        kap_eval_own_regex(x, e->value);
        if (e->value.type == KAP_STRING)
            e->value.s = copy_str(to, e->value.s);
        e->regex = copy_str(to, e->regex);
        e->text = copy_str(to, e->text);
    } else {
        e->name = copy_str(to, e->name);
    }
}

/* `to`: what the copy is made in. */
static enum kap_status resolve_expr(struct eval *x, struct kap_arena *to, const struct kap_expr *e, size_t *nodes,
                                    struct kap_expr **ret)
{
    if (++*nodes > KAP_TICK_LAMBDA_NODES)
        return fail_too_big(x);
    if (e->kind == KAP_EXPR_IDENTIFIER)
        return substitute_var(x, to, e, nodes, ret);
    if (e->kind == KAP_EXPR_CHAIN || e->kind == KAP_EXPR_LAMBDA)
        return kap_fail(x->err, KAP_EINVAL, "line %d char %d: not allowed in an expression", e->line, e->character);
    struct kap_expr *copy = KAP_ARENA_NEW(to, struct kap_expr);
    *copy = *e;
    detach_from_script(x, to, copy);
    copy->comment = NULL;
    copy->depth = 1;
    *ret = copy;
    if (e->kind == KAP_EXPR_LITERAL)
        return KAP_OK;
    if (e->left) {
        KAP_TRY(resolve_expr(x, to, e->left, nodes, &copy->left));
        copy->depth = KAP_MAX(copy->depth, copy->left->depth + 1);
    }
    if (e->right) {
        KAP_TRY(resolve_expr(x, to, e->right, nodes, &copy->right));
        copy->depth = KAP_MAX(copy->depth, copy->right->depth + 1);
    }
    if (e->nargs > 0)
        copy->args = KAP_ARENA_ARRAY(to, struct kap_expr *, e->nargs);
    for (size_t i = 0; i < e->nargs; i++) {
        KAP_TRY(resolve_expr(x, to, e->args[i], nodes, &copy->args[i]));
        copy->depth = KAP_MAX(copy->depth, copy->args[i]->depth + 1);
    }
    return copy->depth > KAP_TICK_DEPTH || *nodes > KAP_TICK_LAMBDA_NODES ? fail_too_big(x) : KAP_OK;
}

enum kap_status kap_eval_lambda(struct eval *x, const struct kap_expr *body, const struct kap_expr *at,
                                struct value *ret)
{
    struct value v = { .arg = { .kind = KAP_ARG_LAMBDA, .at = at }, .handler = -1 };
    struct kap_expr *resolved = NULL;
    KAP_TRY(resolve_expr(x, x->graph->arena, body, &v.nnodes, &resolved));
    v.arg.lambda = resolved;
    if (v.nnodes <= MAX_PRECHECKED_NODES)
        KAP_TRY(kap_precheck_lambda(x, resolved, at ? at : resolved));
    *ret = v;
    return KAP_OK;
}

/* Outside of lambdas there are no fields: "x" was to be 'x'. */
static enum kap_status check_no_fields(struct eval *x, const struct kap_expr *e)
{
    if (e->kind == KAP_EXPR_REFERENCE)
        return kap_fail(x->err, KAP_EINVAL, "name \"%.*s\" is undefined. Names in scope: ", KAP_STR_ARG(e->name));
    if (e->kind == KAP_EXPR_LITERAL)
        return KAP_OK;
    if (e->left)
        KAP_TRY(check_no_fields(x, e->left));
    if (e->right)
        KAP_TRY(check_no_fields(x, e->right));
    for (size_t i = 0; i < e->nargs; i++)
        if (check_no_fields(x, e->args[i]) != KAP_OK)
            return kap_wrap(x->err, "Failed to handle %zu argument", i + 1);
    return KAP_OK;
}

static enum kap_status run_constant(struct eval *x, const struct kap_expr *e, struct kap_lambda *l,
                                    struct kap_value *ret)
{
    if (!kap_lambda_pure(l) && !kap_lambda_stateful(l))
        return kap_fail(x->err, KAP_EINVAL, "not a constant");
    KAP_TRY(check_no_fields(x, e));
    const struct kap_lambda_env env = { .scratch = x->draft };
    struct kap_lambda_state *state = kap_lambda_state_new(l);
    const enum kap_status st = kap_lambda_eval(l, state, &env, ret, x->err);
    kap_lambda_state_free(state);
    return st;
}

/* Operators and functions on constants: the lambda compiler does the work. */
enum kap_status kap_eval_constant(struct eval *x, const struct kap_expr *e, struct value *ret)
{
    size_t nodes = 0;
    struct kap_expr *resolved = NULL;
    struct kap_lambda *l = NULL;
    struct kap_value v = { 0 };
    KAP_TRY(resolve_expr(x, x->draft, e, &nodes, &resolved));
    KAP_TRY(kap_lambda_new(resolved, NULL, &l, x->err));
    const enum kap_status st = run_constant(x, resolved, l, &v);
    kap_lambda_free(l);
    if (st != KAP_OK)
        return st;
    if (v.type == KAP_STRING) {
        KAP_TRY(kap_eval_count_text(x, v.s));
        v.s = kap_arena_str(x->draft, v.s);
    }
    *ret = wrap_value(v, e);
    return KAP_OK;
}
