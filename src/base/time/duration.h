/* Parses and formats durations in the two syntaxes that users write. All values are nanoseconds, and all functions are
 * thread-safe.
 *
 * - InfluxQL and TICKscript use integers with the units u, µ, ms, s, m, h, d and w, such as "90s" or "2w".
 * - Go allows fractions, and has the units ns to h, such as "1h2m3.5s" or "300ms". Configuration files, JSON messages
 *   and templates use it. */
#ifndef KAP_BASE_DURATION_H
#define KAP_BASE_DURATION_H

#include "base/containers/buf.h"

/* Parse the whole of `s` into *ret_ns. Both return KAP_EINVAL for invalid syntax or overflow. */
enum kap_status kap_duration_parse_influx(struct kap_str s, int64_t *ret_ns, struct kap_error *err);
enum kap_status kap_duration_parse_go(struct kap_str s, int64_t *ret_ns, struct kap_error *err);
/* Appends the duration in the largest unit that divides it: 90 s is "90s", 3600 s is "1h", and 0 is "0s". Fractions of
 * a microsecond are dropped. */
void kap_duration_format_influx(struct kap_buf *b, int64_t ns);
/* Appends the duration as Go prints it: 3723 s is "1h2m3s", and 0 is "0s". */
void kap_duration_format_go(struct kap_buf *b, int64_t ns);

/* Units of time in nanoseconds. */
#define KAP_US INT64_C(1000)
#define KAP_MS INT64_C(1000000)
#define KAP_S INT64_C(1000000000)
#define KAP_MINUTE (60 * KAP_S)
#define KAP_HOUR (3600 * KAP_S)

#endif
