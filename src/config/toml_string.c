/* Parses the four kinds of TOML strings, for toml_read_string() in config/toml_reader.h. Strings in double quotes have
 * escapes, and those in single quotes do not. Each may also be a multi-line string, delimited by three quotes. */
#include "config/toml_reader.h"

#include "base/containers/buf.h"
#include "base/memory/mem.h"

/* Reads the escape sequence at the cursor, which is at its backslash, and appends the character to `b`. */
static enum kap_status read_escape(struct toml_reader *r, struct kap_buf *b)
{
    static const char letters[] = "btnfr\"\\", values[] = "\b\t\n\f\r\"\\";
    const int line = r->line, column = toml_column(r);
    r->p++;
    const char c = toml_peek(r);
    const char *letter = c ? strchr(letters, c) : NULL;
    const int digits = c == 'u' ? 4 : c == 'U' ? 8 : 0;
    if (!letter && !digits)
        return TOML_FAIL_AT(r, line, column,
                            "unknown escape; a backslash is written '\\\\', or use a 'literal' string");
    r->p++;
    if (letter) {
        kap_buf_addc(b, values[letter - letters]);
        return KAP_OK;
    }
    uint32_t rune = 0;
    for (int i = 0; i < digits; i++, r->p++) {
        const int digit = kap_hex_digit(toml_peek(r));
        if (digit < 0) /* The usual cause is a Windows path such as "C:\users", hence the advice. */
            return TOML_FAIL_AT(r, line, column, "\\%c needs %d hexadecimal digits; a backslash is written '\\\\'", c,
                                digits);
        rune = rune * 16 + (uint32_t)digit;
    }
    if (rune > 0x10ffff || (rune >= 0xd800 && rune <= 0xdfff))
        return TOML_FAIL_AT(r, line, column, "\\%c names no Unicode character", c);
    char utf8[4];
    kap_buf_addn(b, utf8, kap_utf8_encode(rune, utf8));
    return KAP_OK;
}

/* If the backslash at the cursor is the last thing on its line, skips it and all white space and line ends after it,
 * and returns true. This joins the lines of a multi-line string. */
static bool skip_line_continuation(struct toml_reader *r)
{
    struct toml_reader after = *r;
    after.p++;
    toml_skip_blanks(&after);
    if (!toml_skip_newline(&after))
        return false;
    do
        toml_skip_blanks(&after);
    while (toml_skip_newline(&after));
    *r = after;
    return true;
}

/* If the cursor is at the three quotes that close a multi-line string, skips them and returns true. Up to two more
 * quotes before them belong to the string, and are appended to `b`. */
static bool read_closing_quotes(struct toml_reader *r, char quote, struct kap_buf *b)
{
    size_t n = 0;
    while (r->p + n < r->end && r->p[n] == quote)
        n++;
    if (n < 3)
        return false;
    const size_t extra = KAP_MIN(n - 3, (size_t)2);
    kap_buf_addn(b, r->p, extra);
    r->p += extra + 3;
    return true;
}

/* Reads one character, line end or escape sequence of a string, and appends it to `b`. */
static enum kap_status read_char(struct toml_reader *r, char quote, bool multiline, struct kap_buf *b)
{
    if (quote == '"' && *r->p == '\\')
        return multiline && skip_line_continuation(r) ? KAP_OK : read_escape(r, b);
    const char *start = r->p;
    if (!multiline || !toml_skip_newline(r)) {
        uint32_t rune;
        const size_t n = kap_utf8_decode(r->p, (size_t)(r->end - r->p), &rune);
        if (toml_is_control(*r->p))
            return TOML_FAIL(r, "control character 0x%02x in a string", (unsigned char)*r->p);
        if (n == 0)
            return TOML_FAIL(r, "invalid UTF-8 in a string");
        r->p += n;
    }
    kap_buf_addn(b, start, (size_t)(r->p - start));
    return KAP_OK;
}

enum kap_status toml_read_string(struct toml_reader *r, bool multiline, struct kap_str *ret)
{
    const int line = r->line, column = toml_column(r);
    const char quote = *r->p;
    multiline = multiline && toml_looking_at(r, quote == '"' ? "\"\"\"" : "'''");
    r->p += multiline ? 3 : 1;
    if (multiline)
        toml_skip_newline(r);
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    while (multiline ? !read_closing_quotes(r, quote, &b) : toml_peek(r) != quote) {
        if (r->p == r->end || (!multiline && (*r->p == '\n' || toml_looking_at(r, "\r\n"))))
            return TOML_FAIL_AT(r, line, column, "string is not closed");
        KAP_TRY(read_char(r, quote, multiline, &b));
    }
    r->p += !multiline;
    *ret = kap_arena_str(r->arena, kap_buf_str(&b));
    return KAP_OK;
}
