/* The variables of a TICKscript (vars.h): the names of their types, the sorted set of those that a script declares, and
 * the conversion of the values that a task supplies into values for the evaluator. tick.h declares
 * kap_tick_vars_find(), which looks a variable up in a sorted set, and kap_tick_vars_done(), which frees a set's
 * contents. */
#include "lang/tick/vars.h"

#include "base/containers/buf.h"
#include "base/memory/mem.h"
#include "lang/tick/ast.h"

static const struct {
    const char *json;  /* The name in JSON and in the declarations of scripts. */
    const char *shown; /* The name in error messages. */
} type_names[] = {
    [KAP_VAR_BOOL] = { "bool", "boolean" },    [KAP_VAR_INT] = { "int", "int" },
    [KAP_VAR_FLOAT] = { "float", "float" },    [KAP_VAR_STRING] = { "string", "string" },
    [KAP_VAR_REGEX] = { "regex", "regex" },    [KAP_VAR_DURATION] = { "duration", "duration" },
    [KAP_VAR_LAMBDA] = { "lambda", "lambda" }, [KAP_VAR_LIST] = { "list", "list" },
    [KAP_VAR_STAR] = { "star", "star" },
};

const char *kap_tick_type_name(enum kap_var_type t)
{
    return type_names[t].shown;
}

const char *kap_tick_type_keyword(enum kap_var_type t)
{
    return type_names[t].json;
}

bool kap_tick_type_find(struct kap_str declared, enum kap_var_type *ret)
{
    for (size_t i = 0; i < KAP_COUNT(type_names); i++) {
        if (kap_str_is(declared, type_names[i].json)) {
            *ret = (enum kap_var_type)i;
            return true;
        }
    }
    return false;
}

bool kap_tick_arg_type(const struct kap_arg *a, enum kap_var_type *ret)
{
    switch (a->kind) {
    case KAP_ARG_LAMBDA: *ret = KAP_VAR_LAMBDA; return true;
    case KAP_ARG_LIST: *ret = KAP_VAR_LIST; return true;
    case KAP_ARG_STAR: *ret = KAP_VAR_STAR; return true;
    case KAP_ARG_VALUE: break;
    default: return false;
    }
    switch (a->value.type) {
    case KAP_FLOAT: *ret = KAP_VAR_FLOAT; return true;
    case KAP_INT: *ret = KAP_VAR_INT; return true;
    case KAP_STRING: *ret = KAP_VAR_STRING; return true;
    case KAP_BOOL: *ret = KAP_VAR_BOOL; return true;
    case KAP_DURATION: *ret = KAP_VAR_DURATION; return true;
    case KAP_REGEX: *ret = KAP_VAR_REGEX; return true;
    default: return false;
    }
}

/* --- The set of variables --- */

void kap_tick_vars_done(struct kap_tick_vars *v)
{
    kap_free(v->v);
    kap_arena_free(v->arena);
    *v = (struct kap_tick_vars){ 0 };
}

/* Returns the index of the first variable whose name is not less than `name`, by binary search. */
static size_t find_lower_bound(const struct kap_tick_vars *v, struct kap_str name)
{
    size_t lo = 0, hi = v->n;
    while (lo < hi) {
        const size_t mid = lo + (hi - lo) / 2;
        if (kap_str_cmp(v->v[mid].name, name) < 0)
            lo = mid + 1;
        else
            hi = mid;
    }
    return lo;
}

const struct kap_tick_var *kap_tick_vars_find(const struct kap_tick_vars *v, struct kap_str name)
{
    const size_t i = find_lower_bound(v, name);
    return i < v->n && kap_str_eq(v->v[i].name, name) ? &v->v[i] : NULL;
}

int kap_tick_vars_compare_names(const void *a, const void *b)
{
    return kap_str_cmp(((const struct kap_tick_var *)a)->name, ((const struct kap_tick_var *)b)->name);
}

void kap_tick_vars_append(struct kap_tick_vars *vars, const struct kap_tick_var *var)
{
    if ((vars->n & (vars->n - 1)) == 0)
        vars->v = kap_realloc(vars->v, (vars->n ? vars->n * 2 : 1) * sizeof *vars->v);
    vars->v[vars->n++] = *var;
}

/* Returns the formatted text of a lambda, allocated in `arena`. */
static struct kap_str format_lambda(struct kap_arena *arena, const struct kap_expr *e)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    kap_tick_format_expr(&text, e, 0, true);
    return kap_arena_str(arena, kap_buf_str(&text));
}

/* Replaces the tree of a lambda variable, or of each lambda in a list, by its text. */
static void convert_lambdas_to_text(struct kap_arena *arena, struct kap_tick_var *v)
{
    if (v->type == KAP_VAR_LAMBDA && v->has_value)
        v->s = format_lambda(arena, v->lambda);
    for (size_t i = 0; v->type == KAP_VAR_LIST && i < v->list.n; i++)
        convert_lambdas_to_text(arena, &v->list.v[i]);
}

/* Compares pointers to variables by name and then by address, so that equal names keep their order of declaration. */
static int compare_name_and_address(const void *a, const void *b)
{
    const struct kap_tick_var *const *x = a, *const *y = b;
    const int order = kap_tick_vars_compare_names(*x, *y);
    return order ? order : (*x > *y) - (*x < *y);
}

void kap_tick_vars_finish(struct kap_tick_vars *vars)
{
    KAP_AUTO_FREE const struct kap_tick_var **sorted = KAP_ARRAY(const struct kap_tick_var *, vars->n + 1);
    struct kap_tick_vars ordered = { .arena = vars->arena };
    for (size_t i = 0; i < vars->n; i++)
        sorted[i] = &vars->v[i];
    if (vars->n > 1)
        qsort((void *)sorted, vars->n, sizeof *sorted, compare_name_and_address);
    for (size_t i = 0; i < vars->n; i++)
        if (i + 1 == vars->n || kap_tick_vars_compare_names(sorted[i], sorted[i + 1]) != 0)
            kap_tick_vars_append(&ordered, sorted[i]);
    kap_free(vars->v);
    *vars = ordered;
    for (size_t i = 0; i < vars->n; i++)
        convert_lambdas_to_text(vars->arena, &vars->v[i]);
}

/* Copies the value `a` into `v`, whose type is already set. List items that have no variable type are skipped. */
static void set_value(struct kap_arena *arena, struct kap_tick_var *v, const struct kap_arg *a)
{
    v->has_value = true;
    switch (v->type) {
    case KAP_VAR_BOOL: v->b = a->value.b; break;
    case KAP_VAR_INT:
    case KAP_VAR_DURATION: v->i = a->value.i; break;
    case KAP_VAR_FLOAT: v->f = a->value.f; break;
    case KAP_VAR_STRING: v->s = kap_arena_str(arena, a->value.s); break;
    case KAP_VAR_REGEX: v->s = kap_arena_str(arena, kap_regex_pattern(a->value.re)); break;
    case KAP_VAR_LAMBDA: v->lambda = a->lambda; break;
    case KAP_VAR_STAR: break;
    case KAP_VAR_LIST:
        v->list.v = KAP_ARENA_ARRAY(arena, struct kap_tick_var, a->nlist + 1);
        for (size_t i = 0; i < a->nlist; i++) {
            struct kap_tick_var *item = &v->list.v[v->list.n];
            if (!kap_tick_arg_type(&a->list[i], &item->type))
                continue;
            set_value(arena, item, &a->list[i]);
            v->list.n++;
        }
        break;
    }
}

void kap_tick_vars_add(struct kap_tick_vars *vars, struct kap_str name, struct kap_str description,
                       enum kap_var_type type, const struct kap_arg *value)
{
    if (!vars->arena)
        vars->arena = kap_arena_new();
    struct kap_tick_var v = { .name = kap_arena_str(vars->arena, name),
                              .description = kap_arena_str(vars->arena, description),
                              .type = type };
    if (value)
        set_value(vars->arena, &v, value);
    kap_tick_vars_append(vars, &v);
}

/* --- Converting supplied variables to values --- */

static void unref_regex(void *p)
{
    kap_regex_unref(p);
}

static void free_lambda(void *p)
{
    kap_tick_lambda_free(p);
}

/* Compiles a pattern into a value. The graph owns the regex. */
static enum kap_status make_regex_value(struct kap_str pattern, struct kap_graph *g, struct kap_arg *ret,
                                        struct kap_error *err)
{
    struct kap_regex *re = NULL;
    const enum kap_status st = kap_regex_new(pattern, &re, err);
    if (st != KAP_OK) {
        (void)kap_wrap(err, "invalid regex pattern");
        return st;
    }
    kap_graph_own(g, re, unref_regex);
    *ret = (struct kap_arg){ .kind = KAP_ARG_VALUE, .value = { .type = KAP_REGEX, .re = re } };
    return KAP_OK;
}

/* Parses the text of a lambda into a value. The tree is freed with the graph's `draft` arena, which holds what a
 * running task does not need. */
static enum kap_status make_lambda_value(struct kap_str text, struct kap_graph *g, struct kap_arg *ret,
                                         struct kap_error *err)
{
    struct kap_tick_lambda *l = NULL;
    const enum kap_status st = kap_tick_lambda_parse(text, &l, err);
    if (st != KAP_OK) {
        (void)kap_wrap(err, "invalid lambda expression");
        return st;
    }
    kap_graph_own_draft(g, l, free_lambda);
    *ret = (struct kap_arg){ .kind = KAP_ARG_LAMBDA, .lambda = kap_tick_lambda_expr(l) };
    return KAP_OK;
}

static enum kap_status make_list_value(const struct kap_tick_var *v, struct kap_graph *g, struct kap_arg *ret,
                                       struct kap_error *err)
{
    struct kap_arg *list = KAP_ARENA_ARRAY(g->draft, struct kap_arg, v->list.n + 1);
    for (size_t i = 0; i < v->list.n; i++)
        KAP_TRY(kap_tick_var_value(&v->list.v[i], g, &list[i], err));
    *ret = (struct kap_arg){ .kind = KAP_ARG_LIST, .list = list, .nlist = v->list.n };
    return KAP_OK;
}

enum kap_status kap_tick_var_value(const struct kap_tick_var *v, struct kap_graph *g, struct kap_arg *ret,
                                   struct kap_error *err)
{
    struct kap_value value;
    if (!v->has_value && v->type != KAP_VAR_STAR) {
        *ret = kap_tick_zero_value(v->type, g);
        return KAP_OK;
    }
    switch (v->type) {
    case KAP_VAR_BOOL: value = kap_value_b(v->b); break;
    case KAP_VAR_INT: value = kap_value_i(v->i); break;
    case KAP_VAR_DURATION: value = kap_value_dur(v->i); break;
    case KAP_VAR_FLOAT: value = kap_value_f(v->f); break;
    case KAP_VAR_STRING: value = kap_value_s(kap_arena_str(g->draft, v->s)); break;
    case KAP_VAR_REGEX: return make_regex_value(v->s, g, ret, err);
    case KAP_VAR_LAMBDA: return make_lambda_value(v->s, g, ret, err);
    case KAP_VAR_LIST: return make_list_value(v, g, ret, err);
    default: *ret = (struct kap_arg){ .kind = KAP_ARG_STAR }; return KAP_OK;
    }
    *ret = (struct kap_arg){ .kind = KAP_ARG_VALUE, .value = value };
    return KAP_OK;
}

struct kap_arg kap_tick_zero_value(enum kap_var_type type, struct kap_graph *g)
{
    struct kap_arg a = { .kind = KAP_ARG_VALUE };
    switch (type) {
    case KAP_VAR_BOOL: a.value = kap_value_b(false); break;
    case KAP_VAR_INT: a.value = kap_value_i(0); break;
    case KAP_VAR_DURATION: a.value = kap_value_dur(0); break;
    case KAP_VAR_FLOAT: a.value = kap_value_f(0); break;
    case KAP_VAR_STRING: a.value = kap_value_s(KAP_STR("")); break;
    case KAP_VAR_REGEX: (void)make_regex_value(KAP_STR(""), g, &a, NULL); break;
    case KAP_VAR_LAMBDA:
        a = (struct kap_arg){ .kind = KAP_ARG_LAMBDA, .lambda = kap_expr_literal(g->arena, kap_value_b(true)) };
        break;
    case KAP_VAR_LIST: a.kind = KAP_ARG_LIST; break;
    case KAP_VAR_STAR: a.kind = KAP_ARG_STAR; break;
    }
    return a;
}
