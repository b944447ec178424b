/* The receiving side of the state transfer: it finds a state for each task that waits to start on this member.
 * kap_transfer_request_state() (transfer.h) adds such a task, and the transfer thread calls
 * transfer_advance_waiting_tasks() (transfer_impl.h) in rounds. Each round asks the other members about their replicas.
 * If one runs the task, it is the donor, and its state is fetched in pieces. If none does, the members that wait for
 * the task determine one that starts it from its checkpoint, and the others then fetch the state from there. Meanwhile
 * the task's input is buffered.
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

#include "base/log.h"
#include "base/mem.h"
#include "protocol/members/rendezvous.h"
#include "net/rpc/wire.h"
#include "stream/runtime/point_set.h"

/* How long to wait for a member that backfills a task, or has precedence in starting it. */
#define BACKFILL_WAIT_NS (35 * KAP_S)
#define BACKFILL_KNOWN_NS (500 * KAP_MS) /* After this time it is known which member backfills a task. */
#define START_WAIT_NS (2 * KAP_S)  /* A task that has stopped waiting on another member runs there within this time. */
#define FETCH_ROUND_NS (1 * KAP_S) /* How long one round fetches states, before the members are asked again. */
#define NEW_RUN_NS (2 * KAP_S)     /* A task that was enabled less than this long ago has not run anywhere. */

/* Maximum number of tasks in one status request. */
enum { TASKS_PER_REQUEST = 512 };

/* --- Requests to other members --- */

/* Copies the reports from the response to a status request. One that does not match its task is ignored. */
static void read_reports(const Kap__Rpc__PeerAnswer *response, struct waiting_task *const *tasks, size_t n,
                         struct replica_report *reports)
{
    for (size_t i = 0; i < n; i++) {
        const Kap__Rpc__TaskTell *reported = i < response->n_tasks ? response->tasks[i] : NULL;
        if (reported && kap_str_is(kap_pb_str(reported->id), tasks[i]->id) && reported->presence <= KAP_TASK_LEAVING)
            reports[i] = (struct replica_report){ (enum kap_replica_status)reported->presence,
                                                  reported->fills,
                                                  reported->starts,
                                                  reported->saved_ns,
                                                  response->state_ns,
                                                  response->in_step,
                                                  response->running_since_ns };
    }
}

bool transfer_request_status(struct kap_transfer *h, const char *member, struct waiting_task *const *tasks, size_t n,
                             int64_t timeout_ns, struct replica_report *reports)
{
    for (size_t from = 0; from < n; from += TASKS_PER_REQUEST) {
        const size_t some = KAP_MIN(n - from, (size_t)TASKS_PER_REQUEST);
        Kap__Rpc__TaskAsk items[TASKS_PER_REQUEST], *refs[TASKS_PER_REQUEST];
        for (size_t i = 0; i < some; i++) {
            const struct waiting_task *s = tasks[from + i];
            items[i] = (Kap__Rpc__TaskAsk)KAP__RPC__TASK_ASK__INIT;
            items[i].id = kap_pb(kap_str(s->id));
            items[i].run_ns = s->run_ns;
            items[i].graph = s->definition.fingerprint;
            refs[i] = &items[i];
            reports[from + i] = (struct replica_report){ 0 };
        }
        Kap__Rpc__PeerCall call = KAP__RPC__PEER_CALL__INIT;
        Kap__Rpc__PeerAnswer *response;
        struct kap_error err;
        call.kind = KAP__RPC__PEER_CALL__KIND__WHO;
        call.n_tasks = some;
        call.tasks = refs;
        if (kap_peers_call(h->opts.peers, member, &call, timeout_ns, &response, &err) != KAP_OK)
            return false;
        read_reports(response, tasks + from, some, reports + from);
        kap__rpc__peer_answer__free_unpacked(response, NULL);
    }
    return true;
}

enum kap_status transfer_fetch_piece(struct kap_transfer *h, const char *member, Kap__Rpc__PeerCall__Kind kind,
                                     Kap__Rpc__TaskPiece *request, struct kap_buf *bytes, struct kap_error *err)
{
    Kap__Rpc__PeerCall call = KAP__RPC__PEER_CALL__INIT;
    Kap__Rpc__PeerAnswer *response;
    call.kind = kind;
    call.piece = request;
    request->offset = bytes->n;
    KAP_TRY(kap_peers_call(h->opts.peers, member, &call, TRANSFER_CALL_NS, &response, err));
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

bool kap_transfer_request_state(struct kap_transfer *h, struct kap_str id, int64_t run_ns, int64_t since_ns)
{
    struct kap_peer peers[1];
    if (kap_peers_list(h->opts.peers, peers, 1) == 0)
        return false;
    struct waiting_task *s = KAP_NEW(struct waiting_task);
    *s = (struct waiting_task){
        .id = kap_strndup(id.p, id.n), .run_ns = run_ns, .first_run_ns = run_ns, .no_donor_since_ns = transfer_now(h)
    };
    s->state_since_ns = since_ns;
    s->is_new_run = kap_clock_wall(h->opts.clock) - since_ns < NEW_RUN_NS;
    kap_lock(&h->lock);
    const bool is_accepted = !h->is_stopping;
    if (is_accepted) {
        s->next = h->new_tasks;
        h->new_tasks = s;
        h->has_work = true;
        pthread_cond_broadcast(&h->wakeup);
    }
    kap_unlock(&h->lock);
    if (!is_accepted)
        transfer_waiting_task_free(s);
    return is_accepted;
}

/* Returns the run for which the task awaits its state, which is a later one after a change. Returns 0 if it no longer
 * waits. */
static int64_t get_awaited_run(struct kap_transfer *h, const struct waiting_task *s)
{
    const struct kap_task_replica here = kap_tasks_get_replica(h->tasks, kap_str(s->id));
    return here.status == KAP_TASK_AWAITING_STATE && here.wait_run_ns == s->first_run_ns ? here.run_ns : 0;
}

/* Buffers the measurements that the task reads. A task that was changed keeps its buffer, and so its position. */
static void buffer_input(struct kap_transfer *h, struct waiting_task *s)
{
    if (!s->buffer)
        s->buffer = kap_engine_buffer_input(h->opts.engine, s->definition.dbrps, s->definition.ndbrps);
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
static bool prepare_task(struct kap_transfer *h, struct waiting_task *s)
{
    struct kap_error err;
    const int64_t run_ns = get_awaited_run(h, s);
    if (!run_ns || (s->has_definition && s->run_ns == run_ns))
        return run_ns != 0;
    if (s->has_definition)
        kap_task_copy_done(&s->definition);
    drop_state(s);
    s->run_ns = run_ns;
    /* If the script does not evaluate, the task's start will report that. */
    s->has_definition = kap_task_copy(h->tasks, kap_str(s->id), &s->definition, &err) == KAP_OK;
    if (s->has_definition)
        buffer_input(h, s);
    return true;
}

static void release_waiting_task(void *waiting_task)
{
    transfer_waiting_task_free(waiting_task);
}

/* Starts the task. The task's start holds a reference to `s` until the task runs, as it uses the state and the
 * buffer. */
static void start_task(struct kap_transfer *h, struct waiting_task *s, const struct kap_task_start_params *from)
{
    struct kap_task_start_params owned = *from;
    owned.release = release_waiting_task;
    owned.release_ctx = s;
    owned.run_ns = s->run_ns;
    owned.since_ns = s->state_since_ns;
    s->refs++;
    s->is_done = kap_tasks_start_waiting(h->tasks, kap_str(s->id), s->first_run_ns, &owned);
}

/* Describes the buffered input for a task that starts without a donor. Outputs are known from the current run on at the
 * earliest, as the requests of an earlier run have other keys. */
static struct kap_buffered_input describe_buffered_input(const struct waiting_task *s)
{
    return (struct kap_buffered_input){ .buffer = s->buffer,
                                        .outputs_known_ns = s->outputs_known_ns
                                                                ? KAP_MAX(s->outputs_known_ns, s->run_ns)
                                                                : 0,
                                        .recovery = s->recovery };
}

/* Returns true if the task needs a takeover recovery that ends at `buffered_after_ns`. Tasks whose input is buffered
 * from the same position share one. */
static bool shares_recovery(const struct waiting_task *s, int64_t buffered_after_ns)
{
    return !s->is_done && !s->has_recovery && !s->is_new_run && s->buffered_after_ns == buffered_after_ns;
}

/* Plans the recovery of a task that ran on a member that is gone. The task continues from the copy of its checkpoint,
 * with the points that have arrived here since. */
static void plan_takeover(struct kap_transfer *h, struct waiting_task *s)
{
    const struct kap_transfer_options *o = &h->opts;
    if (s->has_recovery || !s->buffer || s->is_new_run)
        return;
    struct kap_recovery *recovery = kap_input_log_plan_failover(o->log, o->checkpoint_interval_ns,
                                                                s->buffered_after_ns);
    for (struct waiting_task *other = h->waiting_tasks; other; other = other->next) {
        if (!shares_recovery(other, s->buffered_after_ns))
            continue;
        other->has_recovery = true;
        other->takeover_recovery = kap_recovery_ref(recovery);
    }
    kap_recovery_unref(recovery);
}

/* Starts a task from the local checkpoint and the input log. */
static void start_without_donor(struct kap_transfer *h, struct waiting_task *s)
{
    drop_state(s);
    plan_takeover(h, s);
    struct kap_task_start_params from = { .buffered = describe_buffered_input(s),
                                          .buffered_after_ns = s->buffered_after_ns,
                                          .is_restart = s->is_restart,
                                          .has_moved = !s->is_restart && !s->is_new_run };
    /* The buffered points may be ones that this member had missed, and that an earlier run has processed elsewhere. The
     * replicated log does not recognise the events of an earlier run as equal. */
    from.buffered.overlaps = s->run_ns != s->state_since_ns;
    if (s->takeover_recovery) {
        from.buffered.recovery = s->takeover_recovery;
        /* The copy of a checkpoint is ahead of the buffered input if this member lags behind its view. */
        from.buffered.after_ns = KAP_MAX(s->buffered_after_ns, kap_tasks_saved_position(h->tasks, kap_str(s->id)));
    }
    if (from.buffered.recovery)
        from.buffered.complete_after_ns = kap_input_log_stats(h->opts.log).complete_after_ns;
    start_task(h, s, &from);
    kap_lock(&h->lock);
    h->stats.from_checkpoint++;
    kap_unlock(&h->lock);
}

static void report_failure(struct kap_transfer *h, const struct waiting_task *s, const struct kap_error *err)
{
    kap_log(KAP_LOG_WARN, "cluster", "state transfer failed: the task waits and tries again", kap_kv_s("task", s->id),
            kap_kv_s("member", s->incoming.donor), kap_kv_s("err", err->msg));
    kap_lock(&h->lock);
    h->stats.failed++;
    kap_unlock(&h->lock);
}

/* Logs a warning whenever no data has arrived for TRANSFER_CALL_NS. */
static void note_progress(struct kap_transfer *h, struct waiting_task *s, bool has_grown)
{
    if (!has_grown && transfer_now(h) < s->incoming.warn_at_ns)
        return;
    s->incoming.warn_at_ns = transfer_now(h) + TRANSFER_CALL_NS;
    if (!has_grown)
        kap_log(KAP_LOG_WARN, "cluster", "state transfer waits: the other member is busy, or lags behind its input",
                kap_kv_s("task", s->id), kap_kv_s("member", s->incoming.donor), kap_kv_i("bytes", (int64_t)s->state.n));
}

/* Fetches pieces for the time of one round, so that a large state does not delay a merge, a failover or a stop. The
 * state is complete if `incoming.number` is 0 afterwards. */
static enum kap_status fetch_pieces(struct kap_transfer *h, struct waiting_task *s, struct transfer_state_info *ret,
                                    struct kap_error *err)
{
    const int64_t until_ns = transfer_now(h) + FETCH_ROUND_NS;
    Kap__Rpc__TaskAsk task = KAP__RPC__TASK_ASK__INIT;
    Kap__Rpc__TaskPiece request = KAP__RPC__TASK_PIECE__INIT;
    task.id = kap_pb(kap_str(s->id));
    task.run_ns = s->run_ns;
    task.graph = s->definition.fingerprint;
    request.task = &task;
    request.wants_read = true;
    /* The state must reach this position, as the buffer here has the later entries. */
    request.position_ns = h->opts.feed.position(h->opts.feed.ctx);
    request.transfer = s->incoming.number;
    do {
        KAP_TRY(transfer_fetch_piece(h, s->incoming.donor, KAP__RPC__PEER_CALL__KIND__TAKE, &request, &s->state, err));
        note_progress(h, s, s->state.n > request.offset);
        s->incoming.number = s->state.n < request.size ? request.transfer : 0;
    } while (s->incoming.number && transfer_now(h) < until_ns);
    *ret = (struct transfer_state_info){ { request.position_ns, request.clock_ns },
                                         request.queried_ns,
                                         request.read_bytes };
    return KAP_OK;
}

/* Begins or continues to fetch the state from the donor. When it is complete and usable, `*ret` describes the start of
 * the task. Until then `*ret` is not set. */
static enum kap_status fetch_state(struct kap_transfer *h, struct waiting_task *s, struct kap_task_start_params *ret,
                                   struct kap_error *err)
{
    struct transfer_state_info info;
    if (!s->incoming.number) {
        s->incoming = (struct incoming_state){ .merged_ns = h->opts.feed.merged_position(h->opts.feed.ctx),
                                               .warn_at_ns = transfer_now(h) + TRANSFER_CALL_NS };
        memcpy(s->incoming.donor, s->donor, sizeof s->donor);
    }
    KAP_TRY(fetch_pieces(h, s, &info, err));
    if (s->incoming.number)
        return KAP_OK;
    /* The task compares its first events with those of the replicated log, so this member must have all entries that
     * the state contains. */
    if (!transfer_await_position(h, info.at.position_ns) || !h->opts.await_events(h->opts.ctx) ||
        !h->opts.feed.is_in_sync(h->opts.feed.ctx, kap_str(s->incoming.donor)) ||
        h->opts.feed.merged_position(h->opts.feed.ctx) != s->incoming.merged_ns)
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
static void start_from_donor(struct kap_transfer *h, struct waiting_task *s)
{
    struct kap_task_start_params from;
    struct kap_error err;
    if (fetch_state(h, s, &from, &err) != KAP_OK) {
        report_failure(h, s, &err);
        drop_state(s);
        return;
    }
    if (s->incoming.number) {
        kap_lock(&h->lock);
        h->has_work = true; /* The next round follows without a pause. */
        kap_unlock(&h->lock);
        return;
    }
    start_task(h, s, &from);
    if (!s->is_done) { /* The task was changed meanwhile, or is no longer to run here. */
        drop_state(s);
        return;
    }
    kap_log(KAP_LOG_INFO, "cluster", "task continues here with its state", kap_kv_s("task", s->id),
            kap_kv_s("from", s->incoming.donor), kap_kv_i("bytes", (int64_t)s->state.n));
    kap_lock(&h->lock);
    h->stats.received++;
    kap_unlock(&h->lock);
}

/* Returns true if the other member, which also awaits the task, is to start it before this one.
 *
 * If no member runs a task, one of those that await it starts it, and the others fetch its state; otherwise the
 * replicas would differ. That is the member that is already backfilling, else the one with the newest state, else the
 * first in the task's rendezvous order. All members must find the same order, or each would wait for another one. So it
 * depends only on what both know, and not on which members are known to be alive, as both may have just started.
 *
 * After a restart, the position of the input decides, so one member starts all tasks and they share one reading of the
 * past. Later the checkpoints decide. */
static bool other_starts_first(const struct kap_transfer *h, const struct waiting_task *s, const char *member,
                               const struct replica_report *report)
{
    if (report->status != KAP_TASK_AWAITING_STATE)
        return false;
    const int64_t state_ns = atomic_load(&h->state_ns);
    const int64_t own_ns = state_ns ? state_ns : kap_tasks_saved_position(h->tasks, kap_str(s->id));
    const int64_t other_ns = report->state_ns ? report->state_ns : report->saved_ns;
    if (report->is_backfilling || other_ns != own_ns)
        return report->is_backfilling || other_ns > own_ns;
    return kap_rendezvous_ranks_before(kap_str(state_ns && report->state_ns ? "" : s->id), kap_str(member),
                                       kap_str(h->opts.self));
}

/* Extends the range of known outputs back to a member's start. A member has all responses since its process started, so
 * the one that has run longest knows the oldest requests. */
static void note_known_outputs(struct waiting_task *s, int64_t running_since_ns)
{
    if (running_since_ns && (!s->outputs_known_ns || running_since_ns < s->outputs_known_ns))
        s->outputs_known_ns = running_since_ns;
}

/* Returns true if `one` leaves the task to `other`. A member on which the task is not placed gives way to a newer
 * checkpoint, and to an equal one on a member where it is placed. */
static bool gives_way(struct contender one, struct contender other)
{
    return !one.is_placed && (other.saved_ns > one.saved_ns || (other.saved_ns == one.saved_ns && other.is_placed));
}

enum transfer_precedence transfer_decide_precedence(struct contender own, struct contender other,
                                                    enum kap_replica_status other_status)
{
    /* Members notice a failure at different times, so the other one may not know yet that the task is placed on it. */
    if (other_status == KAP_TASK_ABSENT)
        return other.is_placed && other.saved_ns > own.saved_ns ? TRANSFER_WAITS : TRANSFER_UNDECIDED;
    if (other_status != KAP_TASK_AWAITING_STATE)
        return TRANSFER_UNDECIDED;
    return gives_way(own, other)   ? TRANSFER_GIVES_WAY
           : gives_way(other, own) ? TRANSFER_GOES_FIRST
                                   : TRANSFER_UNDECIDED;
}

/* Applies the precedence between this member and another one to a waiting task. If this member has precedence, the
 * other's replica is treated as absent. */
static void compare_checkpoints(struct kap_transfer *h, const struct kap_placement *p, struct waiting_task *s,
                                const char *member, struct replica_report *report)
{
    const struct kap_str id = kap_str(s->id);
    struct contender own = { .is_placed = kap_placement_is_replica(p, id, kap_str(h->opts.self)) };
    const struct contender other = { kap_placement_is_replica(p, id, kap_str(member)), report->saved_ns };
    s->is_unneeded |= !own.is_placed &&
                      (report->is_starting || report->is_backfilling || report->status >= KAP_TASK_PRESENT);
    if (report->is_backfilling || (report->status != KAP_TASK_AWAITING_STATE && !report->saved_ns))
        return;
    own.saved_ns = kap_tasks_saved_position(h->tasks, id);
    const enum transfer_precedence precedence = transfer_decide_precedence(own, other, report->status);
    s->is_deferring |= precedence == TRANSFER_WAITS;
    s->is_unneeded |= precedence == TRANSFER_GIVES_WAY;
    if (precedence == TRANSFER_GOES_FIRST)
        report->status = KAP_TASK_ABSENT;
}

/* Rates a member that runs the task as a donor; higher is better. A leaving replica is the last choice. The replica
 * that ranks first is the best donor, as it writes the task's points to InfluxDB: any other donor would write its
 * buffered points a second time. */
static int rate_donor(const struct kap_placement *p, const struct waiting_task *s, const char *member,
                      const struct replica_report *report)
{
    const char *first = kap_placement_first_replica(p, kap_str(s->id));
    return report->status != KAP_TASK_PRESENT ? 1 : first && strcmp(first, member) == 0 ? 3 : 2;
}

/* Updates the times since which the task has waited for each reason.
 *
 * The task also defers to a member of the view that does not respond, as that one may run it. If that member stays in
 * the view, no merge follows, and a replica that started here would differ from it permanently. The member soon
 * responds or leaves the view. */
static void update_wait_times(struct waiting_task *s, bool is_view_silent, int64_t now_ns)
{
    s->is_deferring |= is_view_silent;
    s->deferring_since_ns = !s->is_deferring                        ? 0
                            : s->deferring_since_ns && !s->donor[0] ? s->deferring_since_ns
                                                                    : now_ns;
    if (s->awaits_backfill)
        s->awaited_backfill_ns = now_ns;
    if (s->donor[0])
        s->no_donor_since_ns = now_ns;
}

bool transfer_find_donors(struct kap_transfer *h, struct waiting_task **tasks, size_t n, size_t *nresponded)
{
    struct kap_peer peers[KAP_MEMBERS_MAX];
    const size_t npeers = kap_peers_list(h->opts.peers, peers, KAP_COUNT(peers));
    struct replica_report *reports = KAP_ARRAY(struct replica_report, n);
    const struct kap_placement placement = kap_cluster_get_placement(h->opts.cluster);
    int *best = KAP_ARRAY(int, n);
    bool all_responded = true, is_view_silent = false;
    *nresponded = 0;
    for (size_t i = 0; i < n; i++) {
        tasks[i]->donor[0] = '\0';
        tasks[i]->is_deferring = tasks[i]->awaits_backfill = tasks[i]->has_next_donor = tasks[i]->is_unneeded = false;
        note_known_outputs(tasks[i], h->opts.feed.first_position(h->opts.feed.ctx));
    }
    for (size_t p = 0; p < npeers; p++) {
        if (!peers[p].is_alive)
            continue;
        if (!peers[p].is_linked || !transfer_request_status(h, peers[p].id, tasks, n, TRANSFER_STATUS_NS, reports)) {
            all_responded = false;
            is_view_silent |= peers[p].is_linked && h->opts.feed.is_in_sync(h->opts.feed.ctx, kap_str(peers[p].id));
            continue;
        }
        ++*nresponded;
        for (size_t i = 0; i < n; i++) {
            compare_checkpoints(h, &placement, tasks[i], peers[p].id, &reports[i]);
            tasks[i]->is_deferring |= reports[i].is_starting || reports[i].status >= KAP_TASK_PRESENT;
            tasks[i]->awaits_backfill = tasks[i]->awaits_backfill ||
                                        other_starts_first(h, tasks[i], peers[p].id, &reports[i]);
            note_known_outputs(tasks[i], reports[i].is_in_sync ? reports[i].running_since_ns : 0);
            /* The wait begins anew. That member limits its backfill, but a replay before it may take any time. */
            if (reports[i].is_backfilling)
                tasks[i]->no_donor_since_ns = transfer_now(h);
            tasks[i]->has_next_donor |= reports[i].is_starting && reports[i].is_in_sync;
            if (reports[i].status < KAP_TASK_PRESENT || !reports[i].is_in_sync)
                continue;
            const int rating = rate_donor(&placement, tasks[i], peers[p].id, &reports[i]);
            if (rating <= best[i])
                continue;
            best[i] = rating;
            memcpy(tasks[i]->donor, peers[p].id, sizeof tasks[i]->donor);
        }
    }
    for (size_t i = 0; i < n; i++)
        update_wait_times(tasks[i], is_view_silent, transfer_now(h));
    kap_free(reports);
    kap_free(best);
    return all_responded;
}

/* Frees the tasks that are done. Once no task of the restart is left, the position from before the restart no longer
 * ranks this member. */
static void drop_done_tasks(struct kap_transfer *h)
{
    bool is_starting = false;
    for (struct waiting_task **at = &h->waiting_tasks; *at;) {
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
        atomic_store(&h->state_ns, 0);
}

struct waiting_task **transfer_prepare_waiting_tasks(struct kap_transfer *h, size_t *ret_n)
{
    size_t n = 0, nfresh = 0;
    for (const struct waiting_task *s = h->waiting_tasks; s; s = s->next) {
        n++;
        nfresh += !s->has_definition;
    }
    struct waiting_task **v = KAP_ARRAY(struct waiting_task *, n + 1);
    *ret_n = 0;
    for (struct waiting_task *s = h->waiting_tasks; s; s = s->next) {
        if (prepare_task(h, s))
            v[(*ret_n)++] = s;
        else
            s->is_done = true; /* The task was disabled, deleted or placed elsewhere. */
    }
    const int64_t position_ns = nfresh > 0 ? kap_engine_position(h->opts.engine) : 0;
    for (size_t i = 0; i < *ret_n; i++)
        if (!v[i]->buffered_after_ns && v[i]->has_definition)
            v[i]->buffered_after_ns = position_ns;
    return v;
}

/* Returns true if the task is to start from the local checkpoint: no other member has its state or has precedence, or
 * the wait for such a member is over. */
static bool can_start_without_donor(struct kap_transfer *h, const struct waiting_task *s, bool all_responded,
                                    size_t nresponded)
{
    const int64_t waits_ns = transfer_now(h) - s->no_donor_since_ns;
    if ((s->is_deferring && transfer_now(h) - s->deferring_since_ns < KAP_START_ABSENT_NS) ||
        (s->awaits_backfill && waits_ns < BACKFILL_WAIT_NS) ||
        (kap_tasks_is_backfill_enabled(h->tasks) && waits_ns < BACKFILL_KNOWN_NS) ||
        (s->awaited_backfill_ns && transfer_now(h) - s->awaited_backfill_ns < START_WAIT_NS))
        return false;
    if (all_responded && nresponded > 0)
        return true;
    return all_responded || waits_ns > (h->others_continued ? KAP_START_ABSENT_NS : KAP_START_NS);
}

/* Returns true if the placement includes this member. It does not if the member is stopping or being removed, or if the
 * others do not accept it. */
static bool accepts_tasks(const struct kap_transfer *h)
{
    const struct kap_placement p = kap_cluster_get_placement(h->opts.cluster);
    for (size_t i = 0; i < p.n; i++)
        if (strcmp(p.members[i], h->opts.self) == 0)
            return true;
    return false;
}

/* Returns true if a state is being fetched from that donor. A donor sends another member only one state at a time. */
static bool is_donor_busy(const struct kap_transfer *h, const char *donor)
{
    for (const struct waiting_task *s = h->waiting_tasks; s; s = s->next)
        if (s->incoming.number && s->donor[0] && strcmp(s->incoming.donor, donor) == 0)
            return true;
    return false;
}

void transfer_advance_waiting_tasks(struct kap_transfer *h)
{
    const struct kap_transfer_feed *feed = &h->opts.feed;
    size_t n, nresponded = 0;
    struct waiting_task **v = transfer_prepare_waiting_tasks(h, &n);
    const bool was_in_sync = feed->is_in_sync(feed->ctx, KAP_STR(""));
    const bool all_responded = n > 0 && was_in_sync && transfer_find_donors(h, v, n, &nresponded);
    const int64_t until_ns = transfer_now(h) + FETCH_ROUND_NS;
    bool has_transfer = false;
    for (const struct waiting_task *s = h->waiting_tasks; s; s = s->next)
        has_transfer |= s->incoming.number != 0;
    for (size_t i = 0; i < n && !was_in_sync; i++)
        v[i]->deferring_since_ns = 0;
    for (size_t i = 0; i < n && was_in_sync && feed->is_in_sync(feed->ctx, KAP_STR("")); i++) {
        if (v[i]->is_unneeded || !accepts_tasks(h)) {
            kap_tasks_release_replica(h->tasks, kap_str(v[i]->id), true);
        } else if (v[i]->donor[0] && v[i]->buffer) {
            const bool has_turn = v[i]->incoming.number ||
                                  (transfer_now(h) < until_ns && !(has_transfer && is_donor_busy(h, v[i]->donor)));
            if (has_turn && get_awaited_run(h, v[i]) == v[i]->run_ns)
                start_from_donor(h, v[i]);
            has_transfer |= v[i]->incoming.number != 0;
        } else if (can_start_without_donor(h, v[i], all_responded, nresponded)) {
            start_without_donor(h, v[i]);
        }
    }
    kap_free(v);
    drop_done_tasks(h);
}
