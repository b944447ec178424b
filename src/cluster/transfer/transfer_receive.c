/* The receiving side of the state transfer: it finds a state for each task that waits to start on this member.
 * kap_transfer_request_state() (transfer.h) adds such a task, and the transfer thread calls
 * transfer_advance_waiting_tasks() (internal/waiting_tasks.h) in rounds. Each round asks the other members about their
 * replicas. If one runs the task, it is the donor, and its state is fetched in pieces. If none does, the members that
 * wait for the task determine one that starts it from its checkpoint, and the others then fetch the state from there.
 * Meanwhile the task's input is buffered.
 *
 * Terms:
 * - View: the members that reach each other and share one replicated log. A member that joins one gets all its input by
 *   a merge, and is then in sync.
 * - Position: the place of an entry in that log, expressed as a time.
 * - Run: one version of an enabled task. A task is placed on the members that are selected to run it.
 * - Recovery: the replay of the points that a checkpoint lacks, from the input log on disk.
 * - Backfill: a task without any state reads past points before it starts.
 * - Outputs: the alerts and requests of a task. A replay does not repeat those that the cluster knows were made. */
#include "cluster/transfer/transfer_impl.h"
#include "cluster/transfer/internal/sessions.h"
#include "cluster/transfer/internal/survey.h"
#include "cluster/transfer/internal/waiting_tasks.h"

#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "net/rpc/wire.h"
#include "stream/runtime/point_set.h"

#include <assert.h>

#define FETCH_ROUND_NS (1 * KAP_S) /* How long one round fetches states, before the members are asked again. */
#define NEW_RUN_NS (2 * KAP_S)     /* A definition that arrives within this time has not run anywhere. */

/* --- Requests to other members --- */

enum kap_status transfer_fetch_piece(struct kap_transfer *transfer, const char *member, Kap__Rpc__PeerCall__Kind kind,
                                     Kap__Rpc__TaskPiece *request, struct kap_buf *bytes, struct kap_error *err)
{
    Kap__Rpc__PeerCall call = KAP__RPC__PEER_CALL__INIT;
    Kap__Rpc__PeerAnswer *response;
    call.kind = kind;
    call.piece = request;
    request->offset = bytes->n;
    KAP_TRY(kap_peers_call(transfer->opts.peers, member, &call, TRANSFER_CALL_NS, &response, err));
    const Kap__Rpc__TaskPiece *got = response->piece;
    const bool fits = got && got->offset == bytes->n && bytes->n + got->data.len <= got->size;
    if (fits) {
        kap_buf_add(bytes, kap_pb_str(got->data));
        request->transfer = got->transfer;
        request->size = got->size;
        request->read_bytes = KAP_MIN(got->read_bytes, got->size);
        request->position_ns = got->position_ns;
        request->clock_ns = got->clock_ns;
        request->queried_ns = got->queried_ns;
    }
    kap__rpc__peer_answer__free_unpacked(response, NULL);
    return fits ? KAP_OK : kap_fail(err, KAP_EIO, "a piece does not fit");
}

/* --- Waiting tasks --- */

void transfer_waiting_task_free(struct waiting_task *s)
{
    if (s->refs-- > 0)
        return;
    kap_input_buffer_free(s->buffer);
    kap_recovery_unref(s->recovery);
    kap_recovery_unref(s->takeover_recovery);
    kap_point_set_unref(s->backfilled_points);
    kap_buf_done(&s->state);
    if (s->has_definition)
        kap_task_copy_done(&s->definition);
    kap_free(s->id);
    kap_free(s);
}

bool kap_transfer_request_state(struct kap_transfer *transfer, struct kap_str id, kap_run_id run_id, int64_t since_ns,
                                bool has_arrived)
{
    struct kap_peer peers[1];
    if (kap_peers_list(transfer->opts.peers, peers, 1) == 0)
        return false;
    struct waiting_task *s = KAP_NEW(struct waiting_task);
    *s = (struct waiting_task){ .id = kap_strndup(id.p, id.n),
                                .run_id = run_id,
                                .first_run_id = run_id,
                                .wait.no_donor_since_ns = transfer_now(transfer) };
    s->state_since_ns = since_ns;
    s->is_new_run = has_arrived && kap_clock_wall(transfer->opts.clock) - since_ns < NEW_RUN_NS;
    kap_lock(&transfer->lock);
    const bool is_accepted = !transfer->is_stopping;
    if (is_accepted) {
        s->next = transfer->new_tasks;
        transfer->new_tasks = s;
        transfer->has_work = true;
        pthread_cond_broadcast(&transfer->wakeup);
    }
    kap_unlock(&transfer->lock);
    if (!is_accepted)
        transfer_waiting_task_free(s);
    return is_accepted;
}

/* Returns the run for which the task awaits its state, which is a later one after a change. Returns 0 if it no longer
 * waits. */
static kap_run_id get_awaited_run(struct kap_transfer *transfer, const struct waiting_task *s)
{
    const struct kap_task_replica here = kap_tasks_get_replica(transfer->tasks, kap_str(s->id));
    return here.status == KAP_TASK_AWAITING_STATE && here.wait_run_ns == s->first_run_id ? here.run_ns : 0;
}

/* Buffers the measurements that the task reads. A task that was changed keeps its buffer, and so its position. */
static void buffer_input(struct kap_transfer *transfer, struct waiting_task *s)
{
    if (!s->buffer)
        s->buffer = kap_engine_buffer_input(transfer->opts.engine, s->definition.dbrps, s->definition.ndbrps);
    kap_task_restrict_input_buffer(s->buffer, s->definition.graph);
}

/* Discards what was received of a donor's state. */
static void drop_state(struct waiting_task *s)
{
    s->incoming.number = 0;
    kap_buf_done(&s->state);
    kap_point_set_unref(KAP_STEAL(s->backfilled_points));
}

/* Loads the task's definition if it is new or has changed, and buffers its input from then on. Returns false if the
 * task no longer waits. */
static bool prepare_task(struct kap_transfer *transfer, struct waiting_task *s)
{
    struct kap_error err;
    const kap_run_id run_id = get_awaited_run(transfer, s);
    if (!run_id || (s->has_definition && s->run_id == run_id))
        return run_id != 0;
    if (s->has_definition)
        kap_task_copy_done(&s->definition);
    drop_state(s);
    s->run_id = run_id;
    /* If the script does not evaluate, the task's start will report that. */
    s->has_definition = kap_task_copy(transfer->tasks, kap_str(s->id), &s->definition, &err) == KAP_OK;
    if (s->has_definition)
        buffer_input(transfer, s);
    return true;
}

static void release_waiting_task(void *waiting_task)
{
    transfer_waiting_task_free(waiting_task);
}

/* Starts the task. The task's start holds a reference to `s` until the task runs, as it uses the state and the
 * buffer. */
static void start_task(struct kap_transfer *transfer, struct waiting_task *s, const struct kap_task_start_params *from)
{
    struct kap_task_start_params owned = *from;
    owned.release = release_waiting_task;
    owned.release_ctx = s;
    owned.run_ns = s->run_id;
    owned.since_ns = s->state_since_ns;
    s->refs++;
    s->is_done = kap_tasks_start_waiting(transfer->tasks, kap_str(s->id), s->first_run_id, &owned);
}

/* Describes the buffered input for a task that starts without a donor. Outputs are known from the current run on at the
 * earliest, as the requests of an earlier run have other keys. */
static struct kap_buffered_input describe_buffered_input(const struct waiting_task *s)
{
    return (struct kap_buffered_input){ .buffer = s->buffer,
                                        .outputs_known_ns = s->outputs_known_from
                                                                ? KAP_MAX(s->outputs_known_from, s->run_id)
                                                                : 0,
                                        .recovery = s->recovery };
}

/* Returns true if the task needs a takeover recovery that ends at `buffered_after`. Tasks whose input is buffered
 * from the same position share one. */
static bool shares_recovery(const struct waiting_task *s, kap_position buffered_after)
{
    return !s->is_done && !s->has_recovery && !s->is_new_run && s->buffered_after == buffered_after;
}

/* Plans the recovery of a task that ran on a member that is gone. The task continues from the copy of its checkpoint,
 * with the points that have arrived here since. */
static void plan_takeover(struct kap_transfer *transfer, struct waiting_task *s)
{
    const struct kap_transfer_options *o = &transfer->opts;
    if (s->has_recovery || !s->buffer || s->is_new_run)
        return;
    struct kap_recovery *recovery = kap_input_log_plan_failover(o->log, o->checkpoint_interval_ns, s->buffered_after);
    for (struct waiting_task *other = transfer->waiting_tasks; other; other = other->next) {
        if (!shares_recovery(other, s->buffered_after))
            continue;
        other->has_recovery = true;
        other->takeover_recovery = kap_recovery_ref(recovery);
    }
    kap_recovery_unref(recovery);
}

/* Starts a task from the local checkpoint and the input log. */
static void start_without_donor(struct kap_transfer *transfer, struct waiting_task *s)
{
    drop_state(s);
    plan_takeover(transfer, s);
    struct kap_task_start_params from = { .buffered = describe_buffered_input(s),
                                          .buffered_after_ns = s->buffered_after,
                                          .is_restart = s->is_restart,
                                          .has_moved = !s->is_restart && !s->is_new_run };
    /* The buffered points may be ones that this member had missed, and that an earlier run has processed elsewhere. The
     * replicated log does not recognise the events of an earlier run as equal. */
    from.buffered.overlaps = s->run_id != s->state_since_ns;
    if (s->takeover_recovery) {
        from.buffered.recovery = s->takeover_recovery;
        /* The copy of a checkpoint is ahead of the buffered input if this member lags behind its view. */
        from.buffered.after_ns = KAP_MAX(s->buffered_after, kap_tasks_saved_position(transfer->tasks, kap_str(s->id)));
    }
    if (from.buffered.recovery)
        from.buffered.complete_after_ns = kap_input_log_stats(transfer->opts.log).complete_after_ns;
    start_task(transfer, s, &from);
    kap_lock(&transfer->lock);
    transfer->stats.from_checkpoint++;
    kap_unlock(&transfer->lock);
}

static void report_failure(struct kap_transfer *transfer, const struct waiting_task *s, const struct kap_error *err)
{
    kap_log(KAP_LOG_WARN, "cluster", "state transfer failed: the task waits and tries again", kap_kv_s("task", s->id),
            kap_kv_s("member", s->incoming.donor), kap_kv_s("err", err->msg));
    kap_lock(&transfer->lock);
    transfer->stats.failed++;
    kap_unlock(&transfer->lock);
}

/* Logs a warning whenever no data has arrived for TRANSFER_CALL_NS. */
static void note_progress(struct kap_transfer *transfer, struct waiting_task *s, bool has_grown)
{
    if (!has_grown && transfer_now(transfer) < s->incoming.warn_at_ns)
        return;
    s->incoming.warn_at_ns = transfer_now(transfer) + TRANSFER_CALL_NS;
    if (!has_grown)
        kap_log(KAP_LOG_WARN, "cluster", "state transfer waits: the other member is busy, or lags behind its input",
                kap_kv_s("task", s->id), kap_kv_s("member", s->incoming.donor), kap_kv_i("bytes", (int64_t)s->state.n));
}

/* Fetches pieces for the time of one round, so that a large state does not delay a merge, a failover or a stop. The
 * state is complete if `incoming.number` is 0 afterwards. */
static enum kap_status fetch_pieces(struct kap_transfer *transfer, struct waiting_task *s,
                                    struct transfer_state_info *ret, struct kap_error *err)
{
    const int64_t until_ns = transfer_now(transfer) + FETCH_ROUND_NS;
    Kap__Rpc__TaskAsk task = KAP__RPC__TASK_ASK__INIT;
    Kap__Rpc__TaskPiece request = KAP__RPC__TASK_PIECE__INIT;
    task.id = kap_pb(kap_str(s->id));
    task.run_ns = s->run_id;
    task.graph = s->definition.fingerprint;
    request.task = &task;
    request.wants_read = true;
    kap_uuid leader;
    transfer->opts.feed.copy_leader(transfer->opts.feed.ctx, leader);
    request.leader = kap_pb(kap_str(leader));
    /* The state must reach this position, as the buffer here has the later entries. */
    request.position_ns = transfer->opts.feed.position(transfer->opts.feed.ctx);
    request.transfer = s->incoming.number;
    do {
        KAP_TRY(transfer_fetch_piece(transfer, s->incoming.donor, KAP__RPC__PEER_CALL__KIND__TAKE, &request, &s->state,
                                     err));
        note_progress(transfer, s, s->state.n > request.offset);
        s->incoming.number = s->state.n < request.size ? request.transfer : 0;
    } while (s->incoming.number && transfer_now(transfer) < until_ns);
    *ret = (struct transfer_state_info){ { request.position_ns, request.clock_ns },
                                         request.queried_ns,
                                         request.read_bytes };
    return KAP_OK;
}

/* Begins or continues to fetch the state from the donor. When it is complete and usable, `*ret` describes the start of
 * the task. Until then `*ret` is not set. */
static enum kap_status fetch_state(struct kap_transfer *transfer, struct waiting_task *s,
                                   struct kap_task_start_params *ret, struct kap_error *err)
{
    struct transfer_state_info info;
    if (!s->incoming.number) {
        s->incoming = (struct incoming_state){ .merged_position = transfer->opts.feed.merged_position(
                                                   transfer->opts.feed.ctx),
                                               .warn_at_ns = transfer_now(transfer) + TRANSFER_CALL_NS };
        memcpy(s->incoming.donor, s->donor, sizeof s->donor);
    }
    KAP_TRY(fetch_pieces(transfer, s, &info, err));
    if (s->incoming.number)
        return KAP_OK;
    /* The task compares its first events with those of the replicated log, so this member must have all entries that
     * the state contains. */
    if (!transfer_await_position(transfer, info.at.position_ns) || !transfer->opts.await_events(transfer->opts.ctx) ||
        !transfer->opts.feed.is_in_sync(transfer->opts.feed.ctx, kap_str(s->incoming.donor)) ||
        transfer->opts.feed.merged_position(transfer->opts.feed.ctx) != s->incoming.merged_position)
        return kap_fail(err, KAP_ETIMEOUT, "this member is behind the other one");
    s->state.n -= info.keys_bytes;
    *ret = (struct kap_task_start_params){ .state = kap_buf_str(&s->state),
                                           .has_state = true,
                                           .replica_ns = info.at.clock_ns,
                                           .queried_ns = info.queried_ns,
                                           .buffered = { .buffer = s->buffer,
                                                         .after_ns = KAP_MAX(info.at.position_ns, 1) } };
    if (!kap_input_buffer_is_complete(&ret->buffered))
        return kap_fail(err, KAP_ELIMIT, "more points have arrived meanwhile than the input log could keep");
    if (info.keys_bytes)
        ret->buffered.backfilled = s->backfilled_points = kap_point_set_read(
            kap_strn(s->state.p + s->state.n, info.keys_bytes));
    return KAP_OK;
}

/* Fetches the state for one round, and starts the task if the state is complete. After a failure the transfer begins
 * again in a later round. */
static void start_from_donor(struct kap_transfer *transfer, struct waiting_task *s)
{
    assert(s->donor[0] && s->has_definition);
    struct kap_task_start_params from;
    struct kap_error err;
    if (fetch_state(transfer, s, &from, &err) != KAP_OK) {
        report_failure(transfer, s, &err);
        drop_state(s);
        return;
    }
    if (s->incoming.number) {
        kap_lock(&transfer->lock);
        transfer->has_work = true; /* The next round follows without a pause. */
        kap_unlock(&transfer->lock);
        return;
    }
    start_task(transfer, s, &from);
    if (!s->is_done) { /* The task was changed meanwhile, or is no longer to run here. */
        drop_state(s);
        return;
    }
    kap_log(KAP_LOG_INFO, "cluster", "task continues here with its state", kap_kv_s("task", s->id),
            kap_kv_s("from", s->incoming.donor), kap_kv_i("bytes", (int64_t)s->state.n));
    kap_lock(&transfer->lock);
    transfer->stats.received++;
    kap_unlock(&transfer->lock);
}

/* Frees the tasks that are done. Once no task of the restart is left, the position from before the restart no longer
 * ranks this member. */
static void drop_done_tasks(struct kap_transfer *transfer)
{
    bool is_starting = false;
    for (struct waiting_task **at = &transfer->waiting_tasks; *at;) {
        struct waiting_task *s = *at;
        if (!s->is_done) {
            is_starting |= s->is_restart;
            at = &s->next;
            continue;
        }
        *at = s->next;
        transfer_waiting_task_free(s);
    }
    if (!is_starting)
        atomic_store(&transfer->restart_position, 0);
}

struct waiting_task **transfer_prepare_waiting_tasks(struct kap_transfer *transfer, size_t *ret_n)
{
    size_t n = 0, nfresh = 0;
    for (const struct waiting_task *s = transfer->waiting_tasks; s; s = s->next) {
        n++;
        nfresh += !s->has_definition;
    }
    struct waiting_task **v = KAP_ARRAY(struct waiting_task *, n + 1);
    *ret_n = 0;
    for (struct waiting_task *s = transfer->waiting_tasks; s; s = s->next) {
        if (prepare_task(transfer, s))
            v[(*ret_n)++] = s;
        else
            s->is_done = true; /* The task was disabled, deleted or placed elsewhere. */
    }
    const kap_position position = nfresh > 0 ? kap_engine_position(transfer->opts.engine) : 0;
    for (size_t i = 0; i < *ret_n; i++)
        if (!v[i]->buffered_after && v[i]->has_definition)
            v[i]->buffered_after = position;
    return v;
}

/* Returns true if the placement includes this member. It does not if the member is stopping or being removed, or if the
 * others do not accept it. */
static bool accepts_tasks(const struct kap_transfer *transfer)
{
    const struct kap_placement p = kap_cluster_get_placement(transfer->opts.cluster);
    for (size_t i = 0; i < p.n; i++)
        if (strcmp(p.members[i], transfer->opts.self) == 0)
            return true;
    return false;
}

/* Returns true if a state is being fetched from that donor. A donor sends another member only one state at a time. */
static bool is_donor_busy(const struct kap_transfer *transfer, const char *donor)
{
    for (const struct waiting_task *s = transfer->waiting_tasks; s; s = s->next)
        if (s->incoming.number && s->donor[0] && strcmp(s->incoming.donor, donor) == 0)
            return true;
    return false;
}

void transfer_advance_waiting_tasks(struct kap_transfer *transfer)
{
    const struct kap_transfer_feed *feed = &transfer->opts.feed;
    size_t n;
    struct waiting_task **v = transfer_prepare_waiting_tasks(transfer, &n);
    const bool was_in_sync = feed->is_in_sync(feed->ctx, KAP_STR(""));
    if (was_in_sync)
        transfer_choose_sources(transfer, v, n);
    const int64_t until_ns = transfer_now(transfer) + FETCH_ROUND_NS;
    bool has_transfer = false;
    for (const struct waiting_task *s = transfer->waiting_tasks; s; s = s->next)
        has_transfer |= s->incoming.number != 0;
    for (size_t i = 0; i < n && !was_in_sync; i++)
        v[i]->wait.deferring_since_ns = 0;
    for (size_t i = 0; i < n && was_in_sync && feed->is_in_sync(feed->ctx, KAP_STR("")); i++) {
        if (v[i]->source == KAP_STATE_NOT_NEEDED || !accepts_tasks(transfer)) {
            kap_tasks_release_replica(transfer->tasks, kap_str(v[i]->id), true);
        } else if (v[i]->source == KAP_STATE_FROM_REPLICA && v[i]->buffer) {
            const bool has_turn = v[i]->incoming.number || (transfer_now(transfer) < until_ns &&
                                                            !(has_transfer && is_donor_busy(transfer, v[i]->donor)));
            if (has_turn && get_awaited_run(transfer, v[i]) == v[i]->run_id)
                start_from_donor(transfer, v[i]);
            has_transfer |= v[i]->incoming.number != 0;
        } else if (v[i]->source == KAP_STATE_FROM_CHECKPOINT) {
            start_without_donor(transfer, v[i]);
        }
    }
    kap_free(v);
    drop_done_tasks(transfer);
}
