/* Finds the warnings for GET /explain/TASK: reasons why a task may miss data or fail to alert (explain_warnings.h). It
 * compares what the task's from() nodes read with this member's counts of received and dropped points. */
#include "api/console/tasks/explain_warnings.h"

#include "api/v1/resource.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "cluster/input/writes.h"
#include "stream/nodes/alert/missing_data_warnings.h"
#include "stream/nodes/sources/from.h"

enum { WARNINGS_MAX = 20 };

/* The JSON array "warnings" while it is written. */
struct warnings {
    /* The nodes of the task. */
    const struct kap_graph *graph;
    struct kap_json *j;
    /* Number of warnings found. Only the first WARNINGS_MAX are written. */
    size_t n;
};

/* Adds a warning, and opens the array for the first one. */
static void add_warning(struct warnings *w, const char *text)
{
    if (w->n == 0)
        kap_json_member_array(w->j, "warnings");
    if (w->n++ < WARNINGS_MAX)
        kap_json_cstr(w->j, text);
}

static void warn_of_node(void *ctx, const struct kap_graph_node *node, const char *text)
{
    KAP_AUTO_FREE char *line = kap_asprintf("%s: %s", node->name, text);
    add_warning(ctx, line);
}

/* Returns whether a property of a from() node accepts the value. An empty property accepts all. */
static bool accepts_value(struct kap_str wanted, struct kap_str given)
{
    return wanted.n == 0 || kap_str_eq(wanted, given);
}

/* Returns whether the task reads this measurement of the database and retention policy: the task must be defined for
 * them, and a from() node directly below `stream` must accept them. If `rp` is NULL, any policy counts. */
static bool task_reads(const struct kap_graph *g, struct kap_str db, const struct kap_str *rp,
                       struct kap_str measurement)
{
    bool found = false;
    for (size_t i = 0; i < g->ndbrps && !found; i++)
        found = kap_str_eq(g->dbrps[i].db, db) && (!rp || kap_str_eq(g->dbrps[i].rp, *rp));
    for (size_t i = 0; found && i < g->n; i++) {
        const struct kap_from *from = g->nodes[i]->config;
        if (g->nodes[i]->type == &kap_node_from && g->nodes[i]->parents[0]->type == &kap_node_stream &&
            accepts_value(from->database, db) && accepts_value(from->measurement, measurement) &&
            (!rp || accepts_value(from->retention_policy, *rp)))
            return true;
    }
    return false;
}

/* Warns if points of a measurement that the task reads were written to a retention policy that it does not read. */
static void warn_of_policy(void *ctx, struct kap_str db, struct kap_str rp, struct kap_str measurement, int64_t points)
{
    struct warnings *w = ctx;
    if (points == 0 || !task_reads(w->graph, db, NULL, measurement) || task_reads(w->graph, db, &rp, measurement))
        return;
    KAP_AUTO_FREE char *line = kap_asprintf(
        "%lld point%s of \"%.*s\" %s written to \"%.*s\".\"%.*s\", a retention policy that the task does not read",
        (long long)points, points == 1 ? "" : "s", KAP_STR_ARG(measurement), points == 1 ? "was" : "were",
        KAP_STR_ARG(db), KAP_STR_ARG(rp));
    add_warning(w, line);
}

/* Warns, once for each database of a stream task, if this member has dropped points as copies of equal ones. */
static void warn_of_copies(struct warnings *w, struct kap_cluster_input *input)
{
    const struct kap_graph *g = w->graph;
    for (size_t i = 0; g->n && g->nodes[0]->type == &kap_node_stream && i < g->ndbrps; i++) {
        const struct kap_str db = g->dbrps[i].db;
        size_t first = 0;
        while (!kap_str_eq(g->dbrps[first].db, db))
            first++;
        const unsigned long long n = first == i ? kap_cluster_input_get_copies(input, db) : 0;
        if (n == 0)
            continue;
        KAP_AUTO_FREE char *line = kap_asprintf("this member has left out %llu point%s of the database \"%.*s\" as %s: "
                                                "see 'kapacitor help equal-points'",
                                                n, n == 1 ? "" : "s", KAP_STR_ARG(db),
                                                n == 1 ? "a copy of an equal one" : "copies of equal ones");
        add_warning(w, line);
    }
}

void kap_explain_write_warnings(void *api, const struct kap_graph *graph, struct kap_json *j)
{
    const struct kap_api *a = api;
    struct warnings w = { graph, j };
    kap_graph_missing_data_warnings(graph, warn_of_node, &w);
    kap_engine_each_ingress(a->engine, warn_of_policy, &w);
    if (a->cluster_input)
        warn_of_copies(&w, a->cluster_input);
    if (w.n)
        kap_json_array_end(j);
}
