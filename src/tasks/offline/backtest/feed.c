/* The data of a backtest: files here, InfluxDB in measurements.c and queries.c. */
#include "tasks/offline/backtest/internal.h"

#include "base/mem.h"
#include "inputs/batch/source.h"
#include "inputs/backfill/points.h"
#include "tasks/offline/replay/recording.h"

#define PROGRESS_POINTS 200000

/* --- counting, and handing out --- */

void kap_feed_count(struct kap_feed *f, int64_t time_ns, uint64_t points)
{
    f->first_ns = f->first_ns == NO_TIME ? time_ns : KAP_MIN(f->first_ns, time_ns);
    f->last_ns = KAP_MAX(f->last_ns, time_ns);
    const bool report = f->b->progress && (f->points + points) / PROGRESS_POINTS != f->points / PROGRESS_POINTS;
    f->points += points;
    if (report)
        f->b->progress(f->b->ctx, time_ns, f->points);
}

static bool is_wanted(const struct kap_backtest *b, int64_t time_ns)
{
    return (b->from_ns == NO_TIME || time_ns >= b->from_ns) && (b->to_ns == NO_TIME || time_ns < b->to_ns);
}

enum kap_status kap_feed_point(struct kap_feed *f, const struct kap_point *p, int64_t clock_ns, struct kap_error *err)
{
    if (!is_wanted(f->b, p->time_ns))
        return KAP_OK;
    kap_feed_count(f, p->time_ns, 1);
    for (size_t i = 0; i < f->n; i++)
        KAP_TRY(kap_rule_point(f->rules[i], p, clock_ns, err));
    return f->b->cancel && atomic_load(f->b->cancel) ? kap_fail(err, KAP_ESTATE, "stopped") : KAP_OK;
}

/* --- recordings of streams --- */

static enum kap_status feed_stream(struct kap_feed *f, struct kap_error *err)
{
    struct kap_srpl_reader *r;
    struct kap_point p;
    bool more = true;
    enum kap_status st = KAP_OK;
    KAP_TRY(kap_srpl_open(f->b->data, &r, err));
    while (st == KAP_OK && (st = kap_srpl_next(r, &p, &more, err)) == KAP_OK && more)
        st = kap_feed_point(f, &p, kap_srpl_clock(r, &p), err);
    kap_srpl_close(r);
    return st;
}

static enum kap_status start_of_stream(const char *path, int64_t *ret, struct kap_error *err)
{
    struct kap_srpl_reader *r;
    struct kap_point p;
    bool more = false;
    KAP_TRY(kap_srpl_open(path, &r, err));
    const enum kap_status st = kap_srpl_next(r, &p, &more, err);
    if (st == KAP_OK && more)
        *ret = kap_srpl_clock(r, &p);
    kap_srpl_close(r);
    return st;
}

/* --- recordings of batches --- */

static enum kap_status feed_block(void *ctx, size_t query, struct kap_block *b, struct kap_error *err)
{
    struct kap_feed *f = ctx;
    if (!is_wanted(f->b, b->time_ns))
        return KAP_OK;
    kap_feed_count(f, b->time_ns, b->n);
    for (size_t i = 0; i < f->n; i++) {
        size_t n;
        KAP_AUTO_FREE const struct kap_graph_node **nodes = kap_batch_source_nodes(f->graphs[i], &n);
        KAP_TRY(kap_rule_block(f->rules[i], nodes[query]->name, b, err));
    }
    return KAP_OK;
}

static size_t count_queries(const struct kap_graph *g)
{
    size_t n = 0;
    for (size_t i = 0; i < g->n; i++)
        n += kap_batch_source_is(g->nodes[i]);
    return n;
}

static enum kap_status check_queries(const struct kap_feed *f, size_t recorded, struct kap_error *err)
{
    for (size_t i = 0; i < f->n; i++) {
        const size_t n = count_queries(f->graphs[i]);
        if (n != recorded)
            return kap_fail(err, KAP_EINVAL, "the recording is of %zu queries, the rule has %zu", recorded, n);
    }
    return KAP_OK;
}

static enum kap_status feed_batches(struct kap_feed *f, struct kap_error *err)
{
    struct kap_brpl_reader *r;
    KAP_TRY(kap_brpl_open(f->b->data, &r, err));
    enum kap_status st = check_queries(f, kap_brpl_queries(r), err);
    if (st == KAP_OK)
        st = kap_brpl_each(r, feed_block, f, err);
    kap_brpl_close(r);
    return st;
}

static enum kap_status start_of_batches(const char *path, int64_t *ret, struct kap_error *err)
{
    struct kap_brpl_reader *r;
    struct kap_block *first = NULL;
    KAP_TRY(kap_brpl_open(path, &r, err));
    const enum kap_status st = kap_brpl_queries(r) ? kap_brpl_next(r, 0, &first, err) : KAP_OK;
    if (st == KAP_OK && first)
        *ret = first->n ? first->points[0].time_ns : first->time_ns;
    kap_block_free(first);
    kap_brpl_close(r);
    return st;
}

/* --- the whole --- */

static bool ends_with(const char *path, const char *ending)
{
    return path && kap_str_has_suffix(kap_str(path), kap_str(ending));
}

static enum kap_status feed_line_point(void *ctx, const struct kap_point *p, struct kap_error *err)
{
    return kap_feed_point(ctx, p, p->time_ns, err);
}

enum kap_status kap_feed_open(struct kap_feed *f, const struct kap_backtest *b, struct kap_error *err)
{
    *f = (struct kap_feed){ .b = b, .first_ns = NO_TIME, .last_ns = NO_TIME, .start_ns = b->from_ns };
    enum kap_status st = KAP_OK;
    if (ends_with(b->data, ".srpl"))
        st = start_of_stream(b->data, &f->start_ns, err);
    else if (ends_with(b->data, ".brpl"))
        st = start_of_batches(b->data, &f->start_ns, err);
    else if (b->data)
        st = kap_feed_read_lines(f, err);
    if (b->from_ns != NO_TIME && f->start_ns != NO_TIME)
        f->start_ns = KAP_MAX(f->start_ns, b->from_ns);
    if (st != KAP_OK)
        return kap_wrap(err, "%s", b->data);
    return f->start_ns == NO_TIME ? kap_fail(err, KAP_ENOTFOUND, "%s has no points", b->data) : KAP_OK;
}

void kap_feed_close(struct kap_feed *f)
{
    kap_past_points_free(f->lines);
    kap_buf_done(&f->source);
}

static enum kap_status feed_file(struct kap_feed *f, struct kap_error *err)
{
    const bool is_batch = f->graphs[0]->type == KAP_TASK_BATCH;
    kap_buf_adds(&f->source, f->b->data);
    if (is_batch != ends_with(f->b->data, ".brpl"))
        return kap_fail(err, KAP_EINVAL, "a %s rule takes %s", is_batch ? "batch" : "stream",
                        is_batch ? "recordings *.brpl" : "recordings *.srpl and line protocol");
    if (f->lines)
        return kap_past_points_each(f->lines, feed_line_point, f, err);
    return is_batch ? feed_batches(f, err) : feed_stream(f, err);
}

enum kap_status kap_feed_run(struct kap_feed *f, struct kap_error *err)
{
    if (f->b->data)
        return feed_file(f, err) == KAP_OK ? KAP_OK : kap_wrap(err, "%s", f->b->data);
    return f->graphs[0]->type == KAP_TASK_BATCH ? kap_feed_queries(f, err) : kap_feed_measurements(f, err);
}
