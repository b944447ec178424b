/* Cron expressions as batch tasks use them: "minute hour day-of-month month day-of-week [year]", or seven
 * fields with seconds first; "@yearly" and the like. Fields take "*", "?", lists, ranges, steps, names
 * ("MON", "jan"); days of the month also "L" (last) and "15W" (the working day next to the 15th), days of the
 * week "5L" (last Friday) and "5#3" (third Friday). When both kinds of days are restricted, either is enough.
 * The same language as github.com/gorhill/cronexpr, which the reference uses. Ownership: the caller's.
 * Threads: read-only once parsed. */
#ifndef KAP_BASE_CRON_H
#define KAP_BASE_CRON_H

#include "base/tz.h"

struct kap_cron;

/* "missing field(s)", "syntax error in minute field: 'x'". */
enum kap_status kap_cron_parse(struct kap_str text, struct kap_cron **ret, struct kap_error *err);
void kap_cron_free(struct kap_cron *c); /* NULL is fine */
/* The first instant after `after_ns` that fits, false: there is none (before the year 2100).
 * A time that the clocks skip is due later by the gap. In an hour that they repeat, a fixed time of day is due once, and
 * intervals continue. */
bool kap_cron_next(const struct kap_cron *c, const struct kap_tz *zone, int64_t after_ns, int64_t *ret_ns);
/* The local time for which an instant of kap_cron_next() is due, also if the clocks have skipped that time. False: the
 * expression has intervals, not only fixed times of day. */
bool kap_cron_find_fixed_time(const struct kap_cron *c, const struct kap_tz *zone, int64_t due_s, int64_t *ret_local_s);

#endif
