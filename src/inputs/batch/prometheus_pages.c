/* Splits the response of a Prometheus range query (a page) into the results of single query times (ticks). See
 * prometheus_pages.h. */
#include "inputs/batch/prometheus_pages.h"

#include "base/memory/mem.h"

/* Initial number of ticks in a page, and its divisor after a failed request. Prometheus allows up to 11,000 steps. */
enum { PAGE_TICKS = 1024, SHRINK_FACTOR = 4 };

struct kap_prometheus_pages {
    struct kap_prometheus *client;
    struct kap_prometheus_result page;
    size_t *next; /* Index of the first unread point in each series of the page. It is NULL if there is no page. */
    int64_t next_ns, last_ns; /* The next unread tick and the last tick of the page. */
    int64_t page_ticks;       /* Current number of ticks per page. At 1, instant queries are sent instead. */
};

struct kap_prometheus_pages *kap_prometheus_pages_new(const struct kap_prometheus_store *store)
{
    struct kap_prometheus_pages *p = KAP_NEW(struct kap_prometheus_pages);
    p->client = kap_prometheus_new(store);
    p->page_ticks = PAGE_TICKS;
    return p;
}

static void drop_page(struct kap_prometheus_pages *p)
{
    kap_prometheus_result_done(&p->page);
    kap_free(KAP_STEAL(p->next));
}

void kap_prometheus_pages_free(struct kap_prometheus_pages *p)
{
    if (!p)
        return;
    drop_page(p);
    kap_prometheus_free(p->client);
    kap_free(p);
}

/* Returns whether all samples of the page are at the requested steps. The query frontends of Thanos and Mimir may round
 * the times to multiples of the step. */
static bool has_requested_steps(const struct kap_prometheus_result *page, const struct kap_prometheus_query *q)
{
    for (size_t i = 0; i < page->n; i++)
        for (size_t k = 0; k < page->series[i]->n; k++) {
            const int64_t time_ns = page->series[i]->points[k].time_ns;
            if (time_ns < q->time_ns || (time_ns - q->time_ns) % q->step_ns != 0)
                return false;
        }
    return true;
}

/* Fetches the page that begins at `q.time_ns`, and retries with smaller pages after a failure, since a page may be too
 * large or too slow for the store. If all fail, as for an expression that yields a range vector, there is no page. The
 * caller then sends an instant query, which reports the error if there still is one. */
static void fetch_page(struct kap_prometheus_pages *p, struct kap_prometheus_query q)
{
    KAP_AUTO_BUF struct kap_buf body = { 0 };
    struct kap_error ignored;
    const int64_t steps = KAP_MAX(q.end_ns - q.time_ns, 0) / q.step_ns;
    for (drop_page(p); p->page_ticks > 1; p->page_ticks /= SHRINK_FACTOR) {
        p->last_ns = q.end_ns = q.time_ns + KAP_MIN(steps, p->page_ticks - 1) * q.step_ns;
        if (kap_prometheus_run_query(p->client, &q, &body, &p->page, &ignored) == KAP_OK &&
            has_requested_steps(&p->page, &q)) {
            p->next = KAP_ARRAY(size_t, p->page.n + 1);
            return;
        }
        drop_page(p);
    }
}

/* Copies the samples at `time_ns` from the page to `*ret`, and marks them as read. */
static void extract_tick(struct kap_prometheus_pages *p, int64_t time_ns, struct kap_prometheus_result *ret)
{
    *ret = (struct kap_prometheus_result){ .series = KAP_ARRAY(struct kap_block *, p->page.n + 1) };
    for (size_t i = 0; i < p->page.n; i++) {
        const struct kap_block *series = p->page.series[i];
        if (p->next[i] == series->n || series->points[p->next[i]].time_ns != time_ns)
            continue;
        const struct kap_point *sample = &series->points[p->next[i]++];
        struct kap_block *b = ret->series[ret->n++] = kap_block_new(series->name, series->tags, false);
        kap_block_add(b, time_ns, NULL, sample->fields, sample->nfields);
    }
}

enum kap_status kap_prometheus_pages_read_tick(struct kap_prometheus_pages *p, const struct kap_prometheus_query *q,
                                               struct kap_prometheus_result *ret, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf body = { 0 };
    struct kap_prometheus_query tick = *q;
    tick.time_ns -= tick.time_ns % KAP_MS;
    /* Use instant queries if the step is not a whole number of milliseconds, or if the expression may contain `@
     * start()` or `@ end()`, which would refer to the ends of the page. */
    if (q->step_ns % KAP_MS != 0 || memmem(q->expression.p, q->expression.n, "start()", 7) ||
        memmem(q->expression.p, q->expression.n, "end()", 5))
        p->page_ticks = 1;
    if (!p->next || tick.time_ns != p->next_ns || tick.time_ns > p->last_ns)
        fetch_page(p, tick);
    p->next_ns = tick.time_ns + q->step_ns;
    if (p->next) {
        extract_tick(p, tick.time_ns, ret);
        return KAP_OK;
    }
    tick.step_ns = 0;
    return kap_prometheus_run_query(p->client, &tick, &body, ret, err);
}
