/* The side that takes. */
#include "cluster/transfer/transfer_impl.h"

#include "base/log.h"
#include "base/mem.h"
#include "protocol/members/rendezvous.h"
#include "net/rpc/wire.h"
#include "stream/runtime/point_set.h"

#define FILLED_NS (35 * KAP_S)  /* for a member that reads a task's past */
#define KNOWN_NS (500 * KAP_MS) /* after which it is known who does */
#define BEGINS_NS (2 * KAP_S)   /* in which a task that no longer waits begins to run */
#define TAKING_NS (1 * KAP_S)   /* then the members are asked again */
#define NEW_RUN_NS (2 * KAP_S)  /* a task that was enabled so shortly before has run nowhere */

enum { ASKED_AT_A_TIME = 512 };

/* --- calls --- */

static void read_presences(const Kap__Rpc__PeerAnswer *answer, struct waiting_task *const *tasks, size_t n,
                           struct presence *presences)
{
    for (size_t i = 0; i < n; i++) {
        const Kap__Rpc__TaskTell *tell = i < answer->n_tasks ? answer->tasks[i] : NULL;
        if (tell && kap_str_is(kap_pb_str(tell->id), tasks[i]->id) && tell->presence <= KAP_TASK_LEAVING)
            presences[i] = (struct presence){ (enum kap_replica_status)tell->presence,
                                              tell->fills,
                                              tell->starts,
                                              tell->saved_ns,
                                              answer->state_ns,
                                              answer->in_step,
                                              answer->running_since_ns };
    }
}

bool transfer_who(struct kap_transfer *h, const char *member, struct waiting_task *const *tasks, size_t n,
                  int64_t timeout_ns, struct presence *presences)
{
    for (size_t from = 0; from < n; from += ASKED_AT_A_TIME) {
        const size_t some = KAP_MIN(n - from, (size_t)ASKED_AT_A_TIME);
        Kap__Rpc__TaskAsk asks[ASKED_AT_A_TIME], *refs[ASKED_AT_A_TIME];
        for (size_t i = 0; i < some; i++) {
            const struct waiting_task *s = tasks[from + i];
            asks[i] = (Kap__Rpc__TaskAsk)KAP__RPC__TASK_ASK__INIT;
            asks[i].id = kap_pb(kap_str(s->id));
            asks[i].run_ns = s->run_ns;
            asks[i].graph = s->copy.fingerprint;
            refs[i] = &asks[i];
            presences[from + i] = (struct presence){ 0 };
        }
        Kap__Rpc__PeerCall call = KAP__RPC__PEER_CALL__INIT;
        Kap__Rpc__PeerAnswer *answer;
        struct kap_error err;
        call.kind = KAP__RPC__PEER_CALL__KIND__WHO;
        call.n_tasks = some;
        call.tasks = refs;
        if (kap_peers_call(h->opts.peers, member, &call, timeout_ns, &answer, &err) != KAP_OK)
            return false;
        read_presences(answer, tasks + from, some, presences + from);
        kap__rpc__peer_answer__free_unpacked(answer, NULL);
    }
    return true;
}

enum kap_status transfer_take_piece(struct kap_transfer *h, const char *member, Kap__Rpc__PeerCall__Kind kind,
                                    Kap__Rpc__TaskPiece *ask, struct kap_buf *bytes, struct kap_error *err)
{
    Kap__Rpc__PeerCall call = KAP__RPC__PEER_CALL__INIT;
    Kap__Rpc__PeerAnswer *answer;
    call.kind = kind;
    call.piece = ask;
    ask->offset = bytes->n;
    KAP_TRY(kap_peers_call(h->opts.peers, member, &call, TRANSFER_CALL_NS, &answer, err));
    const Kap__Rpc__TaskPiece *got = answer->piece;
    const bool fits = got && got->offset == bytes->n && bytes->n + got->data.len <= got->size;
    if (fits) {
        kap_buf_add(bytes, kap_pb_str(got->data));
        ask->transfer = got->transfer;
        ask->size = got->size;
        ask->read_bytes = KAP_MIN(got->read_bytes, got->size);
        ask->position_ns = got->position_ns;
        ask->clock_ns = got->clock_ns;
        ask->queried_ns = got->queried_ns;
    }
    kap__rpc__peer_answer__free_unpacked(answer, NULL);
    return fits ? KAP_OK : kap_fail(err, KAP_EIO, "a piece does not fit");
}

/* --- tasks that seek --- */

void transfer_waiting_task_free(struct waiting_task *s)
{
    if (s->refs-- > 0)
        return;
    kap_input_buffer_free(s->held);
    kap_recovery_unref(s->recovery);
    kap_recovery_unref(s->moved);
    kap_point_set_unref(s->read);
    kap_buf_done(&s->state);
    if (s->has_copy)
        kap_task_copy_done(&s->copy);
    kap_free(s->id);
    kap_free(s);
}

bool kap_transfer_seeks(struct kap_transfer *h, struct kap_str id, int64_t run_ns, int64_t since_ns)
{
    struct kap_peer peers[1];
    if (kap_peers_list(h->opts.peers, peers, 1) == 0)
        return false;
    struct waiting_task *s = KAP_NEW(struct waiting_task);
    *s = (struct waiting_task){
        .id = kap_strndup(id.p, id.n), .run_ns = run_ns, .sought_ns = run_ns, .since_ns = transfer_now(h)
    };
    s->state_since_ns = since_ns;
    s->is_new_run = kap_clock_wall(h->opts.clock) - since_ns < NEW_RUN_NS;
    kap_lock(&h->lock);
    const bool goes = !h->stopping;
    if (goes) {
        s->next = h->arrived;
        h->arrived = s;
        h->wake = true;
        pthread_cond_broadcast(&h->woken);
    }
    kap_unlock(&h->lock);
    if (!goes)
        transfer_waiting_task_free(s);
    return goes;
}

/* The run of the task, which is a later one after a change. 0: it does not seek any more. */
static int64_t wanted_run(struct kap_transfer *h, const struct waiting_task *s)
{
    const struct kap_task_here here = kap_tasks_here(h->tasks, kap_str(s->id));
    return here.presence == KAP_TASK_AWAITING_STATE && here.sought_ns == s->sought_ns ? here.run_ns : 0;
}

/* A task that was changed keeps its position. */
static void hold_input(struct kap_transfer *h, struct waiting_task *s)
{
    if (!s->held)
        s->held = kap_engine_buffer_input(h->opts.engine, s->copy.dbrps, s->copy.ndbrps);
    kap_task_select_held(s->held, s->copy.graph);
}

static void drop_state(struct waiting_task *s)
{
    s->taking.number = 0;
    kap_buf_done(&s->state);
    kap_point_set_unref(KAP_STEAL(s->read));
}

/* Its input is held back from now on. False: it does not seek any more. */
static bool prepare(struct kap_transfer *h, struct waiting_task *s)
{
    struct kap_error err;
    const int64_t run_ns = wanted_run(h, s);
    if (!run_ns || (s->has_copy && s->run_ns == run_ns))
        return run_ns != 0;
    if (s->has_copy)
        kap_task_copy_done(&s->copy);
    drop_state(s);
    s->run_ns = run_ns;
    /* If its script does not evaluate, the start will report that. */
    s->has_copy = kap_task_copy(h->tasks, kap_str(s->id), &s->copy, &err) == KAP_OK;
    if (s->has_copy)
        hold_input(h, s);
    return true;
}

static void release_waiting_task(void *waiting_task)
{
    transfer_waiting_task_free(waiting_task);
}

/* The task uses what the seeker has until it runs. */
static void begin(struct kap_transfer *h, struct waiting_task *s, const struct kap_task_begin *from)
{
    struct kap_task_begin owned = *from;
    owned.release = release_waiting_task;
    owned.release_ctx = s;
    owned.run_ns = s->run_ns;
    owned.since_ns = s->state_since_ns;
    s->refs++;
    s->started = kap_tasks_begin(h->tasks, kap_str(s->id), s->sought_ns, &owned);
}

/* The requests of an earlier run of the task have other keys. */
static struct kap_buffered_input describe_held(const struct waiting_task *s)
{
    return (struct kap_buffered_input){ .hold = s->held,
                                        .outputs_known_ns = s->outputs_known_ns
                                                                ? KAP_MAX(s->outputs_known_ns, s->run_ns)
                                                                : 0,
                                        .recovery = s->recovery };
}

/* Tasks whose input is held since the same moment share their past points. */
static bool shares_recovery(const struct waiting_task *s, int64_t held_ns)
{
    return !s->started && !s->has_recovery && !s->is_new_run && s->held_ns == held_ns;
}

/* The task ran on a member that is gone. It continues from the copy of its checkpoint with the points that have arrived here
 * since. */
static void recover_moved(struct kap_transfer *h, struct waiting_task *s)
{
    const struct kap_transfer_options *o = &h->opts;
    if (s->has_recovery || !s->held || s->is_new_run)
        return;
    struct kap_recovery *recovery = kap_input_log_plan_takeover(o->log, o->checkpoint_interval_ns, s->held_ns);
    for (struct waiting_task *other = h->waiting_tasks; other; other = other->next) {
        if (!shares_recovery(other, s->held_ns))
            continue;
        other->has_recovery = true;
        other->moved = kap_recovery_ref(recovery);
    }
    kap_recovery_unref(recovery);
}

static void begin_alone(struct kap_transfer *h, struct waiting_task *s)
{
    drop_state(s);
    recover_moved(h, s);
    struct kap_task_begin from = { .held = describe_held(s),
                                   .held_ns = s->held_ns,
                                   .is_restart = s->is_restart,
                                   .has_moved = !s->is_restart && !s->is_new_run };
    /* The held points may be ones that this member had missed. Output IDs do not match the events of an earlier run for them. */
    from.held.overlaps = s->run_ns != s->state_since_ns;
    if (s->moved) {
        from.held.recovery = s->moved;
        /* The copy of a checkpoint is ahead of the held input if this member lags behind its view. */
        from.held.after_ns = KAP_MAX(s->held_ns, kap_tasks_saved_position(h->tasks, kap_str(s->id)));
    }
    if (from.held.recovery)
        from.held.complete_after_ns = kap_input_log_stats(h->opts.log).complete_after_ns;
    begin(h, s, &from);
    kap_lock(&h->lock);
    h->stats.from_checkpoint++;
    kap_unlock(&h->lock);
}

static void fail_taking(struct kap_transfer *h, const struct waiting_task *s, const struct kap_error *err)
{
    kap_log(KAP_LOG_WARN, "cluster", "state transfer failed: the task waits and tries again", kap_kv_s("task", s->id),
            kap_kv_s("member", s->taking.donor), kap_kv_s("err", err->msg));
    kap_lock(&h->lock);
    h->stats.failed++;
    kap_unlock(&h->lock);
}

static void note_progress(struct kap_transfer *h, struct waiting_task *s, bool has_grown)
{
    if (!has_grown && transfer_now(h) < s->taking.warns_ns)
        return;
    s->taking.warns_ns = transfer_now(h) + TRANSFER_CALL_NS;
    if (!has_grown)
        kap_log(KAP_LOG_WARN, "cluster", "state transfer waits: the other member is busy, or lags behind its input",
                kap_kv_s("task", s->id), kap_kv_s("member", s->taking.donor), kap_kv_i("bytes", (int64_t)s->state.n));
}

/* Takes pieces for the time of one round, so that a large state does not hold up a merge, a failover or a stop. The state is
 * complete if no transfer is under way afterwards. */
static enum kap_status take_pieces(struct kap_transfer *h, struct waiting_task *s, struct transfer_head *ret,
                                   struct kap_error *err)
{
    const int64_t until_ns = transfer_now(h) + TAKING_NS;
    Kap__Rpc__TaskAsk task = KAP__RPC__TASK_ASK__INIT;
    Kap__Rpc__TaskPiece ask = KAP__RPC__TASK_PIECE__INIT;
    task.id = kap_pb(kap_str(s->id));
    task.run_ns = s->run_ns;
    task.graph = s->copy.fingerprint;
    ask.task = &task;
    ask.wants_read = true;
    ask.position_ns = h->opts.feed.position(h->opts.feed.ctx); /* Later entries are held here. */
    ask.transfer = s->taking.number;
    do {
        KAP_TRY(transfer_take_piece(h, s->taking.donor, KAP__RPC__PEER_CALL__KIND__TAKE, &ask, &s->state, err));
        note_progress(h, s, s->state.n > ask.offset);
        s->taking.number = s->state.n < ask.size ? ask.transfer : 0;
    } while (s->taking.number && transfer_now(h) < until_ns);
    *ret = (struct transfer_head){ { ask.position_ns, ask.clock_ns }, ask.queried_ns, ask.read_bytes };
    return KAP_OK;
}

/* Sets *ret only when the state is complete. */
static enum kap_status take_state(struct kap_transfer *h, struct waiting_task *s, struct kap_task_begin *ret,
                                  struct kap_error *err)
{
    struct transfer_head head;
    if (!s->taking.number) {
        s->taking = (struct taking){ .merged_ns = h->opts.feed.merged_position(h->opts.feed.ctx),
                                     .warns_ns = transfer_now(h) + TRANSFER_CALL_NS };
        memcpy(s->taking.donor, s->donor, sizeof s->donor);
    }
    KAP_TRY(take_pieces(h, s, &head, err));
    if (s->taking.number)
        return KAP_OK;
    /* The task compares its first events with those of the log, so this member must have all that the state contains. */
    if (!transfer_await_position(h, head.at.position_ns) || !h->opts.await_events(h->opts.ctx) ||
        !h->opts.feed.in_step(h->opts.feed.ctx, kap_str(s->taking.donor)) ||
        h->opts.feed.merged_position(h->opts.feed.ctx) != s->taking.merged_ns)
        return kap_fail(err, KAP_ETIMEOUT, "this member is behind the other one");
    s->state.n -= head.read_bytes;
    *ret = (struct kap_task_begin){ .state = kap_buf_str(&s->state),
                                    .has_state = true,
                                    .replica_ns = head.at.clock_ns,
                                    .queried_ns = head.queried_ns,
                                    .held = { .hold = s->held, .after_ns = KAP_MAX(head.at.position_ns, 1) } };
    if (!kap_input_buffer_complete(&ret->held))
        return kap_fail(err, KAP_ELIMIT, "more points have arrived meanwhile than the input log could keep");
    if (head.read_bytes)
        ret->held.read = s->read = kap_point_set_read(kap_strn(s->state.p + s->state.n, head.read_bytes));
    return KAP_OK;
}

static void begin_from_donor(struct kap_transfer *h, struct waiting_task *s)
{
    struct kap_task_begin from;
    struct kap_error err;
    if (take_state(h, s, &from, &err) != KAP_OK) {
        fail_taking(h, s, &err);
        drop_state(s);
        return;
    }
    if (s->taking.number) {
        kap_lock(&h->lock);
        h->wake = true; /* The next round follows without a pause. */
        kap_unlock(&h->lock);
        return;
    }
    begin(h, s, &from);
    if (!s->started) { /* The task was changed meanwhile, or is not wanted any more. */
        drop_state(s);
        return;
    }
    kap_log(KAP_LOG_INFO, "cluster", "task continues here with its state", kap_kv_s("task", s->id),
            kap_kv_s("from", s->taking.donor), kap_kv_i("bytes", (int64_t)s->state.n));
    kap_lock(&h->lock);
    h->stats.taken++;
    kap_unlock(&h->lock);
}

/* Of members that seek a task that none runs one begins it, and the others take its state: replicas would
 * differ otherwise. It is the one with the newest state, else the one that comes first for the task. This does not depend on
 * which members are known to be alive, as both may have just started. All members must find the same order, or each would wait
 * for another one. So it depends only on what both of them know.
 * After a restart it is the same member for all tasks, which then share one reading of the past. Later the checkpoints count. */
static bool fills_first(const struct kap_transfer *h, const struct waiting_task *s, const char *member,
                        const struct presence *there)
{
    if (there->presence != KAP_TASK_AWAITING_STATE)
        return false;
    const int64_t state_ns = atomic_load(&h->state_ns);
    const int64_t own_ns = state_ns ? state_ns : kap_tasks_saved_position(h->tasks, kap_str(s->id));
    const int64_t other_ns = there->state_ns ? there->state_ns : there->saved_ns;
    if (there->fills || other_ns != own_ns)
        return there->fills || other_ns > own_ns;
    return kap_rendezvous_before(kap_str(state_ns && there->state_ns ? "" : s->id), kap_str(member),
                                 kap_str(h->opts.self));
}

/* A member has all responses since its start, so the one that has run longest knows the oldest requests. */
static void note_known_outputs(struct waiting_task *s, int64_t running_since_ns)
{
    if (running_since_ns && (!s->outputs_known_ns || running_since_ns < s->outputs_known_ns))
        s->outputs_known_ns = running_since_ns;
}

/* A member begins a task that is not placed on it only if its checkpoint is newer than those of the others. */
static bool gives_way(struct contender one, struct contender other)
{
    return !one.is_placed && (other.saved_ns > one.saved_ns || (other.saved_ns == one.saved_ns && other.is_placed));
}

enum transfer_precedence transfer_precedence(struct contender own, struct contender other,
                                             enum kap_replica_status there)
{
    /* Members notice a failure at different times, so the other one may not know yet that the task is placed on it. */
    if (there == KAP_TASK_ABSENT)
        return other.is_placed && other.saved_ns > own.saved_ns ? TRANSFER_WAITS : TRANSFER_UNDECIDED;
    if (there != KAP_TASK_AWAITING_STATE)
        return TRANSFER_UNDECIDED;
    return gives_way(own, other)   ? TRANSFER_GIVES_WAY
           : gives_way(other, own) ? TRANSFER_GOES_FIRST
                                   : TRANSFER_UNDECIDED;
}

static void compare_checkpoints(struct kap_transfer *h, const struct kap_placement *p, struct waiting_task *s,
                                const char *member, struct presence *there)
{
    const struct kap_str id = kap_str(s->id);
    struct contender own = { .is_placed = kap_placement_runs(p, id, kap_str(h->opts.self)) };
    const struct contender other = { kap_placement_runs(p, id, kap_str(member)), there->saved_ns };
    s->is_needless |= !own.is_placed && (there->starts || there->fills || there->presence >= KAP_TASK_PRESENT);
    if (there->fills || (there->presence != KAP_TASK_AWAITING_STATE && !there->saved_ns))
        return;
    own.saved_ns = kap_tasks_saved_position(h->tasks, id);
    const enum transfer_precedence precedence = transfer_precedence(own, other, there->presence);
    s->yields |= precedence == TRANSFER_WAITS;
    s->is_needless |= precedence == TRANSFER_GIVES_WAY;
    if (precedence == TRANSFER_GOES_FIRST)
        there->presence = KAP_TASK_ABSENT;
}

/* The first member of a task writes its points to InfluxDB. Any other donor would write those that wait a second time. */
static int worth_as_donor(const struct kap_placement *p, const struct waiting_task *s, const char *member,
                          const struct presence *there)
{
    const char *first = kap_placement_first(p, kap_str(s->id));
    return there->presence != KAP_TASK_PRESENT ? 1 : first && strcmp(first, member) == 0 ? 3 : 2;
}

/* A silent member of the view may run the task. If it stays in the view, no merge follows, so a replica that began here would differ
 * from that one for good. It soon answers or leaves the view. */
static void note_waits(struct waiting_task *s, bool is_view_silent, int64_t now_ns)
{
    s->yields |= is_view_silent;
    s->yields_since_ns = !s->yields ? 0 : s->yields_since_ns && !s->donor[0] ? s->yields_since_ns : now_ns;
    if (s->awaits_backfill)
        s->awaited_ns = now_ns;
    if (s->donor[0])
        s->since_ns = now_ns;
}

bool transfer_find_donors(struct kap_transfer *h, struct waiting_task **tasks, size_t n, size_t *nheard)
{
    struct kap_peer peers[KAP_MEMBERS_MAX];
    const size_t npeers = kap_peers_list(h->opts.peers, peers, KAP_COUNT(peers));
    struct presence *presences = KAP_ARRAY(struct presence, n);
    const struct kap_placement placement = kap_cluster_placement(h->opts.cluster);
    int *best = KAP_ARRAY(int, n);
    bool all_heard = true, is_view_silent = false;
    *nheard = 0;
    for (size_t i = 0; i < n; i++) {
        tasks[i]->donor[0] = '\0';
        tasks[i]->yields = tasks[i]->awaits_backfill = tasks[i]->has_next_donor = tasks[i]->is_needless = false;
        note_known_outputs(tasks[i], h->opts.feed.first_position(h->opts.feed.ctx));
    }
    for (size_t p = 0; p < npeers; p++) {
        if (!peers[p].lives)
            continue;
        if (!peers[p].linked || !transfer_who(h, peers[p].id, tasks, n, TRANSFER_WHO_NS, presences)) {
            all_heard = false;
            is_view_silent |= peers[p].linked && h->opts.feed.in_step(h->opts.feed.ctx, kap_str(peers[p].id));
            continue;
        }
        ++*nheard;
        for (size_t i = 0; i < n; i++) {
            compare_checkpoints(h, &placement, tasks[i], peers[p].id, &presences[i]);
            tasks[i]->yields |= presences[i].starts || presences[i].presence >= KAP_TASK_PRESENT;
            tasks[i]->awaits_backfill = tasks[i]->awaits_backfill ||
                                        fills_first(h, tasks[i], peers[p].id, &presences[i]);
            note_known_outputs(tasks[i], presences[i].in_step ? presences[i].running_since_ns : 0);
            if (presences[i]
                    .fills) /* That member limits the reading of the past, but a replay before it may take any time. */
                tasks[i]->since_ns = transfer_now(h);
            tasks[i]->has_next_donor |= presences[i].starts && presences[i].in_step;
            if (presences[i].presence < KAP_TASK_PRESENT || !presences[i].in_step)
                continue;
            const int worth = worth_as_donor(&placement, tasks[i], peers[p].id, &presences[i]);
            if (worth <= best[i])
                continue;
            best[i] = worth;
            memcpy(tasks[i]->donor, peers[p].id, sizeof tasks[i]->donor);
        }
    }
    for (size_t i = 0; i < n; i++)
        note_waits(tasks[i], is_view_silent, transfer_now(h));
    kap_free(presences);
    kap_free(best);
    return all_heard;
}

static void drop_started(struct kap_transfer *h)
{
    bool is_starting = false;
    for (struct waiting_task **at = &h->waiting_tasks; *at;) {
        struct waiting_task *s = *at;
        if (!s->started) {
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

/* All that seek, as an array. */
struct waiting_task **transfer_all_waiting_tasks(struct kap_transfer *h, size_t *ret_n)
{
    size_t n = 0, nfresh = 0;
    for (const struct waiting_task *s = h->waiting_tasks; s; s = s->next) {
        n++;
        nfresh += !s->has_copy;
    }
    struct waiting_task **v = KAP_ARRAY(struct waiting_task *, n + 1);
    *ret_n = 0;
    for (struct waiting_task *s = h->waiting_tasks; s; s = s->next) {
        if (prepare(h, s))
            v[(*ret_n)++] = s;
        else
            s->started = true; /* disabled, deleted, moved on: of no interest here */
    }
    const int64_t position_ns = nfresh > 0 ? kap_engine_position(h->opts.engine) : 0;
    for (size_t i = 0; i < *ret_n; i++)
        if (!v[i]->held_ns && v[i]->has_copy)
            v[i]->held_ns = position_ns;
    return v;
}

/* Is it certain that no other member has the state of the task? */
static bool is_alone(struct kap_transfer *h, const struct waiting_task *s, bool all_heard, size_t nheard)
{
    const int64_t waits_ns = transfer_now(h) - s->since_ns;
    if ((s->yields && transfer_now(h) - s->yields_since_ns < KAP_START_ABSENT_NS) ||
        (s->awaits_backfill && waits_ns < FILLED_NS) || (kap_tasks_backfill(h->tasks) && waits_ns < KNOWN_NS) ||
        (s->awaited_ns && transfer_now(h) - s->awaited_ns < BEGINS_NS))
        return false;
    if (all_heard && nheard > 0)
        return true;
    return all_heard || waits_ns > (h->outlived ? KAP_START_ABSENT_NS : KAP_START_NS);
}

/* False: this member is stopping, or is being removed, or the others do not accept it. */
static bool takes_tasks(const struct kap_transfer *h)
{
    const struct kap_placement p = kap_cluster_placement(h->opts.cluster);
    for (size_t i = 0; i < p.n; i++)
        if (strcmp(p.members[i], h->opts.self) == 0)
            return true;
    return false;
}

/* A member gives another one a single state at a time. */
static bool is_donor_busy(const struct kap_transfer *h, const char *donor)
{
    for (const struct waiting_task *s = h->waiting_tasks; s; s = s->next)
        if (s->taking.number && s->donor[0] && strcmp(s->taking.donor, donor) == 0)
            return true;
    return false;
}

void transfer_seek(struct kap_transfer *h)
{
    const struct kap_transfer_feed *feed = &h->opts.feed;
    size_t n, nheard = 0;
    struct waiting_task **v = transfer_all_waiting_tasks(h, &n);
    const bool was_in_sync = feed->in_step(feed->ctx, KAP_STR(""));
    const bool all_heard = n > 0 && was_in_sync && transfer_find_donors(h, v, n, &nheard);
    const int64_t until_ns = transfer_now(h) + TAKING_NS;
    bool has_transfer = false;
    for (const struct waiting_task *s = h->waiting_tasks; s; s = s->next)
        has_transfer |= s->taking.number != 0;
    for (size_t i = 0; i < n && !was_in_sync; i++)
        v[i]->yields_since_ns = 0;
    for (size_t i = 0; i < n && was_in_sync && feed->in_step(feed->ctx, KAP_STR("")); i++) {
        if (v[i]->is_needless || !takes_tasks(h)) {
            kap_tasks_let_go(h->tasks, kap_str(v[i]->id), true);
        } else if (v[i]->donor[0] && v[i]->held) {
            const bool has_turn = v[i]->taking.number ||
                                  (transfer_now(h) < until_ns && !(has_transfer && is_donor_busy(h, v[i]->donor)));
            if (has_turn && wanted_run(h, v[i]) == v[i]->run_ns)
                begin_from_donor(h, v[i]);
            has_transfer |= v[i]->taking.number != 0;
        } else if (is_alone(h, v[i], all_heard, nheard)) {
            begin_alone(h, v[i]);
        }
    }
    kap_free(v);
    drop_started(h);
}
