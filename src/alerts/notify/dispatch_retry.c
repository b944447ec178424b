/* Handles the results of attempts: a failed notification is retried later or given up. */
#include "alerts/notify/dispatch_impl.h"

#include "base/duration.h"
#include "base/prefetch.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/shadow.h"
#include "base/timeouts.h"

/* The longest pause if the endpoint does answer, as it may accept the next event. */
#define ANSWERED_PAUSE_NS KAP_S
#define UNSURE_ATTEMPTS 5           /* of an event that may have arrived */
#define UNSURE_PAUSE_NS (4 * KAP_S) /* after the first of these attempts; four times as long after each further one */

/* Exponential backoff: half of the pause is fixed, the other half is random. */
static int64_t backoff(struct kap_dispatch *d, unsigned failures)
{
    int64_t pause = d->opts.backoff_min_ns;
    for (unsigned i = 1; i < failures && pause < d->opts.backoff_max_ns; i++)
        pause *= 2;
    pause = KAP_MIN(pause, d->opts.backoff_max_ns);
    return pause / 2 + (int64_t)kap_random_below(&d->random, (uint64_t)pause / 2 + 1);
}

/* Stores the error of the latest attempt. */
static void note_failure(const struct kap_dispatch *d, struct queue *q, const char *error)
{
    const size_t size = strlen(error) + 1;
    const struct delivery *del = q->first;
    dispatch_forget_failure(q);
    q->failure = kap_alloc(sizeof *q->failure + size);
    *q->failure = (struct failure){ .level = del->ev->level,
                                    .time_ns = del->ev->time_ns,
                                    .born_ns = del->born_ns,
                                    .at_ns = dispatch_now(d),
                                    .failed = q->attempts + del->failed };
    memcpy(q->failure->error, error, size);
}

static void log_failure(const struct lane *l, const struct kap_event *ev, unsigned attempts, enum kap_verdict verdict,
                        const char *error)
{
    /* Logs attempts 1, 2, 4, 8 and so on. */
    if (verdict == KAP_RETRY && (attempts & (attempts - 1)) != 0)
        return;
    static struct kap_log_limit limits[2]; /* retries must not suppress messages about lost events */
    kap_log_limited(&limits[verdict == KAP_RETRY], KAP_LOG_ERROR, "alert",
                    verdict == KAP_RETRY ? "failed to deliver alert, will retry" : "failed to deliver alert, gave up",
                    kap_kv_s("topic", l->topic), kap_kv_s("handler", l->handler), kap_kv_n("event", ev->id),
                    kap_kv_i("attempt", attempts), kap_kv_s("err", error));
}

/* Ends the pauses of all deliveries in the lane. */
static void ready_all(struct kap_dispatch *d, struct lane *l)
{
    size_t i = 0;
    void *value;
    while (kap_map_next(l->queues, &i, NULL, &value)) {
        struct queue *q = value;
        if (!q->wake.place || q->unsure)
            continue;
        dispatch_wake_clear(d, &q->wake);
        dispatch_make_ready(d, q);
    }
}

static void succeeded(struct kap_dispatch *d, struct lane *l)
{
    l->sent++;
    l->waits_ns = l->answered_ns = dispatch_now(d);
    l->failing_ns = 0;
    if (l->is_down)
        kap_log(KAP_LOG_INFO, "alert", "handler works again", kap_kv_s("topic", l->topic),
                kap_kv_s("handler", l->handler), kap_kv_i("pending", (int64_t)l->pending));
    if (l->first.failures >= PAUSE_AFTER || l->again.failures >= PAUSE_AFTER)
        ready_all(d, l);
    l->is_down = false;
    l->first.failures = l->again.failures = 0;
}

/* Repeated rejections of one event do not mean that the handler is down. Rejections of several events do, and so do
 * attempts without an answer. */
static void failed(struct kap_dispatch *d, struct lane *l, struct track *t, const char *error, bool answered)
{
    t->failures++;
    l->failed_ns = dispatch_now(d);
    if (l->failing_ns == 0)
        l->failing_ns = l->failed_ns;
    if (t->failures >= PAUSE_AFTER) {
        const int64_t pause = backoff(d, t->failures - PAUSE_AFTER + 1);
        t->retry_at_ns = dispatch_now(d) + (answered ? KAP_MIN(pause, ANSWERED_PAUSE_NS) : pause);
    }
    if (l->is_down || t->failures < PAUSE_AFTER || (answered && t == &l->again))
        return;
    l->is_down = true;
    kap_log(KAP_LOG_WARN, "alert", "handler is presumed down", kap_kv_s("topic", l->topic),
            kap_kv_s("handler", l->handler), kap_kv_i("pending", (int64_t)l->pending), kap_kv_s("err", error));
}

/* `asked_ns`: how long the endpoint wants no further attempt; 0: not specified. */
static void finish_attempt(struct kap_dispatch *d, struct lane *l, const struct attempt *a, enum kap_verdict verdict,
                           int64_t asked_ns, const char *error, bool answered)
{
    struct queue *q = a->queue;
    const int64_t pause_ns = q->unsure ? UNSURE_PAUSE_NS << 2 * (q->unsure - 1) : asked_ns;
    if (asked_ns > 0)
        l->asked_ns = KAP_MAX(l->asked_ns, dispatch_now(d) + asked_ns);
    q->running = false;
    l->running--;
    q->track->running--;
    l->unconfirmed += d->opts.confirm;
    if (verdict == KAP_SENT) {
        succeeded(d, l);
    } else {
        l->failed++;
        snprintf(l->error, sizeof l->error, "%s", error);
        log_failure(l, a->ev, q->attempts + q->first->failed, verdict, error);
        if (verdict == KAP_RETRY) /* otherwise the endpoint is not the cause */
            failed(d, l, q->track, error, answered);
    }
    if (verdict == KAP_RETRY) {
        note_failure(d, q, error);
        dispatch_wake_set(d, &q->wake, dispatch_now(d) + KAP_MAX(pause_ns, backoff(d, q->attempts)));
        return;
    }
    l->given_up += verdict == KAP_GIVE_UP;
    q->attempts = q->unsure = 0;
    dispatch_forget_failure(q);
    kap_event_unref(dispatch_queue_remove(q, &q->first)); /* the attempt has another reference */
    if (q->first)
        dispatch_make_ready(d, q);
    else
        dispatch_end_queue(d, q, a->ev->id);
}

/* Limits the retries of an event that may have arrived. */
static enum kap_verdict settle(struct queue *q, enum kap_verdict verdict)
{
    if (verdict != KAP_UNSURE)
        return verdict;
    return ++q->unsure < UNSURE_ATTEMPTS ? KAP_RETRY : KAP_GIVE_UP;
}

static bool is_long_missing(const struct kap_dispatch *d, const struct lane *l)
{
    return l->missing_ns && dispatch_now(d) - l->missing_ns >= d->opts.grace_ns;
}

static bool is_too_old(const struct kap_dispatch *d, const struct delivery *del)
{
    return d->opts.give_up_after_ns > 0 && dispatch_now(d) - del->born_ns >= d->opts.give_up_after_ns;
}

/* The strings of the result are in the buffers. */
static struct kap_sent sent_by(const struct job *j, struct kap_buf *to, struct kap_buf *text)
{
    const struct kap_http_send *http = j->http;
    if (http && http->out.url.n) {
        kap_buf_addf(to, "%s ", http->out.method ? http->out.method : "POST");
        kap_sent_url(to, http->out.url, http->secrets);
        kap_sent_text(text, http->out.body, http->secrets);
        return (struct kap_sent){ .to = kap_buf_str(to), .text = kap_buf_str(text), .bytes = http->out.body.n };
    }
    if (j->said_bytes)
        return (struct kap_sent){ .text = kap_buf_str(&j->said), .bytes = j->said_bytes };
    return (struct kap_sent){ .is_event = j->handler && j->handler->type->sends_event };
}

/* Without the lock. */
static void report_attempt(struct kap_dispatch *d, const struct job *j, const struct kap_dispatch_outcome *outcomes)
{
    KAP_AUTO_BUF struct kap_buf to = { 0 }, text = { 0 };
    const struct kap_dispatch_try t = { .outcomes = outcomes,
                                        .n = j->n,
                                        .kind = j->handler ? j->handler->type->kind : NULL,
                                        .to_people = j->handler && j->handler->rules.deliver > KAP_DELIVER_ALL,
                                        .took_ns = dispatch_now(d) - j->began_ns,
                                        .status = j->http ? j->http->status : 0,
                                        .answer = kap_is_shadow() ? KAP_STR(KAP_SHADOW_ANSWER)
                                                  : j->http       ? kap_buf_str(&j->http->body)
                                                                  : KAP_STR(""),
                                        .sent = sent_by(j, &to, &text) };
    d->opts.tried(d->opts.ctx, &t);
}

/* Only for an HTTP request is it known when it has left. Any other attempt may have left at any time until its end. */
static bool may_be_late(const struct kap_dispatch *d, const struct job *j)
{
    if (j->http)
        return j->http->is_late;
    const int64_t now_ns = dispatch_now(d);
    return j->left_ns && now_ns - j->left_ns > KAP_LATE_NS && now_ns > atomic_load(&d->lease_ns);
}

void dispatch_finish(struct kap_dispatch *d, struct job *j, const enum kap_verdict *verdicts, const char *error,
                     bool answered)
{
    struct lane *l = j->lane;
    if (j->attempts[0].queue->dropped) {
        dispatch_put_back(d, j);
        return;
    }
    struct kap_dispatch_outcome *outcomes = kap_alloc(j->n * sizeof *outcomes);
    const bool gone = is_long_missing(d, l);
    kap_clock_hold();
    for (size_t i = 0; i < j->n; i++) {
        if (i + 1 < j->n)
            kap_prefetch_for_write(j->attempts[i + 1].queue);
        const enum kap_verdict settled = settle(j->attempts[i].queue, verdicts[i]);
        const bool ends = settled == KAP_RETRY && (gone || is_too_old(d, j->attempts[i].queue->first));
        const enum kap_verdict verdict = ends ? KAP_GIVE_UP : settled;
        finish_attempt(d, l, &j->attempts[i], verdict, j->http ? j->http->pause_ns : 0, error, answered);
        outcomes[i] = (struct kap_dispatch_outcome){ .ev = j->attempts[i].ev,
                                                     .handler = kap_str(l->handler),
                                                     .verdict = verdict,
                                                     .error = verdict == KAP_SENT ? NULL : error,
                                                     .attempts = j->attempts[i].number,
                                                     .born_ns = dispatch_wall(d, j->attempts[i].born_ns),
                                                     .is_late = may_be_late(d, j) };
        outcomes[i].is_unreached = verdict == KAP_RETRY && verdicts[i] == KAP_RETRY && !answered &&
                                   dispatch_now(d) - j->began_ns >= KAP_FRESH_NS;
    }
    kap_clock_let_go();
    dispatch_pump(d, l);
    kap_unlock(&d->lock);
    if (d->opts.tried)
        report_attempt(d, j, outcomes);
    d->opts.done(d->opts.ctx, outcomes, j->n);
    kap_free(outcomes);
    dispatch_drop(j);
    kap_lock(&d->lock);
}
