/* Translates a regular expression from Go's syntax for the libraries RE2 and PCRE2 (regex_scan.h). Both translations
 * use one tokeniser.
 *
 * The copy_*() functions are a recursive descent that writes the pattern for PCRE2. They return false for any construct
 * that PCRE2 might interpret differently from RE2, so that the pattern is left to RE2. They store in `can_be_empty`
 * whether the copied part can match the empty string. */
#include "lang/lambda/regex_scan.h"
#include "base/memory/mem.h"
#include "lang/lambda/linear.h"
#include <ctype.h>
#include <unicode/uset.h>
#include <unicode/ustring.h>

/* Patterns whose groups are nested more deeply are left to RE2. */
#define MAX_DEPTH 50
/* The characters in the name of a Unicode class. */
#define NAME_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz_"

/* The state of one pass over a pattern. */
struct scan {
    /* The next byte to read, and the end of the pattern. */
    const char *p, *end;
    /* The position is inside a character class [..]. */
    bool in_class;
    /* The flag i (ignore case) has occurred. */
    bool folds_case;
    struct kap_buf *out;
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

/* Returns whether the escape `t` is a general category of Unicode that both libraries define alike, such as \pL or
 * \p{Nd}. They differ in scripts, and in whether the category C has the unassigned characters. */
static bool is_common_category(struct kap_str t)
{
    const bool has_braces = t.n > 3 && t.p[2] == '{';
    const char *name = t.p + 2 + has_braces;
    return t.n > 2 && t.p[1] == 'p' && is_one_of(name[0], "LMNPSZ") &&
           (t.n == 3 || t.n == 5 || (t.n == 6 && islower((unsigned char)name[1])));
}

/* Copies the escape `t`. Classes such as \s and \w are written as lists, because PCRE2's \s includes \v and its \w
 * ignores (?i). Each list ends with a range, so that a hyphen after it is literal. */
static bool copy_escape(struct scan *s, struct kap_str t)
{
    const char c = t.p[1];
    const char *list = is_one_of(c, "sS") ? " \\t-\\n\\f-\\r" : is_one_of(c, "wW") ? "_0-9A-Za-z" : "0-9";
    if (is_one_of(c, "dsw"))
        kap_buf_addf(s->out, s->in_class ? "%s" : "[%s]", list);
    else if (is_one_of(c, "DSW") && !s->in_class)
        kap_buf_addf(s->out, "[^%s]", list);
    else if (c == 'S')
        kap_buf_adds(s->out, "\\x00-\\x08\\x0b\\x0e-\\x1f!-\\x{10ffff}");
    else if (is_one_of(c, "AzbBfnrtx") || !isalnum((unsigned char)c) || (is_common_category(t) && !s->folds_case))
        kap_buf_add(s->out, t);
    else
        return false;
    return true;
}

/* Copies one token. Returns false for a repetition operator in an unexpected position, and for a [:name:] class that is
 * malformed, negated, after a hyphen or case-insensitive. */
static bool copy_token(struct scan *s)
{
    const bool in_class = s->in_class;
    const struct kap_str t = take_token(s);
    if (t.p[0] == '\\')
        return copy_escape(s, t);
    kap_buf_add(s->out, t);
    if (in_class && t.p[0] == '[' && t.p[1] == ':')
        return t.n > 1 && t.p[-1] != '-' && t.p[2] != '^' && !s->folds_case;
    return in_class || !is_one_of(t.p[0], "*+?{");
}

/* Returns the length of the repetition operator at `p`. Returns 0 if there is none, or a doubtful one such as {,2},
 * {01} or {0}. */
static size_t measure_repeat(const char *p)
{
    size_t n = 1;
    if (*p == '{') {
        const size_t min = strspn(p + 1, "0123456789");
        n += min + (p[1 + min] == ',');
        const size_t max = p[n] == '0' ? 0 : strspn(p + n, "0123456789");
        n += max;
        if (min == 0 || min > 4 || max > 4 || (p[1] == '0' && p[2] != ',') || p[n++] != '}')
            return 0;
    }
    return is_one_of(*p, "*+?{") ? n + (p[n] == '?') : 0;
}

static bool copy_alternatives(struct scan *s, int depth, bool *can_be_empty);

/* Copies a group without its name. A flag setting such as (?i) counts as an empty group. */
static bool copy_group(struct scan *s, int depth, bool *can_be_empty)
{
    kap_buf_addc(s->out, *s->p++);
    if (s->p[0] == '?' && is_one_of(s->p[1], "P<")) {
        s->p += measure_through(s, ">");
    } else if (s->p[0] == '?') {
        size_t n = 1 + strspn(s->p + 1, "imsU-");
        n += s->p[n] == ':';
        s->folds_case |= memchr(s->p, 'i', n) != NULL;
        kap_buf_addn(s->out, s->p, n);
        s->p += n;
    }
    return depth < MAX_DEPTH && copy_alternatives(s, depth + 1, can_be_empty) && copy_token(s);
}

/* Copies a group, a class, a character or an assertion, with its repetition operator. */
static bool copy_term(struct scan *s, int depth, bool *can_be_empty)
{
    *can_be_empty = s->p[0] == '\\' ? is_one_of(s->p[1], "AzbB") : is_one_of(s->p[0], "^$");
    bool is_compatible = s->p[0] == '(' ? copy_group(s, depth, can_be_empty) : copy_token(s);
    while (is_compatible && s->in_class)
        is_compatible = s->p < s->end && copy_token(s);
    const size_t n = measure_repeat(s->p);
    if (!is_compatible || n == 0)
        return is_compatible;
    if (*can_be_empty && s->p[0] != '?')
        return false; /* The libraries leave a loop differently after an iteration that matched nothing. */
    *can_be_empty = s->p[0] == '{' ? s->p[1] == '0' : s->p[0] != '+';
    kap_buf_addn(s->out, s->p, n);
    s->p += n;
    return true;
}

/* Copies sequences of terms that are separated by |, up to a closing parenthesis or the end of the pattern. */
static bool copy_alternatives(struct scan *s, int depth, bool *can_be_empty)
{
    *can_be_empty = false;
    do {
        bool all_empty = true;
        for (bool empty; s->p < s->end && !is_one_of(*s->p, "|)"); all_empty &= empty)
            if (!copy_term(s, depth, &empty))
                return false;
        *can_be_empty |= all_empty;
    } while (*s->p == '|' && copy_token(s));
    return depth == 0 || s->p < s->end;
}

bool kap_regex_translate_for_pcre2(struct kap_str pattern, struct kap_buf *out)
{
    struct scan s = { .p = pattern.p, .end = pattern.p + pattern.n, .out = out };
    bool can_be_empty;
    kap_buf_adds(out, "(*LF)");
    return strlen(pattern.p) == pattern.n && copy_alternatives(&s, 0, &can_be_empty);
}
