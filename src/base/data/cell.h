/* From parsed points to cells, and from cells to values. Threads: plain data. */
#ifndef KAP_BASE_DATA_CELL_H
#define KAP_BASE_DATA_CELL_H

#include "base/data/line.h"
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

/* The value of the k-th field of a parsed point. */
static inline union kap_cell kap_line_cell(const struct kap_line_batch *b, const struct kap_line_point *p, uint32_t k)
{
    if (!p->shape->has_values)
        return b->cells[p->first_cell + k];
    const struct kap_value *v = &p->shape->fields[k].v;
    if (v->type == KAP_STRING)
        return (union kap_cell){ .s = &v->s };
    return (union kap_cell){ .i = v->type == KAP_BOOL ? v->b : v->i };
}

/* The length of all its string values. */
static inline size_t kap_line_string_bytes(const struct kap_line_batch *b, const struct kap_line_point *p)
{
    size_t n = 0;
    for (uint32_t k = 0; k < p->shape->n; k++)
        n += p->shape->fields[k].v.type == KAP_STRING ? kap_line_cell(b, p, k).s->n : 0;
    return n;
}

#endif
