/* An interface to the wall clock and the monotonic clock. The nodes of tasks and the cluster's state machines never ask
 * the system for the time. They are given a struct kap_clock, so that tests and simulations can supply their own time.
 *
 * - `wall_ns` returns nanoseconds since the Unix epoch. This clock may jump.
 * - `mono_ns` returns monotonic nanoseconds, for leases and delays. */
#ifndef KAP_BASE_CLOCK_H
#define KAP_BASE_CLOCK_H

#include <stdint.h>

struct kap_clock {
    int64_t (*wall_ns)(void *ctx);
    int64_t (*mono_ns)(void *ctx);
    /* Passed to both functions. */
    void *ctx;
};

/* The real clocks, CLOCK_REALTIME and CLOCK_BOOTTIME. Any thread may read them. */
extern const struct kap_clock kap_clock_system;
/* These two functions return the current reading of the wall clock and of the monotonic clock, in nanoseconds. */
static inline int64_t kap_clock_wall(const struct kap_clock *c)
{
    return c->wall_ns(c->ctx);
}
static inline int64_t kap_clock_mono(const struct kap_clock *c)
{
    return c->mono_ns(c->ctx);
}

/* Between these two calls, `kap_clock_system` stands still for the calling thread: each clock keeps returning its first
 * reading. This saves clock reads in a batch of many short operations, each of which needs the time more than once. The
 * calls do not nest. Never wait while the clocks are frozen. */
void kap_clock_freeze(void);
void kap_clock_unfreeze(void);

#endif
