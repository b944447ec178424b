/* A private series cache for code that reads the input log without an engine, such as backfilling and the schema
 * listing. Decoding points needs a series cache, and a *source* for each database and retention policy, which the
 * engine normally provides. This cache never evicts a series, so the IDs of its series stay valid.
 *
 * The struct is embedded by value. One thread at a time may use it. */
#ifndef KAP_INPUTS_LOG_OWN_SERIES_H
#define KAP_INPUTS_LOG_OWN_SERIES_H

#include "base/data/series.h"

struct kap_own_series {
    struct kap_series_cache *cache;
    /* Maps the interned names of a database and retention policy to their `kap_source`. */
    struct kap_map *sources;
};

void kap_own_series_init(struct kap_own_series *s);
void kap_own_series_done(struct kap_own_series *s);
/* Finds or creates the source for a database and retention policy. It is valid until kap_own_series_done(). */
const struct kap_source *kap_own_series_source(struct kap_own_series *s, struct kap_str db, struct kap_str rp);

#endif
