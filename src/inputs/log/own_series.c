/* A series cache without a size limit, and a map of its sources, for reading the input log without an engine.
 * own_series.h describes the interface. */
#include "inputs/log/own_series.h"

#include "base/containers/map.h"
#include "base/memory/mem.h"

void kap_own_series_init(struct kap_own_series *s)
{
    *s = (struct kap_own_series){ kap_series_cache_new(UINT32_MAX, NULL), kap_map_new() };
}

void kap_own_series_done(struct kap_own_series *s)
{
    void *source;
    kap_series_cache_free(s->cache);
    for (size_t i = 0; kap_map_next(s->sources, &i, NULL, &source);)
        kap_free(source);
    kap_map_free(s->sources);
}

const struct kap_source *kap_own_series_source(struct kap_own_series *s, struct kap_str db, struct kap_str rp)
{
    const struct kap_sym *names[] = { kap_sym(db), kap_sym(rp) };
    const struct kap_str key = kap_strn((const char *)names, sizeof names);
    struct kap_source *source = kap_map_get(s->sources, key);
    if (!source) {
        source = KAP_NEW(struct kap_source);
        *source = (struct kap_source){ names[0], names[1], (uint32_t)kap_map_len(s->sources) };
        kap_map_put(s->sources, key, source);
    }
    return source;
}
