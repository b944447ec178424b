/* What batch rules ask InfluxDB, at each time at which they would have. Rules that ask the same share the answer. */
#include "tasks/offline/backtest/internal.h"

#include "base/mem.h"
#include "inputs/batch/source.h"
#include "stream/nodes/query_flux.h"

#define QUERIES_MAX 1500

struct asker { /* a query node of a rule */
    struct kap_batch_source *source;
    struct kap_rule *rule;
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

/* Before the first one is asked. */
static enum kap_status check_amount(const struct asking *a, struct kap_error *err)
{
    size_t n = 0;
    for (size_t i = 0; i < a->n && a->v[i].rule == a->v[0].rule; i++)
        for (struct asker k = a->v[i]; !k.ended; move_on(a, &k, k.next_ns))
            if (++n > QUERIES_MAX)
                return kap_fail(err, KAP_ELIMIT, "the rule asks more than %d times in that range: choose a shorter one",
                                QUERIES_MAX);
    return KAP_OK;
}

static enum kap_status add_rule(struct asking *a, size_t rule, struct kap_error *err)
{
    const struct kap_backtest *b = a->feed->b;
    size_t n;
    KAP_AUTO_FREE const struct kap_graph_node **nodes = kap_batch_source_nodes(a->feed->graphs[rule], &n);
    for (size_t i = 0; i < n; i++) {
        struct kap_batch_source *source;
        KAP_TRY(kap_batch_source_new(nodes[i], b->zone, &source, err));
        KAP_GROW(a->v, a->cap, a->n + 1);
        a->v[a->n++] = (struct asker){ .source = source, .rule = a->feed->rules[rule], .node = nodes[i]->name };
        KAP_TRY(kap_batch_source_check_dbrps(source, b->dbrps, b->ndbrps, err));
        move_on(a, &a->v[a->n - 1], b->from_ns);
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

/* Whom it asks, and what. */
static void write_question(const struct asker *k, struct kap_buf *to)
{
    const struct kap_graph_node *node = kap_batch_source_node(k->source);
    const struct kap_str cluster = node->type == &kap_node_query
                                       ? ((const struct kap_query *)node->config)->cluster
                                       : ((const struct kap_query_flux *)node->config)->cluster;
    kap_buf_reset(to);
    kap_buf_addf(to, "%.*s\n", KAP_STR_ARG(cluster));
    (void)kap_batch_source_text(k->source, k->next_ns, to);
}

static enum kap_status ask(struct asking *a, const struct asker *k, struct kap_error *err)
{
    const struct kap_backtest *b = a->feed->b;
    write_question(k, &a->question);
    a->asked++;
    drop_blocks(a);
    KAP_TRY(kap_batch_source_ask(k->source, b->influxdb, k->next_ns, b->cancel, NULL, keep_block, a, err));
    uint64_t points = 0;
    for (size_t i = 0; i < a->nblocks; i++) {
        kap_batch_source_stamp(k->source, k->next_ns, a->blocks[i]);
        points += a->blocks[i]->n;
    }
    kap_feed_count(a->feed, k->next_ns, points);
    if (b->progress)
        b->progress(b->ctx, k->next_ns, a->feed->points);
    return KAP_OK;
}

static enum kap_status answer(const struct asking *a, const struct asker *k, struct kap_error *err)
{
    for (size_t i = 0; i < a->nblocks; i++)
        KAP_TRY(kap_rule_block(k->rule, k->node, a->blocks[i], err));
    return kap_rule_answered(k->rule, k->node, k->next_ns, kap_batch_source_time(k->source, k->next_ns), err);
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
            write_question(other, &a->other);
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
        st = check_amount(&a, err);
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
