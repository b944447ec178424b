#include "lang/pipeline/dot.h"

#include "base/buf.h"
#include "base/mem.h"

/* It only starts the queries, no data passes along its edges. */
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

struct dot_counters {
    struct kap_buf *out;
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

/* The edges from `n` to `to`. */
static void add_edges(const struct kap_graph_node *n, const struct kap_graph_node *to,
                      const struct kap_dot_stats *stats, bool labels, struct kap_buf *out)
{
    for (size_t c = 0; c < n->nchildren; c++)
        if (n->children[c] == to)
            kap_buf_addf(out, labels ? "%s -> %s [label=\"processed=%lld\"];\n" : "%s -> %s [processed=\"%lld\"];\n",
                         n->name, to->name, (long long)stats->edge(stats->ctx, n, c));
}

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
        for (size_t k = 0; k < g->n; k++) /* in the order of the nodes, not of the script as in the graph at rest */
            add_edges(sorted[i], sorted[k], stats, labels, out);
    }
    kap_buf_addc(out, '}');
}
