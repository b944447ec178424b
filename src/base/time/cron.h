/* Parses cron expressions and computes their next due time. Batch tasks use them to schedule queries. The syntax is
 * that of github.com/gorhill/cronexpr, which Kapacitor 1.5.7 uses:
 *
 * - An expression is "minute hour day-of-month month day-of-week [year]", or seven fields with the second first, or an
 *   alias such as "@yearly". Fields after the seventh are ignored.
 * - All fields accept "*", "?", lists, ranges and steps. Months and weekdays also accept names ("jan", "MON").
 * - The day of the month also accepts "L" (the last day), "LW" (the last working day) and "15W" (the working day
 *   nearest to the 15th).
 * - The day of the week also accepts "5L" (the last Friday of the month) and "5#3" (the third Friday).
 * - If both day fields are restricted, a day only has to match one of them.
 *
 * For daylight saving time, intervals differ from fixed times of day. A matching hour counts as an interval if several
 * minutes match ("0,30 2 * * *"), or if the hours before and after it match too ("30 * * * *"). Otherwise it has a
 * fixed time of day ("30 2 * * *").
 *
 * A parsed expression is read-only, so threads may share it. */
#ifndef KAP_BASE_CRON_H
#define KAP_BASE_CRON_H

#include "base/time/tz.h"

struct kap_cron;

/* Parses an expression into *ret, which the caller frees. Returns KAP_EINVAL with a message such as "missing field(s)"
 * or "syntax error in minute field: 'x'". */
enum kap_status kap_cron_parse(struct kap_str text, struct kap_cron **ret, struct kap_error *err);
void kap_cron_free(struct kap_cron *c); /* Accepts NULL. */
/* Stores in *ret_ns the first instant after `after_ns` that matches the expression in the time zone. Returns false if
 * there is none before the year 2100.
 *
 * When daylight saving time skips a matching time, that time is due later by the length of the gap (02:30 becomes
 * 03:30). When an hour is repeated, a fixed time of day is due only once, whereas an interval such as "every 10
 * minutes" continues through both passes. */
bool kap_cron_next(const struct kap_cron *c, const struct kap_tz *zone, int64_t after_ns, int64_t *ret_ns);
/* Stores in *ret_local_s the local time for which `due_s`, a result of kap_cron_next() in seconds, was scheduled, even
 * if daylight saving time has skipped that local time. A local time is seconds since 1970-01-01 00:00 on the zone's own
 * clocks. Returns false if any matching hour of the expression counts as an interval, as defined at the top of this
 * file. */
bool kap_cron_find_fixed_time(const struct kap_cron *c, const struct kap_tz *zone, int64_t due_s, int64_t *ret_local_s);

#endif
