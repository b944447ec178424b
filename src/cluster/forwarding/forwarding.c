#include "cluster/forwarding/forwarding_impl.h"

#include "base/log.h"
#include "base/mem.h"
#include "base/thread.h"
#include "net/rpc/wire.h"
#include "cluster/transfer/stall.h"
#include "stream/engine/held_input.h"

#include <stdio.h>

#define ANNOUNCE_NS (10 * KAP_S)
enum { QUEUE_BYTES = 64 << 20 };

struct arrival { /* a forwarded write on its way into the engine */
    struct arrival *next;
    struct body *body;
    uint64_t number;
};

/* --- lists of names --- */

bool forwarding_has_name(const struct name *list, struct kap_str text)
{
    while (list && !kap_str_is(text, list->text))
        list = list->next;
    return list != NULL;
}

void forwarding_add_name(struct name **list, struct kap_str text)
{
    if (forwarding_has_name(*list, text))
        return;
    struct name *n = KAP_NEW(struct name);
    *n = (struct name){ *list, kap_strndup(text.p, text.n) };
    *list = n;
}

void forwarding_drop_names(struct name **list)
{
    while (*list) {
        struct name *n = *list;
        *list = n->next;
        kap_free(n->text);
        kap_free(n);
    }
}

/* --- which databases --- */

static bool note_database(void *ctx, struct kap_str id, struct kap_str json)
{
    forwarding_add_name(ctx, id);
    return true;
}

static void read_databases(struct kap_forwarding *f)
{
    struct kap_error err;
    struct name *now = NULL;
    if (kap_definitions_each(f->opts.definitions, KAP_DEFINITION_DATABASE, note_database, &now, &err) != KAP_OK)
        return;
    kap_lock(&f->lock);
    struct name *old = f->databases;
    f->databases = now;
    kap_unlock(&f->lock);
    forwarding_drop_names(&old);
    kap_forwarder_set_idle(f->forwarder, now == NULL);
}

/* On the loop, where definitions can be read as well. */
static void on_database(void *ctx, enum kap_definition_kind kind, struct kap_str id, bool remote)
{
    read_databases(ctx);
}

static const struct kap_definition_type database_type = { .changed = on_database };

static bool is_forwarded(void *ctx, struct kap_str database)
{
    struct kap_forwarding *f = ctx;
    kap_lock(&f->lock);
    const bool yes = f->databases && forwarding_has_name(f->databases, database);
    kap_unlock(&f->lock);
    return yes;
}

static void list_databases(void *ctx, void (*fn)(void *fn_ctx, struct kap_str database), void *fn_ctx)
{
    struct kap_forwarding *f = ctx;
    struct name *copy = NULL;
    struct kap_error err;
    if (kap_definitions_each(f->opts.definitions, KAP_DEFINITION_DATABASE, note_database, &copy, &err) != KAP_OK)
        return;
    struct name *sorted = NULL; /* each() goes in order and the list turns it round */
    for (const struct name *n = copy; n; n = n->next)
        forwarding_add_name(&sorted, kap_str(n->text));
    for (const struct name *n = sorted; n; n = n->next)
        fn(fn_ctx, kap_str(n->text));
    forwarding_drop_names(&copy);
    forwarding_drop_names(&sorted);
}

static enum kap_status set_database(void *ctx, struct kap_str database, bool on, struct kap_error *err)
{
    struct kap_forwarding *f = ctx;
    struct kap_definitions *d = f->opts.definitions;
    if (!on && !is_forwarded(f, database))
        return kap_fail(err, KAP_ENOTFOUND, "writes to '%.*s' are not forwarded", KAP_STR_ARG(database));
    return on ? kap_definitions_put(d, KAP_DEFINITION_DATABASE, database, KAP_STR("{}"), err)
              : kap_definitions_drop(d, KAP_DEFINITION_DATABASE, database, err);
}

/* --- writes --- */

struct body *forwarding_body_ref(struct body *b)
{
    atomic_fetch_add(&b->refs, 1);
    return b;
}

void forwarding_body_unref(struct body *b)
{
    if (atomic_fetch_sub(&b->refs, 1) > 1)
        return;
    if (b->call)
        kap__rpc__peer_call__free_unpacked(b->call, NULL);
    kap_free(b);
}

/* --- taking in --- */

bool forwarding_has_room(struct kap_forwarding *f)
{
    kap_lock(&f->lock);
    const bool room = !f->stopping && f->running && f->queued_bytes < QUEUE_BYTES;
    kap_unlock(&f->lock);
    return room;
}

void forwarding_enqueue(struct kap_forwarding *f, struct body *body, uint64_t number)
{
    struct arrival *a = KAP_NEW(struct arrival);
    *a = (struct arrival){ .body = body, .number = number };
    kap_lock(&f->lock);
    *f->queue_end = a;
    f->queue_end = &a->next;
    f->queued_bytes += body->write.body.n;
    pthread_cond_signal(&f->arrived);
    kap_unlock(&f->lock);
}

static void arrival_free(struct arrival *a)
{
    forwarding_body_unref(a->body);
    kap_free(a);
}

static void take_in(struct kap_forwarding *f, const struct arrival *a)
{
    const struct kap_write *w = &a->body->write;
    struct kap_error err;
    const enum kap_status st = kap_engine_write(f->opts.engine, w, NULL, &err);
    if (st != KAP_OK)
        kap_log_often(KAP_LOG_ERROR, "cluster", "a forwarded write was refused", kap_kv_n("database", w->db),
                      kap_kv_s("err", err.msg));
    kap_peers_reply_soon(f->opts.peers, a->number, KAP_OK, &err); /* it would be refused each time */
}

static void *work(void *arg)
{
    struct kap_forwarding *f = arg;
    kap_lock(&f->lock);
    for (;;) {
        while (!f->queue && !f->stopping)
            kap_cond_wait(&f->arrived, &f->lock);
        struct arrival *a = f->queue;
        if (!a)
            break;
        f->queue = a->next;
        if (!f->queue)
            f->queue_end = &f->queue;
        f->queued_bytes -= a->body->write.body.n;
        kap_unlock(&f->lock);
        take_in(f, a);
        arrival_free(a);
        kap_lock(&f->lock);
    }
    kap_unlock(&f->lock);
    return NULL;
}

/* --- what others ask --- */

static bool is_away(void *ctx)
{
    const struct kap_forwarding *f = ctx;
    return kap_handover_is_away(f->handover) || (atomic_load(&f->in_touch) && kap_stall_now(f->pulse));
}

/* The loop's. */
static void was_suspended(void *ctx)
{
    struct kap_forwarding *f = ctx;
    if (!atomic_load(&f->in_touch))
        return;
    kap_log(KAP_LOG_WARN, "cluster", "this process was suspended");
    kap_handover_was_away(f->handover);
}

/* This member was just added: what it would take now might reach no task. What runs here already gets its data. */
static bool is_too_early(const struct kap_forwarding *f)
{
    return atomic_load(&f->lacks_definitions) && kap_engine_count(f->opts.engine) == 0;
}

static bool may_be_forwarded(void *ctx, struct kap_str database)
{
    return is_forwarded(ctx, database) || is_too_early(ctx);
}

static bool is_ready(void *ctx)
{
    const struct kap_forwarding *f = ctx;
    return atomic_load(&f->ready) && !is_too_early(f) && !kap_handover_awaits_members(f->handover);
}

bool kap_forwarding_in_step(void *forwarding)
{
    const struct kap_forwarding *f = forwarding;
    return atomic_load(&f->in_step);
}

bool kap_forwarding_others_live(void *forwarding)
{
    const struct kap_forwarding *f = forwarding;
    return atomic_load(&f->others_live);
}

bool kap_forwarding_is_behind(void *forwarding, const char *member)
{
    struct kap_forwarding *f = forwarding;
    bool behind = false;
    kap_lock(&f->lock);
    for (size_t i = 0; i < f->nbehind; i++)
        behind = behind || strcmp(f->behind_ids[i], member) == 0;
    kap_unlock(&f->lock);
    return behind;
}

void kap_forwarding_tasks_changed(struct kap_forwarding *f)
{
    atomic_fetch_add(&f->changes, 1);
}

/* --- what is wanted here --- */

struct wanted {
    struct kap_forwarding *f;
    struct name *names;
};

static void note_wanted(void *ctx, const struct kap_task_input *in)
{
    struct wanted *w = ctx;
    for (size_t i = 0; i < in->ndbrps && in->presence != KAP_TASK_ABSENT; i++)
        if (is_forwarded(w->f, in->dbrps[i].db))
            forwarding_add_name(&w->names, in->dbrps[i].db);
}

static void report_wanted(struct kap_forwarding *f, const struct name *names)
{
    struct kap_peer peers[KAP_MEMBERS_MAX];
    ProtobufCBinaryData databases[256];
    Kap__Rpc__PeerCall call = KAP__RPC__PEER_CALL__INIT;
    call.kind = KAP__RPC__PEER_CALL__KIND__WANTS;
    call.databases = databases;
    for (; names && call.n_databases < KAP_COUNT(databases); names = names->next)
        databases[call.n_databases++] = kap_pb(kap_str(names->text));
    const size_t n = kap_peers_list(f->opts.peers, peers, KAP_COUNT(peers));
    for (size_t i = 0; i < n; i++) {
        Kap__Rpc__PeerAnswer *answer;
        struct kap_error err;
        if (peers[i].lives && peers[i].linked &&
            kap_peers_call(f->opts.peers, peers[i].id, &call, KAP_S, &answer, &err) == KAP_OK)
            kap__rpc__peer_answer__free_unpacked(answer, NULL);
    }
}

void kap_forwarding_announce(void *forwarding)
{
    struct kap_forwarding *f = forwarding;
    struct wanted w = { .f = f };
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    const int64_t now = kap_clock_mono(f->opts.clock);
    const unsigned peers = atomic_load(&f->peer_changes);
    kap_tasks_each_enabled(f->tasks, note_wanted, &w);
    for (const struct name *n = w.names; n; n = n->next)
        kap_buf_addf(&text, "%s\n", n->text);
    kap_buf_addc(&text, '\0');
    const bool same = f->announced && strcmp(f->announced, text.p) == 0 && peers == f->announced_peers &&
                      now - f->announced_ns < (w.names ? ANNOUNCE_NS : INT64_MAX);
    if (!same && (w.names || f->announced))
        report_wanted(f, w.names);
    if (!same) {
        kap_free(f->announced);
        f->announced = kap_buf_take(&text);
        f->announced_ns = now;
        f->announced_peers = peers;
    }
    forwarding_drop_names(&w.names);
}

struct wants_call {
    struct kap_forwarding *f;
    struct kap_str from;
    const Kap__Rpc__PeerCall *call;
};

static void set_wants(void *arg)
{
    const struct wants_call *c = arg;
    struct peer *p = forwarding_peer(c->f, c->from);
    if (!p)
        return;
    forwarding_drop_names(&p->wants);
    for (size_t i = 0; i < c->call->n_databases; i++)
        forwarding_add_name(&p->wants, kap_pb_str(c->call->databases[i]));
}

static enum kap_status on_wants(void *ctx, struct kap_str from, const Kap__Rpc__PeerCall *call, struct kap_arena *arena,
                                Kap__Rpc__PeerAnswer *answer, struct kap_error *err)
{
    struct wants_call c = { ctx, from, call };
    return kap_loop_call(c.f->opts.loop, set_wants, &c) ? KAP_OK : kap_fail(err, KAP_ESTATE, "shutting down");
}

/* --- life --- */

enum kap_status kap_forwarding_new(const struct kap_forwarding_options *options, struct kap_forwarding **ret,
                                   struct kap_error *err)
{
    struct kap_forwarding *f = KAP_NEW(struct kap_forwarding);
    f->opts = *options;
    f->queue_end = &f->queue;
    f->changes = 1;
    kap_mutex_init(&f->lock, "forwarding");
    pthread_cond_init(&f->arrived, NULL);
    forwarding_members_start(f);
    f->pulse = kap_stall_new(options->loop, was_suspended, f);
    *ret = f;
    read_databases(f);
    KAP_TRY(kap_definitions_register(options->definitions, KAP_DEFINITION_DATABASE, &database_type, f, err));
    kap_peers_serve(options->peers, KAP__RPC__PEER_CALL__KIND__WANTS, on_wants, f);
    f->running = kap_thread_start(&f->thread, "forwarded", work, f) == 0;
    return f->running ? KAP_OK : kap_fail(err, KAP_EIO, "cannot start the thread of forwarded writes");
}

void kap_forwarding_attach(struct kap_forwarding *f, struct kap_tasks *tasks, struct kap_handover *handover)
{
    f->tasks = tasks;
    f->handover = handover;
}

void kap_forwarding_stop(struct kap_forwarding *f)
{
    kap_lock(&f->lock);
    f->stopping = true;
    pthread_cond_broadcast(&f->arrived);
    kap_unlock(&f->lock);
    if (f->running)
        kap_thread_join(f->thread);
    f->running = false;
}

void kap_forwarding_close(struct kap_forwarding *f)
{
    if (!f)
        return;
    kap_definitions_unregister(f->opts.definitions, KAP_DEFINITION_DATABASE);
    forwarding_members_close(f);
    kap_stall_close(f->pulse);
}

void kap_forwarding_free(struct kap_forwarding *f)
{
    if (!f)
        return;
    while (f->peers) {
        struct peer *p = f->peers;
        f->peers = p->next;
        forwarding_drop_names(&p->wants);
        kap_free(p);
    }
    forwarding_drop_names(&f->databases);
    forwarding_drop_routes(f);
    kap_stall_free(f->pulse);
    while (f->queue) {
        struct arrival *a = f->queue;
        f->queue = a->next;
        arrival_free(a);
    }
    kap_free(f->announced);
    kap_mutex_destroy(&f->lock);
    pthread_cond_destroy(&f->arrived);
    kap_free(f);
}

void kap_forwarding_api(struct kap_forwarding *f, struct kap_forwarding_service *ret)
{
    *ret = (struct kap_forwarding_service){ .ctx = f,
                                            .wants = may_be_forwarded,
                                            .away = is_away,
                                            .ready = is_ready,
                                            .send = forwarding_send,
                                            .list = list_databases,
                                            .set = set_database };
}

void kap_forwarding_stats(struct kap_forwarding *f, struct kap_stat_writer *w)
{
    kap_lock(&f->lock);
    const struct kap_forwarder_stats stats = f->stats;
    kap_unlock(&f->lock);
    kap_stat_begin(w, "kapacitor_forwarding", NULL);
    kap_stat(w, KAP_STAT_COUNTER, "sent", (int64_t)stats.sent);
    kap_stat(w, KAP_STAT_COUNTER, "received", (int64_t)atomic_load(&f->received));
    kap_stat(w, KAP_STAT_COUNTER, "repeated", (int64_t)stats.repeated);
    kap_stat(w, KAP_STAT_COUNTER, "gaps", (int64_t)stats.gaps);
    kap_stat(w, KAP_STAT_COUNTER, "not_answered", (int64_t)stats.gone_without);
    kap_stat(w, KAP_STAT_COUNTER, "fell_behind", (int64_t)stats.fell_behind);
    kap_stat(w, KAP_STAT_COUNTER, "refused", (int64_t)stats.refused);
    kap_stat_end(w);
}
