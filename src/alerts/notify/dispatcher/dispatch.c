/* The dispatcher's queues and its public functions. dispatch.h explains the rules, and dispatch_impl.h the structures.
 *
 * Each handler has a handler queue, which has an ID queue for each event ID. ID queues that are ready wait in one of
 * the two tracks of a send queue, for first attempts or for retries. dispatch_start.c takes them from there. Static
 * functions that change queues are called with the dispatcher's lock held. */
#include "alerts/notify/dispatcher/dispatch_impl.h"

#include "alerts/state/escalation/announcement_event.h"
#include "base/memory/mem.h"
#include "base/network/http.h"
#include "base/threads/thread.h"
#include "base/time/duration.h"

#include <assert.h>
#include <stdatomic.h>

/* The page that replaces a dropped one reaches the dispatcher within this time. */
#define REPLACEMENT_NS (5 * KAP_S)

/* An announced event that is not queued within this time is assumed to be delivered by another member. */
#define ANNOUNCEMENT_TTL_NS (10 * KAP_S)

int64_t dispatch_now(const struct kap_dispatch *d)
{
    return kap_clock_mono(d->opts.clock);
}

int64_t dispatch_to_wall(const struct kap_dispatch *d, int64_t mono_ns)
{
    return mono_ns + kap_clock_wall(d->opts.clock) - dispatch_now(d);
}

/* --- Wakeups --- */

static int compare_wakeups(const void *a, const void *b)
{
    const struct wakeup *x = a, *y = b;
    if (x->at_ns != y->at_ns)
        return x->at_ns < y->at_ns ? -1 : 1;
    return x->seq < y->seq ? -1 : x->seq > y->seq;
}

static void on_wakeup_moved(void *item, size_t index)
{
    ((struct wakeup *)item)->heap_pos = index + 1;
}

void dispatch_clear_wakeup(struct kap_dispatch *d, struct wakeup *w)
{
    if (w->heap_pos)
        kap_heap_remove(&d->wakeups, w->heap_pos - 1);
    w->heap_pos = 0;
}

void dispatch_set_wakeup(struct kap_dispatch *d, struct wakeup *w, int64_t at_ns)
{
    dispatch_clear_wakeup(d, w);
    w->at_ns = at_ns;
    w->seq = ++d->seq;
    kap_heap_push(&d->wakeups, w);
    if (at_ns < d->http_awake_ns)
        curl_multi_wakeup(d->multi);
}

/* --- Handler queues and ID queues --- */

/* Orders the ID queues of first attempts by their first deliveries. At equal urgency, alerts that are sent alone
 * come first. */
static int compare_by_order(const void *a, const void *b)
{
    const struct id_queue *p = a, *q = b;
    const struct delivery *x = p->first, *y = q->first;
    if (p->urgency != q->urgency)
        return p->urgency > q->urgency ? -1 : 1;
    if (x->is_sent_alone != y->is_sent_alone)
        return x->is_sent_alone ? -1 : 1;
    if (x->order != y->order)
        return x->order < y->order ? -1 : 1;
    return x->seq < y->seq ? -1 : x->seq > y->seq;
}

/* Orders the ID queues of retries by urgency, and then by when they became ready, so that each of them gets its
 * turn. */
static int compare_by_readiness(const void *a, const void *b)
{
    const struct id_queue *p = a, *q = b;
    if (p->urgency != q->urgency)
        return p->urgency > q->urgency ? -1 : 1;
    return p->ready_seq < q->ready_seq ? -1 : p->ready_seq > q->ready_seq;
}

static void on_ready_queue_moved(void *item, size_t index)
{
    ((struct id_queue *)item)->ready_pos = index + 1;
}

void dispatch_init_send_queue(struct send_queue *sq)
{
    kap_heap_init(&sq->first_attempts.ready, compare_by_order, on_ready_queue_moved);
    kap_heap_init(&sq->retries.ready, compare_by_readiness, on_ready_queue_moved);
    sq->wakeup.send_queue = sq;
}

static void release_send_queue(struct kap_dispatch *d, struct send_queue *sq)
{
    assert(sq->pending == 0);
    dispatch_clear_wakeup(d, &sq->wakeup);
    kap_heap_done(&sq->first_attempts.ready);
    kap_heap_done(&sq->retries.ready);
    kap_awaited_done(&sq->awaited);
}

struct kap_handler *dispatch_find_handler(const struct kap_dispatch *d, const struct handler_queue *hq)
{
    return kap_topics_find_handler(d->opts.topics, kap_str(hq->topic), kap_str(hq->handler));
}

static void add_handler_key(struct kap_buf *key, struct kap_str topic, struct kap_str handler)
{
    kap_buf_add(key, topic);
    kap_buf_addc(key, '\0');
    kap_buf_add(key, handler);
}

static struct handler_queue *find_handler_queue(struct kap_dispatch *d, struct kap_str topic, struct kap_str handler)
{
    struct handler_queue *latest = d->last_found;
    if (latest && kap_str_is(handler, latest->handler) && kap_str_is(topic, latest->topic))
        return latest;
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    add_handler_key(&key, topic, handler);
    return d->last_found = kap_map_get(d->handler_queues, kap_buf_str(&key));
}

/* Returns the queue of a handler, and creates it if there is none. */
static struct handler_queue *ensure_handler_queue(struct kap_dispatch *d, struct kap_str topic, struct kap_str handler)
{
    struct handler_queue *hq = find_handler_queue(d, topic, handler);
    if (hq)
        return hq;
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    add_handler_key(&key, topic, handler);
    hq = d->last_found = KAP_NEW(struct handler_queue);
    hq->topic = kap_strndup(key.p, key.n);
    hq->handler = hq->topic + topic.n + 1;
    hq->queues = kap_map_new();
    hq->send_queue = &hq->own_send_queue;
    dispatch_init_send_queue(hq->send_queue);
    kap_map_put(d->handler_queues, kap_buf_str(&key), hq);
    return hq;
}

/* Returns the queue of an event ID, and creates it if there is none. */
static struct id_queue *ensure_id_queue(struct handler_queue *hq, struct kap_str event_id)
{
    struct id_queue *q = kap_map_get(hq->queues, event_id);
    if (q)
        return q;
    q = KAP_NEW(struct id_queue);
    q->handler_queue = hq;
    q->wakeup.queue = q;
    kap_map_put(hq->queues, event_id, q);
    return q;
}

static void append_delivery(struct kap_dispatch *d, struct id_queue *q, const struct kap_dispatch_delivery *v,
                            int64_t now_ns)
{
    struct delivery **at = &q->first;
    while (*at) /* The list is short, as the caller usually queues an event only when the previous one has ended. */
        at = &(*at)->next;
    *at = KAP_NEW(struct delivery);
    **at = (struct delivery){ .ev = kap_event_ref(v->ev),
                              .order = v->order,
                              .seq = ++d->seq,
                              .earlier_failures = v->failed,
                              .passes_on_refusal = v->passes_on_refusal,
                              .arrived_ns = v->arrived_ns ? v->arrived_ns : now_ns };
    struct handler_queue *hq = q->handler_queue;
    if (hq->pending++ == 0) {
        if (!hq->replaced_ns || now_ns - hq->replaced_ns > REPLACEMENT_NS)
            hq->pending_since_ns = now_ns;
        hq->send_queue = dispatch_choose_send_queue(d, hq);
    }
    hq->send_queue->pending++;
    q->wakeup.send_queue = hq->send_queue;
}

void dispatch_make_ready(struct kap_dispatch *d, struct id_queue *q)
{
    if (q->ready_pos || q->job || q->wakeup.heap_pos || !q->first)
        return;
    struct send_queue *sq = q->handler_queue->send_queue;
    /* A call or SMS that is tried again takes the new alerts with it, so a phone uses only one track. */
    q->track = (q->attempts || q->first->earlier_failures) && !sq->is_for_phone ? &sq->retries : &sq->first_attempts;
    q->urgency = dispatch_get_urgency(d, q);
    if (kap_event_is_announcement(q->first->ev)) /* It goes first, so that it does not split a burst. */
        q->first->is_sent_alone = true;
    else if (d->opts.single_messages && q->track == &sq->first_attempts && q->first->ev->level != KAP_LEVEL_OK)
        q->first->is_sent_alone |= kap_burst_should_send_alone(&sq->burst, q->first->ev, q->track->ready.n > 0,
                                                               dispatch_now(d));
    q->ready_seq = ++d->seq;
    kap_heap_push(&q->track->ready, q);
}

/* Takes the ID queue out of its track, and removes a delivery. Returns its event, which the caller owns. */
static struct kap_event *unlink_delivery(struct id_queue *q, struct delivery **at)
{
    KAP_AUTO_FREE struct delivery *del = *at;
    if (q->ready_pos)
        kap_heap_remove(&q->track->ready, q->ready_pos - 1);
    q->ready_pos = 0;
    *at = del->next;
    q->handler_queue->pending--;
    q->handler_queue->send_queue->pending--;
    return del->ev;
}

static void free_id_queue(struct kap_dispatch *d, struct id_queue *q, struct kap_str event_id)
{
    while (q->first)
        kap_event_unref(unlink_delivery(q, &q->first));
    dispatch_clear_wakeup(d, &q->wakeup);
    kap_map_del(q->handler_queue->queues, event_id);
    kap_free(q->failure);
    kap_free(q);
}

void dispatch_remove_delivery(struct kap_dispatch *d, struct id_queue *q, struct delivery **at)
{
    struct kap_event *ev = unlink_delivery(q, at);
    if (q->first || q->failure)
        dispatch_make_ready(d, q);
    else
        free_id_queue(d, q, ev->id);
    kap_event_unref(ev);
}

static void free_handler_queue(struct kap_dispatch *d, struct handler_queue *hq)
{
    size_t i = 0;
    void *value;
    struct kap_str event_id;
    while (kap_map_next(hq->queues, &i, &event_id, &value))
        free_id_queue(d, value, event_id);
    release_send_queue(d, &hq->own_send_queue);
    kap_map_free(hq->queues);
    kap_free(hq->topic);
    kap_free(hq);
}

/* --- Jobs that must not be sent --- */

bool dispatch_is_obsolete(const struct kap_dispatch *d, const struct job *j)
{
    return j->is_cancelled || dispatch_now(d) > atomic_load(&d->lease_ns);
}

bool dispatch_may_send(void *job)
{
    struct job *j = job;
    struct kap_dispatch *d = j->dispatch;
    kap_lock(&d->lock);
    const int64_t now = dispatch_now(d);
    const int64_t wait = j->cleared_ns
                             ? 0
                             : kap_reachability_wait(&j->send_queue->reachability, &d->reachability_rule, now);
    j->is_send_denied = wait > 0 || dispatch_is_obsolete(d, j);
    if (wait > 0)
        j->send_queue->next_probe_ns = now + wait;
    if (!j->is_send_denied && !j->cleared_ns)
        j->cleared_ns = now;
    kap_unlock(&d->lock);
    return !j->is_send_denied;
}

/* --- Wakeups on the HTTP thread --- */

int dispatch_run_wakeups(struct kap_dispatch *d)
{
    int pause_ms = 1000;
    struct wakeup *w;
    while ((w = kap_heap_peek(&d->wakeups))) {
        const int64_t left_ns = w->at_ns - dispatch_now(d);
        if (left_ns > 0) {
            pause_ms = (int)KAP_MIN(left_ns / KAP_MS + 1, pause_ms);
            break;
        }
        dispatch_clear_wakeup(d, w);
        if (w->queue)
            dispatch_make_ready(d, w->queue);
        /* The alerts of a call that may have arrived are due at the same time, and are tried again in one call. */
        const struct wakeup *next = kap_heap_peek(&d->wakeups);
        if (!next || next->send_queue != w->send_queue || next->at_ns != w->at_ns)
            dispatch_start_jobs(d, w->send_queue);
    }
    d->http_awake_ns = dispatch_now(d) + pause_ms * KAP_MS;
    return pause_ms;
}

/* --- Public functions --- */

static void set_defaults(struct kap_dispatch_options *o)
{
    if (!o->clock)
        o->clock = &kap_clock_system;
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
    d->handler_queues = kap_map_new();
    d->shared_queues = kap_map_new();
    d->limited_accounts = kap_map_new();
    d->quotas = kap_map_new();
    kap_heap_init(&d->wakeups, compare_wakeups, on_wakeup_moved);
    TAILQ_INIT(&d->http_jobs);
    TAILQ_INIT(&d->transfers);
    d->pool = kap_pool_new("handlers", POOL_THREADS);
    curl_global_init(CURL_GLOBAL_DEFAULT);
    d->multi = kap_http_new_multi();
    kap_thread_start(&d->http_thread, "handlers http", dispatch_run_http_thread, d);
    return d;
}

void dispatch_free_job(struct job *j)
{
    kap_http_send_free(j->http);
    kap_handler_unref(j->handler);
    kap_buf_done(&j->sent_text);
    for (size_t i = 0; i < j->n; i++)
        kap_event_unref(j->attempts[i].ev);
    kap_free(j);
}

void kap_dispatch_stop(struct kap_dispatch *d)
{
    kap_lock(&d->lock);
    const bool was_stopped = atomic_exchange(&d->is_stopping, true);
    kap_unlock(&d->lock);
    if (was_stopped)
        return;
    curl_multi_wakeup(d->multi);
    kap_pool_free(d->pool);
    kap_thread_join(d->http_thread);
}

void kap_dispatch_free(struct kap_dispatch *d)
{
    if (!d)
        return;
    kap_dispatch_stop(d);
    for (struct job *j; (j = dispatch_take_job(&d->transfers));) {
        curl_multi_remove_handle(d->multi, j->http->easy);
        dispatch_free_job(j);
    }
    for (struct job *j; (j = dispatch_take_job(&d->http_jobs));)
        dispatch_free_job(j);
    kap_map_free(d->quotas);
    size_t i = 0;
    void *value;
    while (kap_map_next(d->handler_queues, &i, NULL, &value))
        free_handler_queue(d, value);
    kap_map_free(d->handler_queues);
    for (i = 0; kap_map_next(d->shared_queues, &i, NULL, &value);) {
        release_send_queue(d, value);
        kap_free(value);
    }
    kap_map_free(d->shared_queues);
    for (i = 0; kap_map_next(d->limited_accounts, &i, NULL, &value);)
        kap_free(value);
    kap_map_free(d->limited_accounts);
    kap_heap_done(&d->wakeups);
    curl_easy_cleanup(d->idle_easy);
    curl_multi_cleanup(d->multi);
    kap_mutex_destroy(&d->lock);
    kap_free(d);
}

void kap_dispatch_forget(struct kap_dispatch *d, struct kap_str topic, struct kap_str handler)
{
    kap_lock(&d->lock);
    struct handler_queue *hq = find_handler_queue(d, topic, handler);
    if (hq && hq->pending == 0 && hq->unconfirmed == 0) {
        d->last_found = NULL;
        kap_map_del(d->handler_queues, kap_strn(hq->topic, topic.n + 1 + handler.n));
        free_handler_queue(d, hq);
    }
    kap_unlock(&d->lock);
}

/* Returns whether two events are the same object, or have the same key in the replicated log. */
static bool is_same_event(const struct kap_event *a, const struct kap_event *b)
{
    return a == b || ((a->key[0] || a->key[1]) && a->key[0] == b->key[0] && a->key[1] == b->key[1]);
}

/* Queues a delivery, and returns the queue of its handler. Starts no job. */
static struct handler_queue *queue_delivery(struct kap_dispatch *d, const struct kap_dispatch_delivery *v,
                                            int64_t now_ns)
{
    struct handler_queue *hq = ensure_handler_queue(d, v->ev->topic, v->handler);
    struct id_queue *q = ensure_id_queue(hq, v->ev->id);
    /* If the event is queued again while its earlier delivery is being attempted or waits for a retry, that delivery is
     * enough. */
    if (!q->first || !is_same_event(q->first->ev, v->ev))
        append_delivery(d, q, v, now_ns);
    else if (q->job)
        q->job->is_cancelled = false;
    kap_awaited_remove(&hq->own_send_queue.awaited, v->order, now_ns);
    dispatch_make_ready(d, q);
    return hq;
}

void kap_dispatch_send_all(struct kap_dispatch *d, const struct kap_dispatch_delivery *v, size_t n,
                           const struct kap_dispatch_outcome *confirmed, size_t nconfirmed)
{
    KAP_AUTO_FREE struct handler_queue **touched = KAP_ARRAY(struct handler_queue *, n + nconfirmed + 1);
    kap_lock(&d->lock);
    const int64_t now_ns = dispatch_now(d);
    for (size_t i = 0; i < n; i++) {
        touched[i] = queue_delivery(d, &v[i], now_ns);
        touched[i]->is_touched = true;
    }
    for (size_t i = 0; i < nconfirmed; i++) {
        struct handler_queue *hq = touched[n + i] = ensure_handler_queue(d, confirmed[i].ev->topic,
                                                                         confirmed[i].handler);
        hq->unconfirmed -= hq->unconfirmed > 0;
        hq->is_touched = true;
    }
    for (size_t i = 0; i < n + nconfirmed; i++) {
        if (touched[i]->is_touched)
            dispatch_start_jobs(d, touched[i]->send_queue);
        touched[i]->is_touched = false;
    }
    kap_unlock(&d->lock);
}

void kap_dispatch_announce(struct kap_dispatch *d, const struct kap_dispatch_position *v, size_t n)
{
    kap_lock(&d->lock);
    const int64_t now_ns = dispatch_now(d);
    for (size_t i = 0; i < n; i++) {
        struct handler_queue *hq = ensure_handler_queue(d, v[i].topic, v[i].handler);
        if (hq->pending == 0 && now_ns - hq->own_send_queue.awaited.since_ns > ANNOUNCEMENT_TTL_NS)
            kap_awaited_skip(&hq->own_send_queue.awaited, v[i].order, now_ns);
        kap_awaited_add(&hq->own_send_queue.awaited, v[i].order, now_ns);
    }
    kap_unlock(&d->lock);
}

void kap_dispatch_send(struct kap_dispatch *d, struct kap_event *ev, struct kap_str handler, uint64_t order)
{
    kap_dispatch_send_all(d, &(struct kap_dispatch_delivery){ .ev = ev, .handler = handler, .order = order }, 1, NULL,
                          0);
}

static bool cancel_delivery(struct kap_dispatch *d, struct id_queue *q, const struct kap_event *ev)
{
    struct send_queue *sq = q->handler_queue->send_queue;
    struct delivery **at = &q->first;
    while (*at && !is_same_event((*at)->ev, ev))
        at = &(*at)->next;
    struct job *j = at == &q->first ? q->job : NULL;
    /* An attempt can no longer be cancelled once its event is being sent, or if it shares its job with other events. */
    if (!*at || (j && (j->cleared_ns || j->n > 1 || j->is_cancelled)))
        return false;
    if (q->failure)
        d->has_cancelled_failures = true;
    if (j) {
        j->is_cancelled = d->has_cancelled_jobs = true;
        curl_multi_wakeup(d->multi);
        return true;
    }
    if (at == &q->first) {
        q->attempts = 0; /* The failure is kept, as the event may be queued again. */
        dispatch_clear_wakeup(d, &q->wakeup);
    }
    dispatch_remove_delivery(d, q, at);
    dispatch_start_jobs(d, sq);
    return true;
}

bool kap_dispatch_cancel(struct kap_dispatch *d, const struct kap_event *ev, struct kap_str handler)
{
    kap_lock(&d->lock);
    struct id_queue *q = kap_map_get(ensure_handler_queue(d, ev->topic, handler)->queues, ev->id);
    const bool is_cancelled = q && cancel_delivery(d, q, ev);
    kap_unlock(&d->lock);
    return is_cancelled;
}

bool kap_dispatch_is_paused(struct kap_dispatch *d, struct kap_str topic, struct kap_str handler, struct kap_str id)
{
    kap_lock(&d->lock);
    const struct handler_queue *hq = find_handler_queue(d, topic, handler);
    bool is_paused = hq && !hq->send_queue->is_shared && kap_burst_is_paused(&hq->send_queue->burst, dispatch_now(d));
    const struct id_queue *q = is_paused ? kap_map_get(hq->queues, id) : NULL;
    if (q && q->first && (q->job || q->first->is_sent_alone))
        is_paused = false;
    kap_unlock(&d->lock);
    return is_paused;
}

void kap_dispatch_note_ended(struct kap_dispatch *d, struct kap_str topic, struct kap_str handler, struct kap_str id,
                             bool may_return)
{
    if (!atomic_load_explicit(&d->has_cancelled_failures, memory_order_relaxed))
        return;
    kap_lock(&d->lock);
    const struct handler_queue *hq = find_handler_queue(d, topic, handler);
    struct id_queue *q = hq ? kap_map_get(hq->queues, id) : NULL;
    if (q && q->failure)
        q->failure->expires_ns = 0;
    if (q && !q->first && !(may_return && q->unsure_attempts))
        free_id_queue(d, q, id);
    kap_unlock(&d->lock);
}

void kap_dispatch_set_lease(struct kap_dispatch *d, int64_t until_ns, const struct kap_reachability_rule *rule)
{
    atomic_store(&d->lease_ns, until_ns);
    /* Only the calling thread changes the rule, so it can be read without the lock. */
    if (memcmp(&d->reachability_rule, rule, sizeof *rule) == 0)
        return;
    kap_lock(&d->lock);
    d->reachability_rule = *rule;
    kap_unlock(&d->lock);
}
