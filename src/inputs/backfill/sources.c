/* Collects the measurements, conditions and fields that stream tasks read, from the from() nodes of their graphs
 * (sources.h). Overlapping sources are merged, so that no point is read twice. */
#include "inputs/backfill/sources.h"

#include "base/memory/mem.h"
#include "stream/nodes/deadman/stats.h"
#include "stream/nodes/sources/from.h"
#include "stream/runtime/plan.h"

/* Returns whether `a` includes the measurement of `b`. A source without a measurement includes all of its database and
 * policy. */
static bool includes_source(const struct kap_past_source *a, const struct kap_past_source *b)
{
    return kap_str_eq(a->db, b->db) && kap_str_eq(a->rp, b->rp) &&
           (a->measurement.n == 0 || kap_str_eq(a->measurement, b->measurement));
}

static void drop_filters(struct kap_past_source *s)
{
    kap_free(KAP_STEAL(s->filters));
    s->nfilters = 0;
}

/* Widens the filters of `to` so that it also reads the series of `from`, and frees the filters of `from`. A source
 * without filters reads all series. */
static void merge_filters(struct kap_past_source *to, struct kap_past_source *from)
{
    if (from->nfilters == 0)
        drop_filters(to);
    if (to->nfilters) {
        to->filters = kap_realloc(to->filters, (to->nfilters + from->nfilters) * sizeof *to->filters);
        for (size_t i = 0; i < from->nfilters; i++)
            to->filters[to->nfilters++] = from->filters[i];
    }
    drop_filters(from);
}

/* Adds a source and takes ownership of its filters. It is merged into a source that includes it, or else absorbs those
 * that it includes. */
static void add_source(struct kap_past_sources *s, struct kap_past_source source)
{
    size_t nkept = 0;
    for (size_t i = 0; i < s->n; i++) {
        if (includes_source(&s->v[i], &source)) {
            merge_filters(&s->v[i], &source);
            return;
        }
    }
    for (size_t i = 0; i < s->n; i++) {
        if (includes_source(&source, &s->v[i]))
            merge_filters(&source, &s->v[i]);
        else
            s->v[nkept++] = s->v[i];
    }
    s->n = nkept;
    KAP_GROW(s->v, s->cap, s->n + 1);
    s->v[s->n++] = source;
}

/* Returns whether `name` is the wanted one. An empty `wanted` accepts any. */
static bool matches_name(struct kap_str wanted, struct kap_str name)
{
    return wanted.n == 0 || kap_str_eq(wanted, name);
}

/* Adds a source for each of the task's databases that a from() node selects. Its condition becomes a filter, unless the
 * node has a lateness. */
static void add_from_node(struct kap_past_sources *s, const struct kap_from *from, bool advances_time,
                          const struct kap_dbrp *dbrps, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        struct kap_past_source source = {
            .cluster = s->cluster, .db = dbrps[i].db, .rp = dbrps[i].rp, .measurement = from->measurement
        };
        if (!matches_name(from->database, source.db) || !matches_name(from->retention_policy, source.rp))
            continue;
        if (from->where && from->lateness_ns == 0) {
            source.filters = KAP_NEW(struct kap_past_filter);
            source.filters[source.nfilters++] = (struct kap_past_filter){ from->where, advances_time };
        }
        add_source(s, source);
    }
}

/* Returns whether `n` is the `stream` node at the top of the graph. Accepts NULL. */
static bool is_root(const struct kap_graph_node *n)
{
    return n && n->type == &kap_node_stream;
}

void kap_past_sources_add(struct kap_past_sources *s, struct kap_graph *g, const struct kap_dbrp *dbrps, size_t n)
{
    static const struct kap_from everything = { 0 };
    kap_plan_make(g);
    for (size_t i = 0; i < g->n; i++) {
        const struct kap_graph_node *node = g->nodes[i];
        if (is_root(kap_stats_source(node))) /* stream|deadman() and stream|stats() count all points. */
            add_from_node(s, &everything, false, dbrps, n);
        if (node->type != &kap_node_from)
            continue;
        const struct kap_from *from = node->config;
        kap_columns_below(node, &s->columns);
        kap_columns_add_expr(&s->columns, from->where);
        if (is_root(node->parents[0])) /* A from() below another one only selects among the points of that one. */
            add_from_node(s, from, kap_plan(node)->is_progress_wanted, dbrps, n);
    }
    for (size_t i = 0; i < s->n; i++) {
        s->v[i].fields = s->columns.names;
        s->v[i].nfields = s->columns.all ? 0 : s->columns.n;
    }
}

bool kap_past_sources_drop_filters(struct kap_past_sources *s)
{
    bool any = false;
    for (size_t i = 0; i < s->n; i++) {
        any |= s->v[i].nfilters > 0;
        drop_filters(&s->v[i]);
    }
    return any;
}

void kap_past_sources_done(struct kap_past_sources *s)
{
    (void)kap_past_sources_drop_filters(s);
    kap_columns_done(&s->columns);
    kap_free(s->v);
    *s = (struct kap_past_sources){ 0 };
}
