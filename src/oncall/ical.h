/* The syntax of iCalendar (RFC 5545): components, properties, and the values of times and durations.
 * Times are counted in seconds since 1970-01-01 00:00 on the clocks of their zone, and called local.
 * Ownership: all that is read belongs to the arena. Threads: pure functions. */
#ifndef KAP_ONCALL_ICAL_H
#define KAP_ONCALL_ICAL_H

#include "base/arena.h"
#include "base/error.h"

enum { KAP_DAY_S = 86400 };

struct kap_ical_property {
    struct kap_ical_property *next;
    struct kap_str name, parameters, value; /* the value is empty if the line has no colon */
};

struct kap_ical_component {
    struct kap_ical_component *next, *children;
    struct kap_ical_property *properties;
    struct kap_str name;
};

/* Returns the first VCALENDAR; further ones follow it. A text that is cut short is refused. */
enum kap_status kap_ical_parse(struct kap_str text, struct kap_arena *arena, const struct kap_ical_component **ret,
                               struct kap_error *err);
/* The first property of that name, beginning with `p`; NULL: there is none. */
const struct kap_ical_property *kap_ical_find(const struct kap_ical_property *p, const char *name);
/* The value of a component's first property of that name; empty: there is none. */
struct kap_str kap_ical_value(const struct kap_ical_component *c, const char *name);
/* Without quotes; empty: there is none. */
struct kap_str kap_ical_parameter(const struct kap_ical_property *p, const char *name);
/* A value of the type TEXT without its escapes, as valid UTF-8 in one line. */
struct kap_str kap_ical_text(struct kap_str value, struct kap_arena *arena);

struct kap_ical_time {
    int64_t local_s;
    bool is_date, is_utc;
};
/* "20270104", "20270104T090000", "20270104T090000Z" */
bool kap_ical_time(struct kap_str value, struct kap_ical_time *ret);

/* A day has 23 or 25 hours when the clocks change; hours, minutes and seconds are exact. */
struct kap_ical_duration {
    int64_t days, exact_s;
};
/* "P1W", "P1DT12H" */
bool kap_ical_duration(struct kap_str value, struct kap_ical_duration *ret);

/* Dates of any year from 0 to 9999, which nanoseconds cannot hold. Days are counted from 1970-01-01. */
struct kap_date {
    int year, month, day;
};
int64_t kap_date_to_day(struct kap_date date); /* the month may be 13 */
struct kap_date kap_day_to_date(int64_t day);

static inline int64_t kap_floor_div(int64_t a, int64_t b) /* b > 0 */
{
    return a / b - (a % b < 0);
}

#endif
