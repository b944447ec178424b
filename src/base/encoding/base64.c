/* Implements base/encoding/base64.h. The standard and the URL-safe variant share one encoder and one decoder, which
 * take the alphabet as an argument. */
#include "base/encoding/base64.h"

#define COMMON_DIGITS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"

static const char standard_digits[] = COMMON_DIGITS "+/", url_digits[] = COMMON_DIGITS "-_";

/* Appends the encoding of `s` in the 64-character alphabet `digits`, without padding. */
static void encode(struct kap_buf *out, struct kap_str s, const char *digits)
{
    const unsigned char *p = (const unsigned char *)s.p;
    for (size_t i = 0; i < s.n; i += 3) {
        const uint32_t three = (uint32_t)p[i] << 16 | (i + 1 < s.n ? (uint32_t)p[i + 1] << 8 : 0) |
                               (i + 2 < s.n ? (uint32_t)p[i + 2] : 0);
        for (size_t k = 0; k < 4 && i + k <= s.n; k++)
            kap_buf_addc(out, digits[three >> (18 - 6 * k) & 63]);
    }
}

/* Appends the bytes that an unpadded text encodes. Returns false for a character outside `digits` or an impossible
 * length. */
static bool decode(struct kap_buf *out, struct kap_str text, const char *digits)
{
    uint32_t bits = 0;
    for (size_t i = 0; i < text.n; i++) {
        const char *digit = memchr(digits, text.p[i], 64);
        if (!digit)
            return false;
        bits = bits << 6 | (uint32_t)(digit - digits);
        if (i % 4) /* In each group of four digits, every digit but the first completes a byte. */
            kap_buf_addc(out, (char)(bits >> (6 - 2 * (i % 4)) & 0xff));
    }
    return text.n % 4 != 1;
}

void kap_base64_pad(struct kap_buf *out, size_t bytes)
{
    for (; bytes % 3; bytes++)
        kap_buf_addc(out, '=');
}

void kap_base64(struct kap_buf *out, struct kap_str s)
{
    encode(out, s, standard_digits);
    kap_base64_pad(out, s.n);
}

bool kap_base64_decode(struct kap_buf *out, struct kap_str text)
{
    const size_t padding = kap_str_has_suffix(text, KAP_STR("==")) ? 2 : kap_str_has_suffix(text, KAP_STR("="));
    return text.n % 4 == 0 && decode(out, kap_strn(text.p, text.n - padding), standard_digits);
}

void kap_base64url(struct kap_buf *out, struct kap_str s)
{
    encode(out, s, url_digits);
}

bool kap_base64url_decode(struct kap_buf *out, struct kap_str text)
{
    return decode(out, text, url_digits);
}
