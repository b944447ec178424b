/* The implementation that the nodes stateDuration() and stateCount() share. They add a field to each point that says
 * for how long, or for how many points, a condition has been true in the point's group. The field is -1 while the
 * condition is false. The callbacks run on the task's worker thread. */
#ifndef KAP_STREAM_NODES_STATE_TRACKING_H
#define KAP_STREAM_NODES_STATE_TRACKING_H

#include "stream/runtime/util.h"

/* The argument and the properties of both nodes. */
struct kap_tracking_config {
    /* The condition. */
    const struct kap_expr *expression;
    /* The name of the added field. */
    struct kap_str as;
    /* For stateDuration: the unit of the field. */
    int64_t unit_ns;
    /* True for stateCount, false for stateDuration. */
    bool counts_points;
    /* The state continues from one batch to the next. */
    bool across_batches;
};

/* The descriptor of the property acrossBatches(), for any struct `config` with a member `across_batches`. */
#define KAP_ACROSS_BATCHES(config) \
    KAP_PROP_AT( \
        FLAG, config, across_batches, "acrossBatches", NULL, \
        "Lets the state go on from one batch to the next; points that an earlier batch has had are left out. By " \
        "default each batch begins anew.")

/* Returns whether a node keeps its state from one message to the next: always on a stream, and on batches with
 * acrossBatches(). */
static inline bool kap_is_state_continuous(const struct kap_graph_node *node, bool across_batches)
{
    return across_batches || node->parents[0]->edge == KAP_EDGE_STREAM;
}

/* The run-time callbacks of both nodes. */
extern const struct kap_node_run kap_tracking_run;
/* Returns an error, which the user sees as a warning, if the unit is not positive, or if each query would reset the
 * state. */
enum kap_status kap_tracking_precheck(const struct kap_graph_node *node, struct kap_error *err);
/* Parses the only argument, the condition. */
enum kap_status kap_tracking_args(void *config, struct kap_graph_node *node, struct kap_arena *arena,
                                  const struct kap_arg *args, size_t nargs, struct kap_error *err);

#endif
