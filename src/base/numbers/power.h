/* Power functions that follow the algorithms of Go's math package, so that tasks compute the same digits as in
 * Kapacitor 1.5.7. The C library rounds the last bit differently, which can visibly change a comparison or the search
 * for a minimum. Thread-safe. */
#ifndef KAP_BASE_POWER_H
#define KAP_BASE_POWER_H

#include <stdint.h>

/* Returns x^y like Go's math.Pow(), which handles the integer part of `y` by repeated squaring. */
double kap_pow(double x, double y);
/* Returns 10^n like Go's math.Pow10(). The result is infinite above n = 308, and 0 below n = -323. */
double kap_pow10(int64_t n);

#endif
