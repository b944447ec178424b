/* Aggregates over sliding windows at O(1) amortised per point: for functions that can be put together from parts of the
 * window in order (smallest, largest, first, last, integer sums), so that the result is that of going through all points.
 * Where that is not so (sums of floats depend on the order of the additions) all points are gone through, as contiguous
 * columns. There is no NaN in them.
 *
 * The parts are the chunks of the window's ring. As with a queue made of two stacks, the front holds for each chunk the
 * aggregate from there to the front's end, the back one aggregate that grows at the end; when the front is used up, the
 * back becomes the front. An aggregate of a chunk of 32 points is kept, nothing for a short window.
 * Ownership: embedded by value in the state of a group. Threads: the shard's worker. */
#ifndef KAP_STREAM_NODES_SLIDING_H
#define KAP_STREAM_NODES_SLIDING_H

#include "stream/nodes/reduce.h"

struct kap_sliding_part {
    bool has_points;
    uint64_t at; /* of a chosen point: its place in all that went through the ring */
    int64_t time_ns;
    union kap_ring_cell v, w; /* what the function needs */
};

struct kap_part_ops {
    /* Adds the points of a span, in order, exactly as the function does point by point; the first is at position
     * `at`. */
    void (*scan)(struct kap_sliding_part *p, const struct kap_ring_span *span, enum kap_type type, uint64_t at);
    /* Adds the result of a later part. */
    void (*join)(struct kap_sliding_part *p, const struct kap_sliding_part *later, enum kap_type type);
};

struct kap_sliding {
    struct kap_sliding_part *front; /* front[i]: chunk first + i to the front's end */
    size_t cap;
    uint64_t first, end, back_end; /* numbers of chunks */
    enum kap_type type;
    struct kap_sliding_part back;   /* chunks end .. back_end - 1 */
    struct kap_ring_span last_span; /* of chunk back_end - 1 */
};

struct kap_sliding_part kap_sliding_aggregate(struct kap_sliding *s, const struct kap_part_ops *ops,
                                              const struct kap_reduce_column *col);
/* The index in the column of the point at `at`. */
size_t kap_sliding_index(const struct kap_reduce_column *col, uint64_t at);
/* The sum of a column of numbers, of its type: of integers from parts, of floats one after the other, from 0. */
struct kap_value kap_sliding_sum(struct kap_sliding *s, const struct kap_reduce_column *col);
void kap_sliding_done(struct kap_sliding *s);

#endif
