/* Calendar arithmetic for the time values of templates, internal to the template module. The functions are thread-safe.
 *
 * A time value is in nanoseconds since 1970, and may have a time zone, which is a name or a number of seconds ahead of
 * UTC. Go's zero time, the start of the year 1, is outside that range, so it is represented by KAP_T_ZERO_TIME
 * (INT64_MIN). The functions here handle the zones and that special case. */
#ifndef KAP_LANG_TEMPLATE_TIMES_H
#define KAP_LANG_TEMPLATE_TIMES_H

#include "base/time/gotime.h"
#include "lang/template/template.h"

#define KAP_T_ZERO_TIME_S INT64_C(-62135596800) /* Go's zero time in Unix seconds. */

/* Returns true if the value represents the zero time or a time in the 24 hours after it. Such times occur because
 * Alertmanager templates add their zone's offset to an .EndsAt that is not set. */
bool kap_t_is_in_year_one(int64_t time_ns);
/* Returns the date and time of day in the value's zone. */
struct kap_civil kap_t_split_time(struct kap_tvalue time);
/* Appends the time in its zone, formatted with a Go layout such as "2006-01-02 15:04". */
void kap_t_format_time(struct kap_buf *b, struct kap_tvalue time, struct kap_str layout);
int64_t kap_t_count_units(int64_t time_ns, int64_t unit_ns); /* Returns the number of units since 1970, rounded down. */
/* Returns a - b in nanoseconds, clamped to the range of int64_t. */
int64_t kap_t_subtract_times(int64_t a_ns, int64_t b_ns);
/* Converts a wall-clock time in `zone` to nanoseconds since the Unix epoch. `zone` is a zone's name, "Local", or NULL
 * for UTC. */
int64_t kap_t_convert_to_utc(int64_t local_ns, const char *zone);

#endif
