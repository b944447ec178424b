/* std::to_chars and std::from_chars of doubles, for base/number.c. The C library has no shortest form. Threads: all. */
#ifndef KAP_BASE_CHARCONV_H
#define KAP_BASE_CHARCONV_H

#include <stdbool.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Writes "1.25e+02", with `decimals` digits after the point; -1: the fewest that read back as f. Returns the end. */
char *kap_write_scientific(char *to, char *end, double f, int decimals);
/* False: the text is not one number. Beyond the range of doubles the result is infinite or zero. */
bool kap_read_double(const char *p, const char *end, double *ret);

#ifdef __cplusplus
}
#endif

#endif
