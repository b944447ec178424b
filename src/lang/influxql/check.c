/* Validates a parsed SELECT statement (ast.h). It finds what InfluxDB would reject regardless of the data, so that the
 * error is reported once when a task is enabled, instead of at every run of its query. The messages and the order of
 * the checks are those of Kapacitor 1.5.7.
 *
 * A field here is one expression of the SELECT clause, a column is a reference to stored data, and a dimension is an
 * item of GROUP BY. The parser has converted function names to lower case.
 *
 * ql_select_check() (ast.h) validates the statement as it is written. kap_influxql_check_interval() (influxql.h) later
 * checks that its functions suit the dimensions that the task has set. */
#include "base/memory/mem.h"
#include "lang/influxql/ast.h"

static bool is_call(const struct ql_expr *e, const char *name)
{
    return e->kind == QL_EXPR_CALL && kap_str_is(e->text, name);
}

static bool is_one_of(struct kap_str name, const char *const *names, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (kap_str_is(name, names[i]))
            return true;
    return false;
}

/* Returns true for a call of top() or bottom(), which return several values of one series. */
static bool is_top_or_bottom(const struct ql_expr *e)
{
    return is_call(e, "top") || is_call(e, "bottom");
}

/* Returns true for a function that computes its results from consecutive values, such as derivative(). */
static bool is_transformation(struct kap_str name)
{
    static const char *const names[] = { "derivative",     "non_negative_derivative", "difference",
                                         "moving_average", "cumulative_sum",          "elapsed" };
    return is_one_of(name, names, KAP_COUNT(names));
}

static bool is_forecast(struct kap_str name)
{
    return kap_str_is(name, "holt_winters") || kap_str_is(name, "holt_winters_with_fit");
}

/* Returns true for the name of a field or tag, a wildcard or a regular expression. */
static bool is_column(const struct ql_expr *e)
{
    return e->kind == QL_EXPR_VAR || e->kind == QL_EXPR_WILDCARD || e->kind == QL_EXPR_REGEX;
}

/* Returns the name of the expression's Go type in InfluxDB's parser, for error messages. */
static const char *get_go_type_name(const struct ql_expr *e)
{
    static const char *const names[] = {
        [QL_EXPR_VAR] = "VarRef",
        [QL_EXPR_CALL] = "Call",
        [QL_EXPR_DISTINCT] = "Distinct",
        [QL_EXPR_STRING] = "StringLiteral",
        [QL_EXPR_NUMBER] = "NumberLiteral",
        [QL_EXPR_INT] = "IntegerLiteral",
        [QL_EXPR_UNSIGNED] = "UnsignedLiteral",
        [QL_EXPR_BOOL] = "BooleanLiteral",
        [QL_EXPR_DURATION] = "DurationLiteral",
        [QL_EXPR_WILDCARD] = "Wildcard",
        [QL_EXPR_REGEX] = "RegexLiteral",
        [QL_EXPR_PAREN] = "ParenExpr",
        [QL_EXPR_BINARY] = "BinaryExpr",
    };
    return names[e->kind];
}

/* Calls `fn` for each function call in `e` that is not an argument of another call. Stops at the first failure. */
static enum kap_status for_each_call(const struct ql_expr *e,
                                     enum kap_status (*fn)(const struct ql_select *s, const struct ql_expr *call,
                                                           struct kap_error *err),
                                     const struct ql_select *s, struct kap_error *err)
{
    if (e->kind == QL_EXPR_CALL)
        return fn(s, e, err);
    if (e->left)
        KAP_TRY(for_each_call(e->left, fn, s, err));
    return e->right ? for_each_call(e->right, fn, s, err) : KAP_OK;
}

/* --- Fields --- */

/* Adds the number of column names in `e` to `*n`, and clears `*only_time` if one is not "time". Inside a call, only
 * names that are direct arguments count. */
static void count_names(const struct ql_expr *e, size_t *n, bool *only_time)
{
    if (e->kind == QL_EXPR_VAR) {
        ++*n;
        *only_time = *only_time && kap_str_is(e->text, "time");
    }
    for (size_t i = 0; i < e->nargs; i++)
        if (e->args[i]->kind == QL_EXPR_VAR)
            count_names(e->args[i], n, only_time);
    if (e->left)
        count_names(e->left, n, only_time);
    if (e->right)
        count_names(e->right, n, only_time);
}

/* Whether an expression contains function calls, and columns outside of calls. */
struct mixture {
    bool has_calls, has_columns;
};

static enum kap_status scan_operands(const struct ql_expr *e, struct mixture *m, struct kap_error *err);

/* Fails if a binary expression combines function calls with raw columns, as in mean(a) + b. */
static enum kap_status check_binary(const struct ql_expr *e, struct kap_error *err)
{
    struct mixture m = { false, false };
    KAP_TRY(scan_operands(e, &m, err));
    return m.has_calls && m.has_columns
               ? kap_fail(err, KAP_EINVAL, "binary expressions cannot mix aggregates and raw fields")
               : KAP_OK;
}

/* Records in `m` what a part of a binary expression contains. Fails for top() and bottom(), and for an invalid binary
 * argument of a call. */
static enum kap_status scan_operands(const struct ql_expr *e, struct mixture *m, struct kap_error *err)
{
    if (e->kind == QL_EXPR_CALL) {
        m->has_calls = true;
        if (is_top_or_bottom(e))
            return kap_fail(err, KAP_EINVAL, "cannot use %.*s() inside of a binary expression", KAP_STR_ARG(e->text));
        for (size_t i = 0; i < e->nargs; i++)
            if (e->args[i]->kind == QL_EXPR_BINARY)
                return check_binary(e->args[i], err);
        return KAP_OK;
    }
    m->has_columns |= e->kind == QL_EXPR_VAR;
    if (e->left)
        KAP_TRY(scan_operands(e->left, m, err));
    return e->right ? scan_operands(e->right, m, err) : KAP_OK;
}

static enum kap_status check_fields(const struct ql_select *s, struct kap_error *err)
{
    size_t names = 0;
    bool only_time = true;
    for (size_t i = 0; i < s->nfields; i++)
        count_names(s->fields[i].expr, &names, &only_time);
    if (names == 1 && only_time)
        return kap_fail(err, KAP_EINVAL, "at least 1 non-time field must be queried");
    for (size_t i = 0; i < s->nfields; i++)
        if (s->fields[i].expr->kind == QL_EXPR_BINARY)
            KAP_TRY(check_binary(s->fields[i].expr, err));
    return KAP_OK;
}

/* Fails if DISTINCT is selected together with anything else, or does not have exactly one argument. */
static enum kap_status check_distinct(const struct ql_select *s, struct kap_error *err)
{
    const struct ql_expr *first = s->fields[0].expr;
    bool distinct = false;
    for (size_t i = 0; i < s->nfields; i++)
        distinct |= s->fields[i].expr->kind == QL_EXPR_DISTINCT || is_call(s->fields[i].expr, "distinct");
    if (distinct && s->nfields > 1)
        return kap_fail(err, KAP_EINVAL,
                        "aggregate function distinct() can not be combined with other functions or fields");
    if (distinct && first->kind == QL_EXPR_CALL && first->nargs != 1)
        return kap_fail(err, KAP_EINVAL, "distinct function %s argument",
                        first->nargs ? "can only have one" : "requires at least one");
    return KAP_OK;
}

/* --- The GROUP BY clause of the text --- */

static bool is_time(const struct ql_expr *e)
{
    return e->kind == QL_EXPR_VAR && kap_str_is_nocase(e->text, "time");
}

/* Checks a call in GROUP BY, which must be time(INTERVAL) or time(INTERVAL, OFFSET). */
static enum kap_status check_time_call(const struct ql_expr *e, struct kap_error *err)
{
    if (!is_call(e, "time"))
        return kap_fail(err, KAP_EINVAL, "only time() calls allowed in dimensions");
    if (e->nargs < 1 || e->nargs > 2)
        return kap_fail(err, KAP_EINVAL, "time dimension expected 1 or 2 arguments");
    if (e->args[0]->kind != QL_EXPR_DURATION)
        return kap_fail(err, KAP_EINVAL, "time dimension must have duration argument");
    if (e->nargs == 2 && e->args[1]->kind != QL_EXPR_DURATION && !is_call(e->args[1], "now"))
        return kap_fail(err, KAP_EINVAL,
                        e->args[1]->kind == QL_EXPR_CALL ? "time dimension offset function must be now()"
                                                         : "time dimension offset must be duration or now()");
    return KAP_OK;
}

static enum kap_status check_dimensions(const struct ql_select *s, struct kap_error *err)
{
    size_t times = 0;
    for (size_t i = 0; i < s->ndims; i++) {
        const struct ql_expr *e = s->dims[i];
        if (e->kind == QL_EXPR_CALL) {
            KAP_TRY(check_time_call(e, err));
            if (times++)
                return kap_fail(err, KAP_EINVAL, "multiple time dimensions not allowed");
        } else if (is_time(e)) {
            return kap_fail(err, KAP_EINVAL, "time() is a function and expects at least one argument");
        } else if (!is_column(e)) {
            return kap_fail(err, KAP_EINVAL, "only time and tag dimensions allowed");
        }
    }
    return KAP_OK;
}

/* Returns true if the text has GROUP BY time() with a positive interval. The dimensions must have passed
 * check_dimensions(). */
static bool is_text_grouped_by_time(const struct ql_select *s)
{
    for (size_t i = 0; i < s->ndims; i++)
        if (s->dims[i]->kind == QL_EXPR_CALL && s->dims[i]->args[0]->i > 0)
            return true;
    return false;
}

/* --- Function calls --- */

/* A summary of the outermost function calls in expressions. */
struct call_summary {
    size_t n;
    /* All calls are selectors, which are functions like max() that pick existing points instead of computing a
     * value. */
    bool only_selectors;
};

static void count_calls(const struct ql_expr *e, struct call_summary *c)
{
    static const char *const selectors[] = { "bottom", "first", "last", "max", "min", "percentile", "sample", "top" };
    if (e->kind == QL_EXPR_CALL) {
        c->n++;
        c->only_selectors &= is_one_of(e->text, selectors, KAP_COUNT(selectors));
        return;
    }
    if (e->left)
        count_calls(e->left, c);
    if (e->right)
        count_calls(e->right, c);
}

/* Returns the error message if the SELECT clause mixes function calls with raw columns, or NULL if it is valid. One
 * selector may be combined with columns, because it picks a point that has them. */
static const char *find_mix_error(const struct ql_select *s)
{
    struct call_summary all = { .only_selectors = true };
    size_t aggregates = 0; /* Number of fields that contain calls. */
    for (size_t i = 0; i < s->nfields; i++) {
        const size_t before = all.n;
        count_calls(s->fields[i].expr, &all);
        aggregates += all.n > before;
    }
    if (aggregates == 0 || aggregates == s->nfields || (all.only_selectors && aggregates == 1))
        return NULL;
    return all.only_selectors ? "mixing multiple selector functions with tags or fields is not supported"
                              : "mixing aggregate and non-aggregate queries is not supported";
}

static enum kap_status check_mix(const struct ql_select *s, struct kap_error *err)
{
    return s->mix_error ? kap_fail(err, KAP_EINVAL, "%s", s->mix_error) : KAP_OK;
}

static enum kap_status fail_argument_count(const struct ql_expr *e, size_t expected, struct kap_error *err)
{
    return kap_fail(err, KAP_EINVAL, "invalid number of arguments for %.*s, expected %zu, got %zu",
                    KAP_STR_ARG(e->text), expected, e->nargs);
}

static enum kap_status fail_field_expected(const struct ql_expr *e, struct kap_error *err)
{
    return kap_fail(err, KAP_EINVAL, "expected field argument in %.*s()", KAP_STR_ARG(e->text));
}

/* Checks a call of top() or bottom(), which takes names of fields or tags followed by an integer limit. */
static enum kap_status check_top_or_bottom(const struct ql_select *s, const struct ql_expr *e, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf printed = { 0 };
    if (e->nargs < 2)
        return kap_fail(err, KAP_EINVAL, "invalid number of arguments for %.*s, expected at least 2, got %zu",
                        KAP_STR_ARG(e->text), e->nargs);
    const struct ql_expr *limit = e->args[e->nargs - 1];
    if (limit->kind != QL_EXPR_INT) {
        ql_expr_print(&printed, limit);
        return kap_fail(err, KAP_EINVAL, "expected integer as last argument in %.*s(), found %s", KAP_STR_ARG(e->text),
                        printed.p);
    }
    if (s->limit && limit->i > s->limit)
        return kap_fail(err, KAP_EINVAL,
                        "limit (%lld) in %.*s function can not be larger than the LIMIT (%lld) in the select statement",
                        (long long)limit->i, KAP_STR_ARG(e->text), (long long)s->limit);
    for (size_t i = 0; i + 1 < e->nargs; i++) {
        if (e->args[i]->kind == QL_EXPR_VAR)
            continue;
        ql_expr_print(&printed, e->args[i]);
        return kap_fail(err, KAP_EINVAL, "only fields or tags are allowed in %.*s(), found %s", KAP_STR_ARG(e->text),
                        printed.p);
    }
    return KAP_OK;
}

/* Checks a call of percentile() or sample(), which takes a column and a number. */
static enum kap_status check_percentile_or_sample(const struct ql_select *s, const struct ql_expr *e,
                                                  struct kap_error *err)
{
    const bool percentile = is_call(e, "percentile");
    KAP_TRY(check_mix(s, err));
    if (e->nargs != 2)
        return fail_argument_count(e, 2, err);
    if (!is_column(e->args[0]))
        return fail_field_expected(e, err);
    if (e->args[1]->kind != QL_EXPR_INT && !(percentile && e->args[1]->kind == QL_EXPR_NUMBER))
        return kap_fail(err, KAP_EINVAL, "expected %s argument in %.*s()", percentile ? "float" : "integer",
                        KAP_STR_ARG(e->text));
    return KAP_OK;
}

/* Checks an ordinary aggregate such as mean(), which takes one column. An outermost count() also accepts DISTINCT of
 * one column. */
static enum kap_status check_aggregate(const struct ql_expr *e, bool outermost, struct kap_error *err)
{
    const bool is_count = outermost && is_call(e, "count");
    const struct ql_expr *arg = e->nargs ? e->args[0] : NULL;
    if (is_count && e->nargs > 1 && arg->kind == QL_EXPR_DISTINCT)
        return kap_fail(err, KAP_EINVAL, "count(distinct <field>) can only have one argument");
    if (e->nargs != 1)
        return fail_argument_count(e, 1, err);
    if (is_column(arg) || (is_count && arg->kind == QL_EXPR_DISTINCT))
        return KAP_OK;
    if (!is_count || !is_call(arg, "distinct"))
        return fail_field_expected(e, err);
    if (arg->nargs != 1)
        return kap_fail(err, KAP_EINVAL, "count(distinct <field>) can only have one argument");
    return arg->args[0]->kind == QL_EXPR_VAR ? KAP_OK : fail_field_expected(arg, err);
}

static enum kap_status check_moving_average(const struct ql_expr *e, struct kap_error *err)
{
    if (e->nargs != 2)
        return fail_argument_count(e, 2, err);
    if (e->args[1]->kind != QL_EXPR_INT)
        return kap_fail(err, KAP_EINVAL, "second argument for moving_average must be an integer, got *influxql.%s",
                        get_go_type_name(e->args[1]));
    if (e->args[1]->i <= 1)
        return kap_fail(err, KAP_EINVAL, "moving_average window must be greater than 1, got %lld",
                        (long long)e->args[1]->i);
    return KAP_OK;
}

/* Checks the arguments of derivative(), non_negative_derivative() or elapsed(): one value, and optionally a duration as
 * the unit. */
static enum kap_status check_optional_unit(const struct ql_expr *e, struct kap_error *err)
{
    if (e->nargs < 1 || e->nargs > 2)
        return kap_fail(err, KAP_EINVAL,
                        "invalid number of arguments for %.*s, expected at least 1 but no more than 2, got %zu",
                        KAP_STR_ARG(e->text), e->nargs);
    if (e->nargs == 2 && e->args[1]->kind != QL_EXPR_DURATION)
        return kap_fail(err, KAP_EINVAL, "second argument to %.*s must be a duration, got *influxql.%s",
                        KAP_STR_ARG(e->text), get_go_type_name(e->args[1]));
    return KAP_OK;
}

/* Checks a call such as derivative(), and the aggregate that is its first argument if it has one. */
static enum kap_status check_transformation(const struct ql_select *s, const struct ql_expr *e, struct kap_error *err)
{
    KAP_TRY(check_mix(s, err));
    if (is_call(e, "moving_average"))
        KAP_TRY(check_moving_average(e, err));
    else if (is_call(e, "difference") || is_call(e, "cumulative_sum"))
        KAP_TRY(e->nargs == 1 ? KAP_OK : fail_argument_count(e, 1, err));
    else
        KAP_TRY(check_optional_unit(e, err));
    const struct ql_expr *arg = e->args[0];
    if (arg->kind != QL_EXPR_CALL)
        return KAP_OK;
    if (is_top_or_bottom(arg))
        return check_top_or_bottom(s, arg, err);
    return is_call(arg, "percentile") ? check_percentile_or_sample(s, arg, err) : check_aggregate(arg, false, err);
}

/* Checks a call of holt_winters() or holt_winters_with_fit(), which takes an aggregate and two integers. */
static enum kap_status check_forecast(const struct ql_expr *e, struct kap_error *err)
{
    if (e->nargs != 3)
        return fail_argument_count(e, 3, err);
    if (e->args[0]->kind != QL_EXPR_CALL)
        return kap_fail(err, KAP_EINVAL, "must use aggregate function with %.*s", KAP_STR_ARG(e->text));
    if (e->args[1]->kind != QL_EXPR_INT)
        return kap_fail(err, KAP_EINVAL, "expected integer argument as second arg in %.*s", KAP_STR_ARG(e->text));
    if (e->args[1]->i <= 0)
        return kap_fail(err, KAP_EINVAL, "second arg to %.*s must be greater than 0, got %lld", KAP_STR_ARG(e->text),
                        (long long)e->args[1]->i);
    if (e->args[2]->kind != QL_EXPR_INT)
        return kap_fail(err, KAP_EINVAL, "expected integer argument as third arg in %.*s", KAP_STR_ARG(e->text));
    return KAP_OK;
}

static enum kap_status check_call(const struct ql_select *s, const struct ql_expr *e, struct kap_error *err)
{
    if (is_transformation(e->text))
        return check_transformation(s, e, err);
    if (is_top_or_bottom(e))
        return check_top_or_bottom(s, e, err);
    if (is_call(e, "percentile") || is_call(e, "sample"))
        return check_percentile_or_sample(s, e, err);
    if (is_forecast(e->text))
        return check_forecast(e, err);
    KAP_TRY(check_mix(s, err));
    return check_aggregate(e, true, err);
}

/* --- GROUP BY time(), which some calls require and others forbid --- */

/* Checks a call in a query without GROUP BY time(), where a nested aggregate as in derivative(mean(x)) is invalid. */
static enum kap_status check_ungrouped(const struct ql_select *s, const struct ql_expr *e, struct kap_error *err)
{
    if ((is_transformation(e->text) || is_forecast(e->text)) && e->args[0]->kind == QL_EXPR_CALL)
        return kap_fail(err, KAP_EINVAL, "%.*s aggregate requires a GROUP BY interval", KAP_STR_ARG(e->text));
    return KAP_OK;
}

/* Checks a call in a query with GROUP BY time(), where a transformation needs a nested aggregate. */
static enum kap_status check_grouped(const struct ql_select *s, const struct ql_expr *e, struct kap_error *err)
{
    if (is_transformation(e->text) && e->args[0]->kind != QL_EXPR_CALL)
        return kap_fail(err, KAP_EINVAL, "aggregate function required inside the call to %.*s", KAP_STR_ARG(e->text));
    return KAP_OK;
}

/* Checks that all calls suit a query with GROUP BY time() if `grouped` is set, or else a query without it. */
static enum kap_status check_interval(const struct ql_select *s, bool grouped, struct kap_error *err)
{
    struct call_summary all = { 0 };
    for (size_t i = 0; i < s->nfields; i++) {
        count_calls(s->fields[i].expr, &all);
        KAP_TRY(for_each_call(s->fields[i].expr, grouped ? check_grouped : check_ungrouped, s, err));
    }
    return grouped && all.n == 0 ? kap_fail(err, KAP_EINVAL, "GROUP BY requires at least one aggregate function")
                                 : KAP_OK;
}

enum kap_status ql_select_check(struct ql_select *s, struct kap_error *err)
{
    s->mix_error = find_mix_error(s);
    KAP_TRY(check_fields(s, err));
    KAP_TRY(check_dimensions(s, err));
    KAP_TRY(check_distinct(s, err));
    for (size_t i = 0; i < s->nfields; i++)
        KAP_TRY(for_each_call(s->fields[i].expr, check_call, s, err));
    return is_text_grouped_by_time(s) ? check_interval(s, true, err) : KAP_OK;
}

enum kap_status kap_influxql_check_interval(const struct kap_influxql *q, bool is_lenient, struct kap_error *err)
{
    const bool grouped = kap_influxql_is_grouped_by_time(q);
    if (is_lenient && grouped)
        return KAP_OK;
    if (check_interval(q->select, grouped, err) == KAP_OK)
        return KAP_OK;
    return kap_wrap(err, "failed to parse InfluxQL query");
}
