/* Handles the tasks that have missed input, in two cases. transfer.h and internal/waiting_tasks.h document the exported
 * functions.
 *
 * After a restart, transfer_plan_restart() plans the replay of their points from the input log on disk. What
 * kap_transfer_record_stop() has recorded in the previous process helps to decide which member starts them: the one
 * whose input went furthest, measured by its position (a place in the replicated log, expressed as a time).
 *
 * After this member has joined a view (the members that share one replicated log), kap_transfer_fetch_input() fetches
 * the missed points. kap_transfer_stop_replicas() has the transfer thread stop the tasks that also run on another
 * member, and these await their state from there. */
#include "cluster/transfer/transfer_impl.h"
#include "cluster/transfer/internal/sessions.h"
#include "cluster/transfer/internal/survey.h"
#include "cluster/transfer/internal/waiting_tasks.h"

#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "net/rpc/wire.h"
#include "tasks/checkpoints/checkpoint.h"

#include <assert.h>

/* A checkpoint file of this name exists if other members continued at the last stop. */
#define OTHERS_CONTINUED_NAME KAP_STR("others-went-on")
/* The checkpoint file of this name begins with the position of the input at the last stop. */
#define STOP_POSITION_NAME KAP_STR("received-points")
/* The highest penalty for a gap. An input log that leaves out points does so for at least this long. */
#define GAP_NS KAP_S
/* After a partition, the survey of replicas is not begun again after this time. It must be well below the time for
 * which a member holds its newer writes while it resubmits older ones (RESUBMIT_WAIT_NS in replicated_log/input.c). */
#define SURVEY_RETRY_NS KAP_S
/* The pause before that survey is repeated. */
#define SURVEY_PAUSE_NS (50 * KAP_MS)

/* --- Across a restart --- */

/* Writes a small checkpoint file for the next process. A failure is only logged. */
static void write_stop_note(struct kap_transfer *transfer, struct kap_str name, struct kap_str bytes)
{
    KAP_AUTO_FREE char *temporary = NULL;
    struct kap_error err;
    if (kap_checkpoint_write(transfer->opts.data_dir, name, 0, bytes, 0, &temporary, &err) != KAP_OK ||
        kap_checkpoint_commit(transfer->opts.data_dir, name, temporary, &err) != KAP_OK)
        kap_log(KAP_LOG_WARN, "cluster", "cannot note that this member has stopped", kap_kv_s("err", err.msg));
}

void kap_transfer_record_stop(struct kap_transfer *transfer)
{
    const kap_position position = transfer->opts.feed.position(transfer->opts.feed.ctx);
    struct kap_peer other;
    if (kap_peers_list(transfer->opts.peers, &other, 1) == 0)
        return;
    write_stop_note(transfer, STOP_POSITION_NAME, kap_strn((const char *)&position, sizeof position));
    if (transfer_reaches_other_member(transfer))
        write_stop_note(transfer, OTHERS_CONTINUED_NAME, KAP_STR("1"));
}

/* Reads a file of write_stop_note(), and returns false if there is none. The file is deleted, so that it is not taken
 * for current after a crash. */
static bool consume_stop_note(struct kap_transfer *transfer, struct kap_str name, struct kap_buf *ret)
{
    struct kap_error err;
    bool changed;
    kap_buf_reset(ret);
    const bool is_there = kap_checkpoint_read(transfer->opts.data_dir, name, 0, ret, &changed, &err) == KAP_OK;
    if (is_there)
        kap_checkpoint_remove(transfer->opts.data_dir, name);
    return is_there;
}

/* Returns by how much the input log counts as older because it has a gap after the checkpoint of a waiting task. A
 * restart of all members looks like a gap in each log, so a later gap must weigh more than an earlier one. */
static int64_t compute_gap_penalty(struct kap_transfer *transfer)
{
    const struct kap_input_log_stats log = kap_input_log_stats(transfer->opts.log);
    const int64_t span_ns = kap_input_log_unsaved_span(transfer->opts.checkpoint_interval_ns);
    const kap_position end_position = KAP_MIN(log.was_complete_after_ns, log.last_ns);
    const int64_t age_ns = log.last_ns - end_position;
    for (const struct waiting_task *s = transfer->waiting_tasks; s && age_ns < span_ns; s = s->next)
        if (KAP_MAX(kap_tasks_saved_position(transfer->tasks, kap_str(s->id)), s->state_since_ns) < end_position)
            return (span_ns - age_ns) / (span_ns / GAP_NS);
    return 0;
}

kap_position kap_transfer_logged_position(const struct kap_transfer *transfer)
{
    return transfer->opts.log ? kap_input_log_stats(transfer->opts.log).last_ns - transfer->gap_penalty_ns : 0;
}

void transfer_plan_restart(struct kap_transfer *transfer)
{
    const struct kap_transfer_options *o = &transfer->opts;
    KAP_AUTO_BUF struct kap_buf note = { 0 };
    kap_position stop_position = 0;
    transfer->others_continued = consume_stop_note(transfer, OTHERS_CONTINUED_NAME, &note);
    if (consume_stop_note(transfer, STOP_POSITION_NAME, &note) && note.n >= sizeof stop_position)
        memcpy(&stop_position, note.p, sizeof stop_position);
    transfer->gap_penalty_ns = o->log && !stop_position ? compute_gap_penalty(transfer) : 0;
    atomic_store(&transfer->restart_position,
                 transfer->waiting_tasks ? KAP_MAX(stop_position, kap_transfer_logged_position(transfer)) : 0);
    struct kap_recovery *recovery = transfer->waiting_tasks
                                        ? kap_input_log_plan_restart(o->log, o->checkpoint_interval_ns, false)
                                        : NULL;
    for (struct waiting_task *s = transfer->waiting_tasks; s; s = s->next) {
        s->is_restart = s->has_recovery = true;
        s->recovery = kap_recovery_ref(recovery);
        s->outputs_known_from = o->feed.loaded_responses(o->feed.ctx);
    }
    kap_recovery_unref(recovery);
}

/* --- After joining a view --- */

enum kap_status kap_transfer_fetch_input(struct kap_transfer *transfer, const char *member, kap_position position,
                                         struct kap_str request, struct kap_buf *ret, struct kap_error *err)
{
    assert(ret->n == 0);
    Kap__Rpc__TaskPiece piece = KAP__RPC__TASK_PIECE__INIT;
    piece.position_ns = position;
    piece.data = kap_pb(request);
    do
        KAP_TRY(transfer_fetch_piece(transfer, member, KAP__RPC__PEER_CALL__KIND__INPUT, &piece, ret, err));
    while (ret->n < piece.size);
    return KAP_OK;
}

void kap_transfer_stop_replicas(struct kap_transfer *transfer, bool is_lost)
{
    kap_lock(&transfer->lock);
    transfer->has_missed_input = transfer->has_work = true;
    transfer->is_input_lost = is_lost;
    pthread_cond_broadcast(&transfer->wakeup);
    while (transfer->has_missed_input && !transfer->is_stopping)
        kap_cond_wait(&transfer->wakeup, &transfer->lock);
    kap_unlock(&transfer->lock);
}

bool kap_transfer_has_waiting_tasks(struct kap_transfer *transfer)
{
    kap_lock(&transfer->lock);
    const bool has_some = transfer->stats.waiting > 0;
    kap_unlock(&transfer->lock);
    return has_some;
}

/* The tasks that run or are starting here. */
struct running_tasks {
    struct kap_tasks *tasks;
    struct waiting_task **v;
    size_t n, cap;
};

static void collect_running_task(void *ctx, const struct kap_task_input *in)
{
    struct running_tasks *r = ctx;
    if (in->status < KAP_TASK_PRESENT && !kap_tasks_get_replica(r->tasks, in->id).is_starting)
        return;
    KAP_GROW(r->v, r->cap, r->n + 1);
    r->v[r->n] = KAP_NEW(struct waiting_task);
    *r->v[r->n++] = (struct waiting_task){
        .id = kap_strndup(in->id.p, in->id.n),
    }; /* `run_id` stays 0, which matches any version of the task, as other members may have changed it meanwhile. */
}

static bool runs_elsewhere(const struct waiting_task *task)
{
    return task->donor[0] || task->has_next_donor;
}

/* Moves the tasks that run elsewhere to the front, and returns their number. */
static size_t move_replicated_to_front(struct waiting_task **tasks, size_t n)
{
    size_t nreplicated = 0;
    for (size_t i = 0; i < n; i++) {
        struct waiting_task *task = tasks[i];
        if (!runs_elsewhere(task))
            continue;
        tasks[i] = tasks[nreplicated];
        tasks[nreplicated++] = task;
    }
    return nreplicated;
}

/* Finds out which tasks also run on another member. A member joins a view as soon as it reaches the leader, while its
 * connections to the others may still be broken. A replica that was overlooked for that reason would differ from the
 * local one for good. So while a member of the view does not respond, the survey is repeated for the remaining tasks,
 * until `retry_for_ns` has passed. */
static void find_other_replicas(struct kap_transfer *transfer, struct running_tasks *r, int64_t retry_for_ns)
{
    const int64_t until_ns = transfer_now(transfer) + retry_for_ns;
    size_t nfound = 0;
    while (nfound < r->n && !transfer_choose_sources(transfer, r->v + nfound, r->n - nfound)) {
        nfound += move_replicated_to_front(r->v + nfound, r->n - nfound);
        if (nfound == r->n || transfer_now(transfer) >= until_ns || !transfer_sleep(transfer, SURVEY_PAUSE_NS))
            return;
    }
}

/* Stops the tasks that another member runs or starts too, and makes them await their state. That includes tasks that
 * are no longer placed here, as their outputs would be wrong after the gap. Either side may be in the middle of a
 * change of the task. With `stops_all`, the other tasks stop too. */
static void stop_replicated_tasks(struct kap_transfer *transfer, bool stops_all)
{
    struct running_tasks r = { .tasks = transfer->tasks };
    size_t n = 0;
    kap_tasks_each_enabled(transfer->tasks, collect_running_task, &r);
    /* A task that stops in any case looks for a donor again when it starts. */
    find_other_replicas(transfer, &r, stops_all ? 0 : SURVEY_RETRY_NS);
    for (size_t i = 0; i < r.n; i++) {
        if (runs_elsewhere(r.v[i])) {
            kap_tasks_request_state_again(transfer->tasks, kap_str(r.v[i]->id));
            transfer->opts.on_state_discarded(transfer->opts.ctx, kap_str(r.v[i]->id));
            n++;
        } else if (stops_all) {
            kap_tasks_request_state_again(transfer->tasks, kap_str(r.v[i]->id));
        }
        transfer_waiting_task_free(r.v[i]);
    }
    kap_free(r.v);
    if (n == 0)
        return;
    kap_log(KAP_LOG_WARN, "cluster", "points were missed: tasks take their state from another member",
            kap_kv_i("tasks", (int64_t)n));
}

void transfer_handle_missed_input(struct kap_transfer *transfer)
{
    size_t nwaiting;
    kap_lock(&transfer->lock);
    const bool has_missed_input = transfer->has_missed_input, is_input_lost = transfer->is_input_lost;
    kap_unlock(&transfer->lock);
    if (!has_missed_input)
        return;
    stop_replicated_tasks(transfer, is_input_lost);
    transfer_adopt_new_tasks(transfer);
    /* This begins to buffer the input of the stopped tasks. */
    kap_free((void *)transfer_prepare_waiting_tasks(transfer, &nwaiting));
    kap_lock(&transfer->lock);
    transfer->has_missed_input = false;
    pthread_cond_broadcast(&transfer->wakeup);
    kap_unlock(&transfer->lock);
}
