#include "api/console/explain_warnings.h"

#include "api/v1/resource.h"
#include "base/json.h"
#include "base/mem.h"
#include "cluster/input/writes.h"
#include "stream/nodes/missing_data_warnings.h"
#include "stream/nodes/from.h"

enum { WARNINGS_MAX = 20 };

struct warnings {
    const struct kap_graph *graph;
    struct kap_json *j;
    size_t n;
};

static void add_warning(struct warnings *w, const char *text)
{
    if (w->n == 0) {
        kap_json_key(w->j, "warnings");
        kap_json_array(w->j);
    }
    if (w->n++ < WARNINGS_MAX)
        kap_json_cstr(w->j, text);
}

static void warn_of_node(void *ctx, const struct kap_graph_node *node, const char *text)
{
    KAP_AUTO_FREE char *line = kap_asprintf("%s: %s", node->name, text);
    add_warning(ctx, line);
}

static bool accepts_value(struct kap_str wanted, struct kap_str given)
{
    return wanted.n == 0 || kap_str_eq(wanted, given);
}

/* `rp` NULL: in any policy. */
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
                                                "see 'kapacitor-ctl help equal-points'",
                                                n, n == 1 ? "" : "s", KAP_STR_ARG(db),
                                                n == 1 ? "a copy of an equal one" : "copies of equal ones");
        add_warning(w, line);
    }
}

void kap_explain_write_warnings(void *api, const struct kap_graph *graph, struct kap_json *j)
{
    const struct kap_api *a = api;
    struct warnings w = { graph, j };
    kap_graph_missing_data_warnings(graph, true, warn_of_node, &w);
    kap_engine_each_ingress(a->engine, warn_of_policy, &w);
    if (a->cluster_input)
        warn_of_copies(&w, a->cluster_input);
    if (w.n)
        kap_json_array_end(j);
}
