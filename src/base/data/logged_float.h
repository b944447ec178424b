/* Encodes and decodes the floats of the input log. base/data/logged.h describes the format. */
#ifndef KAP_BASE_DATA_LOGGED_FLOAT_H
#define KAP_BASE_DATA_LOGGED_FLOAT_H

#include "base/data/binary.h"

/* A first byte from this value on marks a shortened float. Among full floats, only those below -1e269 and some NaNs
 * begin so. */
enum { KAP_LOGGED_SHORT = 0xf8 };

/* Writes a float, in the shortened form if its lowest two bytes are zero. It may overwrite up to 9 bytes, even if the
 * encoding is shorter. */
static inline char *kap_logged_put_float(char *to, uint64_t bits)
{
    const uint64_t bytes = __builtin_bswap64(bits);
    unsigned n = 8;
    if ((uint16_t)bits == 0) {
        n = bits ? 8 - (unsigned)__builtin_ctzll(bits) / 8 : 0;
        *to++ = (char)(KAP_LOGGED_SHORT + n);
    } else if (__builtin_expect((uint8_t)bytes >= KAP_LOGGED_SHORT, 0)) {
        *to++ = (char)(KAP_LOGGED_SHORT + 7);
    }
    memcpy(to, &bytes, sizeof bytes);
    return to + n;
}

/* Reads a float in its full or shortened form, and returns its bits. */
static inline uint64_t kap_logged_get_float(struct kap_reader *in)
{
    size_t n = 8;
    if (in->in.n > 0 && (uint8_t)*in->in.p >= KAP_LOGGED_SHORT)
        n = (size_t)kap_get_byte(in, "value") - KAP_LOGGED_SHORT;
    if (n >= 7)
        return __builtin_bswap64(kap_get_le64(in, "value"));
    uint64_t bits = 0;
    for (size_t i = 0; i < n; i++)
        bits |= (uint64_t)kap_get_byte(in, "value") << (56 - 8 * i);
    return bits;
}

#endif
