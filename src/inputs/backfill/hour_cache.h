/* Caches on disk the points that were read from InfluxDB, in one file per query and hour, so that repeated backtests do
 * not query them again. reader.c is the user.
 *
 *     FOLDER/HASH/HOUR    compressed with gzip; HASH is that of the key, and HOUR counts the hours since 1970
 *
 * The key is a text that identifies the server and the query. Data that cannot be written or read are simply queried
 * again, and the folder may be deleted at any time. Several threads and processes can share the cache, because each
 * file appears atomically. */
#ifndef KAP_INPUTS_BACKFILL_HOUR_CACHE_H
#define KAP_INPUTS_BACKFILL_HOUR_CACHE_H

#include "inputs/backfill/points.h"

/* Adds the cached points of the hour that begins at `hour_ns` to `to`, with the database `db` and the retention policy
 * `rp`. Returns false if the hour is not cached or its file is damaged. */
bool kap_hour_cache_load(const char *folder, struct kap_str key, int64_t hour_ns, const struct kap_sym *db,
                         const struct kap_sym *rp, struct kap_past_points *to);
/* Stores the points of an hour. Returns the approximate disk space used, or 0 if nothing was stored. An hour without
 * points is not stored, because its points may still be imported. */
uint64_t kap_hour_cache_save(const char *folder, struct kap_str key, int64_t hour_ns,
                             const struct kap_past_points *points);
/* Deletes the least recently used files until the rest take at most `max_bytes`. */
void kap_hour_cache_limit(const char *folder, uint64_t max_bytes);

#endif
