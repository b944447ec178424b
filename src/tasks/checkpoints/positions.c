/* Determines where in the input log a stream task continues after a crash. The log has the recent points on disk, and a
 * position is the time of one of its entries.
 *
 * Normally that is the position of the task's checkpoint. But a task gets no new checkpoint if it has no state, if its
 * state is unchanged, or if the checkpoint is postponed. So each periodic round of checkpoints ends by writing one file
 * with the positions of all tasks:
 *
 *     DATA_DIR/task-positions.checkpoint   for each task: its ID and struct kap_task_positions (base/data/binary.h)
 *
 * Without that file a task replays all points since its checkpoint, or only the recent ones if it has none. internal.h
 * declares the functions. */
#include "tasks/internal.h"

#include "base/data/binary.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "inputs/log/feed.h"
#include "tasks/checkpoints/checkpoint.h"

/* The file is stored like the checkpoint of a task with this ID, with FORMAT in place of the fingerprint. */
#define FILE_NAME KAP_STR("task-positions")
enum { FORMAT = 1 };

/* --- When a task starts --- */

/* A task without a checkpoint has had no state since it was enabled, or has not been saved yet. */
int64_t kap_tasks_get_state_position(const struct kap_tasks *t, const struct kap_definition *def,
                                     const struct kap_task_start_params *from)
{
    int64_t position_ns;
    if (t->opt.checkpoint_dir && kap_checkpoint_position(t->opt.checkpoint_dir, def->id, &position_ns))
        return position_ns;
    return from->since_ns ? from->since_ns : def->run_ns;
}

/* Returns whether the task has a checkpoint that is no older than one checkpoint interval and a margin. */
static bool is_saved_recently(struct kap_tasks *t, struct kap_str id)
{
    const int64_t span_ns = kap_input_log_unsaved_span(t->opt.checkpoint_interval_ns);
    return kap_tasks_saved_position(t, id) &&
           (!span_ns || kap_clock_wall(t->opt.clock) - kap_checkpoint_time(t->opt.checkpoint_dir, id) <= span_ns);
}

bool kap_tasks_can_replay_after_move(struct kap_tasks *t, const struct kap_definition *def,
                                     const struct kap_task_start_params *from)
{
    const struct kap_recovery_span *span = from->buffered.recovery ? kap_recovery_span(from->buffered.recovery) : NULL;
    if (!from->has_moved || !span || !span->has_moved)
        return false;
    const int64_t position_ns = kap_tasks_get_state_position(t, def, from);
    return position_ns &&
           (position_ns >= span->recent_ns || kap_tasks_saved_position(t, def->id) >= from->buffered.complete_after_ns);
}

static struct kap_task_positions get_positions(struct kap_tasks *t, struct kap_str id)
{
    kap_lock(&t->table_lock);
    const struct kap_task_entry *e = kap_map_get(t->tasks, id);
    const struct kap_task_positions positions = e ? e->positions : (struct kap_task_positions){ 0 };
    kap_unlock(&t->table_lock);
    return positions;
}

static void set_positions(struct kap_tasks *t, struct kap_str id, struct kap_task_positions positions)
{
    kap_lock(&t->table_lock);
    struct kap_task_entry *e = kap_map_get(t->tasks, id);
    if (e)
        e->positions = positions;
    kap_unlock(&t->table_lock);
}

/* The replay skips the entries for which the task's state is known to be unchanged. But it never skips recent ones,
 * because a task without state may have left their outputs to another member. The state counts as outdated if the task
 * has moved here without a recent checkpoint, and the log cannot fill the gap. */
void kap_tasks_plan_replay(struct kap_tasks *t, const struct kap_definition *def, struct kap_task_start_params *from)
{
    struct kap_buffered_input *buffered = &from->buffered;
    buffered->is_outdated = from->has_moved && def->type == KAP_TASK_STREAM && !is_saved_recently(t, def->id) &&
                            !kap_tasks_can_replay_after_move(t, def, from);
    if (!buffered->recovery)
        return;
    const int64_t recent_ns = kap_recovery_span(buffered->recovery)->recent_ns;
    const struct kap_task_positions stored = get_positions(t, def->id);
    const bool has_position = stored.unchanged_ns ||
                              (t->opt.checkpoint_dir && kap_checkpoint_bytes(t->opt.checkpoint_dir, def->id));
    buffered->position_ns = kap_tasks_get_state_position(t, def, from);
    buffered->skipped_ns = has_position && !buffered->is_outdated ? KAP_MIN(stored.unchanged_ns, recent_ns) : recent_ns;
    buffered->outputs_stored_ns = stored.outputs_ns;
}

/* --- The file of positions --- */

void kap_tasks_load_positions(struct kap_tasks *t)
{
    KAP_AUTO_BUF struct kap_buf file = { 0 };
    struct kap_error ignored; /* kap_checkpoint_read() reports a damaged file itself. */
    bool is_other_format;
    if (!t->opt.data_dir ||
        kap_checkpoint_read(t->opt.data_dir, FILE_NAME, FORMAT, &file, &is_other_format, &ignored) != KAP_OK ||
        is_other_format) {
        kap_tasks_remove_positions(t);
        return;
    }
    for (struct kap_reader in = { .in = kap_buf_str(&file) }; in.in.n > 0;) {
        const struct kap_str id = kap_get_bytes(&in, "task");
        struct kap_task_positions positions = { .unchanged_ns = kap_get_i64(&in, "position") };
        positions.outputs_ns = kap_get_i64(&in, "position");
        if (!in.bad)
            set_positions(t, id, positions);
    }
}

/* Updates and returns a task's positions after a round. If its checkpoint was postponed, only its outputs are known to
 * be stored up to its position. If the checkpoint is up to date, it is valid up to that position. */
static struct kap_task_positions advance_positions(struct kap_tasks *t, const struct kap_round_task *task)
{
    const struct kap_str id = task->def->id;
    const struct kap_running_task now = kap_tasks_get_running(t, id);
    const struct kap_task_replica replica = kap_tasks_get_replica(t, id);
    struct kap_task_positions positions = get_positions(t, id);
    const bool has_run = task->position_ns && task->change_count && now.generation == task->running.generation;
    if (has_run && task->is_postponed)
        positions.outputs_ns = task->position_ns;
    else if (has_run && now.saved_change_count >= task->change_count)
        positions = (struct kap_task_positions){ .unchanged_ns = task->position_ns };
    else if (replica.run_ns == 0) /* The task runs only on other members. */
        positions = (struct kap_task_positions){ 0 };
    else if (replica.status == KAP_TASK_ABSENT && !replica.is_starting && !kap_tasks_has_background_start(t, id))
        /* The task has failed. It misses the points that arrive meanwhile, and must not replay them. */
        positions.unchanged_ns = kap_input_log_stats(t->opt.backfill.log).last_ns;
    set_positions(t, id, positions);
    return positions;
}

static enum kap_status write_positions(struct kap_tasks *t, struct kap_str file, struct kap_error *err)
{
    KAP_AUTO_FREE char *temporary = NULL;
    KAP_TRY(kap_checkpoint_write(t->opt.data_dir, FILE_NAME, FORMAT, file, 0, &temporary, err));
    KAP_TRY(kap_checkpoint_rename(t->opt.data_dir, FILE_NAME, temporary, err));
    t->positions_hash = kap_str_hash(file);
    return KAP_OK;
}

void kap_tasks_store_positions(struct kap_tasks *t, const struct kap_round_task *v, size_t n)
{
    KAP_AUTO_BUF struct kap_buf file = { 0 };
    struct kap_error err;
    bool has_postponed = false;
    if (!t->opt.data_dir || !t->opt.backfill.log)
        return;
    for (size_t i = 0; i < n; i++) {
        if (v[i].def->type != KAP_TASK_STREAM)
            continue;
        const struct kap_task_positions positions = advance_positions(t, &v[i]);
        kap_add_str(&file, v[i].def->id);
        kap_add_i64(&file, positions.unchanged_ns);
        kap_add_i64(&file, positions.outputs_ns);
        has_postponed |= v[i].is_postponed;
    }
    if (file.n == 0 || kap_str_hash(kap_buf_str(&file)) == t->positions_hash)
        return;
    if (has_postponed) {
        kap_input_log_sync(t->opt.backfill.log);
        if (t->opt.store_outputs)
            t->opt.store_outputs(t->opt.cluster_ctx);
    }
    if (write_positions(t, kap_buf_str(&file), &err) != KAP_OK)
        kap_log_often(KAP_LOG_WARN, "task_store", "cannot store the positions of tasks", kap_kv_s("err", err.msg));
}

void kap_tasks_remove_positions(struct kap_tasks *t)
{
    if (t->opt.data_dir)
        kap_checkpoint_remove(t->opt.data_dir, FILE_NAME);
}
