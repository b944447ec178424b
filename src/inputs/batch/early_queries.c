/* Lets alerting rules query a Prometheus that only scrapes without waiting for late samples. impl.h has the data
 * structures and terms, and documents the functions.
 *
 * The query for a tick evaluates its expression at the tick minus the offset. The default offset is the time that
 * samples get to arrive by remote write, as a part of them can raise a false alert. A Prometheus without a receiver
 * gets no such samples, so its query is *early*: it begins at the time of the evaluation, before the tick. The tick and
 * the evaluated time stay the same. So members need not agree on what the store is, and backtests need not know it.
 *
 * Only the queries of rules are early. Other nodes may have timers, which must fire before the rows of later ticks. */
#include "inputs/batch/impl.h"

#include "config/section_prometheus.h"
#include "stream/nodes/sources/query_prom.h"

/* The time from one check of a store's flags to the next, and for which the result of a check is trusted. */
#define FLAGS_INTERVAL_NS (10 * KAP_S)
#define FLAGS_VALID_NS (3 * FLAGS_INTERVAL_NS)

int64_t batch_find_max_lead(const struct kap_batches *b, const struct kap_batch_source *source)
{
    if (!b->opt.config || !kap_batch_source_feeds_rules(source))
        return 0;
    const struct kap_prometheus_store *settings = kap_batch_source_get_prometheus(source);
    const struct kap_query_prom *query = kap_batch_source_node(source)->config;
    return settings && !query->has_offset && kap_config_has_default_query_offset(b->opt.config, settings->name)
               ? KAP_DEFAULT_QUERY_OFFSET_NS
               : 0;
}

/* Asks the store for its flags, on a thread of the pool. No query waits for this. */
static void check_flags(void *store)
{
    struct store *s = store;
    struct kap_batches *b = s->owner;
    const int64_t began_ns = kap_clock_mono(b->opt.clock);
    const bool only_scrapes = kap_prometheus_only_scrapes(s->prometheus, &b->is_freed);
    kap_lock(&b->lock);
    s->only_scrapes_until_ns = only_scrapes ? began_ns + FLAGS_VALID_NS : 0;
    s->check_flags_ns = began_ns + FLAGS_INTERVAL_NS;
    kap_unlock(&b->lock);
}

void batch_watch_flags(struct store *s, int64_t mono_ns)
{
    if (!s->has_early_queries || mono_ns < s->check_flags_ns)
        return;
    s->check_flags_ns = INT64_MAX;
    kap_pool_run(s->owner->pool, check_flags, s);
}
