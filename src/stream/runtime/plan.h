/* The *plan* of a task's graph: facts about each node that depend on the nodes above it (its ancestors) or below it
 * (its descendants). A graph may have exponentially many paths, so these facts are computed once for each node, from
 * those of its parents or children.
 *
 * Ownership: the graph owns its plan. Threads: the plan is made at its first use, at the latest by kap_instance_new().
 * Afterwards any thread may read it. */
#ifndef KAP_STREAM_RUNTIME_PLAN_H
#define KAP_STREAM_RUNTIME_PLAN_H

#include "lang/pipeline/graph.h"

struct kap_columns; /* stream/runtime/columns.h */

/* The plan of one node. */
struct kap_plan {
    /* The longest time between two messages that the node emits for a group. */
    int64_t interval_ns;
    /* How much older than its batch an emitted point may be. Is INT64_MAX if that is unknown. */
    int64_t span_ns;
    /* This node or one above it may emit the deletion of a group (kap_node_run.ends_groups). */
    bool ends_groups;
    /* This node or one above it may emit without an input message, when a timer fires or a response arrives. */
    bool emits_async;
    /* This node or one above it delays messages until the response of another system arrives. */
    bool is_delayed;
    /* Such delayed messages meet other messages or a timer, in this node or above it. So the replicas of the task in a
     * cluster may emit the same result while they process different entries of the replicated log. */
    bool is_timing_dependent;
    /* A node below uses progress messages, and the nodes in between pass them on. */
    bool is_progress_wanted;
    /* The columns that the node's children read. They are cached only for a node with several parents, and otherwise
     * this is NULL. */
    struct kap_columns *columns_below;
};

/* Returns whether the task has an alert node, and the data of `node` leave the task only through alerts. The server's
 * defaults for maxAge and fillAbsent apply only to such nodes, so that data written elsewhere are neither dropped nor
 * invented. */
bool kap_serves_only_alerts(const struct kap_graph_node *node);

/* Computes the plan of the graph, unless it has one already. */
void kap_plan_make(struct kap_graph *g);

/* Returns the plan of a node. kap_plan_make() must have been called for its graph. */
static inline const struct kap_plan *kap_plan(const struct kap_graph_node *node)
{
    return &node->graph->plan[node->index];
}

#endif
