/* Computes aggregates over a sliding window in O(1) amortized time per point, by reusing partial results of the
 * previous window. This works for functions that can be combined exactly from consecutive *parts* of the window: min,
 * max, first, last and integer sums. Float sums depend on the order of the additions, so they always read the whole
 * column. Columns have no NaN.
 *
 * The parts are the chunks of 32 points in which the window stores its data (stream/runtime/window_ring.h). The method
 * is that of a queue made of two stacks. The *front* covers the older chunks, and has for each of them the aggregate
 * from that chunk to the end of the front. The *back* is one aggregate of the newer chunks. When the window has moved
 * past the front, the front is rebuilt from all complete chunks. Nothing is cached for a short window.
 *
 * Chunk numbers and *positions* of points count from the first point that the window's ring ever had. A struct
 * kap_sliding is embedded in the state of a group, and only the task's worker thread uses it. */
#ifndef KAP_STREAM_NODES_SLIDING_H
#define KAP_STREAM_NODES_SLIDING_H

#include "stream/nodes/aggregates/reduce.h"

/* The aggregate of some consecutive points. A zeroed struct stands for no points. */
struct kap_sliding_part {
    /* The part has at least one point. */
    bool has_points;
    /* For a function that selects a point: the position of that point. */
    uint64_t at;
    /* The time of the selected point. */
    int64_t time_ns;
    /* Values whose meaning the function defines, such as the minimum and the maximum. */
    union kap_ring_cell v, w;
};

/* Defines an aggregate function. */
struct kap_part_ops {
    /* Adds the points of a span to `p` in order, exactly as the function does point by point. The first has the
     * position `at`. */
    void (*scan)(struct kap_sliding_part *p, const struct kap_ring_span *span, enum kap_type type, uint64_t at);
    /* Merges the aggregate of a later part into `p`. Neither is empty. */
    void (*join)(struct kap_sliding_part *p, const struct kap_sliding_part *later, enum kap_type type);
};

/* The cached partial results for one window. A zeroed struct is empty. */
struct kap_sliding {
    struct kap_sliding_cache *cache; /* Is NULL until the window is long enough to need it. */
};

/* Returns the aggregate of a column, which must not be empty, and updates the cache. All calls for `sliding` must pass
 * the same `ops` and the same window. */
struct kap_sliding_part kap_sliding_aggregate(struct kap_sliding *sliding, const struct kap_part_ops *ops,
                                              const struct kap_reduce_column *col);
/* Converts the position `at` of a point to its index in the column. */
size_t kap_sliding_index(const struct kap_reduce_column *col, uint64_t at);
/* Returns the sum of a column of numbers, in the column's type. Integer sums use the cache. Floats are added one by
 * one, starting from 0. */
struct kap_value kap_sliding_sum(struct kap_sliding *s, const struct kap_reduce_column *col);
/* Frees the cache. */
void kap_sliding_done(struct kap_sliding *s);

#endif
