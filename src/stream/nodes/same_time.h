/* The points of a group that count as being of one time, for nodes with a tolerance(): those whose times round to the same
 * multiple of it; and two points that are alone with theirs, when they are less than the tolerance apart, so that it does not
 * matter where a multiple begins.
 * Ownership: holds copies of points, charged to the node. Threads: the shard's worker. */
#ifndef KAP_STREAM_NODES_SAME_TIME_H
#define KAP_STREAM_NODES_SAME_TIME_H

#include "stream/nodes/parent_queue.h"

struct kap_same_time {
    struct kap_message *v; /* points with their own times: first those of one multiple, then those of the next */
    size_t n, cap;
    size_t nearlier; /* how many of them are of the earlier one */
};

struct kap_same_time_fns {
    /* The points are of different series. Those of one series stay apart, unless their times round to the same multiple. */
    bool (*differ)(void *ctx, const struct kap_point *a, const struct kap_point *b);
    /* `n` points count as being of time_ns. */
    void (*emit)(void *ctx, const struct kap_message *v, size_t n, int64_t time_ns);
    void *ctx;
};

void kap_same_time_add(struct kap_same_time *s, struct kap_node *n, const struct kap_point *p, int64_t tolerance_ns,
                       const struct kap_same_time_fns *fns);
/* Nothing older than time_ns comes any more; INT64_MAX: nothing at all. */
void kap_same_time_advance(struct kap_same_time *s, struct kap_node *n, int64_t time_ns, int64_t tolerance_ns,
                           const struct kap_same_time_fns *fns);
/* Nothing older than time_ns enters any more: the same of what comes out, which has rounded times. `s` NULL: nothing is held. */
int64_t kap_same_time_output_progress(const struct kap_same_time *s, int64_t time_ns, int64_t tolerance_ns);
/* Of a snapshot: appends a point as it is. */
void kap_same_time_load(struct kap_same_time *s, struct kap_node *n, const struct kap_point *p, int64_t tolerance_ns);
void kap_same_time_done(struct kap_same_time *s, struct kap_node *n);

/* Less apart than the tolerance: data at intervals of that length stay apart. */
bool kap_is_near(int64_t a_ns, int64_t b_ns, int64_t tolerance_ns);

#endif
