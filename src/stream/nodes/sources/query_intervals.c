/* Lets alerts see whole intervals of GROUP BY time() (query.h). A time range that begins or ends within an interval
 * cuts it, and its count or sum is then too low: a steady 60 points a minute would give rows such as 27 and 33. So the
 * range is moved back to the boundaries of the intervals. Consecutive ranges that meet still do so afterwards. */
#include "stream/nodes/sources/query.h"

#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "base/time/tz.h"

/* Returns the node's time dimension, or NULL if it has none whose intervals fit into the period. */
static const struct kap_influxql_dim *find_time_dim(const struct kap_query *q)
{
    for (size_t i = 0; i < q->ndims; i++)
        if (q->dims[i].kind == KAP_INFLUXQL_TIME && q->dims[i].every_ns > 0 && q->dims[i].every_ns <= q->period_ns)
            return &q->dims[i];
    return NULL;
}

/* --- Choosing the range --- */

/* Clears the bool at `ctx` unless the expression consists of upper limits, such as "count" > 100. */
static void require_upper_limits(void *ctx, const struct kap_expr *e)
{
    if (e->kind == KAP_EXPR_BINARY && (e->op == KAP_OP_AND || e->op == KAP_OP_OR)) {
        require_upper_limits(ctx, e->left);
        require_upper_limits(ctx, e->right);
        return;
    }
    *(bool *)ctx &= e->kind == KAP_EXPR_BINARY && (e->op == KAP_OP_GT || e->op == KAP_OP_GE) &&
                    e->left->kind == KAP_EXPR_REFERENCE && e->right->kind == KAP_EXPR_LITERAL;
}

/* Returns true if the node is an alert whose level a further row with too low values cannot distort. */
static bool ignores_low_rows(const struct kap_graph_node *node)
{
    bool ret = node->type->has_handlers;
    if (ret)
        node->type->run->expressions(node, require_upper_limits, &ret);
    for (const struct kap_graph_call *call = node->calls; call; call = call->next)
        ret &= !call->prop || strcmp(call->prop->name, "all") != 0;
    return ret;
}

/* Returns true if the query may also read the interval that is still running. A limit that its count has exceeded stays
 * exceeded, so the alert need not wait for its end, which may be a day away. */
static bool may_read_running_interval(const struct kap_graph_node *node, const struct kap_influxql *influxql)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    const struct kap_influxql_parts parts = kap_influxql_list_parts(influxql, arena);
    bool ret = true;
    for (size_t i = 0; i < parts.noutputs; i++)
        ret &= kap_str_is(parts.outputs[i].function, "count") || kap_str_is(parts.outputs[i].function, "sum");
    for (size_t i = 0; i < node->nchildren; i++)
        ret &= ignores_low_rows(node->children[i]);
    return ret;
}

static bool has_alert(const struct kap_graph *g)
{
    for (size_t i = 0; i < g->n; i++)
        if (g->nodes[i]->type->has_handlers)
            return true;
    return false;
}

void kap_query_choose_rounding(const struct kap_graph_node *node, const struct kap_influxql *influxql)
{
    struct kap_query *q = node->config;
    if (!find_time_dim(q) || !kap_influxql_summarize(influxql).adds_points || !has_alert(node->graph))
        return;
    if (may_read_running_interval(node, influxql)) {
        q->rounding = KAP_QUERY_ROUNDS_START;
        return;
    }
    /* The other queries of the task follow, or a join would get batches of different intervals, and pair none. */
    for (size_t i = 0; i < node->graph->n; i++) {
        struct kap_query *other = node->graph->nodes[i]->config;
        if (node->graph->nodes[i]->type == &kap_node_query && other->rounding == KAP_QUERY_ROUNDS_NOTHING)
            other->rounding = KAP_QUERY_ROUNDS_BOTH;
    }
}

/* --- Computing the range --- */

int64_t kap_query_get_rounding_ns(const struct kap_query *q)
{
    const struct kap_influxql_dim *d = q->rounding == KAP_QUERY_ROUNDS_NOTHING ? NULL : find_time_dim(q);
    return d ? d->every_ns : 0;
}

/* Returns the remainder of a division that rounds down. It is never negative. */
static int64_t find_remainder(int64_t x, int64_t divisor)
{
    return x % divisor + (x % divisor < 0 ? divisor : 0);
}

/* Returns the beginning of the interval that contains `time_ns`. As in InfluxDB, intervals follow the local time of
 * `zone`, so a day may have 23 or 25 hours. */
static int64_t find_interval_start(const struct kap_influxql_dim *d, const struct kap_tz *zone, int64_t time_ns)
{
    const int64_t ahead_ns = zone ? kap_tz_ahead_s(zone, time_ns) * KAP_S : 0;
    const int64_t phase_ns = find_remainder(d->offset_ns % d->every_ns - ahead_ns, d->every_ns);
    const int64_t start_ns = time_ns - find_remainder(find_remainder(time_ns, d->every_ns) - phase_ns, d->every_ns);
    const int64_t change_ns = zone ? ahead_ns - kap_tz_ahead_s(zone, start_ns) * KAP_S : 0;
    return llabs(change_ns) < d->every_ns ? start_ns + change_ns : start_ns;
}

void kap_query_round_range(const struct kap_query *q, const struct kap_tz *zone, int64_t *start_ns, int64_t *stop_ns)
{
    const struct kap_influxql_dim *d = find_time_dim(q);
    if (!d || q->rounding == KAP_QUERY_ROUNDS_NOTHING || *start_ns < 0) /* No data are older than 1970. */
        return;
    if (q->align_group) { /* The intervals begin with the range, so only its length matters. */
        *start_ns -= find_remainder(*start_ns - *stop_ns, d->every_ns);
        return;
    }
    const int64_t running_ns = find_interval_start(d, zone, *stop_ns);
    /* A period of 24 hours may lie within a day of 25, and the day before is then the latest whole one. */
    *start_ns = find_interval_start(d, zone, KAP_MIN(*start_ns, running_ns - 1));
    if (q->rounding == KAP_QUERY_ROUNDS_BOTH)
        *stop_ns = running_ns;
}
