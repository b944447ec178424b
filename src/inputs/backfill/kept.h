/* Hours of the past that were read from InfluxDB, in files, so that they are not queried again.
 *
 *     FOLDER/HASH/HOUR    gzip; HASH: of the query; HOUR: hours since 1970
 *
 * This is a cache: data that cannot be written or read are queried again, and the folder may be deleted at any
 * time. Threads and processes: all; a file appears as a whole. */
#ifndef KAP_INPUTS_BACKFILL_KEPT_H
#define KAP_INPUTS_BACKFILL_KEPT_H

#include "inputs/backfill/reader.h"

/* Adds the points; false: the hour is not there. */
bool kap_kept_load(const char *folder, const struct kap_past_source *s, int64_t hour_ns, struct kap_past_points *to);
void kap_kept_save(const char *folder, const struct kap_past_source *s, int64_t hour_ns,
                   const struct kap_past_points *points);
/* Deletes what was not used for longest until the rest has max_bytes at most. */
void kap_kept_limit(const char *folder, uint64_t max_bytes);

#endif
