/* What a node has to know of the nodes above and below it. There may be exponentially many ways through a graph, so these
 * values are computed once for each node, from those of its parents or children.
 * Ownership: the graph's. Threads: made by kap_instance_new(), then read by all. */
#ifndef KAP_STREAM_RUNTIME_PLAN_H
#define KAP_STREAM_RUNTIME_PLAN_H

#include "lang/pipeline/graph.h"

struct kap_columns; /* stream/runtime/columns.h */

struct kap_plan {
    int64_t interval_ns; /* the longest time between two messages of a group that leave the node */
    int64_t span_ns;     /* how much older than its batch a point that leaves it may be; INT64_MAX: unknown */
    bool ends_groups;    /* this node or one above it may end groups: see kap_node_run.ends_groups */
    bool emits_async;    /* this node or one above it does: see kap_node_run.emits_async */
    bool is_delayed;     /* This node or one above it holds messages until a response arrives. */
    bool
        is_timing_dependent; /* Such messages have met others or a timer, so replicas may emit a result at different entries. */
    bool is_progress_wanted; /* a node below acts on progress, and those between pass it on */
    struct kap_columns
        *columns_below; /* what its children read; NULL: it has at most one parent, and the answer is not kept */
};

/* Does nothing when the graph has one. */
void kap_plan_make(struct kap_graph *g);

static inline const struct kap_plan *kap_plan(const struct kap_graph_node *node)
{
    return &node->graph->plan[node->index];
}

#endif
