/* The thread of the state transfer, which moves tasks between members together with their state, and the tasks that
 * leave this member. A task that is no longer placed here (selected to run here) keeps running until its new members
 * report that they run it. Before a member stops or is removed, it announces that it leaves, so that all its tasks move
 * in this way. This file also finds the members that run a task, for the API. transfer.h and transfer_impl.h document
 * the exported functions.
 *
 * A waiting task cannot start here until it has a state. A view is the set of members that reach each other and share
 * one replicated log, and a member is in sync if it has all input of its view. A position is the place of an entry in
 * that log, expressed as a time. A run is one version of an enabled task. */
#include "cluster/transfer/transfer_impl.h"
#include "cluster/transfer/internal/sessions.h"
#include "cluster/transfer/internal/survey.h"
#include "cluster/transfer/internal/waiting_tasks.h"

#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/threads/lock_order.h"
#include "base/threads/thread.h"
#include "net/rpc/wire.h"

#include <assert.h>

/* Pause between the rounds of the thread while tasks wait. Otherwise it is twice as long. */
#define ROUND_NS (250 * KAP_MS)
/* By this much one member of a view may lag behind another in passing entries to its engine. */
#define LAG_NS (1 * KAP_S)
#define SETTLED_NS (2 * KAP_S) /* This long after a change of the members, all of them agree on the placement. */
/* After this time a member whose removal has failed accepts tasks and clients again. */
#define LEAVE_AGAIN_NS (30 * KAP_S)

/* --- Tasks that leave this member --- */

bool kap_transfer_can_send_state(struct kap_transfer *h, struct kap_str id)
{
    struct kap_peer peers[1];
    kap_lock(&h->lock);
    const bool is_active = h->is_running && !h->is_stopping;
    kap_unlock(&h->lock);
    return is_active && kap_peers_list(h->opts.peers, peers, 1) > 0;
}

/* A task that runs here until other members have it. */
struct leaving_task {
    /* The ID and run for the status request. It must be the first field, as count_successors() casts its address. */
    struct waiting_task task;
    /* Number of members on which the task is placed, and which run it. */
    size_t successors;
};
_Static_assert(offsetof(struct leaving_task, task) == 0, "its address is cast to the struct");

struct leaving_tasks {
    struct leaving_task *v;
    size_t n, cap;
};

/* Adds a task to the list if it is leaving. */
static void collect_leaving_task(void *ctx, const struct kap_task_input *in)
{
    struct leaving_tasks *l = ctx;
    if (in->status != KAP_TASK_LEAVING)
        return;
    KAP_GROW(l->v, l->cap, l->n + 1);
    l->v[l->n++] = (struct leaving_task){ .task = { .id = kap_strndup(in->id.p, in->id.n), .run_ns = in->run_ns } };
}

/* Asks a member which of the leaving tasks that are placed on it run there, and counts it as their successor.
 *
 * One call names many tasks: with a round trip for each, a stop would exceed its time limit where members are far
 * apart. Both members must be in sync. One that was away may still run a task with an old state, and may not know yet
 * that it has left the view. */
static void count_successors(struct kap_transfer *h, const struct kap_placement *p, const char *member,
                             struct leaving_tasks *l)
{
    KAP_AUTO_FREE struct waiting_task **placed = KAP_ARRAY(struct waiting_task *, l->n);
    KAP_AUTO_FREE struct replica_report *reports = KAP_ARRAY(struct replica_report, l->n);
    size_t n = 0;
    for (size_t i = 0; i < l->n; i++)
        if (kap_placement_is_replica(p, kap_str(l->v[i].task.id), kap_str(member)))
            placed[n++] = &l->v[i].task;
    if (!h->opts.feed.is_in_sync(h->opts.feed.ctx, kap_str(member)) ||
        !transfer_request_status(h, member, placed, n, TRANSFER_CALL_NS, reports))
        return;
    for (size_t i = 0; i < n; i++)
        ((struct leaving_task *)placed[i])->successors += reports[i].status == KAP_TASK_PRESENT &&
                                                          reports[i].is_in_sync;
}

/* Returns true if this member is to keep a copy of the task's checkpoint. */
static bool keeps_checkpoint(const struct kap_transfer *h, struct kap_str task)
{
    const struct kap_placement p = kap_cluster_get_placement(h->opts.cluster);
    uint32_t keepers[KAP_MEMBERS_MAX];
    for (size_t i = kap_placement_list_keepers(&p, task, keepers); i-- > 0;)
        if (kap_cluster_is_self(h->opts.cluster, kap_str(p.members[keepers[i]])))
            return true;
    return false;
}

/* Returns how many leaving tasks have not moved yet. A task has moved when all its new members run it, or with `any`
 * when one does. With `stops_moved`, the tasks that have moved are stopped here. */
static size_t check_leaving_tasks(struct kap_transfer *h, bool stops_moved, bool any)
{
    struct leaving_tasks l = { 0 };
    size_t left = 0;
    kap_tasks_each_moving(h->tasks, collect_leaving_task, &l);
    const struct kap_placement p = kap_cluster_get_placement(h->opts.cluster);
    for (size_t i = 0; i < p.n && l.n > 0; i++)
        count_successors(h, &p, p.members[i], &l);
    for (size_t i = 0; i < l.n; i++) {
        const bool has_moved = l.v[i].successors > 0 && (any || l.v[i].successors == kap_placement_count_replicas(&p));
        if (stops_moved && has_moved) {
            kap_log(KAP_LOG_INFO, "cluster", "task moved to other members", kap_kv_s("task", l.v[i].task.id));
            kap_tasks_release_replica(h->tasks, kap_str(l.v[i].task.id), keeps_checkpoint(h, kap_str(l.v[i].task.id)));
        }
        left += !has_moved;
        kap_free(l.v[i].task.id);
    }
    kap_free(l.v);
    kap_lock(&h->lock);
    h->stats.leaving = left;
    kap_unlock(&h->lock);
    return left;
}

/* The arguments of set_leaving(), which runs on the control loop. */
struct leave_call {
    struct kap_cluster *cluster;
    bool leaves;
    /* The ID of the member that leaves or stays, or "" for this one. */
    char member[KAP_UUID_LEN + 1];
};

static void set_leaving(void *arg)
{
    const struct leave_call *c = arg;
    kap_cluster_set_leaving(c->cluster, kap_str(c->member), c->leaves);
}

/* Announces to the local placement and to all reachable members that this member leaves, or that it stays after all. */
static void report_leaving(struct kap_transfer *h, bool leaves)
{
    struct kap_peer peers[KAP_MEMBERS_MAX];
    const size_t n = kap_peers_list(h->opts.peers, peers, KAP_COUNT(peers));
    struct leave_call here = { .cluster = h->opts.cluster, .leaves = leaves };
    kap_loop_call(h->opts.loop, set_leaving, &here);
    Kap__Rpc__PeerCall call = KAP__RPC__PEER_CALL__INIT;
    call.kind = KAP__RPC__PEER_CALL__KIND__LEAVING;
    call.leaving = leaves;
    for (size_t i = 0; i < n; i++) {
        Kap__Rpc__PeerAnswer *response;
        struct kap_error err;
        if (peers[i].is_alive && peers[i].is_linked &&
            kap_peers_call(h->opts.peers, peers[i].id, &call, 1 * KAP_S, &response, &err) == KAP_OK)
            kap__rpc__peer_answer__free_unpacked(response, NULL);
    }
}

bool transfer_reaches_other_member(struct kap_transfer *h)
{
    struct kap_peer peers[KAP_MEMBERS_MAX];
    const size_t n = kap_peers_list(h->opts.peers, peers, KAP_COUNT(peers));
    for (size_t i = 0; i < n; i++)
        if (peers[i].is_alive && peers[i].is_linked)
            return true;
    return false;
}

struct task_count {
    struct kap_transfer *h;
    size_t n;
};

/* Counts the tasks that still run here although they are placed elsewhere. */
static void count_placed_elsewhere(void *ctx, const struct kap_task_input *in)
{
    struct task_count *c = ctx;
    c->n += in->status == KAP_TASK_PRESENT && !kap_cluster_is_placed_here(c->h->opts.cluster, in->id);
}

/* Waits for connections that are expected, and returns true if another member is reachable then. A member may have
 * started a moment ago, or its connection may be reopening after a partition. */
static bool await_successor(struct kap_transfer *h)
{
    kap_peers_await_links(h->opts.peers);
    return transfer_reaches_other_member(h);
}

static void count_starting(void *ctx, const struct kap_task_input *in)
{
    struct task_count *c = ctx;
    const struct kap_task_replica here = kap_tasks_get_replica(c->h->tasks, in->id);
    c->n += here.status == KAP_TASK_AWAITING_STATE || here.is_starting;
}

/* Waits briefly for the tasks that are still starting, as only a running task can be transferred. After a restart of
 * all members, a task that does not run yet may have its newest state here. The wait also applies if no member is
 * reachable, as a process that has just started needs a moment for its connections. */
static void await_starts(struct kap_transfer *h)
{
    const int64_t began_ns = transfer_now(h);
    for (;;) {
        struct task_count starting = { .h = h };
        kap_tasks_each_enabled(h->tasks, count_starting, &starting);
        const int64_t limit_ns = transfer_reaches_other_member(h) ? KAP_START_LEAD_NS + LAG_NS : KAP_SILENCE_NS;
        if (starting.n == 0 || transfer_now(h) - began_ns > limit_ns || !transfer_sleep(h, 50 * KAP_MS))
            return;
    }
}

void kap_transfer_leave(struct kap_transfer *h, int64_t timeout_ns)
{
    struct kap_peer other;
    if (!h->tasks || kap_peers_list(h->opts.peers, &other, 1) == 0)
        return;
    await_starts(h);
    if (!await_successor(h))
        return;
    const int64_t until = transfer_now(h) + timeout_ns;
    kap_lock(&h->lock);
    h->is_leaving = true;
    h->leaving_until_ns = until + LEAVE_AGAIN_NS;
    kap_unlock(&h->lock);
    report_leaving(h, true);
    while (transfer_now(h) < until && (transfer_reaches_other_member(h) || await_successor(h))) {
        struct task_count pending = { .h = h };
        kap_tasks_each_enabled(h->tasks, count_placed_elsewhere, &pending);
        if (pending.n == 0 && check_leaving_tasks(h, false, true) == 0)
            return;
        if (!transfer_sleep(h, 50 * KAP_MS))
            return;
    }
}

/* The RPC handler by which another member announces that it leaves or stays. */
static enum kap_status handle_leaving(void *ctx, struct kap_str from, const Kap__Rpc__PeerCall *call,
                                      struct kap_arena *arena, Kap__Rpc__PeerAnswer *response, struct kap_error *err)
{
    struct kap_transfer *h = ctx;
    struct leave_call c = { .cluster = h->opts.cluster, .leaves = call->leaving };
    memcpy(c.member, from.p, KAP_MIN(from.n, (size_t)KAP_UUID_LEN));
    return kap_loop_call(h->opts.loop, set_leaving, &c) ? KAP_OK : kap_fail(err, KAP_ESTATE, "shutting down");
}

/* --- Removal of a member --- */

/* Begins to refuse the clients that can use another member. What they write to a removed member reaches no task any
 * more, until tasks run here again. */
void kap_transfer_on_removed(struct kap_transfer *h)
{
    kap_lock(&h->lock);
    h->refuses_until_ns = transfer_now(h) + LEAVE_AGAIN_NS;
    kap_unlock(&h->lock);
    h->opts.feed.set_refusing_clients(h->opts.feed.ctx, true);
}

/* Counts the running tasks that are placed here. A removed member disables its tasks; those that it has not disabled
 * yet still run, but are not placed here. */
static void count_placed_here(void *ctx, const struct kap_task_input *in)
{
    struct task_count *c = ctx;
    c->n += in->status == KAP_TASK_PRESENT && kap_cluster_is_placed_here(c->h->opts.cluster, in->id);
}

static bool runs_tasks(struct kap_transfer *h)
{
    struct task_count running = { .h = h };
    kap_tasks_each_enabled(h->tasks, count_placed_here, &running);
    return running.n > 0;
}

/* Ends the refusal of clients once this server runs tasks on its own, or has been added to a cluster again, or its
 * removal has not happened in time. */
static void update_client_refusal(struct kap_transfer *h, bool alone)
{
    kap_lock(&h->lock);
    const int64_t until_ns = h->refuses_until_ns;
    kap_unlock(&h->lock);
    h->was_alone = until_ns && (alone || h->was_alone);
    if (!until_ns || !(alone ? runs_tasks(h) : h->was_alone || transfer_now(h) > until_ns))
        return;
    kap_lock(&h->lock);
    h->refuses_until_ns = 0;
    kap_unlock(&h->lock);
    h->opts.feed.set_refusing_clients(h->opts.feed.ctx, false);
}

/* The RPC handler that makes this member transfer its tasks and alert deliveries before it is removed. */
static enum kap_status handle_leave_request(void *ctx, struct kap_str from, const Kap__Rpc__PeerCall *call,
                                            struct kap_arena *arena, Kap__Rpc__PeerAnswer *response,
                                            struct kap_error *err)
{
    struct kap_transfer *h = ctx;
    kap_transfer_leave(h, 8 * KAP_S);
    if (h->tasks)
        /* A task that kept running here would raise its alerts a second time, as a single server. */
        (void)check_leaving_tasks(h, true, true);
    kap_transfer_on_removed(h);
    h->opts.drain(h->opts.ctx, true);
    return KAP_OK;
}

/* Waits briefly until the member is alive and connected, and returns whether it is. A member that has just started or
 * returned still counts as down, and may have the newest state of the tasks. */
static bool await_link(struct kap_transfer *h, struct kap_str member, struct kap_peer *ret)
{
    const int64_t until_ns = transfer_now(h) + KAP_START_NS;
    do {
        struct kap_peer peers[KAP_MEMBERS_MAX];
        size_t n = kap_peers_list(h->opts.peers, peers, KAP_COUNT(peers));
        while (n > 0 && !kap_str_is(member, peers[n - 1].id))
            n--;
        if (n == 0)
            return false;
        *ret = peers[n - 1];
    } while (!(ret->is_alive && ret->is_linked) && transfer_now(h) < until_ns && transfer_sleep(h, 20 * KAP_MS));
    return ret->is_alive && ret->is_linked;
}

void kap_transfer_request_leave(struct kap_transfer *h, struct kap_str member)
{
    Kap__Rpc__PeerCall call = KAP__RPC__PEER_CALL__INIT;
    Kap__Rpc__PeerAnswer *response;
    struct kap_error err;
    struct kap_peer peer;
    if (kap_cluster_is_self(h->opts.cluster, member)) {
        kap_transfer_leave(h, 8 * KAP_S);
        kap_transfer_on_removed(h);
        return;
    }
    if (!await_link(h, member, &peer))
        return;
    call.kind = KAP__RPC__PEER_CALL__KIND__HAND_OVER;
    if (kap_peers_call(h->opts.peers, peer.id, &call, 20 * KAP_S, &response, &err) == KAP_OK)
        kap__rpc__peer_answer__free_unpacked(response, NULL);
    else
        kap_log(KAP_LOG_WARN, "cluster", "a member is removed without handing its tasks over",
                kap_kv_n("member", member), kap_kv_s("err", err.msg));
}

/* --- Finding the replicas of tasks, for the API --- */

bool transfer_find_replica(struct kap_transfer *h, struct kap_str task, int64_t run_ns, int64_t timeout_ns,
                           kap_uuid ret_member)
{
    struct kap_peer peers[KAP_MEMBERS_MAX];
    const size_t n = kap_peers_list(h->opts.peers, peers, KAP_COUNT(peers));
    struct waiting_task s = { .id = kap_strndup(task.p, task.n), .run_ns = run_ns }, *ref = &s;
    struct replica_report report;
    bool found = false;
    for (size_t i = 0; i < n && !found; i++) {
        found = peers[i].is_alive && peers[i].is_linked &&
                transfer_request_status(h, peers[i].id, &ref, 1, timeout_ns, &report) &&
                report.status >= KAP_TASK_PRESENT;
        if (found)
            memcpy(ret_member, peers[i].id, sizeof peers[i].id);
    }
    kap_free(s.id);
    return found;
}

bool kap_transfer_find_replica(struct kap_transfer *h, struct kap_str task, int64_t run_ns, kap_uuid ret_member)
{
    return transfer_find_replica(h, task, run_ns, TRANSFER_CALL_NS, ret_member);
}

/* The enabled tasks that do not run here. In this list, `is_done` marks those that were found on another member. */
struct absent_tasks {
    struct waiting_task **v;
    size_t n, cap;
};

static void collect_absent_task(void *ctx, const struct kap_task_input *in)
{
    struct absent_tasks *l = ctx;
    if (in->status >= KAP_TASK_PRESENT)
        return;
    KAP_GROW(l->v, l->cap, l->n + 1);
    l->v[l->n] = KAP_NEW(struct waiting_task);
    *l->v[l->n++] = (struct waiting_task){ .id = kap_strndup(in->id.p, in->id.n), .run_ns = in->run_ns };
}

size_t kap_transfer_list_remote_tasks(struct kap_transfer *h, struct kap_arena *arena, struct kap_str **ret)
{
    struct kap_peer peers[KAP_MEMBERS_MAX];
    struct absent_tasks l = { 0 };
    size_t n = 0;
    const size_t npeers = kap_peers_list(h->opts.peers, peers, KAP_COUNT(peers));
    if (npeers > 0)
        kap_tasks_each_enabled(h->tasks, collect_absent_task, &l);
    struct replica_report *reports = KAP_ARRAY(struct replica_report, l.n + 1);
    *ret = KAP_ARENA_ARRAY(arena, struct kap_str, l.n + 1);
    for (size_t p = 0; p < npeers && l.n > 0; p++) {
        if (!peers[p].is_alive || !peers[p].is_linked ||
            !transfer_request_status(h, peers[p].id, l.v, l.n, TRANSFER_CALL_NS, reports))
            continue;
        for (size_t i = 0; i < l.n; i++)
            l.v[i]->is_done = l.v[i]->is_done || reports[i].status >= KAP_TASK_PRESENT;
    }
    for (size_t i = 0; i < l.n; i++) {
        if (l.v[i]->is_done)
            (*ret)[n++] = kap_arena_str(arena, kap_str(l.v[i]->id));
        transfer_waiting_task_free(l.v[i]);
    }
    kap_free(l.v);
    kap_free(reports);
    return n;
}

/* --- The thread --- */

void transfer_wait(struct kap_transfer *h, int64_t ns)
{
    assert(kap_lock_is_held(&h->lock));
    (void)kap_cond_wait_for(&h->wakeup, &h->lock, ns);
}

bool transfer_sleep(struct kap_transfer *h, int64_t ns)
{
    const int64_t until_ns = transfer_now(h) + ns;
    kap_lock(&h->lock);
    while (!h->is_stopping && transfer_now(h) < until_ns)
        transfer_wait(h, until_ns - transfer_now(h));
    const bool is_running = !h->is_stopping;
    kap_unlock(&h->lock);
    return is_running;
}

bool transfer_await_position(struct kap_transfer *h, int64_t position_ns)
{
    const int64_t until_ns = transfer_now(h) + LAG_NS;
    while (h->opts.feed.position(h->opts.feed.ctx) < position_ns)
        if (transfer_now(h) > until_ns || !transfer_sleep(h, KAP_MS))
            return false;
    return true;
}

/* Moves the new tasks to the list of waiting ones. The caller holds the lock, unless the thread has ended. */
static void move_new_tasks(struct kap_transfer *h)
{
    while (h->new_tasks) {
        struct waiting_task *s = h->new_tasks;
        h->new_tasks = s->next;
        s->next = h->waiting_tasks;
        h->waiting_tasks = s;
    }
}

void transfer_adopt_new_tasks(struct kap_transfer *h)
{
    kap_lock(&h->lock);
    move_new_tasks(h);
    kap_unlock(&h->lock);
}

/* Waits until the next round is due or there is work, and adopts the new tasks. Returns false if the thread is to
 * end. */
static bool await_round(struct kap_transfer *h)
{
    struct timespec until;
    clock_gettime(CLOCK_MONOTONIC, &until);
    const int64_t at = until.tv_nsec + (h->waiting_tasks ? ROUND_NS : 2 * ROUND_NS);
    until.tv_sec += at / 1000000000;
    until.tv_nsec = at % 1000000000;
    kap_lock(&h->lock);
    int rc = 0;
    while (!h->is_stopping && !h->has_work && rc == 0)
        rc = kap_cond_wait_until(&h->wakeup, &h->lock, &until);
    h->has_work = false;
    move_new_tasks(h);
    const bool is_running = !h->is_stopping;
    kap_unlock(&h->lock);
    return is_running;
}

/* Returns true if this member is leaving. If its removal has not happened in time, it becomes a normal member again. */
static bool check_is_leaving(struct kap_transfer *h)
{
    kap_lock(&h->lock);
    const bool has_expired = h->is_leaving && transfer_now(h) > h->leaving_until_ns;
    if (has_expired)
        h->is_leaving = false;
    const bool leaving = h->is_leaving;
    kap_unlock(&h->lock);
    if (has_expired) {
        report_leaving(h, false);
        h->opts.drain(h->opts.ctx, false);
    }
    return leaving;
}

/* Has all checkpoints written and sent again, once the members have settled after a change. Other members may then be
 * the ones that keep the copies, or these may have missed some. That is not needed if every member runs every task. */
static void resend_checkpoints(struct kap_transfer *h)
{
    const struct kap_placement p = kap_cluster_get_placement(h->opts.cluster);
    kap_lock(&h->lock);
    const bool is_due = h->members_changed_ns && transfer_now(h) - h->members_changed_ns >= SETTLED_NS;
    if (is_due)
        h->members_changed_ns = 0;
    kap_unlock(&h->lock);
    if (is_due && kap_placement_count_replicas(&p) < p.n)
        kap_tasks_save_again(h->tasks);
}

/* The main function of the thread. */
static void *run_thread(void *arg)
{
    struct kap_transfer *h = arg;
    while (await_round(h)) {
        struct kap_peer other;
        const bool alone = kap_peers_list(h->opts.peers, &other, 1) == 0;
        transfer_handle_missed_input(h);
        if (h->waiting_tasks)
            transfer_advance_waiting_tasks(h);
        update_client_refusal(h, alone);
        if (!check_is_leaving(h) && !alone)
            (void)check_leaving_tasks(h, true, false);
        resend_checkpoints(h);
        if (!h->waiting_tasks) /* Waiting tasks must not be delayed by the disk. */
            h->opts.feed.store_dedup_window(h->opts.feed.ctx);
        transfer_expire_sessions(h, false);
        size_t nwaiting = 0;
        for (const struct waiting_task *s = h->waiting_tasks; s; s = s->next)
            nwaiting++;
        kap_lock(&h->lock);
        h->stats.waiting = nwaiting;
        if (alone)
            h->stats.leaving = 0;
        kap_unlock(&h->lock);
    }
    return NULL;
}

void kap_transfer_members_changed(struct kap_transfer *h)
{
    kap_lock(&h->lock);
    h->members_changed_ns = transfer_now(h);
    h->has_work = true;
    pthread_cond_broadcast(&h->wakeup);
    kap_unlock(&h->lock);
}

void kap_transfer_on_in_sync(struct kap_transfer *h)
{
    kap_tasks_save_again(h->tasks);
    kap_transfer_members_changed(h);
}

void kap_transfer_write_stats(struct kap_transfer *h, struct kap_stat_writer *w)
{
    kap_lock(&h->lock);
    const struct kap_transfer_stats s = h->stats;
    kap_unlock(&h->lock);
    const uint64_t left_out = h->opts.log ? kap_input_log_stats(h->opts.log).left_out : 0;
    kap_stat_begin(w, "kapacitor_handover", NULL);
    kap_stat(w, KAP_STAT_GAUGE, "seeking", (int64_t)s.waiting);
    kap_stat(w, KAP_STAT_GAUGE, "leaving", (int64_t)s.leaving);
    kap_stat(w, KAP_STAT_COUNTER, "taken", (int64_t)s.received);
    kap_stat(w, KAP_STAT_COUNTER, "given", (int64_t)s.sent);
    kap_stat(w, KAP_STAT_COUNTER, "from_checkpoint", (int64_t)s.from_checkpoint);
    kap_stat(w, KAP_STAT_COUNTER, "checkpoints_sent", (int64_t)s.checkpoints_sent);
    kap_stat(w, KAP_STAT_COUNTER, "checkpoints_kept", (int64_t)s.checkpoints_stored);
    kap_stat(w, KAP_STAT_COUNTER, "failed", (int64_t)s.failed);
    kap_stat(w, KAP_STAT_COUNTER, "points_not_journaled", (int64_t)left_out);
    kap_stat_end(w);
}

/* --- Start and stop --- */

struct kap_transfer *kap_transfer_new(const struct kap_transfer_options *options)
{
    struct kap_transfer *h = KAP_NEW(struct kap_transfer);
    h->opts = *options;
    /* Until it is known how far the previous process had input, other members wait for this one. */
    atomic_init(&h->state_ns, INT64_MAX);
    kap_mutex_init(&h->lock, "transfer/handover");
    pthread_condattr_t attr;
    pthread_condattr_init(&attr);
    pthread_condattr_setclock(&attr, CLOCK_MONOTONIC);
    pthread_cond_init(&h->wakeup, &attr);
    pthread_condattr_destroy(&attr);
    transfer_register_handlers(h);
    kap_peers_serve(h->opts.peers, KAP__RPC__PEER_CALL__KIND__KEEP, transfer_receive_checkpoint, h);
    kap_peers_serve(h->opts.peers, KAP__RPC__PEER_CALL__KIND__LEAVING, handle_leaving, h);
    kap_peers_serve(h->opts.peers, KAP__RPC__PEER_CALL__KIND__HAND_OVER, handle_leave_request, h);
    return h;
}

void kap_transfer_attach(struct kap_transfer *h, struct kap_tasks *tasks)
{
    h->tasks = tasks;
}

void kap_transfer_buffer_input(struct kap_transfer *h)
{
    size_t n;
    struct kap_peer other;
    transfer_adopt_new_tasks(h);
    if (kap_peers_list(h->opts.peers, &other, 1) > 0)
        transfer_plan_restart(h);
    else
        atomic_store(&h->state_ns, 0);
    kap_free(transfer_prepare_waiting_tasks(h, &n));
}

enum kap_status kap_transfer_start(struct kap_transfer *h, struct kap_error *err)
{
    h->is_running = kap_thread_start(&h->thread, "hand-over", run_thread, h) == 0;
    return h->is_running ? KAP_OK : kap_fail(err, KAP_EIO, "cannot start the thread that moves tasks");
}

void kap_transfer_stop(struct kap_transfer *h)
{
    kap_lock(&h->lock);
    h->is_stopping = true;
    pthread_cond_broadcast(&h->wakeup);
    kap_unlock(&h->lock);
    if (h->is_running)
        kap_thread_join(h->thread);
    h->is_running = false;
    transfer_expire_sessions(h, true);
    move_new_tasks(h);
    while (h->waiting_tasks) {
        struct waiting_task *s = h->waiting_tasks;
        h->waiting_tasks = s->next;
        transfer_waiting_task_free(s);
    }
}

void kap_transfer_free(struct kap_transfer *h)
{
    if (!h)
        return;
    kap_transfer_stop(h);
    kap_mutex_destroy(&h->lock);
    pthread_cond_destroy(&h->wakeup);
    kap_free(h);
}
