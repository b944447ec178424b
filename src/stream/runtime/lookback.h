/* How much of the past the state of a stream task depends on: what has to be read to fill it. Each type of node says what
 * its own state needs (kap_node_run.lookback). Along a path through the graph it adds up: the mean of ten windows of a minute
 * needs eleven minutes.
 * Ownership: borrows the graph. Threads: any. */
#ifndef KAP_STREAM_RUNTIME_LOOKBACK_H
#define KAP_STREAM_RUNTIME_LOOKBACK_H

#include "stream/runtime/node.h"

struct kap_graph_lookback {
    int64_t ns;          /* 0: nothing of the past is needed */
    int64_t interval_ns; /* the longest time between two messages of a node */
    bool counts_points;  /* it depends on the time between two points */
    const struct kap_graph_node
        *unlimited_node; /* a node whose state depends on all points that ever came; NULL: none */
};

/* `interval_ns`: the time between two points of a series. */
struct kap_graph_lookback kap_graph_lookback(struct kap_graph *g, int64_t interval_ns);
/* The same after a change of the script. `kept`: by the index of each node, whether it has kept its state. Only the others
 * need a past, which passes through all nodes above them. */
struct kap_graph_lookback kap_graph_lookback_lost(struct kap_graph *g, int64_t interval_ns, const bool *kept);
/* The same for a run in which all nodes work, as in a backtest: also those below alert and stats nodes. */
struct kap_graph_lookback kap_graph_lookback_all(struct kap_graph *g, int64_t interval_ns);
/* Whether a replay of its points restores all state of a task. It does not if nodes depend on the clock, on files or on other processes. */
bool kap_graph_is_replayable(struct kap_graph *g);
/* Whether the results for a point or a batch depend on earlier ones. */
bool kap_graph_depends_on_past(const struct kap_graph *g);

struct kap_partial_lookback {
    int64_t ns, results;
};
/* For how long the node gets incomplete results if those above it begin without state, and how many of each group.
 * `kept`: as above; may be NULL. */
struct kap_partial_lookback kap_lookback_partial(const struct kap_graph_node *node, const bool *kept);

/* The largest constant with which nodes below compare the field; 0: there is none. */
double kap_lookback_find_threshold(const struct kap_graph_node *node, struct kap_str field);

#endif
