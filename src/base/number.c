#include "base/number.h"
#include "base/mem.h"
#include <float.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#define DIGITS_MAX 17

/* A double as decimal digits d1 d2 .. dn and the position of the point: 0.d1d2..dn x 10^point. */
struct decimal {
    char digits[800];
    int n, point;
    bool negative;
};

static void trim_zeros(struct decimal *d)
{
    while (d->n > 1 && d->digits[d->n - 1] == '0')
        d->n--;
}

/* `count` significant digits, correctly rounded (glibc's printf is exact). */
static void digits_of(double f, int count, struct decimal *d)
{
    char text[832];
    snprintf(text, sizeof text, "%.*e", count - 1, fabs(f));
    d->negative = signbit(f);
    d->digits[0] = '0';
    d->n = 0;
    const char *p = text;
    for (; *p != 'e'; p++)
        if (*p != '.')
            d->digits[d->n++] = *p;
    d->point = (int)strtol(p + 1, NULL, 10) + 1;
    if (f == 0)
        d->point = 1;
}

static double value_of(const struct decimal *d)
{
    char text[64];
    snprintf(text, sizeof text, "0.%.*se%d", d->n, d->digits, d->point);
    return strtod(text, NULL);
}

/* At a power of two the gap below is half the gap above, so the nearest decimal of n digits may miss where the next
 * one up reads back. */
static bool neighbour_reads_back(double f, struct decimal *d)
{
    struct decimal up = *d;
    int i = up.n - 1;
    while (i >= 0 && up.digits[i] == '9')
        up.digits[i--] = '0';
    if (i < 0)
        return false;
    up.digits[i]++;
    if (value_of(&up) != fabs(f))
        return false;
    *d = up;
    return true;
}

/* --- the shortest digits by integers alone ---
 * f = m x 2^-s, so that f x 10^k is m x 10^k / 2^s, which 128 bits hold exactly where k <= 22 and f is neither huge nor
 * tiny. The nearest integer n to it reads back as f if it is off by less than half a unit of m, which here is 10^k / 2^s.
 * Powers of two, whose gap below is the smaller one, are left to the way above. */

enum { SCALE_MAX = 22, SHIFT_MAX = 70 };

static const uint64_t power_of_ten[] = {
    1,
    10,
    100,
    1000,
    10000,
    100000,
    1000000,
    10000000,
    100000000,
    1000000000,
    10000000000,
    100000000000,
    1000000000000,
    10000000000000,
    100000000000000,
    1000000000000000,
    10000000000000000,
    100000000000000000,
    1000000000000000000,
    10000000000000000000u,
};

static int count_digits(uint64_t n)
{
    const int at_least = (64 - __builtin_clzll(n | 1)) * 1233 >> 12; /* 1233 / 4096 is log10(2) */
    return at_least + ((n | 1) >= power_of_ten[at_least]);
}

/* Writes the last `count` digits of n, with leading zeros. Returns the end. */
static char *put_digits(char *to, uint64_t n, int count)
{
    static const char pairs[] = "00010203040506070809101112131415161718192021222324252627282930313233343536373839"
                                "40414243444546474849505152535455565758596061626364656667686970717273747576777879"
                                "8081828384858687888990919293949596979899";
    int left = count;
    for (; left >= 8; left -= 8, n /= 100000000) { /* these four pairs do not wait for each other's divisions */
        const uint32_t eight = (uint32_t)(n % 100000000), high = eight / 10000, low = eight % 10000;
        memcpy(to + left - 8, pairs + 2 * (high / 100), 2);
        memcpy(to + left - 6, pairs + 2 * (high % 100), 2);
        memcpy(to + left - 4, pairs + 2 * (low / 100), 2);
        memcpy(to + left - 2, pairs + 2 * (low % 100), 2);
    }
    for (; left >= 2; left -= 2, n /= 100)
        memcpy(to + left - 2, pairs + 2 * (n % 100), 2);
    if (left)
        to[0] = (char)('0' + n % 10);
    return to + count;
}

static unsigned __int128 ten_to(int k)
{
    const int low = KAP_MIN(k, 18);
    return (unsigned __int128)power_of_ten[low] * power_of_ten[k - low];
}

/* The nearest integer to f x 10^k, halves to even; *exact: it reads back as f. */
static uint64_t scaled(uint64_t m, int s, int k, bool *exact)
{
    const unsigned __int128 one = 1, unit = ten_to(k), product = m * unit;
    const unsigned __int128 rest = product & ((one << s) - 1), half = one << (s - 1);
    uint64_t n = (uint64_t)(product >> s);
    const bool up = rest > half || (rest == half && (n & 1));
    n += up;
    const unsigned __int128 off = up ? (one << s) - rest : rest;
    *exact = 2 * off < unit || (2 * off == unit && (m & 1) == 0);
    return n;
}

/* Those of n x 10^-k. */
static void set_digits(uint64_t n, int k, struct decimal *d)
{
    d->n = count_digits(n);
    d->point = d->n - k;
    put_digits(d->digits, n, d->n);
    trim_zeros(d);
}

/* False: another way has to find them. */
static bool shortest_by_integers(double f, struct decimal *d)
{
    const double a = fabs(f);
    if (!(a >= 1e-4 && a < 1e15))
        return false;
    int exponent;
    const uint64_t m = (uint64_t)ldexp(frexp(a, &exponent), DBL_MANT_DIG);
    const int s = DBL_MANT_DIG - exponent;
    if (m == UINT64_C(1) << (DBL_MANT_DIG - 1) || s < 1 || s > SHIFT_MAX)
        return false;
    int point = -3; /* f < 10^point, and not by much more than one digit */
    while (point < 0 ? a * (double)power_of_ten[-point] >= 1 : a >= (double)power_of_ten[point])
        point++;
    for (int count = 15; count <= DIGITS_MAX; count++) {
        const int k = count - point;
        if (k < 0 || k > SCALE_MAX)
            return false;
        bool exact;
        const uint64_t n = scaled(m, s, k, &exact);
        if (!exact)
            continue;
        set_digits(n, k, d);
        d->negative = signbit(f);
        return true;
    }
    return false;
}

/* Most measured values have few decimals. If f x 10^6 is an integer n of at most 15 digits, and n / 10^6 is f again, then
 * no other decimal of that length reads back as f. The division rounds as strtod() does. */
static bool as_millionths(double f, uint64_t *n)
{
    const double a = fabs(f);
    if (!(a < 1e9))
        return false;
    *n = (uint64_t)(int64_t)(a * 1e6 + 0.5);
    return (double)(int64_t)*n / 1e6 == a;
}

static bool shortest_of_few_decimals(double f, struct decimal *d)
{
    uint64_t n;
    if (!as_millionths(f, &n))
        return false;
    d->negative = signbit(f);
    set_digits(n, n ? 6 : 0, d);
    return true;
}

/* Writes the shortest form without an exponent. False: the number has many digits, and nothing is written. */
static bool add_few_decimals(struct kap_buf *b, double f)
{
    uint64_t n;
    if (!as_millionths(f, &n))
        return false;
    const uint64_t whole = n / 1000000;
    uint64_t fraction = n % 1000000;
    int decimals = fraction ? 6 : 0;
    if (decimals && fraction % 1000 == 0) {
        fraction /= 1000;
        decimals = 3;
    }
    for (; decimals && fraction % 10 == 0; decimals--)
        fraction /= 10;
    const int is_negative = signbit(f) != 0, digits = count_digits(whole);
    const size_t length = (size_t)is_negative + (size_t)digits + (decimals > 0) + (size_t)decimals;
    char *to = kap_buf_reserve(b, length);
    if (!to)
        return true;
    *to = '-';
    to = put_digits(to + is_negative, whole, digits);
    if (decimals) {
        *to = '.';
        to = put_digits(to + 1, fraction, decimals);
    }
    *to = '\0';
    b->n += length;
    return true;
}

static void shortest(double f, struct decimal *d)
{
    if (shortest_of_few_decimals(f, d) || shortest_by_integers(f, d))
        return;
    const int first = fabs(f) < DBL_MIN ? 1 : 15; /* any 15 digits survive a normal double */
    for (int count = first; count < DIGITS_MAX; count++) {
        digits_of(f, count, d);
        if (value_of(d) == fabs(f) || neighbour_reads_back(f, d)) {
            trim_zeros(d);
            return;
        }
    }
    digits_of(f, DIGITS_MAX, d);
    trim_zeros(d);
}

static void add_plain(struct kap_buf *b, const struct decimal *d)
{
    const int whole = KAP_MAX(d->point, 1), decimals = KAP_MAX(d->n - d->point, 0);
    const size_t n = (size_t)whole + (decimals > 0) + (size_t)decimals;
    char *to = kap_buf_reserve(b, n);
    if (!to)
        return;
    for (int at = d->point - whole; at < d->point + decimals; at++) {
        if (at == d->point)
            *to++ = '.';
        *to++ = at >= 0 && at < d->n ? d->digits[at] : '0';
    }
    *to = '\0';
    b->n += n;
}

static void add_exponent(struct kap_buf *b, const struct decimal *d, char e, int digits, int least)
{
    kap_buf_addc(b, d->digits[0]);
    if (digits > 1)
        kap_buf_addc(b, '.');
    for (int i = 1; i < digits; i++)
        kap_buf_addc(b, i < d->n ? d->digits[i] : '0');
    const int exponent = d->point - 1;
    kap_buf_addf(b, "%c%c%0*d", e, exponent < 0 ? '-' : '+', least, abs(exponent));
}

static bool add_special(struct kap_buf *b, double f)
{
    if (isfinite(f))
        return false;
    kap_buf_adds(b, isnan(f) ? "NaN" : f > 0 ? "+Inf" : "-Inf");
    return true;
}

void kap_number_json(struct kap_buf *b, double f)
{
    if (f == floor(f) && fabs(f) < 1e15 && !(f == 0 && signbit(f))) {
        kap_number_i64(b, (int64_t)f);
        return;
    }
    if (add_special(b, f) || add_few_decimals(b, f))
        return;
    struct decimal d;
    shortest(f, &d);
    if (d.negative)
        kap_buf_addc(b, '-');
    if (f != 0 && (fabs(f) < 1e-6 || fabs(f) >= 1e21))
        add_exponent(b, &d, 'e', d.n, 1);
    else
        add_plain(b, &d);
}

/* %g as strconv has it: the exponent form from 1e6 on in the shortest form (from 10^precision else), below 1e-4. */
static void format_general(struct kap_buf *b, double f, struct decimal *d, char e, int precision)
{
    int limit = 6;
    if (precision < 0) {
        shortest(f, d);
    } else {
        limit = KAP_MAX(precision, 1);
        digits_of(f, limit, d);
        trim_zeros(d);
        if (limit > d->n && d->n >= d->point)
            limit = d->n;
    }
    const int exponent = d->point - 1;
    if (d->negative)
        kap_buf_addc(b, '-');
    if (exponent < -4 || exponent >= limit)
        add_exponent(b, d, e, d->n, 2);
    else
        add_plain(b, d);
}

void kap_number_format(struct kap_buf *b, double f, char verb, int precision)
{
    if (add_special(b, f))
        return;
    struct decimal d;
    switch (verb) {
    case 'e':
    case 'E':
        if (precision < 0)
            shortest(f, &d);
        else
            digits_of(f, KAP_MIN(precision, 700) + 1, &d);
        if (d.negative)
            kap_buf_addc(b, '-');
        add_exponent(b, &d, verb, precision < 0 ? d.n : precision + 1, 2);
        return;
    case 'f':
    case 'F':
        if (precision >= 0) {
            kap_buf_addf(b, "%.*f", KAP_MIN(precision, 700), f);
            return;
        }
        if (add_few_decimals(b, f))
            return;
        shortest(f, &d);
        if (d.negative)
            kap_buf_addc(b, '-');
        add_plain(b, &d);
        return;
    default: format_general(b, f, &d, verb == 'G' ? 'E' : 'e', precision > 700 ? 700 : precision);
    }
}

void kap_number_u64(struct kap_buf *b, uint64_t u)
{
    const int digits = count_digits(u);
    char *to = kap_buf_reserve(b, (size_t)digits);
    if (!to)
        return;
    *put_digits(to, u, digits) = '\0';
    b->n += (size_t)digits;
}

void kap_number_i64(struct kap_buf *b, int64_t i)
{
    if (i < 0)
        kap_buf_addc(b, '-');
    kap_number_u64(b, i < 0 ? 0 - (uint64_t)i : (uint64_t)i);
}

/* What strtod needs: a terminated copy. Long digit strings are legal, so the copy may be on the heap. */
static double parse_slow(const char *p, size_t n)
{
    char local[128];
    char *text = n < sizeof local ? local : kap_alloc(n + 1);
    memcpy(text, p, n);
    text[n] = '\0';
    const double value = strtod(text, NULL);
    if (text != local)
        kap_free(text);
    return value;
}

struct scan {
    uint64_t mantissa;
    int digits, exponent; /* of the mantissa; digits counts from the first non-zero one */
    bool any;
};

static const char *scan_digits(const char *p, const char *end, struct scan *s, bool fraction)
{
    for (; p < end; p++) {
        const unsigned digit = (unsigned char)*p - (unsigned)'0';
        if (digit > 9)
            break;
        s->any = true;
        if (s->digits < 19) {
            s->mantissa = s->mantissa * 10 + digit;
            s->digits += s->mantissa != 0;
            s->exponent -= fraction;
        } else {
            s->digits++;
            s->exponent += !fraction;
        }
    }
    return p;
}

bool kap_number_parse(const char *p, size_t n, double *ret)
{
    static const double powers[] = { 1e0,  1e1,  1e2,  1e3,  1e4,  1e5,  1e6,  1e7,  1e8,  1e9,  1e10, 1e11,
                                     1e12, 1e13, 1e14, 1e15, 1e16, 1e17, 1e18, 1e19, 1e20, 1e21, 1e22 };
    const char *at = p, *const end = p + n;
    const bool negative = at < end && *at == '-';
    if (at < end && (*at == '-' || *at == '+'))
        at++;
    struct scan s = { 0 };
    at = scan_digits(at, end, &s, false);
    if (at < end && *at == '.')
        at = scan_digits(at + 1, end, &s, true);
    if (!s.any)
        return false;
    if (at < end && (*at == 'e' || *at == 'E')) {
        at++;
        const bool minus = at < end && *at == '-';
        if (at < end && (*at == '-' || *at == '+'))
            at++;
        if (at == end)
            return false;
        int exponent = 0;
        for (; at < end && *at >= '0' && *at <= '9'; at++)
            exponent = KAP_MIN(exponent * 10 + (*at - '0'), 100000);
        s.exponent += minus ? -exponent : exponent;
    }
    if (at != end)
        return false;
    /* Exact when mantissa and power are both exactly representable (Clinger's fast path). */
    if (s.digits <= 19 && s.mantissa <= UINT64_C(1) << 53 && s.exponent >= -22 && s.exponent <= 22) {
        double value = (double)s.mantissa;
        value = s.exponent < 0 ? value / powers[-s.exponent] : value * powers[s.exponent];
        *ret = negative ? -value : value;
        return true;
    }
    *ret = parse_slow(p, n);
    return true;
}

bool kap_number_unsigned(struct kap_str digits, int64_t *ret, bool *ret_capped)
{
    uint64_t value = 0;
    for (size_t i = 0; i < digits.n; i++) {
        const unsigned digit = (unsigned char)digits.p[i] - (unsigned)'0';
        if (digit > 9 || value > (UINT64_MAX - digit) / 10)
            return false;
        value = value * 10 + digit;
    }
    *ret_capped = value > INT64_MAX;
    *ret = *ret_capped ? INT64_MAX : (int64_t)value;
    return digits.n > 0;
}
