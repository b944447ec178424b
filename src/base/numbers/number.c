/* Implements base/numbers/number.h, which formats and parses numbers as Go does. A double is first converted to decimal
 * digits (struct decimal), which are then laid out with or without an exponent. Values with at most six decimals take a
 * fast path with integer arithmetic, and all others are converted by base/numbers/charconv.h. */
#include "base/numbers/number.h"
#include "base/numbers/charconv.h"
#include "base/memory/mem.h"
#include <math.h>
#include <stdlib.h>

/* As a digit count, this asks for the fewest digits that parse back to the same double. */
enum { SHORTEST = 0 };

/* A double as `n` decimal digits d1 d2 ... dn and the position of the decimal point. Its magnitude is 0.d1d2...dn *
 * 10^`point`. */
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

/* Converts `f` to `count` correctly rounded significant digits, or to its shortest form if `count` is SHORTEST. */
static void to_decimal(double f, int count, struct decimal *d)
{
    char text[sizeof d->digits];
    const char *end = kap_write_scientific(text, text + sizeof text, fabs(f), count - 1);
    const char *e = end[-4] == 'e' ? end - 4 : end - 5;
    d->negative = signbit(f);
    d->n = KAP_MAX((int)(e - text) - 1, 1);
    d->digits[0] = text[0];
    memcpy(d->digits + 1, text + 2, (size_t)d->n - 1);
    int exponent = 0;
    for (const char *p = e + 2; p < end; p++)
        exponent = exponent * 10 + (*p - '0');
    d->point = (e[1] == '-' ? -exponent : exponent) + 1;
}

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
    const int at_least = (64 - __builtin_clzll(n | 1)) * 1233 >> 12; /* 1233 / 4096 approximates log10(2). */
    return at_least + ((n | 1) >= power_of_ten[at_least]);
}

/* Writes the last `count` digits of `n`, padded with leading zeros. Returns the end of the digits. */
static char *put_digits(char *to, uint64_t n, int count)
{
    static const char pairs[] = "00010203040506070809101112131415161718192021222324252627282930313233343536373839"
                                "40414243444546474849505152535455565758596061626364656667686970717273747576777879"
                                "8081828384858687888990919293949596979899";
    int left = count;
    /* Eight digits at a time, because the CPU can compute their four pairs in parallel. */
    for (; left >= 8; left -= 8, n /= 100000000) {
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

/* Stores |f| * 10^6 in *n, and returns true if that is an integer of at most 15 digits whose division by 10^6 gives |f|
 * again. This holds for most measured values, which have few decimals. No other decimal of that length then parses back
 * to `f`, because the division rounds as strtod() does. */
static bool as_millionths(double f, uint64_t *n)
{
    const double a = fabs(f);
    if (!(a < 1e9))
        return false;
    *n = (uint64_t)(int64_t)(a * 1e6 + 0.5);
    return (double)(int64_t)*n / 1e6 == a;
}

/* The fast path for a value with at most six decimals: appends its shortest form without an exponent. Returns false and
 * appends nothing for any other value. */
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

/* Converts `f` to the fewest digits that parse back to it. */
static void to_shortest_decimal(double f, struct decimal *d)
{
    uint64_t n;
    if (f == 0 || !as_millionths(f, &n)) {
        to_decimal(f, SHORTEST, d);
        return;
    }
    d->negative = signbit(f);
    d->n = count_digits(n);
    d->point = d->n - 6;
    put_digits(d->digits, n, d->n);
    trim_zeros(d);
}

/* Appends the digits without a sign and without an exponent, as in "0.00125". */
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

/* Appends the number without a sign in scientific notation, with `digits` significant digits, the letter `e`, and an
 * exponent of at least `exponent_width` digits. */
static void add_scientific(struct kap_buf *b, const struct decimal *d, char e, int digits, int exponent_width)
{
    kap_buf_addc(b, d->digits[0]);
    if (digits > 1)
        kap_buf_addc(b, '.');
    for (int i = 1; i < digits; i++)
        kap_buf_addc(b, i < d->n ? d->digits[i] : '0');
    const int exponent = d->point - 1;
    kap_buf_addf(b, "%c%c%0*d", e, exponent < 0 ? '-' : '+', exponent_width, abs(exponent));
}

/* Appends "NaN", "+Inf" or "-Inf" and returns true if `f` is not finite. */
static bool add_non_finite(struct kap_buf *b, double f)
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
    if (add_non_finite(b, f) || add_few_decimals(b, f))
        return;
    struct decimal d;
    to_shortest_decimal(f, &d);
    if (d.negative)
        kap_buf_addc(b, '-');
    if (f != 0 && (fabs(f) < 1e-6 || fabs(f) >= 1e21))
        add_scientific(b, &d, 'e', d.n, 1);
    else
        add_plain(b, &d);
}

/* Appends `f` in Go's format 'g'. It uses an exponent below 1e-4, and from 10^`precision` on, or from 1e6 on for the
 * shortest form. `d` is scratch space. */
static void format_general(struct kap_buf *b, double f, struct decimal *d, char e, int precision)
{
    int limit = 6;
    if (precision < 0) {
        to_shortest_decimal(f, d);
    } else {
        limit = KAP_MAX(precision, 1);
        to_decimal(f, limit, d);
        trim_zeros(d);
        if (limit > d->n && d->n >= d->point)
            limit = d->n;
    }
    const int exponent = d->point - 1;
    if (d->negative)
        kap_buf_addc(b, '-');
    if (exponent < -4 || exponent >= limit)
        add_scientific(b, d, e, d->n, 2);
    else
        add_plain(b, d);
}

void kap_number_format(struct kap_buf *b, double f, char verb, int precision)
{
    if (add_non_finite(b, f))
        return;
    struct decimal d;
    switch (verb) {
    case 'e':
    case 'E':
        if (precision < 0)
            to_shortest_decimal(f, &d);
        else
            to_decimal(f, KAP_MIN(precision, 700) + 1, &d);
        if (d.negative)
            kap_buf_addc(b, '-');
        add_scientific(b, &d, verb, precision < 0 ? d.n : precision + 1, 2);
        return;
    case 'f':
    case 'F':
        if (precision >= 0) {
            kap_buf_addf(b, "%.*f", KAP_MIN(precision, 700), f);
            return;
        }
        if (add_few_decimals(b, f))
            return;
        to_shortest_decimal(f, &d);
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

bool kap_number_parse(const char *p, size_t n, double *ret)
{
    const size_t sign = n > 0 && (*p == '-' || *p == '+');
    double value;
    /* Reject "inf", "nan" and a second sign, which kap_read_double() would accept. */
    if (n == sign || (p[sign] != '.' && (p[sign] < '0' || p[sign] > '9')))
        return false;
    if (!kap_read_double(p + sign, p + n, &value))
        return false;
    *ret = *p == '-' ? -value : value;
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
