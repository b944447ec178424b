/* Evaluates a lambda expression for many points at once, whose values are stored in columns (base/data/rows.h). If
 * every node of the compiled code has a form for columns, each node computes a whole column of results. Otherwise the
 * ordinary code runs point by point, with values from the columns. The evaluation stops at the first point for which it
 * fails, and the caller passes that point to kap_lambda_eval() to get the error.
 *
 * kap_lambda_prepare_rows() (lambda.h) selects the code for the types of the columns, called a "spec", or returns false
 * if the points must be evaluated one by one. kap_lambda_rows_eval() then computes the column of results.
 * kap_spec_analyse() (internal.h) notes in a new spec whether it works on columns and whether it may fail.
 *
 * A column has a cell for each of the `r->points->n` positions, of which `r->at` lists the `r->n` that are in use.
 * Cheap operations compute all positions. A "reference" is a field or tag that the expression names, and a "slot" is
 * the index of a reference or constant among the lambda's values. */
#include "lang/lambda/internal.h"

#include "base/memory/mem.h"

#include <math.h>

/* Expressions with more references to fields and tags are not evaluated here. */
enum { REFS_MAX = 16 };
#define COLUMN_BYTES (KAP_ROWS_MAX * sizeof(union kap_cell))

/* --- Analysis of the code --- */

/* Returns true if an operator fails for some values: an integer division or remainder (by 0), or a regex match. */
static bool rule_may_fail(const struct kap_operator_rule *rule)
{
    if (rule->op == KAP_OP_MOD || rule->op == KAP_OP_MATCH || rule->op == KAP_OP_NOT_MATCH)
        return true;
    return rule->op == KAP_OP_DIV && rule->left != KAP_FLOAT && rule->right != KAP_FLOAT;
}

/* Adds what the node `c` and its operands imply to `over_columns`, `may_fail` and the counts of `spec`.
 * `is_conditional` says that an AND or OR skips the node for some points, in which case a stateful function must not
 * run on a whole column. */
static void analyse_code(const struct kap_code *c, bool is_conditional, struct kap_spec *spec)
{
    spec->ncodes++;
    if (c->slot >= 0) {
        spec->over_columns &= c->type != KAP_MISSING && c->type != KAP_REGEX;
        return;
    }
    const struct kap_lambda_fn *fn = c->node->fn;
    if (c->error) {
        spec->over_columns = false;
        spec->may_fail = true;
    } else if (c->rule) {
        spec->over_columns &= c->rule->rows != NULL;
        spec->may_fail |= rule_may_fail(c->rule);
    } else if (!c->left && !(fn && (fn->math || fn->math2 || fn->flags & KAP_FN_CHOICE))) {
        spec->nstateful++;
        /* Several stateful calls may share one state, so they must advance it in turn for each point. */
        spec->over_columns &= fn && fn->step && !is_conditional && spec->nstateful == 1;
        spec->may_fail |= !fn || !(fn->flags & KAP_FN_NEVER_FAILS);
    }
    if (c->left)
        analyse_code(c->left, is_conditional, spec);
    if (c->right)
        analyse_code(c->right, is_conditional || kap_op_is_logical(c->rule->op), spec);
    for (size_t i = 0; i < c->nargs; i++)
        analyse_code(c->args[i], is_conditional, spec);
}

void kap_spec_analyse(struct kap_spec *spec)
{
    spec->over_columns = true;
    spec->may_fail = false;
    spec->ncodes = spec->nstateful = 0;
    if (spec->root)
        analyse_code(spec->root, false, spec);
}

/* --- Evaluation column by column --- */

/* The context of one evaluation over rows. */
struct rows_run {
    const struct kap_lambda *l;
    const struct kap_rows *r;
    /* The state for each point in use, or NULL. */
    struct kap_lambda_state *const *states;
    /* Number of points before the first one for which the evaluation has failed so far. */
    uint32_t n;
};

static const union kap_cell *eval_column(struct rows_run *x, const struct kap_code *c);

/* Returns a new column with the value `v` in every cell, or NULL if there is no space. */
static const union kap_cell *make_constant_column(const struct kap_rows *r, const struct kap_value *v)
{
    union kap_cell *ret = kap_rows_column(r);
    union kap_cell one = { .i = v->type == KAP_BOOL ? v->b : v->i };
    if (v->type == KAP_STRING)
        one.s = &v->s;
    /* A loop with a constant count is faster than one over the actual number of points. */
    for (uint32_t i = 0; ret && i < KAP_ROWS_MAX; i++)
        ret[i].i = one.i;
    return ret;
}

/* Returns a new column for a reference to the time or to a tag. All points have the tag at the same index. */
static const union kap_cell *make_tag_or_time_column(const struct kap_rows *r, const struct kap_ref *ref)
{
    const struct kap_row_points *p = r->points;
    union kap_cell *ret = kap_rows_column(r);
    uint32_t at = 0;
    while (!ref->is_time && p->tags[0]->v[at].key != ref->name)
        at++;
    for (uint32_t i = 0; ret && i < p->n; i++) {
        if (ref->is_time)
            ret[i].i = p->time_ns[i];
        else
            ret[i].s = &p->tags[i]->v[at].val;
    }
    return ret;
}

/* Returns the column for a slot of the lambda, which is a constant, a field, a tag or the time. */
static const union kap_cell *get_slot_column(const struct kap_lambda *l, const struct kap_rows *r, size_t slot)
{
    if (slot >= l->nrefs)
        return make_constant_column(r, &l->values[slot]);
    const int field = l->refs[slot].is_time ? -1 : kap_rows_find(r, l->refs[slot].name);
    return field >= 0 ? kap_rows_cells(r, (uint32_t)field) : make_tag_or_time_column(r, &l->refs[slot]);
}

/* Applies a function of one float to the column `a`. fabs() and sqrt() are called by name, so that they can be
 * inlined. */
static void apply_math(struct rows_run *x, double (*fn)(double), const union kap_cell *a, union kap_cell *ret)
{
    if (fn == fabs) {
        for (uint32_t i = 0; i < x->r->points->n; i++)
            ret[i].f = fabs(a[i].f);
        return;
    }
    for (uint32_t k = 0; k < x->n; k++) {
        const uint8_t i = x->r->at[k];
        ret[i].f = fn == sqrt ? sqrt(a[i].f) : fn(a[i].f);
    }
}

/* Computes the column `ret` for a call of if(), a math function or a stateful function. Returns false if there is no
 * space. */
static bool eval_call_column(struct rows_run *x, const struct kap_code *c, union kap_cell *ret)
{
    const union kap_cell *args[3] = { NULL };
    for (size_t i = 0; i < c->nargs && i < KAP_COUNT(args); i++)
        if (!(args[i] = eval_column(x, c->args[i])))
            return false;
    if (c->node->fn->flags & KAP_FN_CHOICE) {
        for (uint32_t i = 0; i < x->r->points->n; i++)
            ret[i] = args[0][i].i ? args[1][i] : args[2][i];
        return true;
    }
    if (x->r->n < x->r->points->n)
        /* Clear the unused positions. Other operators compute them too, and would be slow on stray values such as
         * denormals. */
        memset(ret, 0, COLUMN_BYTES);
    if (c->math) {
        apply_math(x, c->math, args[0], ret);
        return true;
    }
    const struct kap_lambda_fn *fn = c->node->fn;
    for (uint32_t k = 0; k < x->n; k++) {
        const uint8_t i = x->r->at[k];
        if (fn->step)
            ret[i] = fn->step(x->states[k], args[0] ? args[0][i] : (union kap_cell){ .i = 0 });
        else
            ret[i].f = c->math2(args[0][i].f, args[1][i].f);
    }
    return true;
}

/* Applies the unary minus or NOT to the column `a`. */
static void apply_unary(const struct rows_run *x, const struct kap_code *c, const union kap_cell *a,
                        union kap_cell *ret)
{
    for (uint32_t i = 0; i < x->r->points->n; i++) {
        if (c->type == KAP_FLOAT)
            ret[i].f = -1 * a[i].f;
        else
            ret[i].i = c->type == KAP_BOOL ? !a[i].i : (int64_t)(0 - (uint64_t)a[i].i);
    }
}

/* Returns the column of results of the node `c`, or NULL if there is no space. kap_lambda_prepare_rows() has checked
 * that there is enough. */
static const union kap_cell *eval_column(struct rows_run *x, const struct kap_code *c)
{
    if (c->slot >= 0)
        return get_slot_column(x->l, x->r, (size_t)c->slot);
    union kap_cell *ret = kap_rows_column(x->r);
    if (!ret)
        return NULL;
    if (!c->left)
        return eval_call_column(x, c, ret) ? ret : NULL;
    const union kap_cell *a = eval_column(x, c->left), *b = c->right ? eval_column(x, c->right) : NULL;
    if (!a || (c->right && !b))
        return NULL;
    if (b)
        x->n = c->rule->rows(x->r, x->n, a, b, ret);
    else
        apply_unary(x, c, a, ret);
    return ret;
}

/* --- Evaluation point by point --- */

/* Runs the code for one point, and returns the result as a cell. */
static union kap_cell eval_to_cell(const struct kap_spec *spec, struct kap_run *run)
{
    const struct kap_value v = kap_code_value(spec->root, run);
    if (v.type != KAP_STRING)
        return (union kap_cell){ .i = v.type == KAP_BOOL ? v.b : v.i };
    struct kap_str *s = KAP_ARENA_NEW(run->env->scratch, struct kap_str);
    *s = v.s;
    return (union kap_cell){ .s = s };
}

/* Returns the column of results, for which it loads each point's values from the columns and runs the ordinary code. */
static const union kap_cell *eval_point_by_point(struct rows_run *x, const struct kap_lambda_env *env)
{
    static const struct kap_value no_text = { .type = KAP_STRING, .s = { "", 0 } }, zero = { .type = KAP_INT };
    const struct kap_lambda *l = x->l;
    const union kap_cell *refs[REFS_MAX];
    union kap_cell *ret = (union kap_cell *)(uintptr_t)make_constant_column(x->r, l->spec->type == KAP_STRING ? &no_text
                                                                                                              : &zero);
    for (size_t i = 0; i < l->nrefs; i++)
        refs[i] = l->values[i].type == KAP_MISSING ? NULL : get_slot_column(l, x->r, i);
    struct kap_error err;
    struct kap_run run = { .values = l->value_ptrs, .env = env, .err = &err };
    for (uint32_t k = 0; k < x->n; k++) {
        const uint8_t at = x->r->at[k];
        for (size_t i = 0; i < l->nrefs; i++)
            if (refs[i])
                l->values[i] = kap_cell_value(l->values[i].type, refs[i][at]);
        run.state = x->states ? x->states[k] : NULL;
        const union kap_cell cell = eval_to_cell(l->spec, &run);
        if (run.status != KAP_OK) {
            x->n = k;
            break;
        }
        ret[at] = cell;
    }
    return ret;
}

/* --- Entry points --- */

/* Gives each reference the type that it has in `r`, for kap_lambda_select_spec(). Returns false if a name is both a
 * field and a tag, or if a field has no column of a single type. */
static bool set_ref_types(struct kap_lambda *l, const struct kap_rows *r)
{
    for (size_t i = 0; i < l->nrefs; i++) {
        const struct kap_ref *ref = &l->refs[i];
        const int field = ref->is_time ? -1 : kap_rows_find(r, ref->name);
        const bool tag = !ref->is_time && kap_rows_has_tag(r, ref->name);
        l->values[i].type = ref->is_time ? KAP_TIME : tag ? KAP_STRING : KAP_MISSING;
        l->value_ptrs[i] = &l->values[i];
        if (field < 0)
            continue;
        const struct kap_rows_field *f = &r->fields[field];
        if (tag || f->type == KAP_MISSING || (f->source != KAP_ROWS_LATER && !kap_rows_cells(r, (uint32_t)field)))
            return false;
        l->values[i].type = f->type;
    }
    return true;
}

bool kap_lambda_prepare_rows(struct kap_lambda *l, const struct kap_rows *r, struct kap_lambda_rows *ret)
{
    if (l->nrefs > REFS_MAX || !set_ref_types(l, r))
        return false;
    kap_lambda_select_spec(l);
    const struct kap_spec *spec = l->spec;
    size_t columns = spec->ncodes + l->nrefs + 1;
    for (uint32_t i = 0; i < r->nfields; i++)
        columns += !r->fields[i].v && r->fields[i].source == KAP_ROWS_LATER;
    if (!spec->root || spec->type == KAP_MISSING || spec->type == KAP_TIME || spec->type == KAP_REGEX ||
        columns * COLUMN_BYTES > sizeof r->points->memory->bytes - r->points->memory->used)
        return false;
    *ret = (struct kap_lambda_rows){ spec->type, spec->may_fail };
    return true;
}

/* Frees the columns that were allocated beyond the offset `used`, except the result `v`. If that is among them, it is
 * moved down to `used`. Returns its address. */
static const union kap_cell *free_temporary_columns(struct kap_rows_memory *memory, size_t used,
                                                    const union kap_cell *v)
{
    char *at = memory->bytes + used;
    if ((const char *)v < at || (const char *)v >= memory->bytes + memory->used) {
        memory->used = used;
        return v;
    }
    if ((const char *)v != at)
        memmove(at, v, COLUMN_BYTES);
    memory->used = used + COLUMN_BYTES;
    return (const union kap_cell *)(const void *)at;
}

uint32_t kap_lambda_rows_eval(struct kap_lambda *l, const struct kap_rows *r, struct kap_lambda_state *const *states,
                              const struct kap_lambda_env *env, const union kap_cell **ret)
{
    struct kap_rows_memory *memory = r->points->memory;
    const size_t used = memory->used;
    struct rows_run x = { l, r, states, r->n };
    const union kap_cell *v = l->spec->over_columns ? eval_column(&x, l->spec->root) : eval_point_by_point(&x, env);
    if (!v)
        return 0;
    *ret = free_temporary_columns(memory, used, v);
    return x.n;
}
