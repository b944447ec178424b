/* Computes the *lookback* of a task: how much past data its state depends on. That is how much has to be read to
 * backfill the task, which means to rebuild its state from past points.
 *
 * Each node type declares what its own state needs (kap_node_run.lookback). Along a path through the graph these needs
 * add up: the mean of ten windows of one minute needs eleven minutes.
 *
 * Threads: any. The functions only borrow the graph. */
#ifndef KAP_STREAM_RUNTIME_LOOKBACK_H
#define KAP_STREAM_RUNTIME_LOOKBACK_H

#include "stream/runtime/node.h"

/* The lookback of a whole task. */
struct kap_graph_lookback {
    /* The duration of past data that is needed, or 0 if none is. */
    int64_t ns;
    /* The longest time between two messages of any node. */
    int64_t interval_ns;
    /* A node needs a number of points, so `ns` depends on the assumed time between two points. */
    bool counts_points;
    /* A node whose state depends on all points that ever arrived, or NULL. */
    const struct kap_graph_node *unlimited_node;
};

/* Returns the lookback for a backfill of the task. `interval_ns` is the assumed time between two points of a series. */
struct kap_graph_lookback kap_graph_lookback(struct kap_graph *g, int64_t interval_ns);
/* Returns the lookback after an edit of the script. `kept` says, for each node index, whether that node has kept its
 * state. Only the other nodes need past data, but these have to pass through all nodes above them. */
struct kap_graph_lookback kap_graph_lookback_lost(struct kap_graph *g, int64_t interval_ns, const bool *kept);
/* Returns the lookback for a run in which all nodes work, such as a backtest. It includes the nodes below `alert` and
 * `stats`, which a backfill does not reach. */
struct kap_graph_lookback kap_graph_lookback_all(struct kap_graph *g, int64_t interval_ns);
/* Returns whether replaying its input restores the whole state of a task. That is not so for batch tasks, or if nodes
 * depend on the clock, on files or on other processes. */
bool kap_graph_is_replayable(struct kap_graph *g);
/* Returns whether the task's results for a point or batch depend on earlier ones. */
bool kap_graph_depends_on_past(const struct kap_graph *g);

/* How long a node's input is incomplete after a start without state: as a duration, and as a number of results of each
 * group. */
struct kap_partial_lookback {
    int64_t ns, results;
};
/* Returns how long `node` gets incomplete results if the nodes above it start without state. `kept` marks, by node
 * index, the nodes that have kept their state. It may be NULL. */
struct kap_partial_lookback kap_lookback_partial(const struct kap_graph_node *node, const bool *kept);

/* Returns the largest constant with which a node below `node` compares `field`, or 0 if there is none. For example,
 * stateCount needs to look back only as far as the largest count that a condition tests. */
double kap_lookback_find_threshold(const struct kap_graph_node *node, struct kap_str field);

#endif
