/* Work that is repeated after some time, or on request, and that may wait. It runs in the background pool (base/pool.h),
 * so a slow run delays no other timer. The runs of one timer never overlap, and each sees what the previous one has
 * written, so their data need no lock. Times are monotonic. Threads: all. */
#ifndef KAP_BASE_TIMER_H
#define KAP_BASE_TIMER_H

#include <stdbool.h>
#include <stdint.h>

#define KAP_TIMER_IDLE INT64_MAX /* in place of a time: not before kap_timer_within() */

/* Returns the time until the next run, in nanoseconds. */
typedef int64_t (*kap_timer_fn)(void *ctx);

struct kap_timer { /* Zero: stopped. The members are private. */
    struct kap_timer *next;
    const char *name;
    kap_timer_fn fn;
    void *ctx;
    int64_t due_ns;
    bool is_running;
};

/* `name` is a literal, see kap_thread_start(). `t` is borrowed until it is stopped. */
void kap_timer_start(struct kap_timer *t, const char *name, kap_timer_fn fn, void *ctx, int64_t first_ns);
/* A further run begins after this time at the latest, or when the present one has ended. Several requests make one run.
 * Never waits. A stopped timer ignores it. */
void kap_timer_within(struct kap_timer *t, int64_t ns);
/* Waits for the present run to end; no other one begins. False: it was stopped already. */
bool kap_timer_stop(struct kap_timer *t);

#endif
