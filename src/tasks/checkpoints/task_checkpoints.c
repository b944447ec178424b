/* Decides when the states of running tasks are saved as checkpoints, so that they survive restarts and reloads.
 * checkpoint.h implements the files, and internal.h and task.h declare the functions.
 *
 * A task is saved when it is stopped or reloaded, and by the save timer:
 * - A periodic round saves each task whose state has changed, but large states less often (checkpoint_deferral.c). If
 *   other members keep copies (task-redundancy), it saves every stream task, so that the age of a copy shows whether it
 *   is outdated.
 * - kap_tasks_save_soon() requests a checkpoint in between, as for a task that has just received its state. After
 *   a crash, kap_tasks_save_after_replays() requests one for when all tasks have caught up.
 *
 * The timer works in batches. It writes temporary files without the change lock, syncs them together, waits until the
 * tasks' outputs are stored, and then commits each file by renaming it under the lock.
 *
 * Deleting a task discards its state. That of a disabled task is kept for a minute (parked_state.c). */
#include "tasks/internal.h"

#include "base/daemon/problems.h"
#include "base/time/duration.h"
#include "base/system/files.h"
#include "base/threads/lock_order.h"
#include "base/threads/thread.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "inputs/log/log.h"
#include "base/daemon/stopping.h"
#include "inputs/log/feed.h"
#include "tasks/checkpoints/checkpoint.h"

#include <assert.h>
#include <stdatomic.h>

/* Delay of a requested checkpoint, so that tasks that start together share a batch. */
#define GATHER_NS (100 * KAP_MS)
/* Pause after serving the requests of several tasks, so that more of them share the next sync. */
#define BUSY_PAUSE_NS (400 * KAP_MS)
#define CROWDED_PAUSE_NS KAP_S /* The pause after serving more than CROWDED_TASKS requests. */
/* The longest pause after saving one task during an overload. It can delay the end of the server. */
#define MAX_YIELD_NS (2 * KAP_S)
/* A periodic round pauses only for this long after its beginning, as members regard a late copy as outdated. */
#define YIELDING_NS (15 * KAP_S)
/* A batch has at most MAX_BATCH_TASKS tasks, and ends when the copies for other members reach MAX_BATCH_BYTES. After
 * requested checkpoints the timer pauses at least PAUSE_FACTOR times as long as they took. */
enum { CROWDED_TASKS = 20, MAX_BATCH_TASKS = 512, MAX_BATCH_BYTES = 4 << 20, PAUSE_FACTOR = 4 };
enum { SPARE_BYTES = 16 << 10 }; /* Largest replaced checkpoint that is kept as a spare file. */

static bool are_checkpoints_enabled(const struct kap_tasks *t)
{
    return t->opt.checkpoint_dir != NULL && t->opt.engine != NULL;
}

static void log_failure(const char *what, struct kap_str id, const struct kap_error *err)
{
    kap_log(KAP_LOG_WARN, "task_store", what, kap_kv_n("task", id), kap_kv_s("err", err->msg));
}

uint64_t kap_definition_fingerprint(const struct kap_definition *def, const struct kap_graph *graph)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    struct kap_json j;
    kap_json_init(&j, &b, false);
    kap_json_array(&j);
    kap_json_str(&j, def->script);
    kap_tick_vars_json(&j, &def->vars, false);
    for (size_t i = 0; i < graph->n; i++) {
        kap_json_cstr(&j, graph->nodes[i]->name);
        for (size_t k = 0; k < graph->nodes[i]->nparents; k++)
            kap_json_i64(&j, graph->nodes[i]->parents[k]->id);
    }
    kap_json_array_end(&j);
    return kap_str_hash(kap_buf_str(&b));
}

void kap_tasks_load_checkpoint(struct kap_tasks *t, struct kap_str id, uint64_t fingerprint, struct kap_buf *state,
                               bool *changed)
{
    struct kap_error err;
    if (!are_checkpoints_enabled(t))
        return;
    const enum kap_status st = kap_checkpoint_read(t->opt.checkpoint_dir, id, fingerprint, state, changed, &err);
    if (st == KAP_OK && *changed)
        kap_log(KAP_LOG_INFO, "task_store", "task changed: unchanged nodes keep their state", kap_kv_n("task", id));
    if (st != KAP_OK && st != KAP_ENOTFOUND)
        log_failure("task starts without state: its checkpoint cannot be used", id, &err);
}

int64_t kap_tasks_saved_position(struct kap_tasks *t, struct kap_str id)
{
    int64_t position_ns;
    if (!are_checkpoints_enabled(t) || !kap_checkpoint_position(t->opt.checkpoint_dir, id, &position_ns))
        return 0;
    struct kap_definition *def = kap_tasks_get(t, KAP_DEFINITION_TASK, id);
    const bool is_current = def && position_ns > (def->reloading ? def->last_enabled_ns : def->run_ns);
    kap_definition_unref(def);
    return is_current ? position_ns : 0;
}

static bool is_stream_task(struct kap_tasks *t, struct kap_str id)
{
    struct kap_definition *def = kap_tasks_get(t, KAP_DEFINITION_TASK, id);
    const bool is_stream = def && def->type == KAP_TASK_STREAM;
    kap_definition_unref(def);
    return is_stream;
}

/* Returns whether the task gets a checkpoint in every round, even if its state is empty or unchanged. A member that
 * takes it over can then tell from the age of its copy whether points are missing. */
static bool is_always_saved(struct kap_tasks *t, struct kap_str id)
{
    return t->opt.keeps_copies && t->opt.keeps_copies(t->opt.cluster_ctx) && is_stream_task(t, id);
}

void kap_tasks_remove_checkpoint(struct kap_tasks *t, struct kap_str id)
{
    if (are_checkpoints_enabled(t))
        kap_checkpoint_remove(t->opt.checkpoint_dir, id);
}

/* --- Saving one task at once --- */

bool kap_tasks_write_checkpoint(struct kap_tasks *t, struct kap_str id, uint64_t fingerprint, struct kap_str state,
                                int64_t position_ns)
{
    KAP_AUTO_FREE char *temporary = NULL;
    struct kap_error err;
    if (kap_checkpoint_write(t->opt.checkpoint_dir, id, fingerprint, state, position_ns, &temporary, &err) == KAP_OK &&
        kap_checkpoint_commit(t->opt.checkpoint_dir, id, temporary, &err) == KAP_OK)
        return true;
    log_failure("task's state is not kept", id, &err);
    t->has_failed_to_save = true;
    return false;
}

/* A task that has failed has no state to save. It keeps its latest checkpoint for the next start. */
void kap_tasks_stop_and_save(struct kap_tasks *t, struct kap_str id)
{
    assert(kap_lock_is_held(&t->change_lock));
    KAP_AUTO_BUF struct kap_buf state = { 0 };
    const struct kap_running_task r = kap_tasks_get_running(t, id);
    struct kap_error err;
    /* The task has not run yet, so the existing checkpoint is still its newest state. */
    if (kap_task_lifecycle_is_waiting(r.state) ||
        (!kap_task_lifecycle_is_running(r.state) && kap_tasks_has_background_start(t, id))) {
        kap_tasks_note_stopped(t, id);
        return;
    }
    if (!are_checkpoints_enabled(t)) {
        kap_tasks_stop_discarding(t, id, false);
        return;
    }
    if (t->opt.source_stop)
        t->opt.source_stop(t->opt.source_ctx, id);
    int64_t position_ns = 0;
    const bool executed = kap_engine_stop_and_save(t->opt.engine, id, &state, &position_ns, &err) == KAP_OK;
    if (executed && state.n == 0 && !is_always_saved(t, id))
        kap_checkpoint_remove(t->opt.checkpoint_dir, id);
    else if (executed)
        kap_tasks_write_checkpoint(t, id, r.fingerprint, kap_buf_str(&state), position_ns);
    kap_tasks_note_stopped(t, id);
}

/* --- The save timer --- */

/* The context of write_part() while the engine passes a task's state to a checkpoint file. */
struct state_writer {
    struct kap_checkpoint_writer *w;
    struct kap_buf *copy; /* Also receives the state, for other members. May be NULL. */
    size_t bytes;
    struct kap_error *err;
    bool has_failed;
};

/* Appends one piece of the state to the file. Returns false after an error, which ends the saving. */
static bool write_part(void *ctx, struct kap_str bytes)
{
    struct state_writer *wr = ctx;
    wr->bytes += bytes.n;
    if (wr->copy)
        kap_buf_add(wr->copy, bytes);
    wr->has_failed = kap_checkpoint_add(wr->w, bytes, wr->err) != KAP_OK;
    return !wr->has_failed;
}

/* Schedules another attempt for a task whose user-defined function (UDF) was too busy to be saved, so that other tasks
 * need not wait for it. The attempt must follow even if the state does not change, because the UDF gets no input until
 * then. */
static void postpone_saving(struct kap_tasks *t, struct kap_str id)
{
    kap_lock(&t->table_lock);
    struct kap_task_entry *e = kap_map_get(t->tasks, id);
    if (e)
        e->running.saved_change_count = 0;
    kap_unlock(&t->table_lock);
    kap_tasks_save_soon(t, id);
}

/* Writes the state of a running task to a temporary file, and appends it to `copy` unless that is NULL. The caller
 * frees the path *temporary. Returns KAP_ENOTFOUND if the task has no state, and KAP_ESTATE if it no longer executes or
 * will be saved later. */
static enum kap_status write_state(struct kap_tasks *t, struct kap_str id, uint64_t fingerprint,
                                   struct kap_checkpoint_spares *spares, char **temporary, struct kap_buf *copy,
                                   int64_t *ret_position_ns, struct kap_error *err)
{
    struct state_writer wr = { .copy = copy, .err = err };
    struct kap_error ignored;
    KAP_TRY(kap_checkpoint_begin(t->opt.checkpoint_dir, id, fingerprint, spares, &wr.w, err));
    const struct kap_save_sink sink = {
        .part = write_part, .ctx = &wr, .ret_position_ns = ret_position_ns, .limits_udf_wait = !kap_stop_is_overdue()
    };
    const enum kap_status st = kap_engine_task_save_to(t->opt.engine, id, &sink, &ignored);
    if (st == KAP_OK && (wr.bytes || is_always_saved(t, id)))
        return kap_checkpoint_end(wr.w, *ret_position_ns, temporary, err);
    kap_checkpoint_drop(wr.w);
    if (st == KAP_ETIMEOUT)
        postpone_saving(t, id);
    if (wr.has_failed)
        return KAP_EIO;
    return st == KAP_OK ? KAP_ENOTFOUND : KAP_ESTATE;
}

/* A checkpoint that is written to a temporary file, but not committed yet. */
struct pending_checkpoint {
    struct kap_str id;
    /* The replica, the engine's change counter and the input log as they were just before the saving. */
    struct kap_running_task running;
    uint64_t change_count;
    struct kap_input_log_sample log_sample;
    /* KAP_OK, or KAP_ENOTFOUND if the task has no state and its checkpoint is to be deleted. */
    enum kap_status status;
    /* Path of the temporary file, or NULL. */
    char *temporary;
    /* The checkpoint is also sent to other members, from `state`. */
    bool is_copied;
    struct kap_buf state;
    /* The position of the state, and that up to which it has all input (struct kap_saved_task). */
    int64_t position_ns, input_ns;
};

/* Writes a task's state to a temporary file and describes it in *ret. The task's worker copies the state piece by
 * piece, and this thread writes it. Returns false if there is nothing to commit, so that the previous checkpoint
 * stays. */
static bool write_pending_checkpoint(struct kap_tasks *t, struct kap_str id, bool also_unchanged,
                                     struct pending_checkpoint *ret)
{
    struct kap_error err;
    *ret = (struct pending_checkpoint){ .id = id, .running = kap_tasks_get_running(t, id) };
    const bool is_running = kap_task_lifecycle_is_running(ret->running.state);
    ret->change_count = is_running ? kap_engine_task_change_count(t->opt.engine, id) : 0;
    /* The task is still catching up, so try again soon. */
    if (ret->change_count == 0 && is_running && kap_engine_is_executing(t->opt.engine, id))
        kap_tasks_save_soon(t, id);
    if (ret->change_count == 0 ||
        (ret->change_count == ret->running.saved_change_count && !also_unchanged && !is_always_saved(t, id)))
        return false;
    ret->log_sample = kap_tasks_sample_input_log(t);
    ret->is_copied = t->opt.on_saved && t->opt.keeps_copies(t->opt.cluster_ctx);
    ret->input_ns = ret->is_copied && is_stream_task(t, id) ? t->opt.get_position(t->opt.cluster_ctx) : 0;
    ret->status = write_state(t, id, ret->running.fingerprint, &t->spares, &ret->temporary,
                              ret->is_copied ? &ret->state : NULL, &ret->position_ns, &err);
    if (ret->status == KAP_OK || ret->status == KAP_ENOTFOUND)
        return true;
    if (ret->status != KAP_ESTATE)
        log_failure("task's state is not kept", id, &err);
    kap_buf_done(&ret->state);
    kap_free(ret->temporary);
    return false;
}

/* Records in the table which state the task's checkpoint has. */
static void set_saved(struct kap_tasks *t, const struct pending_checkpoint *s)
{
    const uint64_t bytes = kap_checkpoint_bytes(t->opt.checkpoint_dir, s->id);
    kap_lock(&t->table_lock);
    struct kap_task_entry *e = kap_map_get(t->tasks, s->id);
    if (e) {
        e->running.saved_change_count = s->change_count;
        e->running.saved_bytes = bytes;
        e->running.log_at_save = s->log_sample;
    }
    kap_unlock(&t->table_lock);
}

/* Makes the temporary file the task's checkpoint, or deletes the checkpoint if the task has no state, and passes a copy
 * on for other members. If the task was stopped or restarted meanwhile, the file is discarded, because the next start
 * must not find it. */
static void commit_checkpoint(struct kap_tasks *t, const struct pending_checkpoint *s)
{
    struct kap_error err;
    enum kap_status st = KAP_OK;
    kap_lock(&t->change_lock);
    const bool is_same_start = kap_tasks_get_running(t, s->id).generation == s->running.generation;
    const bool was_small = s->running.saved_bytes > 0 && s->running.saved_bytes <= SPARE_BYTES;
    if (is_same_start && s->status == KAP_OK && was_small)
        st = kap_checkpoint_exchange(t->opt.checkpoint_dir, s->id, s->temporary, &t->spares, &err);
    else if (is_same_start && s->status == KAP_OK)
        st = kap_checkpoint_rename(t->opt.checkpoint_dir, s->id, s->temporary, &err);
    else if (is_same_start)
        kap_checkpoint_remove(t->opt.checkpoint_dir, s->id);
    else if (s->status == KAP_OK)
        kap_checkpoint_abandon(s->temporary);
    if (is_same_start && st == KAP_OK)
        set_saved(t, s);
    kap_unlock(&t->change_lock);
    if (st != KAP_OK)
        log_failure("task's state is not kept", s->id, &err);
    else if (s->status == KAP_OK && s->is_copied)
        t->opt.on_saved(t->opt.cluster_ctx,
                        &(struct kap_saved_task){ s->id, kap_buf_str(&s->state), s->running.run_ns,
                                                  s->running.fingerprint, s->position_ns, s->input_ns });
}

/* Pending checkpoints that share one sync and one wait for their tasks' outputs. `bytes` is the size of their copies in
 * memory. */
struct checkpoint_batch {
    struct pending_checkpoint v[MAX_BATCH_TASKS];
    size_t n, bytes;
};

/* Makes the temporary files of a batch durable. */
static enum kap_status sync_batch(struct kap_tasks *t, const struct checkpoint_batch *batch, struct kap_error *err)
{
    char *files[MAX_BATCH_TASKS] = { NULL };
    size_t n = 0;
    for (const struct pending_checkpoint *s = batch->v; s < batch->v + batch->n; s++)
        if (s->temporary)
            files[n++] = s->temporary;
    t->has_unsynced_renames |= n > 0;
    /* Sync the Kafka offsets first, so that after a power cut Kafka does not deliver again what a checkpoint
     * contains. */
    if (n > 0 && t->opt.backfill.log)
        (void)kap_input_log_sync_bookmarks(t->opt.backfill.log);
    return kap_checkpoint_sync(files, n, &t->spares, err);
}

/* Syncs and commits all checkpoints of a batch, and empties it. The tasks' outputs are stored before the commit,
 * because after a crash no task repeats the outputs for points that its checkpoint contains. */
static void commit_batch(struct kap_tasks *t, struct checkpoint_batch *batch)
{
    struct kap_error err;
    const bool are_synced = sync_batch(t, batch, &err) == KAP_OK;
    if (batch->n > 0 && t->opt.store_outputs)
        t->opt.store_outputs(t->opt.cluster_ctx);
    for (struct pending_checkpoint *s = batch->v; s < batch->v + batch->n; s++) {
        if (are_synced || !s->temporary) {
            commit_checkpoint(t, s);
        } else {
            log_failure("task's state is not kept", s->id, &err);
            kap_checkpoint_abandon(s->temporary);
        }
        kap_buf_done(&s->state);
        kap_free(s->temporary);
    }
    batch->n = batch->bytes = 0;
}

/* This does not take the change lock, because the thread that hangs may hold it. */
void kap_tasks_rescue_checkpoints(struct kap_tasks *t, unsigned worker)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    size_t n = 0;
    const struct kap_str *ids = are_checkpoints_enabled(t) ? kap_engine_ids(t->opt.engine, arena, &n) : NULL;
    for (size_t i = 0; i < n; i++) {
        KAP_AUTO_FREE char *temporary = NULL;
        struct kap_error err;
        int64_t position_ns = 0;
        if (kap_engine_get_worker_number(t->opt.engine, ids[i]) != (int)worker ||
            !kap_engine_await_task(t->opt.engine, ids[i], 0))
            continue;
        enum kap_status st = write_state(t, ids[i], kap_tasks_get_running(t, ids[i]).fingerprint, NULL, &temporary,
                                         NULL, &position_ns, &err);
        if (st == KAP_OK)
            st = kap_checkpoint_sync(&temporary, 1, NULL, &err);
        if (st == KAP_OK)
            st = kap_checkpoint_commit(t->opt.checkpoint_dir, ids[i], temporary, &err);
        if (st == KAP_ENOTFOUND)
            kap_checkpoint_remove(t->opt.checkpoint_dir, ids[i]);
        else if (st != KAP_OK && st != KAP_ESTATE)
            log_failure("task's state is not kept", ids[i], &err);
    }
}

enum kap_status kap_tasks_store_checkpoint_copy(struct kap_tasks *t, const struct kap_saved_task *task,
                                                struct kap_error *err)
{
    const struct kap_str id = task->id;
    KAP_AUTO_FREE char *temporary = NULL;
    if (!are_checkpoints_enabled(t))
        return kap_fail(err, KAP_ESTATE, "checkpoints are not kept here");
    KAP_TRY(kap_checkpoint_write(t->opt.checkpoint_dir, id, task->fingerprint, task->state, task->position_ns,
                                 &temporary, err));
    kap_lock(&t->change_lock);
    struct kap_definition *def = kap_tasks_get(t, KAP_DEFINITION_TASK, id);
    const bool wanted = def && def->enabled && def->run_ns == task->run_ns &&
                        kap_tasks_get_running(t, id).state == KAP_LIFECYCLE_STOPPED;
    enum kap_status st = wanted ? kap_checkpoint_commit(t->opt.checkpoint_dir, id, temporary, err)
                                : kap_fail(err, KAP_ESTATE, "the task runs here, or is not enabled in that form");
    if (!wanted)
        kap_checkpoint_abandon(temporary);
    kap_unlock(&t->change_lock);
    kap_definition_unref(def);
    return st;
}

/* Requests wait for the end of the timer's pause, so that a task with a large state and frequent queries cannot keep
 * the disk busy. The first checkpoint after a start does not wait. */
void kap_tasks_save_soon(struct kap_tasks *t, struct kap_str id)
{
    const int64_t pause_ns = kap_tasks_get_running(t, id).saved_change_count
                                 ? t->save_pause_until_ns - kap_clock_mono(&kap_clock_system)
                                 : 0;
    if (t->opt.checkpoint_interval_ns <= 0)
        return;
    kap_lock(&t->table_lock);
    (void)kap_map_put(t->save_requests, id, t);
    kap_unlock(&t->table_lock);
    kap_timer_within(&t->save_timer, KAP_MAX(GATHER_NS, pause_ns));
}

void kap_tasks_save_after_replays(struct kap_tasks *t, struct kap_str id)
{
    if (t->opt.checkpoint_interval_ns <= 0)
        return;
    kap_lock(&t->table_lock);
    (void)kap_map_put(t->recovered_tasks, id, t);
    kap_unlock(&t->table_lock);
    kap_timer_within(&t->save_timer, GATHER_NS);
}

/* Turns the requests of kap_tasks_save_after_replays() into ordinary ones if no task is catching up. Returns true if
 * they still have to wait. */
static bool request_recovered(struct kap_tasks *t)
{
    const bool is_restoring = t->opt.engine && kap_engine_is_restoring(t->opt.engine);
    struct kap_str id;
    void *unused;
    kap_lock(&t->table_lock);
    if (!is_restoring && kap_map_len(t->recovered_tasks) > 0) {
        for (size_t i = 0; kap_map_next(t->recovered_tasks, &i, &id, &unused);)
            (void)kap_map_put(t->save_requests, id, t);
        kap_map_free(t->recovered_tasks);
        t->recovered_tasks = kap_map_new();
    }
    const bool are_waiting = kap_map_len(t->recovered_tasks) > 0;
    kap_unlock(&t->table_lock);
    return are_waiting;
}

static bool is_saved_after_replays(struct kap_tasks *t, struct kap_str id)
{
    kap_lock(&t->table_lock);
    const bool is_listed = kap_map_get(t->recovered_tasks, id) != NULL;
    kap_unlock(&t->table_lock);
    return is_listed;
}

void kap_tasks_save_again(struct kap_tasks *t)
{
    t->is_extra_round_due = true;
    kap_timer_within(&t->save_timer, GATHER_NS);
}

/* Writes a task's checkpoint if one is needed and adds it to the batch. Commits the batch when it is full. */
static void add_to_batch(struct kap_tasks *t, struct checkpoint_batch *batch, struct kap_str id, bool also_unchanged)
{
    if (write_pending_checkpoint(t, id, also_unchanged, &batch->v[batch->n]))
        batch->bytes += batch->v[batch->n++].state.n;
    if (batch->n == MAX_BATCH_TASKS || batch->bytes >= MAX_BATCH_BYTES)
        commit_batch(t, batch);
}

/* Returns the enabled tasks with their present positions. The caller owns the array and a reference to each
 * definition. */
static struct kap_round_task *list_enabled(struct kap_tasks *t, size_t *ret_n)
{
    size_t n;
    KAP_AUTO_FREE struct kap_definition **defs = kap_tasks_list_matching(t, KAP_DEFINITION_TASK, KAP_STR(""), &n);
    struct kap_round_task *v = KAP_ARRAY(struct kap_round_task, n + 1);
    *ret_n = 0;
    for (size_t i = 0; i < n; i++) {
        if (!defs[i]->enabled) {
            kap_definition_unref(defs[i]);
            continue;
        }
        struct kap_round_task *task = &v[(*ret_n)++];
        *task = (struct kap_round_task){ defs[i], kap_tasks_get_running(t, defs[i]->id) };
        task->position_ns = kap_engine_task_position(t->opt.engine, defs[i]->id);
        task->change_count = kap_engine_task_change_count(t->opt.engine, defs[i]->id);
    }
    return v;
}

static bool has_save_requests(struct kap_tasks *t)
{
    kap_lock(&t->table_lock);
    const bool has_any = kap_map_len(t->save_requests) > 0;
    kap_unlock(&t->table_lock);
    return has_any;
}

/* While writes are refused for overload, pauses for as long as has passed since `began_ns`. A round at full speed would
 * take the processor time that is needed to refuse writes before their clients give up. There is no pause while a
 * requested checkpoint waits for the round, because a UDF may get no input until then. */
static void yield_to_overload(struct kap_tasks *t, int64_t began_ns)
{
    if (!t->is_shutting_down && kap_problems_has_open(KAP_PROBLEM_WRITES_REFUSED) && !has_save_requests(t))
        kap_sleep(KAP_MIN(kap_clock_mono(t->opt.clock) - began_ns, MAX_YIELD_NS));
}

/* Runs one round: saves the enabled tasks, and then stores their positions if the checkpoints are durable. With
 * `also_unchanged`, no task is skipped as unchanged or postponed, but those that are saved after the replays are. */
static void save_all(struct kap_tasks *t, bool also_unchanged)
{
    size_t n;
    KAP_AUTO_FREE struct kap_round_task *v = list_enabled(t, &n);
    KAP_AUTO_FREE struct checkpoint_batch *batch = KAP_NEW(struct checkpoint_batch);
    const int64_t yields_until_ns = kap_clock_mono(t->opt.clock) + YIELDING_NS;
    kap_tasks_check_log_coverage(t, v, n);
    if (!also_unchanged)
        kap_tasks_postpone_large(t, v, n);
    for (size_t i = 0; i < n && !t->is_shutting_down; i++) {
        if (v[i].is_postponed || (also_unchanged && is_saved_after_replays(t, v[i].def->id)))
            continue;
        const int64_t began_ns = kap_clock_mono(t->opt.clock);
        add_to_batch(t, batch, v[i].def->id, also_unchanged);
        if (!also_unchanged && began_ns < yields_until_ns)
            yield_to_overload(t, began_ns);
    }
    commit_batch(t, batch);
    kap_checkpoint_remove_spares(&t->spares);
    if (t->has_unsynced_renames)
        t->has_unsynced_renames = kap_folder_sync(t->opt.checkpoint_dir, NULL) != KAP_OK;
    if (!t->has_unsynced_renames && !t->is_shutting_down)
        kap_tasks_store_positions(t, v, n);
    for (size_t i = 0; i < n; i++)
        kap_definition_unref(v[i].def);
}

/* Saves the tasks that were passed to kap_tasks_save_soon(), and sets the pause before the next such requests are
 * served. */
static void save_requested(struct kap_tasks *t)
{
    const int64_t began_ns = kap_clock_mono(&kap_clock_system);
    KAP_AUTO_FREE struct checkpoint_batch *batch = KAP_NEW(struct checkpoint_batch);
    struct kap_str id;
    void *unused;
    kap_lock(&t->table_lock);
    struct kap_map *due = t->save_requests;
    t->save_requests = kap_map_new();
    kap_unlock(&t->table_lock);
    const int64_t least_pause_ns = kap_map_len(due) > CROWDED_TASKS            ? CROWDED_PAUSE_NS
                                   : kap_map_len(due) > KAP_CHECKPOINT_FEW / 2 ? BUSY_PAUSE_NS
                                                                               : 0;
    /* A preliminary value, for requests that arrive meanwhile. */
    t->save_pause_until_ns = began_ns + KAP_MAX(t->save_pause_ns, least_pause_ns);
    for (size_t i = 0; !t->is_shutting_down && kap_map_next(due, &i, &id, &unused);)
        add_to_batch(t, batch, id, false);
    commit_batch(t, batch);
    kap_map_free(due);
    const int64_t now_ns = kap_clock_mono(&kap_clock_system);
    t->save_pause_ns = PAUSE_FACTOR * (now_ns - began_ns);
    t->save_pause_until_ns = now_ns + KAP_MAX(t->save_pause_ns, least_pause_ns);
}

/* The callback of the save timer. Serves the requests, and runs a round if one is due. Returns the nanoseconds until
 * the next call. */
static int64_t on_save_timer(void *ctx)
{
    struct kap_tasks *t = ctx;
    const bool is_periodic = kap_clock_mono(&kap_clock_system) >= t->next_round_ns;
    const bool is_extra_round = atomic_exchange(&t->is_extra_round_due, false);
    const bool awaits_replays = request_recovered(t);
    save_requested(t);
    if (is_periodic || is_extra_round)
        save_all(t, is_extra_round);
    if (is_periodic) {
        kap_tasks_expire_parked(t);
        t->next_round_ns = kap_clock_mono(&kap_clock_system) + t->opt.checkpoint_interval_ns;
    }
    const int64_t left_ns = t->next_round_ns - kap_clock_mono(&kap_clock_system);
    return awaits_replays ? KAP_MIN(left_ns, GATHER_NS) : left_ns;
}

static bool is_enabled(void *ctx, struct kap_str id)
{
    struct kap_definition *def = kap_tasks_get(ctx, KAP_DEFINITION_TASK, id);
    const bool enabled = def && def->enabled;
    kap_definition_unref(def);
    return enabled;
}

enum kap_status kap_tasks_init_checkpoints(struct kap_tasks *t, struct kap_error *err)
{
    if (!are_checkpoints_enabled(t))
        return KAP_OK;
    KAP_TRY(kap_checkpoint_open(t->opt.checkpoint_dir, err));
    kap_checkpoint_sweep(t->opt.checkpoint_dir, is_enabled, t);
    kap_tasks_load_positions(t);
    if (t->opt.checkpoint_interval_ns <= 0)
        return KAP_OK;
    t->next_round_ns = kap_clock_mono(&kap_clock_system) + t->opt.checkpoint_interval_ns;
    kap_timer_start(&t->save_timer, "checkpoints", on_save_timer, t, t->opt.checkpoint_interval_ns);
    return KAP_OK;
}
