/* Parses the recurrence rules of iCalendar (RRULE, RFC 5545, section 3.3.10), such as "FREQ=WEEKLY;BYDAY=MO", and lists
 * their repetitions. On-call calendars use rules for repeating shifts and for time zones.
 *
 * A rule is counted from its start. All times are local: seconds since 1970-01-01 00:00 on the clocks of the start's
 * zone. The structs are plain values, and the functions are thread-safe. */
#ifndef KAP_ONCALL_RECURRENCE_H
#define KAP_ONCALL_RECURRENCE_H

#include "oncall/calendars/ical.h"

/* A bit set of numbers from -366 to 366. `has_any` is false while it is empty. */
struct kap_recurrence_set {
    uint64_t bits[12];
    bool has_any;
};

/* The parts of a rule that are lists of numbers: BYSECOND, BYMINUTE, BYHOUR, BYMONTHDAY, BYYEARDAY, BYWEEKNO, BYMONTH
 * and BYSETPOS. */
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

/* A parsed rule. */
struct kap_recurrence {
    int64_t start_s;
    enum { KAP_SECONDLY, KAP_MINUTELY, KAP_HOURLY, KAP_DAILY, KAP_WEEKLY, KAP_MONTHLY, KAP_YEARLY } frequency;
    /* INTERVAL and COUNT. A `count` of 0 means no limit. */
    int64_t interval, count;
    bool has_until;
    /* UNTIL. The caller must apply it, because only the caller knows the zone. */
    struct kap_ical_time until;
    /* WKST, the first day of a week. Sunday is 0. */
    int week_start;
    /* The numbers of each part. An empty set does not restrict the repetitions. */
    struct kap_recurrence_set by[KAP_BY_PARTS];
    /* BYDAY, indexed by weekday. In a set, 2 means the second such day of the month or year, -1 the last, and 0 every
     * one. */
    struct kap_recurrence_set by_day[7];
    /* At least one set of `by_day` is not empty. */
    bool has_days;
};

/* Parses the value of an RRULE. `start` is the DTSTART, which supplies the days and times that the rule leaves open. */
enum kap_status kap_recurrence_parse(struct kap_str text, struct kap_ical_time start, struct kap_recurrence *ret,
                                     struct kap_error *err);
/* Calls fn(), in order, with each repetition after the start that lies between `from_s` and `to_s` inclusive. The start
 * itself is not passed, and UNTIL is not applied. `*steps` is a work budget: each day and each time that is examined
 * subtracts one, and fn() may subtract more. Returns false if the budget ran out. */
bool kap_recurrence_each(const struct kap_recurrence *r, int64_t from_s, int64_t to_s, int64_t *steps,
                         void (*fn)(void *ctx, int64_t local_s), void *ctx);

#endif
