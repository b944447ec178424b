/* The writes to one InfluxDB: a thread that keeps a request under way for each queue that has something to send. */
#include "net/influxdb/internal.h"

#include "base/clock.h"
#include "base/duration.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/thread.h"
#include "base/gzip.h"
#include "net/influxdb/query.h"
#include "net/influxdb/write_queue.h"

#include <time.h>

#define STOP_NS (2 * KAP_S)   /* for what waits, when the server ends */
#define GONE_NS (30 * KAP_S)  /* the same, when the cluster was taken out of the configuration */
#define TAKING_NS (3 * KAP_S) /* an InfluxDB that has taken a write since then works */
#define TICK_NS (KAP_S / 5)   /* while something waits in memory */
#define IDLE_MS 60000
#define BRAKE_BYTES (KAP_INFLUXDB_QUEUE_BYTES / 2)

static int64_t now(void)
{
    return kap_clock_mono(&kap_clock_system);
}

/* --- requests --- */

static void set_write(struct kap_write_place *p, const struct kap_write_attempt *a)
{
    kap_buf_adds(&p->path, "write?");
    kap_influxdb_parameter(&p->path, "consistency", kap_sym_str(a->consistency));
    kap_influxdb_parameter(&p->path, "db", kap_sym_str(a->db));
    kap_influxdb_parameter(&p->path, "precision", kap_sym_str(a->precision));
    kap_influxdb_parameter(&p->path, "rp", kap_sym_str(a->rp));
    kap_buf_reset(&p->packed);
    const bool packs = p->settings->gzip && !a->packed;
    if (packs)
        kap_gzip(a->lines, &p->packed);
    p->call = (struct kap_influxdb_call){ .path = p->path.p,
                                          .post = true,
                                          .packed = packs || a->packed,
                                          .body = packs ? kap_buf_str(&p->packed) : a->lines };
}

static void set_statement(struct kap_write_place *p, const struct kap_write_attempt *a)
{
    KAP_AUTO_BUF struct kap_buf statement = { 0 };
    if (a->what == KAP_ATTEMPT_MAKE_DATABASE)
        kap_influxdb_database_text(&statement, kap_sym_str(a->db), kap_sym_str(a->rp));
    else
        kap_influxdb_policy_text(&statement, kap_sym_str(a->db), kap_sym_str(a->rp));
    kap_buf_adds(&p->path, "query?");
    kap_influxdb_parameter(&p->path, "q", kap_buf_str(&statement));
    p->call = (struct kap_influxdb_call){ .path = p->path.p, .post = true };
}

static void try_url(struct kap_influxdb_sender *s, struct kap_write_place *p)
{
    const struct kap_influxdb_settings *c = p->settings;
    kap_influxdb_begin(p->handle, c, c->urls[(p->url + p->tried++) % c->nurls], &p->call, &p->answer);
    curl_easy_setopt(p->handle, CURLOPT_PRIVATE, p);
    curl_multi_add_handle(s->multi, p->handle);
}

/* The settings of now; those of before for a cluster that is gone. Referenced. */
static struct kap_influxdb_settings *current(struct kap_influxdb_sender *s)
{
    kap_lock(&s->db->lock);
    struct kap_influxdb_settings *c = s->settings ? s->settings : s->last_settings;
    atomic_fetch_add(&c->refs, 1);
    kap_unlock(&s->db->lock);
    return c;
}

static void begin_requests(struct kap_influxdb_sender *s, int64_t now_ns)
{
    struct kap_write_attempt a;
    for (size_t i = 0; i < s->nplaces; i++) {
        struct kap_write_place *p = s->places[i];
        if (p->settings)
            continue;
        struct kap_influxdb_settings *c = current(s);
        if (!kap_write_queue_next(p->queue, now_ns, c->gzip, &a)) {
            kap_influxdb_settings_unref(c);
            continue;
        }
        p->settings = c;
        p->url = atomic_load(&p->settings->url);
        p->tried = 0;
        p->is_write = a.what == KAP_ATTEMPT_WRITE;
        kap_buf_reset(&p->path);
        if (p->is_write)
            set_write(p, &a);
        else
            set_statement(p, &a);
        try_url(s, p);
    }
}

static void free_request(struct kap_write_place *p)
{
    kap_influxdb_settings_unref(p->settings);
    p->settings = NULL;
    kap_buf_done(&p->packed);
}

static void end_request(struct kap_influxdb_sender *s, struct kap_write_place *p, CURLcode code)
{
    struct kap_influxdb_response *a = &p->answer;
    curl_multi_remove_handle(s->multi, p->handle);
    kap_influxdb_end(p->handle, code, a);
    const bool answered = !kap_influxdb_worth_repeating(a->status);
    if (!answered && p->tried < p->settings->nurls) {
        try_url(s, p);
        return;
    }
    if (answered)
        atomic_store(&p->settings->url, (p->url + p->tried - 1) % p->settings->nurls);
    if (!p->is_write && a->status / 100 == 2 && kap_result_check(kap_buf_str(&a->text), NULL) != KAP_OK)
        a->status = 400;
    const int64_t now_ns = now();
    kap_write_queue_answer(p->queue, a->status, a->retry_after_s, a->text.n ? kap_buf_str(&a->text) : kap_str(a->why),
                           now_ns);
    if (a->status / 100 == 2) {
        kap_lock(&s->db->lock);
        s->taken_ns = now_ns;
        kap_unlock(&s->db->lock);
    }
    free_request(p);
}

static bool end_requests(struct kap_influxdb_sender *s)
{
    int left;
    bool any = false;
    for (const CURLMsg *m; (m = curl_multi_info_read(s->multi, &left)); any = true) {
        const CURLcode code = m->data.result;
        char *p = NULL;
        if (m->msg == CURLMSG_DONE && curl_easy_getinfo(m->easy_handle, CURLINFO_PRIVATE, &p) == CURLE_OK)
            end_request(s, (struct kap_write_place *)(void *)p, code);
    }
    return any;
}

/* --- queues --- */

static struct kap_write_place *place_of(struct kap_influxdb_sender *s, const struct kap_sym *db,
                                        const struct kap_sym *rp)
{
    for (size_t i = 0; i < s->nplaces; i++)
        if (s->places[i]->db == db && s->places[i]->rp == rp)
            return s->places[i];
    struct kap_write_place *p = kap_influxdb_new_place(s, db, rp);
    kap_influxdb_keep_queue(s, p);
    return p;
}

/* What was handed over. True: the settings are new. */
static bool take_inbox(struct kap_influxdb_sender *s)
{
    kap_lock(&s->db->lock);
    struct kap_write_entry *first = s->inbox;
    if (first)
        s->oldest = KAP_MIN(s->oldest, first->number);
    s->queued_bytes += s->inbox_bytes;
    s->inbox = NULL;
    s->inbox_end = &s->inbox;
    s->inbox_bytes = 0;
    const bool changed = s->changed;
    s->changed = false;
    if (s->settings)
        s->keeping = s->settings->keeping;
    kap_unlock(&s->db->lock);
    for (struct kap_write_entry *e = first, *next; e; e = next) {
        next = e->next;
        kap_write_queue_add(place_of(s, e->db, e->rp)->queue, e);
    }
    return changed;
}

static size_t queued_bytes(const struct kap_influxdb_sender *s)
{
    size_t bytes = 0;
    for (size_t i = 0; i < s->nplaces; i++)
        bytes += kap_write_queue_bytes(s->places[i]->queue);
    return bytes;
}

/* In memory. Of the queue that takes the most: the others are not to blame. */
static void keep_limit(struct kap_influxdb_sender *s)
{
    size_t bytes;
    while ((bytes = queued_bytes(s)) > KAP_INFLUXDB_QUEUE_BYTES) {
        struct kap_write_queue *most = s->places[0]->queue;
        for (size_t i = 1; i < s->nplaces; i++)
            if (kap_write_queue_bytes(s->places[i]->queue) > kap_write_queue_bytes(most))
                most = s->places[i]->queue;
        const size_t has = kap_write_queue_bytes(most), excess = bytes - KAP_INFLUXDB_QUEUE_BYTES;
        kap_write_queue_drop(most, has > excess ? has - excess : 0, "too much is waiting to be written");
        if (kap_write_queue_bytes(most) == has)
            break; /* it is under way */
    }
}

/* Updates what other threads see. True: writers need not wait any more. */
static bool publish(struct kap_influxdb_sender *s)
{
    struct kap_influxdb_stats sum = { 0 };
    uint64_t oldest = UINT64_MAX;
    for (size_t i = 0; i < s->nplaces; i++) {
        struct kap_write_queue_stats st;
        kap_write_queue_stats(s->places[i]->queue, &st);
        sum.written += st.writes;
        sum.failed += st.failures;
        sum.lost += st.lost;
        sum.points += st.written;
        sum.refused += st.refused;
        sum.dropped += st.dropped;
        sum.waiting += st.points;
        oldest = KAP_MIN(oldest, kap_write_queue_oldest(s->places[i]->queue));
    }
    const size_t bytes = queued_bytes(s);
    kap_lock(&s->db->lock);
    s->stats = sum;
    s->oldest = oldest;
    s->queued_bytes = bytes;
    const bool released = s->brakes && (bytes + s->inbox_bytes < BRAKE_BYTES / 2 || now() - s->taken_ns > TAKING_NS);
    s->brakes = s->brakes && !released;
    kap_unlock(&s->db->lock);
    return released && atomic_fetch_sub(&s->db->brakes, 1) == 1;
}

static void report_room(struct kap_influxdb *db)
{
    kap_lock(&db->room_lock);
    if (db->room)
        db->room(db->room_ctx);
    kap_unlock(&db->room_lock);
}

/* --- the thread --- */

static struct kap_influxdb_order *take_orders(struct kap_influxdb_sender *s)
{
    kap_lock(&s->db->lock);
    struct kap_influxdb_order *o = KAP_STEAL(s->orders);
    kap_unlock(&s->db->lock);
    return o;
}

static void finish_orders(struct kap_influxdb_sender *s, struct kap_influxdb_order *o, bool does_them)
{
    while (o) {
        struct kap_influxdb_order *next = o->next; /* it is gone once it is done */
        if (does_them)
            o->fn(s, o->ctx);
        sem_post(&o->done);
        o = next;
    }
}

/* Until something is due, comes or is answered. */
static void sleep_until_due(struct kap_influxdb_sender *s, int64_t until_ns)
{
    for (size_t i = 0; i < s->nplaces; i++)
        until_ns = KAP_MIN(until_ns, kap_write_queue_due(s->places[i]->queue));
    kap_lock(&s->db->lock);
    s->polling = !s->inbox && !s->changed && !s->orders;
    const bool sleeps = s->polling, brakes = s->brakes;
    kap_unlock(&s->db->lock);
    const int64_t ms = until_ns == INT64_MAX ? IDLE_MS : (until_ns - now() + 999999) / 1000000;
    if (sleeps && ms > 0)
        curl_multi_poll(s->multi, NULL, 0, (int)KAP_MIN(ms, brakes ? 250 : IDLE_MS), NULL);
    kap_lock(&s->db->lock);
    s->polling = false;
    kap_unlock(&s->db->lock);
}

/* 0: it continues. */
static int64_t time_to_end(struct kap_influxdb_sender *s)
{
    kap_lock(&s->db->lock);
    const int64_t ns = s->db->stopping ? STOP_NS : s->settings ? 0 : GONE_NS;
    kap_unlock(&s->db->lock);
    return ns;
}

/* What is on disk waits there for the next process; what cannot be kept is lost. */
static void give_up(struct kap_influxdb_sender *s, bool all)
{
    for (size_t i = 0; i < s->nplaces; i++) {
        struct kap_write_place *p = s->places[i];
        struct kap_write_queue_stats st;
        kap_write_queue_stats(p->queue, &st);
        if (p->settings && (all || (st.behind && st.kept))) {
            curl_multi_remove_handle(s->multi, p->handle);
            kap_influxdb_end(p->handle, CURLE_ABORTED_BY_CALLBACK, &p->answer);
            kap_write_queue_abort(p->queue);
            free_request(p);
        }
        if (!all && (p->settings || !(kap_write_queue_failed(p->queue) || st.behind || st.paused)))
            continue;
        if (!kap_write_queue_save(p->queue))
            kap_write_queue_drop(p->queue, 0, "no more time to write them");
        kap_write_queue_pause(p->queue, true);
    }
}

static void hurry(struct kap_influxdb_sender *s)
{
    for (size_t i = 0; i < s->nplaces; i++)
        kap_write_queue_hurry(s->places[i]->queue);
}

static bool is_taking(struct kap_influxdb_sender *s)
{
    kap_lock(&s->db->lock);
    const bool taking = s->taken_ns && now() - s->taken_ns <= TAKING_NS;
    kap_unlock(&s->db->lock);
    return taking;
}

static void *run_sender(void *arg)
{
    struct kap_influxdb_sender *s = arg;
    int64_t end_ns = 0; /* 0: it is not near */
    kap_influxdb_load_queues(s);
    for (;;) {
        int running;
        /* The inbox is taken second, so that each order finds the points that came before it. */
        struct kap_influxdb_order *orders = take_orders(s);
        if (take_inbox(s))
            hurry(s);
        finish_orders(s, orders, true);
        const bool soon = kap_influxdb_tick_queues(s, now(), is_taking(s));
        keep_limit(s);
        begin_requests(s, now());
        curl_multi_perform(s->multi, &running);
        const bool any = end_requests(s);
        if (end_ns)
            give_up(s, now() >= end_ns);
        if (publish(s))
            report_room(s->db);
        const int64_t left_ns = time_to_end(s);
        if (left_ns && (!end_ns || end_ns > now() + left_ns)) {
            end_ns = now() + left_ns;
            hurry(s); /* once more */
            continue;
        }
        if (end_ns && queued_bytes(s) == 0)
            break;
        const bool has_spares = kap_write_entry_trim_spares(now());
        if (!any)
            sleep_until_due(s, end_ns ? end_ns : soon || has_spares ? now() + TICK_NS : INT64_MAX);
    }
    kap_lock(&s->db->lock);
    s->ended = true;
    kap_unlock(&s->db->lock);
    finish_orders(s, take_orders(s), false);
    return NULL;
}

struct kap_influxdb_sender *kap_influxdb_sender_new(struct kap_influxdb *db, struct kap_influxdb_settings *c)
{
    struct kap_influxdb_sender *s = KAP_NEW(struct kap_influxdb_sender);
    s->db = db;
    s->multi = curl_multi_init();
    s->settings = c;
    s->cluster = kap_strdup(c->name);
    s->keeping = c->keeping;
    s->inbox_end = &s->inbox;
    s->oldest = UINT64_MAX;
    return s;
}

void kap_influxdb_sender_free(struct kap_influxdb_sender *s)
{
    if (s->started)
        kap_thread_join(s->thread);
    for (size_t i = 0; i < s->nplaces; i++) {
        struct kap_write_place *p = s->places[i];
        kap_write_queue_free(p->queue);
        curl_easy_cleanup(p->handle);
        kap_influxdb_response_done(&p->answer);
        kap_buf_done(&p->path);
        kap_free(p);
    }
    kap_free(s->places);
    kap_free(s->cluster);
    curl_multi_cleanup(s->multi);
    while (s->inbox) {
        struct kap_write_entry *e = s->inbox;
        s->inbox = e->next;
        kap_write_entry_free(e);
    }
    if (s->brakes)
        atomic_fetch_sub(&s->db->brakes, 1);
    kap_influxdb_settings_unref(s->settings);
    kap_influxdb_settings_unref(s->last_settings);
    kap_free(s);
}

/* --- those who write --- */

static struct kap_influxdb_sender *find_sender(struct kap_influxdb *db, const struct kap_influxdb_settings *settings)
{
    for (size_t i = 0; i < db->n; i++)
        if (db->senders[i]->settings == settings)
            return db->senders[i];
    return NULL;
}

void kap_influxdb_sender_start(struct kap_influxdb_sender *s)
{
    if (!s->started && kap_thread_start(&s->thread, "influxdb", run_sender, s) == 0)
        s->started = true; /* else the next write tries again */
}

bool kap_influxdb_sender_order(struct kap_influxdb_sender *s, void (*fn)(struct kap_influxdb_sender *s, void *ctx),
                               void *ctx)
{
    struct kap_influxdb_order o = { .fn = fn, .ctx = ctx };
    kap_lock(&s->db->lock);
    const bool runs = s->started && !s->ended;
    if (runs) {
        sem_init(&o.done, 0, 0);
        o.next = s->orders;
        // cppcheck-suppress autoVariables -- this function waits until it was carried out
        s->orders = &o;
        curl_multi_wakeup(s->multi);
    }
    kap_unlock(&s->db->lock);
    if (runs)
        kap_sem_wait(&o.done);
    if (runs)
        sem_destroy(&o.done);
    return runs;
}

/* Under the lock. */
static void enqueue(struct kap_influxdb_sender *s, struct kap_write_entry *e)
{
    kap_influxdb_sender_start(s);
    e->number = ++s->db->requests;
    *s->inbox_end = e;
    s->inbox_end = &e->next;
    s->inbox_bytes += e->lines.n;
    if (!s->brakes && s->inbox_bytes + s->queued_bytes > BRAKE_BYTES && now() - s->taken_ns <= TAKING_NS) {
        s->brakes = true;
        atomic_fetch_add(&s->db->brakes, 1);
    }
    if (s->polling)
        curl_multi_wakeup(s->multi);
    s->polling = false;
}

enum kap_status kap_influxdb_write(struct kap_influxdb *db, const struct kap_influxdb_write *w, struct kap_error *err)
{
    struct kap_influxdb_settings *c = kap_influxdb_find(db, w->cluster, err);
    if (!c)
        return KAP_ENOTFOUND;
    struct kap_write_entry *e = KAP_NEW(struct kap_write_entry);
    *e = (struct kap_write_entry){ .db = kap_sym(w->db),
                                   .rp = kap_sym(w->rp),
                                   .precision = kap_sym(w->precision),
                                   .consistency = kap_sym(w->consistency),
                                   .range = { w->points, w->first_ns, w->last_ns },
                                   .since_ns = now(),
                                   .came_ns = kap_steady_now(&db->clock),
                                   .create = w->create,
                                   .more = w->more,
                                   .shared = w->shared,
                                   .receipt = kap_completion_ref(w->receipt) };
    kap_write_entry_set_lines(e, w->lines);
    kap_lock(&db->lock);
    struct kap_influxdb_sender *s = find_sender(db, c);
    if (s)
        enqueue(s, e);
    kap_unlock(&db->lock);
    kap_influxdb_settings_unref(c);
    if (s)
        return KAP_OK;
    kap_write_entry_free(e);
    return kap_influxdb_write(db, w, err); /* the configuration changed in between */
}

const atomic_uint *kap_influxdb_brake(struct kap_influxdb *db)
{
    return &db->brakes;
}

void kap_influxdb_on_room(struct kap_influxdb *db, void (*room)(void *ctx), void *ctx)
{
    kap_lock(&db->room_lock);
    db->room = room;
    db->room_ctx = ctx;
    kap_unlock(&db->room_lock);
}

void kap_influxdb_on_end(struct kap_influxdb *db,
                         void (*end)(void *ctx, const struct kap_influxdb_write *w, int64_t ready_ns), void *ctx)
{
    db->end = end;
    db->end_ctx = ctx;
}

static bool is_under_way(const struct kap_influxdb *db, uint64_t last)
{
    for (size_t i = 0; i < db->n; i++) {
        const struct kap_influxdb_sender *s = db->senders[i];
        const uint64_t oldest = KAP_MIN(s->oldest, s->inbox ? s->inbox->number : UINT64_MAX);
        if (oldest <= last && !s->ended)
            return true;
    }
    return false;
}

void kap_influxdb_settle(struct kap_influxdb *db, int64_t timeout_ns)
{
    const int64_t until_ns = now() + timeout_ns;
    kap_lock(&db->lock);
    const uint64_t last = db->requests;
    while (is_under_way(db, last) && !db->stopping && !atomic_load(&db->cancelled) && now() < until_ns) {
        kap_unlock(&db->lock);
        kap_sleep(KAP_MS);
        kap_lock(&db->lock);
    }
    kap_unlock(&db->lock);
}
