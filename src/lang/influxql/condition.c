/* Draws conclusions from the columns and the WHERE clause of a query without running it. influxql.h describes the
 * functions. */
#include "lang/influxql/ast.h"

#include "base/data/tags.h"
#include "base/memory/mem.h"
#include "lang/lambda/regex.h"

/* Returns true if `e` compares a tag of the set with a text or a regular expression, and the result is false. */
static bool is_comparison_false(const struct ql_expr *e, const struct kap_tags *tags)
{
    const bool is_name_left = e->left->kind == QL_EXPR_VAR;
    const struct ql_expr *name = is_name_left ? e->left : e->right, *literal = is_name_left ? e->right : e->left;
    const bool may_be_tag = name->kind == QL_EXPR_VAR && (!name->cast || strcmp(name->cast, "tag") == 0);
    const struct kap_str *value = may_be_tag ? kap_tags_get(tags, kap_sym(name->text)) : NULL;
    if (!value)
        return false;
    if (literal->kind == QL_EXPR_STRING && (e->op == QL_EQ || e->op == QL_NEQ))
        return kap_str_eq(*value, literal->text) != (e->op == QL_EQ);
    struct kap_regex *regex = NULL;
    if (literal->kind != QL_EXPR_REGEX || kap_regex_new(literal->text, &regex, NULL) != KAP_OK)
        return false;
    bool matches;
    const bool is_false = kap_regex_match(regex, *value, &matches, NULL) == KAP_OK && matches != (e->op == QL_MATCH);
    kap_regex_unref(regex);
    return is_false;
}

static bool is_condition_false(const struct ql_expr *e, const struct kap_tags *tags)
{
    if (e->kind == QL_EXPR_PAREN)
        return is_condition_false(e->right, tags);
    if (e->kind != QL_EXPR_BINARY)
        return false;
    if (e->op == QL_AND)
        return is_condition_false(e->left, tags) || is_condition_false(e->right, tags);
    if (e->op == QL_OR)
        return is_condition_false(e->left, tags) && is_condition_false(e->right, tags);
    return is_comparison_false(e, tags);
}

bool kap_influxql_excludes_tags(const struct kap_influxql *q, const struct kap_tags *tags)
{
    return q->select->condition && is_condition_false(q->select->condition, tags);
}

/* Returns the duration in now() - DURATION, or 0 for another expression. */
static int64_t read_age(const struct ql_expr *e)
{
    const bool is_age = e->kind == QL_EXPR_BINARY && e->op == QL_SUB && e->left->kind == QL_EXPR_CALL &&
                        kap_str_is_nocase(e->left->text, "now") && e->right->kind == QL_EXPR_DURATION;
    return is_age ? e->right->i : 0;
}

static void summarize_condition(const struct ql_expr *e, struct kap_influxql_summary *ret)
{
    if (e->kind == QL_EXPR_PAREN) {
        summarize_condition(e->right, ret);
    } else if (e->kind == QL_EXPR_BINARY && (e->op == QL_AND || e->op == QL_OR)) {
        summarize_condition(e->left, ret);
        summarize_condition(e->right, ret);
    } else if (e->kind == QL_EXPR_BINARY && e->left->kind == QL_EXPR_VAR && kap_str_is_nocase(e->left->text, "time")) {
        *(e->op == QL_LT || e->op == QL_LTE ? &ret->min_age_ns : &ret->max_age_ns) = read_age(e->right);
    } else if (e->kind == QL_EXPR_BINARY) {
        ret->has_filter = true;
        ret->has_numeric_filter |= e->op >= QL_LT || e->right->kind == QL_EXPR_INT ||
                                   e->right->kind == QL_EXPR_NUMBER || e->right->kind == QL_EXPR_BOOL;
    }
}

static void summarize_column(const struct ql_expr *e, struct kap_influxql_summary *ret)
{
    static const char *const aggregates[] = { "count", "sum",  "mean",   "median", "mode",       "min",     "max",
                                              "first", "last", "spread", "stddev", "percentile", "integral" };
    if (!e)
        return;
    for (size_t i = 0; e->kind == QL_EXPR_CALL && i < KAP_COUNT(aggregates); i++)
        ret->is_aggregated |= kap_str_is(e->text, aggregates[i]);
    ret->adds_points |= e->kind == QL_EXPR_CALL && (kap_str_is(e->text, "count") || kap_str_is(e->text, "sum"));
    for (size_t i = 0; i < e->nargs; i++)
        summarize_column(e->args[i], ret);
    summarize_column(e->left, ret);
    summarize_column(e->right, ret);
}

struct kap_influxql_summary kap_influxql_summarize(const struct kap_influxql *q)
{
    struct kap_influxql_summary summary = { 0 };
    for (size_t i = 0; i < q->select->nfields; i++)
        summarize_column(q->select->fields[i].expr, &summary);
    const struct ql_expr *condition = q->select->condition;
    if (condition)
        summarize_condition(condition, &summary);
    return summary;
}

/* Returns whether the expression has a wildcard, a regular expression, or a top() or bottom() with further columns. */
static bool has_several_columns(const struct ql_expr *e)
{
    if (!e)
        return false;
    return e->kind == QL_EXPR_WILDCARD || e->kind == QL_EXPR_REGEX ||
           (e->nargs > 2 && (kap_str_is(e->text, "top") || kap_str_is(e->text, "bottom"))) ||
           (e->nargs > 0 && has_several_columns(e->args[0])) || has_several_columns(e->left) ||
           has_several_columns(e->right);
}

/* InfluxDB names a column after its outermost functions and fields, so max(a) - b is max_b. */
static void add_default_name(struct kap_buf *name, const struct ql_expr *e)
{
    if (!e)
        return;
    if (e->kind == QL_EXPR_VAR || e->kind == QL_EXPR_CALL || e->kind == QL_EXPR_DISTINCT) {
        kap_buf_adds(name, name->n ? "_" : "");
        kap_buf_add(name, e->kind == QL_EXPR_DISTINCT ? KAP_STR("distinct") : e->text);
    }
    add_default_name(name, e->left);
    add_default_name(name, e->right);
}

static bool is_number(const struct ql_expr *e)
{
    static const char *const keep_type[] = { "first", "last", "mode", "distinct", "sample", "min", "max" };
    for (size_t i = 0; e->kind == QL_EXPR_CALL && i < KAP_COUNT(keep_type); i++)
        if (kap_str_is(e->text, keep_type[i]))
            return false;
    return e->kind == QL_EXPR_CALL || (e->kind == QL_EXPR_BINARY && e->op <= QL_MOD);
}

static struct kap_influxql_output describe_output(const struct ql_field *field, struct kap_arena *arena)
{
    KAP_AUTO_BUF struct kap_buf name = { 0 };
    const struct ql_expr *e = field->expr, *argument = e->nargs ? e->args[0] : e;
    if (has_several_columns(e)) {
        const bool has_prefix = e->nargs == 1 &&
                                (argument->kind == QL_EXPR_WILDCARD || argument->kind == QL_EXPR_REGEX);
        return (struct kap_influxql_output){ !has_prefix      ? KAP_STR("")
                                             : field->alias.n ? field->alias
                                                              : e->text,
                                             .is_prefix = true };
    }
    add_default_name(&name, e);
    struct kap_influxql_output output = { field->alias.n ? field->alias : kap_arena_str(arena, kap_buf_str(&name)),
                                          .is_number = is_number(e) };
    if (argument->kind == QL_EXPR_VAR) {
        output.function = e->nargs ? e->text : KAP_STR("");
        output.field = argument->text;
    }
    return output;
}

static struct kap_influxql_operand describe_operand(const struct ql_expr *e)
{
    struct kap_influxql_operand operand = { e->kind == QL_EXPR_VAR ? e->text : KAP_STR("") };
    if (e->kind == QL_EXPR_STRING)
        operand.value = kap_value_s(e->text);
    else if (e->kind == QL_EXPR_INT || e->kind == QL_EXPR_NUMBER)
        operand.value = kap_value_f(e->kind == QL_EXPR_INT ? (double)e->i : e->f);
    return operand;
}

static void add_comparisons(struct kap_influxql_parts *parts, const struct ql_expr *e, bool is_required,
                            struct kap_arena *arena)
{
    if (e->kind == QL_EXPR_PAREN) {
        add_comparisons(parts, e->right, is_required, arena);
    } else if (e->kind == QL_EXPR_BINARY && (e->op == QL_AND || e->op == QL_OR)) {
        add_comparisons(parts, e->left, is_required && e->op == QL_AND, arena);
        add_comparisons(parts, e->right, is_required && e->op == QL_AND, arena);
    } else if (e->kind == QL_EXPR_BINARY && e->op >= QL_EQ) {
        parts->comparisons = KAP_ARENA_GROW(arena, parts->comparisons, parts->ncomparisons);
        parts->comparisons[parts->ncomparisons++] = (struct kap_influxql_comparison){ describe_operand(e->left),
                                                                                      describe_operand(e->right),
                                                                                      ql_op_text(e->op), is_required };
    }
}

struct kap_influxql_parts kap_influxql_list_parts(const struct kap_influxql *q, struct kap_arena *arena)
{
    struct kap_influxql_parts parts = { KAP_ARENA_ARRAY(arena, struct kap_influxql_output, q->select->nfields + 1),
                                        q->select->nfields };
    for (size_t i = 0; i < parts.noutputs; i++)
        parts.outputs[i] = describe_output(&q->select->fields[i], arena);
    if (q->select->condition)
        add_comparisons(&parts, q->select->condition, true, arena);
    return parts;
}
