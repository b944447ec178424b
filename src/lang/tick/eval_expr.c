/* Evaluates the expressions of a TICKscript while its graph is built: names, operators, lists, function calls, and
 * chains of method calls such as stream|from().measurement('cpu'). One method call with its operator is a "link" of the
 * chain, and is applied to the graph by kap_bind_call(). Error texts follow Kapacitor 1.5.7. Temporary results are in
 * the graph's "draft" arena, which a running task does not need.
 *
 * eval.h declares the entry points. kap_eval_expr() evaluates an expression, but returns a bare name as it is, and
 * kap_eval_look_up() finds the value of such a name. kap_eval_arg() does both for an argument, where time() is the only
 * function that may be called directly. */
#include "lang/tick/eval.h"

#include "base/containers/buf.h"
#include "base/memory/mem.h"
#include "base/numbers/number.h"
#include "base/time/duration.h"
#include "lang/lambda/functions.h"
#include "lang/tick/ast.h"

#include <stdio.h>

/* --- Names --- */

static int compare_names(const void *a, const void *b)
{
    const struct kap_str *x = a, *y = b;
    return kap_str_cmp(*x, *y);
}

/* Fails for an undefined name. The message lists the names in scope, and the hint suggests the most similar one. */
static enum kap_status fail_undefined_name(struct eval *x, struct kap_str name, const struct kap_expr *at)
{
    const size_t n = kap_map_len(x->scope) + 1; /* One more for the function time(). */
    KAP_AUTO_FREE struct kap_str *names = KAP_ARRAY(struct kap_str, n);
    KAP_AUTO_FREE const char **terminated = KAP_ARRAY(const char *, n);
    size_t i = 0, found = 0;
    while (kap_map_next(x->scope, &i, &names[found], NULL))
        found++;
    names[found] = KAP_STR("time");
    qsort(names, n, sizeof *names, compare_names);
    KAP_AUTO_BUF struct kap_buf list = { .max = 1024 };
    for (i = 0; i < n; i++) {
        terminated[i] = kap_arena_str(x->draft, names[i]).p;
        kap_buf_addf(&list, "%s%s", i ? "," : "", terminated[i]);
    }
    set_hint_position(x, at);
    const int k = kap_closest(kap_arena_str(x->draft, name).p, terminated, n);
    if (k >= 0)
        (void)snprintf(x->hint->text, sizeof x->hint->text, "did you mean %s?", terminated[k]);
    return kap_fail(x->err, KAP_EINVAL, "name \"%.*s\" is undefined. Names in scope: %s", KAP_STR_ARG(name), list.p);
}

enum kap_status kap_eval_look_up(struct eval *x, struct kap_str name, const struct kap_expr *at, struct value *ret)
{
    const struct value *v = kap_map_get(x->scope, name);
    if (!v)
        return fail_undefined_name(x, name, at);
    *ret = *v;
    ret->arg.at = at;
    return KAP_OK;
}

/* Evaluates an expression, and looks the result up if it is a bare name. */
static enum kap_status eval_value(struct eval *x, const struct kap_expr *e, struct value *ret)
{
    KAP_TRY(kap_eval_expr(x, e, ret));
    return ret->is_name ? kap_eval_look_up(x, ret->name, e, ret) : KAP_OK;
}

/* --- Operators and lists --- */

/* Appends a value for an error message, as Go's %v prints it. */
static void format_go_value(struct kap_buf *b, const struct kap_arg *a)
{
    if (a->kind != KAP_ARG_VALUE) {
        kap_buf_adds(b, a->kind == KAP_ARG_NODE     ? a->node->name
                        : a->kind == KAP_ARG_LAMBDA ? "a lambda expression"
                        : a->kind == KAP_ARG_LIST   ? "a list"
                        : a->kind == KAP_ARG_FIELD  ? "a field reference"
                                                    : "*");
        return;
    }
    switch (a->value.type) {
    case KAP_INT: kap_number_i64(b, a->value.i); break;
    case KAP_FLOAT: kap_number_format(b, a->value.f, 'g', -1); break;
    case KAP_BOOL: kap_buf_adds(b, a->value.b ? "true" : "false"); break;
    case KAP_DURATION: kap_duration_format_go(b, a->value.i); break;
    case KAP_STRING: kap_buf_add(b, a->value.s); break;
    case KAP_REGEX: kap_buf_add(b, kap_regex_pattern(a->value.re)); break;
    default: kap_buf_adds(b, kap_type_name(a->value.type));
    }
}

static enum kap_status eval_unary(struct eval *x, const struct kap_expr *e, struct value *ret)
{
    struct value v;
    KAP_TRY(eval_value(x, e->left, &v));
    const enum kap_type type = v.arg.kind == KAP_ARG_VALUE ? v.arg.value.type : KAP_MISSING;
    if (e->op == KAP_OP_NOT && type == KAP_BOOL) {
        v.arg.value.b = !v.arg.value.b;
    } else if (e->op == KAP_OP_NEG && type == KAP_FLOAT) {
        v.arg.value.f = -v.arg.value.f;
    } else if (e->op == KAP_OP_NEG && (type == KAP_INT || type == KAP_DURATION)) {
        v.arg.value.i = (int64_t)(0 - (uint64_t)v.arg.value.i);
    } else {
        KAP_AUTO_BUF struct kap_buf shown = { .max = 256 };
        format_go_value(&shown, &v.arg);
        return kap_fail(x->err, KAP_EINVAL, "line %d char %d: invalid arugument to '%s' %s", e->line, e->character,
                        kap_op_text(e->op), shown.p ? shown.p : "");
    }
    v.arg.at = e;
    *ret = v;
    return KAP_OK;
}

static enum kap_status eval_list(struct eval *x, const struct kap_expr *e, struct value *ret)
{
    struct kap_arg *list = KAP_ARENA_ARRAY(x->draft, struct kap_arg, e->nargs);
    size_t nodes = 0; /* The total size is limited, as lists made of other lists can double with each variable. */
    for (size_t i = 0; i < e->nargs; i++) {
        struct value v = { 0 };
        KAP_TRY(eval_value(x, e->args[i], &v));
        list[i] = v.arg;
        nodes += 1 + v.nnodes;
        if (nodes > KAP_TICK_LAMBDA_NODES)
            return kap_fail(x->err, KAP_ELIMIT, "list has more than %d parts with all its vars put in",
                            KAP_TICK_LAMBDA_NODES);
    }
    *ret = (struct value){ .arg = { .kind = KAP_ARG_LIST, .list = list, .nlist = e->nargs, .at = e },
                           .handler = -1,
                           .nnodes = nodes };
    return KAP_OK;
}

/* --- Calls and chains --- */

static enum kap_status eval_args(struct eval *x, const struct kap_expr *call, const struct kap_arg **ret, size_t *n);

static enum kap_status fail_unknown_function(struct eval *x, const struct kap_expr *e)
{
    set_hint_position(x, e);
    return kap_fail(x->err, KAP_EINVAL, "line %d char %d: no global function \"%.*s\" defined", e->line, e->character,
                    KAP_STR_ARG(e->name));
}

enum kap_status kap_eval_arg(struct eval *x, const struct kap_expr *e, struct value *ret)
{
    const struct kap_arg *args;
    size_t n;
    if (e->kind != KAP_EXPR_CALL || kap_str_is(e->name, "time"))
        return eval_value(x, e, ret);
    KAP_TRY(eval_args(x, e, &args, &n));
    return fail_unknown_function(x, e);
}

/* Evaluates the arguments of a call into the draft arena. A list that is the only argument is replaced by its items. */
static enum kap_status eval_args(struct eval *x, const struct kap_expr *call, const struct kap_arg **ret, size_t *n)
{
    struct kap_arg *args = KAP_ARENA_ARRAY(x->draft, struct kap_arg, call->nargs);
    for (size_t i = 0; i < call->nargs; i++) {
        struct value v;
        KAP_TRY(kap_eval_arg(x, call->args[i], &v));
        args[i] = v.arg;
    }
    const bool one_list = call->nargs == 1 && args[0].kind == KAP_ARG_LIST;
    *ret = one_list ? args[0].list : args;
    *n = one_list ? args[0].nlist : call->nargs;
    return KAP_OK;
}

/* Evaluates time(interval) or time(interval, offset), an argument of groupBy(). */
static enum kap_status eval_time(struct eval *x, const struct kap_expr *e, struct value *ret)
{
    const struct kap_arg *args;
    size_t n;
    KAP_TRY(eval_args(x, e, &args, &n));
    for (size_t i = 0; i < n || i == 0; i++) {
        if (i >= n || i > 1 || args[i].kind != KAP_ARG_VALUE || args[i].value.type != KAP_DURATION) {
            return kap_fail(
                x->err, KAP_EINVAL,
                "line %d char %d: error calling func \"time\" on obj <nil>: it wants a duration and, if need "
                "be, an offset",
                e->line, e->character);
        }
    }
    struct value v = { .arg = { .kind = KAP_ARG_TIME, .value = args[0].value, .at = e }, .handler = -1 };
    v.arg.offset_ns = n > 1 ? args[1].value.i : 0;
    *ret = v;
    return KAP_OK;
}

/* Evaluates a call that is not a method: time(), or a function of lambda expressions with constant arguments. */
static enum kap_status eval_function(struct eval *x, const struct kap_expr *e, struct value *ret)
{
    if (kap_str_is(e->name, "time"))
        return eval_time(x, e, ret);
    const struct kap_arg *args;
    size_t n;
    KAP_TRY(eval_args(x, e, &args, &n));
    if (kap_eval_constant(x, e, ret) == KAP_OK)
        return KAP_OK;
    if (!kap_lambda_fn_find(e->name) || kap_map_get(x->scope, e->name))
        return fail_unknown_function(x, e);
    const enum kap_status st = x->err->status;
    (void)kap_wrap(x->err, "line %d char %d", e->line, e->character);
    return st;
}

/* Evaluates `node.property` without parentheses, which yields the property's current value. */
static enum kap_status read_property(struct eval *x, const struct kap_expr *link, const struct value *on,
                                     struct value *ret)
{
    const struct kap_graph_node *n = on->arg.node;
    const struct kap_prop *p = kap_bind_find(n->type->props, link->right->name);
    const void *m = p ? (const char *)n->config + p->offset : NULL;
    switch (p ? p->kind : KAP_PROP_END) {
    case KAP_PROP_INT: *ret = wrap_value(kap_value_i(*(const int64_t *)m), link); return KAP_OK;
    case KAP_PROP_DURATION: *ret = wrap_value(kap_value_dur(*(const int64_t *)m), link); return KAP_OK;
    case KAP_PROP_FLOAT: *ret = wrap_value(kap_value_f(*(const double *)m), link); return KAP_OK;
    case KAP_PROP_STRING: *ret = wrap_value(kap_value_s(*(const struct kap_str *)m), link); return KAP_OK;
    case KAP_PROP_BOOL:
    case KAP_PROP_FLAG: *ret = wrap_value(kap_value_b(*(const bool *)m), link); return KAP_OK;
    default: break;
    }
    KAP_AUTO_BUF struct kap_buf shown = { 0 };
    kap_graph_add_type_name(&shown, n->type);
    set_hint_position(x, link->right);
    (void)snprintf(x->hint->text, sizeof x->hint->text, "methods are called with parentheses: %s%.*s(..)",
                   kap_op_text(link->op), KAP_STR_ARG(link->right->name));
    return kap_fail(x->err, KAP_EINVAL, "line %d char %d: object %s has no property %.*s", link->line, link->character,
                    shown.p, KAP_STR_ARG(link->right->name));
}

/* Applies one link of a chain to the node in `v`, and replaces `v` by the result. */
static enum kap_status eval_link(struct eval *x, const struct kap_expr *link, struct value *v)
{
    const struct kap_expr *right = link->right;
    const struct kap_arg *args = NULL;
    size_t nargs = 0;
    if (right->kind == KAP_EXPR_CALL)
        KAP_TRY(eval_args(x, right, &args, &nargs));
    if (v->is_name)
        KAP_TRY(kap_eval_look_up(x, v->name, link->left, v));
    if (v->arg.kind != KAP_ARG_NODE) {
        set_hint_position(x, right);
        (void)snprintf(x->hint->text, sizeof x->hint->text, "only nodes have methods");
        return kap_fail(x->err, KAP_EINVAL, "line %d char %d: cannot get properties of non pointer value", right->line,
                        right->character);
    }
    if (right->kind != KAP_EXPR_CALL)
        return read_property(x, link, v, v);
    const struct kap_bind_call call = { .op = link->op,
                                        .name = right->name,
                                        .args = args,
                                        .nargs = nargs,
                                        .line = right->line,
                                        .character = right->character };
    struct kap_bind_target target = { v->arg.node, v->handler };
    const enum kap_status st = kap_bind_call(target, &call, &target, x->hint->text, x->err);
    if (st != KAP_OK) {
        set_hint_position(x, right);
        return st;
    }
    KAP_TRY(kap_precheck_call(x, &call, &target));
    *v = (struct value){ .arg = { .kind = KAP_ARG_NODE, .node = target.node, .at = link }, .handler = target.handler };
    return KAP_OK;
}

/* Evaluates a chain's start that is a call, as in f(..)|g(). No function returns a node, so this only evaluates the
 * arguments and yields a placeholder, for which eval_link() then reports the error. */
static enum kap_status eval_call_at_chain_start(struct eval *x, const struct kap_expr *call, struct value *ret)
{
    const struct kap_arg *args;
    size_t n;
    *ret = (struct value){ .arg = { .kind = KAP_ARG_VALUE, .at = call }, .handler = -1 };
    return eval_args(x, call, &args, &n);
}

static enum kap_status eval_chain(struct eval *x, const struct kap_expr *e, struct value *ret)
{
    size_t n;
    KAP_AUTO_FREE const struct kap_expr **links = kap_tick_list_links(e, &n);
    const struct kap_expr *base = links[0]->left;
    if (base->kind == KAP_EXPR_CALL)
        KAP_TRY(eval_call_at_chain_start(x, base, ret));
    else
        KAP_TRY(kap_eval_expr(x, base, ret));
    for (size_t i = 0; i < n; i++)
        KAP_TRY(eval_link(x, links[i], ret));
    return KAP_OK;
}

enum kap_status kap_eval_expr(struct eval *x, const struct kap_expr *e, struct value *ret)
{
    switch (e->kind) {
    case KAP_EXPR_LITERAL:
        kap_eval_own_regex(x, e->value);
        *ret = wrap_value(e->value, e);
        if (e->value.type == KAP_STRING) /* Copy the string, as the draft arena may outlive the parsed script. */
            ret->arg.value.s = kap_arena_str(x->draft, e->value.s);
        return KAP_OK;
    case KAP_EXPR_STAR: *ret = (struct value){ .arg = { .kind = KAP_ARG_STAR, .at = e }, .handler = -1 }; return KAP_OK;
    case KAP_EXPR_REFERENCE:
        *ret = (struct value){ .arg = { .kind = KAP_ARG_FIELD, .at = e }, .handler = -1 };
        return KAP_OK;
    case KAP_EXPR_IDENTIFIER: *ret = (struct value){ .is_name = true, .name = e->name, .handler = -1 }; return KAP_OK;
    case KAP_EXPR_UNARY: return eval_unary(x, e, ret);
    case KAP_EXPR_BINARY: return kap_eval_constant(x, e, ret);
    case KAP_EXPR_CALL: return eval_function(x, e, ret);
    case KAP_EXPR_LAMBDA: return kap_eval_lambda(x, e->left, e, ret);
    case KAP_EXPR_LIST: return eval_list(x, e, ret);
    case KAP_EXPR_CHAIN: return eval_chain(x, e, ret);
    }
    return KAP_EINTERNAL;
}
