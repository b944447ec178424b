/* Processes the results of the dispatcher's attempts to send alert events. A delivery that has succeeded or is given up
 * is removed from its queue, and any other is scheduled for a retry. This file also decides when a handler is presumed
 * down, and reports the outcomes to the callbacks. dispatch_impl.h explains the structures. The dispatcher's lock is
 * held unless a comment says otherwise. */
#include "alerts/notify/dispatcher/dispatch_impl.h"

#include "base/time/duration.h"
#include "base/memory/prefetch.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/daemon/shadow.h"
#include "base/daemon/timeouts.h"

#include <assert.h>

/* The longest pause of a throttled track if the endpoint does respond, since it may accept the next event. */
#define RESPONDING_PAUSE_NS KAP_S
/* The longest pause between two attempts at a call or an SMS. With a longer one, the person on call would be the last
 * to be called when the provider works again, because their call has failed most often. */
#define PHONE_PAUSE_NS (2 * KAP_S)
/* How long a failure counts. This is much longer than any pause between retries, so by then another member must have
 * taken over the event. */
#define FAILURE_TTL_NS (3 * KAP_MINUTE)
#define UNSURE_ATTEMPTS 5 /* An event is given up after this many attempts that may have arrived (KAP_UNSURE). */
/* Pause after the first such attempt. Each further pause is four times as long. */
#define UNSURE_PAUSE_NS (4 * KAP_S)

/* Returns the pause after that many failures. It grows exponentially; half of it is fixed, and the other half is
 * random. */
static int64_t compute_backoff(struct kap_dispatch *d, unsigned failures)
{
    int64_t pause = d->opts.backoff_min_ns;
    for (unsigned i = 1; i < failures && pause < d->opts.backoff_max_ns; i++)
        pause *= 2;
    pause = KAP_MIN(pause, d->opts.backoff_max_ns);
    return pause / 2 + (int64_t)kap_random_below(&d->random, (uint64_t)pause / 2 + 1);
}

/* Records the failed attempt at the queue's first delivery. */
static void note_failure(const struct kap_dispatch *d, struct id_queue *q, const char *error)
{
    const size_t size = strlen(error) + 1;
    const struct delivery *del = q->first;
    const int64_t since_ns = dispatch_is_failure_of(q->failure, del) ? q->failure->since_ns : dispatch_now(d);
    kap_free(q->failure);
    q->failure = kap_alloc(sizeof *q->failure + size);
    *q->failure = (struct failure){ .level = del->ev->level,
                                    .time_ns = del->ev->time_ns,
                                    .arrived_ns = del->arrived_ns,
                                    .since_ns = since_ns,
                                    .expires_ns = dispatch_now(d) + FAILURE_TTL_NS,
                                    .failed = q->attempts + del->earlier_failures };
    memcpy(q->failure->error, error, size);
}

static void log_failure(const struct handler_queue *hq, const struct kap_dispatch_outcome *o)
{
    /* Of the attempts that are retried, only numbers 1, 2, 4, 8 and so on are logged. */
    if (o->verdict == KAP_RETRY && (o->attempts & (o->attempts - 1)) != 0)
        return;
    /* Messages about retries have their own rate limit, so that they cannot suppress those about lost events. */
    static struct kap_log_limit limits[2];
    kap_log_limited(&limits[o->verdict == KAP_RETRY], KAP_LOG_ERROR, "alert",
                    o->verdict == KAP_RETRY ? "failed to deliver alert, will retry"
                                            : "failed to deliver alert, gave up",
                    kap_kv_s("topic", hq->topic), kap_kv_s("handler", hq->handler), kap_kv_n("event", o->ev->id),
                    kap_kv_i("attempt", o->attempts), kap_kv_s("err", o->error));
}

/* Makes all deliveries that wait for a retry ready at once, except those whose event may have arrived already. */
static void end_backoffs(struct kap_dispatch *d, const struct send_queue *sq)
{
    KAP_AUTO_FREE struct id_queue **waiting = KAP_ARRAY(struct id_queue *, sq->pending + 1);
    size_t n = 0;
    for (size_t i = 0; i < d->wakeups.n && n < sq->pending; i++) {
        const struct wakeup *w = d->wakeups.items[i];
        if (w->send_queue == sq && w->queue && !w->queue->unsure_attempts)
            waiting[n++] = w->queue;
    }
    for (size_t i = 0; i < n; i++) {
        dispatch_clear_wakeup(d, &waiting[i]->wakeup);
        dispatch_make_ready(d, waiting[i]);
    }
}

/* Counts a successful delivery, and ends the throttling of the handler. */
static void note_success(struct kap_dispatch *d, struct handler_queue *hq)
{
    struct send_queue *sq = hq->send_queue;
    hq->sent++;
    sq->progress_ns = sq->last_success_ns = dispatch_now(d);
    sq->is_rate_limited &= sq->pending > sq->running + 1;
    if (!sq->is_rate_limited)
        hq->failing_since_ns = 0;
    if (sq->is_down)
        kap_log(KAP_LOG_INFO, "alert", "handler works again", kap_kv_s("topic", hq->topic),
                kap_kv_s("handler", hq->handler), kap_kv_i("pending", (int64_t)hq->pending));
    if (sq->first_attempts.failures >= THROTTLE_AFTER_FAILURES || sq->retries.failures >= THROTTLE_AFTER_FAILURES)
        end_backoffs(d, sq);
    sq->is_down = false;
    sq->first_attempts.failures = sq->retries.failures = 0;
}

/* Counts a failed attempt, throttles the track after many of them, and decides whether the handler is presumed down.
 * Rejected retries do not mean that, because one bad event can cause them. Rejected first attempts do, and so do
 * attempts without a response. */
static void note_track_failure(struct kap_dispatch *d, struct handler_queue *hq, struct track *t, const char *error,
                               bool has_response)
{
    struct send_queue *sq = hq->send_queue;
    t->failures++;
    if (hq->failing_since_ns == 0)
        hq->failing_since_ns = dispatch_now(d);
    if (t->failures >= THROTTLE_AFTER_FAILURES) {
        const int64_t pause = compute_backoff(d, t->failures - THROTTLE_AFTER_FAILURES + 1);
        t->retry_at_ns = dispatch_now(d) + (has_response ? KAP_MIN(pause, RESPONDING_PAUSE_NS) : pause);
    }
    if (sq->is_down || t->failures < THROTTLE_AFTER_FAILURES || (has_response && t == &sq->retries))
        return;
    sq->is_down = true;
    kap_log(KAP_LOG_WARN, "alert", "handler is presumed down", kap_kv_s("topic", hq->topic),
            kap_kv_s("handler", hq->handler), kap_kv_i("pending", (int64_t)hq->pending), kap_kv_s("err", error));
}

/* Stops counting the attempt at the first delivery of an ID queue as running. */
static void end_attempt(struct id_queue *q)
{
    assert(q->job);
    q->job = NULL;
    q->track->running--;
    q->handler_queue->running--;
    q->handler_queue->send_queue->running--;
}

/* Removes the first delivery of an ID queue, which this may free. */
static void end_delivery(struct kap_dispatch *d, struct id_queue *q)
{
    q->attempts = q->unsure_attempts = 0;
    dispatch_remove_delivery(d, q, &q->first);
}

/* Schedules the next attempt at the first delivery of an ID queue. `retry_after_ns` is the pause that the endpoint has
 * asked for, or 0. */
static void schedule_retry(struct kap_dispatch *d, struct id_queue *q, int64_t retry_after_ns)
{
    struct send_queue *sq = q->handler_queue->send_queue;
    const int64_t now_ns = dispatch_now(d), backoff_ns = compute_backoff(d, q->attempts);
    if (q->unsure_attempts) {
        dispatch_set_wakeup(d, &q->wakeup,
                            now_ns + KAP_MAX(UNSURE_PAUSE_NS << 2 * (q->unsure_attempts - 1), backoff_ns));
    } else if (sq->is_for_phone) {
        /* The alerts for a phone wait together, since a backoff for each would split them into several messages. */
        sq->retry_after_ns = KAP_MAX(sq->retry_after_ns, now_ns + KAP_MIN(backoff_ns, PHONE_PAUSE_NS));
        dispatch_make_ready(d, q);
    } else {
        dispatch_set_wakeup(d, &q->wakeup, now_ns + KAP_MAX(retry_after_ns, backoff_ns));
    }
}

/* Ends one attempt of a job with its outcome: schedules the retry, or removes the delivery. */
static void finish_attempt(struct kap_dispatch *d, const struct job *j, const struct attempt *a,
                           const struct kap_dispatch_outcome *o, bool has_response)
{
    struct id_queue *q = a->queue;
    struct handler_queue *hq = q->handler_queue;
    struct send_queue *sq = hq->send_queue;
    const int64_t retry_after_ns = j->http ? j->http->pause_ns : 0;
    if (retry_after_ns > 0)
        sq->retry_after_ns = KAP_MAX(sq->retry_after_ns, dispatch_now(d) + retry_after_ns);
    end_attempt(q);
    hq->unconfirmed += d->opts.confirms_outcomes;
    if (a->state == KAP_PAGE_REPLACED) {
        hq->replaced_ns = dispatch_now(d);
    } else if (a->state != KAP_PAGE_DUE) {
        /* Nothing was sent. Earlier failures no longer matter if nothing else waits. */
        hq->failing_since_ns = hq->pending > 1 ? hq->failing_since_ns : 0;
    } else if (o->verdict == KAP_SENT) {
        note_success(d, hq);
        /* The sum starts again after 146 years, which a flood of late deliveries can reach. */
        hq->delay_ns = hq->delay_ns % (INT64_MAX / 2) + KAP_MAX(dispatch_now(d) - q->first->arrived_ns, 0);
        if (a->ev->level == KAP_LEVEL_CRITICAL)
            sq->last_critical_ns = dispatch_now(d);
    } else {
        hq->failed++;
        hq->given_up += o->verdict == KAP_GIVE_UP;
        snprintf(hq->error, sizeof hq->error, "%s", o->error);
        log_failure(hq, o);
    }
    if (o->verdict != KAP_RETRY || o->is_passed_on) { /* A refusal says nothing about the endpoint's health. */
        kap_free(KAP_STEAL(q->failure));
        end_delivery(d, q);
        return;
    }
    note_track_failure(d, hq, q->track, o->error, has_response);
    note_failure(d, q, o->error);
    schedule_retry(d, q, retry_after_ns);
    if (j->http && j->http->status == 429)
        dispatch_note_rate_limit(d, q, j->handler);
}

/* Returns the verdict that an attempt is reported with. KAP_UNSURE is retried until it has occurred UNSURE_ATTEMPTS
 * times. Retries also end if the event is too old, or the handler has been undefined for the grace period. */
static enum kap_verdict resolve_verdict(const struct kap_dispatch *d, struct id_queue *q, enum kap_verdict verdict)
{
    if (verdict == KAP_UNSURE)
        verdict = ++q->unsure_attempts < UNSURE_ATTEMPTS ? KAP_RETRY : KAP_GIVE_UP;
    const int64_t now_ns = dispatch_now(d), missing_since_ns = q->handler_queue->missing_since_ns;
    const bool is_gone = missing_since_ns && now_ns - missing_since_ns >= d->opts.grace_ns;
    const bool is_too_old = d->opts.give_up_after_ns > 0 && now_ns - q->first->arrived_ns >= d->opts.give_up_after_ns;
    return verdict == KAP_RETRY && (is_gone || is_too_old) ? KAP_GIVE_UP : verdict;
}

/* Returns whether another member tries a delivery that was refused here. A program that has failed may have had its
 * effects, so it does not run again. */
static bool may_pass_on(const struct job *j, const struct delivery *del)
{
    return del->passes_on_refusal && j->handler && strcmp(j->handler->type->kind, "exec") != 0;
}

/* Returns what the job has sent and where to, without secrets. The strings of the result are in `to`, `text` or the
 * job. */
static struct kap_sent get_sent_content(const struct job *j, struct kap_buf *to, struct kap_buf *text)
{
    const struct kap_http_send *http = j->http;
    if (http && http->out.url.n) {
        kap_buf_addf(to, "%s ", http->out.method ? http->out.method : "POST");
        kap_sent_url(to, http->out.url, http->secrets);
        kap_sent_text(text, http->out.body, http->secrets);
        return (struct kap_sent){ .to = kap_buf_str(to), .text = kap_buf_str(text), .bytes = http->out.body.n };
    }
    if (j->sent_bytes)
        return (struct kap_sent){ .text = kap_buf_str(&j->sent_text), .bytes = j->sent_bytes };
    return (struct kap_sent){ .is_event = j->handler && j->handler->type->sends_event };
}

/* Passes the details of the job to the callback `on_attempt`. Called without the lock. */
static void report_attempt(struct kap_dispatch *d, const struct job *j, const struct kap_dispatch_outcome *outcomes)
{
    KAP_AUTO_BUF struct kap_buf to = { 0 }, text = { 0 };
    const struct kap_dispatch_attempt t = { .outcomes = outcomes,
                                            .n = j->n,
                                            .kind = j->handler ? j->handler->type->kind : NULL,
                                            .notifies_people = j->handler &&
                                                               j->handler->rules.deliver > KAP_DELIVER_ALL,
                                            .has_closed_incident = j->http && kap_http_send_has_closed(j->http),
                                            .took_ns = dispatch_now(d) - j->began_ns,
                                            .status = j->http ? j->http->status : 0,
                                            .response = kap_is_shadow() ? KAP_STR(KAP_SHADOW_RESPONSE)
                                                        : j->http       ? kap_http_send_show_response(j->http)
                                                                        : KAP_STR(""),
                                            .sent = get_sent_content(j, &to, &text) };
    d->opts.on_attempt(d->opts.ctx, &t);
}

/* Returns whether the event may have been sent so late that it arrived after newer events from another member. Only for
 * an HTTP request is the time of sending known. Any other attempt may have sent at any time until its end. */
static bool may_be_late(const struct kap_dispatch *d, const struct job *j)
{
    if (j->http)
        return j->http->is_late;
    const int64_t now_ns = dispatch_now(d);
    return j->cleared_ns && now_ns - j->cleared_ns > KAP_LATE_NS && now_ns > atomic_load(&d->lease_ns);
}

/* Returns the levels that a failed attempt at the event may have left at the endpoint. Nothing arrives before the job
 * is allowed to send, and the statuses 4xx and 503 say that a request was not processed. */
static unsigned find_possible_levels(const struct job *j, const struct kap_event *ev)
{
    const struct kap_http_send *http = j->http;
    const bool is_rejected = http && (http->status / 100 == 4 || http->status == 503);
    const enum kap_level level = http && http->closing == KAP_CLOSING_RUNS ? KAP_LEVEL_OK : ev->level;
    return (j->cleared_ns && !is_rejected ? 1U << level : 0) |
           (http && kap_http_send_has_closed(http) ? 1U << KAP_LEVEL_OK : 0);
}

/* Returns the thread of the message that a chat has accepted, or 0 if the handler keeps no threads. */
static uint64_t read_thread(const struct job *j)
{
    if (j->attempts[0].verdict != KAP_SENT || !j->http || !j->handler || !j->handler->rules.uses_threads)
        return 0;
    return j->handler->type->read_thread(kap_buf_str(&j->http->body));
}

static struct kap_dispatch_outcome make_outcome(const struct kap_dispatch *d, const struct job *j,
                                                const struct attempt *a, const char *error, bool has_response)
{
    struct id_queue *q = a->queue;
    const bool is_passed_on = a->verdict == KAP_GIVE_UP && may_pass_on(j, q->first);
    const enum kap_verdict verdict = is_passed_on ? KAP_RETRY : resolve_verdict(d, q, a->verdict);
    return (struct kap_dispatch_outcome){
        .ev = a->ev,
        .handler = kap_str(q->handler_queue->handler),
        .verdict = verdict,
        .error = verdict == KAP_SENT ? NULL : error,
        .attempts = q->attempts + q->first->earlier_failures,
        .arrived_ns = dispatch_to_wall(d, q->first->arrived_ns),
        .is_late = may_be_late(d, j),
        .possible_levels = verdict == KAP_SENT ? 0 : find_possible_levels(j, a->ev),
        .is_unreached = verdict == KAP_RETRY && a->verdict == KAP_RETRY && !has_response &&
                        dispatch_now(d) - j->began_ns >= KAP_FRESH_NS,
        .is_passed_on = is_passed_on,
        .is_dropped = a->state != KAP_PAGE_DUE && a->state != KAP_PAGE_NEEDLESS,
    };
}

/* Ends the attempts of a job that has sent nothing. A cancelled delivery is removed, and any others become ready again.
 */
static void abort_job(struct kap_dispatch *d, struct job *j)
{
    kap_burst_note_unsent(&j->send_queue->burst, j->former_pause, j->began_ns);
    for (size_t i = 0; i < j->n; i++) {
        struct id_queue *q = j->attempts[i].queue;
        end_attempt(q);
        q->attempts--;
        if (j->is_cancelled)
            end_delivery(d, q);
        else
            dispatch_make_ready(d, q);
    }
}

/* Ends the attempts of a job, and returns their outcomes, which the caller frees. */
static struct kap_dispatch_outcome *finish_attempts(struct kap_dispatch *d, const struct job *j, const char *error,
                                                    bool has_response)
{
    struct kap_dispatch_outcome *outcomes = kap_alloc(j->n * sizeof *outcomes);
    const uint64_t thread = read_thread(j);
    if (j->attempts[0].verdict == KAP_RETRY)
        kap_burst_note_unsent(&j->send_queue->burst, j->former_pause, j->began_ns);
    kap_clock_freeze();
    for (size_t i = 0; i < j->n; i++) {
        if (i + 1 < j->n)
            kap_prefetch_for_write(j->attempts[i + 1].queue);
        outcomes[i] = make_outcome(d, j, &j->attempts[i], error, has_response);
        outcomes[i].thread = thread;
        finish_attempt(d, j, &j->attempts[i], &outcomes[i], has_response);
    }
    if (j->http && j->http->out.call_ns && j->attempts[0].verdict == KAP_SENT)
        j->send_queue->call_ends_ns = dispatch_now(d) + j->http->out.call_ns;
    kap_clock_unfreeze();
    return outcomes;
}

void dispatch_finish_job(struct kap_dispatch *d, struct job *j, const char *error, bool has_response)
{
    KAP_AUTO_FREE struct kap_dispatch_outcome *outcomes = NULL;
    kap_lock(&d->lock);
    if (j->quota)
        dispatch_release_quota(d, j);
    if (j->is_cancelled || (j->is_send_denied && !j->cleared_ns))
        abort_job(d, j);
    else
        outcomes = finish_attempts(d, j, error, has_response);
    dispatch_start_jobs(d, j->send_queue);
    kap_unlock(&d->lock);
    if (outcomes && d->opts.on_attempt && dispatch_is_due(j))
        report_attempt(d, j, outcomes);
    if (outcomes)
        d->opts.done(d->opts.ctx, outcomes, j->n);
    dispatch_free_job(j);
}
