/* Implements the system clock of base/time/clock.h with clock_gettime(). A thread can freeze its view of the clocks to
 * save clock reads. The thread-local variable `frozen` then has `is_held` set, and caches the first reading of each
 * clock. */
#include "base/time/clock.h"
#include <stdbool.h>
#include <time.h>

static int64_t read_clock(clockid_t id)
{
    struct timespec ts;
    clock_gettime(id, &ts);
    return (int64_t)ts.tv_sec * 1000000000 + ts.tv_nsec;
}

static _Thread_local struct {
    bool is_held;
    int64_t wall_ns, mono_ns; /* The cached readings, or 0 for a clock that was not read yet. */
} frozen;

/* Reads the clock `id`. While this thread's clocks are frozen, the first reading is cached in *cached_ns and returned
 * again. */
static int64_t read_clock_cached(clockid_t id, int64_t *cached_ns)
{
    if (!frozen.is_held)
        return read_clock(id);
    if (*cached_ns == 0)
        *cached_ns = read_clock(id);
    return *cached_ns;
}

static int64_t read_wall_ns(void *ctx)
{
    return read_clock_cached(CLOCK_REALTIME, &frozen.wall_ns);
}

static int64_t read_mono_ns(void *ctx)
{
    return read_clock_cached(CLOCK_BOOTTIME, &frozen.mono_ns);
}

void kap_clock_freeze(void)
{
    frozen.is_held = true;
    frozen.wall_ns = frozen.mono_ns = 0;
}

void kap_clock_unfreeze(void)
{
    frozen.is_held = false;
}

const struct kap_clock kap_clock_system = { read_wall_ns, read_mono_ns, 0 };
