/* Times and durations as people type them in commands and definitions. Threads: all. */
#ifndef KAP_BASE_TIME_INPUT_H
#define KAP_BASE_TIME_INPUT_H

#include "base/tz.h"

/* "2027-01-04", "2027-01-04 18:00" and "2027-01-04 18:00:30" are times in `zone`. RFC 3339 has its own offset. */
bool kap_parse_typed_time(struct kap_str text, const struct kap_tz *zone, int64_t *ret_ns);
/* Accepts both spellings of base/duration.h: "1.5h" and "1w2d". */
enum kap_status kap_parse_typed_duration(struct kap_str text, int64_t *ret_ns, struct kap_error *err);

#endif
