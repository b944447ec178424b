/* What batch rules ask their stores, at each time at which they would have. Rules that ask the same share the answer. */
#include "tasks/offline/backtest/internal.h"

#include "base/duration.h"
#include "base/gotime.h"
#include "base/mem.h"
#include "inputs/batch/source.h"
#include "stream/runtime/lookback.h"

#define QUERIES_MAX 1500           /* of a rule within the range, and of a node before it */
#define PROMETHEUS_TICKS_MAX 50000 /* the same for queryProm, whose ticks share range queries: a week at 15 s fits */
#define PROGRESS_TICKS 100

struct asker { /* a query node of a rule */
    struct kap_batch_source *source;
    size_t rule;
    const char *node;
    int64_t next_ns;
    bool ended;
};

struct asking {
    struct kap_feed *feed;
    struct asker *v;
    size_t n, cap, asked;
    struct kap_buf question, other; /* that was asked last; one that may be the same */
    struct kap_block **blocks;
    size_t nblocks, blocks_cap;
};

static void move_on(const struct asking *a, struct asker *k, int64_t after_ns)
{
    const struct kap_backtest *b = a->feed->b;
    k->ended = !kap_batch_source_next(k->source, after_ns, &k->next_ns) || k->next_ns >= b->to_ns ||
               k->next_ns - kap_batch_source_offset(k->source) > b->now_ns;
}

static int get_most_ticks(const struct asking *a)
{
    for (size_t i = 0; i < a->n; i++)
        if (!kap_batch_source_get_prometheus(a->v[i].source))
            return QUERIES_MAX;
    return PROMETHEUS_TICKS_MAX;
}

static bool has_too_many(const struct asking *a, int64_t from_ns)
{
    const int most = get_most_ticks(a);
    int n = 0;
    for (size_t i = 0; i < a->n; i++) {
        struct asker k = a->v[i];
        if (i > 0 && k.rule != a->v[i - 1].rule)
            n = 0;
        k.ended = !kap_batch_source_due(k.source, from_ns, from_ns, &k.next_ns) || k.next_ns >= a->feed->b->to_ns;
        for (; !k.ended; move_on(a, &k, k.next_ns))
            if (++n > most)
                return true;
    }
    return false;
}

/* Keeps the end of the range, and finds its earliest beginning by bisection. */
static void shorten(const struct asking *a)
{
    struct kap_backtest *b = a->feed->b;
    int64_t early_ns = b->from_ns, late_ns = b->to_ns;
    if (!has_too_many(a, early_ns))
        return;
    for (uint64_t span_ns; (span_ns = (uint64_t)late_ns - (uint64_t)early_ns) > 1;) {
        const int64_t middle_ns = early_ns + (int64_t)(span_ns / 2);
        *(has_too_many(a, middle_ns) ? &early_ns : &late_ns) = middle_ns;
    }
    b->from_ns = KAP_MIN(kap_time_truncate(late_ns + KAP_S - 1, KAP_S), b->to_ns - 1);
    kap_feed_note(a->feed, 0, "range", "it was shortened, as a backtest sends %d queries of a rule at most",
                  get_most_ticks(a));
}

/* What the nodes need before the range. A query with an offset reads that much of the past itself. */
static int64_t reach_of(const struct asking *a, size_t rule)
{
    const int64_t reach_ns = kap_graph_lookback_all(a->feed->graphs[rule], 1).ns;
    int64_t offset_ns = 0;
    for (size_t i = 0; i < a->n; i++)
        if (a->v[i].rule == rule)
            offset_ns = KAP_MAX(offset_ns, kap_batch_source_offset(a->v[i].source));
    return KAP_MAX(reach_ns - offset_ns, 0);
}

/* Whole steps before the range: those that the nodes need, and one that gives the alerts their levels. */
static int64_t start_of(const struct asking *a, const struct asker *k)
{
    const int64_t from_ns = a->feed->b->from_ns, reach_ns = reach_of(a, k->rule);
    int64_t first_ns, second_ns, lead_ns, start_ns;
    if (!kap_batch_source_next(k->source, from_ns, &first_ns) ||
        !kap_batch_source_next(k->source, first_ns, &second_ns))
        return from_ns;
    const int64_t step_ns = second_ns - first_ns, steps = reach_ns / step_ns + (reach_ns % step_ns > 0);
    const struct kap_graph_node *node = kap_batch_source_node(k->source);
    const int most = get_most_ticks(a);
    if (steps > most && k->rule == 0)
        kap_feed_note(a->feed, node->line, node->type->name,
                      "the nodes below need more than the %d queries that were sent before the range", most);
    const bool overflows = __builtin_mul_overflow(KAP_MIN(steps, most) + 1, step_ns, &lead_ns) ||
                           __builtin_sub_overflow(from_ns, lead_ns, &start_ns);
    return overflows ? from_ns : start_ns;
}

static enum kap_status begin(struct asking *a, struct kap_error *err)
{
    shorten(a);
    int64_t earliest_ns = a->feed->b->from_ns;
    for (size_t i = 0; i < a->n; i++) {
        const int64_t start_ns = start_of(a, &a->v[i]);
        move_on(a, &a->v[i], start_ns);
        earliest_ns = KAP_MIN(earliest_ns, start_ns);
    }
    return kap_feed_start_rules(a->feed, earliest_ns, err);
}

static enum kap_status add_rule(struct asking *a, size_t rule, struct kap_error *err)
{
    const struct kap_graph *g = a->feed->graphs[rule];
    size_t n;
    KAP_AUTO_FREE const struct kap_graph_node **nodes = kap_batch_source_nodes(g, &n);
    for (size_t i = 0; i < n; i++) {
        struct kap_batch_source *source;
        KAP_TRY(kap_batch_source_new(nodes[i], a->feed->b->zone, &source, err));
        kap_batch_source_in_past(source);
        KAP_GROW(a->v, a->cap, a->n + 1);
        a->v[a->n++] = (struct asker){ .source = source, .rule = rule, .node = nodes[i]->name };
        KAP_TRY(kap_batch_source_check_dbrps(source, g->dbrps, g->ndbrps, err));
    }
    return KAP_OK;
}

static void drop_blocks(struct asking *a)
{
    for (size_t i = 0; i < a->nblocks; i++)
        kap_block_free(a->blocks[i]);
    a->nblocks = 0;
}

static enum kap_status keep_block(void *ctx, struct kap_block *b, struct kap_error *err)
{
    struct asking *a = ctx;
    KAP_GROW(a->blocks, a->blocks_cap, a->nblocks + 1);
    a->blocks[a->nblocks++] = b;
    return KAP_OK;
}

/* Whom it asks, and what. The offset determines now() in Flux. */
static void write_question(const struct asking *a, const struct asker *k, struct kap_buf *to)
{
    kap_buf_reset(to);
    (void)kap_batch_source_name_store(kap_batch_source_node(k->source), a->feed->b->influxdb, to);
    kap_buf_addf(to, "\n%lld\n", (long long)kap_batch_source_offset(k->source));
    (void)kap_batch_source_text(k->source, k->next_ns, to);
}

static enum kap_status blame(const struct asking *a, const struct asker *k, struct kap_error *err)
{
    const struct kap_backtest *b = a->feed->b;
    const struct kap_graph_node *node = kap_batch_source_node(k->source);
    KAP_AUTO_BUF struct kap_buf name = { 0 }, time = { 0 };
    if (!kap_batch_source_name_store(node, b->influxdb, &name))
        return KAP_ENOTFOUND; /* the message says that there is no such InfluxDB */
    kap_time_format(&time, k->next_ns, KAP_STR("2006-01-02T15:04:05Z"));
    return kap_wrap(err, "%s: the query of %.*s, line %d, at %s", name.p,
                    KAP_STR_ARG(b->scripts[k->rule < b->nscripts ? k->rule : 0].name), node->line, time.p);
}

static enum kap_status ask(struct asking *a, const struct asker *k, struct kap_error *err)
{
    const struct kap_backtest *b = a->feed->b;
    if (k->next_ns > b->from_ns)
        KAP_TRY(kap_feed_enter(a->feed, err));
    write_question(a, k, &a->question);
    a->asked += a->feed->counts;
    drop_blocks(a);
    struct kap_batch_request request = { .cancel = b->cancel, .last_tick_ns = b->to_ns };
    if (kap_batch_source_ask(k->source, b->influxdb, k->next_ns, &request, keep_block, a, err) != KAP_OK)
        return blame(a, k, err);
    uint64_t points = 0;
    for (size_t i = 0; i < a->nblocks; i++) {
        kap_batch_source_stamp(k->source, k->next_ns, a->blocks[i]);
        points += a->blocks[i]->n;
    }
    kap_feed_count(a->feed, k->next_ns, points);
    if (b->progress && (a->asked < QUERIES_MAX || a->asked % PROGRESS_TICKS == 0))
        b->progress(b->ctx, k->next_ns, a->feed->points);
    return KAP_OK;
}

static enum kap_status answer(const struct asking *a, const struct asker *k, struct kap_error *err)
{
    struct kap_rule *rule = a->feed->rules[k->rule];
    for (size_t i = 0; i < a->nblocks; i++)
        KAP_TRY(kap_rule_block(rule, k->node, a->blocks[i], err));
    return kap_rule_answered(rule, k->node, k->next_ns, kap_batch_source_time(k->source, k->next_ns), err);
}

static struct asker *next_asker(const struct asking *a)
{
    struct asker *best = NULL;
    for (size_t i = 0; i < a->n; i++)
        if (!a->v[i].ended && (!best || a->v[i].next_ns < best->next_ns))
            best = &a->v[i];
    return best;
}

static enum kap_status run(struct asking *a, struct kap_error *err)
{
    struct asker *k;
    while ((k = next_asker(a)) != NULL) {
        const int64_t now_ns = k->next_ns;
        KAP_TRY(ask(a, k, err));
        for (size_t i = 0; i < a->n; i++) {
            struct asker *other = &a->v[i];
            if (other->ended || other->next_ns != now_ns)
                continue;
            write_question(a, other, &a->other);
            if (!kap_str_eq(kap_buf_str(&a->other), kap_buf_str(&a->question)))
                continue;
            KAP_TRY(answer(a, other, err));
            move_on(a, other, now_ns);
        }
        if (a->feed->b->cancel && atomic_load(a->feed->b->cancel))
            return kap_fail(err, KAP_ESTATE, "stopped");
    }
    return KAP_OK;
}

enum kap_status kap_feed_queries(struct kap_feed *f, struct kap_error *err)
{
    struct asking a = { .feed = f };
    enum kap_status st = KAP_OK;
    for (size_t i = 0; st == KAP_OK && i < f->n; i++)
        st = add_rule(&a, i, err);
    if (st == KAP_OK)
        st = begin(&a, err);
    if (st == KAP_OK)
        st = run(&a, err);
    kap_buf_addf(&f->source, "%zu quer%s", a.asked, a.asked == 1 ? "y" : "ies");
    drop_blocks(&a);
    kap_free((void *)a.blocks);
    kap_buf_done(&a.question);
    kap_buf_done(&a.other);
    for (size_t i = 0; i < a.n; i++)
        kap_batch_source_free(a.v[i].source);
    kap_free(a.v);
    return st;
}
