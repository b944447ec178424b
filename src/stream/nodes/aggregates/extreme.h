/* The common code of the min() and max() nodes, which select the point with the smallest or largest value of a field.
 * Of equal values the earliest point is selected. The functions are callbacks for struct kap_reducer, which reduce.h
 * documents; `acc` is a struct kap_extreme.
 *
 * Threads: the worker of the task instance. */
#ifndef KAP_STREAM_NODES_EXTREME_H
#define KAP_STREAM_NODES_EXTREME_H

#include "stream/nodes/aggregates/sliding.h"

/* The accumulator of a group. */
struct kap_extreme {
    /* A point has been selected. The next two fields are its time and its value. */
    bool has_value;
    int64_t time_ns;
    struct kap_value v;
    /* Partial results that are reused when consecutive windows overlap. */
    struct kap_sliding sliding;
};

/* The reducer callbacks of the same names. */
void kap_extreme_reset(void *acc, const struct kap_reduce_config *c, enum kap_type type);
void kap_extreme_to_floats(void *acc);
void kap_extreme_done(void *acc);
void kap_extreme_save(const void *acc, struct kap_snap *w);
void kap_extreme_load(void *acc, struct kap_snap *r);
/* These two add one value, and return KAP_REDUCE_CHOOSE if its point is the new minimum or maximum. */
enum kap_reduce_choice kap_min_add(void *acc, const struct kap_reduce_config *c, struct kap_value v,
                                   const struct kap_point *p);
enum kap_reduce_choice kap_max_add(void *acc, const struct kap_reduce_config *c, struct kap_value v,
                                   const struct kap_point *p);
/* These two store the index of the minimum or maximum of a whole window's column in *ret, and return true. */
bool kap_min_pick(void *acc, const struct kap_reduce_config *c, const struct kap_reduce_column *col, size_t *ret);
bool kap_max_pick(void *acc, const struct kap_reduce_config *c, const struct kap_reduce_column *col, size_t *ret);

#endif
