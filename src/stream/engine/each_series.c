/* Implements kap_engine_each_series() of engine.h, which lists the tags of all series in the engine's cache. It locks
 * the cache for a limited number of series at a time. A pin keeps evicted series in memory until the caller has
 * finished with their tags. */
#include "stream/engine/core.h"

enum { SERIES_PER_LOCK = 1000 }; /* Series that are visited under one lock. Writes with new series wait meanwhile. */

void kap_engine_each_series(struct kap_engine *e, void (*fn)(void *ctx, const struct kap_tags *tags),
                            void (*end)(void *ctx), void *ctx)
{
    struct kap_series_pin *pin = kap_series_pin(e->cache);
    const struct kap_series_ids *ids = kap_series_ids(e->cache);
    for (uint32_t i = 0, n = 1; i < n;) {
        kap_series_lock(e->cache);
        n = ids->n;
        for (const uint32_t to = n - i > SERIES_PER_LOCK ? i + SERIES_PER_LOCK : n; i < to; i++)
            if (ids->v[i])
                fn(ctx, kap_series_tags(ids->v[i]));
        kap_series_unlock(e->cache);
    }
    end(ctx);
    kap_series_unpin(e->cache, pin);
}
