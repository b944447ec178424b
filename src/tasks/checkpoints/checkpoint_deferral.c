/* Decides which checkpoints of large states are postponed, to write less to the disk. A *round* is the periodic pass
 * that saves the states of all tasks. It may leave a state out if a *replay* of the input log (the recent points on
 * disk) from the older checkpoint would restore it exactly.
 *
 * The bytes that the log writes earn *credit*, which is spent on the large states, beginning with the oldest
 * checkpoint. So each is saved once the log has grown by about three times their total size, and the writing is spread
 * over the rounds. A state is saved without credit if its replay would be long, or if the log might not have all its
 * points. internal.h declares the functions. */
#include "tasks/internal.h"

#include "base/memory/mem.h"
#include "inputs/log/log.h"

enum {
    /* A state of at least this size is large. */
    LARGE_BYTES = 8 << 10,
    /* A smaller total of large states is not worth a longer replay. */
    MIN_TOTAL_BYTES = 2 << 20,
    /* The bytes of credit that 100 bytes of the log earn. */
    CREDIT_PERCENT = 30,
    /* A checkpoint is postponed for at most this many rounds. */
    MAX_POSTPONED_ROUNDS = 30,
    /* It is postponed for fewer rounds once there are this many points to replay: 10 minutes of 1,000 Telegraf
     * hosts. */
    LONG_REPLAY_POINTS = 3000000,
    LONG_REPLAY_ROUNDS = 10,
    /* Most points to replay: 2 minutes of 10,000 Telegraf hosts. */
    MAX_REPLAY_POINTS = 6000000,
    /* A replay may take a quarter of the log's size and half of its age limit, in case the input grows. */
    LOG_SIZE_DIVISOR = 4,
    LOG_AGE_DIVISOR = 2,
};

/* The extent of the replay from a checkpoint. */
struct replay {
    uint64_t bytes, points;
    int64_t duration_ns;
};

struct kap_input_log_sample kap_tasks_sample_input_log(const struct kap_tasks *t)
{
    const struct kap_input_log_stats s = t->opt.backfill.log ? kap_input_log_stats(t->opt.backfill.log)
                                                             : (struct kap_input_log_stats){ 0 };
    return (struct kap_input_log_sample){ s.written_bytes,     s.points,
                                          s.left_out,          s.last_ns,
                                          s.complete_after_ns, kap_clock_mono(t->opt.clock) };
}

/* --- Whether a replay can replace a checkpoint --- */

/* Returns the replay from the checkpoint at `saved` that a crash just before the next round would need. It assumes that
 * the log grows as much as in the last round. */
static struct replay predict_replay(const struct kap_tasks *t, const struct kap_input_log_stats *log,
                                    const struct kap_input_log_sample *saved)
{
    const struct replay until_now = { .bytes = log->written_bytes - saved->written_bytes,
                                      .points = log->points - saved->points,
                                      .duration_ns = kap_clock_mono(t->opt.clock) - saved->mono_ns };
    const struct replay one_round = { .bytes = log->written_bytes - t->log_at_last_round.written_bytes,
                                      .points = log->points - t->log_at_last_round.points,
                                      .duration_ns = t->opt.checkpoint_interval_ns };
    return (struct replay){ .bytes = until_now.bytes + one_round.bytes,
                            .points = until_now.points + one_round.points,
                            .duration_ns = until_now.duration_ns + one_round.duration_ns };
}

/* Returns whether the log has received every point since the checkpoint at `saved`. */
static bool is_complete_since(const struct kap_input_log_stats *log, const struct kap_input_log_sample *saved)
{
    const bool has_new_gap = log->complete_after_ns != saved->complete_after_ns &&
                             log->complete_after_ns >= saved->last_ns;
    return !has_new_gap && log->left_out == saved->left_out;
}

/* Returns whether the log is sure to keep the points of the replay. If it has deleted segments, its present size counts
 * as its capacity, because the disk may be full. */
static bool fits_into_log(struct replay replay, const struct kap_input_log_stats *log)
{
    const uint64_t capacity_bytes = log->deleted_ns ? log->bytes : log->most_bytes;
    return replay.bytes < capacity_bytes / LOG_SIZE_DIVISOR &&
           (!log->age_ns || replay.duration_ns < log->age_ns / LOG_AGE_DIVISOR);
}

/* Returns whether the replay delays the task only briefly. It divides, because a product could overflow. */
static bool is_short(struct replay replay, int64_t round_ns)
{
    const int max_rounds = replay.points < LONG_REPLAY_POINTS ? MAX_POSTPONED_ROUNDS : LONG_REPLAY_ROUNDS;
    return replay.points < MAX_REPLAY_POINTS && replay.duration_ns / max_rounds < round_ns;
}

/* Returns whether the checkpoint at `saved` will do until the next round. */
static bool can_replay(const struct kap_tasks *t, const struct kap_input_log_stats *log,
                       const struct kap_input_log_sample *saved)
{
    const struct replay replay = predict_replay(t, log, saved);
    return is_complete_since(log, saved) && fits_into_log(replay, log) &&
           is_short(replay, t->opt.checkpoint_interval_ns);
}

/* --- Choosing the states of a round --- */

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

static int64_t sum_candidate_bytes(const struct kap_round_task *v, size_t n)
{
    int64_t total_bytes = 0;
    for (size_t i = 0; i < n; i++)
        if (is_candidate(&v[i]))
            total_bytes += (int64_t)v[i].running.saved_bytes;
    return total_bytes;
}

static int compare_checkpoint_times(const void *a, const void *b)
{
    const int64_t x = ((const struct kap_round_task *)a)->running.log_at_save.mono_ns;
    const int64_t y = ((const struct kap_round_task *)b)->running.log_at_save.mono_ns;
    return (x > y) - (x < y);
}

/* Pays for the candidates in the order of their checkpoints, and postpones the rest where a replay can replace them.
 * Once the credit is too small for one, the later ones wait too, or small states would starve a large one. */
static void spend_credit(struct kap_tasks *t, struct kap_round_task *v, size_t n)
{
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

void kap_tasks_postpone_large(struct kap_tasks *t, struct kap_round_task *v, size_t n)
{
    const struct kap_input_log_sample now = kap_tasks_sample_input_log(t);
    const int64_t logged_bytes = (int64_t)(now.written_bytes - t->log_at_last_round.written_bytes);
    const int64_t earned_bytes = logged_bytes * CREDIT_PERCENT / 100;
    const int64_t total_bytes = sum_candidate_bytes(v, n);
    /* No more credit is kept than one round can spend. */
    t->credit_bytes = KAP_MIN(t->credit_bytes + earned_bytes, total_bytes);
    if (total_bytes >= MIN_TOTAL_BYTES && may_postpone(t))
        spend_credit(t, v, n);
    t->log_at_last_round = now;
}
