/* Finds InfluxQL queries that run before their rows have reached InfluxDB. Such a query succeeds and finds nothing, so
 * its task misses alerts without any error. impl.h has the terms, and documents the functions.
 *
 * While the responses of a query stay empty, the query of the first empty tick is repeated, at intervals that double.
 * If that time range has rows by then, they have arrived late. The rows are not passed to the task, because its nodes
 * have moved on. The search then begins again with the next tick, so that the problem ends if
 * the delay was an exception. A query that finds rows is never repeated. */
#include "inputs/batch/impl.h"

#include "base/daemon/problems.h"
#include "base/time/duration.h"
#include "stream/runtime/plan.h"

#include <math.h>

/* The shortest and the longest time after a tick at which its query is repeated. */
#define REPEAT_MIN_NS (30 * KAP_S)
#define REPEAT_MAX_NS (24 * KAP_HOUR)

void batch_end_late_rows(struct scheduled_query *a)
{
    if (a->found_after_ns)
        kap_problem_end(KAP_PROBLEM_LATE_ROWS, kap_str(a->task));
    a->found_after_ns = 0;
}

/* Returns whether the query may be repeated. */
static bool is_watched(const struct scheduled_query *a)
{
    const struct kap_graph_node *node = kap_batch_source_node(a->source);
    return node->type == &kap_node_query && kap_serves_only_alerts(node);
}

/* Raises the problem for rows that were found `age_ns` after their tick. They may lie anywhere in the time range, so
 * the advised offset includes the period. */
static void raise_late_rows(struct scheduled_query *a, int64_t age_ns)
{
    const struct kap_graph_node *node = kap_batch_source_node(a->source);
    const struct kap_query *query = node->config;
    const double minutes = ((double)query->offset_ns + (double)query->period_ns + (double)age_ns) / (double)KAP_MINUTE;
    a->found_after_ns = age_ns;
    kap_problem_raise(KAP_PROBLEM_LATE_ROWS, kap_str(a->task),
                      "task %s runs here, but its query in line %d finds nothing, because the rows reach InfluxDB only "
                      "after their period was queried; set offset(%.0fm)",
                      a->task, (int)node->line, ceil(minutes));
}

void batch_check_late_rows(const struct batch_query *q, bool has_rows)
{
    struct scheduled_query *a = q->scheduled;
    if (has_rows) {
        a->is_empty = false;
        batch_end_late_rows(a);
        return;
    }
    if (!a->is_empty || q->tick_ns < a->first_empty_ns) { /* The clock may have been set back. */
        a->is_empty = true;
        a->first_empty_ns = q->tick_ns;
        a->repeat_after_ns = REPEAT_MIN_NS;
    }
    const int64_t age_ns = q->tick_ns - a->first_empty_ns;
    if (age_ns < a->repeat_after_ns || a->repeat_after_ns > REPEAT_MAX_NS)
        return;
    a->repeat_after_ns = 2 * age_ns;
    /* A replica repeats the earlier query only if it has sent this tick's, or has the problem to end. */
    if ((q->outcome != KAP_STORE_RESPONDED && !a->found_after_ns) || !is_watched(a))
        return;
    if (kap_batch_source_finds_rows(a->source, a->owner->opt.influxdb, a->first_empty_ns, &a->is_stopped)) {
        raise_late_rows(a, age_ns);
        a->is_empty = false;
    } else if (age_ns >= 2 * a->found_after_ns) {
        batch_end_late_rows(a);
    }
}
