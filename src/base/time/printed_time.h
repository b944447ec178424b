/* Prints times for people, and reads them back with the same meaning, so that a time can be copied from the output of
 * one command into the next. Thread-safe. */
#ifndef KAP_BASE_PRINTED_TIME_H
#define KAP_BASE_PRINTED_TIME_H

#include "base/containers/buf.h"
#include "base/time/tz.h"

enum { KAP_PRINTED_TIME_BYTES = 64 }; /* The maximum length of the forms that only this module reads. */

/* Appends a time as the clocks of `zone` show it. `layout` is one of base/time/gotime.h. */
void kap_format_zoned_time(struct kap_buf *out, int64_t time_ns, const struct kap_tz *zone, struct kap_str layout);
/* Returns a layout with weekday, date, time and zone. It has the year only for a distant time, which needs it to be
 * read back. */
struct kap_str kap_choose_time_layout(int64_t time_ns, int64_t now_ns);

/* Parses the forms of kap_parse_typed_time(), and also "Mon 4 Jan 09:00", "4 Jan 2027 09:00", "04 Jan 27 09:00" and
 * "Mon 2027-01-04". Returns false if the text is invalid, or its weekday is wrong.
 *
 * The time is one of `zone`, unless it ends with "UTC", with an offset such as "+01:00", or with an abbreviation such
 * as "CET" that `zone` or the process's zone has at that time. Without a year, it is the date that is nearest to
 * `now_ns`. */
bool kap_parse_printed_time(struct kap_str text, const struct kap_tz *zone, int64_t now_ns, int64_t *ret_ns);
/* Does the same, and also parses "03:05" and "Mon 03:05" as the latest such time that is not after `now_ns`. */
bool kap_parse_past_time(struct kap_str text, const struct kap_tz *zone, int64_t now_ns, int64_t *ret_ns);

#endif
