/* The input log (inputs/log/reader.h) as a source of kap_past_read(). It has the points in the order of their arrival,
 * whatever their times are. They are sorted into hours and series here.
 * Ownership: the caller's; the query is borrowed. Threads: one at a time. */
#ifndef KAP_INPUTS_BACKFILL_LOG_SOURCE_H
#define KAP_INPUTS_BACKFILL_LOG_SOURCE_H

#include "inputs/backfill/reader.h"

struct kap_past_log;

/* It is empty if the query has no log. */
struct kap_past_log *kap_past_log_open(const struct kap_past_query *q);
void kap_past_log_close(struct kap_past_log *l);

/* Adds the points of the query's range to the `n` hours that begin at `first_ns`. */
void kap_past_log_hours(struct kap_past_log *l, int64_t first_ns, struct kap_past_points *const *hours, size_t n);
/* The times of the first and the last point from `from_ns` to before `to_ns`. False: there is none. */
bool kap_past_log_extent(struct kap_past_log *l, int64_t from_ns, int64_t to_ns, int64_t *ret_first_ns,
                         int64_t *ret_last_ns);
int64_t
kap_past_log_newest(struct kap_past_log *l); /* the time of the newest point, also outside the range; INT64_MIN: none */
int64_t kap_past_log_interval(struct kap_past_log *l); /* see kap_past_interval() */

#endif
