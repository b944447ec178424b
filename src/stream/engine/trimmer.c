/* Returns free heap memory to the operating system with malloc_trim(); trimmer.h says why. A timer runs a *round* twice
 * a second. Trimming a large heap takes milliseconds, so a round trims only if enough memory has become free, and trims
 * are spaced by their cost. A *calm* server, which uses little processor time, trims sooner. */
#include "stream/engine/trimmer.h"

#include "alerts/state/events/event.h"
#include "base/compat/libc.h"
#include "base/daemon/problems.h"
#include "base/memory/mem.h"
#include "base/memory/small_alloc.h"
#include "base/threads/timer.h"
#include "base/time/duration.h"

#include <malloc.h>
#include <stdbool.h>
#include <time.h>

#define TRIM_ROUND_NS (500 * KAP_MS)
/* The longest pause after a round that has found little. Counting the free memory of a large heap takes 25 ms or more,
 * which once a minute would be 2 % of the work for 1,000 hosts. */
#define MAX_STEADY_PAUSE_NS (10 * KAP_MINUTE)
#define MAX_ALLOWANCE_NS (50 * KAP_MS)
enum {
    /* The pause after a trim is this many times its processor time, but between a second and a minute. */
    PAUSE_FACTOR = 1000,
    /* The factor after a round that has found little free memory, as in a large heap under a steady load. */
    STEADY_PAUSE_FACTOR = 15000,
    /* The pause is ignored in this many calm rounds after a burst, during which the burst's memory becomes free. */
    ROUNDS_AFTER_BURST = 8,
    /* A server is calm while it uses less than 1/20 of a processor. */
    CALM_DIVISOR = 20,
    /* The rounds that ignore the pause may take 1/200 of the processor time that the server has used for other work. A
     * steady load near the limit of calm would otherwise count as one burst after another. */
    ALLOWANCE_DIVISOR = 200,
};
/* How much memory must have become free since the last trim for another one, on a busy and on a calm server. */
#define BUSY_MIN_BYTES ((size_t)4 << 20)
#define CALM_MIN_BYTES ((size_t)256 << 10)

struct kap_trimmer {
    struct kap_timer timer;
    /* Free bytes that malloc still reported after the last trim, or the lowest number since. They do not count as newly
     * freed. */
    size_t baseline_bytes;
    /* Monotonic time of the last round, and the processor time of the process by then. The latter includes that round's
     * trim, so trimming does not count as load. */
    int64_t at_ns, used_ns;
    /* Monotonic time at which the pause ends. */
    int64_t next_ns;
    /* The processor time that is left for rounds that ignore the pause. The last of them may overdraw it. */
    int64_t allowance_ns;
    /* Number of consecutive calm rounds. */
    unsigned calm_rounds;
};

static int64_t read_clock(clockid_t clock)
{
    struct timespec now;
    clock_gettime(clock, &now);
    return now.tv_sec * KAP_S + now.tv_nsec;
}

/* Returns true if the server was calm since the last round, and begins the next measurement. */
static bool was_calm(struct kap_trimmer *t)
{
    const int64_t now_ns = read_clock(CLOCK_MONOTONIC), used_ns = read_clock(CLOCK_PROCESS_CPUTIME_ID);
    const bool is_calm = (used_ns - t->used_ns) * CALM_DIVISOR < now_ns - t->at_ns;
    t->allowance_ns = KAP_MIN(t->allowance_ns + (used_ns - t->used_ns) / ALLOWANCE_DIVISOR, MAX_ALLOWANCE_NS);
    t->at_ns = now_ns;
    t->used_ns = used_ns;
    return is_calm;
}

/* Releases the caches of events and small objects. Then trims the heap if at least `min_bytes` have become free.
 * Returns how many have. */
static size_t trim(struct kap_trimmer *t, size_t min_bytes)
{
    kap_events_trim();
    kap_small_trim();
    const size_t free_bytes = mallinfo2().fordblks;
    t->baseline_bytes = KAP_MIN(t->baseline_bytes, free_bytes);
    const size_t freed_bytes = free_bytes - t->baseline_bytes;
    if (freed_bytes >= min_bytes) {
        malloc_trim(0);
        /* Counting visits every free chunk, and only a large trim changes the result much. */
        t->baseline_bytes = freed_bytes < BUSY_MIN_BYTES ? free_bytes : mallinfo2().fordblks;
    }
    return freed_bytes;
}

/* The timer's callback. Returns the time until the next round. */
static int64_t run_round(void *ctx)
{
    struct kap_trimmer *t = ctx;
    t->calm_rounds = was_calm(t) ? t->calm_rounds + 1 : 0;
    /* Under a quota, a trim would keep the HTTP thread from refusing writes for seconds. */
    if (t->calm_rounds == 0 && kap_problems_has_open(KAP_PROBLEM_WRITES_REFUSED))
        return TRIM_ROUND_NS;
    const bool is_paused = t->at_ns < t->next_ns;
    if (is_paused && (t->calm_rounds == 0 || t->calm_rounds > ROUNDS_AFTER_BURST || t->allowance_ns <= 0))
        return TRIM_ROUND_NS;
    const int64_t began_ns = read_clock(CLOCK_THREAD_CPUTIME_ID);
    const size_t freed_bytes = trim(t, t->calm_rounds ? CALM_MIN_BYTES : BUSY_MIN_BYTES);
    const int64_t took_ns = read_clock(CLOCK_THREAD_CPUTIME_ID) - began_ns;
    t->used_ns += took_ns;
    t->allowance_ns -= is_paused ? took_ns : 0;
    const int64_t pause_ns = freed_bytes < BUSY_MIN_BYTES ? KAP_MIN(STEADY_PAUSE_FACTOR * took_ns, MAX_STEADY_PAUSE_NS)
                                                          : KAP_MIN(PAUSE_FACTOR * took_ns, KAP_MINUTE);
    t->next_ns = t->at_ns + KAP_MAX(KAP_S, pause_ns);
    return TRIM_ROUND_NS;
}

struct kap_trimmer *kap_trimmer_new(void)
{
    struct kap_trimmer *t = KAP_NEW(struct kap_trimmer);
    t->allowance_ns = MAX_ALLOWANCE_NS;
    kap_timer_start(&t->timer, "trimmer", run_round, t, TRIM_ROUND_NS);
    return t;
}

void kap_trimmer_free(struct kap_trimmer *t)
{
    if (!t)
        return;
    kap_timer_stop(&t->timer);
    kap_free(t);
}
