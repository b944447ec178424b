/* A series cache with its sources, for readers of the input log that feed no engine. No series leaves it, so their IDs
 * stay valid. Ownership: embedded by value. Threads: one at a time. */
#ifndef KAP_INPUTS_LOG_OWN_SERIES_H
#define KAP_INPUTS_LOG_OWN_SERIES_H

#include "base/data/series.h"

struct kap_own_series {
    struct kap_series_cache *cache;
    struct kap_map *sources;
};

void kap_own_series_init(struct kap_own_series *s);
void kap_own_series_done(struct kap_own_series *s);
const struct kap_source *kap_own_series_source(struct kap_own_series *s, struct kap_str db, struct kap_str rp);

#endif
