/* Lists and statistics of the dispatcher. */
#include "alerts/notify/dispatch_impl.h"

#include "base/duration.h"
#include "base/mem.h"

/* --- pending deliveries --- */

#define TAKEN_OVER_NS (2 * KAP_MINUTE) /* much longer than any pause: by then another member delivers the event */

struct listing {
    size_t most, n;
    struct kap_str kind; /* of the handler whose queues are being listed */
    void (*fn)(void *ctx, const struct kap_delivery_info *i);
    void *ctx;
};

static void report(struct listing *ls, const struct kap_delivery_info *i)
{
    if (ls->n++ < ls->most)
        ls->fn(ls->ctx, i);
}

static void list_queue(const struct kap_dispatch *d, const struct lane *l, const struct queue *q, struct kap_str event,
                       struct listing *ls)
{
    const struct failure *f = q->failure;
    struct kap_delivery_info i = {
        .topic = kap_str(l->topic), .handler = kap_str(l->handler), .event = event, .kind = ls->kind
    };
    if (f && !(q->first && dispatch_has_failed(f, q->first)) && dispatch_now(d) - f->at_ns < TAKEN_OVER_NS) {
        i.state = KAP_DELIVERY_RETRYING;
        i.level = f->level;
        i.time_ns = f->time_ns;
        i.since_ns = dispatch_wall(d, f->born_ns);
        i.failed = f->failed;
        i.error = f->error;
        report(ls, &i);
    }
    for (const struct delivery *del = q->first; del; del = del->next) {
        const bool failed = dispatch_has_failed(f, del);
        i.state = q->running && del == q->first ? KAP_DELIVERY_RUNNING
                  : failed                      ? KAP_DELIVERY_RETRYING
                                                : KAP_DELIVERY_WAITING;
        i.level = del->ev->level;
        i.time_ns = del->ev->time_ns;
        i.since_ns = dispatch_wall(d, del->born_ns);
        i.failed = failed ? f->failed : 0;
        i.error = failed ? f->error : "";
        report(ls, &i);
    }
}

size_t kap_dispatch_each(struct kap_dispatch *d, size_t most, void (*fn)(void *ctx, const struct kap_delivery_info *i),
                         void *ctx)
{
    struct listing ls = { .most = most, .fn = fn, .ctx = ctx };
    kap_lock(&d->lock);
    size_t i = 0;
    void *lane, *queue;
    struct kap_str event;
    while (kap_map_next(d->lanes, &i, NULL, &lane)) {
        const struct lane *l = lane;
        if (kap_map_len(l->queues) == 0)
            continue;
        struct kap_handler *h = kap_topics_handler(d->opts.topics, kap_str(l->topic), kap_str(l->handler));
        ls.kind = kap_str(h ? h->type->kind : "");
        kap_handler_unref(h);
        for (size_t k = 0; kap_map_next(l->queues, &k, &event, &queue);)
            list_queue(d, l, queue, event, &ls);
    }
    kap_unlock(&d->lock);
    return ls.n;
}

static int lane_cmp(const void *a, const void *b)
{
    const struct lane *x = *(struct lane *const *)a, *y = *(struct lane *const *)b;
    const int by_topic = strcmp(x->topic, y->topic);
    return by_topic ? by_topic : strcmp(x->handler, y->handler);
}

void kap_dispatch_each_stats(struct kap_dispatch *d, void (*fn)(void *ctx, const struct kap_dispatch_stats *s),
                             void *ctx)
{
    kap_lock(&d->lock);
    struct lane **lanes = KAP_ARRAY(struct lane *, kap_map_len(d->lanes) + 1);
    const int64_t now_ns = dispatch_now(d);
    size_t i = 0, n = 0;
    void *value;
    while (kap_map_next(d->lanes, &i, NULL, &value))
        lanes[n++] = value;
    qsort((void *)lanes, n, sizeof *lanes, lane_cmp);
    for (i = 0; i < n; i++) {
        const struct lane *l = lanes[i];
        const struct kap_dispatch_stats s = {
            .topic = kap_str(l->topic),
            .handler = kap_str(l->handler),
            .pending = l->pending - l->running,
            .running = l->running,
            .sent = l->sent,
            .failed = l->failed,
            .given_up = l->given_up,
            .open = l->is_down,
            .stuck_ns = l->pending ? now_ns - l->waits_ns : 0,
            .failing_ns = l->failing_ns ? now_ns - l->failing_ns : 0,
            .error = l->error,
        };
        fn(ctx, &s);
    }
    kap_unlock(&d->lock);
    kap_free((void *)lanes);
}
