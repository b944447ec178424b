#include "api/v1/proxy_rpc.h"

#include "api/v1/fan_out.h"
#include "api/v1/peer_call.h"
#include "base/duration.h"
#include "base/mem.h"
#include "base/pool.h"
#include "base/random.h"
#include "base/thread.h"
#include "net/rpc/wire.h"
#include "tasks/task.h"

#include <stdlib.h>

#define CALL_NS (10 * KAP_S)
#define AGAIN_NS (20 * KAP_MS) /* until a piece is sent again whose client was not ready for it */
enum { STREAMS_MAX = 64, WAITING_BYTES = 1 << 20 };

struct followed { /* a stream of another member, for a client here */
    struct followed *next;
    struct kap_proxy *p;
    uint64_t number;
    kap_uuid member;
    struct kap_request *rq;
    struct kap_buf waiting;
    size_t sent;
    bool ended;
};

struct given { /* a stream of this member, for another member */
    struct kap_proxy *p;
    kap_uuid to;
    uint64_t number;
    struct kap_request *rq;
};

struct kap_proxy {
    struct kap_peers *peers;
    struct kap_transfer *state_transfer;
    struct kap_httpd *httpd;
    struct kap_tasks *tasks;
    kap_mutex lock; /* of what follows */
    pthread_cond_t fewer;
    struct followed *followed;
    size_t nfollowed, ngiven, nanswering;
    bool stopping;
};

/* --- the side of the client --- */

static struct followed *find_followed(struct kap_proxy *p, uint64_t number, struct kap_str member)
{
    struct followed *f = p->followed;
    while (f && !(f->number == number && kap_str_is(member, f->member)))
        f = f->next;
    return f;
}

static int64_t read_followed(void *ctx, uint64_t offset, char *buf, size_t max)
{
    struct followed *f = ctx;
    kap_lock(&f->p->lock);
    const size_t n = KAP_MIN(f->waiting.n - f->sent, max);
    if (n > 0)
        memcpy(buf, f->waiting.p + f->sent, n);
    f->sent += n;
    if (f->sent == f->waiting.n) {
        kap_buf_reset(&f->waiting);
        f->sent = 0;
    }
    const bool ended = f->ended && n == 0;
    kap_unlock(&f->p->lock);
    return ended ? -1 : (int64_t)n;
}

/* Off the list under the lock, so that no piece wakes a request that is gone. */
static void done_followed(void *ctx)
{
    struct followed *f = ctx;
    struct kap_proxy *p = f->p;
    kap_lock(&p->lock);
    struct followed **at = &p->followed;
    while (*at != f)
        at = &(*at)->next;
    *at = f->next;
    p->nfollowed--;
    pthread_cond_broadcast(&p->fewer);
    kap_unlock(&p->lock);
    kap_buf_done(&f->waiting);
    kap_free(f);
}

static struct followed *follow(struct kap_proxy *p, const char *member, struct kap_request *rq)
{
    struct followed *f = KAP_NEW(struct followed);
    *f = (struct followed){ .p = p, .number = kap_random_system_seed() | 1, .rq = rq };
    memcpy(f->member, member, sizeof f->member);
    kap_lock(&p->lock);
    const bool room = p->nfollowed < STREAMS_MAX && !p->stopping;
    if (room) {
        f->next = p->followed;
        p->followed = f;
        p->nfollowed++;
    }
    kap_unlock(&p->lock);
    if (room)
        return f;
    kap_free(f);
    return NULL;
}

static enum kap_status on_piece(void *ctx, struct kap_str from, const Kap__Rpc__PeerCall *call, struct kap_arena *arena,
                                Kap__Rpc__PeerAnswer *answer, struct kap_error *err)
{
    struct kap_proxy *p = ctx;
    const Kap__Rpc__HttpPiece *piece = call->http_piece;
    kap_lock(&p->lock);
    struct followed *f = piece ? find_followed(p, piece->stream, from) : NULL;
    const bool room = f && f->waiting.n - f->sent < WAITING_BYTES;
    if (room)
        kap_buf_add(&f->waiting, kap_pb_str(piece->data));
    if (f) {
        f->ended = f->ended || piece->last;
        kap_stream_wake(f->rq);
    }
    kap_unlock(&p->lock);
    if (!f)
        return kap_fail(err, KAP_ENOTFOUND, "the reader has closed the connection");
    return room ? KAP_OK : kap_fail(err, KAP_ELIMIT, "the reader is behind");
}

void kap_proxy_members_changed(struct kap_proxy *p)
{
    struct kap_peer peers[KAP_MEMBERS_MAX];
    const size_t n = kap_peers_list(p->peers, peers, KAP_COUNT(peers));
    kap_lock(&p->lock);
    for (struct followed *f = p->followed; f; f = f->next) {
        bool there = false;
        for (size_t i = 0; i < n; i++)
            there = there || (peers[i].linked && strcmp(peers[i].id, f->member) == 0);
        if (there || f->ended)
            continue;
        f->ended = true;
        kap_stream_wake(f->rq);
    }
    kap_unlock(&p->lock);
}

static void take_answer(const Kap__Rpc__HttpAnswer *from, struct followed *f, struct kap_api_response *ret)
{
    ret->status = (int)from->status;
    const size_t n = KAP_MIN(from->content_type.len, sizeof ret->content_type - 1);
    if (n > 0)
        memcpy(ret->content_type, from->content_type.data, n);
    kap_buf_add(&ret->body, kap_pb_str(from->body));
    ret->streams = from->streams && f;
    if (ret->streams)
        ret->stream = (struct kap_stream){ .ctx = f, .size = UINT64_MAX, .read = read_followed, .done = done_followed };
}

/* `f`: where the pieces of an endless answer go; NULL: none are wanted. */
static struct kap_peer_request *begin_call(struct kap_proxy *p, const char *member, const struct kap_peer_call *c,
                                           const struct followed *f)
{
    Kap__Rpc__PeerCall call = KAP__RPC__PEER_CALL__INIT;
    Kap__Rpc__HttpCall http = KAP__RPC__HTTP_CALL__INIT;
    call.kind = KAP__RPC__PEER_CALL__KIND__HTTP;
    call.http = &http;
    http.method = kap_pb(c->method);
    http.target = kap_pb(c->target);
    http.body = kap_pb(c->body);
    http.accept = kap_pb(c->accept);
    http.stream = f ? f->number : 0;
    return kap_peers_begin(p->peers, member, &call, CALL_NS);
}

static enum kap_status end_call(struct kap_peer_request *asking, const char *member, struct followed *f,
                                struct kap_api_response *ret, struct kap_error *err)
{
    Kap__Rpc__PeerAnswer *answer;
    KAP_TRY(kap_peers_end(asking, &answer, err));
    const bool has_http = answer->http != NULL;
    if (has_http)
        take_answer(answer->http, f, ret);
    kap__rpc__peer_answer__free_unpacked(answer, NULL);
    return has_http ? KAP_OK : kap_fail(err, KAP_EIO, "member %s did not answer the request", member);
}

enum kap_status kap_proxy_call_member(struct kap_proxy *p, const char *member, struct kap_request *rq,
                                      struct kap_api_response *ret, struct kap_error *err)
{
    const char *accept = kap_request_header(rq, "Accept");
    const struct kap_peer_call call = { kap_str(kap_request_method(rq)), kap_str(kap_request_target(rq)),
                                        kap_request_body(rq), kap_str(accept ? accept : "") };
    struct followed *f = follow(p, member, rq);
    const enum kap_status st = end_call(begin_call(p, member, &call, f), member, f, ret, err);
    if (f && !ret->streams)
        done_followed(f);
    return st;
}

void kap_proxy_ask_members(struct kap_proxy *p, const struct kap_peer_call *call, struct kap_member_responses *ret)
{
    kap_uuid members[KAP_MEMBERS_MAX];
    struct kap_peer_request *askings[KAP_MEMBERS_MAX];
    const size_t n = kap_peers_list_reachable(p->peers, members, KAP_MEMBERS_MAX);
    *ret = (struct kap_member_responses){ KAP_ARRAY(struct kap_member_response, n + 1), n };
    for (size_t i = 0; i < n; i++)
        askings[i] = begin_call(p, members[i], call, NULL);
    for (size_t i = 0; i < n; i++) {
        struct kap_api_response a = { 0 };
        (void)end_call(askings[i], members[i], NULL, &a, &ret->v[i].err);
        memcpy(ret->v[i].member, members[i], sizeof members[i]);
        ret->v[i].status = a.status;
        ret->v[i].body = a.body;
    }
}

bool kap_proxy_find_replica(struct kap_proxy *p, struct kap_str task, kap_uuid ret_member)
{
    const int64_t run_ns = kap_tasks_enabled_run(p->tasks, task);
    kap_peers_meet(p->peers);
    return run_ns != 0 && kap_transfer_who_runs(p->state_transfer, task, run_ns, ret_member);
}

size_t kap_proxy_list_remote_tasks(struct kap_proxy *p, struct kap_arena *arena, struct kap_str **ret)
{
    kap_peers_meet(p->peers);
    return kap_transfer_elsewhere(p->state_transfer, arena, ret);
}

/* --- the side that answers --- */

static enum kap_status send_piece(struct given *g, struct kap_str data, bool last)
{
    Kap__Rpc__PeerCall call = KAP__RPC__PEER_CALL__INIT;
    Kap__Rpc__HttpPiece piece = KAP__RPC__HTTP_PIECE__INIT;
    Kap__Rpc__PeerAnswer *answer;
    struct kap_error err;
    call.kind = KAP__RPC__PEER_CALL__KIND__HTTP_PIECE;
    call.http_piece = &piece;
    piece.stream = g->number;
    piece.data = kap_pb(data);
    piece.last = last;
    KAP_TRY(kap_peers_call(g->p->peers, g->to, &call, CALL_NS, &answer, &err));
    kap__rpc__peer_answer__free_unpacked(answer, NULL);
    return KAP_OK;
}

/* It waits for a slow client, as the result of a backtest is of no use with a gap. */
static bool give_piece(void *ctx, struct kap_str data)
{
    struct given *g = ctx;
    for (;; kap_sleep(AGAIN_NS)) {
        kap_lock(&g->p->lock);
        const bool go_on = !g->p->stopping;
        kap_unlock(&g->p->lock);
        const enum kap_status st = go_on ? send_piece(g, data, false) : KAP_ESTATE;
        if (st != KAP_ELIMIT)
            return st == KAP_OK;
    }
}

static void give_up(struct given *g)
{
    struct kap_proxy *p = g->p;
    kap_inner_end(g->rq);
    kap_free(g);
    kap_lock(&p->lock);
    p->ngiven--;
    pthread_cond_broadcast(&p->fewer);
    kap_unlock(&p->lock);
}

static void give(void *arg)
{
    struct given *g = arg;
    kap_inner_pump(g->rq, give_piece, g);
    (void)send_piece(g, KAP_STR(""), true);
    give_up(g);
}

/* The request is the new thread's, or ended here. */
static bool start_giving(struct kap_proxy *p, struct kap_str to, uint64_t number, struct kap_request *rq)
{
    struct given *g = KAP_NEW(struct given);
    *g = (struct given){ .p = p, .number = number, .rq = rq };
    memcpy(g->to, to.p, KAP_MIN(to.n, (size_t)KAP_UUID_LEN));
    kap_lock(&p->lock);
    const bool room = p->ngiven < STREAMS_MAX && !p->stopping && number != 0;
    p->ngiven++;
    kap_unlock(&p->lock);
    if (room && kap_run_in_background("peer stream", give, g))
        return true;
    give_up(g);
    return false;
}

static bool begin_answer(struct kap_proxy *p)
{
    kap_lock(&p->lock);
    const bool go_on = p->httpd && !p->stopping;
    p->nanswering += go_on;
    kap_unlock(&p->lock);
    return go_on;
}

static void end_answer(struct kap_proxy *p)
{
    kap_lock(&p->lock);
    p->nanswering--;
    pthread_cond_broadcast(&p->fewer);
    kap_unlock(&p->lock);
}

static enum kap_status answer_http(void *ctx, struct kap_str from, const Kap__Rpc__PeerCall *call,
                                   struct kap_arena *arena, Kap__Rpc__PeerAnswer *answer, struct kap_error *err)
{
    struct kap_proxy *p = ctx;
    const struct kap_peer_call inner = { .method = kap_pb_str(call->http->method),
                                         .target = kap_pb_str(call->http->target),
                                         .body = kap_pb_str(call->http->body),
                                         .accept = kap_pb_str(call->http->accept) };
    struct kap_request *rq = kap_inner_begin(p->httpd, &inner);
    Kap__Rpc__HttpAnswer *http = KAP_ARENA_NEW(arena, Kap__Rpc__HttpAnswer);
    *http = (Kap__Rpc__HttpAnswer)KAP__RPC__HTTP_ANSWER__INIT;
    http->status = (uint32_t)kap_inner_status(rq);
    http->content_type = kap_pb(kap_arena_str(arena, kap_str(kap_inner_content_type(rq))));
    answer->http = http;
    if (kap_inner_streams(rq)) {
        http->streams = true;
        return start_giving(p, from, call->http->stream, rq) ? KAP_OK : kap_fail(err, KAP_ELIMIT, "too many streams");
    }
    http->body = kap_pb(kap_arena_str(arena, kap_inner_body(rq)));
    kap_inner_end(rq);
    return KAP_OK;
}

static enum kap_status on_http(void *ctx, struct kap_str from, const Kap__Rpc__PeerCall *call, struct kap_arena *arena,
                               Kap__Rpc__PeerAnswer *answer, struct kap_error *err)
{
    if (!call->http || !begin_answer(ctx))
        return kap_fail(err, KAP_ESTATE, "not ready for requests");
    const enum kap_status st = answer_http(ctx, from, call, arena, answer, err);
    end_answer(ctx);
    return st;
}

/* --- life --- */

struct kap_proxy *kap_proxy_new(struct kap_peers *peers, struct kap_transfer *state_transfer)
{
    struct kap_proxy *p = KAP_NEW(struct kap_proxy);
    p->peers = peers;
    p->state_transfer = state_transfer;
    kap_mutex_init(&p->lock, "api/v1/proxy_rpc");
    pthread_cond_init(&p->fewer, NULL);
    kap_peers_serve(peers, KAP__RPC__PEER_CALL__KIND__HTTP, on_http, p);
    kap_peers_serve(peers, KAP__RPC__PEER_CALL__KIND__HTTP_PIECE, on_piece, p);
    return p;
}

void kap_proxy_attach(struct kap_proxy *p, struct kap_httpd *httpd, struct kap_tasks *tasks)
{
    p->tasks = tasks;
    p->httpd = httpd;
}

void kap_proxy_stop(struct kap_proxy *p)
{
    kap_lock(&p->lock);
    p->stopping = true;
    for (struct followed *f = p->followed; f; f = f->next) {
        f->ended = true;
        kap_stream_wake(f->rq);
    }
    while (p->ngiven + p->nanswering > 0)
        kap_cond_wait(&p->fewer, &p->lock);
    kap_unlock(&p->lock);
}

void kap_proxy_free(struct kap_proxy *p)
{
    if (!p)
        return;
    kap_mutex_destroy(&p->lock);
    pthread_cond_destroy(&p->fewer);
    kap_free(p);
}
