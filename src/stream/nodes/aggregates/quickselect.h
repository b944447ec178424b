/* Finds the k-th smallest number in a window's column of values without sorting it, for median() and percentile(). It
 * uses quickselect (Hoare 1961), which takes linear time on average; after too many bad pivots the rest is sorted.
 * Equal values, including -0 and 0, rank in the order of their arrival, as after a stable sort.
 *
 * The caller embeds the struct, usually on its stack. There is no shared state. */
#ifndef KAP_STREAM_NODES_QUICKSELECT_H
#define KAP_STREAM_NODES_QUICKSELECT_H

#include "stream/nodes/aggregates/reduce.h"

struct kap_quickselect {
    /* A copy of the values, in the order of arrival. */
    union kap_ring_cell *v;
    /* The values as unsigned sort keys. kap_quickselect_index() reorders them. */
    uint64_t *keys;
    /* Number of values. */
    size_t n;
    /* KAP_INT or KAP_FLOAT. */
    enum kap_type type;
};

/* Initializes `o` with a copy of the column. Free it with kap_quickselect_done(). */
void kap_quickselect_begin(struct kap_quickselect *o, const struct kap_reduce_column *col);
/* Returns the index in `o->v` of the value with this rank, from 0 (the smallest) to n - 1. It may be called
 * repeatedly. */
size_t kap_quickselect_index(struct kap_quickselect *o, size_t rank);
void kap_quickselect_done(struct kap_quickselect *o);

#endif
