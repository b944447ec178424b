/* The limits by which the life cycle of groups (group_lifecycle.h) judges gaps in data. The group tracker applies them
 * to the input of a task, and alert nodes to their own input. */
#ifndef KAP_STREAM_RUNTIME_TIME_LIMITS_H
#define KAP_STREAM_RUNTIME_TIME_LIMITS_H

#include "base/memory/mem.h"
#include "base/time/duration.h"

/* Times and durations are limited to these, so that sums cannot overflow. */
#define TIME_MAX_NS (INT64_MAX / 4 * 3)
#define GAP_MAX_NS (KAP_HOUR * 24 * 365)
/* Points that are closer than this belong to one report, like those for the processors of a host. */
#define REPORT_NS (100 * KAP_MS)
/* A group is silent after it has missed MISSED_REPORTS, but not before this time. */
#define SILENCE_MIN_NS (5 * KAP_MINUTE)
/* A gap of MISSED_REPORTS is an outage if it lasts at least this long. */
#define OUTAGE_MIN_NS KAP_HOUR

enum { MISSED_REPORTS = 3 };

static inline int64_t clamp_time(int64_t ns, int64_t max_ns)
{
    return KAP_MIN(KAP_MAX(ns, 0), max_ns);
}

/* Returns the interval, which is the longest recent gap, after a further gap. It shrinks with time and not with points,
 * so the retries of a nightly job hardly change it. */
static inline int64_t learn_interval(int64_t interval_ns, int64_t gap_ns)
{
    return KAP_MAX(gap_ns, interval_ns - gap_ns / 2);
}

#endif
