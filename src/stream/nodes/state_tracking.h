/* stateDuration and stateCount: a field with how long a condition has been true, -1 while it is false. */
#ifndef KAP_STREAM_NODES_STATE_TRACKING_H
#define KAP_STREAM_NODES_STATE_TRACKING_H

#include "stream/runtime/util.h"

struct kap_tracking_config {
    const struct kap_expr *expression;
    struct kap_str as;
    int64_t unit_ns;    /* stateDuration */
    bool counts_points; /* stateCount */
    bool across_batches;
};

#define KAP_ACROSS_BATCHES(config) \
    KAP_PROP_AT( \
        FLAG, config, across_batches, "acrossBatches", NULL, \
        "Lets the state go on from one batch to the next; points that an earlier batch has had are left out. By " \
        "default each batch begins anew.")

/* Whether a node keeps its state from one message to the next: on a stream, and on batches with acrossBatches(). */
static inline bool kap_is_state_continuous(const struct kap_graph_node *node, bool across_batches)
{
    return across_batches || node->parents[0]->edge == KAP_EDGE_STREAM;
}

extern const struct kap_node_run kap_tracking_run;
enum kap_status kap_tracking_precheck(const struct kap_graph_node *node, struct kap_error *err);
enum kap_status kap_tracking_args(void *config, struct kap_graph_node *node, struct kap_arena *arena,
                                  const struct kap_arg *args, size_t nargs, struct kap_error *err);

#endif
