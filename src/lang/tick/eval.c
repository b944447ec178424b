/* Implements kap_tick_eval() of tick.h, which builds a task's graph from a parsed TICKscript. It defines the root node
 * `stream` or `batch`, executes the statements in order, and checks the result. The caller may supply values for the
 * script's variables, as a task does for its template. Expressions are evaluated in eval_expr.c. */
#include "base/containers/buf.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "lang/tick/ast.h"
#include "lang/tick/eval.h"
#include "lang/tick/vars.h"

#include <stdio.h>

/* The default templates of a deadman, the alert for data that stop arriving. */
#define DEADMAN_ID "{{ .Group }}:NODE_NAME for task '{{ .TaskName }}'"
#define DEADMAN_MESSAGE \
    "{{ .ID }} is {{ if eq .Level \"OK\" }}alive{{ else }}dead{{ end }}: " \
    "{{ index .Fields \"emitted\" | printf \"%0.3f\" }} points/INTERVAL."

const struct kap_deadman kap_deadman_default = {
    .interval_ns = 10 * KAP_S,
    .id = { DEADMAN_ID, sizeof DEADMAN_ID - 1 },
    .message = { DEADMAN_MESSAGE, sizeof DEADMAN_MESSAGE - 1 },
};

/* Adds a name with a copy of `v` to the scope. */
static void define_name(struct eval *x, struct kap_str name, const struct value *v)
{
    struct value *copy = KAP_ARENA_NEW(x->draft, struct value);
    *copy = *v;
    (void)kap_map_put(x->scope, name, copy);
}

/* Joins the lines of the comment above a variable, which serve as its description. */
static struct kap_str make_description(struct eval *x, const struct kap_comment *c)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    for (size_t i = 0; c && i < c->nlines; i++) {
        if (i > 0)
            kap_buf_addc(&text, '\n');
        kap_buf_add(&text, c->lines[i]);
    }
    return kap_arena_str(x->draft, kap_buf_str(&text));
}

/* Converts a supplied variable to a value. Fails unless it `matches` the declared type, whose name is `expected`. */
static enum kap_status convert_supplied_var(struct eval *x, const struct kap_tick_var *supplied, const char *expected,
                                            bool matches, struct value *ret)
{
    if (!matches)
        return kap_fail(x->err, KAP_EINVAL, "invalid type supplied for %.*s, got %s exp %s",
                        KAP_STR_ARG(supplied->name), kap_tick_type_name(supplied->type), expected);
    struct value v = { .handler = -1 };
    KAP_TRY(kap_tick_var_value(supplied, x->graph, &v.arg, x->err));
    if (v.arg.kind == KAP_ARG_LAMBDA)
        KAP_TRY(kap_eval_lambda(x, v.arg.lambda, NULL, &v));
    *ret = v;
    return KAP_OK;
}

/* Returns the value that the caller supplied for a variable, or NULL. */
static const struct kap_tick_var *find_supplied_var(const struct eval *x, struct kap_str name)
{
    return x->opt->vars ? kap_tick_vars_find(x->opt->vars, name) : NULL;
}

/* Executes `var name = expr`. The expression is the default, which a supplied value of the same type overrides. */
static enum kap_status eval_var(struct eval *x, const struct kap_tick_stmt *s)
{
    struct value v;
    KAP_TRY(kap_eval_expr(x, s->expr, &v));
    if (kap_map_get(x->scope, s->name) || kap_str_is(s->name, "time"))
        return kap_fail(x->err, KAP_EINVAL, "attempted to redefine %.*s, vars are immutable", KAP_STR_ARG(s->name));
    if (v.is_name)
        KAP_TRY(kap_eval_look_up(x, v.name, s->expr, &v));
    enum kap_var_type type = KAP_VAR_BOOL;
    const bool is_plain = kap_tick_arg_type(&v.arg, &type);
    if (is_plain)
        kap_tick_vars_add(x->vars, s->name, make_description(x, s->comment), type, &v.arg);
    const struct kap_tick_var *g = find_supplied_var(x, s->name);
    if (g)
        KAP_TRY(convert_supplied_var(x, g, is_plain ? kap_tick_type_name(type) : "invalid type",
                                     is_plain && g->type == type, &v));
    define_name(x, s->name, &v);
    return KAP_OK;
}

/* Executes `var name type`. A value must be supplied, unless the script is evaluated as a template. */
static enum kap_status eval_typed_var(struct eval *x, const struct kap_tick_stmt *s)
{
    enum kap_var_type type;
    if (!kap_tick_type_find(s->type_name, &type))
        return kap_fail(x->err, KAP_EINVAL, "invalid var type \"%.*s\"", KAP_STR_ARG(s->type_name));
    kap_tick_vars_add(x->vars, s->name, make_description(x, s->comment), type, NULL);
    struct value v = { .handler = -1 };
    const struct kap_tick_var *g = find_supplied_var(x, s->name);
    if (g)
        KAP_TRY(convert_supplied_var(x, g, kap_tick_type_name(type), g->type == type, &v));
    else if (x->opt->is_template)
        v.arg = kap_tick_zero_value(type, x->graph);
    else
        return kap_fail(x->err, KAP_EINVAL, "missing value for var \"%.*s\".", KAP_STR_ARG(s->name));
    define_name(x, s->name, &v);
    return KAP_OK;
}

static enum kap_status eval_stmt(struct eval *x, const struct kap_tick_stmt *s)
{
    struct value unused;
    switch (s->kind) {
    case KAP_TICK_EXPR: return (s->expr->kind == KAP_EXPR_CALL ? kap_eval_arg : kap_eval_expr)(x, s->expr, &unused);
    case KAP_TICK_VAR: return eval_var(x, s);
    case KAP_TICK_TYPED: return eval_typed_var(x, s);
    case KAP_TICK_DBRP:
    case KAP_TICK_COMMENT: break;
    }
    return KAP_OK;
}

/* Checks that the regexes and lambdas among the supplied values can be parsed, even those that the script does not
 * use. */
static enum kap_status check_supplied_vars(struct eval *x)
{
    for (size_t i = 0; x->opt->vars && i < x->opt->vars->n; i++) {
        struct kap_arg unused;
        const struct kap_tick_var *v = &x->opt->vars->v[i];
        const enum kap_status st = kap_tick_var_value(v, x->graph, &unused, x->err);
        if (st != KAP_OK) {
            (void)kap_wrap(x->err, "invalid var %.*s", KAP_STR_ARG(v->name));
            return st;
        }
    }
    return KAP_OK;
}

/* Warns about supplied values for which the script has no variable. A misspelt name would silently leave the default in
 * force. */
static void warn_about_unknown_vars(struct eval *x)
{
    const struct kap_tick_vars *supplied = x->opt->vars, *declared = x->vars;
    KAP_AUTO_FREE const char **names = KAP_ARRAY(const char *, declared->n + 1);
    for (size_t i = 0; i < declared->n; i++)
        names[i] = declared->v[i].name.p; /* Strings in an arena are NUL-terminated. */
    for (size_t i = 0; supplied && x->opt->warn && i < supplied->n; i++) {
        KAP_AUTO_BUF struct kap_buf text = { 0 };
        if (kap_map_get(x->scope, supplied->v[i].name))
            continue;
        const int closest = kap_closest(supplied->v[i].name.p, names, declared->n);
        kap_buf_addf(&text, "the script has no var %s%s%s%s", supplied->v[i].name.p,
                     closest >= 0 ? ", did you mean " : "", closest >= 0 ? names[closest] : "",
                     closest >= 0 ? "?" : "");
        x->opt->warn(x->opt->warn_ctx, 1, 1, text.p);
    }
}

/* --- The whole script --- */

/* Creates the root node, and defines it under the name `stream` or `batch`. */
static enum kap_status add_source(struct eval *x, struct kap_graph_node **ret)
{
    const char *name = x->graph->type == KAP_TASK_BATCH ? "batch" : "stream";
    const struct kap_node_type *type = kap_registry_find_kind(x->opt->registry, name);
    if (!type)
        return kap_fail(x->err, KAP_EINTERNAL, "there is no node kind %s", name);
    KAP_TRY(kap_graph_add(x->graph, NULL, type, ret, x->err));
    const struct value v = { .arg = { .kind = KAP_ARG_NODE, .node = *ret }, .handler = -1 };
    define_name(x, kap_str(name), &v);
    return KAP_OK;
}

/* Adds a deadman alert to the root node, as the setting `global` of [deadman] demands for every task. */
static enum kap_status add_global_deadman(struct eval *x, struct kap_graph_node *source)
{
    const struct kap_arg args[] = {
        { .kind = KAP_ARG_VALUE, .value = kap_value_f(x->graph->deadman.threshold) },
        { .kind = KAP_ARG_VALUE, .value = kap_value_dur(x->graph->deadman.interval_ns) },
    };
    const struct kap_bind_call call = { .op = KAP_OP_PIPE, .name = KAP_STR("deadman"), .args = args, .nargs = 2 };
    struct kap_bind_target target = { source, -1 };
    return kap_bind_call(target, &call, &target, NULL, x->err);
}

static enum kap_status eval_script(struct eval *x, const struct kap_tick_script *s)
{
    struct kap_graph_node *source = NULL;
    KAP_TRY(kap_graph_check_size(s->npipes + 1, x->err));
    kap_graph_set_dbrps(x->graph, s->dbrps, s->ndbrps);
    KAP_TRY(add_source(x, &source));
    KAP_TRY(check_supplied_vars(x));
    for (size_t i = 0; i < s->nstmts; i++)
        KAP_TRY(eval_stmt(x, &s->stmts[i]));
    if (x->graph->deadman.global)
        KAP_TRY(add_global_deadman(x, source));
    const struct kap_graph_node *failed;
    const enum kap_status st = kap_graph_check(x->graph, &failed, x->err);
    if (st != KAP_OK) {
        x->hint->line = failed->line;
        x->hint->character = failed->character;
        return st;
    }
    if (!x->opt->is_template && x->graph->n <= 1)
        return kap_fail(x->err, KAP_EINVAL, "task does nothing");
    warn_about_unknown_vars(x);
    return kap_precheck_nodes(x);
}

/* Returns the identifier that the statement's chain starts from, or NULL if it is not such a chain. */
static const struct kap_expr *find_chain_root(const struct kap_tick_stmt *stmt)
{
    const struct kap_expr *e = stmt->expr;
    while (e && e->kind == KAP_EXPR_CHAIN)
        e = e->left;
    return e && e != stmt->expr && e->kind == KAP_EXPR_IDENTIFIER ? e : NULL;
}

/* Writes the hint for a script whose task type is unclear: it misspells the root ("Stream|from()"), uses both roots, or
 * has none. */
static void set_task_type_hint(const struct kap_tick_script *s, struct kap_tick_hint *hint)
{
    static const char *const sources[] = { "stream", "batch" };
    int closest = -1;
    bool has_valid_root = false;
    for (size_t i = 0; i < s->nstmts && closest < 0; i++) {
        const struct kap_expr *e = find_chain_root(&s->stmts[i]);
        if (!e)
            continue;
        KAP_AUTO_FREE char *name = kap_strndup(e->name.p, e->name.n);
        const bool is_valid_root = strcmp(name, "stream") == 0 || strcmp(name, "batch") == 0;
        has_valid_root = has_valid_root || is_valid_root;
        closest = is_valid_root ? -1 : kap_closest(name, sources, KAP_COUNT(sources));
        hint->line = e->line;
        hint->character = e->character;
    }
    if (has_valid_root)
        snprintf(hint->text, sizeof hint->text, "a task reads from stream or from batch, not from both");
    else if (closest >= 0)
        snprintf(hint->text, sizeof hint->text, "did you mean \"%s\"?", sources[closest]);
    else
        snprintf(hint->text, sizeof hint->text, "a script starts from stream or from batch");
}

enum kap_status kap_tick_eval(struct kap_tick_script *s, const struct kap_tick_options *opt, struct kap_graph **ret,
                              struct kap_tick_vars *vars, struct kap_tick_hint *hint, struct kap_error *err)
{
    struct kap_error own_err = { 0 };
    struct kap_tick_hint own_hint = { 0 };
    struct kap_tick_vars found = { 0 };
    const enum kap_task_type type = opt->type == KAP_TASK_INVALID ? kap_tick_task_type(s) : opt->type;
    if (hint)
        *hint = (struct kap_tick_hint){ 0 };
    if (type == KAP_TASK_INVALID) {
        set_task_type_hint(s, hint ? hint : &own_hint);
        return kap_fail(err, KAP_EINVAL, "invalid task type: invalid");
    }
    struct eval x = { .opt = opt,
                      /* The graph consists mostly of copies of parts of the syntax tree. */
                      .graph = kap_graph_new_for(type, kap_arena_bytes(s->arena) / 2),
                      .scope = kap_map_new(),
                      .vars = &found,
                      .hint = hint ? hint : &own_hint,
                      .err = err ? err : &own_err };
    x.draft = x.graph->draft;
    x.graph->registry = opt->registry;
    x.graph->defaults = opt->registry->defaults;
    x.graph->deadman = opt->deadman ? *opt->deadman : kap_deadman_default;
    const enum kap_status st = eval_script(&x, s);
    kap_map_free(x.scope);
    if (st != KAP_OK)
        kap_graph_unref(x.graph);
    else
        *ret = x.graph;
    if (st == KAP_OK && vars) {
        kap_tick_vars_finish(&found);
        *vars = found;
    } else {
        kap_tick_vars_done(&found);
    }
    return st;
}
