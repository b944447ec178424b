/* The accumulator that top() and bottom() share. It keeps the n points with the largest or smallest values of a field.
 * If the script names further fields or tags, only the best point counts among those that have equal values in them.
 *
 * The functions serve as callbacks of struct kap_reducer (reduce.h), and run on the task's worker thread. `acc` is a
 * struct kap_ranking. `sign` is 1 for top() and -1 for bottom(). */
#ifndef KAP_STREAM_NODES_RANKING_H
#define KAP_STREAM_NODES_RANKING_H

#include "stream/nodes/aggregates/reduce.h"

/* A point that is currently among the best. */
struct kap_ranked {
    struct kap_value v;
    int64_t time_ns;
    uint64_t seq;                /* Arrival number, which breaks ties. */
    const struct kap_tags *tags; /* The point's tags; holds a reference. */
    char *key; /* The encoded values of the further fields and tags; owned. NULL if the script names none. */
    size_t key_len;
};

struct kap_ranking {
    /* The best points so far, as a heap with the worst of them on top. */
    struct kap_ranked *v;
    size_t n, cap;
    /* Arrival number of the next point. */
    uint64_t seq;
};

/* The reducer callbacks of the same names. */
void kap_ranking_reset(void *acc, const struct kap_reduce_config *c, enum kap_type type);
void kap_ranking_to_floats(void *acc);
void kap_ranking_done(void *acc);
void kap_ranking_save(const void *acc, struct kap_snap *w);
void kap_ranking_load(void *acc, struct kap_snap *r);
/* Adds the kept points to `out` in time order, and for equal times the best first. This destroys the heap order, so the
 * ranking must be reset before further points are added. */
void kap_ranking_emit(struct kap_ranking *r, struct kap_results *out, int sign);
/* Keeps the point, whose value is `v`, if it is among the best `c->n` so far. Always returns KAP_REDUCE_PASS. */
enum kap_reduce_choice kap_ranking_add(struct kap_ranking *r, const struct kap_reduce_config *c, struct kap_value v,
                                       const struct kap_point *p, int sign);
/* Parses the arguments of top() and bottom(): the number of points, the field, and any further fields and tags. */
enum kap_status kap_ranking_args(void *config, struct kap_graph_node *node, struct kap_arena *arena,
                                 const struct kap_arg *args, size_t nargs, struct kap_error *err);

#endif
