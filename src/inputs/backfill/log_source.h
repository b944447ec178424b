/* Reads past points from the input log, which has the recently received points on the local disk (inputs/log/reader.h).
 * This is one of the two sources of kap_past_read(), beside InfluxDB. The log has the points in the order of their
 * arrival, whatever their times are, so this module sorts them into hours and series.
 *
 * One thread at a time may use a struct kap_past_log. */
#ifndef KAP_INPUTS_BACKFILL_LOG_SOURCE_H
#define KAP_INPUTS_BACKFILL_LOG_SOURCE_H

#include "inputs/backfill/reader.h"

struct kap_past_log;

/* Opens the log for a query, which must outlive the result. If the query names no log, the result has no points.
 * Release it with kap_past_log_close(). */
struct kap_past_log *kap_past_log_open(const struct kap_past_query *q);
void kap_past_log_close(struct kap_past_log *l);

/* Adds the points of the `n` hours from `first_ns` on to `hours`, which has one set per hour. Points outside the
 * query's range are left out. */
void kap_past_log_hours(struct kap_past_log *l, int64_t first_ns, struct kap_past_points *const *hours, size_t n);
/* Finds the times of the first and the last point in the range from `from_ns` to just before `to_ns`. Returns false if
 * it has no point. */
bool kap_past_log_extent(struct kap_past_log *l, int64_t from_ns, int64_t to_ns, int64_t *ret_first_ns,
                         int64_t *ret_last_ns);
/* Returns the time of the newest point of the query's measurements, even outside its range, or INT64_MIN if there is
 * none. The search ends early at a point that is not older than the query's `now_ns`. */
int64_t kap_past_log_newest(struct kap_past_log *l);
/* Returns the longest time between the latest two points of any series in the query's range, or 0 if no series has
 * two. */
int64_t kap_past_log_interval(struct kap_past_log *l);

#endif
