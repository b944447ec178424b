/* Parses the syntax of iCalendar (RFC 5545), the format of on-call calendars: components, properties, and the values of
 * times and durations. It also has arithmetic for dates.
 *
 * A local time (`local_s`) is a count of seconds since 1970-01-01 00:00 on the clocks of its zone. Names are compared
 * without regard to letter case. All results belong to the arena that is passed in. The functions are thread-safe. */
#ifndef KAP_ONCALL_ICAL_H
#define KAP_ONCALL_ICAL_H

#include "base/error.h"
#include "base/memory/arena.h"

enum { KAP_DAY_S = 86400 };

/* One line of the form NAME;PARAMETER=X:VALUE. */
struct kap_ical_property {
    struct kap_ical_property *next;
    /* `parameters` includes its leading semicolon. `value` is empty if the line has no colon. */
    struct kap_str name, parameters, value;
};

/* A block from BEGIN:NAME to END:NAME, with lists of its nested components and its properties. */
struct kap_ical_component {
    struct kap_ical_component *next, *children;
    struct kap_ical_property *properties;
    struct kap_str name;
};

/* Parses `text`, and stores its first VCALENDAR in `*ret`. Further ones follow through `next`. A truncated text is an
 * error. */
enum kap_status kap_ical_parse(struct kap_str text, struct kap_arena *arena, const struct kap_ical_component **ret,
                               struct kap_error *err);
/* Returns the first property with this name in the list that begins at `p`, or NULL if there is none. */
const struct kap_ical_property *kap_ical_find(const struct kap_ical_property *p, const char *name);
/* Returns the value of the component's first property with this name, or an empty string if there is none. */
struct kap_str kap_ical_value(const struct kap_ical_component *c, const char *name);
/* Returns the value of a property's parameter without quotes, or an empty string if there is none. */
struct kap_str kap_ical_parameter(const struct kap_ical_property *p, const char *name);
/* Returns a value of the type TEXT unescaped, as one line of valid UTF-8. */
struct kap_str kap_ical_text(struct kap_str value, struct kap_arena *arena);

struct kap_ical_time {
    int64_t local_s;
    /* `is_date` is set for a day without a time, and `is_utc` for a time that ends in "Z". */
    bool is_date, is_utc;
};
/* Parses "20270104", "20270104T090000" or "20270104T090000Z". Returns false if the value is invalid. */
bool kap_ical_time(struct kap_str value, struct kap_ical_time *ret);

/* A duration. Days are kept apart from the exact seconds, because a day has 23 or 25 hours when the clocks change. */
struct kap_ical_duration {
    int64_t days, exact_s;
};
/* Parses a duration like "P1W" or "P1DT12H". Returns false if the value is invalid. */
bool kap_ical_duration(struct kap_str value, struct kap_ical_duration *ret);

/* A date in any year from 0 to 9999, a range that a time in nanoseconds cannot represent. Month and day count from
 * 1. */
struct kap_date {
    int year, month, day;
};

/* Converts a date to days since 1970-01-01. Month 13 is January of the next year. */
int64_t kap_date_to_day(struct kap_date date);
/* Converts days since 1970-01-01 to a date. */
struct kap_date kap_day_to_date(int64_t day);

/* Divides and rounds down, also for a negative `a`. `b` must be positive. */
static inline int64_t kap_floor_div(int64_t a, int64_t b)
{
    return a / b - (a % b < 0);
}

#endif
