/* min and max: the point with the extreme value, of equal values the earliest point. */
#ifndef KAP_STREAM_NODES_EXTREME_H
#define KAP_STREAM_NODES_EXTREME_H

#include "stream/nodes/sliding.h"

struct kap_extreme {
    bool has_value;
    int64_t time_ns;
    struct kap_value v;
    struct kap_sliding sliding;
};

void kap_extreme_reset(void *acc, const struct kap_reduce_config *c, enum kap_type type);
void kap_extreme_to_floats(void *acc);
void kap_extreme_done(void *acc);
void kap_extreme_save(const void *acc, struct kap_snap *w);
void kap_extreme_load(void *acc, struct kap_snap *r);
enum kap_reduce_choice kap_min_add(void *acc, const struct kap_reduce_config *c, struct kap_value v,
                                   const struct kap_point *p);
enum kap_reduce_choice kap_max_add(void *acc, const struct kap_reduce_config *c, struct kap_value v,
                                   const struct kap_point *p);
bool kap_min_pick(void *acc, const struct kap_reduce_config *c, const struct kap_reduce_column *col, size_t *ret);
bool kap_max_pick(void *acc, const struct kap_reduce_config *c, const struct kap_reduce_column *col, size_t *ret);

#endif
