/* Formats and parses numbers exactly as Go's packages strconv and encoding/json do, so that output matches that of
 * Kapacitor 1.5.7. The shortest form of a double has the fewest digits that parse back to the same value. The
 * formatting functions append to the buffer `b`. All functions are thread-safe. */
#ifndef KAP_BASE_NUMBER_H
#define KAP_BASE_NUMBER_H

#include "base/containers/buf.h"

/* Appends the shortest form as encoding/json writes it. An exponent is used only below 1e-6 and from 1e21 on, and is
 * not padded ("1e-7", not "1e-07"). The caller must rule out NaN and infinities, which JSON cannot represent. */
void kap_number_json(struct kap_buf *b, double f);
/* Appends `f` like strconv.FormatFloat(f, verb, precision, 64). `verb` is 'e', 'E', 'f', 'g' or 'G', and a `precision`
 * of -1 selects the shortest form. Values that are not finite become "NaN", "+Inf" or "-Inf". */
void kap_number_format(struct kap_buf *b, double f, char verb, int precision);
/* Append an integer in decimal. */
void kap_number_i64(struct kap_buf *b, int64_t i);
void kap_number_u64(struct kap_buf *b, uint64_t u);
/* Parses all `n` bytes at `p` as [+-]digits[.digits][e[+-]digits], with correct rounding. The digits on one side of the
 * point may be missing. Returns false for any other form. A number beyond the range of doubles is accepted, and becomes
 * infinite or zero. Ordinary numbers take a fast path that neither allocates nor depends on the locale. */
bool kap_number_parse(const char *p, size_t n, double *ret);

/* Parses an unsigned 64-bit integer into a signed one. A value above INT64_MAX becomes INT64_MAX and sets *ret_capped,
 * as Telegraf does for servers without unsigned integers. Returns false unless the text consists only of digits and is
 * below 2^64. */
bool kap_number_unsigned(struct kap_str digits, int64_t *ret, bool *ret_capped);

#endif
