/* top and bottom: the n points with the largest or smallest values, in the order of time and, of one time, the
 * best first. Where further fields and tags
 * are named, only the best point counts of those that have the same values in them. */
#ifndef KAP_STREAM_NODES_RANKING_H
#define KAP_STREAM_NODES_RANKING_H

#include "stream/nodes/reduce.h"

struct kap_ranked {
    struct kap_value v;
    int64_t time_ns;
    uint64_t seq;                /* order of arrival */
    const struct kap_tags *tags; /* a reference */
    char *key;                   /* the values of the further names, owned; NULL: none are named */
    size_t key_len;
};

struct kap_ranking {
    struct kap_ranked *v; /* a heap with the worst on top */
    size_t n, cap;
    uint64_t seq;
};

void kap_ranking_reset(void *acc, const struct kap_reduce_config *c, enum kap_type type);
void kap_ranking_to_floats(void *acc);
void kap_ranking_done(void *acc);
void kap_ranking_save(const void *acc, struct kap_snap *w);
void kap_ranking_load(void *acc, struct kap_snap *r);
/* sign: 1 for top, -1 for bottom. */
void kap_ranking_emit(struct kap_ranking *r, struct kap_results *out, int sign);
enum kap_reduce_choice kap_ranking_add(struct kap_ranking *r, const struct kap_reduce_config *c, struct kap_value v,
                                       const struct kap_point *p, int sign);
/* (n int, field string, fields and tags ...string) */
enum kap_status kap_ranking_args(void *config, struct kap_graph_node *node, struct kap_arena *arena,
                                 const struct kap_arg *args, size_t nargs, struct kap_error *err);

#endif
