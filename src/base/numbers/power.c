/* Implements base/numbers/power.h with the algorithms of Go's math.Pow() and math.Pow10(), to get the same rounding.
 * kap_pow() splits the exponent: its fraction is handled with exp() and log(), and its integer part by repeated
 * squaring. */
#include "base/numbers/power.h"

#include <math.h>
#include <stdbool.h>
#include <stdlib.h>

/* The number `fraction` * 2^`exponent`. The separate exponent keeps intermediate results from overflowing. */
struct scaled {
    double fraction;
    int64_t exponent;
};

/* Returns `factor` * x^n by repeated squaring. The magnitude of `x.fraction` must be between 0.5 and 1. */
static struct scaled scaled_power(struct scaled x, int64_t n, double factor)
{
    struct scaled result = { factor, 0 };
    for (; n; n >>= 1) {
        if (llabs(x.exponent) > 1 << 12) { /* The result is certain to overflow or underflow, so stop early. */
            result.exponent += x.exponent;
            break;
        }
        if (n & 1) {
            result.fraction *= x.fraction;
            result.exponent += x.exponent;
        }
        x.fraction *= x.fraction;
        x.exponent *= 2;
        if (x.fraction < 0.5) {
            x.fraction *= 2;
            x.exponent--;
        }
    }
    return result;
}

/* Returns x^n by the same multiplications as scaled_power(), but without scaling. The digits are the same as long as
 * the products stay within the range of a double. */
static double small_power(double x, unsigned n)
{
    double result = 1;
    for (; n; n >>= 1, x *= x)
        if (n & 1)
            result *= x;
    return result;
}

double kap_pow(double x, double y)
{
    if (y >= 1 && y <= 64 && y == (unsigned)y && fabs(x) >= 0x1p-15 && fabs(x) <= 0x1p15)
        return small_power(x, (unsigned)y);
    double whole;
    double rest = modf(fabs(y), &whole);
    if (!isfinite(x) || !isfinite(y) || x == 0 || y == 0 || whole >= 0x1p63 || (rest != 0 && x < 0))
        return pow(x, y); /* In these special cases, C and Go agree. */
    if (y == 0.5 || y == -0.5)
        return y > 0 ? sqrt(x) : 1 / sqrt(x);
    if (rest > 0.5) {
        rest--;
        whole++;
    }
    int exponent;
    const double fraction = frexp(x, &exponent);
    const struct scaled r = scaled_power((struct scaled){ fraction, exponent }, (int64_t)whole,
                                         rest != 0 ? exp(rest * log(x)) : 1);
    const int64_t scale = r.exponent > 1 << 20 ? 1 << 20 : r.exponent < -(1 << 20) ? -(1 << 20) : r.exponent;
    return y < 0 ? ldexp(1 / r.fraction, (int)-scale) : ldexp(r.fraction, (int)scale);
}

double kap_pow10(int64_t n)
{
    static const double ones[] = { 1e00, 1e01, 1e02, 1e03, 1e04, 1e05, 1e06, 1e07, 1e08, 1e09, 1e10,
                                   1e11, 1e12, 1e13, 1e14, 1e15, 1e16, 1e17, 1e18, 1e19, 1e20, 1e21,
                                   1e22, 1e23, 1e24, 1e25, 1e26, 1e27, 1e28, 1e29, 1e30, 1e31 };
    static const double large[] = { 1e00, 1e32, 1e64, 1e96, 1e128, 1e160, 1e192, 1e224, 1e256, 1e288 };
    static const double small[] = {
        1e-00, 1e-32, 1e-64, 1e-96, 1e-128, 1e-160, 1e-192, 1e-224, 1e-256, 1e-288, 1e-320
    };
    if (n > 308)
        return INFINITY;
    if (n < -323)
        return 0;
    return n < 0 ? small[-n / 32] / ones[-n % 32] : large[n / 32] * ones[n % 32];
}
