#include "inputs/backfill/sources.h"

#include "base/mem.h"
#include "stream/nodes/from.h"

/* A source for all measurements contains each of them. */
static bool contains(const struct kap_past_source *a, const struct kap_past_source *b)
{
    return kap_str_eq(a->db, b->db) && kap_str_eq(a->rp, b->rp) &&
           (a->measurement.n == 0 || kap_str_eq(a->measurement, b->measurement));
}

static void add(struct kap_past_sources *s, const struct kap_past_source *one)
{
    size_t left = 0;
    for (size_t i = 0; i < s->n; i++)
        if (contains(&s->v[i], one))
            return;
    for (size_t i = 0; i < s->n; i++)
        if (!contains(one, &s->v[i]))
            s->v[left++] = s->v[i];
    s->n = left;
    KAP_GROW(s->v, s->cap, s->n + 1);
    s->v[s->n++] = *one;
}

static bool accepts(struct kap_str wanted, struct kap_str name)
{
    return wanted.n == 0 || kap_str_eq(wanted, name);
}

void kap_past_sources_add(struct kap_past_sources *s, const struct kap_graph *g, const struct kap_dbrp *dbrps, size_t n)
{
    for (size_t i = 0; i < g->n; i++) {
        const struct kap_from *from = g->nodes[i]->type == &kap_node_from ? g->nodes[i]->config : NULL;
        if (!from || g->nodes[i]->parents[0]->nparents) /* one below another selects from what that has */
            continue;
        for (size_t k = 0; k < n; k++)
            if (accepts(from->database, dbrps[k].db) && accepts(from->retention_policy, dbrps[k].rp))
                add(s, &(struct kap_past_source){ .cluster = s->cluster,
                                                  .db = dbrps[k].db,
                                                  .rp = dbrps[k].rp,
                                                  .measurement = from->measurement });
    }
}

void kap_past_sources_done(struct kap_past_sources *s)
{
    kap_free(s->v);
    *s = (struct kap_past_sources){ 0 };
}
