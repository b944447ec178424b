#include "inputs/backfill/sources.h"

#include "base/mem.h"
#include "stream/nodes/from.h"
#include "stream/nodes/stats.h"
#include "stream/runtime/plan.h"

/* A source for all measurements contains each of them. */
static bool contains(const struct kap_past_source *a, const struct kap_past_source *b)
{
    return kap_str_eq(a->db, b->db) && kap_str_eq(a->rp, b->rp) &&
           (a->measurement.n == 0 || kap_str_eq(a->measurement, b->measurement));
}

static void drop_filters(struct kap_past_source *s)
{
    kap_free(KAP_STEAL(s->filters));
    s->nfilters = 0;
}

/* `to` also reads the series of `from`, whose filters are freed. */
static void merge(struct kap_past_source *to, struct kap_past_source *from)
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

static void add(struct kap_past_sources *s, struct kap_past_source one)
{
    size_t left = 0;
    for (size_t i = 0; i < s->n; i++) {
        if (contains(&s->v[i], &one)) {
            merge(&s->v[i], &one);
            return;
        }
    }
    for (size_t i = 0; i < s->n; i++) {
        if (contains(&one, &s->v[i]))
            merge(&one, &s->v[i]);
        else
            s->v[left++] = s->v[i];
    }
    s->n = left;
    KAP_GROW(s->v, s->cap, s->n + 1);
    s->v[s->n++] = one;
}

static bool accepts(struct kap_str wanted, struct kap_str name)
{
    return wanted.n == 0 || kap_str_eq(wanted, name);
}

static void add_selection(struct kap_past_sources *s, const struct kap_from *from, bool shows_time,
                          const struct kap_dbrp *dbrps, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        struct kap_past_source one = {
            .cluster = s->cluster, .db = dbrps[i].db, .rp = dbrps[i].rp, .measurement = from->measurement
        };
        if (!accepts(from->database, one.db) || !accepts(from->retention_policy, one.rp))
            continue;
        if (from->where && from->lateness_ns == 0) {
            one.filters = KAP_NEW(struct kap_past_filter);
            one.filters[one.nfilters++] = (struct kap_past_filter){ from->where, shows_time };
        }
        add(s, one);
    }
}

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
        if (is_root(kap_stats_source(node))) /* stream|deadman() counts all points */
            add_selection(s, &everything, false, dbrps, n);
        if (node->type != &kap_node_from)
            continue;
        const struct kap_from *from = node->config;
        kap_columns_below(node, &s->columns);
        kap_columns_expr(&s->columns, from->where);
        if (is_root(node->parents[0])) /* one below another selects from what that has */
            add_selection(s, from, kap_plan(node)->progress_wanted, dbrps, n);
    }
    for (size_t i = 0; i < s->n; i++) {
        s->v[i].fields = s->columns.names;
        s->v[i].nfields = s->columns.all ? 0 : s->columns.n;
    }
}

bool kap_past_sources_unfilter(struct kap_past_sources *s)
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
    (void)kap_past_sources_unfilter(s);
    kap_columns_done(&s->columns);
    kap_free(s->v);
    *s = (struct kap_past_sources){ 0 };
}
