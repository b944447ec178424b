/* Random numbers from two sources. A struct kap_random is a seeded generator (xoshiro256**), which is passed to all
 * code whose behaviour must be repeatable in tests. Only one thread at a time may use it. The kap_random_system
 * functions use the kernel's secure generator, for IDs and keys, and are thread-safe. */
#ifndef KAP_BASE_RANDOM_H
#define KAP_BASE_RANDOM_H

#include <stddef.h>
#include <stdint.h>

struct kap_random {
    uint64_t s[4];
};

/* Initializes a generator. Equal seeds give equal sequences. */
void kap_random_seed(struct kap_random *r, uint64_t seed);
/* Returns the generator's next 64 random bits. */
uint64_t kap_random_u64(struct kap_random *r);
uint64_t kap_random_below(struct kap_random *r, uint64_t n); /* Returns a uniform number in [0, n), or 0 if `n` is 0. */
double kap_random_f64(struct kap_random *r);                 /* Returns a uniform number in [0, 1). */
void kap_random_system(void *p, size_t n); /* Fills `n` bytes at `p` with getrandom(2). Aborts if that fails. */
/* Returns 64 bits from the kernel's generator, as a seed for kap_random_seed(). */
uint64_t kap_random_system_seed(void);

#endif
