/* The forwarder, driven by calls between members. */
#include "cluster/forwarding/forwarding_impl.h"

#include "base/log.h"
#include "base/mem.h"
#include "base/random.h"
#include "base/thread.h"
#include "cluster/transfer/stall.h"

#define CALL_NS (5 * KAP_S)
#define WORD_NS (2 * KAP_S)
#define CLIENTS_NS (2 * KAP_S) /* in which all who wait have their answer */
enum { TICK_MS = KAP_FORWARDER_TICK_NS / KAP_MS };

static int64_t now(const struct kap_forwarding *f)
{
    return kap_clock_mono(f->opts.clock);
}

/* ---- what others see of it ---- */

static void show_behind(struct kap_forwarding *f, kap_forward_set behind)
{
    f->behind = behind;
    kap_lock(&f->lock);
    f->nbehind = 0;
    for (const struct peer *p = f->peers; p; p = p->next) {
        const int place = kap_forwarder_place(f->forwarder, kap_str(p->id));
        if (place >= 0 && behind >> place & 1)
            memcpy(f->behind_ids[f->nbehind++], p->id, sizeof p->id);
    }
    kap_unlock(&f->lock);
}

static void on_timer(uv_timer_t *timer);

static void tick_every(struct kap_forwarding *f, uint64_t ms)
{
    if (f->closed)
        return;
    if (ms == 0)
        uv_timer_stop(&f->timer);
    else if (!uv_is_active((uv_handle_t *)&f->timer) || uv_timer_get_repeat(&f->timer) != ms)
        uv_timer_start(&f->timer, on_timer, ms, ms);
}

void forwarding_show(struct kap_forwarding *f)
{
    const kap_forward_set behind = kap_forwarder_behind(f->forwarder);
    const bool in_step = kap_forwarder_in_step(f->forwarder);
    atomic_store(&f->ready, kap_forwarder_ready(f->forwarder));
    atomic_store(&f->lacks_definitions, kap_cluster_lacks_definitions(f->opts.cluster));
    atomic_store(&f->others_live, kap_forwarder_others_live(f->forwarder, now(f)));
    if (behind != f->behind)
        show_behind(f, behind);
    if (atomic_exchange(&f->in_step, in_step) != in_step && in_step && f->handover)
        kap_handover_members_changed(f->handover); /* it may take states now */
}

static void on_timer(uv_timer_t *timer)
{
    struct kap_forwarding *f = timer->data;
    const bool busy = kap_forwarder_tick(f->forwarder, now(f));
    forwarding_show(f);
    tick_every(f, busy ? TICK_MS : f->peers ? 4 * TICK_MS : 0);
    const struct kap_forwarder_stats stats = kap_forwarder_stats(f->forwarder);
    kap_lock(&f->lock);
    f->stats = stats;
    kap_unlock(&f->lock);
}

/* ---- writes to others ---- */

struct attempt {
    struct kap_forwarding *f;
    kap_uuid member;
    uint64_t number; /* of the write */
};

static struct attempt *attempt(struct kap_forwarding *f, const char *member, uint64_t number)
{
    struct attempt *a = KAP_NEW(struct attempt);
    *a = (struct attempt){ .f = f, .number = number };
    memcpy(a->member, member, sizeof a->member);
    return a;
}

/* As on_write() answers. */
static enum kap_forward_answer answer_of(enum kap_status status)
{
    switch (status) {
    case KAP_OK: return KAP_FORWARD_TAKEN;
    case KAP_ELIMIT: return KAP_FORWARD_REFUSED;
    case KAP_EEXIST: return KAP_FORWARD_STALE;
    default: return KAP_FORWARD_RESEND;
    }
}

static void on_written(void *ctx, enum kap_status status, const Kap__Rpc__PeerAnswer *answer)
{
    struct attempt *a = ctx;
    if (!a->f->closed) {
        kap_forwarder_answered(a->f->forwarder, a->member, a->number, answer_of(status), now(a->f));
        forwarding_show(a->f);
    }
    kap_free(a);
}

static void send_write(void *ctx, const char *member, const struct kap_forward_head *head, void *body)
{
    struct kap_forwarding *f = ctx;
    const struct kap_write *from = &((const struct body *)body)->write;
    Kap__Rpc__PeerCall call = KAP__RPC__PEER_CALL__INIT;
    Kap__Rpc__Write w = KAP__RPC__WRITE__INIT;
    call.kind = KAP__RPC__PEER_CALL__KIND__WRITE;
    call.write = &w;
    w.origin = head->origin;
    w.sequence = head->number;
    w.oldest = head->oldest;
    w.serial = head->serial;
    w.settled = head->settled;
    w.step = head->step;
    w.your_step = head->your_step;
    w.behind = head->behind;
    w.empty = head->empty;
    w.open = head->open;
    w.age_ms = (uint64_t)(head->age_ns / KAP_MS);
    w.sent_ns = head->sent_ns;
    w.database = kap_pb(from->db);
    w.policy = kap_pb(from->rp);
    w.precision = kap_pb(from->precision);
    w.now_ns = from->now_ns;
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    const bool needs_text = from->packed && kap_peers_protocol(f->opts.peers, member) < KAP_RPC_PROTOCOL_PACKED;
    if (needs_text && !head->empty)
        kap_engine_rewrite(f->opts.engine, from, &text);
    w.packed = from->packed && !needs_text;
    w.lines = kap_pb(needs_text || head->empty ? kap_buf_str(&text) : from->body);
    kap_peers_call_later(f->opts.peers, member, &call, CALL_NS, on_written, attempt(f, member, head->number));
}

/* ---- words ---- */

struct packed_status {
    Kap__Rpc__Step step;
    Kap__Rpc__StepOther others[KAP_MEMBERS_MAX], *refs[KAP_MEMBERS_MAX];
};

static void pack_status(const struct kap_forward_status *status, struct packed_status *ret)
{
    ret->step = (Kap__Rpc__Step)KAP__RPC__STEP__INIT;
    ret->step.step = status->step;
    ret->step.your_step = status->your_step;
    ret->step.settled = status->settled;
    ret->step.behind = status->behind;
    ret->step.group = status->group;
    ret->step.in_step_ns = (uint64_t)status->in_step_ns;
    ret->step.sent_ns = status->sent_ns;
    ret->step.alone = status->alone;
    ret->step.joins = status->joins;
    ret->step.cut_off = status->cut_off;
    ret->step.others = ret->refs;
    ret->step.n_others = status->n;
    for (size_t i = 0; i < status->n; i++) {
        Kap__Rpc__StepOther *o = ret->refs[i] = &ret->others[i];
        *o = (Kap__Rpc__StepOther)KAP__RPC__STEP_OTHER__INIT;
        o->member_id = kap_pb(kap_str(status->others[i].id));
        o->step = status->others[i].step;
        o->behind = status->others[i].behind;
        o->gone = status->others[i].gone;
    }
}

static void unpack_status(const Kap__Rpc__Step *from, struct kap_forward_status *ret)
{
    *ret = (struct kap_forward_status){ .step = from->step,
                                        .your_step = from->your_step,
                                        .settled = from->settled,
                                        .behind = from->behind,
                                        .group = from->group,
                                        .in_step_ns = (int64_t)from->in_step_ns,
                                        .sent_ns = from->sent_ns,
                                        .alone = from->alone,
                                        .joins = from->joins,
                                        .cut_off = from->cut_off };
    for (size_t i = 0; i < from->n_others && i < KAP_MEMBERS_MAX; i++) {
        const struct kap_str id = kap_pb_str(from->others[i]->member_id);
        struct kap_forward_other *o = &ret->others[ret->n++];
        memcpy(o->id, id.p, KAP_MIN(id.n, (size_t)KAP_UUID_LEN));
        o->step = from->others[i]->step;
        o->behind = from->others[i]->behind;
        o->gone = from->others[i]->gone;
    }
}

static void on_status_answered(void *ctx, enum kap_status st, const Kap__Rpc__PeerAnswer *answer)
{
    struct attempt *a = ctx;
    struct kap_forward_status status;
    const bool agrees = st == KAP_OK && answer && answer->step;
    if (agrees)
        unpack_status(answer->step, &status);
    if (!a->f->closed) {
        kap_forwarder_status_answered(a->f->forwarder, a->member, agrees ? &status : NULL, now(a->f));
        forwarding_show(a->f);
    }
    kap_free(a);
}

static void send_status(void *ctx, const char *member, const struct kap_forward_status *status)
{
    struct kap_forwarding *f = ctx;
    struct packed_status packed;
    Kap__Rpc__PeerCall call = KAP__RPC__PEER_CALL__INIT;
    pack_status(status, &packed);
    call.kind = KAP__RPC__PEER_CALL__KIND__STEP;
    call.step = &packed.step;
    kap_peers_call_later(f->opts.peers, member, &call, WORD_NS, on_status_answered, attempt(f, member, 0));
}

static void on_status(void *ctx, struct kap_str from, Kap__Rpc__PeerCall *call, uint64_t number)
{
    struct kap_forwarding *f = ctx;
    struct kap_error err;
    if (call->step && !f->closed) {
        struct kap_forward_status status, ret;
        struct packed_status packed;
        Kap__Rpc__PeerAnswer answer = KAP__RPC__PEER_ANSWER__INIT;
        unpack_status(call->step, &status);
        kap_forwarder_status(f->forwarder, from, &status, &ret, now(f));
        pack_status(&ret, &packed);
        answer.step = &packed.step;
        kap_peers_reply_with(f->opts.peers, number, &answer);
        forwarding_show(f);
    } else {
        kap_peers_reply(f->opts.peers, number, kap_fail(&err, KAP_ESTATE, "shutting down"), &err);
    }
    kap__rpc__peer_call__free_unpacked(call, NULL);
}

/* ---- writes from others ---- */

static struct body *body_of(Kap__Rpc__PeerCall *call)
{
    const Kap__Rpc__Write *w = call->write;
    struct body *b = KAP_NEW(struct body);
    *b = (struct body){ .refs = 1,
                        .write = { .db = kap_pb_str(w->database),
                                   .rp = kap_pb_str(w->policy),
                                   .precision = kap_pb_str(w->precision),
                                   .body = kap_pb_str(w->lines),
                                   .now_ns = w->now_ns,
                                   .packed = w->packed,
                                   .from_member = true },
                        .call = call };
    return b;
}

static enum kap_status status_of(enum kap_forward_answer how, struct kap_error *err)
{
    switch (how) {
    case KAP_FORWARD_TAKEN: return KAP_OK;
    case KAP_FORWARD_REFUSED: return kap_fail(err, KAP_ELIMIT, "not ready for more writes");
    case KAP_FORWARD_STALE: return kap_fail(err, KAP_EEXIST, "others continued without the sender");
    default: return kap_fail(err, KAP_ESTATE, "to be sent again");
    }
}

static void on_write(void *ctx, struct kap_str from, Kap__Rpc__PeerCall *call, uint64_t number)
{
    struct kap_forwarding *f = ctx;
    const Kap__Rpc__Write *w = call->write;
    struct kap_error err;
    if (!w || w->oldest == 0 || f->closed || !f->handover || !forwarding_has_room(f)) {
        kap_peers_reply(f->opts.peers, number, status_of(KAP_FORWARD_REFUSED, &err), &err);
        kap__rpc__peer_call__free_unpacked(call, NULL);
        return;
    }
    const struct kap_forward_head head = { .origin = w->origin,
                                           .number = w->sequence,
                                           .oldest = w->oldest,
                                           .serial = w->serial,
                                           .settled = w->settled,
                                           .step = w->step,
                                           .your_step = w->your_step,
                                           .behind = w->behind,
                                           .empty = w->empty,
                                           .open = w->open,
                                           .age_ns = (int64_t)KAP_MIN(w->age_ms, (uint64_t)INT32_MAX) * KAP_MS,
                                           .sent_ns = w->sent_ns };
    struct body *body = body_of(call);
    bool fresh;
    const enum kap_forward_answer how = kap_forwarder_take(f->forwarder, from, &head, forwarding_body_ref(body), &fresh,
                                                           now(f));
    if (fresh) {
        atomic_fetch_add(&f->received, 1);
        forwarding_enqueue(f, body, number);
    } else {
        kap_peers_reply(f->opts.peers, number, status_of(how, &err), &err);
        forwarding_body_unref(body);
    }
    forwarding_show(f);
}

/* ---- clients ---- */

struct job {
    struct kap_forwarding *f;
    const struct kap_write *write; /* the client's, until done() */
    void (*done)(void *ctx, bool taken);
    void *ctx;
};

static void answer_client(void *ctx, void *client, bool taken)
{
    struct job *job = client;
    job->done(job->ctx, taken);
    kap_free(job);
}

static struct kap_str put_text(char **at, struct kap_str s)
{
    const struct kap_str ret = kap_strn(*at, s.n);
    if (s.n)
        memcpy(*at, s.p, s.n);
    *at += s.n;
    return ret;
}

static struct body *copy(const struct kap_write *w, size_t *bytes)
{
    *bytes = sizeof(struct body) + w->db.n + w->rp.n + w->precision.n + w->body.n;
    struct body *b = kap_alloc(*bytes);
    char *at = b->text;
    *b = (struct body){ .refs = 1, .write = { .now_ns = w->now_ns, .packed = w->packed } };
    b->write.db = put_text(&at, w->db);
    b->write.rp = put_text(&at, w->rp);
    b->write.precision = put_text(&at, w->precision);
    b->write.body = put_text(&at, w->body);
    return b;
}

static void send_on_loop(void *arg)
{
    struct job *job = arg;
    struct kap_forwarding *f = job->f;
    if (f->closed) {
        answer_client(f, job, false);
        return;
    }
    const kap_forward_set needs = forwarding_needs(f, job->write->db);
    size_t bytes;
    struct body *body = copy(job->write, &bytes);
    kap_forwarder_write(f->forwarder, needs, body, bytes, job, now(f));
    tick_every(f, TICK_MS);
    forwarding_show(f);
}

void forwarding_send(void *ctx, const struct kap_write *w, void (*done)(void *ctx, bool taken), void *done_ctx)
{
    struct kap_forwarding *f = ctx;
    struct job *job = KAP_NEW(struct job);
    *job = (struct job){ .f = f, .write = w, .done = done, .ctx = done_ctx };
    kap_loop_post(f->opts.loop, send_on_loop, job);
}

/* ---- members ---- */

static void note_members(struct kap_forwarding *f, const struct kap_member_life *members, size_t n)
{
    for (struct peer *p = f->peers; p; p = p->next)
        p->listed = false;
    for (size_t i = 0; i < n; i++) {
        if (kap_cluster_is_self(f->opts.cluster, members[i].id))
            continue;
        struct peer *p = forwarding_peer(f, members[i].id);
        if (!p) {
            p = KAP_NEW(struct peer);
            p->next = f->peers;
            memcpy(p->id, members[i].id.p, KAP_UUID_LEN);
            f->peers = p;
        }
        p->listed = true;
    }
    for (struct peer **at = &f->peers; *at;) {
        struct peer *p = *at;
        if (p->listed) {
            at = &p->next;
            continue;
        }
        *at = p->next;
        forwarding_drop_names(&p->wants);
        kap_free(p);
    }
}

void kap_forwarding_members(struct kap_forwarding *f, const struct kap_member_life *members, size_t n)
{
    struct kap_member_life others[KAP_MEMBERS_MAX];
    size_t nothers = 0;
    bool any = false;
    note_members(f, members, n);
    for (size_t i = 0; i < n && nothers < KAP_MEMBERS_MAX; i++) {
        if (kap_cluster_is_self(f->opts.cluster, members[i].id))
            continue;
        others[nothers++] = members[i];
        any = any || members[i].linked;
    }
    if (any)
        kap_stall_start(f->pulse);
    atomic_store(&f->in_touch, any);
    atomic_fetch_add(&f->peer_changes, 1);
    kap_forwarder_members(f->forwarder, others, nothers, now(f));
    tick_every(f, TICK_MS);
    forwarding_show(f);
    kap_forwarding_tasks_changed(f);
}

/* ---- this member ---- */

static void drop_body(void *ctx, void *body)
{
    forwarding_body_unref(body);
}

static void fall_behind(void *ctx)
{
    struct kap_forwarding *f = ctx;
    kap_log(KAP_LOG_WARN, "cluster",
            "the other members continued without this one: taking the state of its tasks from them");
    kap_handover_was_away(f->handover);
}

static void held_on_loop(void *arg)
{
    struct kap_forwarding *f = arg;
    if (!f->closed)
        kap_forwarder_held(f->forwarder, now(f));
}

void kap_forwarding_held(void *forwarding)
{
    struct kap_forwarding *f = forwarding;
    kap_loop_post(f->opts.loop, held_on_loop, f);
}

void kap_forwarding_removed(struct kap_forwarding *f)
{
    if (f->closed)
        return;
    kap_forwarder_leave(f->forwarder, now(f));
    forwarding_show(f);
}

static void leave_on_loop(void *arg)
{
    kap_forwarding_removed(arg);
}

void kap_forwarding_leave(struct kap_forwarding *f)
{
    (void)kap_loop_call(f->opts.loop, leave_on_loop, f);
}

struct clients_call {
    struct kap_forwarding *f;
    bool wait;
};

static void look_for_clients(void *arg)
{
    struct clients_call *c = arg;
    c->wait = !c->f->closed && kap_forwarder_has_clients(c->f->forwarder);
}

void kap_forwarding_refuse(void *forwarding)
{
    struct clients_call c = { .f = forwarding, .wait = true };
    kap_forwarding_leave(c.f);
    for (const int64_t until_ns = now(c.f) + CLIENTS_NS; c.wait && now(c.f) < until_ns;) {
        if (!kap_loop_call(c.f->opts.loop, look_for_clients, &c))
            return;
        if (c.wait)
            kap_sleep(10 * KAP_MS);
    }
}

static void stay_on_loop(void *arg)
{
    struct kap_forwarding *f = arg;
    if (f->closed)
        return;
    kap_forwarder_stay(f->forwarder, now(f));
    forwarding_show(f);
    tick_every(f, TICK_MS);
}

void kap_forwarding_accept(void *forwarding)
{
    struct kap_forwarding *f = forwarding;
    kap_loop_post(f->opts.loop, stay_on_loop, f);
}

void forwarding_members_start(struct kap_forwarding *f)
{
    static const struct kap_forwarder_io io = {
        .write = send_write,
        .status = send_status,
        .answer = answer_client,
        .drop = drop_body,
        .fall_behind = fall_behind,
    };
    struct kap_forwarder_io with = io;
    with.ctx = f;
    f->forwarder = kap_forwarder_new(f->opts.self, kap_random_system_seed() | 1, &with, now(f));
    uv_timer_init(kap_loop_uv(f->opts.loop), &f->timer);
    f->timer.data = f;
    kap_peers_serve_on_loop(f->opts.peers, KAP__RPC__PEER_CALL__KIND__WRITE, on_write, f);
    kap_peers_serve_on_loop(f->opts.peers, KAP__RPC__PEER_CALL__KIND__STEP, on_status, f);
}

void forwarding_members_close(struct kap_forwarding *f)
{
    f->closed = true;
    kap_forwarder_free(KAP_STEAL(f->forwarder));
    uv_close((uv_handle_t *)&f->timer, NULL);
}
