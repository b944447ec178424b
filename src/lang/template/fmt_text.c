/* Quotes, pads and formats strings for the template function printf, with the same output as Go's package fmt. A
 * `struct fmt_spec` is one parsed conversion such as "%-8q", and its verb is the final letter. A rune is a Unicode code
 * point.
 *
 * fmt.h declares the `fmt_` functions. fmt_string() appends a formatted string, or returns false if the verb does not
 * apply to strings. The others pad a text to the width, or append one rune as in a Go literal. internal.h declares
 * kap_t_quote(), which appends a Go string literal, and kap_t_is_printable(), which is Go's unicode.IsPrint. */
#include "lang/template/fmt.h"

#include "base/memory/mem.h"
#include "lang/lambda/regex.h"

#include <pthread.h>

/* --- Quoting as in Go source --- */

static pthread_once_t printable_once = PTHREAD_ONCE_INIT;
/* Matches one letter, mark, number, punctuation character or symbol. Compiled on first use. */
static struct kap_regex *printable_regex;

static void compile_printable(void)
{
    (void)kap_regex_new(KAP_STR("^[\\pL\\pM\\pN\\pP\\pS]$"), &printable_regex, NULL);
}

bool kap_t_is_printable(uint32_t rune)
{
    if (rune < 0x80)
        return rune >= ' ' && rune < 0x7f;
    if (rune >= 0xd800 && rune < 0xe000) /* UTF-16 surrogates are not characters. */
        return false;
    char utf8[4];
    bool matches = false;
    pthread_once(&printable_once, compile_printable);
    return printable_regex &&
           kap_regex_match(printable_regex, kap_strn(utf8, kap_utf8_encode(rune, utf8)), &matches, NULL) == KAP_OK &&
           matches;
}

void fmt_add_rune(struct kap_buf *b, uint32_t rune, char quote, bool ascii)
{
    static const char controls[] = "\a\b\f\n\r\t\v", letters[] = "abfnrtv";
    const char *control = rune && rune < ' ' ? strchr(controls, (int)rune) : NULL;
    char utf8[4];
    if (rune == (uint32_t)quote || rune == '\\')
        kap_buf_addf(b, "\\%c", (char)rune);
    else if ((!ascii || rune < 0x80) && kap_t_is_printable(rune))
        kap_buf_addn(b, utf8, kap_utf8_encode(rune, utf8));
    else if (control)
        kap_buf_addf(b, "\\%c", letters[control - controls]);
    else if (rune < ' ' || rune == 0x7f)
        kap_buf_addf(b, "\\x%02x", rune);
    else
        kap_buf_addf(b, rune < 0x10000 ? "\\u%04x" : "\\U%08x", rune);
}

/* Appends `s` as a Go string literal in double quotes. If `ascii` is set, all non-ASCII characters are escaped. */
static void quote_text(struct kap_buf *b, struct kap_str s, bool ascii)
{
    kap_buf_addc(b, '"');
    for (size_t i = 0, n; i < s.n; i += n ? n : 1) {
        uint32_t rune;
        n = kap_utf8_decode(s.p + i, s.n - i, &rune);
        if (n)
            fmt_add_rune(b, rune, '"', ascii);
        else
            kap_buf_addf(b, "\\x%02x", (unsigned char)s.p[i]);
    }
    kap_buf_addc(b, '"');
}

void kap_t_quote(struct kap_buf *b, struct kap_str s)
{
    quote_text(b, s, false);
}

/* Returns true if `s` can be written as a Go raw string, between backquotes. */
static bool can_backquote(struct kap_str s)
{
    for (size_t i = 0, n; i < s.n; i += n) {
        uint32_t rune;
        n = kap_utf8_decode(s.p + i, s.n - i, &rune);
        if (n == 0 || rune == 0xfeff || (rune < ' ' && rune != '\t') || rune == '`' || rune == 0x7f)
            return false;
    }
    return true;
}

/* --- Padding --- */

/* Returns the byte offset after the first `max` characters of `s`, or `s.n` if it has fewer. Sets `*count` to the
 * number of characters skipped. */
static size_t skip_runes(struct kap_str s, size_t max, size_t *count)
{
    size_t i = 0;
    for (*count = 0; i < s.n && *count < max; ++*count) {
        uint32_t rune;
        const size_t n = kap_utf8_decode(s.p + i, s.n - i, &rune);
        i += n ? n : 1;
    }
    return i;
}

void fmt_repeat(struct kap_buf *b, char c, size_t n)
{
    while (n-- > 0 && !b->failed)
        kap_buf_addc(b, c);
}

/* Appends the text, padded to the width with `left_pad` on its left or, for the flag '-', with spaces on its right. */
static void pad_with(struct kap_buf *b, const struct fmt_spec *sp, struct kap_str text, char left_pad)
{
    size_t runes;
    (void)skip_runes(text, SIZE_MAX, &runes);
    const size_t missing = (size_t)sp->width > runes ? (size_t)sp->width - runes : 0;
    if (!sp->minus)
        fmt_repeat(b, left_pad, missing);
    kap_buf_add(b, text);
    if (sp->minus)
        fmt_repeat(b, ' ', missing);
}

void fmt_pad_with_spaces(struct kap_buf *b, const struct fmt_spec *sp, struct kap_str text)
{
    pad_with(b, sp, text, ' ');
}

void fmt_pad(struct kap_buf *b, const struct fmt_spec *sp, struct kap_str text)
{
    pad_with(b, sp, text, sp->zero ? '0' : ' ');
}

/* --- Strings --- */

/* Appends the bytes of `s` in hexadecimal, for %x and %X. The flag ' ' separates the bytes, and '#' adds "0x". */
static void add_hex_string(struct kap_buf *b, const struct fmt_spec *sp, struct kap_str s)
{
    const char *prefix = !sp->sharp ? "" : sp->verb[0] == 'x' ? "0x" : "0X";
    KAP_AUTO_BUF struct kap_buf text = { .max = KAP_T_MAX_OUTPUT };
    s.n = sp->has_prec ? KAP_MIN(s.n, (size_t)sp->prec) : s.n;
    for (size_t i = 0; i < s.n; i++) {
        if (i > 0 && sp->space)
            kap_buf_addc(&text, ' ');
        if (i == 0 || sp->space)
            kap_buf_adds(&text, prefix);
        kap_buf_addf(&text, sp->verb[0] == 'x' ? "%02x" : "%02X", (unsigned char)s.p[i]);
    }
    fmt_pad(b, sp, kap_buf_str(&text));
}

/* Appends `s` quoted, for %q and %#v. The flag '#' prefers backquotes, and '+' escapes non-ASCII characters. */
static void add_quoted_string(struct kap_buf *b, const struct fmt_spec *sp, struct kap_str s)
{
    KAP_AUTO_BUF struct kap_buf quoted = { .max = KAP_T_MAX_OUTPUT };
    if (sp->sharp && can_backquote(s))
        kap_buf_addf(&quoted, "`%.*s`", KAP_STR_ARG(s));
    else
        quote_text(&quoted, s, sp->plus);
    fmt_pad(b, sp, kap_buf_str(&quoted));
}

bool fmt_string(struct kap_buf *b, const struct fmt_spec *sp, struct kap_str s)
{
    size_t count;
    const struct kap_str cut = kap_strn(s.p, sp->has_prec ? skip_runes(s, (size_t)sp->prec, &count) : s.n);
    switch (sp->verb[0]) {
    case 'v':
        if (sp->is_go_syntax)
            add_quoted_string(b, sp, cut);
        else
            fmt_pad(b, sp, cut);
        return true;
    case 's': fmt_pad(b, sp, cut); return true;
    case 'q': add_quoted_string(b, sp, cut); return true;
    case 'x':
    case 'X': add_hex_string(b, sp, s); return true;
    default: return false;
    }
}
