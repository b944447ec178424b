/* Implements base/text/printable.h, which makes untrusted text safe for terminals. It first repairs invalid UTF-8, and
 * then escapes the C0 and C1 control characters. */
#include "base/text/printable.h"

#include "base/text/text.h"

void kap_add_printable(struct kap_buf *out, struct kap_str text)
{
    KAP_AUTO_BUF struct kap_buf valid = { 0 };
    uint32_t rune;
    kap_text_add_valid(&valid, text);
    for (size_t i = 0, n; i < valid.n; i += n) {
        n = kap_utf8_decode(valid.p + i, valid.n - i, &rune);
        if (rune == '\n' || rune == '\r' || rune == '\t')
            kap_buf_adds(out, rune == '\n' ? "\\n" : rune == '\r' ? "\\r" : "\\t");
        else if (rune < 0x20 || (rune >= 0x7f && rune < 0xa0))
            kap_buf_addf(out, "\\x%02x", (unsigned)rune);
        else
            kap_buf_addn(out, valid.p + i, n);
    }
}
