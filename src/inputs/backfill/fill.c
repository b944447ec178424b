#include "inputs/backfill/fill.h"

#include "base/mem.h"
#include "inputs/backfill/sources.h"
#include "stream/runtime/filling.h"
#include "stream/runtime/reach.h"
#include "stream/runtime/util.h"

#include <stdatomic.h>

#define MINUTE_NS (60 * INT64_C(1000000000))
#define LATE_NS (15 * MINUTE_NS)     /* points that arrive now may be so old */
#define AHEAD_NS KAP_AHEAD_NS        /* clocks of hosts may differ by so much */
#define INTERVAL_NS (60 * MINUTE_NS) /* longer ones are not looked for */

struct task { /* that is being filled */
    struct kap_past_task *asked;
    struct kap_filling *filling; /* NULL: it has failed */
};

struct filling {
    const struct kap_past_fill *f;
    struct task *tasks;
    size_t n;
    struct kap_point_set *read;
};

/* --- what is read --- */

static void add_sources(struct kap_past_sources *s, struct kap_graph *g)
{
    kap_past_sources_add(s, g, g->dbrps, g->ndbrps);
}

static struct kap_past_query query_of(const struct kap_past_fill *f, const struct kap_past_sources *s, int64_t from_ns)
{
    return (struct kap_past_query){ .influxdb = f->influxdb,
                                    .sources = s->v,
                                    .nsources = s->n,
                                    .from_ns = from_ns,
                                    .to_ns = f->now_ns + AHEAD_NS,
                                    .now_ns = f->now_ns,
                                    .cancel = f->cancel };
}

/* --- how far back --- */

static enum kap_status find_interval(const struct kap_past_fill *f, struct kap_graph *g, int64_t *ret,
                                     struct kap_error *err)
{
    struct kap_past_sources s = { .cluster = KAP_STR("") };
    add_sources(&s, g);
    const struct kap_past_query q = query_of(f, &s, f->now_ns - INTERVAL_NS);
    const enum kap_status st = kap_past_interval(&q, ret, err);
    kap_past_sources_done(&s);
    return st;
}

enum kap_status kap_past_reach(const struct kap_past_fill *f, struct kap_graph *g, int64_t *ret,
                               const struct kap_graph_node **unlimited, struct kap_error *err)
{
    struct kap_graph_reach reach = kap_graph_reach(g, 1);
    *unlimited = reach.unlimited;
    *ret = reach.ns;
    if (!reach.counts_points || reach.unlimited)
        return KAP_OK;
    int64_t interval_ns;
    KAP_TRY(find_interval(f, g, &interval_ns, err));
    *ret = kap_graph_reach(g, interval_ns ? interval_ns : INTERVAL_NS).ns;
    return KAP_OK;
}

/* --- points --- */

static bool reads(const struct kap_graph *g, const struct kap_point *p)
{
    for (size_t i = 0; i < g->ndbrps; i++)
        if (kap_str_eq(g->dbrps[i].db, kap_sym_str(p->db)) && kap_str_eq(g->dbrps[i].rp, kap_sym_str(p->rp)))
            return true;
    return false;
}

static void fail_task(struct task *t, enum kap_status status)
{
    t->asked->status = status;
    kap_filling_free(KAP_STEAL(t->filling));
}

static enum kap_status take_point(void *ctx, const struct kap_point *p, struct kap_error *err)
{
    const struct filling *f = ctx;
    if (p->time_ns >= f->f->now_ns - LATE_NS)
        kap_point_set_add(f->read, kap_point_key(p));
    for (size_t i = 0; i < f->n; i++) {
        struct task *t = &f->tasks[i];
        if (!t->filling || p->time_ns < t->asked->from_ns || !reads(t->asked->graph, p))
            continue;
        const enum kap_status st = kap_filling_point(t->filling, p, &t->asked->err);
        if (st != KAP_OK)
            fail_task(t, st);
    }
    return f->f->cancel && atomic_load(f->f->cancel) ? kap_fail(err, KAP_ESTATE, "stopped") : KAP_OK;
}

/* --- the whole --- */

static void begin_task(const struct kap_past_fill *f, struct kap_past_task *asked, struct task *ret)
{
    const struct kap_filling_options options = { .task = asked->id,
                                                 .graph = asked->graph,
                                                 .services = f->services,
                                                 .state = asked->state,
                                                 .state_changed = asked->state_changed,
                                                 .state_ns = asked->state_ns,
                                                 .budget_bytes = f->budget_bytes,
                                                 .from_ns = asked->from_ns };
    *ret = (struct task){ .asked = asked };
    asked->status = kap_filling_new(&options, &ret->filling, &asked->err);
    if (ret->filling)
        asked->from_ns = KAP_MAX(asked->from_ns, kap_filling_goes_on_from(ret->filling));
}

static enum kap_status read_all(struct filling *f, struct kap_error *err)
{
    struct kap_past_sources s = { .cluster = KAP_STR("") };
    int64_t from_ns = INT64_MAX;
    for (size_t i = 0; i < f->n; i++) {
        struct kap_past_task *t = f->tasks[i].asked;
        from_ns = KAP_MIN(from_ns, t->from_ns);
        add_sources(&s, t->graph);
    }
    const struct kap_past_query q = query_of(f->f, &s, from_ns);
    const enum kap_status st = kap_past_read(&q, take_point, f, err);
    kap_past_sources_done(&s);
    return st;
}

enum kap_status kap_past_fill(const struct kap_past_fill *f, struct kap_past_task **tasks, size_t n,
                              struct kap_point_set *read, struct kap_error *err)
{
    KAP_AUTO_FREE struct task *v = KAP_ARRAY(struct task, n + 1);
    struct filling all = { f, v, n, read };
    for (size_t i = 0; i < n; i++)
        begin_task(f, tasks[i], &v[i]);
    const enum kap_status st = read_all(&all, err);
    for (size_t i = 0; i < n; i++) {
        if (st == KAP_OK && v[i].filling)
            kap_filling_save(v[i].filling, &tasks[i]->filled);
        kap_filling_free(v[i].filling);
    }
    return st;
}
