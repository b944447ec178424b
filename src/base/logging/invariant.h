/* Checks of invariants that stay in the release. In builds with assertions, a violation aborts as assert() does. The
 * release logs it and continues, because a server that is wrong about one task should still send all other alerts.
 *
 * Use KAP_INVARIANT() for a cheap condition on the state of a module. Use assert() for a condition that takes a search,
 * or that is on the path of each point. Any thread may use it. */
#ifndef KAP_BASE_INVARIANT_H
#define KAP_BASE_INVARIANT_H

#include <assert.h>
#include <stdatomic.h>

/* Logs a violation, unless `is_logged` says that this check has failed before. */
void kap_invariant_log_violation(atomic_bool *is_logged, const char *condition, const char *file, int line)
    __attribute__((cold));

#ifdef NDEBUG
#define KAP_INVARIANT(condition) \
    do { \
        static atomic_bool is_logged; \
        if (!(condition)) \
            kap_invariant_log_violation(&is_logged, #condition, __FILE__, __LINE__); \
    } while (0)
#else
#define KAP_INVARIANT(condition) assert(condition)
#endif

#endif
