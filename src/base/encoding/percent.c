/* Implements the percent-encoding of base/encoding/percent.h. All encoders are kap_percent_encode() with different sets
 * of characters to keep. */
#include "base/encoding/percent.h"

/* Returns whether `s` has a '%' and two hexadecimal digits at index `i`. */
static bool has_escape_at(struct kap_str s, size_t i)
{
    return s.p[i] == '%' && i + 2 < s.n && kap_hex_digit(s.p[i + 1]) >= 0 && kap_hex_digit(s.p[i + 2]) >= 0;
}

static void add_escape(struct kap_buf *out, unsigned char c, unsigned flags)
{
    const char *digits = flags & KAP_PERCENT_LOWER_CASE ? "0123456789abcdef" : "0123456789ABCDEF";
    kap_buf_addn(out, (const char[]){ '%', digits[c >> 4], digits[c & 15] }, 3);
}

void kap_percent_encode_byte(struct kap_buf *out, char c)
{
    add_escape(out, (unsigned char)c, 0);
}

void kap_percent_encode(struct kap_buf *out, struct kap_str s, const char *kept, unsigned flags)
{
    for (size_t i = 0; i < s.n; i++) {
        const unsigned char c = (unsigned char)s.p[i];
        const bool is_alphanumeric = ((c | 0x20) >= 'a' && (c | 0x20) <= 'z') || (c >= '0' && c <= '9');
        if (is_alphanumeric || (c && strchr(kept, c)) || (flags & KAP_PERCENT_KEEP_UTF8 && c > 127) ||
            (flags & KAP_PERCENT_KEEP_ESCAPES && has_escape_at(s, i)))
            kap_buf_addc(out, (char)c);
        else if (flags & KAP_PERCENT_FORM && c == ' ')
            kap_buf_addc(out, '+');
        else
            add_escape(out, c, flags);
    }
}

struct kap_str kap_percent_decode(struct kap_arena *arena, struct kap_str s, unsigned flags)
{
    char *text = kap_arena_alloc(arena, s.n + 1);
    size_t n = 0;
    for (size_t i = 0; i < s.n; i++) {
        if (has_escape_at(s, i)) {
            text[n++] = (char)(kap_hex_digit(s.p[i + 1]) * 16 + kap_hex_digit(s.p[i + 2]));
            i += 2;
        } else {
            text[n++] = (char)(flags & KAP_PERCENT_FORM && s.p[i] == '+' ? ' ' : s.p[i]);
        }
    }
    return kap_strn(text, n);
}

void kap_url_escape(struct kap_buf *out, struct kap_str s)
{
    kap_percent_encode(out, s, KAP_URL_UNRESERVED, KAP_PERCENT_FORM);
}

void kap_url_escape_part(struct kap_buf *out, struct kap_str s)
{
    kap_percent_encode(out, s, KAP_URL_UNRESERVED, 0);
}

void kap_link_escape(struct kap_buf *out, struct kap_str segment)
{
    /* These segments are encoded, because they would otherwise be resolved as a relative path. */
    const bool dots = kap_str_is(segment, ".") || kap_str_is(segment, "..");
    kap_percent_encode(out, segment, dots ? "" : KAP_URL_UNRESERVED "!$&'()*+,:;=@[]", KAP_PERCENT_KEEP_UTF8);
}
