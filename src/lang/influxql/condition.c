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
    if (q->select->condition)
        summarize_condition(q->select->condition, &summary);
    return summary;
}

static bool has_argument(const struct ql_expr *e, struct kap_str name)
{
    if (!e)
        return false;
    if (e->nargs > 0 && e->args[0]->kind == QL_EXPR_VAR)
        return kap_str_eq(e->args[0]->text, name);
    return (e->nargs > 0 && has_argument(e->args[0], name)) || has_argument(e->left, name) ||
           has_argument(e->right, name);
}

bool kap_influxql_computes_with(const struct kap_influxql *q, struct kap_str name)
{
    for (size_t i = 0; i < q->select->nfields; i++)
        if (has_argument(q->select->fields[i].expr, name))
            return true;
    return false;
}
