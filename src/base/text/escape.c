/* Implements kap_escape() of base/text/escape.h. The input is escaped in pieces of about 128 bytes into a stack buffer
 * that is large enough for the worst case, so the inner loop needs no bounds checks. Runs of bytes that are never
 * replaced are copied in blocks of 16. */
#include "base/memory/mem.h"
#include "base/text/escape.h"

size_t kap_escape(struct kap_buf *b, struct kap_str s, const struct kap_escapes *how)
{
    enum { PIECE_BYTES = 128, BLOCK_BYTES = 16, ENTRY_BYTES = sizeof how->texts[0] };
    size_t i = 0;
    bool stop = false;
    while (i < s.n && !stop) {
        const size_t end = KAP_MIN(s.n, i + PIECE_BYTES);
        char piece[PIECE_BYTES * ENTRY_BYTES + 2 * BLOCK_BYTES], *to = piece;
        while (i < end) {
            if (s.n - i >= BLOCK_BYTES) {
                const size_t n = kap_copy_common(to, s.p + i);
                to += n;
                i += n;
                if (n == BLOCK_BYTES)
                    continue;
            }
            const unsigned char c = (unsigned char)s.p[i];
            const unsigned kind = how->kind[c];
            stop = kind == KAP_ESCAPE_STOP;
            if (stop)
                break;
            memcpy(to, &how->texts[kind], ENTRY_BYTES);
            *to = kind ? *to : (char)c;
            to += how->texts[kind].n;
            i++;
        }
        kap_buf_addn(b, piece, (size_t)(to - piece));
    }
    return i;
}
