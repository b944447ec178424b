#include "alerts/notify/dispatch_impl.h"

#include "base/duration.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/thread.h"

#include <stdatomic.h>

#define PROVEN_NS (100 * KAP_MS)     /* after an answer the endpoint counts as reachable for this time */
#define LOOK_AGAIN_NS (50 * KAP_MS)  /* interval of checks for a new lease */
#define BACKLOG 16                   /* with more waiting deliveries than this a handler starts attempts in parallel */
#define HEAD_START_NS (250 * KAP_MS) /* otherwise: delay before the next attempt of a handler starts in parallel */
#define AWAIT_NS (250 * KAP_MS)      /* how long a handler that gets events in order waits for an announced one */
#define FORGET_NS (10 * KAP_S)       /* announced events that do not arrive by then are delivered by other members */
#define KEPT_QUEUES 1024             /* up to this number empty queues are kept for the next event of their ID */
#define TOGETHER 256                 /* deliveries in one attempt, if the handler supports several */

int64_t dispatch_now(const struct kap_dispatch *d)
{
    return kap_clock_mono(d->opts.clock);
}

int64_t dispatch_wall(const struct kap_dispatch *d, int64_t mono_ns)
{
    return mono_ns + kap_clock_wall(d->opts.clock) - dispatch_now(d);
}

/* --- times --- */

static int wake_cmp(const void *a, const void *b)
{
    const struct wake *x = a, *y = b;
    if (x->at_ns != y->at_ns)
        return x->at_ns < y->at_ns ? -1 : 1;
    return x->seq < y->seq ? -1 : x->seq > y->seq;
}

static void wake_moved(void *item, size_t index)
{
    ((struct wake *)item)->place = index + 1;
}

void dispatch_wake_clear(struct kap_dispatch *d, struct wake *w)
{
    if (w->place)
        kap_heap_remove(&d->wakes, w->place - 1);
    w->place = 0;
}

void dispatch_wake_set(struct kap_dispatch *d, struct wake *w, int64_t at_ns)
{
    dispatch_wake_clear(d, w);
    w->at_ns = at_ns;
    w->seq = ++d->seq;
    kap_heap_push(&d->wakes, w);
    if (at_ns < d->http_awake_ns)
        curl_multi_wakeup(d->multi);
}

/* --- lanes and queues, with the lock held --- */

static int by_order(const void *a, const void *b)
{
    const struct delivery *x = ((const struct queue *)a)->first, *y = ((const struct queue *)b)->first;
    if (x->is_apart != y->is_apart)
        return x->is_apart ? -1 : 1;
    if (x->order != y->order)
        return x->order < y->order ? -1 : 1;
    return x->seq < y->seq ? -1 : x->seq > y->seq;
}

/* In order of readiness, so that each of them gets an attempt. */
static int by_readiness(const void *a, const void *b)
{
    const uint64_t x = ((const struct queue *)a)->ready_seq, y = ((const struct queue *)b)->ready_seq;
    return x < y ? -1 : x > y;
}

static void ready_moved(void *item, size_t index)
{
    ((struct queue *)item)->ready_place = index + 1;
}

static void add_lane_key(struct kap_buf *key, struct kap_str topic, struct kap_str handler)
{
    kap_buf_add(key, topic);
    kap_buf_addc(key, '\0');
    kap_buf_add(key, handler);
}

static struct lane *find_lane(struct kap_dispatch *d, struct kap_str topic, struct kap_str handler)
{
    struct lane *latest = d->latest;
    if (latest && kap_str_is(handler, latest->handler) && kap_str_is(topic, latest->topic))
        return latest;
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    add_lane_key(&key, topic, handler);
    return d->latest = kap_map_get(d->lanes, kap_buf_str(&key));
}

static struct lane *lane_of(struct kap_dispatch *d, struct kap_str topic, struct kap_str handler)
{
    struct lane *l = find_lane(d, topic, handler);
    if (l)
        return l;
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    add_lane_key(&key, topic, handler);
    l = d->latest = KAP_NEW(struct lane);
    l->topic = kap_strndup(topic.p, topic.n);
    l->handler = kap_strndup(handler.p, handler.n);
    l->queues = kap_map_new();
    kap_heap_init(&l->first.ready, by_order, ready_moved);
    kap_heap_init(&l->again.ready, by_readiness, ready_moved);
    l->wake.lane = l;
    kap_map_put(d->lanes, kap_buf_str(&key), l);
    return l;
}

static struct queue *queue_of(struct kap_dispatch *d, struct lane *l, struct kap_str event_id)
{
    struct queue *q = kap_map_get(l->queues, event_id);
    if (q)
        return q;
    q = KAP_NEW(struct queue);
    q->lane = l;
    q->last = &q->first;
    q->wake.lane = l;
    q->wake.queue = q;
    kap_map_put(l->queues, event_id, q);
    d->nqueues++;
    return q;
}

static void queue_add(struct kap_dispatch *d, struct queue *q, const struct kap_dispatch_delivery *v, int64_t now_ns)
{
    struct delivery *del = q->spare_used ? KAP_NEW(struct delivery) : &q->spare;
    q->spare_used = true;
    *del = (struct delivery){ .ev = kap_event_ref(v->ev),
                              .order = v->order,
                              .seq = ++d->deliveries,
                              .failed = v->failed,
                              .born_ns = v->born_ns ? v->born_ns : now_ns };
    *q->last = del;
    q->last = &del->next;
    if (q->lane->pending++ == 0)
        q->lane->waits_ns = dispatch_now(d);
}

/* Removes a delivery from the queue; returns its event, owned. */
struct kap_event *dispatch_queue_remove(struct queue *q, struct delivery **at)
{
    struct delivery *del = *at;
    struct kap_event *ev = del->ev;
    *at = del->next;
    if (!del->next)
        q->last = at;
    if (del == &q->spare)
        q->spare_used = false;
    else
        kap_free(del);
    q->lane->pending--;
    return ev;
}

void dispatch_make_ready(struct kap_dispatch *d, struct queue *q)
{
    if (q->ready_place || q->running || !q->first)
        return;
    q->track = q->attempts || q->first->failed ? &q->lane->again : &q->lane->first;
    if (d->opts.single_messages && q->track == &q->lane->first && q->first->ev->level != KAP_LEVEL_OK)
        q->first->is_apart |= kap_burst_is_apart(&q->lane->burst, q->first->ev->task, q->track->ready.n > 0,
                                                 dispatch_now(d));
    q->ready_seq = ++d->seq;
    kap_heap_push(&q->track->ready, q);
}

static void unready(struct queue *q)
{
    if (q->ready_place)
        kap_heap_remove(&q->track->ready, q->ready_place - 1);
    q->ready_place = 0;
}

static struct queue *take_ready(struct track *t)
{
    struct queue *q = kap_heap_pop(&t->ready);
    q->ready_place = 0;
    return q;
}

void dispatch_forget_failure(struct queue *q)
{
    kap_free(q->failure);
    q->failure = NULL;
}

static void drop_queue(struct kap_dispatch *d, struct queue *q, struct kap_str event_id)
{
    unready(q);
    dispatch_forget_failure(q);
    dispatch_wake_clear(d, &q->wake);
    kap_map_del(q->lane->queues, event_id);
    kap_free(q);
    d->nqueues--;
}

/* Frees an empty queue if there are many, as most event IDs have events only rarely. That goes on until the burst is over: its
 * last queues are spread over the heap, and each would keep a page in memory. */
void dispatch_end_queue(struct kap_dispatch *d, struct queue *q, struct kap_str event_id)
{
    const bool has_many = d->nqueues > KEPT_QUEUES || q->lane->had_many_queues;
    q->lane->had_many_queues = has_many && q->lane->pending > 0;
    if (!q->failure && has_many)
        drop_queue(d, q, event_id);
}

static void drop_lane(struct kap_dispatch *d, struct lane *l)
{
    size_t i = 0;
    void *value;
    struct kap_str event_id;
    while (kap_map_next(l->queues, &i, &event_id, &value)) {
        struct queue *q = value;
        while (q->first)
            kap_event_unref(dispatch_queue_remove(q, &q->first));
        drop_queue(d, q, event_id);
    }
    dispatch_wake_clear(d, &l->wake);
    kap_heap_done(&l->first.ready);
    kap_heap_done(&l->again.ready);
    kap_awaited_done(&l->awaited);
    kap_map_free(l->queues);
    kap_free(l->topic);
    kap_free(l->handler);
    kap_free(l);
}

/* --- starting attempts --- */

void dispatch_add_job(struct jobs *js, struct job *j)
{
    j->next = NULL;
    *js->last = j;
    js->last = &j->next;
}

struct job *dispatch_take(struct jobs *js)
{
    struct job *j = js->first;
    if (!j)
        return NULL;
    js->first = j->next;
    if (!js->first)
        js->last = &js->first;
    return j;
}

static void start_blocking(struct kap_dispatch *d, struct job *j)
{
    if (!dispatch_enter_share(d, j))
        return;
    dispatch_add_job(&d->blocking, j);
    const size_t takers = d->idle + d->seeking;
    size_t waiting = 0;
    for (const struct job *w = d->blocking.first; w && waiting <= takers; w = w->next)
        waiting++;
    if (waiting <= d->seeking)
        return; /* an idle thread will take the job without a signal */
    pthread_t thread;
    if (waiting > takers && d->threads < d->opts.threads &&
        kap_thread_start(&thread, "handlers", dispatch_pool, d) == 0) {
        d->threads++;
        pthread_detach(thread);
    }
    pthread_cond_signal(&d->work);
}

/* Whether an earlier announced event has not arrived yet. */
static bool is_preceded(const struct lane *l, const struct track *t)
{
    const struct queue *q = kap_heap_peek(&t->ready);
    return l->in_order && t == &l->first && q && q->first->order > kap_awaited_first(&l->awaited);
}

/* Starts up to `most` ready deliveries of a track as one job. Takes the reference h, which may be NULL. */
static void start(struct kap_dispatch *d, struct lane *l, struct track *t, struct kap_handler *h, size_t most)
{
    size_t n = KAP_MIN(t->ready.n, most);
    struct job *j = kap_alloc(sizeof *j + n * sizeof *j->attempts);
    *j = (struct job){ .lane = l,
                       .handler = h,
                       .dispatch = d,
                       .began_ns = dispatch_now(d),
                       .careful = d->caution.for_ns > 0 && dispatch_now(d) - l->answered_ns > PROVEN_NS };
    if (is_preceded(l, t)) { /* the wait for it has timed out */
        const struct queue *q = kap_heap_peek(&t->ready);
        kap_awaited_skip(&l->awaited, q->first->order, dispatch_now(d));
    }
    for (size_t i = 0; i < n; i++) {
        if (is_preceded(l, t)) {
            n = i;
            break;
        }
        struct queue *q = take_ready(t);
        if (q->failure && !dispatch_has_failed(q->failure, q->first)) { /* it is of an earlier event */
            dispatch_forget_failure(q);
            q->unsure = 0;
        }
        q->running = true;
        q->left = n > 1; /* a single delivery of a combined attempt cannot be cancelled */
        q->attempts++;
        j->attempts[i] = (struct attempt){ q, kap_event_ref(q->first->ev), q->attempts + q->first->failed,
                                           q->first->born_ns };
    }
    j->n = n;
    if (h && !atomic_load(&h->retired))
        l->missing_ns = 0;
    else if (l->missing_ns == 0)
        l->missing_ns = dispatch_now(d);
    l->running += n;
    t->running += n;
    l->latest = t;
    /* This is also used without a handler: the HTTP thread reports that it does not exist. */
    if (h && !h->type->build) {
        start_blocking(d, j);
    } else {
        dispatch_add_job(&d->http, j);
        curl_multi_wakeup(d->multi);
    }
}

/* The maximum number of deliveries in one attempt. */
static size_t max_deliveries(const struct track *t, const struct kap_handler *h)
{
    return h && h->type->send_many && h->rate_limit <= 0 && t->failures < PAUSE_AFTER ? TOGETHER : 1;
}

/* The maximum number of deliveries in progress. */
static size_t limit_of(const struct kap_dispatch *d, const struct kap_handler *h)
{
    if (h && h->concurrency)
        return h->concurrency;
    if (h && h->type->send_many)
        return 1;
    return h && !h->type->build ? d->opts.blocking_per_handler : d->opts.http_per_handler;
}

/* When the rate limit allows the next attempt of the lane: a token bucket with the tokens of one second, at least
 * one. */
static int64_t allowed_at(const struct kap_dispatch *d, struct lane *l, const struct kap_handler *h)
{
    const int64_t now = dispatch_now(d);
    if (!h || h->rate_limit <= 0)
        return now;
    const double most = h->rate_limit > 1 ? h->rate_limit : 1;
    const double gained = l->filled_ns ? (double)(now - l->filled_ns) / (double)KAP_S * h->rate_limit : most;
    l->tokens = KAP_MIN(l->tokens + gained, most);
    l->filled_ns = now;
    if (l->tokens >= 1)
        return now;
    return now + (int64_t)KAP_MIN((1 - l->tokens) / h->rate_limit * (double)KAP_S + 1, (double)KAP_HOUR);
}

/* The earliest time at which a track may start an attempt. INT64_MAX: it has to wait for something other than time. */
static int64_t ready_at(const struct lane *l, const struct track *t, size_t limit, int64_t now_ns)
{
    const size_t share = t == &l->again ? KAP_MAX(limit / 2, (size_t)1) : limit;
    if (t->ready.n == 0 || t->running >= (t->failures >= PAUSE_AFTER ? 1 : share))
        return INT64_MAX;
    int64_t at = t->failures >= PAUSE_AFTER ? t->retry_at_ns : 0;
    const bool few = l->pending - l->running <= BACKLOG;
    if (few && t == &l->first && (t->running || l->unconfirmed))
        at = KAP_MAX(at, l->started_ns + HEAD_START_NS);
    if (is_preceded(l, t))
        at = KAP_MAX(at, l->awaited.since_ns + AWAIT_NS);
    return KAP_MAX(at, now_ns);
}

/* Whether alerts that arrive together are combined into one message. Not if options contain tags of the alert, as
 * recipients may differ then. */
static bool combines_alerts(const struct kap_dispatch *d, const struct kap_handler *h)
{
    return d->opts.single_messages && h && h->rules.deliver == KAP_DELIVER_NEWEST && !h->type->send_many &&
           !h->varies && !kap_handler_has_groups(h);
}

/* The track that may start earlier. If both may start at the same time, they alternate. */
static struct track *next_track(struct lane *l, size_t limit, int64_t now_ns, int64_t *at_ns)
{
    const int64_t first = ready_at(l, &l->first, limit, now_ns), again = ready_at(l, &l->again, limit, now_ns);
    *at_ns = KAP_MIN(first, again);
    if (first == again)
        return l->latest == &l->first ? &l->again : &l->first;
    return first < again ? &l->first : &l->again;
}

/* Starts one attempt, if one may start now. */
static bool start_next(struct kap_dispatch *d, struct lane *l, struct kap_handler *h)
{
    int64_t at;
    const size_t limit = limit_of(d, h);
    if (l->running >= limit)
        return false;
    struct track *t = next_track(l, limit, dispatch_now(d), &at);
    if (at == INT64_MAX)
        return false;
    at = KAP_MAX(KAP_MAX(at, l->asked_ns), allowed_at(d, l, h));
    if (d->caution.for_ns)
        at = KAP_MAX(at, l->held_ns);
    if (at > atomic_load(&d->lease_ns))
        at = KAP_MAX(at, dispatch_now(d) + LOOK_AGAIN_NS);
    const struct delivery *next = ((const struct queue *)kap_heap_peek(&t->ready))->first;
    const int64_t oldest_ns = next->born_ns;
    const bool combines = combines_alerts(d, h) && !(next->is_apart && t == &l->first);
    size_t most = max_deliveries(t, h);
    if (combines)
        at = KAP_MAX(at,
                     kap_burst_next(&l->burst, d->opts.single_messages, t->ready.n, oldest_ns, dispatch_now(d), &most));
    if (dispatch_now(d) < at) {
        dispatch_wake_set(d, &l->wake, at);
        return false;
    }
    if (combines)
        kap_burst_sent(&l->burst, most, oldest_ns, dispatch_now(d));
    l->tokens -= h && h->rate_limit > 0;
    if (t == &l->first)
        l->started_ns = dispatch_now(d);
    start(d, l, t, h ? kap_handler_ref(h) : NULL, most);
    return true;
}

/* Starts all attempts that the lane may start now. */
void dispatch_pump(struct kap_dispatch *d, struct lane *l)
{
    if (d->stopping || l->first.ready.n + l->again.ready.n == 0)
        return;
    struct kap_handler *h = kap_topics_handler(d->opts.topics, kap_str(l->topic), kap_str(l->handler));
    l->in_order = h && h->type->send_many;
    while (start_next(d, l, h))
        continue;
    kap_handler_unref(h);
}

/* --- events that must not be sent --- */

bool dispatch_is_void(const struct kap_dispatch *d, const struct job *j)
{
    bool wanted = false;
    for (size_t i = 0; i < j->n; i++)
        wanted |= !j->attempts[i].queue->dropped;
    return !wanted || dispatch_now(d) > atomic_load(&d->lease_ns);
}

bool dispatch_may_leave(void *job)
{
    struct job *j = job;
    struct kap_dispatch *d = j->dispatch;
    kap_lock(&d->lock);
    const int64_t now = dispatch_now(d);
    const int64_t wait = j->left_ns ? 0 : kap_reachability_wait(&j->lane->reach, &d->caution, now);
    j->held = wait > 0 || dispatch_is_void(d, j);
    if (wait > 0)
        j->lane->held_ns = now + wait;
    if (!j->held && !j->left_ns) {
        j->left_ns = now;
        for (size_t i = 0; i < j->n; i++)
            j->attempts[i].queue->left = true;
    }
    kap_unlock(&d->lock);
    return !j->held;
}

void dispatch_put_back(struct kap_dispatch *d, struct job *j)
{
    struct lane *l = j->lane;
    for (size_t i = 0; i < j->n; i++) {
        struct queue *q = j->attempts[i].queue;
        q->running = false;
        l->running--;
        q->track->running--;
        q->attempts--;
        if (q->dropped) {
            q->attempts = q->unsure = 0;
            kap_event_unref(dispatch_queue_remove(q, &q->first));
        }
        q->dropped = false;
        if (q->first)
            dispatch_make_ready(d, q);
        else
            dispatch_end_queue(d, q, j->attempts[i].ev->id);
    }
    dispatch_drop(j);
    dispatch_pump(d, l);
}

/* --- timers, for the HTTP thread --- */

int dispatch_run_wakes(struct kap_dispatch *d)
{
    int pause_ms = 1000;
    struct wake *w;
    while ((w = kap_heap_peek(&d->wakes))) {
        const int64_t left_ns = w->at_ns - dispatch_now(d);
        if (left_ns > 0) {
            pause_ms = (int)KAP_MIN(left_ns / KAP_MS + 1, pause_ms);
            break;
        }
        dispatch_wake_clear(d, w);
        if (w->queue)
            dispatch_make_ready(d, w->queue);
        dispatch_pump(d, w->lane);
    }
    d->http_awake_ns = dispatch_now(d) + pause_ms * KAP_MS;
    return pause_ms;
}

/* --- public --- */

static void set_defaults(struct kap_dispatch_options *o)
{
    if (!o->clock)
        o->clock = &kap_clock_system;
    if (!o->http_per_handler)
        o->http_per_handler = 8;
    if (!o->blocking_per_handler)
        o->blocking_per_handler = 2;
    if (!o->threads)
        o->threads = 512;
    if (!o->backoff_min_ns)
        o->backoff_min_ns = 250 * KAP_MS;
    if (!o->backoff_max_ns)
        o->backoff_max_ns = 15 * KAP_S;
    if (!o->grace_ns)
        o->grace_ns = 60 * KAP_S;
}

struct kap_dispatch *kap_dispatch_new(const struct kap_dispatch_options *opts)
{
    struct kap_dispatch *d = KAP_NEW(struct kap_dispatch);
    d->opts = *opts;
    set_defaults(&d->opts);
    atomic_init(&d->lease_ns, INT64_MAX);
    kap_random_seed(&d->random, d->opts.seed);
    kap_mutex_init(&d->lock, "notify/dispatch");
    pthread_cond_init(&d->work, NULL);
    pthread_cond_init(&d->gone, NULL);
    d->lanes = kap_map_new();
    d->shares = kap_map_new();
    kap_heap_init(&d->wakes, wake_cmp, wake_moved);
    d->http.last = &d->http.first;
    d->blocking.last = &d->blocking.first;
    curl_global_init(CURL_GLOBAL_DEFAULT);
    d->multi = curl_multi_init();
    kap_thread_start(&d->http_thread, "handlers http", dispatch_http, d);
    return d;
}

void dispatch_drop(struct job *j)
{
    kap_http_send_free(j->http);
    kap_handler_unref(j->handler);
    kap_buf_done(&j->said);
    for (size_t i = 0; i < j->n; i++)
        kap_event_unref(j->attempts[i].ev);
    kap_free(j);
}

void kap_dispatch_stop(struct kap_dispatch *d)
{
    kap_lock(&d->lock);
    const bool was_stopped = d->stopping;
    d->stopping = true;
    atomic_store(&d->ends, true);
    pthread_cond_broadcast(&d->work);
    curl_multi_wakeup(d->multi);
    while (d->threads)
        kap_cond_wait(&d->gone, &d->lock);
    kap_unlock(&d->lock);
    if (!was_stopped)
        kap_thread_join(d->http_thread);
}

void kap_dispatch_free(struct kap_dispatch *d)
{
    if (!d)
        return;
    kap_dispatch_stop(d);
    dispatch_drop_transfers(d);
    for (struct job *j; (j = dispatch_take(&d->http));)
        dispatch_drop(j);
    dispatch_drop_shares(d);
    size_t i = 0;
    void *value;
    while (kap_map_next(d->lanes, &i, NULL, &value))
        drop_lane(d, value);
    kap_map_free(d->lanes);
    kap_heap_done(&d->wakes);
    curl_multi_cleanup(d->multi);
    pthread_cond_destroy(&d->gone);
    pthread_cond_destroy(&d->work);
    kap_mutex_destroy(&d->lock);
    kap_free(d);
}

void kap_dispatch_forget(struct kap_dispatch *d, struct kap_str topic, struct kap_str handler)
{
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    kap_buf_add(&key, topic);
    kap_buf_addc(&key, '\0');
    kap_buf_add(&key, handler);
    kap_lock(&d->lock);
    struct lane *l = kap_map_get(d->lanes, kap_buf_str(&key));
    if (l && l->pending == 0 && l->running == 0 && l->unconfirmed == 0) {
        if (d->latest == l)
            d->latest = NULL;
        kap_map_del(d->lanes, kap_buf_str(&key));
        drop_lane(d, l);
    }
    kap_unlock(&d->lock);
}

struct lanes { /* the lanes that a call has changed, each once */
    struct lane **v;
    size_t n, cap;
};

static struct lane *touch_lane(struct kap_dispatch *d, struct lanes *touched, struct kap_str topic,
                               struct kap_str handler)
{
    struct lane *l = lane_of(d, topic, handler);
    if (!l->touched) {
        KAP_GROW(touched->v, touched->cap, touched->n + 1);
        touched->v[touched->n++] = l;
        l->touched = true;
    }
    return l;
}

static bool is_same(const struct kap_event *a, const struct kap_event *b)
{
    return a == b || ((a->key[0] || a->key[1]) && a->key[0] == b->key[0] && a->key[1] == b->key[1]);
}

void kap_dispatch_send_all(struct kap_dispatch *d, const struct kap_dispatch_delivery *v, size_t n,
                           const struct kap_dispatch_outcome *confirmed, size_t nconfirmed)
{
    struct lanes touched = { 0 };
    kap_lock(&d->lock);
    const int64_t came_ns = dispatch_now(d);
    for (size_t i = 0; i < n; i++) {
        struct lane *l = touch_lane(d, &touched, v[i].ev->topic, v[i].handler);
        struct queue *q = queue_of(d, l, v[i].ev->id);
        /* The event is queued again while its earlier delivery makes an attempt, or waits for the next one. That delivery
         * is enough. */
        if (q->first && is_same(q->first->ev, v[i].ev))
            q->dropped = false;
        else
            queue_add(d, q, &v[i], came_ns);
        kap_awaited_came(&l->awaited, v[i].order, came_ns);
        if (!q->wake.place) /* otherwise its first delivery waits for a retry */
            dispatch_make_ready(d, q);
    }
    for (size_t i = 0; i < nconfirmed; i++) {
        struct lane *l = touch_lane(d, &touched, confirmed[i].ev->topic, confirmed[i].handler);
        if (l->unconfirmed > 0)
            l->unconfirmed--;
    }
    for (size_t i = 0; i < touched.n; i++) {
        touched.v[i]->touched = false;
        dispatch_pump(d, touched.v[i]);
    }
    kap_unlock(&d->lock);
    kap_free((void *)touched.v);
}

void kap_dispatch_announce(struct kap_dispatch *d, const struct kap_dispatch_place *v, size_t n)
{
    kap_lock(&d->lock);
    const int64_t now_ns = dispatch_now(d);
    for (size_t i = 0; i < n; i++) {
        struct lane *l = lane_of(d, v[i].topic, v[i].handler);
        if (l->pending == 0 && now_ns - l->awaited.since_ns > FORGET_NS)
            kap_awaited_skip(&l->awaited, v[i].order, now_ns);
        kap_awaited_add(&l->awaited, v[i].order, now_ns);
    }
    kap_unlock(&d->lock);
}

void kap_dispatch_send(struct kap_dispatch *d, struct kap_event *ev, struct kap_str handler, uint64_t order)
{
    kap_dispatch_send_all(d, &(struct kap_dispatch_delivery){ .ev = ev, .handler = handler, .order = order }, 1, NULL,
                          0);
}

bool kap_dispatch_cancel(struct kap_dispatch *d, const struct kap_event *ev, struct kap_str handler)
{
    kap_lock(&d->lock);
    struct lane *l = lane_of(d, ev->topic, handler);
    struct queue *q = kap_map_get(l->queues, ev->id);
    struct delivery **at = q ? &q->first : NULL;
    while (at && *at && !is_same((*at)->ev, ev))
        at = &(*at)->next;
    const bool runs = at && *at && q->running && *at == q->first;
    const bool found = at && *at && !(runs && (q->left || q->dropped));
    if (found && runs) {
        q->dropped = d->cuts = true;
        curl_multi_wakeup(d->multi);
    } else if (found) {
        if (at == &q->first) {
            q->attempts = 0; /* the failure is kept, as the event may be queued again */
            dispatch_wake_clear(d, &q->wake);
        }
        unready(q);
        struct kap_event *taken = dispatch_queue_remove(q, at);
        if (q->failure)
            d->has_cancelled_failures = true;
        if (!q->first && !q->failure)
            drop_queue(d, q, taken->id);
        else if (!q->wake.place)
            dispatch_make_ready(d, q);
        kap_event_unref(taken);
        dispatch_pump(d, l);
    }
    kap_unlock(&d->lock);
    return found;
}

void kap_dispatch_ended(struct kap_dispatch *d, struct kap_str topic, struct kap_str handler, struct kap_str id)
{
    if (!atomic_load_explicit(&d->has_cancelled_failures, memory_order_relaxed))
        return;
    kap_lock(&d->lock);
    const struct lane *l = find_lane(d, topic, handler);
    struct queue *q = l ? kap_map_get(l->queues, id) : NULL;
    if (q && !q->first && !q->running)
        drop_queue(d, q, id);
    kap_unlock(&d->lock);
}

void kap_dispatch_lease(struct kap_dispatch *d, int64_t until_ns, const struct kap_reachability_rule *caution)
{
    atomic_store(&d->lease_ns, until_ns);
    if (memcmp(&d->caution, caution, sizeof *caution) == 0) /* only this thread changes it */
        return;
    kap_lock(&d->lock);
    d->caution = *caution;
    kap_unlock(&d->lock);
}
