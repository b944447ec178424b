/* Implements the queue of alert changes of changes.h. Producers append to one array. The consumer swaps it for an empty
 * one under the lock, and reports the changes without that lock, so the control loop never waits for a callback. */
#include "alerts/state/events/changes.h"

#include "base/time/clock.h"
#include "base/time/duration.h"
#include "base/memory/prefetch.h"
#include "base/threads/lock.h"
#include "base/memory/mem.h"
#include "base/threads/timer.h"

#include <stdatomic.h>

/* The shortest interval between two runs of the timer, so that it handles many changes at a time. */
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
    /* A run of the timer has been requested. */
    _Atomic bool is_woken;
    /* Protects `inbox`. The control loop waits for it, so it is held only to add one change or to
     * take all. */
    kap_mutex lock;
    /* Changes that are not reported yet. */
    struct queue inbox;
    /* Is held while changes are reported, which keeps their order. It protects `spare`. */
    kap_mutex report_lock;
    /* Empty array whose memory becomes the next inbox. */
    struct queue spare;
    /* Reports the changes. */
    struct kap_timer timer;
    /* Monotonic time before which only a full batch starts the next run. */
    _Atomic int64_t pause_until_ns;
};

void kap_alert_changes_wake(struct kap_alert_changes *q)
{
    if (atomic_load_explicit(&q->is_woken, memory_order_relaxed) || atomic_exchange(&q->is_woken, true))
        return;
    const int64_t pause_ns = q->pause_until_ns - kap_clock_mono(&kap_clock_system);
    kap_timer_within(&q->timer, KAP_MAX(pause_ns, 0));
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
        all.v[i].alert.topics = all.v[i].topics;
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
    kap_unlock(&q->lock);
    kap_alert_changes_wake(q);
    if (n == BATCH_CHANGES)
        kap_timer_within(&q->timer, 0);
    if (n >= CHANGES_MAX && !c->is_stored)
        kap_alert_changes_flush(q);
}

/* The callback of the timer. It runs when the queue is woken, or when drained() has asked for another call. */
static int64_t report_changes(void *changes)
{
    struct kap_alert_changes *q = changes;
    q->pause_until_ns = kap_clock_mono(&kap_clock_system) + BATCH_PAUSE_NS;
    q->is_woken = false;
    kap_alert_changes_flush(q);
    const int64_t again_ms = q->opts.drained ? q->opts.drained(q->opts.ctx) : 0;
    return again_ms ? BATCH_PAUSE_NS + again_ms * KAP_MS : KAP_TIMER_IDLE;
}

struct kap_alert_changes *kap_alert_changes_new(const struct kap_alert_changes_options *opts)
{
    struct kap_alert_changes *q = KAP_NEW(struct kap_alert_changes);
    q->opts = *opts;
    kap_mutex_init(&q->lock, "state/changes");
    kap_mutex_init(&q->report_lock, "state/changes:report");
    kap_timer_start(&q->timer, "alert history", report_changes, q, KAP_TIMER_IDLE);
    return q;
}

void kap_alert_changes_free(struct kap_alert_changes *q)
{
    if (!q)
        return;
    (void)kap_timer_stop(&q->timer);
    kap_alert_changes_flush(q);
    kap_free(q->inbox.v);
    kap_free(q->spare.v);
    kap_mutex_destroy(&q->lock);
    kap_mutex_destroy(&q->report_lock);
    kap_free(q);
}
