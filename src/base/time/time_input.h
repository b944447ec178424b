/* Parses times and durations leniently, in the forms that people type in commands and definitions. Thread-safe. */
#ifndef KAP_BASE_TIME_INPUT_H
#define KAP_BASE_TIME_INPUT_H

#include "base/time/tz.h"

/* Parses a time into nanoseconds since 1970, and returns false if it is invalid. The forms "2027-01-04", "2027-01-04
 * 18:00" and "2027-01-04 18:00:30" are local times in `zone`. If daylight saving time skips or repeats such a time, the
 * result is the first instant at which the clocks reach or pass it. An RFC 3339 time has its own offset. */
bool kap_parse_typed_time(struct kap_str text, const struct kap_tz *zone, int64_t *ret_ns);
/* Parses a duration in either syntax of base/time/duration.h, that of InfluxQL ("1w2d") or that of Go ("1.5h"). Returns
 * KAP_EINVAL if it is neither. */
enum kap_status kap_parse_typed_duration(struct kap_str text, int64_t *ret_ns, struct kap_error *err);

#endif
