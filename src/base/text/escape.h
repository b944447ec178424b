/* Fast, table-driven escaping of text, as needed for JSON and HTML. The caller supplies a constant table that says
 * which bytes to replace with what. The functions only touch their arguments.
 *
 * Only "special" bytes can be replaced. These are '<', '>', the backslash, bytes above 127, and bytes below ',' other
 * than the space. All other bytes are "common". Where SSE2 is available, common bytes are copied 16 at a time without
 * consulting the table. */
#ifndef KAP_BASE_ESCAPE_H
#define KAP_BASE_ESCAPE_H

#include "base/containers/buf.h"

#ifdef __SSE2__
#include <emmintrin.h>
#endif

/* The maximum length of a replacement text, and the `kind` of a byte at which kap_escape() stops. */
enum { KAP_ESCAPE_TEXT = 15, KAP_ESCAPE_STOP = 255 };
/* A table of replacements. It must only replace special bytes. */
struct kap_escapes {
    /* The action for each byte value. 0 copies the byte, and KAP_ESCAPE_STOP leaves it for the caller to write. Any
     * other value is an index into `texts`, which holds the replacements and their lengths. `texts[0]` stands for
     * copied bytes, and its `n` must be 1. */
    uint8_t kind[256];
    struct {
        char text[KAP_ESCAPE_TEXT];
        uint8_t n;
    } texts[16];
};

#ifdef __SSE2__
/* Returns a mask with one bit set for each special byte among the 16 in `v`. */
static inline unsigned kap_find_special_bytes(__m128i v)
{
    /* The comparison is signed, so it includes bytes above 127. */
    const __m128i low = _mm_cmplt_epi8(v, _mm_set1_epi8(','));
    const __m128i space = _mm_cmpeq_epi8(v, _mm_set1_epi8(' '));
    const __m128i angle = _mm_cmpeq_epi8(_mm_and_si128(v, _mm_set1_epi8((char)0xfd)), _mm_set1_epi8('<'));
    const __m128i backslash = _mm_cmpeq_epi8(v, _mm_set1_epi8('\\'));
    return (unsigned)_mm_movemask_epi8(_mm_or_si128(_mm_andnot_si128(space, low), _mm_or_si128(angle, backslash)));
}

/* Copies 16 bytes, and returns how many common bytes they begin with. */
static inline size_t kap_copy_common(char *to, const char *from)
{
    const __m128i v = _mm_loadu_si128((const void *)from);
    _mm_storeu_si128((void *)to, v);
    const unsigned special = kap_find_special_bytes(v);
    return special ? (size_t)__builtin_ctz(special) : 16;
}

/* Copies `s` to `to` and returns true if it has only common bytes. Returns false, after a possibly incomplete copy, if
 * it has a special byte or fewer than 4 bytes. The last block may overlap the previous one, which does no harm. */
static inline bool kap_copy_all_common(char *to, struct kap_str s)
{
    if (s.n >= 16) {
        const char *end = s.p + s.n - 16;
        size_t common = kap_copy_common(to + s.n - 16, end);
        for (; s.p < end && common == 16; s.p += 16, to += 16)
            common = kap_copy_common(to, s.p);
        return common == 16;
    }
    if (s.n >= 8) {
        const __m128i first = _mm_loadl_epi64((const void *)s.p), last = _mm_loadl_epi64((const void *)(s.p + s.n - 8));
        _mm_storel_epi64((void *)to, first);
        _mm_storel_epi64((void *)(to + s.n - 8), last);
        return !kap_find_special_bytes(_mm_unpacklo_epi64(first, last));
    }
    if (s.n >= 4) {
        const __m128i first = _mm_loadu_si32(s.p), last = _mm_loadu_si32(s.p + s.n - 4);
        _mm_storeu_si32(to, first);
        _mm_storeu_si32(to + s.n - 4, last);
        return !kap_find_special_bytes(_mm_shuffle_epi32(_mm_unpacklo_epi32(first, last), _MM_SHUFFLE(1, 0, 1, 0)));
    }
    return false;
}
#else
static inline size_t kap_copy_common(char *to, const char *from)
{
    return 0;
}

static inline bool kap_copy_all_common(char *to, struct kap_str s)
{
    return false;
}
#endif

/* Copies `s` unchanged to `to`, which must have space for it. Returns false if any byte has to be escaped; the caller
 * then discards the copy. This is the fast path for short texts, which mostly need no escaping. */
static inline bool kap_escape_copy(char *to, struct kap_str s, const struct kap_escapes *how)
{
    if (s.n >= 4 && kap_copy_all_common(to, s))
        return true;
    unsigned any = 0;
    for (size_t i = 0; i < s.n; i++) {
        any |= how->kind[(unsigned char)s.p[i]];
        to[i] = s.p[i];
    }
    return !any;
}
/* Appends `s` to `b` with the table's replacements, up to the first byte of the kind KAP_ESCAPE_STOP. Returns how many
 * bytes of `s` it consumed. */
size_t kap_escape(struct kap_buf *b, struct kap_str s, const struct kap_escapes *how);

#endif
