/* Helpers for code that reads the field values of parsed points (base/data/line.h).
 *
 * A cell (union kap_cell) holds one value in eight bytes, without its type. The type is in the point's shape, which is
 * the list of its field names and types. The functions only read their arguments, so any thread may call them. */
#ifndef KAP_BASE_DATA_CELL_H
#define KAP_BASE_DATA_CELL_H

#include "base/data/line.h"
#include "base/data/value.h"

/* Converts a cell of the given type into a value. It assigns member by member, because copying a whole struct that was
 * just written in parts stalls the processor. */
static inline void kap_cell_get(enum kap_type type, union kap_cell c, struct kap_value *ret)
{
    ret->type = type;
    if (type == KAP_STRING)
        ret->s = *c.s;
    else if (type == KAP_BOOL)
        ret->b = c.i != 0;
    else
        ret->i = c.i; /* This copies the bits of a float too. */
}

/* Returns the value of the k-th field of a point of the batch, whether it is stored in the batch's cells or in the
 * point's shape. */
static inline union kap_cell kap_line_cell(const struct kap_line_batch *b, const struct kap_line_point *p, uint32_t k)
{
    if (!p->shape->has_values)
        return b->cells[p->first_cell + k];
    const struct kap_value *v = &p->shape->fields[k].v;
    if (v->type == KAP_STRING)
        return (union kap_cell){ .s = &v->s };
    return (union kap_cell){ .i = v->type == KAP_BOOL ? v->b : v->i };
}

/* Returns the total length of the point's string values. */
static inline size_t kap_line_string_bytes(const struct kap_line_batch *b, const struct kap_line_point *p)
{
    size_t n = 0;
    for (uint32_t k = 0; k < p->shape->n; k++)
        n += p->shape->fields[k].v.type == KAP_STRING ? kap_line_cell(b, p, k).s->n : 0;
    return n;
}

#endif
