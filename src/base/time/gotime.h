/* Calendar arithmetic, formatting and parsing of times, with the same results as Go's time package, so that output
 * matches that of Kapacitor 1.5.7. Times are nanoseconds since the Unix epoch, and are shown in UTC unless a function
 * says otherwise.
 *
 * A layout is Go's kind of format string, which shows how the example time "Mon Jan 2 15:04:05 MST 2006" would be
 * written. The formatting functions append to the buffer `b`. All functions are thread-safe. */
#ifndef KAP_BASE_GOTIME_H
#define KAP_BASE_GOTIME_H

#include "base/containers/buf.h"

/* A time broken down into calendar fields. `month` and `day` count from 1, and `yday` is the day of the year. */
struct kap_civil {
    int64_t year;
    int month, day, hour, minute, second, nsec, weekday /* 0 is Sunday. */, yday /* From 1. */;
};

/* Breaks any int64 time down into UTC fields of the proleptic Gregorian calendar. */
struct kap_civil kap_civil(int64_t time_ns);
int64_t kap_civil_ns(const struct kap_civil *c); /* The inverse of kap_civil(). It ignores `weekday` and `yday`. */
/* Appends the time in the form "1970-01-01T00:00:01.5Z", without trailing zeros in the fraction. */
void kap_time_rfc3339nano(struct kap_buf *b, int64_t time_ns);
/* Appends the time like Go's Time.String(), as in "1970-01-01 00:00:01 +0000 UTC". */
void kap_time_string(struct kap_buf *b, int64_t time_ns);
/* Appends the time in UTC, like Go's Time.Format(layout). */
void kap_time_format(struct kap_buf *b, int64_t time_ns, struct kap_str layout);

/* Round a time down, or to the nearest, to a multiple of `d_ns`, like Go's Time.Truncate() and Time.Round(). The
 * multiples count from 0001-01-01, and a time halfway between two is rounded up. If `d_ns` is not positive, the time is
 * returned unchanged. */
int64_t kap_time_truncate(int64_t t_ns, int64_t d_ns);
int64_t kap_time_round(int64_t t_ns, int64_t d_ns);

/* The state of the process's time zone (from $TZ or /etc/localtime) at one instant. */
struct kap_local_zone {
    int ahead_s;   /* Offset from UTC in seconds, positive in the east. */
    char name[12]; /* Abbreviation, such as "CET". */
};

/* Returns the offset and abbreviation of the process's time zone at an instant. */
struct kap_local_zone kap_local_zone(int64_t time_ns);
/* Like kap_civil() and kap_time_format(), but in the process's time zone. */
struct kap_civil kap_local_civil(int64_t time_ns);
void kap_local_format(struct kap_buf *b, int64_t time_ns, struct kap_str layout);
/* Appends calendar fields according to a layout. `c` is already the local time in `zone`, and may be in any year. */
void kap_civil_format(struct kap_buf *b, struct kap_civil c, struct kap_str layout, const struct kap_local_zone *zone);
/* Returns whether the system's database has a time zone such as "Europe/Berlin". The names "", "UTC" and "Local" are
 * always known, and so is every name if the system has no database. */
bool kap_time_zone_known(struct kap_str name);
/* Parses an RFC 3339 time such as "2006-01-02T15:04:05.5+01:00". Returns KAP_EINVAL if the text is invalid, or if the
 * year is outside 1678 to 2261. */
enum kap_status kap_time_parse_rfc3339(struct kap_str s, int64_t *ret_ns, struct kap_error *err);
/* The start of 31 December 2261, which is the last day that can be parsed. */
#define KAP_LATEST_END_NS INT64_C(9214560000000000000)
/* Parses the RFC 3339 time at which something ends. People write "for ever" as a year such as 9999, so any year after
 * 2261 gives KAP_LATEST_END_NS. */
enum kap_status kap_time_parse_end(struct kap_str s, int64_t *ret_ns, struct kap_error *err);
/* Parses a text that has the form of a layout, like Go's time.Parse(), and sets its offset from UTC. The name of a zone
 * counts as UTC. Returns false if the text does not fit, or if its year is not between 1678 and 2261. A layout without
 * a year yields a time in 2000, which has the calendar of Go's year 0. */
bool kap_time_parse_layout(struct kap_str layout, struct kap_str text, int64_t *ret_ns, int *ret_ahead_s);

#endif
