/* Property tests: one function is run with the seeds 1 to N. KAP_SEEDS sets another N, and KAP_SEED the first seed. */
#ifndef KAP_TESTS_UNIT_SEEDED_H
#define KAP_TESTS_UNIT_SEEDED_H

#include "test.h"

#include "base/numbers/random.h"

static int64_t running_seed;

#define ONE_OF(r, ...) \
    ((const char *const[]){ \
        __VA_ARGS__ })[kap_random_below((r), sizeof(const char *const[]){ __VA_ARGS__ } / sizeof(const char *))]

/* A failed assertion does not return, so the seed is printed when the program ends. */
__attribute__((destructor)) static void print_running_seed(void)
{
    if (running_seed)
        print_error("to repeat the failure: KAP_SEED=%lld KAP_SEEDS=1\n", (long long)running_seed);
}

static inline void for_seeds(int64_t n, void (*check)(struct kap_random *r))
{
    const int64_t failed_before = running_seed;
    int64_t first = 1;
    (void)kap_str_to_i64(kap_str(getenv("KAP_SEED")), &first);
    (void)kap_str_to_i64(kap_str(getenv("KAP_SEEDS")), &n);
    for (running_seed = first; running_seed < first + n; running_seed++) {
        struct kap_random r;
        kap_random_seed(&r, (uint64_t)running_seed);
        check(&r);
    }
    running_seed = failed_before;
}

#endif
