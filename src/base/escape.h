/* Copies text and writes some of its bytes in another way, as JSON and HTML want it.
 * Ownership: tables are constants. Threads: none of its own. */
#ifndef KAP_BASE_ESCAPE_H
#define KAP_BASE_ESCAPE_H

#include "base/buf.h"

#ifdef __SSE2__
#include <emmintrin.h>
#endif

enum { KAP_ESCAPE_TEXT = 15, KAP_ESCAPE_STOP = 255 };
/* Only bytes below ',' but the space, '<', '>', '\\' and those of UTF-8 may be replaced: all others are copied in blocks. */
struct kap_escapes {
    /* Of each byte. 0: as it is; KAP_ESCAPE_STOP: the caller's to write; else the place of its text. */
    uint8_t kind[256];
    struct {
        char text[KAP_ESCAPE_TEXT];
        uint8_t n;
    } texts[16]; /* the first stands for bytes that stay as they are: its n is 1 */
};

#ifdef __SSE2__
/* Those of 16 bytes that a table may replace, as bits. */
static inline unsigned kap_find_special_bytes(__m128i v)
{
    const __m128i low = _mm_cmplt_epi8(v, _mm_set1_epi8(',')); /* signed: UTF-8 as well */
    const __m128i space = _mm_cmpeq_epi8(v, _mm_set1_epi8(' '));
    const __m128i angle = _mm_cmpeq_epi8(_mm_and_si128(v, _mm_set1_epi8((char)0xfd)), _mm_set1_epi8('<'));
    const __m128i backslash = _mm_cmpeq_epi8(v, _mm_set1_epi8('\\'));
    return (unsigned)_mm_movemask_epi8(_mm_or_si128(_mm_andnot_si128(space, low), _mm_or_si128(angle, backslash)));
}

/* Copies 16 bytes; returns how many of the first are common ones, which no table replaces. */
static inline size_t kap_copy_common(char *to, const char *from)
{
    const __m128i v = _mm_loadu_si128((const void *)from);
    _mm_storeu_si128((void *)to, v);
    const unsigned special = kap_find_special_bytes(v);
    return special ? (size_t)__builtin_ctz(special) : 16;
}

/* False: there are others. What is copied twice, where two blocks overlap, does no harm. */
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

/* Copies s as it is, for which there is room; false: some of it has to be replaced. For short texts, where mostly nothing has. */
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
/* Adds s with its bytes replaced, up to the first one to stop at; returns how many were taken. */
size_t kap_escape(struct kap_buf *b, struct kap_str s, const struct kap_escapes *how);

#endif
