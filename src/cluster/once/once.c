#include "cluster/once/once.h"

#include "base/duration.h"
#include "base/mem.h"
#include "base/timeouts.h"
#include "base/thread.h"
#include "protocol/claims/claims.h"
#include "cluster/once/once_results.h"

#define LOOK_NS (250 * KAP_MS) /* the coordinator is asked again, in case the replica that does the work is gone */
#define LEADER_NS (2 * KAP_S)  /* a leader that is out of reach may do the work in this time */
enum { PIECE_BYTES = 1 << 20 };
#define UNSHARED UINT64_MAX /* size of data that is too large to share */

struct kap_once_service {
    struct kap_once_service_options opts;
    kap_mutex lock; /* all below */
    pthread_cond_t news;
    struct kap_claims *claims;
    struct kap_once_results *results;
};

struct work { /* under way */
    struct kap_once_service *s;
    const struct kap_once_work *w;
    uint64_t key;
    int64_t began_ns;
};

static int64_t now(const struct kap_once_service *s)
{
    return kap_clock_mono(s->opts.clock);
}

/* --- the other members --- */

static bool is_reached(const struct kap_once_service *s, const char *member)
{
    struct kap_peer peers[KAP_MEMBERS_MAX];
    const size_t n = kap_peers_list(s->opts.peers, peers, KAP_COUNT(peers));
    for (size_t i = 0; i < n; i++)
        if (strcmp(peers[i].id, member) == 0)
            return peers[i].lives && peers[i].linked;
    return false;
}

static bool is_self(const struct kap_once_service *s, const char *member)
{
    return strcmp(member, s->opts.self) == 0;
}

static bool lives(void *ctx, const char *member)
{
    return is_self(ctx, member) || is_reached(ctx, member);
}

static bool is_alone(const struct kap_once_service *s)
{
    struct kap_peer any;
    return kap_peers_list(s->opts.peers, &any, 1) == 0;
}

bool kap_once_service_is_first(struct kap_once_service *s, struct kap_str name)
{
    uint32_t order[KAP_MEMBERS_MAX];
    const struct kap_placement p = kap_cluster_placement(s->opts.cluster);
    const size_t n = kap_placement_rank(&p, name, order);
    for (size_t i = 0; i < n; i++)
        if (lives(s, p.members[order[i]]))
            return is_self(s, p.members[order[i]]);
    return true;
}

/* --- claims --- */

static enum kap_claim ask_here(const struct work *w, struct kap_claim_result *ret)
{
    struct kap_once_service *s = w->s;
    kap_lock(&s->lock);
    const enum kap_claim claim = kap_claims_ask(s->claims, w->key, s->opts.self, w->w->most_ns, now(s), ret);
    kap_unlock(&s->lock);
    return claim;
}

static void read_result(const Kap__Rpc__Claim *c, struct kap_claim_result *ret)
{
    *ret = (struct kap_claim_result){ .code = c->code, .size = c->size };
    if (c->owner.len)
        memcpy(ret->owner, c->owner.data, KAP_MIN(c->owner.len, (size_t)KAP_UUID_LEN));
}

static enum kap_claim ask_member(const struct work *w, const char *member, Kap__Rpc__Claim__What what,
                                 struct kap_claim_result *ret)
{
    Kap__Rpc__Claim claim = KAP__RPC__CLAIM__INIT;
    Kap__Rpc__PeerCall call = KAP__RPC__PEER_CALL__INIT;
    Kap__Rpc__PeerAnswer *answer = NULL;
    struct kap_error err;
    claim.what = what;
    claim.key = w->key;
    claim.most_ms = (uint64_t)(w->w->most_ns / KAP_MS);
    call.kind = KAP__RPC__PEER_CALL__KIND__CLAIM;
    call.claim = &claim;
    const enum kap_status st = kap_peers_call(w->s->opts.peers, member, &call, KAP_ONCE_CALL_NS, &answer, &err);
    enum kap_claim claimed = KAP_CLAIM_TAKEN; /* without an answer it asks again */
    if (st == KAP_OK && answer->claim && answer->claim->answer <= KAP_CLAIM_DONE) {
        claimed = answer->claim->answer;
        read_result(answer->claim, ret);
    }
    if (answer)
        kap__rpc__peer_answer__free_unpacked(answer, NULL);
    return claimed;
}

static bool is_known(const struct work *w, struct kap_claim_result *ret)
{
    kap_lock(&w->s->lock);
    const bool known = kap_claims_find(w->s->claims, w->key, ret);
    kap_unlock(&w->s->lock);
    return known;
}

static bool find_elsewhere(const struct work *w, struct kap_claim_result *ret)
{
    struct kap_peer peers[KAP_MEMBERS_MAX];
    const size_t n = kap_peers_list(w->s->opts.peers, peers, KAP_COUNT(peers));
    for (size_t i = 0; i < n; i++)
        if (peers[i].lives && peers[i].linked &&
            ask_member(w, peers[i].id, KAP__RPC__CLAIM__WHAT__FIND, ret) == KAP_CLAIM_DONE)
            return true;
    return false;
}

/* A leader that this member does not reach may still grant the work to another replica. Its result arrives at the members in
 * between. */
static bool awaits_leader(const struct work *w)
{
    const struct kap_placement p = kap_cluster_placement(w->s->opts.cluster);
    return kap_placement_copies(&p) > 1 && now(w->s) - w->began_ns < LEADER_NS;
}

static enum kap_claim ask(const struct work *w, struct kap_claim_result *ret)
{
    kap_uuid member;
    bool leads;
    if (is_known(w, ret))
        return KAP_CLAIM_DONE;
    if (!w->s->opts.coordinator(w->s->opts.ctx, member, &leads))
        return KAP_CLAIM_TAKEN;
    if (!leads && find_elsewhere(w, ret))
        return KAP_CLAIM_DONE;
    if (!leads && awaits_leader(w))
        return KAP_CLAIM_TAKEN;
    return is_self(w->s, member) ? ask_here(w, ret) : ask_member(w, member, KAP__RPC__CLAIM__WHAT__ASK, ret);
}

static void wait_for_results(const struct work *w)
{
    struct kap_once_service *s = w->s;
    struct kap_claim_result result;
    kap_lock(&s->lock);
    if (!kap_claims_find(s->claims, w->key, &result))
        kap_cond_wait_for(&s->news, &s->lock, LOOK_NS);
    kap_unlock(&s->lock);
}

/* --- the end of work that was done here --- */

struct report { /* on the loop */
    struct kap_once_service *s;
    Kap__Rpc__Claim claim;
};

static void send_to_all(const struct kap_once_service *s, Kap__Rpc__Claim *claim)
{
    struct kap_peer peers[KAP_MEMBERS_MAX];
    Kap__Rpc__PeerCall call = KAP__RPC__PEER_CALL__INIT;
    call.kind = KAP__RPC__PEER_CALL__KIND__CLAIM;
    call.claim = claim;
    const size_t n = kap_peers_list(s->opts.peers, peers, KAP_COUNT(peers));
    for (size_t i = 0; i < n; i++)
        if (peers[i].lives && peers[i].linked)
            kap_peers_send(s->opts.peers, peers[i].id, &call, KAP_ONCE_CALL_NS);
}

/* All members keep the result, since each may become the coordinator, or take over the task and repeat its last points. */
static void report_members(void *arg)
{
    struct report *r = arg;
    send_to_all(r->s, &r->claim);
    kap_free(r);
}

static void report(const struct work *w, Kap__Rpc__Claim__What what, const struct kap_claim_result *result)
{
    struct report *r = KAP_NEW(struct report);
    r->s = w->s;
    kap__rpc__claim__init(&r->claim);
    r->claim.what = what;
    r->claim.key = w->key;
    r->claim.code = result->code;
    r->claim.size = result->size;
    kap_loop_post(w->s->opts.loop, report_members, r);
}

static void keep_result(const struct work *w, struct kap_once_result *r, struct kap_claim_result *known)
{
    struct kap_once_service *s = w->s;
    known->code = r->code;
    known->size = r->data.failed ? UNSHARED : r->data.n;
    memcpy(known->owner, s->opts.self, sizeof known->owner);
    kap_lock(&s->lock);
    kap_claims_done(s->claims, w->key, known, now(s));
    if (r->data.n && !r->data.failed)
        kap_once_results_put(s->results, w->key, &r->data, now(s));
    pthread_cond_broadcast(&s->news);
    kap_unlock(&s->lock);
}

static void give_back(const struct work *w)
{
    struct kap_once_service *s = w->s;
    kap_lock(&s->lock);
    kap_claims_release(s->claims, w->key, s->opts.self);
    pthread_cond_broadcast(&s->news);
    kap_unlock(&s->lock);
}

static enum kap_once_end do_it(const struct work *w)
{
    struct kap_once_result r = { .data.max = KAP_ONCE_BYTES };
    struct kap_claim_result known = { 0 };
    const bool done = w->w->run(w->w->ctx, &r);
    if (done)
        keep_result(w, &r, &known);
    else
        give_back(w);
    report(w, done ? KAP__RPC__CLAIM__WHAT__DONE : KAP__RPC__CLAIM__WHAT__FAIL, &known);
    kap_buf_done(&r.data);
    return KAP_ONCE_RAN;
}

/* --- the result of another replica --- */

static bool read_piece(const struct work *w, const char *owner, struct kap_buf *out)
{
    Kap__Rpc__Claim claim = KAP__RPC__CLAIM__INIT;
    Kap__Rpc__PeerCall call = KAP__RPC__PEER_CALL__INIT;
    Kap__Rpc__PeerAnswer *answer = NULL;
    struct kap_error err;
    const size_t before = out->n;
    claim.what = KAP__RPC__CLAIM__WHAT__READ;
    claim.key = w->key;
    claim.offset = out->n;
    call.kind = KAP__RPC__PEER_CALL__KIND__CLAIM;
    call.claim = &claim;
    if (kap_peers_call(w->s->opts.peers, owner, &call, KAP_ONCE_CALL_NS, &answer, &err) != KAP_OK)
        return false;
    if (answer->claim)
        kap_buf_addn(out, answer->claim->data.data, answer->claim->data.len);
    kap__rpc__peer_answer__free_unpacked(answer, NULL);
    return out->n > before;
}

static bool take_result(const struct work *w, const struct kap_claim_result *known, struct kap_once_result *ret)
{
    *ret = (struct kap_once_result){ .code = known->code };
    if (known->size == UNSHARED)
        return false;
    while (ret->data.n < known->size)
        if (!read_piece(w, known->owner, &ret->data)) {
            kap_buf_done(&ret->data);
            return false;
        }
    return true;
}

/* --- public --- */

static uint64_t next_key(struct kap_once_service *s, const struct kap_once_work *w)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    kap_buf_add(&b, w->task);
    kap_buf_addc(&b, '\0');
    kap_buf_add(&b, w->name);
    kap_lock(&s->lock);
    const uint64_t key = kap_claims_next(s->claims, kap_str_hash(kap_buf_str(&b)), now(s));
    kap_unlock(&s->lock);
    return key;
}

static enum kap_once_end run_once(void *ctx, const struct kap_once_work *work, struct kap_once_result *ret)
{
    struct kap_once_service *s = ctx;
    struct kap_claim_result known;
    if (is_alone(s)) {
        (void)work->run(work->ctx, NULL);
        return KAP_ONCE_RAN;
    }
    const struct work w = { s, work, next_key(s, work), now(s) };
    while (!work->cancel || !atomic_load(work->cancel)) {
        const enum kap_claim claim = ask(&w, &known);
        if (claim == KAP_CLAIM_GRANTED || (claim == KAP_CLAIM_DONE && !take_result(&w, &known, ret)))
            return do_it(&w);
        if (claim == KAP_CLAIM_DONE)
            return KAP_ONCE_KNOWN;
        wait_for_results(&w);
    }
    return KAP_ONCE_CANCELLED;
}

struct kap_once kap_once_service_api(struct kap_once_service *s)
{
    return (struct kap_once){ s, run_once };
}

/* --- calls of other members, on the loop --- */

static enum kap_claim grant(struct kap_once_service *s, const Kap__Rpc__Claim *c, const char *to,
                            struct kap_claim_result *result)
{
    const int64_t most_ns = (int64_t)KAP_MIN(c->most_ms, (uint64_t)(KAP_CLAIMS_NS / KAP_MS)) * KAP_MS;
    return kap_claims_ask(s->claims, c->key, to, most_ns, now(s), result);
}

/* The next coordinator must not grant the work again while it is in progress. */
static void announce_grant(const struct kap_once_service *s, const Kap__Rpc__Claim *c, const char *to)
{
    Kap__Rpc__Claim granted = *c;
    granted.what = KAP__RPC__CLAIM__WHAT__GRANTED;
    granted.owner = (ProtobufCBinaryData){ KAP_UUID_LEN, (uint8_t *)(uintptr_t)to };
    send_to_all(s, &granted);
}

static void serve_ask(struct kap_once_service *s, const Kap__Rpc__Claim *c, const char *from, Kap__Rpc__Claim *ret,
                      struct kap_claim_result *result)
{
    if (c->what == KAP__RPC__CLAIM__WHAT__FIND)
        ret->answer = kap_claims_find(s->claims, c->key, result) ? KAP_CLAIM_DONE : KAP_CLAIM_TAKEN;
    else
        ret->answer = grant(s, c, from, result);
    if (ret->answer != KAP_CLAIM_DONE)
        return;
    ret->code = result->code;
    ret->size = result->size;
    ret->owner.data = (uint8_t *)result->owner;
    ret->owner.len = KAP_UUID_LEN;
}

static void serve_read(const struct kap_once_service *s, const Kap__Rpc__Claim *c, Kap__Rpc__Claim *ret)
{
    const struct kap_str piece = kap_once_results_read(s->results, c->key, c->offset, PIECE_BYTES);
    ret->data.data = (uint8_t *)(uintptr_t)piece.p;
    ret->data.len = piece.n;
}

static void serve(struct kap_once_service *s, const Kap__Rpc__Claim *c, const char *from, Kap__Rpc__Claim *ret,
                  struct kap_claim_result *result)
{
    switch (c->what) {
    case KAP__RPC__CLAIM__WHAT__READ: serve_read(s, c, ret); return;
    case KAP__RPC__CLAIM__WHAT__FIND:
    case KAP__RPC__CLAIM__WHAT__ASK: serve_ask(s, c, from, ret, result); return;
    case KAP__RPC__CLAIM__WHAT__GRANTED: {
        struct kap_claim_result granted;
        read_result(c, &granted);
        (void)grant(s, c, granted.owner, result);
        return;
    }
    case KAP__RPC__CLAIM__WHAT__DONE:
        *result = (struct kap_claim_result){ .code = c->code, .size = c->size };
        memcpy(result->owner, from, sizeof result->owner);
        kap_claims_done(s->claims, c->key, result, now(s));
        break;
    default: kap_claims_release(s->claims, c->key, from); break;
    }
    pthread_cond_broadcast(&s->news);
}

static bool is_in_view(const struct kap_once_service *s)
{
    kap_uuid coordinator;
    bool leads;
    return s->opts.coordinator(s->opts.ctx, coordinator, &leads);
}

static void on_claim(void *ctx, struct kap_str from, Kap__Rpc__PeerCall *call, uint64_t number)
{
    struct kap_once_service *s = ctx;
    Kap__Rpc__Claim claim = KAP__RPC__CLAIM__INIT;
    Kap__Rpc__PeerAnswer answer = KAP__RPC__PEER_ANSWER__INIT;
    struct kap_claim_result result;
    kap_uuid member = "";
    memcpy(member, from.p, KAP_MIN(from.n, (size_t)KAP_UUID_LEN));
    answer.claim = &claim;
    const bool asks = call->claim && call->claim->what == KAP__RPC__CLAIM__WHAT__ASK;
    if (asks && !is_in_view(s)) /* This member has handed over the lead, and the caller does not know that yet. */
        call->claim->what = KAP__RPC__CLAIM__WHAT__FIND;
    kap_lock(&s->lock);
    kap_once_results_expire(s->results, now(s));
    if (call->claim)
        serve(s, call->claim, member, &claim, &result);
    kap_peers_reply_with(s->opts.peers, number, &answer);
    kap_unlock(&s->lock);
    if (asks && claim.answer == KAP_CLAIM_GRANTED)
        announce_grant(s, call->claim, member);
    kap__rpc__peer_call__free_unpacked(call, NULL);
}

/* --- life --- */

struct kap_once_service *kap_once_service_new(const struct kap_once_service_options *opts)
{
    struct kap_once_service *s = KAP_NEW(struct kap_once_service);
    s->opts = *opts;
    s->claims = kap_claims_new(&(struct kap_claims_options){ lives, s });
    s->results = kap_once_results_new();
    kap_mutex_init(&s->lock, "once/once");
    pthread_cond_init(&s->news, NULL);
    kap_peers_serve_on_loop(opts->peers, KAP__RPC__PEER_CALL__KIND__CLAIM, on_claim, s);
    return s;
}

void kap_once_service_free(struct kap_once_service *s)
{
    if (!s)
        return;
    kap_claims_free(s->claims);
    kap_once_results_free(s->results);
    pthread_cond_destroy(&s->news);
    kap_mutex_destroy(&s->lock);
    kap_free(s);
}
