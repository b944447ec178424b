/* Decides which checkpoints of large states are postponed, to write less to the disk. A round is the periodic pass that
 * saves the states of all tasks. It may leave a state out if replaying the input log (the recent points on disk) from
 * the older checkpoint would restore it exactly.
 *
 * The bytes that the log writes earn credit for writing large states, and the state with the oldest checkpoint is saved
 * first. So each is saved once the log has grown by about 1.4 times their total size, and the writing is spread over
 * the rounds. A state is saved earlier if its replay would be long, or if the log might not have all its points.
 * internal.h declares the functions. */
#include "tasks/internal.h"

#include "base/daemon/problems.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "inputs/log/log.h"
#include "stream/runtime/lookback.h"

enum {
    /* A state of at least this size is large. */
    LARGE_BYTES = 8 << 10,
    /* A smaller total of large states is not worth a longer replay. */
    MIN_TOTAL_BYTES = 4 << 20,
    /* The bytes of credit that 100 bytes of the log earn. */
    CREDIT_PERCENT = 70,
    /* A checkpoint is postponed for at most this many rounds. */
    MAX_POSTPONED_ROUNDS = 30,
    /* It is postponed for fewer rounds once there are this many points to replay: 10 minutes of 1,000 Telegraf
     * hosts. */
    LONG_REPLAY_POINTS = 3000000,
    LONG_REPLAY_ROUNDS = 10,
    /* Most points to replay: 2 minutes of 10,000 Telegraf hosts. */
    MAX_REPLAY_POINTS = 6000000,
    /* The points to replay may take this part of the log. */
    LOG_DIVISOR = 4,
};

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

struct kap_input_log_sample kap_tasks_sample_input_log(const struct kap_tasks *t)
{
    const struct kap_input_log_stats s = t->opt.backfill.log ? kap_input_log_stats(t->opt.backfill.log)
                                                             : (struct kap_input_log_stats){ 0 };
    return (struct kap_input_log_sample){ s.written_bytes,     s.points,
                                          s.left_out,          s.last_ns,
                                          s.complete_after_ns, kap_clock_mono(t->opt.clock) };
}

/* Returns whether the server's settings allow postponing. They do not if other members keep copies of checkpoints,
 * since these must take over quickly. Nor do they if topics are not stored, since only the checkpoint then knows which
 * alerts were sent. */
static bool may_postpone(const struct kap_tasks *t)
{
    const struct kap_tasks_options *o = &t->opt;
    return o->backfill.log && o->data_dir && o->backfill.services->alerts_are_stored &&
           !(o->keeps_copies && o->keeps_copies(o->cluster_ctx));
}

/* Returns whether the task's state is large, has changed since its checkpoint, and can be restored by a replay. */
static bool is_candidate(const struct kap_round_task *task)
{
    const struct kap_running_task *r = &task->running;
    return r->is_replayable && r->saved_bytes >= LARGE_BYTES && task->position_ns &&
           task->change_count != r->saved_change_count;
}

/* Returns whether, at the next round, the input log will still have all points since the checkpoint at `saved`, and not
 * too many to replay. It assumes that the log grows as much as in the last round, and allows only a part of its
 * capacity in case the input grows. If the log has deleted segments, its present size counts as its capacity, because
 * the disk may be full. */
static bool can_replay(const struct kap_tasks *t, const struct kap_input_log_stats *log,
                       const struct kap_input_log_sample *saved)
{
    const uint64_t bytes = 2 * log->written_bytes - saved->written_bytes - t->log_at_last_round.written_bytes;
    const uint64_t points = 2 * log->points - saved->points - t->log_at_last_round.points;
    const int64_t age_ns = kap_clock_mono(t->opt.clock) - saved->mono_ns + t->opt.checkpoint_interval_ns;
    const bool has_new_gap = log->complete_after_ns != saved->complete_after_ns &&
                             log->complete_after_ns >= saved->last_ns;
    const int max_rounds = points < LONG_REPLAY_POINTS ? MAX_POSTPONED_ROUNDS : LONG_REPLAY_ROUNDS;
    return !has_new_gap && log->left_out == saved->left_out &&
           bytes < (log->deleted_ns ? log->bytes : log->most_bytes) / LOG_DIVISOR && points < MAX_REPLAY_POINTS &&
           age_ns / max_rounds < t->opt.checkpoint_interval_ns && (!log->age_ns || age_ns < log->age_ns / 2);
}

static int compare_checkpoint_times(const void *a, const void *b)
{
    const int64_t x = ((const struct kap_round_task *)a)->running.log_at_save.mono_ns;
    const int64_t y = ((const struct kap_round_task *)b)->running.log_at_save.mono_ns;
    return (x > y) - (x < y);
}

void kap_tasks_postpone_large(struct kap_tasks *t, struct kap_round_task *v, size_t n)
{
    const struct kap_input_log_sample now = kap_tasks_sample_input_log(t);
    int64_t total_bytes = 0;
    for (size_t i = 0; i < n; i++)
        total_bytes += is_candidate(&v[i]) ? (int64_t)v[i].running.saved_bytes : 0;
    const int64_t logged_bytes = (int64_t)(now.written_bytes - t->log_at_last_round.written_bytes);
    t->credit_bytes = KAP_MIN(t->credit_bytes + logged_bytes * CREDIT_PERCENT / 100, total_bytes);
    if (total_bytes >= MIN_TOTAL_BYTES && may_postpone(t)) {
        const struct kap_input_log_stats log = kap_input_log_stats(t->opt.backfill.log);
        bool is_credit_spent = false;
        qsort(v, n, sizeof *v, compare_checkpoint_times);
        for (struct kap_round_task *task = v; task < v + n; task++) {
            if (!is_candidate(task))
                continue;
            const int64_t bytes = (int64_t)task->running.saved_bytes;
            is_credit_spent |= t->credit_bytes < bytes;
            task->is_postponed = is_credit_spent && can_replay(t, &log, &task->running.log_at_save);
            if (!task->is_postponed)
                t->credit_bytes -= KAP_MIN(bytes, t->credit_bytes);
        }
    }
    t->log_at_last_round = now;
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
