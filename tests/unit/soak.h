/* Long tests have a short form for `make test`. `make soak` sets KAP_SOAK, and runs the long form. */
#ifndef KAP_TESTS_UNIT_SOAK_H
#define KAP_TESTS_UNIT_SOAK_H

#include <stdlib.h>

static inline size_t short_or_long(size_t in_check, size_t in_soak)
{
    return getenv("KAP_SOAK") ? in_soak : in_check;
}

#endif
