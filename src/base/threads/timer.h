/* Timers for work that is repeated periodically or on request, and that may block. Each run happens on a thread of the
 * background pool (base/threads/pool.h), so a slow run delays no other timer.
 *
 * The runs of one timer never overlap, and each sees what the previous one has written, so data that only the timer
 * uses need no lock. Delays are measured by the monotonic clock. All functions are thread-safe. */
#ifndef KAP_BASE_TIMER_H
#define KAP_BASE_TIMER_H

#include <stdbool.h>
#include <stdint.h>

/* As a delay, this means that the timer does not run until kap_timer_within() is called. */
#define KAP_TIMER_IDLE INT64_MAX

/* Does one run of a timer. Returns the delay until the next run in nanoseconds, or KAP_TIMER_IDLE. */
typedef int64_t (*kap_timer_fn)(void *ctx);

/* A timer. A zeroed struct is a stopped timer. The fields are private to timer.c, whose lock protects them. */
struct kap_timer {
    struct kap_timer *next;
    const char *name;
    /* The callback, or NULL if the timer is stopped. */
    kap_timer_fn fn;
    void *ctx;
    /* Monotonic time of the next run, or KAP_TIMER_IDLE. */
    int64_t due_ns;
    /* A run is in progress. */
    bool is_running;
};

/* Starts a timer, whose first run is after the delay `first_ns`. `name` becomes the thread name during a run, and must
 * be a string literal of at most 15 characters. `t` must stay valid until it is stopped. */
void kap_timer_start(struct kap_timer *t, const char *name, kap_timer_fn fn, void *ctx, int64_t first_ns);
/* Requests a run after at most `ns` nanoseconds, or as soon after that as the current run has ended. Several requests
 * result in one run. This never blocks, and does nothing for a stopped timer. */
void kap_timer_within(struct kap_timer *t, int64_t ns);
/* Stops a timer, and waits until any current run has ended. So neither the timer's own callback nor the main thread's
 * event loop may call it. Returns false if the timer was already stopped. */
bool kap_timer_stop(struct kap_timer *t);

#endif
