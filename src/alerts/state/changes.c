/* Implements the queue of alert changes of changes.h. Producers append to one array. The consumer swaps it for an empty
 * one under the lock, and reports the changes without that lock, so the control loop never waits for a callback. */
#include "alerts/state/changes.h"

#include "base/clock.h"
#include "base/duration.h"
#include "base/prefetch.h"
#include "base/lock.h"
#include "base/mem.h"
#include "base/thread.h"

#include <stdatomic.h>

/* How long the thread pauses after reporting, so that it handles many changes at a time. */
#define BATCH_PAUSE_NS (50 * KAP_MS)
enum {
    /* Size of a cache line. */
    LINE_BYTES = 64,
    /* The pause ends early when this many changes are queued. */
    BATCH_CHANGES = 512,
    /* Largest capacity of an array that is kept for reuse. */
    REUSED_CAPACITY_MAX = 2048,
    /* With this many queued changes, the thread that adds one reports them itself, unless it is loading stored rows.
     * This limits the memory, as each change holds an event. */
    CHANGES_MAX = 65536,
};

struct queue {
    struct kap_alert_change *v;
    size_t n, cap;
};

struct kap_alert_changes {
    struct kap_alert_changes_options opts;
    /* The thread has work, and has to call drained(). */
    _Atomic bool is_woken;
    /* Protects `inbox` and `is_stopping`. The control loop waits for it, so it is held only to add one change or to
     * take all. */
    kap_mutex lock;
    /* Wakes the thread. */
    pthread_cond_t wakeup;
    /* Changes that are not reported yet. */
    struct queue inbox;
    bool is_stopping;
    /* Is held while changes are reported, which keeps their order. It protects `spare`. */
    kap_mutex report_lock;
    /* Empty array whose memory becomes the next inbox. */
    struct queue spare;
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
    if (all.cap > REUSED_CAPACITY_MAX) { /* The array has grown in a burst. */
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
    /* Prefetches the next slot, which the reporting thread was the last to touch. */
    for (size_t at = 0; n < q->inbox.cap && at < sizeof *c; at += LINE_BYTES)
        kap_prefetch_for_write((const char *)&q->inbox.v[n] + at);
    if (!atomic_exchange(&q->is_woken, true) || n == BATCH_CHANGES)
        pthread_cond_signal(&q->wakeup);
    kap_unlock(&q->lock);
    if (n >= CHANGES_MAX && !c->is_stored)
        kap_alert_changes_flush(q);
}

/* Waits until the pause is over, a batch is full or the queue stops. The signal for a first change does not end the
 * pause. The caller holds the lock. */
static void pause_after_work(struct kap_alert_changes *q)
{
    const int64_t until_ns = kap_clock_mono(&kap_clock_system) + BATCH_PAUSE_NS;
    for (int64_t left_ns = BATCH_PAUSE_NS; left_ns > 0 && !q->is_stopping && q->inbox.n < BATCH_CHANGES;
         left_ns = until_ns - kap_clock_mono(&kap_clock_system))
        (void)kap_cond_wait_for(&q->wakeup, &q->lock, left_ns);
}

/* The main function of the thread. It reports changes when it is woken, or when drained() has asked for another
 * call. */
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
    /* Without the thread, the changes are reported when readers flush the queue. */
    q->has_thread = kap_thread_start(&q->thread, "alert history", run_thread, q) == 0;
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
