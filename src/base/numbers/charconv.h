/* C wrappers around the C++ functions std::to_chars() and std::from_chars() for doubles. base/numbers/number.c uses
 * them because the C library cannot print the shortest digits that identify a double. Thread-safe. */
#ifndef KAP_BASE_CHARCONV_H
#define KAP_BASE_CHARCONV_H

#include <stdbool.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Writes `f` in scientific notation ("1.25e+02") into the space from `to` to `end`, which must be large enough.
 * `decimals` is the number of digits after the point, or -1 for the fewest that parse back to `f`. Returns the end of
 * the text, which is not NUL-terminated. */
char *kap_write_scientific(char *to, char *end, double f, int decimals);
/* Parses the text from `p` to `end` into *ret. Returns false unless the whole text is one number. A number beyond the
 * range of doubles becomes infinite or zero. */
bool kap_read_double(const char *p, const char *end, double *ret);

#ifdef __cplusplus
}
#endif

#endif
