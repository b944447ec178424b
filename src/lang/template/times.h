/* The calendar of a template's times, which have a zone or are Go's zero time. Private to this module. */
#ifndef KAP_LANG_TEMPLATE_TIMES_H
#define KAP_LANG_TEMPLATE_TIMES_H

#include "base/gotime.h"
#include "lang/template/template.h"

#define KAP_T_ZERO_TIME_S INT64_C(-62135596800) /* as Unix time */

/* True for the zero time and the day after it: templates add their zone's offset to an .EndsAt that is not set. */
bool kap_t_is_in_year_one(int64_t time_ns);
struct kap_civil kap_t_split_time(struct kap_tvalue time);
void kap_t_format_time(struct kap_buf *b, struct kap_tvalue time, struct kap_str layout);
int64_t kap_t_count_units(int64_t time_ns, int64_t unit_ns); /* since 1970 */
int64_t kap_t_subtract_times(int64_t a_ns, int64_t b_ns);    /* at most the longest duration */
int64_t kap_t_convert_to_utc(int64_t local_ns, const char *zone);

#endif
