/* The sending side: answers which tasks are here, and sends their states. */
#include "cluster/transfer/handover_impl.h"

#include "base/mem.h"
#include "net/rpc/wire.h"
#include "stream/runtime/point_set.h"

enum { TRANSFERS_MAX = 64, READ_KEYS_MAX = 1 << 17 };

void handover_transfer_free(struct transfer *t)
{
    if (!t)
        return;
    kap_buf_done(&t->bytes);
    kap_free(t->id);
    kap_free(t);
}

void handover_give_expire(struct kap_handover *h, bool all)
{
    const int64_t now = handover_now(h);
    kap_lock(&h->lock);
    struct transfer **const lists[] = { &h->outgoing, &h->incoming };
    for (size_t i = 0; i < KAP_COUNT(lists); i++) {
        for (struct transfer **at = lists[i]; *at;) {
            struct transfer *t = *at;
            if (!all && t->until_ns > now) {
                at = &t->next;
                continue;
            }
            *at = t->next;
            handover_transfer_free(t);
        }
    }
    kap_unlock(&h->lock);
}

/* --- WHO --- */

struct presence handover_presence(struct kap_task_here here, int64_t run_ns, uint64_t graph)
{
    const bool same = (run_ns == 0 || here.run_ns == run_ns) && (graph == 0 || here.graph == graph || here.starts);
    if (same || here.presence == KAP_TASK_SEEKING) /* A member that seeks keeps its checkpoint when the task changes. */
        return (struct presence){ here.presence, here.fills, here.starts };
    /* One of both members has not got a change of the task yet. The caller must not begin with an older state meanwhile. */
    const bool has_state = here.presence == KAP_TASK_PRESENT || here.starts;
    return (struct presence){ .starts = has_state && run_ns && here.run_ns != run_ns };
}

static struct presence presence_for(struct kap_handover *h, const Kap__Rpc__TaskAsk *ask)
{
    return handover_presence(kap_tasks_here(h->tasks, kap_pb_str(ask->id)), ask->run_ns, ask->graph);
}

static enum kap_status who(void *ctx, struct kap_str from, const Kap__Rpc__PeerCall *call, struct kap_arena *arena,
                           Kap__Rpc__PeerAnswer *answer, struct kap_error *err)
{
    struct kap_handover *h = ctx;
    answer->state_ns = atomic_load(&h->state_ns);
    answer->in_step = h->opts.feed.in_step(h->opts.feed.ctx, from);
    answer->running_since_ns = h->opts.feed.first_position(h->opts.feed.ctx);
    answer->tasks = KAP_ARENA_ARRAY(arena, Kap__Rpc__TaskTell *, call->n_tasks + 1);
    for (size_t i = 0; i < call->n_tasks; i++) {
        const Kap__Rpc__TaskAsk *ask = call->tasks[i];
        const struct presence has = h->tasks ? presence_for(h, ask) : (struct presence){ KAP_TASK_SEEKING };
        Kap__Rpc__TaskTell *tell = KAP_ARENA_NEW(arena, Kap__Rpc__TaskTell);
        *tell = (Kap__Rpc__TaskTell)KAP__RPC__TASK_TELL__INIT;
        tell->id = ask->id;
        tell->presence = (uint32_t)has.presence;
        tell->fills = has.fills;
        tell->starts = has.starts;
        /* The position is read from a file. Only a caller that seeks the task needs it, and that one names its graph. */
        if (h->tasks && (has.presence == KAP_TASK_SEEKING || (has.presence == KAP_TASK_ABSENT && ask->graph)))
            tell->saved_ns = kap_tasks_saved_position(h->tasks, kap_pb_str(ask->id));
        answer->tasks[answer->n_tasks++] = tell;
    }
    return KAP_OK;
}

/* --- TAKE --- */

struct transfer *handover_transfer_find(struct transfer *list, struct kap_str peer, uint64_t number)
{
    struct transfer *t = list;
    while (t && !(t->number == number && kap_str_is(peer, t->peer)))
        t = t->next;
    return t;
}

void handover_transfer_unlink(struct transfer **at, const struct transfer *t)
{
    while (*at != t)
        at = &(*at)->next;
    *at = t->next;
}

struct transfer *handover_transfer_new(struct transfer **list, uint64_t number, struct kap_str peer, struct kap_str id)
{
    size_t n = 0;
    for (const struct transfer *t = *list; t; t = t->next)
        n++;
    if (n >= TRANSFERS_MAX)
        return NULL;
    struct transfer *t = KAP_NEW(struct transfer);
    t->number = number;
    t->id = kap_strndup(id.p, id.n);
    memcpy(t->peer, peer.p, KAP_MIN(peer.n, (size_t)KAP_UUID_LEN));
    t->bytes.max = HANDOVER_STATE_BYTES;
    t->next = *list;
    *list = t;
    return t;
}

static enum kap_status transfer_begin(struct kap_handover *h, struct kap_str to, struct kap_str id,
                                      struct kap_buf *bytes, struct transfer_head head, uint64_t *number,
                                      struct kap_error *err)
{
    if (bytes->failed)
        return kap_fail(err, KAP_ELIMIT, "the state of task %.*s is too large to be handed over", KAP_STR_ARG(id));
    kap_lock(&h->lock);
    struct transfer *t = handover_transfer_new(&h->outgoing, ++h->last_transfer, to, id);
    if (t) {
        t->head = head;
        t->until_ns = handover_now(h) + HANDOVER_TRANSFER_NS;
        kap_buf_done(&t->bytes);
        t->bytes = *bytes;
        *bytes = (struct kap_buf){ 0 };
        *number = t->number;
    }
    kap_unlock(&h->lock);
    return t ? KAP_OK : kap_fail(err, KAP_ELIMIT, "too many tasks are handed over at a time");
}

/* Positions mean the same only within a view. */
static enum kap_status check_step(struct kap_handover *h, struct kap_str with, struct kap_error *err)
{
    return h->opts.feed.in_step(h->opts.feed.ctx, with)
               ? KAP_OK
               : kap_fail(err, KAP_ESTATE, "this member is not in step with the caller");
}

/* The state of a task that lags is copied only when its worker has caught up, and the caller may have given up by then. Its further
 * calls must not occupy all threads: the other members would get no answer, and would begin the task with an old state. */
static enum kap_status copy_state(struct kap_handover *h, struct kap_str to, struct kap_str id, struct kap_buf *state,
                                  struct transfer_head *head, struct kap_error *err)
{
    kap_lock(&h->lock);
    struct transfer *t = handover_transfer_find(h->copying, to, 0) ? NULL
                                                                   : handover_transfer_new(&h->copying, 0, to, id);
    kap_unlock(&h->lock);
    if (!t) {
        (void)handover_pass(h, KAP_S); /* The caller logs each failure, and asks again at once. */
        return kap_fail(err, KAP_ELIMIT, "a task of that member lags behind its input");
    }
    const enum kap_status st = kap_engine_take(h->opts.engine, id, state, &head->at, &head->queried_ns, err);
    kap_lock(&h->lock);
    handover_transfer_unlink(&h->copying, t);
    kap_unlock(&h->lock);
    handover_transfer_free(t);
    return st;
}

static enum kap_status begin_giving(struct kap_handover *h, struct kap_str to, const Kap__Rpc__TaskPiece *asked,
                                    uint64_t *number, struct kap_error *err)
{
    const struct kap_str id = kap_pb_str(asked->task->id);
    KAP_AUTO_BUF struct kap_buf state = { .max = HANDOVER_STATE_BYTES };
    /* The worker may not have been sent the latest entries, as it has no task for them. */
    const int64_t position_ns = h->opts.feed.position(h->opts.feed.ctx);
    struct transfer_head head = { 0 };
    if (presence_for(h, asked->task).presence < KAP_TASK_PRESENT)
        return kap_fail(err, KAP_ENOTFOUND, "task %.*s does not run here", KAP_STR_ARG(id));
    KAP_TRY(copy_state(h, to, id, &state, &head, err));
    head.at.position_ns = KAP_MAX(head.at.position_ns, position_ns);
    /* The next outputs of the task come from the other member, and must not overtake these. */
    if (!h->opts.await_events(h->opts.ctx) || !h->opts.feed.await_looped(h->opts.feed.ctx))
        return kap_fail(err, KAP_ETIMEOUT, "the leader has not confirmed the alerts and looped points of this member");
    KAP_TRY(check_step(h, to, err));
    const size_t state_bytes = state.n;
    struct kap_point_set *read = asked->wants_read ? kap_engine_take_read(h->opts.engine, id) : NULL;
    if (read && kap_point_set_len(read) <= READ_KEYS_MAX)
        kap_point_set_write(read, &state);
    kap_point_set_unref(read);
    head.read_bytes = state.n - state_bytes;
    return transfer_begin(h, to, id, &state, head, number, err);
}

static enum kap_status begin_points(struct kap_handover *h, struct kap_str to, const Kap__Rpc__TaskPiece *asked,
                                    uint64_t *number, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf points = { .max = HANDOVER_STATE_BYTES };
    KAP_TRY(h->opts.feed.give(h->opts.feed.ctx, to, kap_pb_str(asked->data), &points, err));
    return transfer_begin(h, to, KAP_STR(""), &points, (struct transfer_head){ 0 }, number, err);
}

static enum kap_status take(void *ctx, struct kap_str from, const Kap__Rpc__PeerCall *call, struct kap_arena *arena,
                            Kap__Rpc__PeerAnswer *answer, struct kap_error *err)
{
    struct kap_handover *h = ctx;
    const Kap__Rpc__TaskPiece *asked = call->piece;
    const bool points = call->kind == KAP__RPC__PEER_CALL__KIND__INPUT;
    if (!h->tasks || !asked || !(asked->task || points))
        return kap_fail(err, KAP_EINVAL, "no task was named");
    uint64_t number = asked->transfer;
    if (number == 0) {
        KAP_TRY(check_step(h, from, err));
        if (!handover_await_position(h, asked->position_ns))
            return kap_fail(err, KAP_ETIMEOUT, "this member is behind the caller");
        KAP_TRY((points ? begin_points : begin_giving)(h, from, asked, &number, err));
        if (!points)
            h->opts.gave_state(h->opts.ctx, kap_pb_str(asked->task->id));
    }
    Kap__Rpc__TaskPiece *piece = KAP_ARENA_NEW(arena, Kap__Rpc__TaskPiece);
    *piece = (Kap__Rpc__TaskPiece)KAP__RPC__TASK_PIECE__INIT;
    kap_lock(&h->lock);
    struct transfer *t = handover_transfer_find(h->outgoing, from, number);
    if (!t || asked->offset > t->bytes.n) {
        kap_unlock(&h->lock);
        return kap_fail(err, KAP_ENOTFOUND, "nothing is handed over under this number");
    }
    const size_t n = KAP_MIN(t->bytes.n - asked->offset, (size_t)HANDOVER_PIECE_BYTES);
    piece->transfer = number;
    piece->offset = asked->offset;
    piece->size = t->bytes.n;
    piece->read_bytes = t->head.read_bytes;
    piece->queried_ns = t->head.queried_ns;
    piece->position_ns = t->head.at.position_ns;
    piece->clock_ns = t->head.at.clock_ns;
    piece->data = kap_pb(kap_arena_str(arena, kap_strn(t->bytes.p ? t->bytes.p + asked->offset : "", n)));
    t->until_ns = handover_now(h) + HANDOVER_TRANSFER_NS;
    if (asked->offset + n == t->bytes.n) {
        handover_transfer_unlink(&h->outgoing, t);
        handover_transfer_free(t);
        h->stats.given += !points;
    }
    kap_unlock(&h->lock);
    answer->piece = piece;
    return KAP_OK;
}

void handover_give_serve(struct kap_handover *h)
{
    kap_peers_serve(h->opts.peers, KAP__RPC__PEER_CALL__KIND__WHO, who, h);
    kap_peers_serve(h->opts.peers, KAP__RPC__PEER_CALL__KIND__TAKE, take, h);
    kap_peers_serve(h->opts.peers, KAP__RPC__PEER_CALL__KIND__INPUT, take, h);
}
