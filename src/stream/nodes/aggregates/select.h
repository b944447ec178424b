/* The accumulator that first() and last() share: the value and time of the point that is selected so far. The functions
 * serve as callbacks of struct kap_reducer (reduce.h), where `acc` is a struct kap_select. They run on the task's
 * worker thread. */
#ifndef KAP_STREAM_NODES_SELECT_H
#define KAP_STREAM_NODES_SELECT_H

#include "stream/nodes/aggregates/sliding.h"

struct kap_select {
    /* A point has been selected, so `time_ns` and `v` are valid. */
    bool has_value;
    int64_t time_ns;
    struct kap_value v;
    /* Owns the bytes of `v` if that is a string. */
    struct kap_buf text;
    /* Partial results that are reused for the next, overlapping window. */
    struct kap_sliding sliding;
};

/* The reducer callbacks of the same names. */
void kap_select_reset(void *acc, const struct kap_reduce_config *c, enum kap_type type);
void kap_select_to_floats(void *acc);
void kap_select_done(void *acc);
void kap_select_save(const void *acc, struct kap_snap *w);
void kap_select_load(void *acc, struct kap_snap *r);
/* Stores a copy of the value as the selected one. Returns KAP_REDUCE_CHOOSE, for the reducer's add() to return. */
enum kap_reduce_choice kap_select_set(struct kap_select *a, const struct kap_value *v, int64_t time_ns);
/* Returns a positive number if `v` is larger than the selected value, 0 if it is equal, and a negative number
 * otherwise. */
int kap_select_cmp(const struct kap_select *a, const struct kap_value *v);

/* These set `*ret` to the index of the earliest or the latest point in a window's column of numbers, and return true.
 * Among points with equal times the largest value wins. */
bool kap_first_pick(void *acc, const struct kap_reduce_config *c, const struct kap_reduce_column *col, size_t *ret);
bool kap_last_pick(void *acc, const struct kap_reduce_config *c, const struct kap_reduce_column *col, size_t *ret);

#endif
