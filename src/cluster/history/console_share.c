#include "cluster/history/console_share.h"

#include "base/duration.h"
#include "base/mem.h"
#include "base/thread.h"
#include "alerts/incidents/incidents.h"
#include "net/rpc/wire.h"

#include <stdatomic.h>

enum { GATHER_MS = 250, AT_ONCE = 5000, WAITING_MAX = 100000 };
#define CALL_NS (10 * KAP_S)

struct list {
    struct kap_arena *arena;
    ProtobufCBinaryData *v; /* problems in binary form */
    size_t n, cap;
};

struct kap_console_share {
    struct kap_loop *loop;
    struct kap_peers *peers;
    _Atomic(struct kap_incidents *) incidents; /* NULL: not set yet */
    uv_timer_t timer;
    bool closed;
    kap_uuid linked[KAP_MEMBERS_MAX]; /* used by the loop only, like the two members above */
    size_t nlinked;
    atomic_bool has_listeners; /* there are other members; a new member gets all problems */
    kap_mutex lock;            /* for all below */
    pthread_cond_t ended;
    struct list waiting;
    bool posted, repeats;
};

/* --- sending --- */

static void send_some(struct kap_console_share *s, ProtobufCBinaryData *v, size_t n)
{
    Kap__Rpc__PeerCall call = KAP__RPC__PEER_CALL__INIT;
    Kap__Rpc__AlertNews news = KAP__RPC__ALERT_NEWS__INIT;
    call.kind = KAP__RPC__PEER_CALL__KIND__ALERTS;
    call.alerts = &news;
    news.problems = v;
    news.n_problems = n;
    for (size_t i = 0; i < s->nlinked; i++)
        kap_peers_send(s->peers, s->linked[i], &call, CALL_NS);
}

static void on_timer(uv_timer_t *timer)
{
    struct kap_console_share *s = timer->data;
    kap_lock(&s->lock);
    struct list all = s->waiting;
    s->waiting = (struct list){ 0 };
    s->posted = false;
    kap_unlock(&s->lock);
    for (size_t i = 0; i < all.n; i += AT_ONCE)
        send_some(s, all.v + i, KAP_MIN(all.n - i, (size_t)AT_ONCE));
    kap_arena_free(all.arena);
    kap_free(all.v);
}

static void begin_to_gather(void *arg)
{
    struct kap_console_share *s = arg;
    if (!s->closed)
        uv_timer_start(&s->timer, on_timer, GATHER_MS, 0);
}

void kap_console_share_problem(struct kap_console_share *s, struct kap_str packed)
{
    struct list *l = &s->waiting;
    if (!atomic_load(&s->has_listeners))
        return;
    kap_lock(&s->lock);
    if (!l->arena)
        l->arena = kap_arena_new();
    KAP_GROW(l->v, l->cap, l->n + 1);
    if (l->n < WAITING_MAX)
        l->v[l->n++] = kap_pb(kap_arena_str(l->arena, packed));
    if (!s->posted)
        kap_loop_post(s->loop, begin_to_gather, s);
    s->posted = true;
    kap_unlock(&s->lock);
}

/* --- sending all problems to a new or returning member --- */

static void repeat_problems(struct kap_console_share *s)
{
    KAP_AUTO_BUF struct kap_buf packed = { 0 };
    struct kap_incidents *incidents = atomic_load(&s->incidents);
    size_t n;
    if (!incidents)
        return;
    kap_incidents_lock(incidents);
    const struct kap_incident *const *all = kap_incidents_all(incidents, &n);
    for (size_t i = 0; i < n; i++) {
        for (const struct kap_problem *p = all[i]->first; p; p = p->next) {
            kap_buf_reset(&packed);
            kap_problem_pack(p, &packed);
            kap_console_share_problem(s, kap_buf_str(&packed));
        }
    }
    kap_incidents_unlock(incidents);
}

/* Reading the incidents may block, so this runs on a thread of its own and not on the loop. */
static void *repeat_all(void *arg)
{
    struct kap_console_share *s = arg;
    repeat_problems(s);
    kap_lock(&s->lock);
    s->repeats = false;
    pthread_cond_broadcast(&s->ended);
    kap_unlock(&s->lock);
    return NULL;
}

static bool was_linked(const struct kap_console_share *s, const char *id)
{
    for (size_t i = 0; i < s->nlinked; i++)
        if (strcmp(s->linked[i], id) == 0)
            return true;
    return false;
}

void kap_console_share_members(struct kap_console_share *s)
{
    struct kap_peer peers[KAP_MEMBERS_MAX];
    const size_t n = kap_peers_list(s->peers, peers, KAP_COUNT(peers));
    bool is_new = false;
    for (size_t i = 0; i < n; i++)
        is_new |= peers[i].linked && !was_linked(s, peers[i].id);
    s->nlinked = 0;
    for (size_t i = 0; i < n; i++)
        if (peers[i].linked)
            memcpy(s->linked[s->nlinked++], peers[i].id, sizeof s->linked[0]);
    atomic_store(&s->has_listeners, s->nlinked > 0);
    pthread_t thread;
    kap_lock(&s->lock);
    if (is_new && !s->repeats && !s->closed && kap_thread_start(&thread, "alert news", repeat_all, s) == 0) {
        s->repeats = true;
        pthread_detach(thread);
    }
    kap_unlock(&s->lock);
}

/* --- receiving --- */

static enum kap_status on_changes(void *ctx, struct kap_str from, const Kap__Rpc__PeerCall *call,
                                  struct kap_arena *arena, Kap__Rpc__PeerAnswer *answer, struct kap_error *err)
{
    struct kap_console_share *s = ctx;
    const Kap__Rpc__AlertNews *news = call->alerts;
    struct kap_incidents *incidents = atomic_load(&s->incidents);
    const size_t n = incidents && news ? news->n_problems : 0;
    struct kap_str *problems = KAP_ARENA_ARRAY(arena, struct kap_str, n + 1);
    for (size_t i = 0; i < n; i++)
        problems[i] = kap_pb_str(news->problems[i]);
    if (n)
        (void)kap_incidents_unpack(incidents, problems, n);
    return KAP_OK;
}

/* --- life --- */

struct kap_console_share *kap_console_share_new(struct kap_loop *loop, struct kap_peers *peers)
{
    struct kap_console_share *s = KAP_NEW(struct kap_console_share);
    s->loop = loop;
    s->peers = peers;
    kap_mutex_init(&s->lock, "history/console_share");
    pthread_cond_init(&s->ended, NULL);
    uv_timer_init(kap_loop_uv(loop), &s->timer);
    s->timer.data = s;
    kap_peers_serve(peers, KAP__RPC__PEER_CALL__KIND__ALERTS, on_changes, s);
    return s;
}

void kap_console_share_incidents(struct kap_console_share *s, struct kap_incidents *incidents)
{
    atomic_store(&s->incidents, incidents);
}

void kap_console_share_close(struct kap_console_share *s)
{
    if (!s || s->closed)
        return;
    kap_lock(&s->lock);
    s->closed = true;
    while (s->repeats)
        kap_cond_wait(&s->ended, &s->lock);
    kap_unlock(&s->lock);
    uv_close((uv_handle_t *)&s->timer, NULL);
}

void kap_console_share_free(struct kap_console_share *s)
{
    if (!s)
        return;
    kap_arena_free(s->waiting.arena);
    kap_free(s->waiting.v);
    kap_mutex_destroy(&s->lock);
    pthread_cond_destroy(&s->ended);
    kap_free(s);
}
