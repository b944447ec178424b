/* The k-th smallest value of a column without sorting it: in linear time on average (quickselect, Hoare 1961; past a
 * number of bad pivots what is left is sorted). Of equal values, zeros of both signs among them, the earlier one comes
 * first, as after a stable sort. Ownership: embedded by value. Threads: plain data. */
#ifndef KAP_STREAM_NODES_QUICKSELECT_H
#define KAP_STREAM_NODES_QUICKSELECT_H

#include "stream/nodes/reduce.h"

struct kap_quickselect {
    union kap_ring_cell *v; /* in the order of arrival */
    uint64_t *keys;         /* compare as the values do; moved about by kap_quickselect_index() */
    size_t n;
    enum kap_type type;
};

void kap_quickselect_begin(struct kap_quickselect *o, const struct kap_reduce_column *col);
size_t kap_quickselect_index(struct kap_quickselect *o,
                             size_t rank); /* of the value at rank 0 .. n - 1: its place in v */
void kap_quickselect_done(struct kap_quickselect *o);

#endif
