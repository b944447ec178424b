#include "alerts/state/changes.h"

#include "base/clock.h"
#include "base/duration.h"
#include "base/prefetch.h"
#include "base/lock.h"
#include "base/mem.h"
#include "base/thread.h"

#include <stdatomic.h>

#define BATCH_PAUSE_NS \
    (50 * KAP_MS) /* the pause of the thread after its work, so that it reports many changes at a time */
enum {
    LINE_BYTES = 64,
    BATCH_CHANGES = 512,        /* with so many changes the pause ends */
    REUSED_CAPACITY_MAX = 2048, /* the largest array that is reused */
    /* Each change holds an event. So many are reported by the thread that adds them, unless that one reads the store. */
    CHANGES_MAX = 65536,
};

struct queue {
    struct kap_alert_change *v;
    size_t n, cap;
};

struct kap_alert_changes {
    struct kap_alert_changes_options opts;
    _Atomic bool is_woken; /* settled() has to be called */
    kap_mutex lock;        /* the loop waits for it: held only to add a change or to take all */
    pthread_cond_t wakeup;
    struct queue inbox;
    bool is_stopping;
    kap_mutex report_lock; /* keeps the order; guards `spare` */
    struct queue spare;    /* its memory is the next inbox */
    pthread_t thread;
    bool has_thread;
};

void kap_alert_changes_wake(struct kap_alert_changes *q)
{
    if (atomic_load_explicit(&q->is_woken, memory_order_relaxed) || atomic_exchange(&q->is_woken, true))
        return;
    kap_lock(&q->lock);
    pthread_cond_signal(&q->wakeup);
    kap_unlock(&q->lock);
}

void kap_alert_changes_flush(struct kap_alert_changes *q)
{
    kap_lock(&q->report_lock);
    kap_lock(&q->lock);
    const struct queue all = q->inbox;
    q->inbox = q->spare;
    kap_unlock(&q->lock);
    for (size_t i = 0; i < all.n; i++) {
        if (i + 1 < all.n && all.v[i + 1].ev)
            kap_event_prefetch(all.v[i + 1].ev);
        q->opts.changed(q->opts.ctx, &all.v[i]);
        kap_event_unref(all.v[i].ev);
        kap_free(all.v[i].texts);
    }
    q->spare = (struct queue){ all.v, 0, all.cap };
    if (all.cap > REUSED_CAPACITY_MAX) { /* it has grown in a burst */
        kap_free(all.v);
        q->spare = (struct queue){ 0 };
    }
    kap_unlock(&q->report_lock);
}

void kap_alert_changes_add(struct kap_alert_changes *q, const struct kap_alert_change *c)
{
    kap_lock(&q->lock);
    KAP_GROW(q->inbox.v, q->inbox.cap, q->inbox.n + 1);
    q->inbox.v[q->inbox.n++] = *c;
    const size_t n = q->inbox.n;
    for (size_t at = 0; n < q->inbox.cap && at < sizeof *c; at += LINE_BYTES) /* The thread has read it last. */
        kap_prefetch_for_write((const char *)&q->inbox.v[n] + at);
    if (!atomic_exchange(&q->is_woken, true) || n == BATCH_CHANGES)
        pthread_cond_signal(&q->wakeup);
    kap_unlock(&q->lock);
    if (n >= CHANGES_MAX && !c->is_stored)
        kap_alert_changes_flush(q);
}

/* With the lock held. Signals for the first change are left for after the pause. */
static void pause_after_work(struct kap_alert_changes *q)
{
    const int64_t until_ns = kap_clock_mono(&kap_clock_system) + BATCH_PAUSE_NS;
    for (int64_t left_ns = BATCH_PAUSE_NS; left_ns > 0 && !q->is_stopping && q->inbox.n < BATCH_CHANGES;
         left_ns = until_ns - kap_clock_mono(&kap_clock_system))
        (void)kap_cond_wait_for(&q->wakeup, &q->lock, left_ns);
}

static void *run_thread(void *arg)
{
    struct kap_alert_changes *q = arg;
    int64_t again_ms = 0;
    kap_lock(&q->lock);
    while (!q->is_stopping) {
        if (!q->is_woken && again_ms == 0) {
            kap_cond_wait(&q->wakeup, &q->lock);
            continue;
        }
        if (!q->is_woken)
            (void)kap_cond_wait_for(&q->wakeup, &q->lock, again_ms * KAP_MS);
        q->is_woken = false;
        kap_unlock(&q->lock);
        kap_alert_changes_flush(q);
        again_ms = q->opts.drained ? q->opts.drained(q->opts.ctx) : 0;
        kap_lock(&q->lock);
        pause_after_work(q);
    }
    kap_unlock(&q->lock);
    return NULL;
}

struct kap_alert_changes *kap_alert_changes_new(const struct kap_alert_changes_options *opts)
{
    struct kap_alert_changes *q = KAP_NEW(struct kap_alert_changes);
    q->opts = *opts;
    kap_mutex_init(&q->lock, "state/changes");
    kap_mutex_init(&q->report_lock, "state/changes:report");
    pthread_cond_init(&q->wakeup, NULL);
    q->has_thread = kap_thread_start(&q->thread, "alert history", run_thread, q) ==
                    0; /* else readers report the changes */
    return q;
}

void kap_alert_changes_free(struct kap_alert_changes *q)
{
    if (!q)
        return;
    kap_lock(&q->lock);
    q->is_stopping = true;
    pthread_cond_signal(&q->wakeup);
    kap_unlock(&q->lock);
    if (q->has_thread)
        kap_thread_join(q->thread);
    kap_alert_changes_flush(q);
    kap_free(q->inbox.v);
    kap_free(q->spare.v);
    kap_mutex_destroy(&q->lock);
    kap_mutex_destroy(&q->report_lock);
    pthread_cond_destroy(&q->wakeup);
    kap_free(q);
}
