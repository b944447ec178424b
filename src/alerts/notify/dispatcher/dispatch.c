/* The dispatcher's queues and scheduling: decides when the next attempt to send an alert event to a handler may start,
 * and hands it as a job to the HTTP thread or the pool. dispatch.h explains the rules, and dispatch_impl.h the
 * structures.
 *
 * Each handler has a handler queue, which has an ID queue for each event ID. ID queues that are ready wait in one of
 * two tracks, for first attempts or for retries. dispatch_start_jobs() takes them from there, as far as concurrency,
 * rate limit, backoff and the lease (the time until which this member may send) allow. Static functions that change
 * queues are called with the dispatcher's lock held. */
#include "alerts/notify/dispatcher/dispatch_impl.h"

#include "alerts/state/escalation/announcement_event.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/threads/thread.h"
#include "base/time/duration.h"

#include <stdatomic.h>

/* After a successful delivery, the endpoint counts as reachable for this long. */
#define RECENT_SUCCESS_NS (100 * KAP_MS)
#define LEASE_POLL_NS (50 * KAP_MS) /* Interval of the checks for a new lease, once the lease has ended. */
#define BACKLOG 16 /* With more waiting deliveries than this, a handler starts attempts in parallel at once. */
/* With fewer waiting deliveries, a first attempt gets this head start before the next one begins. So a fast endpoint
 * receives events in order. */
#define HEAD_START_NS (250 * KAP_MS)
#define AWAIT_NS (250 * KAP_MS) /* How long a handler that gets events in order waits for an announced one. */
/* An announced event that is not queued within this time is assumed to be delivered by another member. */
#define ANNOUNCEMENT_TTL_NS (10 * KAP_S)
#define KEPT_QUEUES 1024 /* Up to this number of ID queues, empty ones are kept for the next event of their ID. */
#define BATCH_MAX 256    /* Most deliveries in one job, for handlers with `send_many`. */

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

/* Orders the ID queues of first attempts by their first deliveries. Alerts that are sent alone come first. */
static int compare_by_order(const void *a, const void *b)
{
    const struct delivery *x = ((const struct id_queue *)a)->first, *y = ((const struct id_queue *)b)->first;
    if (x->is_sent_alone != y->is_sent_alone)
        return x->is_sent_alone ? -1 : 1;
    if (x->order != y->order)
        return x->order < y->order ? -1 : 1;
    return x->seq < y->seq ? -1 : x->seq > y->seq;
}

/* Orders the ID queues of retries by when they became ready, so that each of them gets its turn. */
static int compare_by_readiness(const void *a, const void *b)
{
    const uint64_t x = ((const struct id_queue *)a)->ready_seq, y = ((const struct id_queue *)b)->ready_seq;
    return x < y ? -1 : x > y;
}

static void on_ready_queue_moved(void *item, size_t index)
{
    ((struct id_queue *)item)->ready_pos = index + 1;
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
    hq->topic = kap_strndup(topic.p, topic.n);
    hq->handler = kap_strndup(handler.p, handler.n);
    hq->queues = kap_map_new();
    kap_heap_init(&hq->first_attempts.ready, compare_by_order, on_ready_queue_moved);
    kap_heap_init(&hq->retries.ready, compare_by_readiness, on_ready_queue_moved);
    hq->wakeup.handler_queue = hq;
    kap_map_put(d->handler_queues, kap_buf_str(&key), hq);
    return hq;
}

/* Returns the queue of an event ID, and creates it if there is none. */
static struct id_queue *ensure_id_queue(struct kap_dispatch *d, struct handler_queue *hq, struct kap_str event_id)
{
    struct id_queue *q = kap_map_get(hq->queues, event_id);
    if (q)
        return q;
    q = KAP_NEW(struct id_queue);
    q->handler_queue = hq;
    q->last = &q->first;
    q->wakeup.handler_queue = hq;
    q->wakeup.queue = q;
    kap_map_put(hq->queues, event_id, q);
    d->nqueues++;
    return q;
}

static void append_delivery(struct kap_dispatch *d, struct id_queue *q, const struct kap_dispatch_delivery *v,
                            int64_t now_ns)
{
    struct delivery *del = q->is_embedded_used ? KAP_NEW(struct delivery) : &q->embedded;
    q->is_embedded_used = true;
    *del = (struct delivery){ .ev = kap_event_ref(v->ev),
                              .order = v->order,
                              .seq = ++d->delivery_seq,
                              .earlier_failures = v->failed,
                              .passes_on_refusal = v->passes_on_refusal,
                              .arrived_ns = v->arrived_ns ? v->arrived_ns : now_ns };
    *q->last = del;
    q->last = &del->next;
    if (q->handler_queue->pending++ == 0)
        q->handler_queue->stuck_since_ns = dispatch_now(d);
}

struct kap_event *dispatch_remove_delivery(struct id_queue *q, struct delivery **at)
{
    struct delivery *del = *at;
    struct kap_event *ev = del->ev;
    *at = del->next;
    if (!del->next)
        q->last = at;
    if (del == &q->embedded)
        q->is_embedded_used = false;
    else
        kap_free(del);
    q->handler_queue->pending--;
    return ev;
}

void dispatch_make_ready(struct kap_dispatch *d, struct id_queue *q)
{
    if (q->ready_pos || q->is_running || !q->first)
        return;
    q->track = q->attempts || q->first->earlier_failures ? &q->handler_queue->retries
                                                         : &q->handler_queue->first_attempts;
    if (kap_event_is_announcement(q->first->ev)) /* It goes first, so that it does not split a burst. */
        q->first->is_sent_alone = true;
    else if (d->opts.single_messages && q->track == &q->handler_queue->first_attempts &&
             q->first->ev->level != KAP_LEVEL_OK)
        q->first->is_sent_alone |= kap_burst_should_send_alone(&q->handler_queue->burst, q->first->ev->task,
                                                               q->track->ready.n > 0, dispatch_now(d));
    q->ready_seq = ++d->seq;
    kap_heap_push(&q->track->ready, q);
}

static void remove_from_track(struct id_queue *q)
{
    if (q->ready_pos)
        kap_heap_remove(&q->track->ready, q->ready_pos - 1);
    q->ready_pos = 0;
}

static struct id_queue *take_ready_queue(struct track *t)
{
    struct id_queue *q = kap_heap_pop(&t->ready);
    q->ready_pos = 0;
    return q;
}

void dispatch_forget_failure(struct id_queue *q)
{
    kap_free(q->failure);
    q->failure = NULL;
}

static void free_id_queue(struct kap_dispatch *d, struct id_queue *q, struct kap_str event_id)
{
    remove_from_track(q);
    dispatch_forget_failure(q);
    dispatch_clear_wakeup(d, &q->wakeup);
    kap_map_del(q->handler_queue->queues, event_id);
    kap_free(q);
    d->nqueues--;
}

/* Empty queues are freed if there are many, because most event IDs have events only rarely. Freeing then continues
 * until the handler has no pending deliveries: the last queues of a burst are spread over the heap, and each would keep
 * a page in memory. */
void dispatch_release_queue(struct kap_dispatch *d, struct id_queue *q, struct kap_str event_id)
{
    const bool has_many = d->nqueues > KEPT_QUEUES || q->handler_queue->had_many_queues;
    q->handler_queue->had_many_queues = has_many && q->handler_queue->pending > 0;
    if (!q->failure && has_many)
        free_id_queue(d, q, event_id);
}

static void free_handler_queue(struct kap_dispatch *d, struct handler_queue *hq)
{
    size_t i = 0;
    void *value;
    struct kap_str event_id;
    while (kap_map_next(hq->queues, &i, &event_id, &value)) {
        struct id_queue *q = value;
        while (q->first)
            kap_event_unref(dispatch_remove_delivery(q, &q->first));
        free_id_queue(d, q, event_id);
    }
    dispatch_clear_wakeup(d, &hq->wakeup);
    kap_heap_done(&hq->first_attempts.ready);
    kap_heap_done(&hq->retries.ready);
    kap_awaited_done(&hq->awaited);
    kap_map_free(hq->queues);
    kap_free(hq->topic);
    kap_free(hq->handler);
    kap_free(hq);
}

/* --- Starting jobs --- */

void dispatch_add_job(struct job_list *js, struct job *j)
{
    j->next = NULL;
    *js->last = j;
    js->last = &j->next;
}

struct job *dispatch_take_job(struct job_list *js)
{
    struct job *j = js->first;
    if (!j)
        return NULL;
    js->first = j->next;
    if (!js->first)
        js->last = &js->first;
    return j;
}

/* Queues a job for the pool, unless its server's quota is used up. Starts another thread if more jobs wait than there
 * are threads about to take one. */
static void submit_to_pool(struct kap_dispatch *d, struct job *j)
{
    if (!dispatch_acquire_quota(d, j))
        return;
    dispatch_add_job(&d->pool_jobs, j);
    const size_t available_threads = d->idle_threads + d->finishing_threads;
    size_t waiting = 0;
    for (const struct job *w = d->pool_jobs.first; w && waiting <= available_threads; w = w->next)
        waiting++;
    if (waiting <= d->finishing_threads)
        return; /* A thread that is finishing its job will take this one without a signal. */
    pthread_t thread;
    if (waiting > available_threads && d->threads < d->opts.threads &&
        kap_thread_start(&thread, "handlers", dispatch_run_pool_thread, d) == 0) {
        d->threads++;
        pthread_detach(thread);
    }
    pthread_cond_signal(&d->job_queued);
}

/* Returns whether the next delivery of the track should wait for an earlier event that was announced and is not queued
 * yet. */
static bool awaits_earlier_event(const struct handler_queue *hq, const struct track *t)
{
    const struct id_queue *q = kap_heap_peek(&t->ready);
    return hq->sends_in_order && t == &hq->first_attempts && q && q->first->order > kap_awaited_first(&hq->awaited);
}

/* Starts up to `max` ready deliveries of a track as one job. Takes over the reference `h`, which is NULL if the handler
 * does not exist. */
static void start_job(struct kap_dispatch *d, struct handler_queue *hq, struct track *t, struct kap_handler *h,
                      size_t max)
{
    size_t n = KAP_MIN(t->ready.n, max);
    struct job *j = kap_alloc(sizeof *j + n * sizeof *j->attempts);
    *j = (struct job){ .handler_queue = hq,
                       .handler = h,
                       .dispatch = d,
                       .began_ns = dispatch_now(d),
                       .needs_new_connection = d->reachability_rule.for_ns > 0 &&
                                               dispatch_now(d) - hq->last_success_ns > RECENT_SUCCESS_NS };
    if (awaits_earlier_event(hq, t)) { /* The wait for the announced events has timed out. */
        const struct id_queue *q = kap_heap_peek(&t->ready);
        kap_awaited_skip(&hq->awaited, q->first->order, dispatch_now(d));
    }
    for (size_t i = 0; i < n; i++) {
        const struct id_queue *next = kap_heap_peek(&t->ready);
        if (awaits_earlier_event(hq, t) || (i > 0 && kap_event_is_announcement(next->first->ev))) {
            n = i;
            break;
        }
        struct id_queue *q = take_ready_queue(t);
        /* The failure is that of an earlier event. */
        if (q->failure && !dispatch_is_failure_of(q->failure, q->first)) {
            dispatch_forget_failure(q);
            q->unsure_attempts = 0;
        }
        q->is_running = true;
        q->is_committed = n > 1; /* A delivery that shares its job cannot be cancelled. */
        q->attempts++;
        j->attempts[i] = (struct attempt){ q, kap_event_ref(q->first->ev), q->attempts + q->first->earlier_failures,
                                           q->first->arrived_ns };
    }
    j->n = n;
    if (h && !atomic_load(&h->is_retired))
        hq->missing_since_ns = 0;
    else if (hq->missing_since_ns == 0)
        hq->missing_since_ns = dispatch_now(d);
    hq->running += n;
    t->running += n;
    hq->latest_track = t;
    /* A job without a handler goes to the HTTP thread too, which reports that the handler does not exist. */
    if (h && !h->type->build) {
        submit_to_pool(d, j);
    } else {
        dispatch_add_job(&d->http_jobs, j);
        curl_multi_wakeup(d->multi);
    }
}

/* Returns the maximum number of deliveries in one job. */
static size_t max_deliveries(const struct track *t, const struct kap_handler *h)
{
    return h && h->type->send_many && h->rate_limit <= 0 && t->failures < THROTTLE_AFTER_FAILURES ? BATCH_MAX : 1;
}

/* Returns the maximum number of deliveries that the handler may have in progress when it starts a job. */
static size_t get_concurrency(const struct kap_dispatch *d, const struct kap_handler *h)
{
    if (h && h->concurrency)
        return h->concurrency;
    if (h && h->type->send_many)
        return 1;
    return h && !h->type->build ? d->opts.blocking_per_handler : d->opts.http_per_handler;
}

/* Refills the token bucket of the rate limit, and returns when it allows the next attempt. The bucket holds the tokens
 * of one second, and at least one. */
static int64_t check_rate_limit(const struct kap_dispatch *d, struct handler_queue *hq, const struct kap_handler *h)
{
    const int64_t now = dispatch_now(d);
    if (!h || h->rate_limit <= 0)
        return now;
    const double capacity = h->rate_limit > 1 ? h->rate_limit : 1;
    const double gained = hq->refilled_ns ? (double)(now - hq->refilled_ns) / (double)KAP_S * h->rate_limit : capacity;
    hq->tokens = KAP_MIN(hq->tokens + gained, capacity);
    hq->refilled_ns = now;
    if (hq->tokens >= 1)
        return now;
    return now + (int64_t)KAP_MIN((1 - hq->tokens) / h->rate_limit * (double)KAP_S + 1, (double)KAP_HOUR);
}

/* Returns the earliest time at which a track may start a job, or INT64_MAX if it has no ready queue or too many
 * attempts in progress. `limit` is the handler's concurrency, of which retries get half. */
static int64_t get_earliest_start(const struct handler_queue *hq, const struct track *t, size_t limit, int64_t now_ns)
{
    const size_t track_limit = t == &hq->retries ? KAP_MAX(limit / 2, (size_t)1) : limit;
    if (t->ready.n == 0 || t->running >= (t->failures >= THROTTLE_AFTER_FAILURES ? 1 : track_limit))
        return INT64_MAX;
    int64_t at = t->failures >= THROTTLE_AFTER_FAILURES ? t->retry_at_ns : 0;
    const bool has_few_waiting = hq->pending - hq->running <= BACKLOG;
    if (has_few_waiting && t == &hq->first_attempts && (t->running || hq->unconfirmed))
        at = KAP_MAX(at, hq->first_attempt_ns + HEAD_START_NS);
    if (awaits_earlier_event(hq, t))
        at = KAP_MAX(at, hq->awaited.since_ns + AWAIT_NS);
    return KAP_MAX(at, now_ns);
}

/* Returns whether alerts that arrive together are combined into one message for this handler. They are not if its
 * options are templates, because the recipients may then differ between alerts. */
static bool combines_alerts(const struct kap_dispatch *d, const struct kap_handler *h)
{
    return d->opts.single_messages && h && h->rules.deliver == KAP_DELIVER_NEWEST && !h->type->send_many &&
           !h->has_option_templates && !kap_handler_has_groups(h) && !kap_handler_makes_calls(h);
}

/* Returns the track that may start a job earlier, and sets `at_ns` to that time. If both times are equal, the tracks
 * alternate. */
static struct track *choose_track(struct handler_queue *hq, size_t limit, int64_t now_ns, int64_t *at_ns)
{
    const int64_t first = get_earliest_start(hq, &hq->first_attempts, limit, now_ns),
                  retry = get_earliest_start(hq, &hq->retries, limit, now_ns);
    *at_ns = KAP_MIN(first, retry);
    if (first == retry)
        return hq->latest_track == &hq->first_attempts ? &hq->retries : &hq->first_attempts;
    return first < retry ? &hq->first_attempts : &hq->retries;
}

/* Starts one job and returns true, if all limits allow that now. If the job only has to wait for a certain time, sets
 * the wakeup of the handler queue. */
static bool try_start_job(struct kap_dispatch *d, struct handler_queue *hq, struct kap_handler *h)
{
    int64_t at;
    const size_t limit = get_concurrency(d, h);
    if (hq->running >= limit)
        return false;
    struct track *t = choose_track(hq, limit, dispatch_now(d), &at);
    if (at == INT64_MAX)
        return false;
    at = KAP_MAX(at, hq->retry_after_ns);
    if (d->reachability_rule.for_ns)
        at = KAP_MAX(at, hq->next_probe_ns);
    if (at > atomic_load(&d->lease_ns))
        at = KAP_MAX(at, dispatch_now(d) + LEASE_POLL_NS);
    const struct delivery *next = ((const struct id_queue *)kap_heap_peek(&t->ready))->first;
    const int64_t oldest_ns = next->arrived_ns;
    const bool combines = combines_alerts(d, h) && !kap_event_is_announcement(next->ev) &&
                          !(next->is_sent_alone && t == &hq->first_attempts);
    size_t max = max_deliveries(t, h);
    int64_t burst_ns = 0;
    if (combines) {
        burst_ns = kap_burst_next(&hq->burst, d->opts.single_messages, t->ready.n, oldest_ns, dispatch_now(d), &max);
    } else if (h && kap_handler_makes_calls(h)) {
        burst_ns = dispatch_plan_call(d, hq, h, oldest_ns);
        max = kap_handler_has_groups(h) ? 1 : t->ready.n;
    }
    const int64_t rate_ns = check_rate_limit(d, hq, h), pause_end_ns = KAP_MAX(burst_ns, rate_ns);
    /* A working handler is not stuck while the dispatcher itself holds its events back. */
    if (pause_end_ns > dispatch_now(d) && !hq->running && !hq->failing_since_ns)
        hq->stuck_since_ns = pause_end_ns;
    at = KAP_MAX(at, pause_end_ns);
    if (dispatch_now(d) < at) {
        dispatch_set_wakeup(d, &hq->wakeup, at);
        return false;
    }
    if (combines)
        kap_burst_note_sent(&hq->burst, max, oldest_ns, dispatch_now(d));
    hq->tokens -= h && h->rate_limit > 0;
    if (t == &hq->first_attempts)
        hq->first_attempt_ns = dispatch_now(d);
    start_job(d, hq, t, h ? kap_handler_ref(h) : NULL, max);
    return true;
}

void dispatch_start_jobs(struct kap_dispatch *d, struct handler_queue *hq)
{
    if (d->is_stopping || hq->first_attempts.ready.n + hq->retries.ready.n == 0)
        return;
    struct kap_handler *h = kap_topics_find_handler(d->opts.topics, kap_str(hq->topic), kap_str(hq->handler));
    hq->sends_in_order = h && h->type->send_many;
    while (try_start_job(d, hq, h))
        continue;
    kap_handler_unref(h);
}

/* --- Jobs that must not be sent --- */

bool dispatch_is_obsolete(const struct kap_dispatch *d, const struct job *j)
{
    bool wanted = false;
    for (size_t i = 0; i < j->n; i++)
        wanted |= !j->attempts[i].queue->is_cancelled;
    return !wanted || dispatch_now(d) > atomic_load(&d->lease_ns);
}

bool dispatch_may_send(void *job)
{
    struct job *j = job;
    struct kap_dispatch *d = j->dispatch;
    kap_lock(&d->lock);
    const int64_t now = dispatch_now(d);
    const int64_t wait = j->cleared_ns
                             ? 0
                             : kap_reachability_wait(&j->handler_queue->reachability, &d->reachability_rule, now);
    j->is_send_denied = wait > 0 || dispatch_is_obsolete(d, j);
    if (wait > 0)
        j->handler_queue->next_probe_ns = now + wait;
    if (!j->is_send_denied && !j->cleared_ns) {
        j->cleared_ns = now;
        for (size_t i = 0; i < j->n; i++)
            j->attempts[i].queue->is_committed = true;
    }
    kap_unlock(&d->lock);
    return !j->is_send_denied;
}

void dispatch_abort_job(struct kap_dispatch *d, struct job *j)
{
    struct handler_queue *hq = j->handler_queue;
    for (size_t i = 0; i < j->n; i++) {
        struct id_queue *q = j->attempts[i].queue;
        q->is_running = false;
        hq->running--;
        q->track->running--;
        q->attempts--;
        if (q->is_cancelled) {
            q->attempts = q->unsure_attempts = 0;
            kap_event_unref(dispatch_remove_delivery(q, &q->first));
        }
        q->is_cancelled = false;
        if (q->first)
            dispatch_make_ready(d, q);
        else
            dispatch_release_queue(d, q, j->attempts[i].ev->id);
    }
    dispatch_free_job(j);
    dispatch_start_jobs(d, hq);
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
        dispatch_start_jobs(d, w->handler_queue);
    }
    d->http_awake_ns = dispatch_now(d) + pause_ms * KAP_MS;
    return pause_ms;
}

/* --- Public functions --- */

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
    pthread_cond_init(&d->job_queued, NULL);
    pthread_cond_init(&d->thread_ended, NULL);
    d->handler_queues = kap_map_new();
    d->quotas = kap_map_new();
    kap_heap_init(&d->wakeups, compare_wakeups, on_wakeup_moved);
    d->http_jobs.last = &d->http_jobs.first;
    d->pool_jobs.last = &d->pool_jobs.first;
    curl_global_init(CURL_GLOBAL_DEFAULT);
    d->multi = curl_multi_init();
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
    const bool was_stopped = d->is_stopping;
    d->is_stopping = true;
    atomic_store(&d->stop_flag, true);
    pthread_cond_broadcast(&d->job_queued);
    curl_multi_wakeup(d->multi);
    while (d->threads)
        kap_cond_wait(&d->thread_ended, &d->lock);
    kap_unlock(&d->lock);
    if (!was_stopped)
        kap_thread_join(d->http_thread);
}

void kap_dispatch_free(struct kap_dispatch *d)
{
    if (!d)
        return;
    kap_dispatch_stop(d);
    dispatch_free_transfers(d);
    for (struct job *j; (j = dispatch_take_job(&d->http_jobs));)
        dispatch_free_job(j);
    dispatch_free_quotas(d);
    size_t i = 0;
    void *value;
    while (kap_map_next(d->handler_queues, &i, NULL, &value))
        free_handler_queue(d, value);
    kap_map_free(d->handler_queues);
    kap_heap_done(&d->wakeups);
    curl_multi_cleanup(d->multi);
    pthread_cond_destroy(&d->thread_ended);
    pthread_cond_destroy(&d->job_queued);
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
    struct handler_queue *hq = kap_map_get(d->handler_queues, kap_buf_str(&key));
    if (hq && hq->pending == 0 && hq->running == 0 && hq->unconfirmed == 0) {
        if (d->last_found == hq)
            d->last_found = NULL;
        kap_map_del(d->handler_queues, kap_buf_str(&key));
        free_handler_queue(d, hq);
    }
    kap_unlock(&d->lock);
}

/* The handler queues that one call has changed, each listed once. */
struct touched_queues {
    struct handler_queue **v;
    size_t n, cap;
};

/* Returns the queue of a handler, creating it if necessary, and adds it to `touched`. */
static struct handler_queue *touch_handler_queue(struct kap_dispatch *d, struct touched_queues *touched,
                                                 struct kap_str topic, struct kap_str handler)
{
    struct handler_queue *hq = ensure_handler_queue(d, topic, handler);
    if (!hq->is_touched) {
        KAP_GROW(touched->v, touched->cap, touched->n + 1);
        touched->v[touched->n++] = hq;
        hq->is_touched = true;
    }
    return hq;
}

/* Returns whether two events are the same object, or have the same key in the replicated log. */
static bool is_same_event(const struct kap_event *a, const struct kap_event *b)
{
    return a == b || ((a->key[0] || a->key[1]) && a->key[0] == b->key[0] && a->key[1] == b->key[1]);
}

void kap_dispatch_send_all(struct kap_dispatch *d, const struct kap_dispatch_delivery *v, size_t n,
                           const struct kap_dispatch_outcome *confirmed, size_t nconfirmed)
{
    struct touched_queues touched = { 0 };
    kap_lock(&d->lock);
    const int64_t now_ns = dispatch_now(d);
    for (size_t i = 0; i < n; i++) {
        struct handler_queue *hq = touch_handler_queue(d, &touched, v[i].ev->topic, v[i].handler);
        struct id_queue *q = ensure_id_queue(d, hq, v[i].ev->id);
        /* If the event is queued again while its earlier delivery is being attempted or waits for a retry, that
         * delivery is enough. */
        if (q->first && is_same_event(q->first->ev, v[i].ev))
            q->is_cancelled = false;
        else
            append_delivery(d, q, &v[i], now_ns);
        kap_awaited_remove(&hq->awaited, v[i].order, now_ns);
        if (!q->wakeup.heap_pos) /* A queue with a wakeup waits for a retry. */
            dispatch_make_ready(d, q);
    }
    for (size_t i = 0; i < nconfirmed; i++) {
        struct handler_queue *hq = touch_handler_queue(d, &touched, confirmed[i].ev->topic, confirmed[i].handler);
        if (hq->unconfirmed > 0)
            hq->unconfirmed--;
    }
    for (size_t i = 0; i < touched.n; i++) {
        touched.v[i]->is_touched = false;
        dispatch_start_jobs(d, touched.v[i]);
    }
    kap_unlock(&d->lock);
    kap_free((void *)touched.v);
}

void kap_dispatch_announce(struct kap_dispatch *d, const struct kap_dispatch_position *v, size_t n)
{
    kap_lock(&d->lock);
    const int64_t now_ns = dispatch_now(d);
    for (size_t i = 0; i < n; i++) {
        struct handler_queue *hq = ensure_handler_queue(d, v[i].topic, v[i].handler);
        if (hq->pending == 0 && now_ns - hq->awaited.since_ns > ANNOUNCEMENT_TTL_NS)
            kap_awaited_skip(&hq->awaited, v[i].order, now_ns);
        kap_awaited_add(&hq->awaited, v[i].order, now_ns);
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
    struct handler_queue *hq = ensure_handler_queue(d, ev->topic, handler);
    struct id_queue *q = kap_map_get(hq->queues, ev->id);
    struct delivery **at = q ? &q->first : NULL;
    while (at && *at && !is_same_event((*at)->ev, ev))
        at = &(*at)->next;
    const bool is_running = at && *at && q->is_running && *at == q->first;
    const bool can_cancel = at && *at && !(is_running && (q->is_committed || q->is_cancelled));
    if (can_cancel && is_running) {
        q->is_cancelled = d->has_cancelled_jobs = true;
        curl_multi_wakeup(d->multi);
    } else if (can_cancel) {
        if (at == &q->first) {
            q->attempts = 0; /* The failure is kept, as the event may be queued again. */
            dispatch_clear_wakeup(d, &q->wakeup);
        }
        remove_from_track(q);
        struct kap_event *taken = dispatch_remove_delivery(q, at);
        if (q->failure)
            d->has_cancelled_failures = true;
        if (!q->first && !q->failure)
            free_id_queue(d, q, taken->id);
        else if (!q->wakeup.heap_pos)
            dispatch_make_ready(d, q);
        kap_event_unref(taken);
        dispatch_start_jobs(d, hq);
    }
    kap_unlock(&d->lock);
    return can_cancel;
}

void kap_dispatch_note_ended(struct kap_dispatch *d, struct kap_str topic, struct kap_str handler, struct kap_str id)
{
    if (!atomic_load_explicit(&d->has_cancelled_failures, memory_order_relaxed))
        return;
    kap_lock(&d->lock);
    const struct handler_queue *hq = find_handler_queue(d, topic, handler);
    struct id_queue *q = hq ? kap_map_get(hq->queues, id) : NULL;
    if (q && !q->first && !q->is_running)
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
