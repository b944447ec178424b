/* Hours of the past that were read from InfluxDB, in files, so that they are not queried again.
 *
 *     FOLDER/HASH/HOUR    gzip; HASH: of the key; HOUR: hours since 1970
 *
 * This is a cache: data that cannot be written or read are queried again, and the folder may be deleted at any
 * time. Threads and processes: all; a file appears as a whole. */
#ifndef KAP_INPUTS_BACKFILL_HOUR_CACHE_H
#define KAP_INPUTS_BACKFILL_HOUR_CACHE_H

#include "inputs/backfill/points.h"

/* `key`: the server and the query. Adds the points, as those of db and rp; false: the hour is not there. */
bool kap_hour_cache_load(const char *folder, struct kap_str key, int64_t hour_ns, const struct kap_sym *db,
                         const struct kap_sym *rp, struct kap_past_points *to);
/* Returns about how much disk space it took. An hour without points is not stored, as they may still be imported. */
uint64_t kap_hour_cache_save(const char *folder, struct kap_str key, int64_t hour_ns,
                             const struct kap_past_points *points);
/* Deletes what was not used for longest until the rest has max_bytes at most. */
void kap_hour_cache_limit(const char *folder, uint64_t max_bytes);

#endif
