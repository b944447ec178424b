/* Records what each running task needs from the input log (the recent points on disk), and reports a log that is too
 * short for that. A task's *lookback* is the span of past points from which its state is made. internal.h declares the
 * functions. */
#include "tasks/internal.h"

#include "base/daemon/problems.h"
#include "base/time/duration.h"
#include "inputs/log/log.h"
#include "stream/runtime/lookback.h"

void kap_tasks_note_graph(struct kap_tasks *t, struct kap_str id, struct kap_graph *graph)
{
    const int64_t lookback_ns = graph->type == KAP_TASK_STREAM ? kap_graph_lookback(graph, 1).ns : 0;
    const bool is_replayable = kap_graph_is_replayable(graph);
    kap_lock(&t->table_lock);
    struct kap_task_entry *e = kap_map_get(t->tasks, id);
    if (e) {
        e->running.lookback_ns = lookback_ns;
        e->running.is_replayable = is_replayable;
    }
    kap_unlock(&t->table_lock);
}

void kap_tasks_check_log_coverage(const struct kap_tasks *t, const struct kap_round_task *v, size_t n)
{
    const struct kap_round_task *longest = NULL;
    if (!t->opt.backfill.log)
        return;
    for (size_t i = 0; i < n; i++)
        if (!longest || v[i].running.lookback_ns > longest->running.lookback_ns)
            longest = &v[i];
    const struct kap_input_log_stats log = kap_input_log_stats(t->opt.backfill.log);
    const int64_t covered_ns = log.last_ns - log.first_ns;
    if (!longest || !log.is_full || covered_ns >= longest->running.lookback_ns) {
        kap_problem_end(KAP_PROBLEM_INPUT_LOG_SHORT, KAP_STR(""));
        return;
    }
    kap_problem_raise(KAP_PROBLEM_INPUT_LOG_SHORT, KAP_STR(""),
                      "the input log has room for only %.1f minutes, and task %.*s looks back %.1f. Without InfluxDB, "
                      "backfilling and backtests lack the rest. Raise [input] size",
                      (double)covered_ns / (double)KAP_MINUTE, KAP_STR_ARG(longest->def->id),
                      (double)longest->running.lookback_ns / (double)KAP_MINUTE);
}
