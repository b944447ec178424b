/* Gives the hints about InfluxQL queries, and about the joins and deadmen below them (hints.h). They follow from the
 * script alone. */
#include "api/validation/hints/hints.h"

#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "stream/nodes/deadman/stats.h"

/* Longer durations are not compared, so that sums cannot overflow. */
#define DURATION_MAX_NS (KAP_HOUR * 24 * 3650)

static bool is_ordinary(int64_t duration_ns)
{
    return duration_ns > -DURATION_MAX_NS && duration_ns < DURATION_MAX_NS;
}

bool review_read_query(struct review *r, const struct kap_graph_node *node, struct query_rows *ret)
{
    const struct kap_query *q = node->config;
    struct kap_influxql *influxql;
    if (node->type != &kap_node_query || q->period_ns <= 0 || !is_ordinary(q->period_ns) ||
        !is_ordinary(q->offset_ns) || kap_query_parse(q, &influxql, NULL) != KAP_OK)
        return false;
    *ret = (struct query_rows){ q, kap_influxql_summarize(influxql), KAP_STR("") };
    struct kap_str name;
    if (kap_influxql_get_measurement(influxql, &name))
        ret->measurement = kap_arena_str(r->arena, name);
    kap_influxql_free(influxql);
    for (size_t i = 0; i < q->ndims; i++)
        if (q->dims[i].kind == KAP_INFLUXQL_TIME && q->dims[i].every_ns > 0 && is_ordinary(q->dims[i].every_ns))
            ret->bucket_ns = q->dims[i].every_ns;
    if (ret->bucket_ns) /* A range that begins within an interval has a further row. */
        ret->max_rows = (q->period_ns + ret->bucket_ns - 1) / ret->bucket_ns +
                        !(q->align_group || (q->align && q->every_ns % ret->bucket_ns == 0));
    else
        ret->max_rows = ret->summary.is_aggregated && q->ntimes == 0;
    return true;
}

/* --- The query itself --- */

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
    if (rows->bucket_ns && rows->summary.adds_points && !q->align && !q->align_group && q->every_ns &&
        review_has_below(r, r->node, &kap_node_alert))
        review_add_hint(r, NULL, "intervals",
                        "the first and last intervals of time(%s) are incomplete, so their counts and sums are too "
                        "low; add align()",
                        review_format_duration(r, rows->bucket_ns));
}

static void check_dimensions(struct review *r, const struct kap_query *q)
{
    struct kap_influxql *influxql;
    if (kap_query_parse(q, &influxql, NULL) != KAP_OK)
        return;
    for (const struct kap_str *name = q->group_by.names.v; name && name < q->group_by.names.v + q->group_by.names.n;
         name++)
        if (kap_influxql_computes_with(influxql, *name))
            review_add_hint(r, NULL, "groups", "\"%.*s\" is a field, and groupBy() takes only tags",
                            KAP_STR_ARG(*name));
    kap_influxql_free(influxql);
}

/* --- Joins --- */

/* A query that feeds a join. */
struct side {
    const struct kap_graph_node *query;
    struct query_rows rows;
    /* How long before the time of the query its batches are dated at the join. */
    int64_t lag_ns;
    /* The side passes batches with one row, which InfluxDB dates at the beginning of the period. */
    bool has_single_row;
};

static bool read_side(struct review *r, const struct kap_graph_node *node, struct side *ret)
{
    *ret = (struct side){ .has_single_row = true };
    for (; node->nparents == 1 && node->type != &kap_node_query; node = node->parents[0]) {
        const struct kap_graph_call *shift = node->type == &kap_node_shift ? review_find_call(node, NULL) : NULL;
        if (node->type == &kap_node_window ||
            (shift && (shift->nargs != 1 || !is_ordinary(shift->args[0].value.i) || !is_ordinary(ret->lag_ns))))
            return false;
        ret->lag_ns -= shift ? shift->args[0].value.i : 0;
        ret->has_single_row &= node->edge == KAP_EDGE_BATCH;
    }
    if (!review_read_query(r, node, &ret->rows))
        return false;
    ret->query = node;
    ret->lag_ns += ret->rows.config->offset_ns;
    ret->has_single_row &= ret->rows.summary.is_aggregated && !ret->rows.bucket_ns;
    return true;
}

static bool have_same_measurement(const struct side *a, const struct side *b)
{
    return a->rows.measurement.n && kap_str_eq(a->rows.measurement, b->rows.measurement);
}

/* Queries of different measurements may have different offsets just because one of them is written late. */
static void check_join_times(struct review *r, const struct side *a, const struct side *b)
{
    const int64_t tolerance_ns = review_get_number(r->node, "tolerance");
    const int64_t lag_ns = a->lag_ns - b->lag_ns, a_ns = a->rows.config->period_ns, b_ns = b->rows.config->period_ns;
    if (llabs(lag_ns) > tolerance_ns && have_same_measurement(a, b))
        review_add_hint(r, NULL, "intervals",
                        "the results of the two queries are dated %s apart, and a join matches equal times; shift() "
                        "each by its offset()",
                        review_format_duration(r, llabs(lag_ns)));
    else if (a->has_single_row && b->has_single_row && llabs(a_ns - b_ns) > tolerance_ns &&
             llabs(lag_ns) <= tolerance_ns)
        review_add_hint(r, NULL, "intervals",
                        "the rows are dated at the beginning of periods of %s and %s, so they never match; add |last() "
                        "to each side",
                        review_format_duration(r, a_ns), review_format_duration(r, b_ns));
}

/* Checks the usual ratio of errors to all requests, in which the query of `part` has no row while all is well. */
static void check_join_of_part(struct review *r, const struct side *part, const struct side *whole)
{
    const bool is_filled = part->rows.config->absent.fill != KAP_ABSENT_UNSET ||
                           (r->node->graph->defaults.fill_absent_counts &&
                            kap_absent_default_for_counts(part->query).fill != KAP_ABSENT_NONE);
    if (have_same_measurement(part, whole) && part->rows.summary.adds_points && part->rows.summary.has_filter &&
        !whole->rows.summary.has_filter && !is_filled && !review_find_call(r->node, "fill") &&
        review_has_below(r, r->node, &kap_node_alert))
        review_add_hint(r, NULL, "no-data",
                        "the query in line %d has no row if no point fulfils its WHERE, so the alert cannot recover "
                        "then; add fill(0) to the join",
                        (int)part->query->line);
}

static void check_join(struct review *r)
{
    struct side first, other;
    if (!read_side(r, r->node->parents[0], &first))
        return;
    for (size_t i = 1; i < r->node->nparents; i++) {
        if (!read_side(r, r->node->parents[i], &other))
            continue;
        check_join_times(r, &first, &other);
        check_join_of_part(r, &first, &other);
        check_join_of_part(r, &other, &first);
    }
}

/* --- Deadmen --- */

/* Checks the alert node of a deadman, whose node `stats` may count the rows of a query. */
static void check_deadman(struct review *r, const struct kap_graph_node *stats)
{
    struct query_rows rows;
    struct threshold t;
    if (!stats->watched || !review_read_query(r, stats->watched, &rows) || rows.config->every_ns <= 0 ||
        !review_read_threshold(*(const struct kap_expr *const *)review_get_property(r, "crit"), &t) || t.is_upper)
        return;
    const int64_t interval_ns = kap_stats_interval(stats), nresponses = interval_ns / rows.config->every_ns;
    if (nresponses == 0)
        review_add_hint(r, NULL, "intervals", "the query runs every %s, so a deadman of %s also reports live series",
                        review_format_duration(r, rows.config->every_ns), review_format_duration(r, interval_ns));
    else if (rows.max_rows && (double)nresponses * (double)rows.max_rows <= t.limit)
        review_add_hint(
            r, NULL, "limits",
            "a deadman counts the rows of the query, at most %.0f in %s, so a limit of %g also reports live series",
            (double)nresponses * (double)rows.max_rows, review_format_duration(r, interval_ns), t.limit);
}

void review_check_queries(struct review *r)
{
    const struct kap_graph_node *node = r->node;
    struct query_rows rows;
    if (review_read_query(r, node, &rows)) {
        check_range(r, &rows);
        check_buckets(r, &rows);
        check_dimensions(r, rows.config);
    } else if (node->type == &kap_node_join) {
        check_join(r);
    } else if (node->type == &kap_node_alert && node->parents[0]->type == &kap_node_derivative) {
        check_deadman(r, node->parents[0]->parents[0]);
    }
}
