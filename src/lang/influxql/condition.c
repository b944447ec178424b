/* Draws conclusions from the WHERE clause of a query without running it. influxql.h describes the functions. */
#include "lang/influxql/ast.h"

#include "base/data/tags.h"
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
