/* Long tests have a short form for `make check`. `make soak` sets KAP_SOAK, and runs the long form. */
#ifndef KAP_TESTS_UNIT_SOAK_H
#define KAP_TESTS_UNIT_SOAK_H

#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>

static inline size_t short_or_long(size_t in_check, size_t in_soak)
{
    return getenv("KAP_SOAK") ? in_soak : in_check;
}

/* A short limit of time applies only in `make soak`, because `make check` keeps all processors busy. */
static inline bool is_in_time(int64_t took_ns, int64_t limit_ns)
{
    return took_ns < limit_ns || !getenv("KAP_SOAK");
}

#endif
