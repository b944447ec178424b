/* Fast parsing of the numbers in InfluxDB line protocol. Only line_fast_path.c and tests include it. A function here
 * gives up on any unusual spelling, which is then left to more general code.
 *
 * The portable functions handle eight characters at once in a 64-bit word. After an XOR of each byte with '0', exactly
 * the digits are below 10. For the conversion of such a word into a number, see D. Lemire, "Quickly parsing eight
 * digits" (2018). Big-endian machines examine one character at a time. On x86-64, further functions use AVX2 to handle
 * 16 or 64 characters at once. They describe sets of characters by bit masks, in which bit i stands for p[i]. */
#ifndef KAP_BASE_DATA_LINE_NUMBER_H
#define KAP_BASE_DATA_LINE_NUMBER_H

#include "base/numbers/number.h"
#include "base/data/value.h"

#include <string.h>
#ifdef __x86_64__
#include <immintrin.h>
/* Defined if the AVX2 functions are compiled in. */
#define KAP_LINE_VECTORS 1
#endif

/* A word that has `byte` in each of its eight bytes. */
#define KAP_EIGHT(byte) (UINT64_C(0x0101010101010101) * (byte))

/* The powers of ten that a double represents exactly. */
static const double kap_exact_power[] = { 1e0,  1e1,  1e2,  1e3,  1e4,  1e5,  1e6,  1e7,  1e8,  1e9,  1e10, 1e11,
                                          1e12, 1e13, 1e14, 1e15, 1e16, 1e17, 1e18, 1e19, 1e20, 1e21, 1e22 };

/* Returns whether `p` is at the end of the text. In this function and the next two, `end` is that end. It is NULL if
 * the caller knows that a newline and enough further bytes follow, and the compiler then removes the check. */
static inline __attribute__((always_inline)) bool kap_at_end(const char *p, const char *end)
{
    return end && p == end;
}
/* Returns whether at least `n` bytes are readable at `p`. */
static inline __attribute__((always_inline)) bool kap_has_bytes(const char *p, const char *end, ptrdiff_t n)
{
    return !end || end - p >= n;
}

/* Returns whether a field value ends at `p`: at a comma, a space, a newline or the end of the text. */
static inline bool kap_ends_value(const char *p, const char *end)
{
    return kap_at_end(p, end) || *p == ',' || *p == ' ' || *p == '\n';
}

static inline uint64_t kap_load_eight(const char *p)
{
    uint64_t word;
    memcpy(&word, p, sizeof word);
    return word;
}

/* Takes eight characters that were XORed with '0'. Returns 0 if all are digits. Otherwise the lowest set bit of the
 * result lies in the first byte that is not a digit. */
static inline uint64_t kap_find_non_digits(uint64_t word)
{
    return ((word + KAP_EIGHT(0x06)) | word) & KAP_EIGHT(0xf0);
}

/* Converts eight digit values (0 to 9) into a number. The lowest byte has the most significant digit. */
static inline uint64_t kap_convert_eight_digits(uint64_t word)
{
    word = word * 2561 >> 8;
    word = (word & UINT64_C(0x00ff00ff00ff00ff)) * 6553601 >> 16;
    return (word & UINT64_C(0x0000ffff0000ffff)) * UINT64_C(42949672960001) >> 32;
}

/* Appends the digits at `p` to the decimal number *m, and returns the address after them. *m may overflow after 19
 * digits. */
static inline const char *kap_line_parse_digits(const char *p, const char *end, uint64_t *m)
{
#if __BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__
    static const uint32_t power[] = { 1, 10, 100, 1000, 10000, 100000, 1000000, 10000000 };
    while (end - p >= 8) {
        const uint64_t word = kap_load_eight(p) ^ KAP_EIGHT('0'), other = kap_find_non_digits(word);
        if (other) {
            const unsigned n = (unsigned)__builtin_ctzll(other) / 8;
            if (n)
                *m = *m * power[n] + kap_convert_eight_digits(word << (64 - 8 * n)); /* The shift adds leading zeros. */
            return p + n;
        }
        *m = *m * 100000000 + kap_convert_eight_digits(word);
        p += 8;
    }
#endif
    for (; p < end && (unsigned char)(*p - '0') < 10; p++)
        *m = *m * 10 + (unsigned char)(*p - '0');
    return p;
}

/* These two setters assign member by member. Assigning a whole struct would copy it through the stack and stall the
 * processor. */
static inline void kap_value_put_f(struct kap_value *to, double f)
{
    to->type = KAP_FLOAT;
    to->f = f;
}
static inline void kap_value_put_i(struct kap_value *to, int64_t i)
{
    to->type = KAP_INT;
    to->i = i;
}

/* Parses the most common numbers: no sign, up to seven digits, and an optional decimal point or suffix i. Ten
 * characters must be readable at `p`. Returns the address after the parsed characters, or NULL if the text has another
 * form. The caller must check that the value ends there, because a longer number is parsed only in part. */
static inline __attribute__((always_inline)) const char *kap_line_parse_short_number(const char *p,
                                                                                     struct kap_value *ret)
{
#if __BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__
    uint64_t word = kap_load_eight(p) ^ KAP_EIGHT('0');
    const uint64_t other = kap_find_non_digits(word);
    if (!other)
        return NULL;
    const unsigned leading_bits = (unsigned)__builtin_ctzll(other) & ~7u; /* 8 times the number of leading digits. */
    p += leading_bits / 8;
    if (*p == '.') { /* Remove the point by moving the later digits up by one byte. */
        const uint64_t front = (UINT64_C(1) << leading_bits) - 1;
        word = (word & front) | (word >> 8 & ~front);
        const unsigned n = (unsigned)__builtin_ctzll(kap_find_non_digits(word) | UINT64_C(0xf0) << 56) & ~7u;
        p += (n - leading_bits) / 8 + 1;
        if (n == 0)
            return NULL;
        kap_value_put_f(ret, (double)(int64_t)kap_convert_eight_digits(word << (64 - n)) /
                                 kap_exact_power[(n - leading_bits) / 8]);
        return p;
    }
    if (leading_bits == 0)
        return NULL;
    const int64_t m = (int64_t)kap_convert_eight_digits(word << (64 - leading_bits));
    if (*p == 'i') {
        kap_value_put_i(ret, m);
        return p + 1;
    }
    kap_value_put_f(ret, (double)m);
    return p;
#else
    return NULL;
#endif
}

#ifdef KAP_LINE_VECTORS
/* Declares an inline function that may only be called on a processor with AVX2. */
#define KAP_WITH_AVX2 __attribute__((target("avx2,bmi,bmi2,prfchw"), always_inline)) static inline

KAP_WITH_AVX2 __m128i kap_load_sixteen(const void *p)
{
    return _mm_loadu_si128(p);
}

/* Converts `n` digits into an integer, and skips a decimal point after the first `nleading` of them. '0' has been
 * subtracted from each character of `text`. */
KAP_WITH_AVX2 uint64_t kap_convert_digits_avx2(__m128i text, unsigned nleading, size_t n)
{
    /* Shuffle pattern that right-aligns the digits in 16 bytes. -1 yields a zero. */
    static const signed char order[32] = { -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1,
                                           0,  1,  2,  3,  4,  5,  6,  7,  8,  9,  10, 11, 12, 13, 14, 15 };
    __m128i from = kap_load_sixteen(order + n);
    from = _mm_sub_epi8(from, _mm_cmpgt_epi8(from, _mm_set1_epi8((char)(nleading - 1)))); /* Skip the point. */
    const __m128i digits = _mm_shuffle_epi8(text, from);
    const __m128i twos = _mm_maddubs_epi16(digits, _mm_set1_epi16(1 << 8 | 10));
    const __m128i fours = _mm_madd_epi16(twos, _mm_set1_epi32(1 << 16 | 100));
    const __m128i eights = _mm_madd_epi16(_mm_packus_epi32(fours, fours), _mm_set1_epi32(1 << 16 | 10000));
    const uint64_t both = (uint64_t)_mm_cvtsi128_si64(eights);
    return (both & UINT32_MAX) * 100000000 + (both >> 32);
}

/* Parses the number from `p` to `end` if it has no sign and at most 15 characters. 16 characters must be readable at
 * `p`. Returns KAP_FLOAT or KAP_INT, or KAP_MISSING if the text has another form. If `wanted` is false, the number is
 * only checked and *ret is not set. */
KAP_WITH_AVX2 enum kap_type kap_line_parse_number_avx2(const char *p, const char *end, bool wanted, union kap_cell *ret)
{
    const size_t n = (size_t)(end - p);
    const __m128i text = _mm_sub_epi8(kap_load_sixteen(p), _mm_set1_epi8('0'));
    const __m128i is_other = _mm_adds_epu8(text, _mm_set1_epi8(128 - 10)); /* Non-digits get the top bit set. */
    const unsigned other = _bzhi_u32((unsigned)_mm_movemask_epi8(is_other), (unsigned)n);
    const size_t ndigits = n - (other != 0);
    if (n > 15 || ndigits == 0 || (other & (other - 1)) != 0)
        return KAP_MISSING;
    const unsigned nleading = _tzcnt_u32(other | 1U << n); /* Number of digits before the first other character. */
    const bool is_float = (other == 0) | (p[nleading] == '.');
    if (!is_float && (p[nleading] != 'i' || nleading != ndigits))
        return KAP_MISSING;
    if (wanted && is_float)
        ret->f = (double)(int64_t)kap_convert_digits_avx2(text, nleading, ndigits) /
                 kap_exact_power[ndigits - nleading];
    else if (wanted)
        ret->i = (int64_t)kap_convert_digits_avx2(text, nleading, ndigits);
    return is_float ? KAP_FLOAT : KAP_INT;
}

/* Returns a mask of the next 64 characters whose code is at most that of ','. These include all that can end a value
 * (comma, space and newline), and a few others. */
KAP_WITH_AVX2 uint64_t kap_line_find_ends(const char *p)
{
    const __m256i most = _mm256_set1_epi8(',');
    const __m256i a = _mm256_loadu_si256((const __m256i *)(const void *)p);
    const __m256i b = _mm256_loadu_si256((const __m256i *)(const void *)(p + 32));
    const uint32_t low = (uint32_t)_mm256_movemask_epi8(_mm256_cmpeq_epi8(_mm256_min_epu8(a, most), a));
    const uint32_t high = (uint32_t)_mm256_movemask_epi8(_mm256_cmpeq_epi8(_mm256_min_epu8(b, most), b));
    return (uint64_t)high << 32 | low;
}

/* Returns a mask of the next 64 characters that lie in the range from `least` to `most`. */
KAP_WITH_AVX2 uint64_t kap_line_find_range(const char *p, char least, char most)
{
    uint64_t mask = 0;
    for (int half = 0; half < 2; half++) {
        const __m256i v = _mm256_loadu_si256((const __m256i *)(const void *)p + half);
        const __m256i above = _mm256_sub_epi8(v, _mm256_set1_epi8(least));
        const __m256i is_in = least == most
                                  ? _mm256_cmpeq_epi8(v, _mm256_set1_epi8(least))
                                  : _mm256_cmpeq_epi8(_mm256_min_epu8(above, _mm256_set1_epi8((char)(most - least))),
                                                      above);
        mask |= (uint64_t)(uint32_t)_mm256_movemask_epi8(is_in) << 32 * half;
    }
    return mask;
}

/* Returns whether the mask has 20 consecutive bits set. An integer that is shorter, with its suffix i, cannot be out of
 * range. */
static inline bool kap_line_has_long_value(uint64_t values)
{
    values &= values >> 1;
    values &= values >> 2;
    values &= values >> 4;
    values &= values >> 8;
    return (values & values >> 4) != 0;
}

/* Returns whether the first `stop` characters consist only of plain fields: the key is not empty and has no escapes,
 * and the value is digits, with either one decimal point after the first digit or the suffix i, or neither. `ends` has
 * a bit for the character after each field.
 *
 * The subtraction `ends - starts` sets the bits of all values. If a field has no '=' or several, the result includes
 * the field's end or an '=', and the check fails because no number contains these. */
KAP_WITH_AVX2 bool kap_line_are_plain_fields(const char *p, uint64_t ends, unsigned stop)
{
    const uint64_t equals = _bzhi_u64(kap_line_find_range(p, '=', '='), stop), starts = equals << 1;
    const uint64_t bad_keys = _bzhi_u64(kap_line_find_range(p, '\\', '\\'), stop) | (equals & (ends << 1 | 1));
    const uint64_t values = ends - starts, digits = values & kap_line_find_range(p, '0', '9'), others = values ^ digits;
    const uint64_t allowed = kap_line_find_range(p, '.', '.') | (kap_line_find_range(p, 'i', 'i') & ends >> 1);
    /* In `digits + starts`, the carry stops at the first character of each value that is not a digit. */
    return (bad_keys | (starts & ~digits) | (others & ~((digits + starts) & allowed))) == 0 &&
           !kap_line_has_long_value(values);
}
#endif

/* Computes the double that is nearest to m / 10^`places`, for m > 0 and at most 19 places. Returns false in the few
 * cases that it cannot decide. The product with a truncated reciprocal bounds the quotient from both sides, and if both
 * bounds round to the same double, so does the quotient. */
static inline bool kap_divide_by_power_of_ten(uint64_t m, size_t places, double *ret)
{
#ifdef __SIZEOF_INT128__
    /* 10^-(i + 1) is slightly more than factor / 2^shift. */
    static const struct {
        uint64_t factor;
        int shift;
    } reciprocals[] = {
        { 0xcccccccccccccccc, 67 },  { 0xa3d70a3d70a3d70a, 70 },  { 0x83126e978d4fdf3b, 73 },
        { 0xd1b71758e219652b, 77 },  { 0xa7c5ac471b478423, 80 },  { 0x8637bd05af6c69b5, 83 },
        { 0xd6bf94d5e57a42bc, 87 },  { 0xabcc77118461cefc, 90 },  { 0x89705f4136b4a597, 93 },
        { 0xdbe6fecebdedd5be, 97 },  { 0xafebff0bcb24aafe, 100 }, { 0x8cbccc096f5088cb, 103 },
        { 0xe12e13424bb40e13, 107 }, { 0xb424dc35095cd80f, 110 }, { 0x901d7cf73ab0acd9, 113 },
        { 0xe69594bec44de15b, 117 }, { 0xb877aa3236a4b449, 120 }, { 0x9392ee8e921d5d07, 123 },
        { 0xec1e4a7db69561a5, 127 },
    };
    if (places == 0)
        return false;
    const int zeros = __builtin_clzll(m);
    const int64_t low = (int64_t)((__uint128_t)(m << zeros) * reciprocals[places - 1].factor >> 65);
    const uint64_t scale_bits = (uint64_t)(1023 + 65 - zeros - reciprocals[places - 1].shift) << 52;
    double scale;
    memcpy(&scale, &scale_bits, sizeof scale);
    *ret = (double)low * scale;
    return (double)low == (double)(low + 2);
#else
    return false;
#endif
}

/* Parses a number without an exponent and with at most 19 digits: [-]digits[.digits], [-]digits with the suffix i, or
 * digits with the suffix u. The value must end after it. Returns the address after the number, or NULL if the text has
 * another form.
 *
 * Dividing two exactly represented doubles gives a correctly rounded result (W. Clinger, "How to read floating point
 * numbers accurately", 1990). */
static inline const char *kap_line_parse_number(const char *p, const char *end, struct kap_value *ret)
{
    const char *start = p;
    const bool negative = *p == '-';
    p += negative;
    uint64_t m = 0;
    const char *first = p;
    p = kap_line_parse_digits(p, end, &m);
    ptrdiff_t n = p - first, fraction = 0;
    if (p < end && (*p == 'i' || (*p == 'u' && !negative))) {
        if (n == 0 || n > 18 || !kap_ends_value(p + 1, end))
            return NULL;
        kap_value_put_i(ret, negative ? -(int64_t)m : (int64_t)m);
        return p + 1;
    }
    if (p < end && *p == '.') {
        first = ++p;
        p = kap_line_parse_digits(p, end, &m);
        fraction = p - first;
        n += fraction;
    }
    if (n == 0 || n > 19 || !kap_ends_value(p, end))
        return NULL;
    double f;
    if (m <= UINT64_C(1) << 53)
        f = negative ? -((double)m / kap_exact_power[fraction]) : (double)m / kap_exact_power[fraction];
    else if (kap_divide_by_power_of_ten(m, (size_t)fraction, &f))
        f = negative ? -f : f;
    else if (!kap_number_parse(start, (size_t)(p - start), &f))
        return NULL;
    kap_value_put_f(ret, f);
    return p;
}

#endif
