/* The lowest level of the TOML parser: moves the cursor over blanks, comments and line ends, and formats errors with
 * their line and column. The functions are documented in config/toml_reader.h. */
#include "config/toml_reader.h"

#include "base/containers/buf.h"
#include "base/text/text.h"

#include <stdio.h>

int toml_column(const struct toml_reader *r)
{
    return (int)(r->p - r->line_start) + 1;
}

char toml_peek(const struct toml_reader *r)
{
    return r->p == r->end ? '\0' : *r->p;
}

bool toml_looking_at(const struct toml_reader *r, const char *s)
{
    return kap_str_has_prefix(kap_strn(r->p, (size_t)(r->end - r->p)), kap_str(s));
}

void toml_skip_blanks(struct toml_reader *r)
{
    while (toml_peek(r) == ' ' || toml_peek(r) == '\t')
        r->p++;
}

static bool at_line_end(const struct toml_reader *r)
{
    return toml_peek(r) == '\n' || toml_looking_at(r, "\r\n");
}

bool toml_skip_newline(struct toml_reader *r)
{
    if (!at_line_end(r))
        return false;
    r->p += *r->p == '\r' ? 2 : 1;
    r->line++;
    r->line_start = r->p;
    return true;
}

bool toml_is_control(char c)
{
    return ((unsigned char)c < 0x20 && c != '\t') || c == 0x7f;
}

enum kap_status toml_skip_comment(struct toml_reader *r)
{
    if (toml_peek(r) != '#')
        return KAP_OK;
    for (; r->p < r->end && !at_line_end(r); r->p++)
        if (toml_is_control(*r->p))
            return TOML_FAIL(r, "control character 0x%02x in a comment", (unsigned char)*r->p);
    return KAP_OK;
}

enum kap_status toml_skip_space(struct toml_reader *r)
{
    do {
        toml_skip_blanks(r);
        KAP_TRY(toml_skip_comment(r));
    } while (toml_skip_newline(r));
    return KAP_OK;
}

void toml_fail_at(struct toml_reader *r, int line, int column, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    kap_vfail(r->err, KAP_EINVAL, fmt, ap);
    va_end(ap);
    kap_wrap(r->err, "%s:%d:%d", r->name, line, column);
}

/* Appends a description of the character at the cursor, for an error message. Characters that are invisible or resemble
 * others, such as a non-breaking space, are described in words. */
static void describe_next_char(const struct toml_reader *r, struct kap_buf *out)
{
    uint32_t rune = 0;
    const size_t n = kap_utf8_decode(r->p, (size_t)(r->end - r->p), &rune);
    const char *look_alike = n ? kap_text_look_alike(rune) : NULL;
    if (r->p == r->end)
        kap_buf_adds(out, "the end of the text");
    else if (at_line_end(r))
        kap_buf_adds(out, "the end of the line");
    else if (n == 0 || rune < 0x20)
        kap_buf_addf(out, "byte 0x%02x", (unsigned char)*r->p);
    else if (look_alike)
        kap_buf_adds(out, look_alike);
    else
        kap_buf_addf(out, "'%.*s'", (int)n, r->p);
}

void toml_expected(struct toml_reader *r, const char *fmt, ...)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    va_list ap;
    va_start(ap, fmt);
    kap_buf_vaddf(&text, fmt, ap);
    va_end(ap);
    kap_buf_adds(&text, ", got ");
    describe_next_char(r, &text);
    toml_fail_at(r, r->line, toml_column(r), "expected %s", text.p);
}
