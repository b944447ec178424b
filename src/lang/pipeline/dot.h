/* Writes the graph of a task in the DOT language of Graphviz, for the API's description of a task. The text is byte for
 * byte that of Kapacitor 1.5.7. Threads: any, as the graph is only read. */
#ifndef KAP_LANG_PIPELINE_DOT_H
#define KAP_LANG_PIPELINE_DOT_H

#include "lang/pipeline/graph.h"

/* Appends the edges of the graph to `out`, in the form "digraph NAME {stream0 -> from1; ..}". The root node of a batch
 * task is left out, here and in kap_graph_dot_running(). */
void kap_graph_dot(const struct kap_graph *g, struct kap_str name, struct kap_buf *out);

/* Supplies the statistics of a running task to kap_graph_dot_running(). */
struct kap_dot_stats {
    void *ctx;
    /* Points (stream task) or batches (batch task) per second at the source. */
    double throughput;
    /* Calls each(to, ..) for every counter of the node, ordered by name, with the value formatted for display ("3",
     * "12.5µs"). */
    void (*node)(void *ctx, const struct kap_graph_node *n, void (*each)(void *to, const char *name, const char *value),
                 void *to);
    /* Returns the number of points or batches that `from` has passed to its child with the index `child`. */
    int64_t (*edge)(void *ctx, const struct kap_graph_node *from, size_t child);
};

/* Appends the graph with the statistics of its nodes and edges. They are written as DOT attributes or, if `labels` is
 * true, as labels that Graphviz displays. */
void kap_graph_dot_running(const struct kap_graph *g, struct kap_str name, const struct kap_dot_stats *stats,
                           bool labels, struct kap_buf *out);

#endif
