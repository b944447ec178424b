/* Writes a task's graph as Graphviz DOT, with or without statistics (dot.h). Nodes are listed with parents before their
 * children. */
#include "lang/pipeline/dot.h"

#include "base/containers/buf.h"
#include "base/memory/mem.h"

/* Returns true for the root node of a batch task. It is omitted, because it only starts the queries and no data pass
 * along its edges. */
static bool is_batch_source(const struct kap_graph_node *n)
{
    return n->nparents == 0 && strcmp(n->type->kind, "batch") == 0;
}

void kap_graph_dot(const struct kap_graph *g, struct kap_str name, struct kap_buf *out)
{
    KAP_AUTO_FREE const struct kap_graph_node **sorted = kap_graph_sorted(g);
    kap_buf_addf(out, "digraph %.*s {\n", KAP_STR_ARG(name));
    for (size_t i = 0; i < g->n; i++) {
        for (size_t c = 0; !is_batch_source(sorted[i]) && c < sorted[i]->nchildren; c++)
            kap_buf_addf(out, "%s -> %s;\n", sorted[i]->name, sorted[i]->children[c]->name);
    }
    kap_buf_addc(out, '}');
}

/* The context of add_counter() while the counters of one node are written. */
struct dot_counters {
    struct kap_buf *out;
    /* Whether the counters form a label instead of attributes, and whether one has been written yet. */
    bool labels, has_written;
};

static void add_counter(void *to, const char *name, const char *value)
{
    struct dot_counters *d = to;
    if (d->labels)
        kap_buf_addf(d->out, "%s%s=%s", d->has_written ? "\\r" : "", name, value);
    else
        kap_buf_addf(d->out, "%s=\"%s\" ", name, value);
    d->has_written = true;
}

/* Appends each edge from `n` to `to`, with the number of points or batches that it has carried. */
static void add_edges(const struct kap_graph_node *n, const struct kap_graph_node *to,
                      const struct kap_dot_stats *stats, bool labels, struct kap_buf *out)
{
    for (size_t c = 0; c < n->nchildren; c++)
        if (n->children[c] == to)
            kap_buf_addf(out, labels ? "%s -> %s [label=\"processed=%lld\"];\n" : "%s -> %s [processed=\"%lld\"];\n",
                         n->name, to->name, (long long)stats->edge(stats->ctx, n, c));
}

/* Appends the line of one node with its counters. */
static void add_node(const struct kap_graph_node *n, const struct kap_dot_stats *stats, bool labels,
                     struct kap_buf *out)
{
    kap_buf_addf(out, "\n%s [%s", n->name, labels ? "xlabel=\"" : "");
    struct dot_counters d = { out, labels, false };
    stats->node(stats->ctx, n, add_counter, &d);
    kap_buf_adds(out, labels ? "\"];\n" : "];\n");
}

void kap_graph_dot_running(const struct kap_graph *g, struct kap_str name, const struct kap_dot_stats *stats,
                           bool labels, struct kap_buf *out)
{
    KAP_AUTO_FREE const struct kap_graph_node **sorted = kap_graph_sorted(g);
    const char *unit = g->type == KAP_TASK_BATCH ? "batches" : "points";
    kap_buf_addf(out, "digraph %.*s {\n", KAP_STR_ARG(name));
    if (labels)
        kap_buf_addf(out, "graph [label=\"Throughput: %0.2f %s/s\" forcelabels=true pad=\"0.8,0.5\"];\n",
                     stats->throughput, unit);
    else
        kap_buf_addf(out, "graph [throughput=\"%0.2f %s/s\"];\n", stats->throughput, unit);
    for (size_t i = 0; i < g->n; i++) {
        if (is_batch_source(sorted[i]))
            continue;
        add_node(sorted[i], stats, labels, out);
        /* Edges follow the sorted order of the nodes here, whereas kap_graph_dot() lists them in the order of the
         * script. */
        for (size_t k = 0; k < g->n; k++)
            add_edges(sorted[i], sorted[k], stats, labels, out);
    }
    kap_buf_addc(out, '}');
}
