/* Lists the dispatcher's pending deliveries of alert events, and its statistics for each handler, for the API and the
 * metrics. dispatch.h describes the two functions, and dispatch_impl.h the queues that they read under the dispatcher's
 * lock. */
#include "alerts/notify/dispatcher/dispatch_impl.h"

#include "base/memory/mem.h"

/* --- Pending deliveries --- */

/* State of a call of kap_dispatch_each(). */
struct listing {
    /* The most deliveries to pass to `fn`, and the number of all deliveries found so far. */
    size_t max, n;
    /* Kind of the handler whose queues are being listed. */
    struct kap_str kind;
    void (*fn)(void *ctx, const struct kap_delivery_info *i);
    void *ctx;
};

/* Counts a delivery, and passes it to the callback unless the limit is reached. */
static void list_delivery(struct listing *ls, const struct kap_delivery_info *i)
{
    if (ls->n++ < ls->max)
        ls->fn(ls->ctx, i);
}

/* Lists the deliveries of one event ID. A recent failure whose delivery is not in the queue is listed too, because the
 * caller may cancel a failed delivery and queue it again for the retry. */
static void list_queue(const struct kap_dispatch *d, const struct handler_queue *hq, const struct id_queue *q,
                       struct kap_str event, struct listing *ls)
{
    const struct failure *f = q->failure;
    struct kap_delivery_info i = {
        .topic = kap_str(hq->topic), .handler = kap_str(hq->handler), .event = event, .kind = ls->kind
    };
    if (f && !(q->first && dispatch_is_failure_of(f, q->first)) && dispatch_now(d) < f->expires_ns) {
        i.state = KAP_DELIVERY_RETRYING;
        i.level = f->level;
        i.time_ns = f->time_ns;
        i.since_ns = dispatch_to_wall(d, f->arrived_ns);
        i.failed = f->failed;
        i.error = f->error;
        list_delivery(ls, &i);
    }
    for (const struct delivery *del = q->first; del; del = del->next) {
        const bool failed = dispatch_is_failure_of(f, del);
        i.state = q->job && del == q->first ? KAP_DELIVERY_RUNNING
                  : failed                  ? KAP_DELIVERY_RETRYING
                                            : KAP_DELIVERY_WAITING;
        i.level = del->ev->level;
        i.time_ns = del->ev->time_ns;
        i.since_ns = dispatch_to_wall(d, del->arrived_ns);
        i.failed = failed ? f->failed : 0;
        i.error = failed ? f->error : "";
        list_delivery(ls, &i);
    }
}

size_t kap_dispatch_each(struct kap_dispatch *d, size_t max, void (*fn)(void *ctx, const struct kap_delivery_info *i),
                         void *ctx)
{
    struct listing ls = { .max = max, .fn = fn, .ctx = ctx };
    kap_lock(&d->lock);
    size_t i = 0;
    void *value, *queue;
    struct kap_str event;
    while (kap_map_next(d->handler_queues, &i, NULL, &value)) {
        const struct handler_queue *hq = value;
        if (kap_map_len(hq->queues) == 0)
            continue;
        struct kap_handler *h = dispatch_find_handler(d, hq);
        ls.kind = kap_str(h ? h->type->kind : "");
        kap_handler_unref(h);
        for (size_t k = 0; kap_map_next(hq->queues, &k, &event, &queue);)
            list_queue(d, hq, queue, event, &ls);
    }
    kap_unlock(&d->lock);
    return ls.n;
}

static int compare_handler_queues(const void *a, const void *b)
{
    const struct handler_queue *x = *(struct handler_queue *const *)a, *y = *(struct handler_queue *const *)b;
    const int by_topic = strcmp(x->topic, y->topic);
    return by_topic ? by_topic : strcmp(x->handler, y->handler);
}

static void count_failures(const struct handler_queue *hq, int64_t now_ns, struct kap_dispatch_stats *s)
{
    void *queue;
    for (size_t i = 0; s->failing_ns && kap_map_next(hq->queues, &i, NULL, &queue);) {
        const struct failure *f = ((const struct id_queue *)queue)->failure;
        if (f && now_ns < f->expires_ns) {
            s->failing++;
            s->oldest_failure_ns = KAP_MAX(s->oldest_failure_ns, now_ns - f->since_ns);
        }
    }
}

void kap_dispatch_each_stats(struct kap_dispatch *d, void (*fn)(void *ctx, const struct kap_dispatch_stats *s),
                             void *ctx)
{
    kap_lock(&d->lock);
    KAP_AUTO_FREE struct handler_queue **sorted = KAP_ARRAY(struct handler_queue *, kap_map_len(d->handler_queues) + 1);
    const int64_t now_ns = dispatch_now(d);
    size_t i = 0, n = 0;
    void *value;
    while (kap_map_next(d->handler_queues, &i, NULL, &value))
        sorted[n++] = value;
    qsort((void *)sorted, n, sizeof *sorted, compare_handler_queues);
    for (i = 0; i < n; i++) {
        const struct handler_queue *hq = sorted[i];
        const int64_t stuck_since_ns = KAP_MAX(hq->pending_since_ns, hq->send_queue->progress_ns);
        struct kap_dispatch_stats s = {
            .topic = kap_str(hq->topic),
            .handler = kap_str(hq->handler),
            .pending = hq->pending - hq->running,
            .running = hq->running,
            .sent = hq->sent,
            .failed = hq->failed,
            .given_up = hq->given_up,
            .delay_ns = hq->delay_ns,
            .is_down = hq->send_queue->is_down,
            .stuck_ns = hq->pending && now_ns > stuck_since_ns ? now_ns - stuck_since_ns : 0,
            .failing_ns = hq->failing_since_ns ? now_ns - hq->failing_since_ns : 0,
            .error = hq->error,
        };
        count_failures(hq, now_ns, &s);
        fn(ctx, &s);
    }
    kap_unlock(&d->lock);
}
