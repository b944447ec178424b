/* Collects the points of a stream's group that count as simultaneous, for the tolerance() property of combine and
 * flatten.
 *
 * A *bucket* is the set of points whose times round to the same multiple of the tolerance. The points of a bucket are
 * simultaneous. So are two points of different series that are alone in neighbouring buckets and less than the
 * tolerance apart, so that it does not matter where the boundary between buckets falls.
 *
 * The collector owns copies of the points, which are charged to the node. Only the task's worker thread uses it. */
#ifndef KAP_STREAM_NODES_SAME_TIME_H
#define KAP_STREAM_NODES_SAME_TIME_H

#include "stream/nodes/join/parent_queue.h"

/* The collector of one group, with at most two buckets. A zeroed struct is empty. */
struct kap_same_time {
    struct kap_message *v; /* The buffered points with their unrounded times: the earlier bucket, then the later one. */
    size_t n, cap;
    size_t nearlier; /* Number of points in the earlier bucket. */
};

/* The callbacks of the node. Both get `ctx`. */
struct kap_same_time_fns {
    /* Returns whether the points are of different series. Points of one series are simultaneous only within a
     * bucket. */
    bool (*differ)(void *ctx, const struct kap_point *a, const struct kap_point *b);
    /* Receives `n` simultaneous points, which are borrowed for the call, and their common time. */
    void (*emit)(void *ctx, const struct kap_message *v, size_t n, int64_t time_ns);
    void *ctx;
};

/* Adds a copy of the point. First emits the buffered buckets that the point shows to be complete. */
void kap_same_time_add(struct kap_same_time *s, struct kap_node *n, const struct kap_point *p, int64_t tolerance_ns,
                       const struct kap_same_time_fns *fns);
/* Declares that no point older than `time_ns` will follow, and emits the buckets that are thus complete. INT64_MAX
 * emits all. */
void kap_same_time_advance(struct kap_same_time *s, struct kap_node *n, int64_t time_ns, int64_t tolerance_ns,
                           const struct kap_same_time_fns *fns);
/* Given that no input older than `time_ns` will follow, returns the time before which no more output will follow. That
 * may be earlier, because output has rounded times and points may be buffered. `s` may be NULL if nothing is
 * buffered. */
int64_t kap_same_time_output_progress(const struct kap_same_time *s, int64_t time_ns, int64_t tolerance_ns);
/* Appends a copy of a point from a snapshot, without emitting anything. Points must be loaded in their saved order. */
void kap_same_time_load(struct kap_same_time *s, struct kap_node *n, const struct kap_point *p, int64_t tolerance_ns);
/* Frees the buffered points without emitting them. */
void kap_same_time_done(struct kap_same_time *s, struct kap_node *n);

/* Returns whether two times are less than the tolerance apart. Points at intervals of exactly the tolerance are not
 * near. */
bool kap_is_near(int64_t a_ns, int64_t b_ns, int64_t tolerance_ns);

#endif
