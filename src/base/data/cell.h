/* From cells to values. Threads: plain data. */
#ifndef KAP_BASE_DATA_CELL_H
#define KAP_BASE_DATA_CELL_H

#include "base/data/value.h"

/* By members, as kap_value_set() does it, and for the same reason. */
static inline void kap_cell_get(enum kap_type type, union kap_cell c, struct kap_value *ret)
{
    ret->type = type;
    if (type == KAP_STRING)
        ret->s = *c.s;
    else if (type == KAP_BOOL)
        ret->b = c.i != 0;
    else
        ret->i = c.i; /* floats have the same bits */
}

#endif
