/* Recurrence rules (RFC 5545, section 3.3.10). They are evaluated in local time, and counted from their start.
 * Ownership: plain values. Threads: pure functions. */
#ifndef KAP_ONCALL_RECURRENCE_H
#define KAP_ONCALL_RECURRENCE_H

#include "oncall/ical.h"

/* A set of numbers from -366 to 366. */
struct kap_recurrence_set {
    uint64_t bits[12];
    bool has_any;
};

enum kap_recurrence_part {
    KAP_BY_SECOND,
    KAP_BY_MINUTE,
    KAP_BY_HOUR,
    KAP_BY_MONTH_DAY,
    KAP_BY_YEAR_DAY,
    KAP_BY_WEEK,
    KAP_BY_MONTH,
    KAP_BY_POSITION,
    KAP_BY_PARTS,
};

struct kap_recurrence {
    int64_t start_s;
    enum { KAP_SECONDLY, KAP_MINUTELY, KAP_HOURLY, KAP_DAILY, KAP_WEEKLY, KAP_MONTHLY, KAP_YEARLY } frequency;
    int64_t interval, count; /* count 0: no limit */
    bool has_until;
    struct kap_ical_time until; /* for the caller to apply, who knows the zone */
    int week_start;             /* 0 is Sunday */
    struct kap_recurrence_set by[KAP_BY_PARTS];
    struct kap_recurrence_set by_day[7]; /* of each day of the week: 2 is the second one, -1 the last, 0 each */
    bool has_days;
};

enum kap_status kap_recurrence_parse(struct kap_str text, struct kap_ical_time start, struct kap_recurrence *ret,
                                     struct kap_error *err);
/* Calls fn in order with each repetition after the start that is from from_s to to_s, both included. Each day and time
 * that is examined takes one of *steps, and fn may take more. False: they were used up. */
bool kap_recurrence_each(const struct kap_recurrence *r, int64_t from_s, int64_t to_s, int64_t *steps,
                         void (*fn)(void *ctx, int64_t local_s), void *ctx);

#endif
