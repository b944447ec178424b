/* Encodes and decodes the numbers by which a point of the input log differs from its baseline. base/data/logged.h
 * describes the format. */
#ifndef KAP_BASE_DATA_LOGGED_CHANGE_H
#define KAP_BASE_DATA_LOGGED_CHANGE_H

#include "base/data/logged_float.h"

/* --- Floats --- */

/* The first byte of a changed float is below KAP_LOGGED_WIDE if the float has 7 bytes, and below KAP_LOGGED_WIDE_END if
 * it has 8. In the latter, the low 4 bits are the float's high bits of the exponent, from KAP_LOGGED_LEAST_WIDE on. */
enum { KAP_LOGGED_WIDE = 0xd0, KAP_LOGGED_WIDE_END = 0xf0, KAP_LOGGED_LEAST_WIDE = 0x38 };
/* The bits of 1/64, which is the least float that has 7 bytes. */
#define KAP_LOGGED_LEAST_NARROW UINT64_C(0x3f90000000000000)

/* Writes a changed float. It may overwrite up to 9 bytes, even if the encoding is shorter. */
static inline char *kap_logged_put_changed_float(char *to, uint64_t bits)
{
    if ((uint16_t)bits == 0)
        return kap_logged_put_float(to, bits);
    const uint64_t narrow = bits - KAP_LOGGED_LEAST_NARROW;
    if (narrow < (uint64_t)KAP_LOGGED_WIDE << 48) {
        memcpy(to, &(uint64_t){ __builtin_bswap64(narrow << 8) }, sizeof bits);
        return to + 7;
    }
    const uint64_t exponent = (bits >> 56 & 0x7f) - KAP_LOGGED_LEAST_WIDE;
    if (exponent < 16)
        bits = (KAP_LOGGED_WIDE + (bits >> 63 << 4) + exponent) << 56 | bits << 8 >> 8;
    else
        *to++ = (char)(KAP_LOGGED_SHORT + 7);
    memcpy(to, &(uint64_t){ __builtin_bswap64(bits) }, sizeof bits);
    return to + sizeof bits;
}

/* Reads a changed float, and returns its bits. */
static inline uint64_t kap_logged_get_changed_float(struct kap_reader *in)
{
    const uint64_t first = in->in.n >= 7 ? (uint8_t)*in->in.p : KAP_LOGGED_SHORT;
    if (first < KAP_LOGGED_WIDE) {
        const uint64_t high = __builtin_bswap32(kap_le32_at(in->in.p)),
                       low = __builtin_bswap32(kap_le32_at(in->in.p + 3));
        in->in = kap_strn(in->in.p + 7, in->in.n - 7);
        return (high << 24 | low) + KAP_LOGGED_LEAST_NARROW;
    }
    const uint64_t bits = kap_logged_get_float(in);
    if (first >= KAP_LOGGED_WIDE_END)
        return bits;
    return (first - KAP_LOGGED_WIDE) >> 4 << 63 | (KAP_LOGGED_LEAST_WIDE + first % 16) << 56 | bits << 8 >> 8;
}

/* --- Integers --- */

/* Sizes of memory and disks are multiples of this. */
enum { KAP_LOGGED_PAGE_BYTES = 4096 };

/* Writes the difference between an integer and its baseline, which is not 0. It takes up to KAP_U64_BYTES + 1 bytes. */
static inline char *kap_logged_put_difference(char *to, uint64_t baseline, int64_t difference)
{
    int64_t code = difference;
    if (baseline % KAP_LOGGED_PAGE_BYTES == 0) {
        if (difference % KAP_LOGGED_PAGE_BYTES == 0) {
            code = difference / KAP_LOGGED_PAGE_BYTES * 2 + 1;
        } else if (__builtin_mul_overflow(difference, 2, &code)) {
            *to++ = 0;
            code = difference;
        }
    }
    return kap_put_i64(to, code);
}

/* Returns the difference for `code`, the signed varint that the caller has just read from `in`. */
static inline uint64_t kap_logged_get_difference(struct kap_reader *in, uint64_t baseline, int64_t code)
{
    if (baseline % KAP_LOGGED_PAGE_BYTES)
        return (uint64_t)code;
    if (code == 0)
        return (uint64_t)kap_get_i64(in, "value");
    return code % 2 ? ((uint64_t)code - 1) * (KAP_LOGGED_PAGE_BYTES / 2) : (uint64_t)(code / 2);
}

#endif
