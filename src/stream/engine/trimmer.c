/* Returns free heap memory to the operating system with malloc_trim(); trimmer.h says why. A timer runs a *round* twice
 * a second. Trimming a large heap takes milliseconds, so trims are spaced by their cost, and further apart while they
 * gain little. A *calm* server, which uses little processor time, trims sooner after a burst.
 *
 * The gain is measured afterwards. Asking mallinfo() beforehand would cost far more than the trim, as it visits every
 * free chunk, and malloc_trim() only the large ones. */
#include "stream/engine/trimmer.h"

#include "alerts/state/events/event.h"
#include "base/daemon/problems.h"
#include "base/memory/mem.h"
#include "base/memory/small_alloc.h"
#include "base/system/memory_size.h"
#include "base/threads/timer.h"
#include "base/time/duration.h"

#include <malloc.h>
#include <stdbool.h>
#include <time.h>

#define TRIM_ROUND_NS (500 * KAP_MS)
/* The longest pause after a round that has gained little. */
#define MAX_STEADY_PAUSE_NS (10 * KAP_MINUTE)
#define MAX_ALLOWANCE_NS (50 * KAP_MS)
enum {
    /* The pause after a trim is this many times its processor time, but between a second and a minute. */
    PAUSE_FACTOR = 1000,
    /* The factor after a round that has gained little, as in a large heap under a steady load. */
    STEADY_PAUSE_FACTOR = 15000,
    /* The pause is ignored in this many calm rounds after a burst, during which the burst's memory becomes free. */
    ROUNDS_AFTER_BURST = 8,
    /* A server is calm while it uses less than 1/20 of a processor. */
    CALM_DIVISOR = 20,
    /* The rounds that ignore the pause may take 1/200 of the processor time that the server has used for other work. A
     * steady load near the limit of calm would otherwise count as one burst after another. */
    ALLOWANCE_DIVISOR = 200,
};
/* A trim has gained little if it has returned less than this, or less than this share of the resident memory. A steady
 * load soon takes that much again. */
#define LITTLE_BYTES ((size_t)4 << 20)
enum { LITTLE_DIVISOR = 32 };

struct kap_trimmer {
    struct kap_timer timer;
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

/* Releases the caches of events and small objects, and trims the heap. Returns whether that has gained little. */
static bool trim_memory(void)
{
    const size_t before_bytes = kap_read_resident_bytes();
    kap_events_trim();
    kap_small_trim();
    malloc_trim(0);
    return kap_read_resident_bytes() + KAP_MAX(LITTLE_BYTES, before_bytes / LITTLE_DIVISOR) > before_bytes;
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
    /* While memory is short, what is freed next decides whether alerts are accepted again. */
    const bool has_gained_little = trim_memory() && !kap_problems_has_open(KAP_PROBLEM_MEMORY_LOW);
    const int64_t took_ns = read_clock(CLOCK_THREAD_CPUTIME_ID) - began_ns;
    t->used_ns += took_ns;
    t->allowance_ns -= is_paused ? took_ns : 0;
    const int64_t pause_ns = has_gained_little ? KAP_MIN(STEADY_PAUSE_FACTOR * took_ns, MAX_STEADY_PAUSE_NS)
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
