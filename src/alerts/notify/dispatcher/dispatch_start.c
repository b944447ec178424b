/* Decides when the dispatcher's next attempt to send an alert event may start, as far as concurrency, rate limit,
 * backoff, bursts and the lease allow. It hands the attempt as a job to the HTTP thread or the pool. dispatch_impl.h
 * explains the structures. The functions are called with the dispatcher's lock held. */
#include "alerts/notify/dispatcher/dispatch_impl.h"

#include "alerts/state/escalation/announcement_event.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"

#include <assert.h>

/* After a successful delivery, the endpoint counts as reachable for this long. */
#define RECENT_SUCCESS_NS (100 * KAP_MS)
#define LEASE_POLL_NS (50 * KAP_MS) /* Interval of the checks for a new lease, once the lease has ended. */
#define BACKLOG 16 /* With more waiting deliveries than this, a handler starts attempts in parallel at once. */
/* With fewer waiting deliveries, a first attempt gets this head start before the next one begins. So a fast endpoint
 * receives events in order. */
#define HEAD_START_NS (250 * KAP_MS)
#define AWAIT_NS (250 * KAP_MS) /* How long a handler that gets events in order waits for an announced one. */
#define BATCH_MAX 256           /* Most deliveries in one job, for handlers with `send_many`. */
/* The default number of concurrent attempts of one handler. */
enum { HTTP_CONCURRENCY = 8, BLOCKING_CONCURRENCY = 2 };

/* --- Jobs --- */

struct job *dispatch_take_job(struct job_list *js)
{
    struct job *j = TAILQ_FIRST(js);
    if (j)
        TAILQ_REMOVE(js, j, link);
    return j;
}

/* Returns whether the next delivery of the track should wait for an earlier event that was announced and is not queued
 * yet. Only a handler with `send_many` gets the events of all IDs in order. */
static bool awaits_earlier_event(const struct send_queue *sq, const struct track *t, const struct kap_handler *h)
{
    const struct id_queue *q = kap_heap_peek(&t->ready);
    return h && h->type->send_many && t == &sq->first_attempts && q->first->order > kap_awaited_first(&sq->awaited);
}

/* Moves up to `max` ready ID queues that can share one message from the track into the job. */
static void fill_job(struct kap_dispatch *d, struct job *j, struct track *t, size_t max)
{
    KAP_AUTO_FREE struct id_queue **skipped = NULL;
    size_t nskipped = 0, cap = 0;
    while (j->n < max && t->ready.n && !awaits_earlier_event(j->send_queue, t, j->handler)) {
        struct id_queue *q = kap_heap_pop(&t->ready);
        q->ready_pos = 0;
        if (j->n == 0 ||
            (!kap_event_is_announcement(q->first->ev) &&
             dispatch_can_share_job(d, j->attempts[0].queue->handler_queue, j->handler, q->handler_queue))) {
            j->attempts[j->n++] = (struct attempt){ .queue = q };
        } else {
            KAP_GROW(skipped, cap, nskipped + 1);
            skipped[nskipped++] = q;
        }
    }
    for (size_t i = 0; i < nskipped; i++)
        kap_heap_push(&t->ready, skipped[i]);
}

/* Returns a new job with up to `max` ready deliveries of a track. `h` is NULL if the handler does not exist. */
static struct job *make_job(struct kap_dispatch *d, struct send_queue *sq, struct track *t, struct kap_handler *h,
                            size_t max)
{
    struct job *j = kap_alloc(sizeof *j + KAP_MIN(t->ready.n, max) * sizeof *j->attempts);
    *j = (struct job){ .send_queue = sq,
                       .handler = h ? kap_handler_ref(h) : NULL,
                       .dispatch = d,
                       .began_ns = dispatch_now(d),
                       .needs_new_connection = d->reachability_rule.for_ns > 0 &&
                                               dispatch_now(d) - sq->last_success_ns > RECENT_SUCCESS_NS };
    if (awaits_earlier_event(sq, t, h)) { /* The wait for the announced events has timed out. */
        const struct id_queue *q = kap_heap_peek(&t->ready);
        kap_awaited_skip(&sq->awaited, q->first->order, dispatch_now(d));
    }
    fill_job(d, j, t, max);
    dispatch_check_pages(d, j);
    assert(j->n > 0);
    return j;
}

static void begin_attempt(struct job *j, struct attempt *a)
{
    struct id_queue *q = a->queue;
    struct handler_queue *hq = q->handler_queue;
    if (q->failure && !dispatch_is_failure_of(q->failure, q->first)) { /* The failure is that of an earlier event. */
        kap_free(KAP_STEAL(q->failure));
        q->unsure_attempts = 0;
    }
    q->job = j;
    q->attempts++;
    q->track->running++;
    hq->running++;
    hq->send_queue->running++;
    a->ev = kap_event_ref(q->first->ev);
    if (j->handler && !atomic_load(&j->handler->is_retired))
        hq->missing_since_ns = 0;
    else if (hq->missing_since_ns == 0)
        hq->missing_since_ns = j->began_ns;
}

/* Hands the job to a thread. One that has no handler or sends nothing goes to the HTTP thread, which reports that. */
static void start_job(struct kap_dispatch *d, struct job *j)
{
    for (size_t i = 0; i < j->n; i++)
        begin_attempt(j, &j->attempts[i]);
    if (j->handler && !j->handler->type->build && dispatch_is_due(j)) {
        dispatch_submit_to_pool(d, j);
    } else {
        TAILQ_INSERT_TAIL(&d->http_jobs, j, link);
        curl_multi_wakeup(d->multi);
    }
}

/* --- Limits --- */

/* Returns the maximum number of deliveries in one job. */
static size_t max_deliveries(const struct track *t, const struct kap_handler *h)
{
    return h && h->type->send_many && h->rate_limit <= 0 && t->failures < THROTTLE_AFTER_FAILURES ? BATCH_MAX : 1;
}

/* Returns the maximum number of deliveries that the handler may have in progress when it starts a job. */
static size_t get_concurrency(const struct kap_handler *h)
{
    if (h && kap_handler_makes_calls(h))
        return 1;
    if (h && h->concurrency)
        return h->concurrency;
    if (h && h->type->send_many)
        return 1;
    return h && !h->type->build ? BLOCKING_CONCURRENCY : HTTP_CONCURRENCY;
}

/* Refills the token bucket of the rate limit, and returns when it allows the next attempt. The bucket holds the tokens
 * of one second, and at least one. */
static int64_t check_rate_limit(const struct kap_dispatch *d, struct send_queue *sq, const struct kap_handler *h)
{
    const int64_t now = dispatch_now(d);
    if (!h || h->rate_limit <= 0)
        return now;
    const double capacity = h->rate_limit > 1 ? h->rate_limit : 1;
    const double gained = sq->refilled_ns ? (double)(now - sq->refilled_ns) / (double)KAP_S * h->rate_limit : capacity;
    sq->tokens = KAP_MIN(sq->tokens + gained, capacity);
    sq->refilled_ns = now;
    if (sq->tokens >= 1)
        return now;
    return now + (int64_t)KAP_MIN((1 - sq->tokens) / h->rate_limit * (double)KAP_S + 1, (double)KAP_HOUR);
}

/* Returns the earliest time at which a track may start a job, or INT64_MAX if it has too many attempts in progress.
 * Retries get half of the handler's concurrency. */
static int64_t get_earliest_start(const struct send_queue *sq, const struct track *t, const struct kap_handler *h,
                                  int64_t now_ns)
{
    const size_t limit = get_concurrency(h), track_limit = t == &sq->retries ? KAP_MAX(limit / 2, (size_t)1) : limit;
    if (sq->running >= limit || t->running >= (t->failures >= THROTTLE_AFTER_FAILURES ? 1 : track_limit))
        return INT64_MAX;
    int64_t at = t->failures >= THROTTLE_AFTER_FAILURES ? t->retry_at_ns : 0;
    const struct id_queue *next = kap_heap_peek(&t->ready);
    const bool has_few_waiting = sq->pending - sq->running <= BACKLOG && !sq->is_rate_limited;
    if (has_few_waiting && t == &sq->first_attempts && (t->running || next->handler_queue->unconfirmed))
        at = KAP_MAX(at, sq->first_attempt_ns + HEAD_START_NS);
    if (awaits_earlier_event(sq, t, h))
        at = KAP_MAX(at, sq->awaited.since_ns + AWAIT_NS);
    return KAP_MAX(at, now_ns);
}

/* Returns whether alerts that arrive together are combined into one message for this handler. They are not if its
 * options are templates, because the recipients may then differ between alerts. */
static bool combines_alerts(const struct kap_dispatch *d, const struct kap_handler *h)
{
    return d->opts.single_messages && h && h->rules.deliver == KAP_DELIVER_NEWEST && !h->type->send_many &&
           !h->has_option_templates && !kap_handler_has_groups(h) && !kap_handler_makes_calls(h);
}

/* The next job of one track. */
struct plan {
    struct track *track;
    /* The ID queue that the job begins with, and a reference to its handler, which may be NULL. */
    const struct id_queue *first;
    struct kap_handler *handler;
    /* When the job may start. It is INT64_MAX if the track is empty, or has to wait for the end of another job. */
    int64_t at_ns;
    /* Until when the dispatcher itself holds the job back, as between the messages of a burst. */
    int64_t pause_end_ns;
    /* The most deliveries in the job. */
    size_t max;
    /* The job is subject to the rules of a burst. */
    bool combines;
};

/* Sets how many deliveries the job has, and until when it pauses to collect them. */
static void plan_message(const struct kap_dispatch *d, const struct send_queue *sq, struct plan *p)
{
    const struct delivery *next = p->first->first;
    const struct kap_handler *h = p->handler;
    const bool may_combine = combines_alerts(d, h) && !kap_event_is_announcement(next->ev);
    p->combines = may_combine && !(next->is_sent_alone && p->track == &sq->first_attempts);
    p->max = max_deliveries(p->track, h);
    if (p->combines) {
        /* A new shift gets all alerts that are answered already in one message. */
        const unsigned singles = kap_page_is_for_information(d->opts.topics, next->ev, h->id) ? 0
                                                                                              : d->opts.single_messages;
        const int64_t burst_ns = kap_burst_next(&sq->burst, singles, p->track->ready.n, next->arrived_ns,
                                                dispatch_now(d), &p->max);
        p->pause_end_ns = KAP_MIN(burst_ns, dispatch_get_page_deadline(p->first));
    } else if (may_combine && sq->is_for_phone) { /* An SMS that skips the pause takes the waiting alerts with it. */
        p->max = p->track->ready.n;
    } else if (h && kap_handler_makes_calls(h)) {
        p->pause_end_ns = dispatch_plan_call(p->first);
        p->max = kap_handler_has_groups(h) ? 1 : p->track->ready.n;
    }
}

/* Applies all limits to the next job of a track. The caller releases the handler in the result. */
static struct plan plan_job(struct kap_dispatch *d, struct send_queue *sq, struct track *t, int64_t now_ns)
{
    struct plan p = { .track = t, .first = kap_heap_peek(&t->ready), .at_ns = INT64_MAX };
    if (!p.first)
        return p;
    p.handler = dispatch_find_handler(d, p.first->handler_queue);
    p.at_ns = get_earliest_start(sq, t, p.handler, now_ns);
    if (p.at_ns == INT64_MAX)
        return p;
    p.at_ns = KAP_MAX(p.at_ns, sq->retry_after_ns);
    if (d->reachability_rule.for_ns)
        p.at_ns = KAP_MAX(p.at_ns, sq->next_probe_ns);
    if (p.at_ns > atomic_load(&d->lease_ns))
        p.at_ns = KAP_MAX(p.at_ns, now_ns + LEASE_POLL_NS);
    plan_message(d, sq, &p);
    const int64_t rate_ns = check_rate_limit(d, sq, p.handler),
                  account_ns = dispatch_get_account_wait(d, p.first, p.handler);
    p.pause_end_ns = KAP_MAX(p.pause_end_ns, KAP_MAX(rate_ns, account_ns));
    if (p.pause_end_ns > dispatch_now(d))
        p.at_ns = KAP_MAX(p.at_ns, p.pause_end_ns);
    return p;
}

/* Returns the plan that starts earlier, or else the more urgent one. If both are equal, the tracks alternate. */
static const struct plan *choose_plan(const struct send_queue *sq, const struct plan *a, const struct plan *b)
{
    if (a->at_ns != b->at_ns || !a->first || !b->first)
        return a->at_ns < b->at_ns ? a : b;
    if (a->first->urgency != b->first->urgency)
        return a->first->urgency > b->first->urgency ? a : b;
    return sq->latest_track == a->track ? b : a;
}

/* Starts the planned job, and counts it against the limits unless it only drops pages. */
static void start_planned_job(struct kap_dispatch *d, struct send_queue *sq, const struct plan *p)
{
    struct job *j = make_job(d, sq, p->track, p->handler, p->max);
    j->former_pause = sq->burst.pause;
    if (dispatch_is_due(j)) {
        if (p->combines)
            kap_burst_note_sent(&sq->burst, p->max, p->first->first->arrived_ns, j->began_ns);
        sq->tokens -= p->handler && p->handler->rate_limit > 0;
        if (p->track == &sq->first_attempts)
            sq->first_attempt_ns = j->began_ns;
        sq->latest_track = p->track;
        /* A page may have cut a pause short, whose end must not hide that the page fails. */
        sq->progress_ns = KAP_MIN(sq->progress_ns, j->began_ns);
    }
    start_job(d, j);
}

/* Starts one job and returns true, if all limits allow that now. If the job only has to wait for a certain time, sets
 * the wakeup of the send queue. */
static bool try_start_job(struct kap_dispatch *d, struct send_queue *sq)
{
    const int64_t sort_ns = dispatch_sort_pages(d, sq), now_ns = dispatch_now(d);
    const struct plan first = plan_job(d, sq, &sq->first_attempts, now_ns),
                      retry = plan_job(d, sq, &sq->retries, now_ns);
    const struct plan *p = choose_plan(sq, &first, &retry);
    const bool starts = p->first && p->at_ns <= now_ns;
    if (starts) {
        start_planned_job(d, sq, p);
    } else if (p->at_ns != INT64_MAX) {
        /* A working handler is not stuck while the dispatcher itself holds its events back. */
        if (p->pause_end_ns > dispatch_now(d) && !sq->running &&
            sq->first_attempts.failures + sq->retries.failures == 0)
            sq->progress_ns = p->pause_end_ns;
        dispatch_set_wakeup(d, &sq->wakeup, KAP_MIN(p->at_ns, sort_ns));
    }
    kap_handler_unref(first.handler);
    kap_handler_unref(retry.handler);
    return starts;
}

void dispatch_start_jobs(struct kap_dispatch *d, struct send_queue *sq)
{
    while (!d->is_stopping && sq->first_attempts.ready.n + sq->retries.ready.n > 0 && try_start_job(d, sq))
        continue;
}
