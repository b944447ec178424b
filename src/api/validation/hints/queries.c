/* Models the output of an InfluxQL query, and checks its text and its schedule (hints.h). */
#include "api/validation/hints/hints.h"

#include "base/memory/mem.h"
#include "base/time/duration.h"

/* Further comparisons of a WHERE clause are not checked. */
enum { COMPARISONS_MAX = 50 };
/* The delay of a series is known once it has been written this often. */
enum { WRITES_MIN = 3 };

/* The first point of a period often lies at its start, so first() counts as dated there. */
static enum row_time find_row_time(const struct kap_influxql_parts *parts)
{
    const struct kap_str function = parts->noutputs == 1 ? parts->outputs[0].function : KAP_STR("");
    if (kap_str_is(function, "min") || kap_str_is(function, "max"))
        return ROW_AT_ANY_POINT;
    return kap_str_is(function, "last") ? ROW_AT_LAST_POINT : ROW_AT_START;
}

static struct query_rows *describe_rows(struct review *r, const struct kap_influxql *influxql)
{
    const struct kap_query *q = r->node->config;
    struct query_rows *rows = KAP_ARENA_NEW(r->arena, struct query_rows);
    *rows = (struct query_rows){ r->node, q, kap_influxql_summarize(influxql), KAP_STR("") };
    (void)kap_influxql_get_measurement(influxql, &rows->measurement);
    for (size_t i = 0; i < q->ndims; i++)
        if (q->dims[i].kind == KAP_INFLUXQL_TIME && q->dims[i].every_ns > 0 &&
            review_is_ordinary_duration(q->dims[i].every_ns))
            rows->bucket_ns = q->dims[i].every_ns;
    if (rows->bucket_ns) /* A range that begins within an interval has a further row. */
        rows->max_rows = (q->period_ns + rows->bucket_ns - 1) / rows->bucket_ns +
                         !(q->align_group || q->rounding == KAP_QUERY_ROUNDS_BOTH ||
                           (q->align && q->every_ns % rows->bucket_ns == 0));
    else
        rows->max_rows = rows->summary.is_aggregated && q->ntimes == 0;
    return rows;
}

/* --- The time range --- */

static void check_range(struct review *r, const struct query_rows *rows)
{
    const struct kap_query *q = rows->config;
    const int64_t age_ns = q->offset_ns + q->period_ns;
    if (rows->summary.min_age_ns >= age_ns && rows->summary.min_age_ns > 0)
        review_add_hint(r, NULL, "intervals",
                        "the query reads only the last %s, which its condition on time excludes; use offset() instead",
                        review_format_duration(r, age_ns));
    else if (rows->summary.max_age_ns > age_ns)
        review_add_hint(
            r, NULL, "intervals",
            "the query reads only the last %s, and not %s as its condition on time says; use period() instead",
            review_format_duration(r, age_ns), review_format_duration(r, rows->summary.max_age_ns));
}

static void check_buckets(struct review *r, const struct query_rows *rows)
{
    const struct kap_query *q = rows->config;
    if (q->ntimes == 0 && q->fill.type != KAP_MISSING && !rows->summary.is_aggregated)
        review_add_hint(r, NULL, "intervals",
                        "fill() has no effect without an aggregate and groupBy(time()); for series without a row, use "
                        "fillAbsent()");
    if (rows->bucket_ns > q->period_ns)
        review_add_hint(r, NULL, "intervals",
                        "the query reads only %s, which does not fill an interval of time(%s); use a longer period()",
                        review_format_duration(r, q->period_ns), review_format_duration(r, rows->bucket_ns));
}

static void check_period(struct review *r, const struct flow *source, const struct query_rows *rows)
{
    const int64_t interval_ns = flow_get_interval(source);
    if (rows->config->period_ns < interval_ns && !rows->summary.adds_points)
        review_add_hint(r, NULL, "intervals", "a series has a point every %s, so a period of %s is often empty",
                        review_format_duration(r, interval_ns), review_format_duration(r, rows->config->period_ns));
    else if (rows->bucket_ns && rows->bucket_ns < interval_ns && !rows->summary.adds_points &&
             (rows->config->fill.type == KAP_INT || rows->config->fill.type == KAP_FLOAT))
        review_add_hint(
            r, NULL, "intervals",
            "a series has a point every %s, so fill() invents values for intervals of time(%s) while all is "
            "well; use longer intervals",
            review_format_duration(r, interval_ns), review_format_duration(r, rows->bucket_ns));
}

/* A query for a mean or the latest value may be meant as a sample, but one that counts or lists events loses some. */
static void check_gaps(struct review *r, const struct query_rows *rows)
{
    const struct kap_query *q = rows->config;
    if (q->every_ns > q->period_ns && (rows->summary.adds_points || !rows->summary.is_aggregated) &&
        review_has_below(r, r->node, &kap_node_alert))
        review_add_hint(r, NULL, "intervals", "the query reads only %s of every %s; are period() and every() swapped?",
                        review_format_duration(r, q->period_ns), review_format_duration(r, q->every_ns));
}

/* Returns whether the series is written as its data arise. The points of an import are old without being late. */
static bool is_written_live(const struct kap_surveyed_series *s)
{
    return s->nwrites >= WRITES_MIN && s->last_arrived_ns - s->first_arrived_ns >= s->min_gap_ns &&
           review_is_ordinary_duration(s->min_delay_ns);
}

/* Compares the time range with the delay of the slowest series. Most rules can spare their last few points, so there is
 * a hint only if the query misses at least half of them. */
static void check_delay(struct review *r, const struct flow *source, const struct query_rows *rows)
{
    const struct kap_query *q = rows->config;
    int64_t delay_ns = INT64_MIN;
    for (size_t i = 0; source->has_data && i < source->nseries; i++)
        if (is_written_live(source->series[i]))
            delay_ns = KAP_MAX(delay_ns, source->series[i]->min_delay_ns);
    if (delay_ns == INT64_MIN)
        return;
    const int64_t unit_ns = delay_ns > 30 * KAP_S ? KAP_MINUTE : 10 * KAP_S;
    if (delay_ns >= KAP_S && delay_ns - q->offset_ns >= q->period_ns / 2)
        review_add_hint(r, NULL, "intervals",
                        "points arrive %s after their time, so the query runs before %s are there; set "
                        "offset(%s)",
                        review_format_duration(r, delay_ns / KAP_S * KAP_S),
                        delay_ns - q->offset_ns >= q->period_ns ? "they" : "half of them",
                        review_format_duration(r, ((delay_ns + 5 * KAP_S) / unit_ns + 1) * unit_ns));
    else if (q->offset_ns == 0 && -delay_ns > KAP_MAX(q->period_ns, 5 * KAP_MINUTE))
        review_add_hint(r, NULL, "intervals",
                        "points are dated %s ahead, so the query finds them only that much later; correct the time of "
                        "their writer, or use a negative offset()",
                        review_format_duration(r, (KAP_MINUTE / 2 - delay_ns) / KAP_MINUTE * KAP_MINUTE));
}

/* --- The WHERE clause --- */

/* Returns NULL unless the operand is a name, a text or a number. */
static struct kap_expr *translate_operand(struct review *r, const struct kap_influxql_operand *operand)
{
    if (operand->value.type == KAP_MISSING && operand->name.n == 0)
        return NULL;
    struct kap_expr *e = KAP_ARENA_NEW(r->arena, struct kap_expr);
    *e = operand->name.n ? (struct kap_expr){ .kind = KAP_EXPR_REFERENCE, .name = operand->name }
                         : (struct kap_expr){ .kind = KAP_EXPR_LITERAL, .value = operand->value };
    return e;
}

/* Returns a comparison as a lambda expression, so that it gets the same checks, or NULL if it has no such form. */
static const struct kap_expr *translate_comparison(struct review *r, const struct kap_influxql_comparison *c)
{
    static const enum kap_op ops[] = { KAP_OP_NE, KAP_OP_LT, KAP_OP_LE, KAP_OP_GT, KAP_OP_GE };
    struct kap_expr *e = KAP_ARENA_NEW(r->arena, struct kap_expr);
    *e = (struct kap_expr){ .kind = KAP_EXPR_BINARY,
                            .op = KAP_OP_EQ,
                            .left = translate_operand(r, &c->left),
                            .right = translate_operand(r, &c->right) };
    for (size_t i = 0; i < KAP_COUNT(ops); i++)
        if (strcmp(c->op, kap_op_text(ops[i])) == 0)
            e->op = ops[i];
    const bool is_about_time = kap_str_is_nocase(c->left.name, "time") || kap_str_is_nocase(c->right.name, "time");
    return e->left && e->right && !is_about_time ? e : NULL;
}

static void apply_comparison(struct review *r, struct flow *source, const struct kap_influxql_comparison *c)
{
    const struct kap_expr *e = translate_comparison(r, c);
    const struct column *left = flow_find_column(source, c->left.name);
    const enum kap_type type = c->right.value.type;
    if (left && left->is_original && left->type != KAP_MISSING && type != KAP_MISSING &&
        (left->type == KAP_STRING) != (type == KAP_STRING)) {
        review_add_hint(r, NULL, "types", "\"%.*s\" is a %s, so it never matches a value %s single quotes",
                        KAP_STR_ARG(left->name),
                        left->is_tag               ? "tag"
                        : left->type == KAP_STRING ? "string"
                                                   : "field without text",
                        type == KAP_STRING ? "in" : "without");
    } else if (e) {
        review_check_condition(r, source, e, c->is_required);
        if (c->is_required)
            flow_filter_series(r, source, e);
    }
}

/* --- The SELECT clause --- */

/* InfluxDB numbers repeated names, as in mean and mean_1. */
static struct kap_str make_unique_name(struct review *r, const struct flow *f, struct kap_str name)
{
    struct kap_str unique = name;
    for (size_t i = 1; flow_find_column(f, unique); i++)
        unique = kap_str(kap_arena_printf(r->arena, "%.*s_%zu", KAP_STR_ARG(name), i));
    return unique;
}

/* Returns the query's condition on a field as one on the column `name`, which has its values, or else NULL. */
static const struct kap_expr *rename_filter(struct review *r, const struct kap_expr *filter,
                                            const struct kap_influxql_output *output, struct kap_str name)
{
    static const char *const functions[] = { "mean", "median", "min", "max", "first", "last" };
    bool keeps_values = output->function.n == 0;
    for (size_t i = 0; i < KAP_COUNT(functions); i++)
        keeps_values |= kap_str_is(output->function, functions[i]);
    if (!filter || !keeps_values || filter->left->kind != KAP_EXPR_REFERENCE ||
        !kap_str_eq(filter->left->name, output->field))
        return NULL;
    struct kap_expr *renamed = KAP_ARENA_NEW(r->arena, struct kap_expr);
    *renamed = *filter;
    renamed->left = translate_operand(r, &(struct kap_influxql_operand){ name });
    return renamed;
}

static void add_output(struct review *r, struct flow *f, struct flow *source, const struct kap_influxql_output *output)
{
    struct column c = { .source = output->field };
    if (output->function.n) {
        c = flow_compute_function(r, source, output->function, output->field);
    } else if (output->field.n && !kap_str_is(output->field, "time")) {
        const struct column *selected = review_require_column(r, source, NULL, ROLE_ANY, output->field);
        if (selected)
            c = (struct column){ .type = selected->type,
                                 .has_range = selected->has_range,
                                 .min = selected->min,
                                 .max = selected->max,
                                 .quantity = selected->quantity,
                                 .source = output->field };
    }
    c.name = output->is_prefix ? output->name : make_unique_name(r, f, output->name);
    c.presence = output->is_prefix ? COLUMNS_UNKNOWN : COLUMN_PRESENT;
    /* The response is JSON, whose numbers all become floats. */
    c.type = output->is_number || c.type == KAP_INT ? KAP_FLOAT : c.type;
    flow_set_column(r, f, c);
    const struct kap_query *q = r->node->config;
    if (!f->value_filter && q->absent.fill == KAP_ABSENT_UNSET)
        f->value_filter = rename_filter(r, source->value_filter, output, c.name);
}

/* Adds the surveyed fields to the output of SELECT *, so that their types and values are checked below. */
static void add_all_fields(struct review *r, struct flow *f, struct flow *source)
{
    for (size_t i = 0; source->has_data && i < source->ncolumns; i++) {
        const struct column *c = &source->columns[i];
        if (c->presence == COLUMN_PRESENT && c->is_original && !c->is_tag)
            add_output(r, f, source, &(struct kap_influxql_output){ .name = c->name, .field = c->name });
    }
}

/* Checks the functions that take the points of a group for successive values of one thing. */
static void check_mixed_series(struct review *r, const struct flow *source, const struct kap_influxql_output *output)
{
    static const char *const functions[] = { "first",      "last",
                                             "derivative", "non_negative_derivative",
                                             "difference", "non_negative_difference" };
    for (size_t i = 0; i < KAP_COUNT(functions) && !source->value_filter; i++) {
        const char *tag = kap_str_is(output->function, functions[i])
                              ? flow_find_separating_tag(source, source->grouping, NULL)
                              : NULL;
        if (tag)
            review_add_hint(r, NULL, "groups",
                            "%s() mixes series that differ in \"%s\"; add '%s' to groupBy(), or select one with WHERE",
                            functions[i], tag, tag);
    }
}

/* Replaces the columns of the measurement by those of the response, which has only the tags of the group. */
static void apply_outputs(struct review *r, struct flow *f, const struct kap_influxql_parts *parts)
{
    const struct kap_query *q = r->node->config;
    struct flow source = *f;
    f->columns = NULL;
    f->ncolumns = 0;
    f->value_filter = NULL;
    if (parts->noutputs == 1 && parts->outputs[0].is_prefix && parts->outputs[0].name.n == 0)
        add_all_fields(r, f, &source);
    for (size_t i = 0; i < parts->noutputs && !f->is_too_wide; i++)
        add_output(r, f, &source, &parts->outputs[i]);
    for (size_t i = 0; i < parts->noutputs; i++) {
        const struct kap_str field = parts->outputs[i].field;
        if (field.n && !flow_find_column(f, field) && !flow_may_have(f, ROLE_FIELD, field))
            flow_remove_column(r, f, field, false);
    }
    flow_apply_grouping(r, &source, &q->group_by);
    for (size_t i = 0; i < parts->noutputs && !review_has_hint(r); i++)
        check_mixed_series(r, &source, &parts->outputs[i]);
    flow_reduce_tags(r, &source);
    for (size_t i = 0; i < source.ncolumns; i++) {
        const struct column *c = &source.columns[i];
        if (c->is_tag && c->presence != COLUMN_REMOVED)
            flow_set_column(r, f, *c);
    }
    f->grouping = source.grouping;
    f->tags_reduced_by = source.tags_reduced_by;
    f->has_data = source.has_data;
}

/* Returns whether the survey reaches as far back as the query, so that a name which it lacks is not in the response
 * either. With fillAbsent(), the script says that the data may be absent. */
static bool is_range_surveyed(const struct flow *source, const struct kap_query *q)
{
    int64_t span_ns;
    for (size_t i = 0; q->absent.fill == KAP_ABSENT_UNSET && i < source->nseries; i++)
        if (!__builtin_sub_overflow(source->series[i]->last_ns, source->series[i]->first_ns, &span_ns) &&
            span_ns >= q->period_ns + q->offset_ns)
            return true;
    return false;
}

static void free_query(void *influxql)
{
    kap_influxql_free(influxql);
}

void flow_apply_query(struct review *r, struct flow *f)
{
    const struct kap_query *q = r->node->config;
    struct kap_influxql *influxql;
    *f = (struct flow){ .grouping = &q->group_by };
    flow_forget_columns(r, f);
    if (q->period_ns == 0)
        review_add_hint(r, NULL, "intervals", "the query has no period(), so its time range is empty");
    if (q->period_ns <= 0 || !review_is_ordinary_duration(q->period_ns) || !review_is_ordinary_duration(q->offset_ns) ||
        kap_query_parse(q, &influxql, NULL) != KAP_OK)
        return;
    kap_graph_own_draft(r->node->graph, influxql, free_query); /* The flows below borrow its names. */
    struct query_rows *rows = describe_rows(r, influxql);
    const struct kap_influxql_parts parts = kap_influxql_list_parts(influxql, r->arena);
    size_t nsources;
    const struct kap_influxql_source *source = kap_influxql_sources(influxql, &nsources);
    check_range(r, rows);
    check_buckets(r, rows);
    flow_select_source(r, f, &(struct kap_from){ source->db, source->rp, rows->measurement });
    const bool is_survey_partial = f->is_partial;
    /* InfluxDB has older series than the survey, and merges the points of one time into a row. */
    f->is_partial = f->is_filtered = true;
    f->has_single_series = !rows->summary.is_aggregated;
    for (size_t i = 0; i < KAP_MIN(parts.ncomparisons, (size_t)COMPARISONS_MAX); i++)
        apply_comparison(r, f, &parts.comparisons[i]);
    if (!q->align || q->period_ns > flow_get_interval(f)) /* Otherwise the only point may lie at the start. */
        rows->row_time = find_row_time(&parts);
    check_period(r, f, rows);
    check_gaps(r, rows);
    check_delay(r, f, rows);
    f->is_partial = is_survey_partial || !is_range_surveyed(f, q);
    apply_outputs(r, f, &parts);
    f->is_partial = true;
    f->timing = (struct timing){ rows,         q->every_ns,
                                 q->period_ns, rows->max_rows,
                                 q->offset_ns, .has_single_row = rows->summary.is_aggregated && !rows->bucket_ns };
}
