#include "cluster/history/console_share.h"

#include "base/duration.h"
#include "base/mem.h"
#include "base/thread.h"
#include "alerts/incidents/incidents.h"
#include "net/rpc/wire.h"

#include <stdatomic.h>

enum { GATHER_MS = 250, AT_ONCE = 5000, WAITING_MAX = 100000 };
#define CALL_NS (10 * KAP_S)

struct news {                          /* strings are in the arena */
    struct kap_str topic, id, handler; /* without a handler: see `event` and `problem` */
    enum kap_level level;
    enum kap_told result;
    int64_t time_ns;
    struct kap_str event, problem; /* one of them, in binary form */
};

struct list {
    struct kap_arena *arena;
    struct news *v;
    size_t n, cap;
};

struct kap_console_share {
    struct kap_loop *loop;
    struct kap_board *board;
    struct kap_topics *topics;
    struct kap_peers *peers;
    _Atomic(struct kap_incidents *) incidents; /* NULL: not set yet */
    bool shares_alerts;                        /* alerts themselves are sent as well */
    uv_timer_t timer;
    bool closed;
    kap_uuid linked[KAP_MEMBERS_MAX]; /* used by the loop only, like the two members above */
    size_t nlinked;
    atomic_bool has_listeners; /* there are other members; a new member gets the whole board */
    kap_mutex lock;            /* for all below */
    pthread_cond_t ended;
    struct list waiting;
    bool posted, repeats;
};

/* --- sending --- */

static void send_some(struct kap_console_share *s, const struct news *v, size_t n)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    Kap__Rpc__PeerCall call = KAP__RPC__PEER_CALL__INIT;
    Kap__Rpc__AlertNews news = KAP__RPC__ALERT_NEWS__INIT;
    call.kind = KAP__RPC__PEER_CALL__KIND__ALERTS;
    call.alerts = &news;
    news.told = KAP_ARENA_ARRAY(arena, Kap__Rpc__AlertTold *, n + 1);
    news.events = KAP_ARENA_ARRAY(arena, ProtobufCBinaryData, n + 1);
    news.problems = KAP_ARENA_ARRAY(arena, ProtobufCBinaryData, n + 1);
    for (size_t i = 0; i < n; i++) {
        if (v[i].problem.n) {
            news.problems[news.n_problems++] = kap_pb(v[i].problem);
            continue;
        }
        if (v[i].handler.n == 0) {
            news.events[news.n_events++] = kap_pb(v[i].event);
            continue;
        }
        Kap__Rpc__AlertTold *t = KAP_ARENA_NEW(arena, Kap__Rpc__AlertTold);
        *t = (Kap__Rpc__AlertTold)KAP__RPC__ALERT_TOLD__INIT;
        t->topic = kap_pb(v[i].topic);
        t->id = kap_pb(v[i].id);
        t->handler = kap_pb(v[i].handler);
        t->level = (uint32_t)v[i].level;
        t->result = (uint32_t)v[i].result;
        t->time_ns = v[i].time_ns;
        news.told[news.n_told++] = t;
    }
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

/* With the lock held. NULL: the queue is full. */
static struct news *add(struct kap_console_share *s)
{
    struct list *l = &s->waiting;
    if (l->n >= WAITING_MAX)
        return NULL;
    if (!l->arena)
        l->arena = kap_arena_new();
    KAP_GROW(l->v, l->cap, l->n + 1);
    l->v[l->n] = (struct news){ .handler = KAP_STR("") };
    if (!s->posted)
        kap_loop_post(s->loop, begin_to_gather, s);
    s->posted = true;
    return &l->v[l->n++];
}

/* --- from the board --- */

/* Encodes the event that brought the alert to its present level. */
static void pack(const struct kap_board_alert *a, struct kap_buf *out)
{
    struct kap_event *ev = kap_event_new();
    const int64_t at_ns = a->ended_ns ? a->ended_ns : a->level_ns;
    ev->topic = kap_sym_str(a->topics[0]);
    ev->task = a->task;
    ev->node = a->node;
    ev->id = a->id;
    ev->run = ev->details = ev->group = ev->category = KAP_STR("");
    ev->name = a->name;
    ev->message = a->message;
    ev->level = a->level;
    ev->previous = a->ended_ns ? a->worst : a->previous;
    ev->time_ns = at_ns;
    ev->duration_ns = at_ns - a->open_ns;
    ev->fields = a->fields;
    ev->nfields = a->nfields;
    kap_tags_unref(ev->tags);
    ev->tags = kap_tags_ref(a->tags);
    kap_event_encode(ev, out);
    kap_event_unref(ev);
}

void kap_console_share_changed(struct kap_console_share *s, const struct kap_board_alert *a)
{
    if (!s->shares_alerts || a->ntopics == 0 || !atomic_load(&s->has_listeners))
        return;
    KAP_AUTO_BUF struct kap_buf packed = { 0 };
    pack(a, &packed);
    kap_lock(&s->lock);
    struct news *n = add(s);
    if (n)
        n->event = kap_arena_str(s->waiting.arena, kap_buf_str(&packed));
    kap_unlock(&s->lock);
}

static void queue_result(struct kap_console_share *s, const struct kap_board_alert *a, const struct kap_board_told *t)
{
    kap_lock(&s->lock);
    struct news *n = add(s);
    if (n)
        *n = (struct news){ .topic = kap_sym_str(t->topic),
                            .id = kap_arena_str(s->waiting.arena, a->id),
                            .handler = kap_sym_str(t->handler),
                            .level = a->level,
                            .result = t->result,
                            .time_ns = t->time_ns };
    kap_unlock(&s->lock);
}

void kap_console_share_notified(struct kap_console_share *s, const struct kap_board_alert *a,
                                const struct kap_board_told *t)
{
    if (!t->by_others && atomic_load(&s->has_listeners))
        queue_result(s, a, t);
}

void kap_console_share_problem(struct kap_console_share *s, struct kap_str packed)
{
    if (!atomic_load(&s->has_listeners))
        return;
    kap_lock(&s->lock);
    struct news *n = add(s);
    if (n)
        n->problem = kap_arena_str(s->waiting.arena, packed);
    kap_unlock(&s->lock);
}

/* --- sending all alerts to a new or returning member --- */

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

static void repeat_one(void *ctx, const struct kap_board_alert *a)
{
    struct kap_console_share *s = ctx;
    struct kap_event_state st;
    bool is_known = false; /* from a topic here, and not only from other members */
    for (size_t i = 0; i < a->ntopics && s->shares_alerts && !is_known; i++)
        is_known = kap_topics_state(s->topics, kap_sym_str(a->topics[i]), a->id, &st, NULL);
    if (is_known)
        kap_console_share_changed(s, a);
    for (size_t i = 0; i < a->ntold; i++)
        queue_result(s, a, &a->told[i]); /* including results that the other member had reported before its restart */
}

/* Reading the board may block, so this runs on a thread of its own and not on the loop. */
static void *repeat_all(void *arg)
{
    struct kap_console_share *s = arg;
    kap_board_lock(s->board);
    kap_board_each(s->board, repeat_one, s);
    kap_board_unlock(s->board);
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

static void take_reported(struct kap_console_share *s, const Kap__Rpc__AlertTold *t)
{
    if (t->level > KAP_LEVEL_CRITICAL || t->result > KAP_TOLD_GIVEN_UP)
        return;
    struct kap_event *ev = kap_event_new();
    ev->topic = kap_arena_str(ev->arena, kap_pb_str(t->topic));
    ev->id = kap_arena_str(ev->arena, kap_pb_str(t->id));
    ev->level = (enum kap_level)t->level;
    kap_board_told_by_others(s->board, ev, kap_pb_str(t->handler), (enum kap_told)t->result, t->time_ns);
    kap_event_unref(ev);
}

static enum kap_status on_changes(void *ctx, struct kap_str from, const Kap__Rpc__PeerCall *call,
                                  struct kap_arena *arena, Kap__Rpc__PeerAnswer *answer, struct kap_error *err)
{
    struct kap_console_share *s = ctx;
    const Kap__Rpc__AlertNews *news = call->alerts;
    for (size_t i = 0; news && i < news->n_events; i++) {
        struct kap_event *ev;
        if (kap_event_decode(kap_pb_str(news->events[i]), &ev, NULL) != KAP_OK)
            continue;
        kap_board_event_of_others(s->board, ev);
        kap_event_unref(ev);
    }
    for (size_t i = 0; news && i < news->n_told; i++)
        take_reported(s, news->told[i]);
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

struct kap_console_share *kap_console_share_new(struct kap_loop *loop, const struct kap_config *config,
                                                struct kap_board *board, struct kap_topics *topics,
                                                struct kap_peers *peers)
{
    const struct kap_config_alert *alert = kap_config_section(config, "alert");
    struct kap_console_share *s = KAP_NEW(struct kap_console_share);
    s->loop = loop;
    s->board = board;
    s->topics = topics;
    s->peers = peers;
    s->shares_alerts = alert->redundancy > 0;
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
