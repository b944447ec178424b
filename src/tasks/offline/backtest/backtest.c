#include "tasks/offline/backtest/internal.h"

#include "base/log.h"
#include "base/mem.h"
#include "net/influxdb/influxdb.h"

struct test {
    struct kap_backtest b; /* with the databases of the first script */
    struct kap_quiet_registry quiet;
    struct kap_script_graph *scripts; /* those given, then one for each value */
    struct kap_rule **rules;
    struct kap_graph **graphs;
    size_t n;
    struct kap_values values;
    struct kap_arena *arena;
};

static enum kap_status add_script(struct test *t, const struct kap_backtest_script *s,
                                  const struct kap_tick_var *changed, struct kap_error *err)
{
    KAP_TRY(kap_script_graph_make(&t->b, &t->quiet, s, changed, &t->scripts[t->n], err));
    t->graphs[t->n] = t->scripts[t->n].graph;
    t->n++;
    if (t->graphs[t->n - 1]->type != t->graphs[0]->type)
        return kap_fail(err, KAP_EINVAL, "%.*s is a batch rule and %.*s a stream rule, or the other way round",
                        KAP_STR_ARG(s->name), KAP_STR_ARG(t->b.scripts[0].name));
    return KAP_OK;
}

static void make_room(struct test *t, size_t n)
{
    t->scripts = kap_realloc(t->scripts, n * sizeof *t->scripts);
    t->graphs = kap_realloc((void *)t->graphs, n * sizeof *t->graphs);
    t->rules = kap_realloc((void *)t->rules, n * sizeof *t->rules);
    for (size_t i = t->n; i < n; i++)
        t->rules[i] = NULL;
}

static enum kap_status make_scripts(struct test *t, struct kap_error *err)
{
    make_room(t, t->b.nscripts);
    for (size_t i = 0; i < t->b.nscripts; i++)
        KAP_TRY(add_script(t, &t->b.scripts[i], NULL, err));
    if (t->graphs[0]->ndbrps) {
        t->b.dbrps = t->graphs[0]->dbrps;
        t->b.ndbrps = t->graphs[0]->ndbrps;
    }
    KAP_TRY(kap_values_find(&t->b, &t->scripts[0].declared, t->arena, &t->values, err));
    make_room(t, t->n + t->values.n);
    t->values.rule = KAP_ARENA_ARRAY(t->arena, size_t, t->values.n + 1);
    for (size_t i = 0; i < t->values.n; i++) {
        struct kap_tick_var changed = t->values.v[i];
        t->values.rule[i] = i == t->values.own ? 0 : t->n;
        if (i == t->values.own) /* it runs already */
            continue;
        changed.name = t->values.var;
        KAP_TRY(add_script(t, &t->b.scripts[0], &changed, err));
    }
    return KAP_OK;
}

static enum kap_status run(struct test *t, struct kap_feed *f, struct kap_error *err)
{
    for (size_t i = 0; i < t->n; i++)
        KAP_TRY(kap_rule_new(&t->b, &t->quiet, t->graphs[i], f->start_ns, &t->rules[i], err));
    f->rules = t->rules;
    f->graphs = t->graphs;
    f->n = t->n;
    KAP_TRY(kap_feed_run(f, err));
    if (f->points == 0)
        return kap_fail(err, KAP_ENOTFOUND, "there are no points in that range: %s", kap_buf_str(&f->source).p);
    for (size_t i = 0; i < t->n; i++)
        KAP_TRY(kap_rule_finish(t->rules[i], t->b.to_ns == NO_TIME ? f->last_ns : t->b.to_ns, err));
    return KAP_OK;
}

static void free_test(struct test *t)
{
    for (size_t i = 0; i < t->n; i++) {
        kap_rule_free(t->rules[i]);
        kap_script_graph_done(&t->scripts[i]);
    }
    kap_free((void *)t->rules);
    kap_free((void *)t->graphs);
    kap_free(t->scripts);
    kap_quiet_registry_done(&t->quiet);
    kap_arena_free(t->arena);
}

enum kap_status kap_backtest_run(const struct kap_backtest *b, json_t **ret, struct kap_error *err)
{
    struct test t = { .b = *b, .arena = kap_arena_new() };
    struct kap_feed feed = { 0 };
    const enum kap_log_level level = kap_log_get_level();
    kap_log_set_level(KAP_LOG_OFF); /* what nodes log is listened to instead */
    if (b->influxdb)
        kap_influxdb_only_read(b->influxdb);
    kap_quiet_registry_init(&t.quiet, b->registry);
    enum kap_status st = make_scripts(&t, err);
    if (st == KAP_OK)
        st = kap_feed_open(&feed, &t.b, err);
    if (st == KAP_OK)
        st = run(&t, &feed, err);
    if (st == KAP_OK)
        *ret = kap_outcome_json(&(struct kap_outcome){ &t.b, &feed, &t.values, t.rules, t.graphs[0] });
    kap_feed_close(&feed);
    free_test(&t);
    kap_log_set_level(level);
    return st;
}
