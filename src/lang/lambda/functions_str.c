/* The string functions of lambda expressions, such as strContains() and strReplace(). They are listed in the table in
 * functions.c, and behave like those of Go's package strings. Positions are byte offsets. A "rune" is a Unicode code
 * point, and a `set` is a string that is used as a set of runes. A byte that is not valid UTF-8 counts as one rune,
 * U+FFFD.
 *
 * functions_str.h declares them with KAP_STRING_FN(name), which stands for the function kap_fn_NAME. It computes `*ret`
 * from `args`, or sets `err` and returns false. New strings are allocated in the scratch arena of the evaluation
 * `r`. */
#include "lang/lambda/functions_str.h"
#include "base/containers/buf.h"
#include "base/memory/mem.h"
#include "lang/lambda/internal.h"
#include <locale.h>
#include <pthread.h>
#include <wctype.h>

#define RUNE_ERROR 0xfffd
/* Maximum size of the result of a replacement, which can be many times that of its input. */
#define MAX_RESULT_BYTES ((size_t)16 * 1024 * 1024)

/* Decodes the first rune of the `n` bytes at `p` into `ret`, and returns its length in bytes. */
static size_t rune_at(const char *p, size_t n, uint32_t *ret)
{
    const size_t width = kap_utf8_decode(p, n, ret);
    if (width)
        return width;
    *ret = RUNE_ERROR;
    return 1;
}

/* Decodes the rune that ends just before the offset `end`, which must be positive, and returns its length in bytes. */
static size_t rune_before(struct kap_str s, size_t end, uint32_t *ret)
{
    for (size_t width = 1; width <= 4 && width <= end; width++)
        if (kap_utf8_decode(s.p + end - width, width, ret) == width)
            return width;
    *ret = RUNE_ERROR;
    return 1;
}

static bool in_set(struct kap_str set, uint32_t rune)
{
    uint32_t other;
    for (size_t i = 0; i < set.n;) {
        i += rune_at(set.p + i, set.n - i, &other);
        if (other == rune)
            return true;
    }
    return false;
}

/* Returns the offset of the first `part` in `s` at or after `from`, or -1. */
static int64_t index_of(struct kap_str s, struct kap_str part, size_t from)
{
    if (part.n == 0)
        return (int64_t)from;
    const char *p = s.n > from ? memmem(s.p + from, s.n - from, part.p, part.n) : NULL;
    return p ? p - s.p : -1;
}

static int64_t last_index_of(struct kap_str s, struct kap_str part)
{
    if (part.n > s.n)
        return -1;
    for (size_t i = s.n - part.n + 1; i-- > 0;)
        if (part.n == 0 || memcmp(s.p + i, part.p, part.n) == 0)
            return (int64_t)i;
    return -1;
}

/* Returns the offset of the first rune of `s` that is in `set`, or -1. */
static int64_t index_any(struct kap_str s, struct kap_str set)
{
    uint32_t rune;
    size_t width;
    for (size_t i = 0; i < s.n; i += width) {
        width = rune_at(s.p + i, s.n - i, &rune);
        if (in_set(set, rune))
            return (int64_t)i;
    }
    return -1;
}

static int64_t last_index_any(struct kap_str s, struct kap_str set)
{
    uint32_t rune;
    for (size_t end = s.n; end > 0;) {
        end -= rune_before(s, end, &rune);
        if (in_set(set, rune))
            return (int64_t)end;
    }
    return -1;
}

static int64_t count_runes(struct kap_str s)
{
    int64_t n = 0;
    uint32_t rune;
    for (size_t i = 0; i < s.n; n++)
        i += rune_at(s.p + i, s.n - i, &rune);
    return n;
}

/* Counts the non-overlapping occurrences of `part`. An empty one occurs before each rune and at the end. */
static int64_t count_parts(struct kap_str s, struct kap_str part)
{
    if (part.n == 0)
        return count_runes(s) + 1;
    int64_t n = 0;
    for (int64_t i = 0; (i = index_of(s, part, (size_t)i)) >= 0; i += (int64_t)part.n)
        n++;
    return n;
}

static struct kap_str trim_left(struct kap_str s, struct kap_str set)
{
    uint32_t rune;
    while (s.n) {
        const size_t width = rune_at(s.p, s.n, &rune);
        if (!in_set(set, rune))
            break;
        s = kap_strn(s.p + width, s.n - width);
    }
    return s;
}

static struct kap_str trim_right(struct kap_str s, struct kap_str set)
{
    uint32_t rune;
    while (s.n) {
        const size_t width = rune_before(s, s.n, &rune);
        if (!in_set(set, rune))
            break;
        s.n -= width;
    }
    return s;
}

/* --- Upper and lower case --- */

static locale_t unicode;

/* Opens a locale with Unicode's case rules, independent of the environment. If the system has none, only ASCII letters
 * change case. */
static void open_unicode(void)
{
    unicode = newlocale(LC_CTYPE_MASK, "C.UTF-8", (locale_t)0);
    if (!unicode)
        unicode = newlocale(LC_CTYPE_MASK, "C", (locale_t)0);
}

static locale_t unicode_locale(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, open_unicode);
    return unicode;
}

static uint32_t change_case(uint32_t rune, bool upper)
{
    if (rune < 0x80) {
        const bool has_other_case = upper ? rune >= 'a' && rune <= 'z' : rune >= 'A' && rune <= 'Z';
        return has_other_case ? rune ^ 0x20 : rune;
    }
    return (uint32_t)(upper ? towupper_l(rune, unicode_locale()) : towlower_l(rune, unicode_locale()));
}

/* Returns `s` in upper or lower case, allocated in the evaluation's scratch arena. */
static struct kap_str convert_case(struct kap_run *r, struct kap_str s, bool upper)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    uint32_t rune;
    char text[4];
    for (size_t i = 0; i < s.n;) {
        i += rune_at(s.p + i, s.n - i, &rune);
        kap_buf_addn(&b, text, kap_utf8_encode(change_case(rune, upper), text));
    }
    return kap_arena_str(r->env->scratch, kap_buf_str(&b));
}

/* --- The exported functions --- */

/* Defines a function that cannot fail, and whose result is the expression `value`. */
#define DEFINE(name, value) \
    KAP_STRING_FN(name) \
    { \
        *ret = (value); \
        return true; \
    }

/* A and B are the first and second argument, as strings. */
#define A args[0].s
#define B args[1].s

DEFINE(str_contains, kap_value_b(index_of(A, B, 0) >= 0))
DEFINE(str_contains_any, kap_value_b(index_any(A, B) >= 0))
DEFINE(str_count, kap_value_i(count_parts(A, B)))
DEFINE(str_has_prefix, kap_value_b(kap_str_has_prefix(A, B)))
DEFINE(str_has_suffix, kap_value_b(kap_str_has_suffix(A, B)))
DEFINE(str_index, kap_value_i(index_of(A, B, 0)))
DEFINE(str_index_any, kap_value_i(index_any(A, B)))
DEFINE(str_last_index, kap_value_i(last_index_of(A, B)))
DEFINE(str_last_index_any, kap_value_i(last_index_any(A, B)))
DEFINE(str_length, kap_value_i((int64_t)A.n))
DEFINE(str_to_lower, kap_value_s(convert_case(r, A, false)))
DEFINE(str_to_upper, kap_value_s(convert_case(r, A, true)))
DEFINE(str_trim, kap_value_s(trim_right(trim_left(A, B), B)))
DEFINE(str_trim_left, kap_value_s(trim_left(A, B)))
DEFINE(str_trim_right, kap_value_s(trim_right(A, B)))
DEFINE(str_trim_prefix, kap_value_s(kap_str_has_prefix(A, B) ? kap_strn(A.p + B.n, A.n - B.n) : A))
DEFINE(str_trim_suffix, kap_value_s(kap_str_has_suffix(A, B) ? kap_strn(A.p, A.n - B.n) : A))

KAP_STRING_FN(str_trim_space)
{
    const struct kap_str spaces = KAP_STR("\t\n\v\f\r \xc2\x85\xc2\xa0\u1680\u2000\u2001\u2002\u2003\u2004\u2005\u2006"
                                          "\u2007\u2008\u2009\u200a\u2028\u2029\u202f\u205f\u3000");
    *ret = kap_value_s(trim_right(trim_left(A, spaces), spaces));
    return true;
}

KAP_STRING_FN(str_substring)
{
    const int64_t start = args[1].i, stop = args[2].i;
    if (start < 0 || stop < 0) {
        kap_fail(err, KAP_EINVAL, "found negative index for strSubstring: %lld", (long long)(start < 0 ? start : stop));
        return false;
    }
    if (start > stop) {
        kap_fail(err, KAP_EINVAL, "runtime error: slice bounds out of range [%lld:%lld]", (long long)start,
                 (long long)stop);
        return false;
    }
    const size_t from = KAP_MIN((size_t)start, A.n), to = KAP_MIN((size_t)stop, A.n);
    *ret = kap_value_s(from < to ? kap_strn(A.p + from, to - from) : KAP_STR(""));
    return true;
}

/* Appends `s` with the first `times` occurrences of `part` replaced by `with`. There must be that many. An empty `part`
 * occurs before each rune and at the end. */
static void replace_parts(struct kap_buf *b, struct kap_str s, struct kap_str part, struct kap_str with, int64_t times)
{
    size_t from = 0;
    for (int64_t i = 0; i < times; i++) {
        size_t at;
        if (part.n == 0) {
            uint32_t rune;
            at = from + (i > 0 ? rune_at(s.p + from, s.n - from, &rune) : 0);
        } else {
            at = (size_t)index_of(s, part, from);
        }
        kap_buf_addn(b, s.p + from, at - from);
        kap_buf_add(b, with);
        from = at + part.n;
    }
    kap_buf_addn(b, s.p + from, s.n - from);
}

KAP_STRING_FN(str_replace)
{
    int64_t times = count_parts(A, B);
    if (args[3].i >= 0 && args[3].i < times)
        times = args[3].i;
    if (times == 0 || kap_str_eq(B, args[2].s)) {
        *ret = args[0];
        return true;
    }
    KAP_AUTO_BUF struct kap_buf b = { .max = MAX_RESULT_BYTES };
    replace_parts(&b, A, B, args[2].s, times);
    if (b.failed) {
        kap_fail(err, KAP_ELIMIT, "the result of strReplace is longer than %zu bytes", MAX_RESULT_BYTES);
        return false;
    }
    *ret = kap_value_s(kap_arena_str(r->env->scratch, kap_buf_str(&b)));
    return true;
}

KAP_STRING_FN(regex_replace)
{
    KAP_AUTO_BUF struct kap_buf b = { .max = MAX_RESULT_BYTES };
    if (kap_regex_replace(args[0].re, B, args[2].s, &b, err) != KAP_OK)
        return false;
    if (b.failed) {
        kap_fail(err, KAP_ELIMIT, "the result of regexReplace is longer than %zu bytes", MAX_RESULT_BYTES);
        return false;
    }
    *ret = kap_value_s(kap_arena_str(r->env->scratch, kap_buf_str(&b)));
    return true;
}
