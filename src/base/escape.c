#include "base/escape.h"
#include "base/mem.h"

size_t kap_escape(struct kap_buf *b, struct kap_str s, const struct kap_escapes *how)
{
    enum { PIECE = 128, BLOCK = 16, EACH = sizeof how->texts[0] };
    size_t i = 0;
    bool stop = false;
    while (i < s.n && !stop) {
        const size_t end = KAP_MIN(s.n, i + PIECE);
        char piece[PIECE * EACH + 2 * BLOCK], *to = piece;
        while (i < end) {
            if (s.n - i >= BLOCK) {
                const size_t n = kap_copy_common(to, s.p + i);
                to += n;
                i += n;
                if (n == BLOCK)
                    continue;
            }
            const unsigned char c = (unsigned char)s.p[i];
            const unsigned kind = how->kind[c];
            stop = kind == KAP_ESCAPE_STOP;
            if (stop)
                break;
            memcpy(to, &how->texts[kind], EACH);
            *to = kind ? *to : (char)c;
            to += how->texts[kind].n;
            i++;
        }
        kap_buf_addn(b, piece, (size_t)(to - piece));
    }
    return i;
}
