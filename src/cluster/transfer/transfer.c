/* The thread that moves tasks, and what makes them move: members that come and go, and points that were missed. */
#include "cluster/transfer/transfer_impl.h"

#include "base/log.h"
#include "base/mem.h"
#include "base/thread.h"
#include "net/rpc/wire.h"

#define ROUND_NS (250 * KAP_MS)
#define LAG_NS (1 * KAP_S)          /* by which members of a view differ in the entries that they have passed on */
#define SETTLED_NS (2 * KAP_S)      /* after a change of the members they agree on the placement */
#define LEAVE_AGAIN_NS (30 * KAP_S) /* a member whose removal failed takes tasks again */

/* --- tasks that leave --- */

bool kap_transfer_gives(struct kap_transfer *h, struct kap_str id)
{
    struct kap_peer peers[1];
    kap_lock(&h->lock);
    const bool goes = h->running && !h->stopping;
    kap_unlock(&h->lock);
    return goes && kap_peers_list(h->opts.peers, peers, 1) > 0;
}

struct leaver {
    struct waiting_task as_asked; /* ID and run. It comes first, as ask_taker() casts its address. */
    size_t takers;                /* members that are to run it, and do */
};

struct leavers {
    struct leaver *v;
    size_t n, cap;
};

static void note_leaver(void *ctx, const struct kap_task_input *in)
{
    struct leavers *l = ctx;
    if (in->presence != KAP_TASK_LEAVING)
        return;
    KAP_GROW(l->v, l->cap, l->n + 1);
    l->v[l->n++] = (struct leaver){ .as_asked = { .id = kap_strndup(in->id.p, in->id.n), .run_ns = in->run_ns } };
}

/* One call names many tasks: with a round trip for each, a stop would exceed its time limit where members are far apart.
 * A member that was away may still run a task with an old state, and may not know yet that it has left the view. */
static void ask_taker(struct kap_transfer *h, const struct kap_placement *p, const char *member, struct leavers *l)
{
    KAP_AUTO_FREE struct waiting_task **asked = KAP_ARRAY(struct waiting_task *, l->n);
    KAP_AUTO_FREE struct presence *presences = KAP_ARRAY(struct presence, l->n);
    size_t n = 0;
    for (size_t i = 0; i < l->n; i++)
        if (kap_placement_runs(p, kap_str(l->v[i].as_asked.id), kap_str(member)))
            asked[n++] = &l->v[i].as_asked;
    if (!h->opts.feed.in_step(h->opts.feed.ctx, kap_str(member)) ||
        !transfer_who(h, member, asked, n, TRANSFER_CALL_NS, presences))
        return;
    for (size_t i = 0; i < n; i++)
        ((struct leaver *)asked[i])->takers += presences[i].presence == KAP_TASK_PRESENT && presences[i].in_step;
}

static bool keeps_copy(const struct kap_transfer *h, struct kap_str task)
{
    const struct kap_placement p = kap_cluster_placement(h->opts.cluster);
    uint32_t keepers[KAP_MEMBERS_MAX];
    for (size_t i = kap_placement_keepers(&p, task, keepers); i-- > 0;)
        if (kap_cluster_is_self(h->opts.cluster, kap_str(p.members[keepers[i]])))
            return true;
    return false;
}

/* Returns how many have not been taken yet: by all that are to run them, or by `any` of them. */
static size_t release(struct kap_transfer *h, bool let_go, bool any)
{
    struct leavers l = { 0 };
    size_t left = 0;
    kap_tasks_each_moving(h->tasks, note_leaver, &l);
    const struct kap_placement p = kap_cluster_placement(h->opts.cluster);
    for (size_t i = 0; i < p.n && l.n > 0; i++)
        ask_taker(h, &p, p.members[i], &l);
    for (size_t i = 0; i < l.n; i++) {
        const bool is_taken = l.v[i].takers > 0 && (any || l.v[i].takers == kap_placement_copies(&p));
        if (let_go && is_taken) {
            kap_log(KAP_LOG_INFO, "cluster", "task moved to other members", kap_kv_s("task", l.v[i].as_asked.id));
            kap_tasks_let_go(h->tasks, kap_str(l.v[i].as_asked.id), keeps_copy(h, kap_str(l.v[i].as_asked.id)));
        }
        left += !is_taken;
        kap_free(l.v[i].as_asked.id);
    }
    kap_free(l.v);
    kap_lock(&h->lock);
    h->stats.leaving = left;
    kap_unlock(&h->lock);
    return left;
}

struct leave_call {
    struct kap_cluster *cluster;
    bool leaves;
    char member[KAP_UUID_LEN + 1];
};

static void set_leaving(void *arg)
{
    const struct leave_call *c = arg;
    kap_cluster_set_leaving(c->cluster, kap_str(c->member), c->leaves);
}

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
        Kap__Rpc__PeerAnswer *answer;
        struct kap_error err;
        if (peers[i].lives && peers[i].linked &&
            kap_peers_call(h->opts.peers, peers[i].id, &call, 1 * KAP_S, &answer, &err) == KAP_OK)
            kap__rpc__peer_answer__free_unpacked(answer, NULL);
    }
}

bool transfer_somebody_stays(struct kap_transfer *h)
{
    struct kap_peer peers[KAP_MEMBERS_MAX];
    const size_t n = kap_peers_list(h->opts.peers, peers, KAP_COUNT(peers));
    for (size_t i = 0; i < n; i++)
        if (peers[i].lives && peers[i].linked)
            return true;
    return false;
}

struct task_count {
    struct kap_transfer *h;
    size_t n;
};

/* Tasks that still run here although they are placed elsewhere. */
static void count_placed_elsewhere(void *ctx, const struct kap_task_input *in)
{
    struct task_count *c = ctx;
    c->n += in->presence == KAP_TASK_PRESENT && !kap_cluster_places(c->h->opts.cluster, in->id);
}

/* A member may have started a moment ago, or its connection may be opened anew after a partition. */
static bool meets_successor(struct kap_transfer *h)
{
    kap_peers_meet(h->opts.peers);
    return transfer_somebody_stays(h);
}

static void count_starting(void *ctx, const struct kap_task_input *in)
{
    struct task_count *c = ctx;
    const struct kap_task_here here = kap_tasks_here(c->h->tasks, in->id);
    c->n += here.presence == KAP_TASK_AWAITING_STATE || here.starts;
}

/* Only a task that runs can be handed over. After a restart of all members, one that does not run yet may have its newest state here.
 * A process that has just started needs a moment for its connections. */
static void await_starts(struct kap_transfer *h)
{
    const int64_t began_ns = transfer_now(h);
    for (;;) {
        struct task_count starting = { .h = h };
        kap_tasks_each_enabled(h->tasks, count_starting, &starting);
        const int64_t limit_ns = transfer_somebody_stays(h) ? KAP_START_LEAD_NS + LAG_NS : KAP_SILENCE_NS;
        if (starting.n == 0 || transfer_now(h) - began_ns > limit_ns || !transfer_pass(h, 50 * KAP_MS))
            return;
    }
}

void kap_transfer_leave(struct kap_transfer *h, int64_t timeout_ns)
{
    struct kap_peer other;
    if (!h->tasks || kap_peers_list(h->opts.peers, &other, 1) == 0)
        return;
    await_starts(h);
    if (!meets_successor(h))
        return;
    const int64_t until = transfer_now(h) + timeout_ns;
    kap_lock(&h->lock);
    h->leaving = true;
    h->leaving_until_ns = until + LEAVE_AGAIN_NS;
    kap_unlock(&h->lock);
    report_leaving(h, true);
    while (transfer_now(h) < until && (transfer_somebody_stays(h) || meets_successor(h))) {
        struct task_count pending = { .h = h };
        kap_tasks_each_enabled(h->tasks, count_placed_elsewhere, &pending);
        if (pending.n == 0 && release(h, false, true) == 0)
            return;
        if (!transfer_pass(h, 50 * KAP_MS))
            return;
    }
}

static enum kap_status peer_leaves(void *ctx, struct kap_str from, const Kap__Rpc__PeerCall *call,
                                   struct kap_arena *arena, Kap__Rpc__PeerAnswer *answer, struct kap_error *err)
{
    struct kap_transfer *h = ctx;
    struct leave_call c = { .cluster = h->opts.cluster, .leaves = call->leaving };
    memcpy(c.member, from.p, KAP_MIN(from.n, (size_t)KAP_UUID_LEN));
    return kap_loop_call(h->opts.loop, set_leaving, &c) ? KAP_OK : kap_fail(err, KAP_ESTATE, "shutting down");
}

/* --- clients of a member that is removed ---
 * What they write reaches no task any more: they are to turn to other members, until tasks run here again. */

void kap_transfer_was_removed(struct kap_transfer *h)
{
    kap_lock(&h->lock);
    h->refuses_until_ns = transfer_now(h) + LEAVE_AGAIN_NS;
    kap_unlock(&h->lock);
    h->opts.feed.refuse(h->opts.feed.ctx, true);
}

/* A removed member disables its tasks. Those that it has not disabled yet run, but are not placed here. */
static void count_placed_here(void *ctx, const struct kap_task_input *in)
{
    struct task_count *c = ctx;
    c->n += in->presence == KAP_TASK_PRESENT && kap_cluster_places(c->h->opts.cluster, in->id);
}

static bool runs_tasks(struct kap_transfer *h)
{
    struct task_count running = { .h = h };
    kap_tasks_each_enabled(h->tasks, count_placed_here, &running);
    return running.n > 0;
}

static void see_to_clients(struct kap_transfer *h, bool alone)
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
    h->opts.feed.refuse(h->opts.feed.ctx, false);
}

static enum kap_status hand_over_all(void *ctx, struct kap_str from, const Kap__Rpc__PeerCall *call,
                                     struct kap_arena *arena, Kap__Rpc__PeerAnswer *answer, struct kap_error *err)
{
    struct kap_transfer *h = ctx;
    kap_transfer_leave(h, 8 * KAP_S);
    if (h->tasks)
        (void)release(h, true, true); /* what ran on here would raise its alerts once more, alone */
    kap_transfer_was_removed(h);
    h->opts.drain(h->opts.ctx, true);
    return KAP_OK;
}

/* A member that has just started or returned still counts as down, and may have the newest state of the tasks. */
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
    } while (!(ret->lives && ret->linked) && transfer_now(h) < until_ns && transfer_pass(h, 20 * KAP_MS));
    return ret->lives && ret->linked;
}

void kap_transfer_ask_to_leave(struct kap_transfer *h, struct kap_str member)
{
    Kap__Rpc__PeerCall call = KAP__RPC__PEER_CALL__INIT;
    Kap__Rpc__PeerAnswer *answer;
    struct kap_error err;
    struct kap_peer peer;
    if (kap_cluster_is_self(h->opts.cluster, member)) {
        kap_transfer_leave(h, 8 * KAP_S);
        kap_transfer_was_removed(h);
        return;
    }
    if (!await_link(h, member, &peer))
        return;
    call.kind = KAP__RPC__PEER_CALL__KIND__HAND_OVER;
    if (kap_peers_call(h->opts.peers, peer.id, &call, 20 * KAP_S, &answer, &err) == KAP_OK)
        kap__rpc__peer_answer__free_unpacked(answer, NULL);
    else
        kap_log(KAP_LOG_WARN, "cluster", "a member is removed without handing its tasks over",
                kap_kv_n("member", member), kap_kv_s("err", err.msg));
}

/* --- who runs what, for clients --- */

bool transfer_who_runs(struct kap_transfer *h, struct kap_str task, int64_t run_ns, int64_t timeout_ns,
                       kap_uuid ret_member)
{
    struct kap_peer peers[KAP_MEMBERS_MAX];
    const size_t n = kap_peers_list(h->opts.peers, peers, KAP_COUNT(peers));
    struct waiting_task s = { .id = kap_strndup(task.p, task.n), .run_ns = run_ns }, *ref = &s;
    struct presence presence;
    bool found = false;
    for (size_t i = 0; i < n && !found; i++) {
        found = peers[i].lives && peers[i].linked && transfer_who(h, peers[i].id, &ref, 1, timeout_ns, &presence) &&
                presence.presence >= KAP_TASK_PRESENT;
        if (found)
            memcpy(ret_member, peers[i].id, sizeof peers[i].id);
    }
    kap_free(s.id);
    return found;
}

bool kap_transfer_who_runs(struct kap_transfer *h, struct kap_str task, int64_t run_ns, kap_uuid ret_member)
{
    return transfer_who_runs(h, task, run_ns, TRANSFER_CALL_NS, ret_member);
}

struct not_here {
    struct waiting_task **v;
    size_t n, cap;
};

static void note_not_here(void *ctx, const struct kap_task_input *in)
{
    struct not_here *l = ctx;
    if (in->presence >= KAP_TASK_PRESENT)
        return;
    KAP_GROW(l->v, l->cap, l->n + 1);
    l->v[l->n] = KAP_NEW(struct waiting_task);
    *l->v[l->n++] = (struct waiting_task){ .id = kap_strndup(in->id.p, in->id.n), .run_ns = in->run_ns };
}

size_t kap_transfer_elsewhere(struct kap_transfer *h, struct kap_arena *arena, struct kap_str **ret)
{
    struct kap_peer peers[KAP_MEMBERS_MAX];
    struct not_here l = { 0 };
    size_t n = 0;
    const size_t npeers = kap_peers_list(h->opts.peers, peers, KAP_COUNT(peers));
    if (npeers > 0)
        kap_tasks_each_enabled(h->tasks, note_not_here, &l);
    struct presence *presences = KAP_ARRAY(struct presence, l.n + 1);
    *ret = KAP_ARENA_ARRAY(arena, struct kap_str, l.n + 1);
    for (size_t p = 0; p < npeers && l.n > 0; p++) {
        if (!peers[p].lives || !peers[p].linked || !transfer_who(h, peers[p].id, l.v, l.n, TRANSFER_CALL_NS, presences))
            continue;
        for (size_t i = 0; i < l.n; i++)
            l.v[i]->started = l.v[i]->started || presences[i].presence >= KAP_TASK_PRESENT;
    }
    for (size_t i = 0; i < l.n; i++) {
        if (l.v[i]->started)
            (*ret)[n++] = kap_arena_str(arena, kap_str(l.v[i]->id));
        transfer_waiting_task_free(l.v[i]);
    }
    kap_free(l.v);
    kap_free(presences);
    return n;
}

/* --- the thread --- */

void transfer_wait(struct kap_transfer *h, int64_t ns)
{
    (void)kap_cond_wait_for(&h->woken, &h->lock, ns);
}

bool transfer_pass(struct kap_transfer *h, int64_t ns)
{
    const int64_t until_ns = transfer_now(h) + ns;
    kap_lock(&h->lock);
    while (!h->stopping && transfer_now(h) < until_ns)
        transfer_wait(h, until_ns - transfer_now(h));
    const bool go_on = !h->stopping;
    kap_unlock(&h->lock);
    return go_on;
}

bool transfer_await_position(struct kap_transfer *h, int64_t position_ns)
{
    const int64_t until_ns = transfer_now(h) + LAG_NS;
    while (h->opts.feed.position(h->opts.feed.ctx) < position_ns)
        if (transfer_now(h) > until_ns || !transfer_pass(h, KAP_MS))
            return false;
    return true;
}

static void move_arrived(struct kap_transfer *h)
{
    while (h->arrived) {
        struct waiting_task *s = h->arrived;
        h->arrived = s->next;
        s->next = h->waiting_tasks;
        h->waiting_tasks = s;
    }
}

void transfer_take_arrived(struct kap_transfer *h)
{
    kap_lock(&h->lock);
    move_arrived(h);
    kap_unlock(&h->lock);
}

/* Waits for something to do; false: the end. */
static bool wait(struct kap_transfer *h)
{
    struct timespec until;
    clock_gettime(CLOCK_MONOTONIC, &until);
    const int64_t at = until.tv_nsec + (h->waiting_tasks ? ROUND_NS : 2 * ROUND_NS);
    until.tv_sec += at / 1000000000;
    until.tv_nsec = at % 1000000000;
    kap_lock(&h->lock);
    int rc = 0;
    while (!h->stopping && !h->wake && rc == 0)
        rc = kap_cond_wait_until(&h->woken, &h->lock, &until);
    h->wake = false;
    move_arrived(h);
    const bool go_on = !h->stopping;
    kap_unlock(&h->lock);
    return go_on;
}

/* True: this member is on its way out. */
static bool leaves(struct kap_transfer *h)
{
    kap_lock(&h->lock);
    const bool over = h->leaving && transfer_now(h) > h->leaving_until_ns;
    if (over)
        h->leaving = false;
    const bool leaving = h->leaving;
    kap_unlock(&h->lock);
    if (over) {
        report_leaving(h, false);
        h->opts.drain(h->opts.ctx, false);
    }
    return leaving;
}

/* After a change of the members, other ones may keep the copies of a task's checkpoint, or these may have missed some. */
static void renew_copies(struct kap_transfer *h)
{
    const struct kap_placement p = kap_cluster_placement(h->opts.cluster);
    kap_lock(&h->lock);
    const bool is_due = h->changed_ns && transfer_now(h) - h->changed_ns >= SETTLED_NS;
    if (is_due)
        h->changed_ns = 0;
    kap_unlock(&h->lock);
    if (is_due && kap_placement_copies(&p) < p.n)
        kap_tasks_save_again(h->tasks);
}

static void *drive(void *arg)
{
    struct kap_transfer *h = arg;
    while (wait(h)) {
        struct kap_peer other;
        const bool alone = kap_peers_list(h->opts.peers, &other, 1) == 0;
        transfer_see_to_missed(h);
        if (h->waiting_tasks)
            transfer_seek(h);
        see_to_clients(h, alone);
        if (!leaves(h) && !alone)
            (void)release(h, true, false);
        renew_copies(h);
        if (!h->waiting_tasks) /* Tasks must not wait for the disk. */
            h->opts.feed.store_known(h->opts.feed.ctx);
        transfer_give_expire(h, false);
        size_t seeking = 0;
        for (const struct waiting_task *s = h->waiting_tasks; s; s = s->next)
            seeking++;
        kap_lock(&h->lock);
        h->stats.seeking = seeking;
        if (alone)
            h->stats.leaving = 0;
        kap_unlock(&h->lock);
    }
    return NULL;
}

void kap_transfer_members_changed(struct kap_transfer *h)
{
    kap_lock(&h->lock);
    h->changed_ns = transfer_now(h);
    h->wake = true;
    pthread_cond_broadcast(&h->woken);
    kap_unlock(&h->lock);
}

void kap_transfer_caught_up(struct kap_transfer *h)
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
    kap_stat(w, KAP_STAT_GAUGE, "seeking", (int64_t)s.seeking);
    kap_stat(w, KAP_STAT_GAUGE, "leaving", (int64_t)s.leaving);
    kap_stat(w, KAP_STAT_COUNTER, "taken", (int64_t)s.taken);
    kap_stat(w, KAP_STAT_COUNTER, "given", (int64_t)s.given);
    kap_stat(w, KAP_STAT_COUNTER, "from_checkpoint", (int64_t)s.from_checkpoint);
    kap_stat(w, KAP_STAT_COUNTER, "checkpoints_sent", (int64_t)s.copies_sent);
    kap_stat(w, KAP_STAT_COUNTER, "checkpoints_kept", (int64_t)s.copies_kept);
    kap_stat(w, KAP_STAT_COUNTER, "failed", (int64_t)s.failed);
    kap_stat(w, KAP_STAT_COUNTER, "points_not_journaled", (int64_t)left_out);
    kap_stat_end(w);
}

/* --- life --- */

struct kap_transfer *kap_transfer_new(const struct kap_transfer_options *options)
{
    struct kap_transfer *h = KAP_NEW(struct kap_transfer);
    h->opts = *options;
    atomic_init(&h->state_ns, INT64_MAX); /* not known yet: others wait */
    kap_mutex_init(&h->lock, "transfer/handover");
    pthread_condattr_t attr;
    pthread_condattr_init(&attr);
    pthread_condattr_setclock(&attr, CLOCK_MONOTONIC);
    pthread_cond_init(&h->woken, &attr);
    pthread_condattr_destroy(&attr);
    transfer_give_serve(h);
    kap_peers_serve(h->opts.peers, KAP__RPC__PEER_CALL__KIND__KEEP, transfer_keep_copy, h);
    kap_peers_serve(h->opts.peers, KAP__RPC__PEER_CALL__KIND__LEAVING, peer_leaves, h);
    kap_peers_serve(h->opts.peers, KAP__RPC__PEER_CALL__KIND__HAND_OVER, hand_over_all, h);
    return h;
}

void kap_transfer_attach(struct kap_transfer *h, struct kap_tasks *tasks)
{
    h->tasks = tasks;
}

void kap_transfer_hold(struct kap_transfer *h)
{
    size_t n;
    struct kap_peer other;
    transfer_take_arrived(h);
    if (kap_peers_list(h->opts.peers, &other, 1) > 0)
        transfer_recall(h);
    else
        atomic_store(&h->state_ns, 0);
    kap_free(transfer_all_waiting_tasks(h, &n));
}

enum kap_status kap_transfer_start(struct kap_transfer *h, struct kap_error *err)
{
    h->running = kap_thread_start(&h->thread, "hand-over", drive, h) == 0;
    return h->running ? KAP_OK : kap_fail(err, KAP_EIO, "cannot start the thread that moves tasks");
}

void kap_transfer_stop(struct kap_transfer *h)
{
    kap_lock(&h->lock);
    h->stopping = true;
    pthread_cond_broadcast(&h->woken);
    kap_unlock(&h->lock);
    if (h->running)
        kap_thread_join(h->thread);
    h->running = false;
    transfer_give_expire(h, true);
    move_arrived(h);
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
    pthread_cond_destroy(&h->woken);
    kap_free(h);
}
