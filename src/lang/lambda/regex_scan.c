/* Translates a regular expression from Go's syntax into that of RE2 (regex_scan.h), token by token. */
#include "lang/lambda/regex_scan.h"
#include "base/memory/mem.h"
#include "lang/lambda/linear.h"
#include <unicode/uset.h>
#include <unicode/ustring.h>

/* The characters in the name of a Unicode class. */
#define NAME_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz_"

/* The state of one pass over a pattern. */
struct scan {
    /* The next byte to read, and the end of the pattern. */
    const char *p, *end;
    /* The position is inside a character class [..]. */
    bool in_class;
};

static bool is_one_of(char c, const char *set)
{
    return c && strchr(set, c);
}

/* Returns the number of bytes from the current position to the end of the next `closer`, or else to the end of the
 * pattern. */
static size_t measure_through(const struct scan *s, const char *closer)
{
    const char *at = memmem(s->p, (size_t)(s->end - s->p), closer, strlen(closer));
    return (size_t)((at ? at + strlen(closer) : s->end) - s->p);
}

/* Returns the length of the escape sequence at the current position. It may extend beyond a truncated pattern. */
static size_t measure_escape(const struct scan *s)
{
    if (is_one_of(s->p[1], "pPx"))
        return s->p[2] == '{' ? measure_through(s, "}") : s->p[1] == 'x' ? 4 : 3;
    return s->p[1] == 'Q' ? measure_through(s, "\\E") : 2;
}

/* Consumes and returns one token: an escape, the opening of a class, a [:name:] within a class, or a single
 * character. */
static struct kap_str take_token(struct scan *s)
{
    const char *p = s->p;
    size_t n = 1;
    if (*p == '\\') {
        n = KAP_MIN(measure_escape(s), (size_t)(s->end - p));
    } else if (*p == '[' && !s->in_class) {
        n += p[n] == '^';
        n += p[n] == ']';
        s->in_class = true;
    } else if (*p == '[' && p[1] == ':') {
        const size_t name = strspn(p + 2, "^abcdefghijklmnopqrstuvwxyz");
        n = strncmp(p + 2 + name, ":]", 2) == 0 ? name + 4 : 1;
    } else if (*p == ']') {
        s->in_class = false;
    }
    while ((p[n] & 0xc0) == 0x80)
        n++;
    s->p += n;
    return kap_strn(p, n);
}

/* Appends the ranges of a Unicode class that the ICU library knows and RE2 does not, such as \p{greek}, \p{Grek} or
 * \p{Cn}. Returns false and appends nothing for any other class. */
static bool spell_out_class(struct kap_str token, bool in_class, struct kap_buf *out)
{
    const bool has_braces = token.n > 4 && token.p[token.n - 1] == '}', has_caret = has_braces && token.p[3] == '^';
    const size_t from = 2U + has_braces + has_caret, n = token.n - from - has_braces;
    UChar name[64];
    const char *part;
    struct kap_linear *probe = kap_linear_parse(token.p, token.n);
    const bool is_known = !kap_linear_get_error(probe, &part);
    kap_linear_free(probe);
    if (is_known || n > KAP_COUNT(name) || strspn(token.p + from, NAME_CHARACTERS) < n)
        return false;
    UErrorCode status = U_ZERO_ERROR;
    USet *set = uset_openEmpty();
    u_charsToUChars(token.p + from, name, (int32_t)n);
    uset_applyPropertyAlias(set, n <= 2 ? u"gc" : u"sc", 2, name, (int32_t)n, &status);
    if ((token.p[1] == 'P') != has_caret)
        uset_complement(set);
    const int32_t nranges = U_SUCCESS(status) ? uset_getItemCount(set) : 0;
    for (int32_t i = 0, first, last; i < nranges; i++) {
        uset_getItem(set, i, &first, &last, NULL, 0, &status);
        kap_buf_addf(out, "%s\\x{%x}-\\x{%x}%s", in_class || i > 0 ? "" : "[", (unsigned)first, (unsigned)last,
                     in_class || i + 1 < nranges ? "" : "]");
    }
    uset_close(set);
    return nranges > 0;
}

bool kap_regex_translate_for_re2(struct kap_str pattern, struct kap_buf *out)
{
    for (struct scan s = { .p = pattern.p, .end = pattern.p + pattern.n }; s.p < s.end;) {
        const struct kap_str t = take_token(&s);
        if (kap_str_is(t, "\\C"))
            return false;
        if (t.p[0] != '\\' || !is_one_of(t.p[1], "pP") || !spell_out_class(t, s.in_class, out))
            kap_buf_add(out, t);
        if (!s.in_class && strncmp(t.p, "(?<", 3) == 0 && !is_one_of(t.p[3], "=!")) {
            kap_buf_adds(out, "?P");
            s.p++;
        }
    }
    return true;
}
